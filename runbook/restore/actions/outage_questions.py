"""The read-only questions that show whether somebody has revived the cluster during an outage."""

from runbook.hosts.programs.commands import script
from runbook.plan import data_directories
from runbook.plan.procedure import OutageQuestions
from runbook.plan.step import Command, Probe, Target, probe
from runbook.restore import scripts
from runbook.restore.actions import cluster, data
from runbook.restore.set_aside_data import current_wal_dir

ANY_OBJECT = "/(registry|masterleases|leases)/"
"""Under a prefix other than /registry, the leases show a write. Every API server writes those."""
ONLY_LEASES = "/(masterleases|leases)/"
"""For a log that may have the run's own edits."""


def _log_position_command(target: Target) -> Command:
    return _log_question(target, scripts.LOG_POSITION, current_wal_dir(target))


def _probe_clients_wrote(target: Target, position: str, is_swapped: bool) -> Probe:
    wal_dir = current_wal_dir(target)
    if is_swapped:
        wal_dir = target.node.paths.wal_dir or f"{data_directories.data_dir_after_swap(target)}/member/wal"
    pattern = ONLY_LEASES if is_swapped and target.inputs.edits.transaction_count else ANY_OBJECT
    question = _log_question(target, scripts.LOG_WRITES, wal_dir, pattern, *position.split())
    return probe("clients have written", question, lambda result: "" if result.out == "written\n" else "they have not")


def _log_question(target: Target, script_text: str, *arguments: str) -> Command:
    return script(script_text, *arguments, timeout=target.plan.timeouts.command, changes=False)


OUTAGE_QUESTIONS = OutageQuestions(
    probe_swapped=data.probe_swapped,
    probe_api_ready=cluster.probe_api_ready,
    log_position_command=_log_position_command,
    probe_clients_wrote=_probe_clients_wrote,
)
