"""Offer a needed restore although a host looks unfit for it, because that judgement can be wrong.

The recommendation stays. The plan's checks must refuse the restore, so that it runs only if a person ignores them.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from runbook.control_plane.facts.cause import Cure, Need
from runbook.control_plane.facts.moved_hosts import find_moved_hosts
from runbook.triage.choices import HistoryChoice, list_choices
from runbook.triage.decision import RESTORES, WAYS, decide
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, by_hand
from runbook.triage.ways.restoring import find_hosts_to_restore, find_restore_blockers

BlockedRestorePlanner = Callable[[Way, Situation, str], Way | None]
"""Adds the steps of the plan with this name. Returns None unless checks refuse it, and all of them can be ignored."""


def with_blocked_restores(
    situation: Situation, ways: Sequence[Way], histories: tuple[HistoryChoice, ...], planner: BlockedRestorePlanner
) -> tuple[list[Way], tuple[HistoryChoice, ...]]:
    """Return the ways and the histories, with the restores that only predictions hold up."""
    disk_faults = [
        problem
        for host in find_hosts_to_restore(situation)
        for problem in situation.problems_on(host)
        if Need.WRITE_DATA in problem.prevents
    ]
    obstacles = [*find_restore_blockers(situation), *disk_faults]
    doubts_data = any(Need.TRUST_DATA in situation.analysis.prevented_by(problem) for problem in obstacles)
    if not obstacles or doubts_data or find_moved_hosts(situation.facts):  # a move has its own restore
        return list(ways), histories
    if_fit = situation.without(obstacles)
    remedies = dict.fromkeys(by_hand(problem.remedy) for problem in obstacles)

    def offer(way: Way, name: str) -> Way | None:
        if way.id in RESTORES and way.source and (planned := planner(way, if_fit, name)):
            return replace(planned, steps=(*remedies, *planned.steps))
        return None

    first, *others = ways
    by_id = {way.id: way for way in others}
    for way in decide(if_fit):
        is_needed = way.rank <= Rank.RESTORE or way.id is Cure.SALVAGE
        blocked = offer(way, way.id.value) if is_needed else None
        if not blocked:
            continue
        if way.id is first.id:
            first = replace(blocked, why_not="")
        else:
            by_id[way.id] = replace(blocked, why_not="a check blocks its plan for now")
    by_name = {choice.plan_name: choice for choice in histories}
    for choice in list_choices(if_fit):
        if blocked := offer(choice.way, choice.plan_name):
            by_name[choice.plan_name] = replace(choice, way=blocked)
    return [first, *sorted(by_id.values(), key=_sort_key)], tuple(by_name.values())


def _sort_key(way: Way) -> tuple[Rank, int]:
    return way.rank, list(WAYS).index(way.id)
