"""What follows if the checks refuse a way's plan: work by hand, or else an investigation. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.survey.cause import Cure
from runbook.survey.facts.refusals import Blocker
from runbook.triage.decision import WAYS, with_fence_first
from runbook.triage.grouping import merged
from runbook.triage.situation import Situation
from runbook.triage.way import Way, by_hand
from runbook.triage.ways.investigate import Investigate

_IN_DOUBT = (
    "replace and restore nothing until that is explained; if this triage lacked a control plane or --deep, add it; "
    "otherwise compare etcd's log and `etcdctl endpoint status` on all members"
)


def with_blockers(way: Way, s: Situation, name: str) -> Way:
    """Put the work that the checks ask for before the way's steps, or close it. ``name`` is that of its plan."""
    found = tuple(dict.fromkeys(one for one in s.facts.blockers or () if one.way == name))
    if doubts := merged((one.host, str(one)) for one in found if not one.do):
        return Way(way.id, False, f"its checks refuse it: {'; '.join(doubts)}", blocked_by=found)
    return replace(way, steps=(*_work(found), *way.steps), blocked_by=found)


def _work(found: Sequence[Blocker]) -> list[NextStep]:
    commands = dict.fromkeys(command for one in found for command in one.commands)
    return [*map(by_hand, merged((one.host, f"{one}: {one.do}") for one in found)), *map(NextStep, commands)]


def after_checks(ways: Sequence[Way], s: Situation) -> list[Way]:
    """Return the ways in their final order. A refusal never promotes the next one, which may lose more."""
    first, *others = (with_blockers(way, s, way.id) for way in ways)
    ordered = [first, *others]
    if not first.open:
        why = f"the facts suggest to {WAYS[first.id].title}, but {first.why}"
        instead = replace(Investigate().as_last_answer(s), why=why, why_not="", remark=why, steps=(by_hand(_IN_DOUBT),))
        ordered = [instead, *(way for way in ordered if way.id is not Cure.INVESTIGATE)]
    ordered.sort(key=lambda way: not way.open)
    return with_fence_first(ordered) if first.blocked_by else ordered
