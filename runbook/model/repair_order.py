"""Who is a member at each point of a repair plan, and which hosts the repair needs. Pure."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import assert_never

from runbook.model.plan import Node, Plan
from runbook.model.repair import JOINING, LEAVING, THROUGH_A_MEMBER, Repair, Verb


def members(names: Sequence[str], repairs: Sequence[Repair], at: int) -> list[str]:
    """Return the nodes that are members before the repair with this index; the length means at the end."""

    def is_member(name: str) -> bool:
        own = [
            (index, r.verb) for index, r in enumerate(repairs) if r.target == name and r.verb in (*LEAVING, *JOINING)
        ]
        done = [verb for index, verb in own if index < at]
        return done[-1] in JOINING if done else not own or own[0][1] in LEAVING

    return [name for name in names if is_member(name)]


def members_before(plan: Plan, at: int) -> list[Node]:
    """The same for the nodes of a plan."""
    return [plan.node(name) for name in members([node.name for node in plan.members], plan.repair, at)]


def initial_cluster(plan: Plan, at: int) -> str:
    """Return ``--initial-cluster`` for the newcomer of this repair. etcd wants exactly the members, with itself."""
    return ",".join(f"{node.name}={url}" for node in members_before(plan, at + 1) for url in node.peer_urls)


def witness(names: Sequence[str], repairs: Sequence[Repair], at: int, absent: Collection[str] = ()) -> str:
    """Return the node through whose member this repair talks to etcd; "" if there is none.

    It is the first member that the repair does not concern, if possible one that no later repair removes.
    """
    repair = repairs[at]
    concerned = () if repair.verb is Verb.CLEAR_ALARM else (repair.target, *repair.then_start)
    stopped = fenced(repairs[:at])
    others = [name for name in members(names, repairs, at) if name not in (*concerned, *absent, *stopped)]
    leaving = {later.target for later in repairs[at:] if later.verb in LEAVING}
    return next((name for name in others if name not in leaving), "".join(others[:1]))


def witness_of(plan: Plan, at: int, absent: Collection[str] = ()) -> str:
    """The same for a plan."""
    return witness([node.name for node in plan.members], plan.repair, at, absent)


def newcomers(repairs: Sequence[Repair]) -> dict[str, int]:
    """Return the nodes that join, each with the index of its first such repair."""
    found: dict[str, int] = {}
    for at, repair in enumerate(repairs):
        if repair.verb in JOINING:
            found.setdefault(repair.target, at)
    return found


def fenced(repairs: Sequence[Repair]) -> list[str]:
    """Return the nodes that these repairs leave fenced."""
    return [r.target for r in repairs if r.verb is Verb.FENCE and r.target not in newcomers(repairs)]


def _needs_its_host(verb: Verb) -> bool:
    match verb:
        case Verb.RESTART | Verb.RENEW | Verb.PREPARE | Verb.REPLACE | Verb.ADD | Verb.FENCE:
            return True
        case Verb.CLEAR_ALARM | Verb.REMOVE:
            return False
        case _:
            assert_never(verb)


def subjects(repairs: Sequence[Repair]) -> list[str]:
    """Return the nodes whose hosts the repairs cannot do without."""
    named = (r.target for r in repairs if _needs_its_host(r.verb))
    return list(dict.fromkeys([*named, *(name for repair in repairs for name in repair.then_start)]))


def witnesses(plan: Plan, absent: Collection[str] = ()) -> list[str]:
    """Return the witness of each repair that needs one, in order; "" where there is none."""
    return [witness_of(plan, at, absent) for at, repair in enumerate(plan.repair) if repair.verb in THROUGH_A_MEMBER]


def verbs(plan: Plan, name: str) -> set[Verb]:
    """Return what the plan does to a node, apart from a fence, which takes a host in any state."""
    own = {repair.verb for repair in plan.repair if repair.target == name and repair.verb is not Verb.CLEAR_ALARM}
    own.discard(Verb.FENCE)
    return own | {Verb.RESTART for repair in plan.repair if name in repair.then_start}
