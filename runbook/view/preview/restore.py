"""What a restore puts at stake: the source and its age, the loss, newer data, and whether a rollback is possible."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.base.text import duration, listed, plural, utc
from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.checks.preflight.newer_places import locate_newer_data
from runbook.checks.preflight.rollback_requirements import WayBack
from runbook.etcd_files import changes
from runbook.etcd_files.changes import EFFECTS
from runbook.guidance import findings as finding_text
from runbook.guidance.stakes import find_loss_finding, stakes_of_plan
from runbook.model.counted_loss import VERBS
from runbook.model.finding import OBSTACLE, Finding
from runbook.model.kinds import inflect_kind
from runbook.model.plan import Plan
from runbook.model.stakes import Loss, RollbackProspect, ServiceLevel, Stakes
from runbook.model.step import RunInputs
from runbook.view.preview.stakes import NONE_KNOWN, StakesSummary, SummaryRow, cluster_row, format_rows, newer_data_row

LABEL_WIDTH = 17
MAX_KINDS = 3
"""Rows for each effect."""
MAX_NAMES = 4
"""Names in a row about Jobs, access, namespaces or volumes."""
NAMED_OBJECT_ROWS = {
    "namespaces-gone": ("Namespaces", "these will be gone: {}"),
    "namespaces-back": ("Namespaces", "these come back: {}"),
    "volumes-gone": ("Volumes", "Kubernetes will forget these, but their data stays: {}"),
    "volumes-back": ("Volumes", "these come back, but their data may be gone: {}"),
    "jobs": ("May run again", "{}"),
    "access-back": ("Valid again", "{}"),
    "access-changed": ("Valid again", "the earlier content of {}"),
}
"""Label and text for the findings that name objects."""
OBJECTS_HEADING = "What the restore undoes:"
UNNAMED = "any account, binding or Secret deleted since the snapshot"


def summarize_stakes(
    plan: Plan, inputs: RunInputs, findings: Sequence[Finding], screen: Screen, kinds: int = MAX_KINDS
) -> StakesSummary:
    """Sort the findings of the first checks. ``kinds``: the most rows for each effect in the table of objects."""
    loss_findings = [finding for finding in findings if finding.check == WhatIsLost.id()]
    at_stake = stakes_of_plan(plan, inputs, findings)
    figures = find_loss_finding(findings)
    data = figures.data if figures else {}
    shown_elsewhere = [finding for finding in loss_findings if finding is figures or "about" in finding.data]
    warnings = [finding for finding in finding_text.problems_to_read(findings) if finding not in shown_elsewhere]
    newer_warnings = [warning for warning in warnings if locate_newer_data(warning.data)]
    other_warnings = [warning for warning in warnings if warning not in newer_warnings]
    advice = figures.do if figures else ""
    is_counted = at_stake.loss is not None
    objects = _format_objects(screen, plan, loss_findings, data, kinds, advice if newer_warnings or is_counted else "")
    if newer_warnings:
        newer_row = newer_data_row(newer_warnings, (locate_newer_data(warning.data) for warning in newer_warnings))
    else:
        newer_row = SummaryRow("Newer data", _describe_newer_in_cluster(at_stake.loss, data, advice))
    summary = [
        cluster_row(plan, inputs),
        SummaryRow("Source", plan.as_restore.snapshot.display_name),
        SummaryRow("Age", _describe_age(data, _find_revision(loss_findings))),
        SummaryRow("You lose", _describe_whole_loss(at_stake, data, newer_warnings)),
        newer_row,
        SummaryRow("Rollback", _describe_rollback(plan, at_stake, warnings)),
    ]
    return StakesSummary(other_warnings, summary, objects)


def _format_objects(
    screen: Screen, plan: Plan, loss_findings: Sequence[Finding], data: Mapping[str, Any], max_kinds: int, advice: str
) -> list[str]:
    """Return the lines about the objects that the restore changes, and what to do about them first."""
    lines = list(_format_kind_table(screen, data, max_kinds)) if "kinds" in data else []
    is_fully_counted = "kinds" in data and not data.get("at_least")
    lines += format_rows(screen, _list_named_objects(loss_findings, counted=is_fully_counted), LABEL_WIDTH)
    lines += format_rows(screen, [SummaryRow("Not counted", _describe_uncounted(data))], LABEL_WIDTH)
    lines += format_rows(
        screen, [SummaryRow("Do first", text) for text in _list_urgent_advice(loss_findings, advice)], LABEL_WIDTH
    )
    if any(data.get(verb) for verb in VERBS):
        lines += _format_diff_command(screen, plan, loss_findings)
    return [OBJECTS_HEADING, *lines] if lines else []


def _describe_whole_loss(at_stake: Stakes, data: Mapping[str, Any], newer_warnings: Sequence[Finding]) -> str:
    """Return the lost objects, together with the writes of separate clusters and those still to come."""
    separate_hosts = list(data.get("foreign", ()))
    separate_hosts += [warning.data["beside"] for warning in newer_warnings if "beside" in warning.data]
    loss = _describe_loss(at_stake.loss, data)
    if at_stake.service in (ServiceLevel.ETCD, ServiceLevel.API):
        loss += "; also all writes up to the outage"
    if hosts := listed(separate_hosts):
        return f"the writes on {hosts}; apart from those, {loss}"
    return loss


def _describe_newer_in_cluster(loss: Loss | None, data: Mapping[str, Any], advice: str) -> str:
    """Say whether there is newer data than the source's, if no warning names a newer copy."""
    if loss is None and advice:
        return f"unknown; {advice}"
    if loss is not None and loss != Loss():
        return "in the cluster: the changes that you lose"
    if data.get("at_least"):
        return "unknown: not all changes could be counted"
    return NONE_KNOWN


def _describe_uncounted(data: Mapping[str, Any]) -> str:
    """With counts, ``why`` names what they lack. Without any, it gives the reason."""
    why = str(data.get("why", ""))
    return f"runbook cannot count what you lose: {why}" if why and "created" not in data else why


def _list_urgent_advice(loss_findings: Sequence[Finding], advice: str) -> list[str]:
    """Return the advice on the loss that comes too late after the run."""
    urgent = {"volumes-gone": "volumes", "jobs": "Jobs"}
    named = [
        f"{urgent[finding.data['about']]}: {finding.do}"
        for finding in loss_findings
        if finding.data.get("about") in urgent
    ]
    return [*named, advice]


def _find_revision(loss_findings: Sequence[Finding]) -> int | None:
    """Return the revision of a snapshot that was built from a log."""
    return next((finding.data["revision"] for finding in loss_findings if finding.data.get("note") == "moment"), None)


def _describe_age(data: Mapping[str, Any], revision: int | None) -> str:
    at_revision = f", at revision {revision}" if revision else ""
    if not data.get("taken"):
        return f"unknown{at_revision}"
    taken = datetime.fromisoformat(data["taken"])
    age = duration(max(0, round((datetime.now(UTC) - taken).total_seconds())))
    return f"{age} ({utc(taken)}{', by the date of the file' if data.get('dated') else ''}){at_revision}"


def _describe_loss(loss: Loss | None, data: Mapping[str, Any]) -> str:
    if data.get("salvaged"):
        return "whatever is damaged on that disk, perhaps more than can be named"
    everything = "every change that is newer than the source"
    if loss is None:
        return everything
    if loss == Loss():
        return everything if data.get("at_least") else "no object so far (Leases and events are not counted)"
    gone = Loss(loss.created, loss.changed)
    text = str(gone)
    if data.get("at_least"):
        text = everything if gone == Loss() else f"{everything}, including {gone}"
    if loss.deleted:
        text += f"; {plural(loss.deleted, 'deleted object comes', 'deleted objects come')} back"
    return text


def _describe_rollback(plan: Plan, at_stake: Stakes, warnings: Sequence[Finding]) -> str:
    if plan.fresh_hosts:
        return "only empties the new machines, because they have no old data"
    if at_stake.is_final:
        return "IMPOSSIBLE once the API servers start: no host has intact old data"
    if at_stake.rollback is RollbackProspect.DOUBTFUL:
        return f"may be impossible once the API servers start: {_describe_obstacles(warnings)}"
    return "possible with `runbook rollback`, until you type `runbook finish`"


def _describe_obstacles(warnings: Sequence[Finding]) -> str:
    """Say in a few words what may prevent a rollback, and where."""
    hosts_by_obstacle: dict[str, list[str]] = {}
    for warning in warnings:
        if warning.check == WayBack.id():
            hosts_by_obstacle.setdefault(warning.data.get(OBSTACLE, "unconfirmed requirements"), []).append(
                warning.host
            )
    return "; ".join(
        f"{obstacle} on {listed(dict.fromkeys(hosts))}" if all(hosts) else obstacle
        for obstacle, hosts in hosts_by_obstacle.items()
    )


class _KindCount(NamedTuple):
    """The objects of one kind. ``sample`` has some of their ``names``, and the ``count`` of all names."""

    objects: int
    noun: str
    sample: Mapping[str, Any]


def _format_kind_table(screen: Screen, data: Mapping[str, Any], max_kinds: int) -> Iterator[str]:
    """Yield a row for each effect and kind, with the count and the first names that fit."""
    rows = []
    for verb in VERBS:
        if not data[verb]:
            continue
        for number, kind in enumerate(_count_by_kind(data[verb], data["kinds"][verb], max_kinds)):
            rows.append(("" if number else EFFECTS[verb].capitalize(), kind))
    digits = max((len(str(kind.objects)) for _, kind in rows), default=0)
    width = min(24, max((len(kind.noun) for _, kind in rows), default=0))
    for label, kind in rows:
        start = f"{label:{LABEL_WIDTH}}{kind.objects:{digits}} {kind.noun:{width}}  "
        yield (start + _fit_names(kind.sample, (screen.columns or 100) - len(start))).rstrip()


def _count_by_kind(total: int, kinds: Sequence[Mapping[str, Any]], max_kinds: int) -> list[_KindCount]:
    """Return the first kinds, and one entry for all other objects."""
    shown = kinds if len(kinds) <= max_kinds else kinds[: max_kinds - 1]
    counts = [_KindCount(kind["count"], inflect_kind(kind["count"], kind["kind"]), kind) for kind in shown]
    remaining = total - sum(kind.objects for kind in counts)
    if remaining:
        other_kinds = [kind["kind"] for kind in kinds[len(shown) :]]
        noun = "object" if remaining == 1 else "objects"
        sample = {"count": len(other_kinds), "names": other_kinds}
        counts.append(_KindCount(remaining, f"other {noun}" if counts else noun, sample))
    return counts


def _fit_names(sample: Mapping[str, Any], room: int) -> str:
    """Return as many names as fit. The first one is cut if it must be."""
    names = sample["names"]
    for count in range(len(names), 0, -1):
        ellipsis = ["…"] if count < sample["count"] else []
        text = listed([*names[:count], *ellipsis])
        if len(text) <= room:
            return text
    return f"{names[0][: room - 1]}…" if names and room > 1 else ""


def _list_named_objects(loss_findings: Sequence[Finding], *, counted: bool) -> list[SummaryRow]:
    by_subject = {finding.data["about"]: finding.data for finding in loss_findings if "about" in finding.data}
    rows = []
    for subject, data in by_subject.items():
        label, template = NAMED_OBJECT_ROWS[subject]
        rows.append(SummaryRow(label, template.format(changes.format_names(data, MAX_NAMES))))
    if not counted and "access-back" not in by_subject:
        rows.append(SummaryRow("Valid again", UNNAMED))
    return rows


def _format_diff_command(screen: Screen, plan: Plan, loss_findings: Sequence[Finding]) -> list[str]:
    """Return the command that lists every object. A moment is given by its revision, because the log goes on."""
    source = plan.as_restore.snapshot
    file = str(plan.file)
    source_argument = source.display_name if source.needs_supply or source.node else str(source.path)
    if source.recovery:
        revision = _find_revision(loss_findings)
        place, _, query = source.source.partition("?")
        options = [pair for pair in query.split("&") if pair and not pair.startswith(("until=", "force="))]
        options.append(f"until={revision}")
        source_argument = f"{place}?{'&'.join(options)}" if revision else source.source
    words = ["runbook", "snapshot", "diff", source_argument, file]
    if "://" in source_argument:
        words += ["--plan", file]
    return screen.commands([NextStep(shlex.join(words), "lists every object")])
