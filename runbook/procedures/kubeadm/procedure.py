"""The kubeadm procedure: its steps, and the commands and probes around them."""

from __future__ import annotations

from runbook.model.procedure import Procedure, Roles
from runbook.model.step import Probe, Target
from runbook.procedures.etcd import data, manual, old_data, serving
from runbook.procedures.etcd.repair import sequence
from runbook.procedures.etcd.steps import BACK_STEPS, STEPS
from runbook.supervisors.static_pods import pods


def may_roll_back(n: Target) -> Probe:
    """Since this run, no other data was put in place, no old data removed, and no manifest changed.

    Otherwise a rollback would discard a later run's data, or get stuck half-way: at a changed manifest, or at one host
    without its old data while the others have theirs in place.
    """
    return data.mine(n) & data.kept(n) & pods.unchanged(n)


def may_return(n: Target) -> Probe:
    """The same for a rollback by restore. It takes the old data from any host that has it, so one host may lack it."""
    return data.mine(n) & pods.unchanged(n)


ROLES = Roles(
    lock="LockHosts",
    save="SaveManifests",
    stage="StageSnapshot",
    restore="RestoreAside",
    stop_api="StopApiServers",
    stop_etcd="StopEtcd",
    swap="SwapData",
    start_etcd="StartEtcd",
    start_api="StartApiServers",
    start_controllers="StartControllers",
    last_change="RestartKubelets",
    verify="VerifyCluster",
)

PROCEDURE = Procedure(
    name="kubeadm",
    roles=ROLES,
    steps=STEPS,
    back=BACK_STEPS,
    may_roll_back=may_roll_back,
    may_return=may_return,
    sweep=data.sweep,
    by_hand=manual.by_hand,
    kept=data.kept,
    put_back=manual.put_back,
    swept=data.swept,
    emptied=data.emptied,
    serves=serving.serves,
    serves_old=serving.serves_old,
    manifests=pods.both,
    accept=pods.accept,
    give_back=manual.give_back,
    etcd_status=old_data.status,
    figures=old_data.ask_figures,
    mine=data.mine,
    repairing=sequence.procedure,
)
