"""After NOSPACE was cleared, say how much of etcd's quota is left."""

from collections.abc import Iterator
from dataclasses import dataclass

from runbook.base.text import size
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CONFIG, member_configs
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.facts.causes.member import advise_making_room
from runbook.control_plane.facts.records.member import is_near_quota
from runbook.hosts.programs.host_config import MemberConfig
from runbook.plan import check_ids
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import RunInputs


@dataclass(frozen=True)
class _Room:
    """One member's database and quota, in bytes."""

    member: MemberConfig
    used: int
    quota: int

    @property
    def left(self) -> int:
        return max(0, self.quota - self.used)


class QuotaRoom(Surveyed, id=check_ids.QUOTA_ROOM):
    """The database has room below its quota again."""

    advice = (
        "Delete what fills the database, or raise `--quota-backend-bytes`. "
        "`runbook triage` names the kinds of objects that take the most space."
    )
    severity = Severity.WARNS
    always_recorded = True
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan clears NOSPACE."""
        return any(repair.defragments for repair in plan.repair)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the members."""
        return host in plan.members

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> None:
        """Report nothing, because this check only informs. Other checks say that a member does not answer."""

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the room of the member that has the least, because that member raises the alarm for all."""
        statuses = member_statuses(answers)
        rooms = [
            _Room(member, statuses[node].db_size, member.quota)
            for node, member in member_configs(answers).items()
            if node in statuses and member.quota
        ]
        if not rooms:
            return
        room = min(rooms, key=lambda candidate: candidate.left)
        saw = f"etcd has {size(room.left)} left of its quota of {size(room.quota)}"
        if is_near_quota(room.used, room.quota):
            advice = advise_making_room(str(room.member.locate_setting("quota-backend-bytes")))
            yield self.warns("", f"{saw}, so the alarm may soon return", advice)
        else:
            yield self.ok("", saw)
