"""Who is a member at each point of a repair plan, and which hosts the repair needs. Pure."""

from collections.abc import Collection, Sequence

from runbook.plan.plan import Node, Plan
from runbook.plan.repair import Repair


def member_names_before(names: Sequence[str], repairs: Sequence[Repair], repair_index: int) -> list[str]:
    """Return the nodes that are members before the repair with this index; the length means at the end."""

    def is_member(name: str) -> bool:
        changes = [
            (index, entry) for index, entry in enumerate(repairs) if entry.target == name and entry.changes_members
        ]
        earlier_changes = [repair for index, repair in changes if index < repair_index]
        if earlier_changes:
            return earlier_changes[-1].adds_member
        if not changes:
            return True
        _, first_change = changes[0]
        return first_change.removes_member  # only a member can leave

    return [name for name in names if is_member(name)]


def members_before(plan: Plan, repair_index: int) -> list[Node]:
    """Return the plan's nodes that are members before the repair with this index."""
    names = [node.name for node in plan.members]
    return [plan.node(name) for name in member_names_before(names, plan.repair, repair_index)]


def initial_cluster(plan: Plan, repair_index: int) -> str:
    """Return ``--initial-cluster`` for the newcomer of this repair. etcd wants exactly the members, with itself."""
    return ",".join(f"{node.name}={url}" for node in members_before(plan, repair_index + 1) for url in node.peer_urls)


def choose_witness(
    names: Sequence[str], repairs: Sequence[Repair], repair_index: int, absent: Collection[str] = ()
) -> str:
    """Return the node through whose member this repair talks to etcd; "" if there is none.

    It is the first member that the repair does not concern, if possible one that the plan neither removes nor moves.
    """
    repair = repairs[repair_index]
    concerned = (repair.node, *repair.then_start)
    stopped = fenced_nodes(repairs[:repair_index])
    candidates = [
        name
        for name in member_names_before(names, repairs, repair_index)
        if name not in (*concerned, *absent, *stopped)
    ]
    leaving = {later.target for later in repairs[repair_index:] if later.removes_member}
    leaving |= {entry.target for entry in repairs if entry.readdresses}
    staying = [name for name in candidates if name not in leaving]
    return next(iter(staying or candidates), "")


def witness_of(plan: Plan, repair_index: int, absent: Collection[str] = ()) -> str:
    """Return the node through whose member this repair of the plan talks to etcd; see :func:`choose_witness`."""
    return choose_witness([node.name for node in plan.members], plan.repair, repair_index, absent)


def newcomers(repairs: Sequence[Repair]) -> dict[str, int]:
    """Return the nodes that join, each with the index of its first such repair."""
    first_index_by_node: dict[str, int] = {}
    for index, repair in enumerate(repairs):
        if repair.adds_member:
            first_index_by_node.setdefault(repair.target, index)
    return first_index_by_node


def fenced_nodes(repairs: Sequence[Repair]) -> list[str]:
    """Return the nodes that these repairs leave fenced."""
    return [repair.target for repair in repairs if repair.fences_host and repair.target not in newcomers(repairs)]


def nodes_discarding_writes(repairs: Sequence[Repair]) -> list[str]:
    """Return the nodes whose own writes a person has chosen to give up."""
    return [repair.target for repair in repairs if repair.discards_history]


def required_nodes(repairs: Sequence[Repair]) -> list[str]:
    """Return the nodes whose hosts the repairs cannot do without."""
    targets = (name for repair in repairs for name in repair.required_hosts)
    return list(dict.fromkeys([*targets, *(name for repair in repairs for name in repair.then_start)]))


def witnesses(plan: Plan, absent: Collection[str] = ()) -> list[str]:
    """Return the witness of each repair that needs one, in order; "" where there is none."""
    return [witness_of(plan, index, absent) for index, repair in enumerate(plan.repair) if repair.needs_quorum]


def describe_kept_files(repairs: Sequence[Repair]) -> list[str]:
    """Return what these repairs keep on the hosts until ``finish``."""
    return list(dict.fromkeys(repair.kept_on_hosts for repair in repairs if repair.kept_on_hosts))
