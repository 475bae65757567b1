"""The last rows above the prompt of a restore: the source's age, the loss, newer data, and the rollback.

They need only findings, so the report and `adopt` can show them again from a journal.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from runbook.base.text import duration, listed, plural, utc
from runbook.operate.advice.findings import problems_to_read
from runbook.operate.view.preview.summary_rows import SummaryRow, newer_data_row
from runbook.plan import check_ids
from runbook.plan.finding import OBSTACLE, Finding
from runbook.plan.observations import find_loss_finding
from runbook.plan.stakes import Loss, RollbackProspect, ServiceLevel, Stakes
from runbook.snapshots.comparison.amount import Counted, LossAmount, PartlyCounted, Uncounted
from runbook.snapshots.comparison.hazards import names_hazard
from runbook.snapshots.sources.newer_places import locate_newer_data

EVERY_NEWER_CHANGE = "every change that is newer than the source"


def list_closing_rows(
    findings: Sequence[Finding], at_stake: Stakes, amount: LossAmount, now: datetime, *, on_fresh_hosts: bool
) -> list[SummaryRow]:
    """Return the rows for the findings of the first checks."""
    figures = find_loss_finding(findings)
    data = figures.data if figures else {}
    warnings = list_warnings(findings)
    newer_warnings = [warning for warning in warnings if locate_newer_data(warning.data)]
    if newer_warnings:
        newer_row = newer_data_row(newer_warnings, (locate_newer_data(warning.data) for warning in newer_warnings))
    else:
        newer_row = _newer_in_cluster_row(amount, figures.do if figures else "")
    rollback = _describe_rollback(at_stake, warnings, on_fresh_hosts=on_fresh_hosts)
    if damaged := at_stake.damaged_beside_readable:
        rollback += (
            f". The old data on {listed(damaged)} is damaged: a rollback puts those damaged files back or, once the "
            "API servers have started, rebuilds every member from another host's old data"
        )
    return [
        SummaryRow("Age", _describe_age(data, find_revision(findings), now)),
        SummaryRow("You lose", _describe_whole_loss(at_stake, amount, data, newer_warnings)),
        newer_row,
        SummaryRow("Rollback", rollback),
    ]


def list_warnings(findings: Sequence[Finding]) -> list[Finding]:
    """Return the problems to read, without the findings that the rows about the lost objects show."""
    figures = find_loss_finding(findings)
    return [
        finding for finding in problems_to_read(findings) if finding is not figures and not names_hazard(finding.data)
    ]


def find_revision(findings: Sequence[Finding]) -> int | None:
    """Return the revision of a snapshot that was built from a log."""
    loss_findings = (finding for finding in findings if finding.check == check_ids.WHAT_IS_LOST)
    return next((finding.data["revision"] for finding in loss_findings if finding.data.get("note") == "moment"), None)


def _describe_age(data: Mapping[str, Any], revision: int | None, now: datetime) -> str:
    at_revision = f", at revision {revision}" if revision else ""
    if not data.get("taken"):
        return f"unknown{at_revision}"
    taken = datetime.fromisoformat(data["taken"])
    age = duration(max(0, round((now - taken).total_seconds())))
    return f"{age} ({utc(taken)}{', by the date of the file' if data.get('dated') else ''}){at_revision}"


def _describe_whole_loss(
    at_stake: Stakes, amount: LossAmount, data: Mapping[str, Any], newer_warnings: Sequence[Finding]
) -> str:
    """Return the lost objects, together with the writes of separate clusters and those still to come."""
    separate_hosts = list(data.get("foreign", ()))
    separate_hosts += [warning.data["beside"] for warning in newer_warnings if "beside" in warning.data]
    loss = _describe_loss(amount)
    if data.get("salvaged"):
        loss = "whatever is damaged on that disk, which may be more than runbook can list"
    if at_stake.service in (ServiceLevel.ETCD, ServiceLevel.API):
        loss += "; anything written between now and when the API stops will be lost"
    if hosts := listed(separate_hosts):
        return f"the separate data on {hosts}; from the cluster's own data, you lose {loss}"
    return loss


def _describe_loss(amount: LossAmount) -> str:
    if isinstance(amount, Uncounted):
        return EVERY_NEWER_CHANGE
    objects = amount.objects if isinstance(amount, Counted) else amount.found
    gone = Loss(objects.created, objects.changed)
    if isinstance(amount, PartlyCounted):
        text = f"{EVERY_NEWER_CHANGE}, including {gone}" if gone.has_objects else EVERY_NEWER_CHANGE
    elif objects.has_objects:
        text = str(gone) if gone.has_objects else "no object"
    elif objects.changed_nodes:
        text = "no object so far (changes to existing Nodes are not counted)"
    else:
        text = "no object so far"
    if objects.deleted:
        text += f"; {plural(objects.deleted, 'deleted object comes', 'deleted objects come')} back"
    return text


def _newer_in_cluster_row(amount: LossAmount, advice: str) -> SummaryRow:
    """Say whether there is newer data than the source's, if no warning names a newer copy."""
    if isinstance(amount, Uncounted):
        text = f"unknown; {advice}" if advice else "unknown: the source was not compared with the cluster's data"
        return SummaryRow("Newer data", text)
    if isinstance(amount, PartlyCounted):
        return SummaryRow("Newer data", "unknown: not all changes could be counted")
    if amount.objects.has_objects:
        return SummaryRow("Newer data", "in the cluster: the changes that you lose", is_obvious=True)
    return SummaryRow("Newer data", "none is known")


def _describe_rollback(at_stake: Stakes, warnings: Sequence[Finding], *, on_fresh_hosts: bool) -> str:
    if on_fresh_hosts:
        return "only empties the new machines, because they have no old data"
    if at_stake.is_final:
        return "IMPOSSIBLE once the API servers start: no host has intact old data"
    if at_stake.rollback is RollbackProspect.DOUBTFUL:
        return f"may be impossible once the API servers start: {_describe_obstacles(warnings)}"
    if at_stake.rollback is None:
        return "unknown: the checks have not looked at the old data"
    return "possible with `runbook rollback`, until you type `runbook finish`"


def _describe_obstacles(warnings: Sequence[Finding]) -> str:
    """Say in a few words what may prevent a rollback, and where."""
    hosts_by_obstacle: dict[str, list[str]] = {}
    for warning in warnings:
        if warning.check == check_ids.WAY_BACK:
            hosts_by_obstacle.setdefault(
                warning.data.get(OBSTACLE, "runbook could not confirm the requirements for a rollback"), []
            ).append(warning.host)
    return "; ".join(
        f"{obstacle} on {listed(dict.fromkeys(hosts))}" if all(hosts) else obstacle
        for obstacle, hosts in hosts_by_obstacle.items()
    )
