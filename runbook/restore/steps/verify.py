"""Verify: check that the restored cluster works."""

from collections.abc import Sequence

from runbook.plan.check import CheckList, CheckStep
from runbook.plan.services import API_SERVER
from runbook.plan.step import Action, Effect, Phase, Probe, Scope, Step, Target
from runbook.restore.actions import cluster, host
lazy from runbook.restore import check_lists


class RestartKubelets(Step, id="RestartKubelets"):
    """Restart the kubelets of the control plane.

    Their view of the pods is from before the restore.
    """

    short_title = "Restart the kubelets"
    changes_short = "the kubelet's process"
    phase = Phase.VERIFY
    service = API_SERVER
    effects = (Effect.RESTARTS_WATCHERS,)
    state_when_done = "the control plane was started with the {new} data, and the kubelet was restarted"
    kept_data_text = "{aside}"
    doing_text = "runbook was restarting the kubelet"

    def do(self, target: Target) -> Sequence[Action]:
        return [cluster.restart_kubelet(target)]

    def done(self, target: Target) -> Probe:
        return cluster.probe_kubelet_restarted(target).within(target.plan.timeouts.command)


class RestartWorkerKubelets(Step, id="RestartWorkerKubelets"):
    """Restart the kubelets of the workers.

    They may run pods that the restored cluster does not know.
    """

    short_title = "Restart the workers' kubelets"
    changes_short = "the kubelet's process"
    phase = Phase.VERIFY
    on = Scope.WORKERS
    effects = (Effect.RESTARTS_WATCHERS,)
    state_when_done = "the kubelet was restarted"
    doing_text = "runbook was restarting the kubelet"

    def do(self, target: Target) -> Sequence[Action]:
        return [host.make_run_dir(target), host.make_generation_dir(target), cluster.restart_kubelet(target)]

    def done(self, target: Target) -> Probe:
        return cluster.probe_kubelet_restarted(target).within(target.plan.timeouts.command)


class VerifyCluster(CheckStep, id="VerifyCluster"):
    """Check nodes, pods, Secrets and RBAC, and run the plan's own checks."""

    short_title = "Verify the cluster"
    phase = Phase.VERIFY
    effects = (Effect.VERIFIES,)
    state_when_done = "the {new} cluster was verified"
    kept_data_text = "{aside}"

    @property
    def checks(self) -> CheckList:
        return check_lists.VERIFY


VERIFY: tuple[Step, ...] = (
    RestartKubelets(),
    RestartWorkerKubelets(),
    VerifyCluster(),
)
"""All steps of the verification, in order."""
