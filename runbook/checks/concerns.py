"""What an operation does to a host, so that a shared check judges only what concerns it. Pure.

A restore stops and starts everything. A repair must not be refused for a fault of something that it leaves alone.
"""

from __future__ import annotations

from typing import assert_never

from runbook.model import repair_order
from runbook.model.plan import Node, Plan
from runbook.model.repair import JOINING, LEAVING, Repair, Verb
from runbook.model.services import CLIENTS, COMPONENTS, ETCD


def stopped(plan: Plan, node: Node) -> set[str]:
    """Return the services that the plan stops on this host, and waits for."""
    if not plan.repair:
        return set(node.services)
    own = (repair for repair in plan.repair if repair.target == node.name)
    return {service for repair in own for service in _stopped_by(plan, repair) if service in node.services}


def _stopped_by(plan: Plan, repair: Repair) -> tuple[str, ...]:
    match repair.verb:
        case Verb.FENCE:
            return COMPONENTS
        case Verb.REMOVE | Verb.REPLACE | Verb.ADD:
            return COMPONENTS if plan.is_stacked else (ETCD,)
        case Verb.RENEW:
            return () if repair.files_only else CLIENTS
        case Verb.RESTART | Verb.PREPARE | Verb.CLEAR_ALARM:
            return ()
        case _:
            assert_never(repair.verb)


def needs_etcd(plan: Plan, node: Node) -> bool:
    """Return True if the plan starts etcd on this host, and has failed unless it serves."""
    return _member_with(plan, node, Verb.RESTART, *JOINING)


def handles_etcd(plan: Plan, node: Node) -> bool:
    """Return True if the plan may stop etcd on this host, or start it, if only by starting the kubelet."""
    return node.is_member and bool(stopped(plan, node) or _member_with(plan, node, Verb.RESTART, Verb.PREPARE))


def moves_data(plan: Plan, node: Node) -> bool:
    """Return True if the plan sets the member's data aside."""
    return _member_with(plan, node, *LEAVING, *JOINING)


def is_only_fenced(plan: Plan, node: Node) -> bool:
    """Return True if the plan leaves this host fenced. A fence is urgent, so little may hold it up."""
    return node.name in repair_order.fenced(plan.repair)


def or_leave_out(plan: Plan, node: Node) -> str:
    """Return the end of the advice for a faulty host that the plan only removes; "" for any other."""
    only_removed = repair_order.verbs(plan, node.name) == {Verb.REMOVE}
    return "; or, to remove only the member, take the node out of spec.nodes" if only_removed else ""


def _member_with(plan: Plan, node: Node, *verbs: Verb) -> bool:
    return node.is_member and (not plan.repair or bool(repair_order.verbs(plan, node.name) & {*verbs}))
