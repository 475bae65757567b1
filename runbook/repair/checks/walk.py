"""Apply a plan's repairs to etcd's member list on paper, and say what etcd would refuse or what would hurt. Pure."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.text import listed
from runbook.hosts.programs import membership
from runbook.hosts.programs.etcd import Member
from runbook.hosts.programs.membership import name_or_id
from runbook.hosts.programs.repair_files import describe_reset
from runbook.plan import repair_order
from runbook.plan.finding import TriageAdvice
from runbook.plan.plan import Plan
from runbook.plan.repair import Repair

API_IS_INTERRUPTED = "the Kubernetes API is interrupted"
CHOOSE_A_TIME = "choose a time at which that is acceptable, or first repair the other hosts"
EDITED_FLAGS = ("initial-cluster", "initial-cluster-state", "force-new-cluster")
"""The only settings of etcd that a repair changes."""


def describe_last_api_server(ready: Sequence[str], stopped: Collection[str]) -> str:
    """Return the warning if the repair stops the only API server that is ready, or else ""."""
    if len(ready) == 1 and ready[0] in stopped:
        return f"{API_IS_INTERRUPTED}: only the API server on {ready[0]} is ready, and the repair stops it"
    return ""


def describe_force_removal(setting: str, serves: bool) -> str:
    """Announce that the repair removes force-new-cluster from a member.

    ``setting`` is the flag or variable as that member spells it. ``serves`` is True if the member serves clients.
    """
    saw = f"{setting} is set, which drops all other members at each start of etcd; the repair removes it"
    if serves:
        saw += f", and restarts this etcd: unless two other members serve, {API_IS_INTERRUPTED} meanwhile"
    return saw


@dataclass(frozen=True)
class RepairObjection:
    """What stands against a repair. One that does not block is announced before the question."""

    saw: str
    do: str
    blocks: bool = True


@dataclass
class RepairSimulation:
    """The member list, and the IDs of the members that serve."""

    plan: Plan
    members: list[Member]
    serving: set[int]

    def find_objections(self) -> Iterator[RepairObjection]:
        """Yield the objections, up to the first one that blocks."""
        for index, repair in enumerate(self.plan.repair):
            for objection in self._apply(index, repair):
                yield objection
                if objection.blocks:
                    return
        if not any(repair.changes_members for repair in self.plan.repair):
            return
        members_before = repair_order.members_before(self.plan, 0)
        members_after = repair_order.members_before(self.plan, len(self.plan.repair))
        only_removes_one = any(repair.removes_member and not repair.adds_member for repair in self.plan.repair)
        if not self.plan.is_stacked and (members_before != members_after or only_removes_one):
            do = (
                "afterwards, update --etcd-servers of each API server to list the members, "
                "and update your installer's settings too"
            )
            yield RepairObjection(
                "the repair changes etcd's members, but does not update the API servers' lists of members",
                do,
                blocks=False,
            )
        if len(self.voters) == 1:
            saw = "afterwards the cluster has one voting member, whose disk has the only current copy of the data"
            yield RepairObjection(saw, "add two members soon", blocks=False)
        if len(self.voters) == 2:
            saw = "afterwards the cluster has two voting members, and stops if either fails"
            yield RepairObjection(saw, "add a third member soon", blocks=False)

    @property
    def voters(self) -> list[Member]:
        """The members that count for the quorum."""
        return [member for member in self.members if not member.is_learner]

    def _has_quorum(self) -> bool:
        return 2 * sum(member.id in self.serving for member in self.voters) > len(self.voters)

    def _list_down_voters(self) -> str:
        return listed(name_or_id(member) for member in self.voters if member.id not in self.serving)

    def _find_members(self, target: str) -> list[Member]:
        return membership.find_matching(self.members, self.plan, target)

    def _apply(self, index: int, repair: Repair) -> Iterator[RepairObjection]:
        if repair.fences_host:
            self.serving -= {member.id for member in self._find_members(repair.target)}
        if repair.readdresses:
            yield from self._move(repair)
        if repair.removes_member:
            yield from self._remove(repair)
        if repair.adds_member:
            yield from self._add(index, repair)
        elif repair.revives_etcd:
            self.serving |= {member.id for member in self._find_members(repair.target)}

    def _move(self, repair: Repair) -> Iterator[RepairObjection]:
        node = self.plan.node(repair.target)
        matches = self._find_members(repair.target)
        if others := listed(name_or_id(member) for member in matches if member.name != node.name):
            yield RepairObjection(
                f"etcd lists {others} at the new address of {node.name}", "move or remove that one first"
            )
        reset = describe_reset(node.paths.data_dir)
        if not matches:
            yield RepairObjection(f"etcd has no member {node.name}", f"after {reset}, write `add: {node.name}`")
        for member in matches:
            if member.is_learner:
                saw = f"{node.name} is a learner, which older versions of etcd promote when its address changes"
                yield RepairObjection(saw, f"after {reset}, write `replace: {node.name}`")
            self.serving.discard(member.id)
            if not self._has_quorum() and len(self.voters) > 2:
                down = self._list_down_voters()
                saw = f"etcd would have no quorum while {node.name} restarts, because these would be down: {down}"
                yield RepairObjection(saw, "first restart or replace the member that is not working")
            elif not self._has_quorum():
                saw = f"{API_IS_INTERRUPTED} while {node.name} restarts, because the other members do not form a quorum"
                yield RepairObjection(saw, CHOOSE_A_TIME, blocks=False)
            self.members[self.members.index(member)] = replace(member, peer_urls=node.peer_urls)

    def _remove(self, repair: Repair) -> Iterator[RepairObjection]:
        matches = self._find_members(repair.target)
        everyone = listed(f"{member.name} ({member.id:x})".strip() for member in self.members)
        if len(matches) > 1:
            do = "type `runbook triage`, because one of them may be needed; remove any other by its ID"
            yield RepairObjection(
                f"{repair.target} matches several members; the members are {everyone}", TriageAdvice(do)
            )
        if not matches and not membership.peer_urls(self.plan, repair.target):
            yield RepairObjection(f"etcd has no member {repair.target}, only {everyone}", "correct spec.repair")
        for member in matches:
            node = next((node for node in self.plan.nodes if set(node.peer_urls) & set(member.peer_urls)), None)
            if node and node.name != repair.target:
                saw = f"{repair.target} is the member at the address of the node {node.name}"
                yield RepairObjection(
                    saw, f"write `{repair.verb}: {node.name}`, so that its control plane is stopped too"
                )
            self.serving.discard(member.id)
            if repair.then_start and not self._has_quorum():
                saw = (
                    f"{API_IS_INTERRUPTED} from the stop of {repair.target} until "
                    f"{listed(repair.then_start)} runs again"
                )
                yield RepairObjection(saw, "this cannot be avoided while the members' data differs", blocks=False)
            self.serving |= {started.id for name in repair.then_start for started in self._find_members(name)}
            self.members.remove(member)
            if not self._has_quorum():
                down = self._list_down_voters()
                saw = f"without {repair.target}, etcd would have no quorum, because {down} does not serve"
                yield RepairObjection(saw, f"first restart or remove {down}")

    def _add(self, index: int, repair: Repair) -> Iterator[RepairObjection]:
        node = self.plan.node(repair.target)
        if self._find_members(node.name):
            yield RepairObjection(f"{node.name} is a member already", f"write `replace: {node.name}`")
        if down := self._list_down_voters():
            saw = f"a repair adds no member while another one is down, and {down} does not serve"
            yield RepairObjection(
                saw, "restart that member first, or remove it in an earlier entry and add it in a later one"
            )
        if learners := listed(name_or_id(member) for member in self.members if member.is_learner):
            yield RepairObjection(
                f"etcd allows only one learner at a time, and already has {learners}", "remove or replace it first"
            )
        new_id = -1 - index  # it only has to be unlike the real ones, which are unsigned
        self.members.append(Member(new_id, node.name, node.peer_urls, node.client_urls, is_learner=False))
        self.serving.add(new_id)
        if difference := membership.describe_difference(
            self.members, repair_order.members_before(self.plan, index + 1)
        ):
            do = "spec.nodes must list every member, and no other nodes except those that the plan adds"
            yield RepairObjection(
                f"the plan must match etcd's member list before {node.name} can join, but {difference}", do
            )
