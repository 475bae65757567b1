"""Findings of the checks, for people and programs: equal findings are merged, with all their hosts."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from runbook.base.layout import Screen
from runbook.base.text import group_hosts_by_message, listed, plural, printable
from runbook.operate.registry import RESTORE, find_check, known_checks, procedure_for_plan
from runbook.plan import check_ids
from runbook.plan.check import Check
from runbook.plan.finding import (
    ADVICE_FOR_LATER,
    DEAD_WORKER,
    EARLIER_RUN_DATA,
    NO_ACTION,
    NO_WAY_BACK,
    REVISION_UNKNOWN,
    Finding,
    Rank,
)
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.step import Target

MARKS = {"ok": "✓", "warns": "!", "blocks": "✗", "held": "✗"}
NOT_ASKED_MARK, UNUSED_MARK = "?", "-"
MAX_NAMED_HOSTS = 3
"""So many dead workers get a warning each, and so many other hosts are named after an instruction."""
ROLLBACK_CHECK_IDS = {check_ids.WAY_BACK, check_ids.KEPT_SERVER}
"""Checks whose warnings matter only if there is old data."""
_SEVERITIES_WORST_FIRST = ("held", "blocks", "warns", "ok")
_BLOCKING_SEVERITIES = ("held", "blocks")


@dataclass
class FindingGroup:
    """One finding on some hosts; ``remedies`` has the different instructions for it."""

    severity: str
    observation: str
    hosts: list[str] = field(default_factory=list)
    remedies: list[str] = field(default_factory=list)
    rank: Rank = Rank.UNRANKED

    @property
    def text(self) -> str:
        """The observation, after the hosts. A finding about the whole plan has none."""
        return _prefix_with_hosts(self.hosts, self.observation)

    @property
    def remedy(self) -> str:
        """The instruction; if it differs by host, the first one, with the names of the other hosts."""
        if len(self.remedies) < 2:
            return "".join(self.remedies)
        other_hosts = self.hosts[1:]
        other_hosts_text = (
            f"the other {len(other_hosts)} hosts" if len(other_hosts) > MAX_NAMED_HOSTS else ", ".join(other_hosts)
        )
        return f"{self.remedies[0]} (do the same on {other_hosts_text})"


def _prefix_with_hosts(hosts: Iterable[str], observation: str) -> str:
    host_names = listed(host for host in hosts if host)
    return f"{host_names}: {observation}" if host_names else observation


def drop_follow_on_findings(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings that count. If another run has locked a host, that alone: its outage explains the rest.

    If the snapshot itself blocks, a revision that could not be read is left out.
    """
    findings = _rank_bump_warnings(findings)
    lock_findings = [finding for finding in findings if finding.severity == "held"]
    is_snapshot_damaged = any(
        finding.check == check_ids.SNAPSHOT_WHOLE and finding.severity == "blocks" for finding in findings
    )
    return lock_findings or [
        finding
        for finding in findings
        if not (is_snapshot_damaged and finding.check == check_ids.BUMP and finding.code == REVISION_UNKNOWN)
    ]


def _rank_bump_warnings(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings, with minor warnings about the revision bump promoted if a host has an earlier run's data.

    A doubt about the bump is minor only if nothing suggests that an earlier restore has used a bump.
    """
    if not any(finding.has_mark(EARLIER_RUN_DATA) for finding in findings):
        return list(findings)
    evidence = "a host has data of an earlier run, so the cluster may have been restored before"
    return [
        replace(finding, saw=f"{finding.saw}; {evidence}", rank=Rank.UNRANKED)
        if finding.check == check_ids.BUMP and finding.rank is Rank.MINOR and not finding.has_mark(NO_ACTION)
        else finding
        for finding in findings
    ]


def group_problems(findings: Iterable[Finding]) -> list[FindingGroup]:
    """Return the problems, the gravest last, because a terminal shows the end; equal ones are merged."""
    groups: dict[tuple[str, str, str], FindingGroup] = {}
    for finding in _unify_worker_warnings(list(findings)):
        if finding.severity == "ok":
            continue
        key = (finding.check, finding.severity, finding.saw)
        group = groups.setdefault(key, FindingGroup(str(finding.severity), finding.saw, rank=finding.rank))
        if finding.host not in group.hosts:
            group.hosts.append(finding.host)
        if finding.do and finding.do not in group.remedies:
            group.remedies.append(finding.do)
    return sorted(
        groups.values(), key=lambda merged: (-_SEVERITIES_WORST_FIRST.index(merged.severity), merged.rank.gravity)
    )


def _unify_worker_warnings(findings: list[Finding]) -> list[Finding]:
    """Give the warnings about many dead workers one text, so that they merge: each has its own address in it."""
    dead_workers = [finding for finding in findings if finding.has_mark(DEAD_WORKER)]
    manual_workers = [
        finding
        for finding in findings
        if finding.check == check_ids.WORKERS and finding.host and finding.has_mark(ADVICE_FOR_LATER)
    ]
    for similar, predicate in ((dead_workers, "do not answer"), (manual_workers, "need work by hand")):
        if (count := len({finding.host for finding in similar})) > MAX_NAMED_HOSTS:
            observation = f"these {count} workers {predicate}; for example: {similar[0].saw}"
            findings = [replace(finding, saw=observation) if finding in similar else finding for finding in findings]
    return findings


def format_passed_findings(findings: Iterable[Finding]) -> list[str]:
    """Return lines for findings that are shown even if all is well."""
    noteworthy = _always_shown_findings(findings)
    return [
        f"{mark} {text}"
        for mark in (MARKS["ok"], UNUSED_MARK)
        for text in passed_finding_texts(finding for finding in noteworthy if _mark_for_passed(finding) == mark)
    ]


def passed_finding_texts(findings: Iterable[Finding]) -> list[str]:
    """Return the texts of :func:`format_passed_findings` without their marks. Equal ones are merged."""
    pairs = dict.fromkeys((finding.host, finding.saw) for finding in _always_shown_findings(findings))
    return [printable(text) for text in group_hosts_by_message(pairs)]


def _always_shown_findings(findings: Iterable[Finding]) -> list[Finding]:
    return [finding for finding in findings if finding.severity == "ok" and finding.check in check_ids.ALWAYS_SHOWN]


def problems_to_read(findings: Sequence[Finding], other_findings: Sequence[Finding] = ()) -> list[Finding]:
    """Return the problems that a person has to read. ``other_findings``: further findings of the run, shown elsewhere.

    Left out is what the run takes care of, and what else a rollback would need if there is no data to return to.
    """
    problems = [finding for finding in findings if finding.needs_attention]
    if any(finding.rules_out_old_data for finding in (*findings, *other_findings)):
        return [
            finding
            for finding in problems
            if finding.check not in ROLLBACK_CHECK_IDS or finding.severity != "warns" or finding.has_mark(NO_WAY_BACK)
        ]
    return problems


def _mark_for_passed(passed: Finding) -> str:
    """Return the mark that is shown in front of a finding that has passed.

    A disk that cannot be used gets no tick. If the restore loses something because of that disk, a warning says so. The
    state of the members before a repair gets no tick either, because it may be bad news. Nor does an incomplete count
    of the loss.
    """
    is_doubtful = passed.data.get("usable") is False or "down" in passed.data or passed.data.get("at_least")
    return UNUSED_MARK if is_doubtful else MARKS["ok"]


def is_always_recorded(check_id: str, procedure: Procedure) -> bool:
    """Return True if a check's findings are journalled even if all is well."""
    if check_id in check_ids.ALWAYS_SHOWN:
        return True
    check = find_check(check_id, procedure)
    return bool(check and (check.always_recorded or check.proves))


def blocking_groups(findings: Iterable[Finding]) -> list[FindingGroup]:
    """The findings that block."""
    return [group for group in group_problems(findings) if group.severity in _BLOCKING_SEVERITIES]


def format_groups(groups: Iterable[FindingGroup]) -> list[str]:
    """Format each finding as a line, with a second line for the instruction."""
    lines = []
    for group in groups:
        lines.append(printable(f"{MARKS[group.severity]} {group.text}"))
        if group.remedy:
            lines.append(f"    do: {printable(group.remedy)}")
    return lines


def format_refusal(headline: str, groups: Sequence[FindingGroup]) -> str:
    """Format an error message: ``headline`` was refused, and all findings."""
    if len(groups) == 1:
        return f"{headline}: " + "\n  ".join(format_groups(groups))
    return "\n".join([f"{headline}:", *(f"  {line}" for line in format_groups(groups))])


def format_counts(groups: Sequence[FindingGroup]) -> str:
    """Count the findings of each kind, with their hosts."""
    blocking = [group for group in groups if group.severity in _BLOCKING_SEVERITIES]
    warnings = [group for group in groups if group.severity == "warns"]
    counts = "no blocking findings"
    if blocking:
        counts = f"{plural(len(blocking), 'blocking finding')}{_format_host_suffix(blocking)}"
    if warnings:
        counts += f", {plural(len(warnings), 'warning')}{_format_host_suffix(warnings)}"
    return counts


def _format_host_suffix(groups: Iterable[FindingGroup]) -> str:
    host_names = {host for group in groups for host in group.hosts}
    return f" ({listed(sorted(host_names))})" if all(host_names) else ""


# Silent hosts.


def find_unasked_hosts(plan: Plan, targets: Sequence[Target], findings: Sequence[Finding]) -> dict[str, list[str]]:
    """By check, the hosts that could not be asked because they did not answer."""
    checks = [check for check in procedure_for_plan(plan).first_checks if check.applies(plan)]
    first_round_ids = {check.id() for check in checks if check.round == 0}
    silent_hosts = {
        finding.host
        for finding in findings
        if finding.check in first_round_ids and finding.host and finding.severity == "blocks"
    }
    unasked_hosts = {
        check.id(): _hosts_asked_by(check, [target for target in targets if target.name in silent_hosts])
        for check in checks
        if check.round
    }
    return {check_id: hosts for check_id, hosts in unasked_hosts.items() if hosts}


def _hosts_asked_by(check: Check, targets: Iterable[Target]) -> list[str]:
    return [target.name for target in targets if check.all_host_commands(target)]


def drop_unfounded_passes(
    findings: Sequence[Finding], targets: Sequence[Target], unasked_hosts: Mapping[str, Collection[str]]
) -> list[Finding]:
    """Remove the "ok" findings of a check if no host has answered it."""
    unanswered_ids = {
        check
        for check, hosts in unasked_hosts.items()
        if len(_hosts_asked_by(known_checks()[check], targets)) == len(hosts)
    }
    return [finding for finding in findings if not (finding.severity == "ok" and finding.check in unanswered_ids)]


# The table.


def build_grid(
    findings: Sequence[Finding], hosts: Sequence[str], unasked_hosts: Mapping[str, Collection[str]] | None = None
) -> list[list[str]]:
    """Return a header, then a row for each check: a mark for each host, and for the plan or this machine."""
    unasked_hosts = unasked_hosts or {}
    plan_column = [""] if any(not finding.host for finding in findings) else []
    columns = [*dict.fromkeys([*hosts, *(finding.host for finding in findings if finding.host)]), *plan_column]
    cells: dict[str, dict[str, str]] = {}
    for finding in findings:
        row = cells.setdefault(finding.check, {})
        worst_so_far = row.get(finding.host, "ok")
        row[finding.host] = min(worst_so_far, str(finding.severity), key=_SEVERITIES_WORST_FIRST.index)
    rows = [["check", *(column or "plan" for column in columns)]]
    for check in _sort_check_ids([*cells, *unasked_hosts]):
        marks = dict.fromkeys(unasked_hosts.get(check, ()), NOT_ASKED_MARK)
        marks |= {host: MARKS.get(severity, "") for host, severity in cells.get(check, {}).items()}
        rows.append([check, *(marks.get(column, " ") for column in columns)])
    return rows


def format_table(
    findings: Sequence[Finding],
    hosts: Sequence[str],
    unasked_hosts: Mapping[str, Collection[str]] | None = None,
    *,
    include_passed: bool = True,
    shown_elsewhere: Collection[Finding] = (),
) -> list[str]:
    """Format the checks as rows, the hosts as columns; then problems with instructions. The last line is the count.

    Without ``include_passed``, the checks that passed on every host are only counted. ``shown_elsewhere``: findings
    whose text the caller shows.
    """
    rows = build_grid(findings, hosts, unasked_hosts)
    passed_rows = [row for row in rows[1:] if all(mark in (MARKS["ok"], " ") for mark in row[1:])]
    if not include_passed:
        rows = [row for row in rows if row not in passed_rows]
    titles = _check_titles({row[0] for row in rows[1:]})
    screen = Screen.current()
    rendered_rows = screen.table([[printable(titles.get(cell, cell)) for cell in row] for row in rows])
    lines = [line for row in rendered_rows for line in row]
    groups = group_problems(findings)
    legend = [f"{NOT_ASKED_MARK} not checked: the host does not answer"] if unasked_hosts else []
    relevant_findings = findings if include_passed else problems_to_read(findings)
    shown_groups = group_problems(finding for finding in relevant_findings if finding not in shown_elsewhere)
    finding_lines = [
        row for line in (*format_passed_findings(findings), *format_groups(shown_groups)) for row in screen.wrap(line)
    ]
    summary = format_counts(groups)
    if not include_passed:
        summary += f"; {plural(len(passed_rows), 'check')} passed"
        if unasked_hosts:
            summary += " on every host"
    summary_lines = screen.wrap(summary)
    return [
        *(lines if len(rows) > 1 else []),
        *legend,
        "",
        *verbatim_lines(findings),
        *finding_lines,
        *([""] if finding_lines else []),
        *summary_lines,
    ]


def verbatim_lines(findings: Sequence[Finding]) -> list[str]:
    """Return the findings' own lines, each block under its host."""
    return [line for finding in findings if finding.lines for line in (f"On {finding.host}:", *finding.lines, "")]


def _sort_check_ids(ids: Iterable[str]) -> list[str]:
    """Sort checks in the order in which they run; unknown ones come last."""
    order = {check.id(): index for index, check in enumerate(RESTORE.first_checks)}
    return sorted(dict.fromkeys(ids), key=lambda check_id: order.get(check_id, len(order)))


def _check_titles(ids: set[str]) -> dict[str, str]:
    """The titles of the checks, with their references; an unknown check keeps its ID."""
    titles = {check.id(): f"{check.title()} [{check.reference()}]" for check in map(find_check, ids) if check}
    return {check_ids.LOCAL_FILES: check_ids.LOCAL_FILES_TITLE, **titles}


def build_document(findings: Sequence[Finding]) -> list[dict[str, Any]]:
    """The findings for programs."""
    return [
        {
            "check": finding.check,
            "reference": finding.reference,
            "host": finding.host or None,
            "severity": str(finding.severity),
            "saw": finding.saw,
            "do": finding.do,
            **({"rank": str(finding.rank)} if finding.severity == "warns" else {}),
            **finding.ignoring_fields(),
            **({"lines": finding.lines} if finding.lines else {}),
        }
        for finding in findings
    ]
