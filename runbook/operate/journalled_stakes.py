"""What a run's journal shows to be at stake, and what it shows as accepted."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.engine.runs.entries import CheckResult
from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import RunHistory
from runbook.plan import check_ids
from runbook.plan.events import Event
from runbook.plan.finding import NO_OLD_DATA, NO_WAY_BACK, Finding, Severity
from runbook.plan.observations import ClusterState, LossFigures
from runbook.plan.stakes import DataState, OldData, RollbackProspect, ServiceLevel, Stakes
from runbook.snapshots.comparison.count import parse_newer_copies

ACCEPTED_STAKES_KEY = "stakes"
"""Field of a journal's first line: what the responder has accepted at the prompt of `run`."""
CONFIRMED_KEY = "confirmed"
"""Field of a line ``stakes``: the command has ``--yes``, or a person has answered its question."""


def latest_stakes(history: RunHistory) -> Stakes:
    """Return the stakes of the newest generation, as they were at the last look."""
    if recorded := _recorded_stakes(history, "stakes"):
        return recorded
    return (
        Stakes()
        if history.generation.is_rollback or history.repairs
        else stakes_from_findings(history.findings, history.members)
    )


def accepted_stakes(history: RunHistory) -> Stakes | None:
    """Return what the responder has accepted for the newest generation; None if nothing shows that.

    If the journal has no record of that, the responder has accepted what the first checks found.
    """
    recorded = _recorded_stakes(history, "accepted")
    if recorded or history.generation.is_rollback or history.repairs:
        return recorded
    if accepted_at_prompt := Stakes.from_stored(history.header.get(ACCEPTED_STAKES_KEY)):
        return accepted_at_prompt
    results = history.entries(CheckResult)
    if not results:
        return None
    first_command_history = replace(
        history, lines=[line for line in history.lines if line["epoch"] <= results[0].epoch]
    )
    stakes = stakes_from_findings(first_command_history.findings, history.members)
    # Before its etcdctl is uploaded, a run cannot tell whether etcd serves.
    return replace(stakes, service=None) if history.header.get("etcdctl_sha256") else stakes


def was_cluster_down(history: RunHistory) -> bool:
    """Return True if the last look before the outage has shown that no API server served."""
    return history.is_on_fresh_hosts or latest_stakes(history).service not in (ServiceLevel.API, None)


def count_revivals(history: RunHistory) -> int:
    """Return how often somebody else has let clients use the data that the newest generation replaces."""
    return sum(history.generation.outgoing_data in revival.served for revival in history.revivals)


def was_confirmed_before_outage(history: RunHistory) -> bool:
    """Return True if the command that last looked at the stakes of the newest generation had a confirmation.

    That command went on to the outage, so everything that clients wrote until then is accepted. A command that begins
    a generation always has a confirmation. Any other one needs an answer or ``--yes``, which its look records.
    """
    looks = _list_looks(history)
    if not looks:
        return True
    last_look = looks[-1]
    same_command = [line for line in history.lines if line["epoch"] == last_look["epoch"]]
    has_begun_generation = any(line.get("command") == "run" or "back_to" in line for line in same_command)
    return has_begun_generation or last_look.get(CONFIRMED_KEY) is True


def _list_looks(history: RunHistory) -> list[Line]:
    """Return the journal's lines ``stakes`` of the newest generation."""
    number = history.generation.number
    return [line for line in history.lines if line["event"] == Event.STAKES and line.get("generation", 0) == number]


def _recorded_stakes(history: RunHistory, key: str) -> Stakes | None:
    looks = _list_looks(history)
    return Stakes.from_stored(looks[-1].get(key)) if looks else None


def stakes_from_findings(findings: Sequence[Finding], members: Sequence[str]) -> Stakes:
    """Return what is at stake according to these findings.

    A check states its part in ``Finding.stakes``. The journal does not keep that field, so the stakes are also worked
    out from the findings' data.
    """
    figures = LossFigures.first_among(findings)
    stated = Stakes()
    for finding in findings:
        if finding.stakes:
            stated = finding.stakes.merged_with(stated)
    old_data = {finding.host: OldData(DataState.NONE) for finding in findings if finding.has_mark(NO_OLD_DATA)}
    if any(finding.has_mark(NO_WAY_BACK) for finding in findings):
        old_data = dict.fromkeys(members, OldData(DataState.DAMAGED)) | old_data
    old_data.update(stated.old_data)
    return replace(
        stated,
        service=_infer_service(findings, figures),
        old_data=old_data,
        loss=figures.loss,
        newer_copies=_find_newer_copies(findings),
        rollback=_infer_rollback(findings, [old_data.get(name) for name in members]),
    )


def _infer_service(findings: Sequence[Finding], figures: LossFigures) -> ServiceLevel | None:
    for finding in findings:
        seen = ClusterState.of(finding)
        if seen and finding.stakes:
            return finding.stakes.service
        if seen and finding.severity is Severity.WARNS:
            return None if seen.hosts_with_other_data else ServiceLevel.API
    # A journal lacks the finding about a failing cluster. If no etcd has listed its keys, it was down.
    return ServiceLevel.DOWN if figures.was_uncountable else None


def _find_newer_copies(findings: Sequence[Finding]) -> tuple[str, ...]:
    for finding in findings:
        if copies := parse_newer_copies(finding.data):
            return tuple(copy.source for copy in copies)
    return ()


def _infer_rollback(
    findings: Sequence[Finding], old_data_of_members: Sequence[OldData | None]
) -> RollbackProspect | None:
    states = {data.state if data else None for data in old_data_of_members}
    if states == {DataState.NONE}:
        return RollbackProspect.NO_DATA
    if any(finding.rules_out_old_data for finding in findings):
        return RollbackProspect.DATA_DAMAGED
    if any(finding.check == check_ids.WAY_BACK and finding.needs_attention for finding in findings):
        return RollbackProspect.DOUBTFUL
    return RollbackProspect.POSSIBLE if findings else None
