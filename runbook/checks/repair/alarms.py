"""A repair may leave an alarm that it has found. One that arises during the run fails its verification."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from runbook.base.text import listed
from runbook.checks.facts.cluster import STATUS, answering
from runbook.checks.surveyed import Surveyed
from runbook.cluster import etcd
from runbook.etcd_files.format.bolt import NotBolt
from runbook.etcd_files.format.protobuf import fields
from runbook.hosts.commands import is_member
from runbook.members import remote_database
from runbook.members.remote_reader import Unreadable
from runbook.model.check import Answers, Check
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan
from runbook.model.repairs import CORRUPT
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.model.transport import Hosts

_KIND = 2
"""The number of that field in etcd's ``AlarmMember``."""


class AlarmsBefore(Surveyed, id="AlarmsBefore"):
    """Etcd's alarms before the repair."""

    advice = "Nothing is needed. The verification compares the alarms with these."
    always_recorded = skip_on_catch_up = True
    collectors = (STATUS,)

    def may_follow(self, n: Target) -> Sequence[Command]:
        """A few pages of the database."""
        return [remote_database.piece_command(_database(n.node), 0, remote_database.LENGTH)] if is_member(n) else ()

    def examine(self, plan: Plan, bound: RunInputs, answers: Answers, hosts: Hosts) -> Sequence[Result]:
        """An alarm outlasts a stop. If no member serves, the databases of the silent ones have it."""
        if any(one.leader for one in _current(answers)):
            return ()
        silent = [node for node, reply in STATUS.of(answers).items() if not reply.status]
        return [Result(0, kind) for node in silent for kind in _stored(hosts, node)]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Note them in the journal."""
        kinds = sorted(_kinds(_current(answers)) | {stored.out for stored in answers.get("", ())})
        saw = f"etcd already has the alarm {listed(kinds)}" if kinds else "no alarm of etcd was seen before the run"
        yield self.ok("", saw, {"alarms": kinds})


def noted(findings: Iterable[Finding]) -> frozenset[str] | None:
    """Return the alarms that a run's first checks have seen; None if they have not looked."""
    for found in findings:
        if found.check == AlarmsBefore.id() and isinstance(kinds := found.data.get("alarms"), list):
            return frozenset(map(str, kinds))
    return None


class NoNewAlarm(Surveyed, id="NoNewAlarm"):
    """No alarm of etcd has arisen during the run."""

    advice = "Type `runbook triage`, which names the cause, and writes the plan that clears the alarm."
    collectors = (STATUS,)

    def __init__(self, *, is_last: bool = False) -> None:
        self._is_last = is_last

    def afterwards(self) -> Check:
        """Look again: etcd raises NOSPACE only at a write, which may come while the other checks wait."""
        return NoNewAlarm(is_last=True)

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """An alarm that the plan has disarmed counts as new."""
        said = _current(answers)
        now = _kinds(said)
        disarmed = {CORRUPT if repair.changes_members else repair.disarms for repair in plan.repair}
        allowed = (now if bound.alarms is None else bound.alarms) - disarmed
        if new := sorted(now - allowed):
            saw = f"etcd has raised the alarm {listed(new)} during this run, so the cluster refuses writes"
            yield self.blocks("", saw, "type `runbook triage`; a rollback alone does not disarm it")
        elif not self._is_last:
            return
        elif now and bound.alarms is None:
            saw = f"etcd has the alarm {listed(sorted(now))}, and this run has not noted whether it had that before"
            yield self.warns("", saw, "type `runbook triage`")
        elif said:
            yield self.ok("", "etcd has no new alarm")
        elif not any(repair.leaves_stopped or repair.fences for repair in plan.repair):
            yield self.warns("", "no etcd member answers, so the alarms are not known", "type `runbook triage`")


def _current(answers: Answers) -> list[etcd.EndpointStatus]:
    """A member without a leader may still show an alarm that the others have disarmed."""
    said = list(answering(answers).values())
    return [one for one in said if one.leader] or said


def _kinds(said: Iterable[etcd.EndpointStatus]) -> set[str]:
    return {kind for one in said for _, kind in one.alarms}


def _database(node: Node) -> str:
    return f"{node.paths.data_dir}/member/snap/db"


def _stored(hosts: Hosts, node: Node) -> list[str]:
    def ask(command: Command) -> Result:
        return hosts.ask({node.name: [command]})[node.name][0]

    try:
        rows = remote_database.remote_database(ask, _database(node)).newest_first(b"alarm")
        return [etcd.ALARMS[value] for key, *_ in rows for number, value in fields(key) if number == _KIND]
    except (NotBolt, Unreadable, LookupError, ValueError):
        return []
