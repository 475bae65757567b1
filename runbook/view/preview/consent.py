"""The summary that a responder reads before consenting to a restore: snapshot, loss, hosts, warnings, the way back."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from runbook.base.text import printable, size, visible
from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.checks.preflight.disk_space import DiskSpace
from runbook.checks.preflight.rollback_requirements import WayBack
from runbook.guidance import findings as finding_text
from runbook.guidance.host_facts import together
from runbook.view.preview import estimate

if TYPE_CHECKING:
    from runbook.model.finding import Finding
    from runbook.model.plan import Plan
    from runbook.model.step import Binding

WIDTH = 98
"""Lines are wrapped at words, so that no part of a loss or a warning is cut off."""
LABEL = 16
OUTAGE = "begins when every host is prepared; took 12 s on a healthy test cluster, 40 s on a dead one"
BACK = "`runbook rollback`, until you type `runbook finish`"
DOUBTFUL = "but perhaps only until the restored API servers start: see the warning above"


def render(plan: Plan, bound: Binding, note: str, findings: Sequence[Finding], rate: float | None = None) -> str:
    """Return the summary. ``findings`` are those of the preflight checks; ``note`` describes the snapshot.

    ``rate``: bytes per second to the slowest node, as just measured.
    """
    lost = [f for f in findings if f.check == WhatIsLost.id()]
    others = [f for f in findings if f.check != WhatIsLost.id()]
    warnings = finding_text.told(finding_text.grouped(others))
    there = [f"{n.name} ({n.host})" for n in plan.nodes if n.name not in bound.absent]
    absent = [f"without {', '.join(bound.absent)}: the steps run there when the node is back"] if bound.absent else []
    passed = len({f.check for f in others} - {f.check for f in others if f.severity != "ok"})
    octets = estimate.snapshot_bytes(findings)
    room = together((f.host, f.saw) for f in findings if f.check == DiskSpace.id() and f.severity == "ok")
    rows = [
        ("Snapshot", [f"{plan.snapshot.shown} ({note})" if note else plan.snapshot.shown]),
        ("You lose", _lines(lost) or ["unknown: the changes since the snapshot could not be determined"]),
        ("You get back", [f"the deleted objects ({f.data['deleted']})" for f in lost if f.data.get("deleted")]),
        ("Hosts", [", ".join(there), *absent]),
        ("Checks", [f"{passed} passed{'; read the warnings:' if warnings else ''}", *warnings]),
        ("Room", room or ["not measured"]),
        ("To copy", [f"{size(octets)} to each host, before the outage" if octets else "not measured"]),
        ("Time", [estimate.words(estimate.measured(plan), octets, rate)]),
        ("API outage", [OUTAGE]),
        (
            "Way back",
            [BACK, *([DOUBTFUL] if any(f.check == WayBack.id() and f.severity != "ok" for f in others) else [])],
        ),
    ]
    lines = [line for name, texts in rows for line in _paragraph(name, texts)]
    return visible("\n".join([f"Restore the cluster {plan.name}?", "", *lines]))


def _paragraph(name: str, texts: Iterable[str]) -> Iterator[str]:
    """Yield the wrapped texts with the name before the first line. Instructions ("do:") are indented."""
    label = f"  {name}"
    for text in texts:
        indent = " " * (LABEL + 4 * text.lstrip().startswith("do: "))
        yield from textwrap.wrap(
            printable(text.strip()),
            WIDTH,
            initial_indent=f"{label:{LABEL}}" if label else indent,
            subsequent_indent=indent,
            break_on_hyphens=False,
        )
        label = ""


def _lines(findings: Iterable[Finding]) -> list[str]:
    return [line for f in findings for line in (f.saw, *([f"do: {f.do}"] if f.do else []))]
