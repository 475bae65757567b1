"""The staged snapshot on the fake hosts of a ``FakeDriver``."""

from unittest import mock

from runbook.engine.executor import Executor
from runbook.engine.runs.directory import all_runs
from runbook.plan.step import Effect


def staged_on(responder):
    """By host, the path of the newest run's copy."""
    paths = {
        host: f"{host.node.paths.workspace}/{all_runs()[0].id}/snapshot.db" for host in responder.world.hosts.values()
    }
    return {host.name: path for host, path in paths.items() if host.exists(path)}


def interrupt_staging(responder, lacking=""):
    """Start a run, and press Ctrl-C when the uploads have ended, except on the host ``lacking``."""
    carry_out = Executor.run_actions

    def interrupted(executor, step, actions, *rest):
        if Effect.STAGES_SNAPSHOT not in step.effects:
            return carry_out(executor, step, actions, *rest)
        carry_out(executor, step, {host: own[:-1] for host, own in actions.items() if host != lacking}, *rest)
        raise KeyboardInterrupt

    with mock.patch.object(Executor, "run_actions", interrupted):
        responder.restore(code=130)
