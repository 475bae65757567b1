"""The step that keeps a recent deletion reversible while a repair lets the API server compact."""

from collections.abc import Sequence

from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.hosts.programs.repair_files import HISTORY_FILE
from runbook.plan.step import Action, Command, Probe, Target, probe
from runbook.repair import scripts
from runbook.repair.steps import etcd
from runbook.repair.steps.base import RepairStep


class KeepHistory(RepairStep, id="KeepHistory"):
    """Copy a member's database, with its old revisions, into the run's directory. That needs no quorum."""

    label = "Keep the old revisions of {it}"
    changes_short = "a file in run's directory"
    state_when_done = f"a copy of the database is in the run's directory, as {HISTORY_FILE}"
    state_when_undone = state_when_done
    doing_text = "runbook was copying the database"

    def do(self, target: Target) -> Sequence[Action]:
        database = f"{target.node.paths.data_dir}/member/snap/db"
        timeout = target.plan.timeouts.restore
        return [
            script(
                scripts.KEEP_HISTORY,
                path_in_run_dir(target, HISTORY_FILE),
                database,
                *etcd.etcdctl_argv(target, timeout),
                timeout=timeout,
            )
        ]

    def done(self, target: Target) -> Probe:
        query = Command(("test", "-s", path_in_run_dir(target, HISTORY_FILE)), target.plan.timeouts.command)
        return probe("a copy of the database exists", query, lambda result: "" if result.ok else "there is no copy")
