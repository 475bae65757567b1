"""Findings of the checks, for people and programs: equal findings are merged, with all their hosts."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from runbook.base.layout import Screen
from runbook.base.text import listed, plural, printable, together
from runbook.checks.preflight.revision_bump import UNREAD, Bump
from runbook.checks.preflight.rollback_requirements import KeptServer, WayBack
from runbook.checks.preflight.snapshot_integrity import SnapshotWhole
from runbook.checks.preflight.workers import Workers
from runbook.hosts.connecting import LOCAL_FILES, LOCAL_FILES_TITLE
from runbook.model.check import Check
from runbook.model.finding import DEAD_WORKER, LATER, NO_ACTION, NO_WAY_BACK, Finding
from runbook.model.plan import Plan
from runbook.model.step import Target
from runbook.procedures.registry import RESTORE, for_plan, known_checks

MARKS = {"ok": "✓", "warns": "!", "blocks": "✗", "held": "✗"}
NOT_ASKED, UNUSED = "?", "-"
FEW = 3
"""So many dead workers get a warning each, and so many other hosts are named after an instruction."""
OF_ROLLBACK = {check.id() for check in (WayBack, KeptServer)}
"""Checks whose warnings matter only if there is old data."""
_WORST = ("held", "blocks", "warns", "ok")
_IN_THE_WAY = ("held", "blocks")


@dataclass
class Group:
    """One finding on some hosts; ``todo`` has the different instructions for it."""

    severity: str
    saw: str
    hosts: list[str] = field(default_factory=list)
    todo: list[str] = field(default_factory=list)

    @property
    def said(self) -> str:
        """The observation, after the hosts. A finding about the whole plan has none."""
        return _on(self.hosts, self.saw)

    @property
    def do(self) -> str:
        """The instruction; if it differs by host, the first one, with the names of the other hosts."""
        if len(self.todo) < 2:
            return "".join(self.todo)
        others = self.hosts[1:]
        where = f"the other {len(others)}" if len(others) > FEW else ", ".join(others)
        return f"{self.todo[0]} (likewise on {where})"


def _on(hosts: Iterable[str], saw: str) -> str:
    named = listed(host for host in hosts if host)
    return f"{named}: {saw}" if named else saw


def decisive(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings that count. If another run has locked a host, that alone: its outage explains the rest.

    If the snapshot itself blocks, a revision that could not be read is left out.
    """
    held = [f for f in findings if f.severity == "held"]
    bad = any(f.check == SnapshotWhole.id() and f.severity == "blocks" for f in findings)
    return held or [f for f in findings if not (bad and f.check == Bump.id() and f.code == UNREAD)]


def grouped(findings: Iterable[Finding]) -> list[Group]:
    """Return the problems, worst first; equal ones are merged."""
    found: dict[tuple[str, str, str], Group] = {}
    for f in _with_workers_alike(list(findings)):
        if f.severity == "ok":
            continue
        key = (f.check, f.severity, f.saw)
        group = found.setdefault(key, Group(str(f.severity), f.saw))
        group.hosts += [] if f.host in group.hosts else [f.host]
        group.todo += [f.do] if f.do and f.do not in group.todo else []
    return sorted(found.values(), key=lambda g: _WORST.index(g.severity))


def _with_workers_alike(findings: list[Finding]) -> list[Finding]:
    """Give the warnings about many dead workers one text, so that they merge: each has its own address in it."""
    dead = [f for f in findings if f.has(DEAD_WORKER)]
    left = [f for f in findings if f.check == Workers.id() and f.host and f.has(LATER)]
    for alike, what in ((dead, "do not answer"), (left, "are left to you")):
        if (count := len({f.host for f in alike})) > FEW:
            saw = f"these {count} workers {what}; the first: {alike[0].saw}"
            findings = [replace(f, saw=saw) if f in alike else f for f in findings]
    return findings


def well(findings: Iterable[Finding]) -> list[str]:
    """Return lines for findings that are shown even if all is well."""
    seen = _telling(findings)
    return [f"{mark} {text}" for mark in (MARKS["ok"], UNUSED) for text in told(f for f in seen if _mark(f) == mark)]


def told(findings: Iterable[Finding]) -> list[str]:
    """Return the texts of :func:`well` without their marks. Equal ones are merged."""
    pairs = dict.fromkeys((f.host, f.saw) for f in _telling(findings))
    return [printable(text) for text in together(pairs)]


def _telling(findings: Iterable[Finding]) -> list[Finding]:
    worth = {c.id() for c in known_checks().values() if c.always_shown}
    return [f for f in findings if f.severity == "ok" and f.check in worth]


def to_read(findings: Sequence[Finding], others: Sequence[Finding] = ()) -> list[Finding]:
    """Return the problems that a person has to read. ``others``: further findings of the run, shown elsewhere.

    Left out is what the run takes care of, and what else a rollback would need if there is no data to return to.
    """
    problems = [f for f in findings if f.severity != "ok" and not f.has(NO_ACTION)]
    if any(f.has(NO_WAY_BACK) or f.data.get("salvaged") for f in (*findings, *others)):
        return [f for f in problems if f.check not in OF_ROLLBACK or f.severity != "warns" or f.has(NO_WAY_BACK)]
    return problems


def _mark(passed: Finding) -> str:
    """A disk that cannot be used gets no tick. If the restore loses something by it, a warning says so.

    Nor does the state of the members before a repair, which may be bad news.
    """
    return UNUSED if passed.data.get("usable") is False or "down" in passed.data else MARKS["ok"]


def recorded() -> set[str]:
    """The checks whose findings are journalled even if all is well."""
    return {c.id() for c in known_checks().values() if c.always_shown or c.always_recorded or c.proves}


def in_the_way(findings: Iterable[Finding]) -> list[Group]:
    """The findings that block."""
    return [g for g in grouped(findings) if g.severity in _IN_THE_WAY]


def as_lines(groups: Iterable[Group]) -> list[str]:
    """Format each finding as a line, with a second line for the instruction."""
    lines = []
    for g in groups:
        lines.append(printable(f"{MARKS[g.severity]} {g.said}"))
        lines += [f"    do: {printable(g.do)}"] if g.do else []
    return lines


def reason(what: str, groups: Sequence[Group]) -> str:
    """Format an error message: ``what`` was refused, and all findings."""
    if len(groups) == 1:
        return f"{what}: " + "\n  ".join(as_lines(groups))
    return "\n".join([f"{what}:", *(f"  {line}" for line in as_lines(groups))])


def counted(groups: Sequence[Group]) -> str:
    """Count the findings of each kind, with their hosts."""
    bad = [g for g in groups if g.severity in _IN_THE_WAY]
    rest = [g for g in groups if g.severity == "warns"]
    said = [f"{plural(len(bad), 'blocking finding')}{_hosts(bad)}" if bad else "no blocking findings"]
    said += [f"{plural(len(rest), 'warning')}{_hosts(rest)}"] if rest else []
    return ", ".join(said)


def _hosts(groups: Iterable[Group]) -> str:
    named = {host for g in groups for host in g.hosts}
    return f" ({listed(sorted(named))})" if all(named) else ""


# Silent hosts.


def not_asked(plan: Plan, targets: Sequence[Target], findings: Sequence[Finding]) -> dict[str, list[str]]:
    """By check, the hosts that could not be asked because they did not answer."""
    checks = [c for c in for_plan(plan).first_checks if c.applies(plan)]
    first = {c.id() for c in checks if c.round == 0}
    silent = {f.host for f in findings if f.check in first and f.host and f.severity == "blocks"}
    missed = {c.id(): _asked(c, [t for t in targets if t.name in silent]) for c in checks if c.round}
    return {check: hosts for check, hosts in missed.items() if hosts}


def _asked(check: Check, targets: Iterable[Target]) -> list[str]:
    return [t.name for t in targets if check.questions(t)]


def honest(
    findings: Sequence[Finding], targets: Sequence[Target], missed: Mapping[str, Collection[str]]
) -> list[Finding]:
    """Remove the "ok" findings of a check if no host has answered it."""
    checks = known_checks()
    blind = {check for check, hosts in missed.items() if len(_asked(checks[check], targets)) == len(hosts)}
    return [f for f in findings if not (f.severity == "ok" and f.check in blind)]


# The table.


def grid(
    findings: Sequence[Finding], hosts: Sequence[str], missed: Mapping[str, Collection[str]] | None = None
) -> list[list[str]]:
    """Return a header, then a row for each check: a mark for each host, and for the plan or this machine."""
    missed = missed or {}
    here = [""] if any(not f.host for f in findings) else []
    places = [*dict.fromkeys([*hosts, *(f.host for f in findings if f.host)]), *here]
    cells: dict[str, dict[str, str]] = {}
    for f in findings:
        row = cells.setdefault(f.check, {})
        before = row.get(f.host, "ok")
        row[f.host] = min(before, str(f.severity), key=_WORST.index)
    rows = [["check", *(place or "plan" for place in places)]]
    for check in _in_order([*cells, *missed]):
        marks = dict.fromkeys(missed.get(check, ()), NOT_ASKED)
        marks |= {host: MARKS.get(severity, "") for host, severity in cells.get(check, {}).items()}
        rows.append([check, *(marks.get(place, " ") for place in places)])
    return rows


def table(
    findings: Sequence[Finding],
    hosts: Sequence[str],
    missed: Mapping[str, Collection[str]] | None = None,
    *,
    whole: bool = True,
    later: Collection[Finding] = (),
) -> list[str]:
    """Format the checks as rows, the hosts as columns; then problems with instructions. The last line is the count.

    Without ``whole``, the checks that passed on every host are only counted. ``later``: findings whose text
    the caller shows.
    """
    made = grid(findings, hosts, missed)
    passed = [row for row in made[1:] if not {*row[1:]} - {MARKS["ok"], " "}]
    if not whole:
        made = [row for row in made if row not in passed]
    titles = _titles({row[0] for row in made})
    screen = Screen.current()
    shown = screen.table([[printable(titles.get(cell, cell)) for cell in row] for row in made])
    lines = [line for row in shown for line in row]
    groups = grouped(findings)
    legend = [f"{NOT_ASKED} not checked: the host does not answer"] if missed else []
    here = grouped(f for f in (findings if whole else to_read(findings)) if f not in later)
    said = [row for line in (*well(findings), *as_lines(here)) for row in screen.wrapped(line)]
    count = "" if whole else f"; {plural(len(passed), 'check')} passed{' on every host' if missed else ''}"
    last = screen.wrapped(counted(groups) + count)
    return [*(lines if len(made) > 1 else []), *legend, "", *verbatim(findings), *said, *([""] if said else []), *last]


def verbatim(findings: Sequence[Finding]) -> list[str]:
    """Return the findings' own lines, each block under its host."""
    return [line for f in findings if f.lines for line in (f"On {f.host}:", *f.lines, "")]


def _in_order(ids: Iterable[str]) -> list[str]:
    """Sort checks in the order in which they run; unknown ones come last."""
    order = {c.id(): i for i, c in enumerate(RESTORE.first_checks)}
    return sorted(dict.fromkeys(ids), key=lambda check: order.get(check, len(order)))


def _titles(ids: set[str]) -> dict[str, str]:
    """The titles of the checks, with their references; an unknown check keeps its ID."""
    titles = {c.id(): f"{c.title()} [{c.reference()}]" for c in known_checks().values() if c.id() in ids}
    return {LOCAL_FILES: LOCAL_FILES_TITLE, **titles}


def document(findings: Sequence[Finding]) -> list[dict[str, Any]]:
    """The findings for programs."""
    return [
        {
            "check": f.check,
            "reference": f.reference,
            "host": f.host or None,
            "severity": str(f.severity),
            "saw": f.saw,
            "do": f.do,
            **({"lines": f.lines} if f.lines else {}),
        }
        for f in findings
    ]
