"""What an operation does to a host, so that a shared check judges only what concerns it. Pure.

A restore stops and starts everything. A repair must not be refused for a fault of something that it leaves alone.
"""

from collections.abc import Callable

from runbook.plan import repair_order
from runbook.plan.plan import Node, Plan
from runbook.plan.repair import Repair
from runbook.plan.repairs import Restart


def stopped_services(plan: Plan, node: Node) -> set[str]:
    """Return the services that the plan stops on this host, and waits for."""
    if not plan.repair:
        return set(node.services)
    repairs = (repair for repair in plan.repair if repair.node == node.name)
    return {service for repair in repairs for service in repair.stopped_services(plan) if service in node.services}


def repairs_on(plan: Plan, name: str) -> list[Repair]:
    """Return what the plan does to a node, apart from a fence, which takes a host in any state."""
    repairs = [repair for repair in plan.repair if repair.node == name and not repair.fences_host]
    return repairs + [Restart(name) for repair in plan.repair if name in repair.then_start]


def is_renewed(plan: Plan, node: Node) -> bool:
    """Return True if the plan gives this host valid certificates."""
    return any(repair.renews_certificates for repair in repairs_on(plan, node.name))


def is_reissued(plan: Plan, node: Node) -> bool:
    """Return True if the plan gives this host new pairs from the cluster's CAs."""
    return any(repair.reissues_certificates for repair in repairs_on(plan, node.name))


def is_whole_host_repaired(plan: Plan, node: Node) -> bool:
    """Return True if a repair concerns all services of this host, whatever the layout is."""
    return any(repair.concerns_whole_host for repair in repairs_on(plan, node.name))


def is_only_removed(plan: Plan, node: Node) -> bool:
    """Return True if the plan does nothing to this node but remove its member."""
    repairs = repairs_on(plan, node.name)
    return bool(repairs) and all(repair.removes_member and not repair.adds_member for repair in repairs)


def may_start_etcd(plan: Plan, node: Node) -> bool:
    """Return True if the plan puts data on this host, or may start its etcd."""
    return _is_member_with_repair(plan, node, lambda repair: repair.may_start_etcd)


def needs_etcd(plan: Plan, node: Node) -> bool:
    """Return True if the plan starts etcd on this host, and has failed unless it serves."""
    return _is_member_with_repair(plan, node, lambda repair: repair.revives_etcd)


def handles_etcd(plan: Plan, node: Node) -> bool:
    """Return True if the plan may stop etcd on this host, or start it, if only by starting the kubelet."""
    return node.is_member and bool(stopped_services(plan, node) or may_start_etcd(plan, node))


def moves_data(plan: Plan, node: Node) -> bool:
    """Return True if the plan sets the member's data aside."""
    return _is_member_with_repair(plan, node, lambda repair: repair.changes_members)


def is_only_fenced(plan: Plan, node: Node) -> bool:
    """Return True if the plan leaves this host fenced. A fence is urgent, so little may hold it up."""
    return node.name in repair_order.fenced_nodes(plan.repair)


def suggest_leaving_out(plan: Plan, node: Node) -> str:
    """Return the end of the advice for a faulty host that the plan only removes; "" for any other."""
    return "; or, to remove only the member, take the node out of spec.nodes" if is_only_removed(plan, node) else ""


def _is_member_with_repair(plan: Plan, node: Node, matches: Callable[[Repair], bool]) -> bool:
    return node.is_member and (not plan.repair or any(map(matches, repairs_on(plan, node.name))))
