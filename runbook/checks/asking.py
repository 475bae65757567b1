"""The one survey of a pass of checks. Collectors and checks share the round trips, and no question is put twice."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from runbook.base.text import duration
from runbook.checks.surveyed import Fact, Seen, Surveyed
from runbook.model.check import Check
from runbook.model.plan import Node, Worker
from runbook.model.sequels import ask_with_sequels
from runbook.model.step import Command, Result, Target
from runbook.model.timeouts import NO_SERVER_ANSWER_EXIT_CODE, TIMED_OUT, has_timed_out, with_longer_timeout
from runbook.model.transport import Hosts
from runbook.survey.collecting import Job, Visit
from runbook.survey.facts import Facts, HostFacts, NotChecked

Following = Callable[[Check, Target, Seen], Sequence[Command]]


class _Question(NamedTuple):
    host: str
    command: Command
    pauses: int = 0
    """A collector that has paused wants to see a change, so no earlier answer counts."""


class _Collection:
    """One collector on one host, with all that it has asked."""

    def __init__(self, fact: Fact[Any], visit: Visit) -> None:
        self.fact, self.visit = fact, visit
        self.asked: list[_Question] = []
        self._pauses = 0
        known = getattr(visit.own, fact.field, None)
        self.job = Job(fact if known is None else replace(fact, is_needed=lambda _: False), visit)
        if known is not None:
            self.job.found = known

    @property
    def gap(self) -> NotChecked | None:
        """Why the host does not show the fact; None if it does."""
        if self.fact.keeps_failures and self.job.found is not None:
            return None
        return self.job.gap

    def go_on(self, said: Mapping[_Question, Result]) -> list[_Question]:
        """Run it as far as these answers allow, and return the questions that it then waits for."""
        while self.job.questions is not None:
            wanted = {name: _Question(self.job.host, one, self._pauses) for name, one in self.job.questions.items()}
            if missing := [one for one in wanted.values() if one not in said]:
                return missing
            self.asked += wanted.values()
            if "pause" in wanted:
                self._pauses += 1
            self.job.go_on({name: said[one] for name, one in wanted.items()})
        return []


class Survey:
    """All that one pass has asked, and the answers."""

    def __init__(self, hosts: Hosts, targets: Sequence[Target], known: Facts, tell: Callable[[str], None]) -> None:
        self._hosts, self._targets, self._known, self._tell = hosts, targets, known, tell
        self.silent: dict[str, Result] = {}
        """Hosts that did not answer, or not as root, when the connections were opened. They are not queried again."""
        self.failed: dict[Check, Exception] = {}
        self._said: dict[_Question, Result] = {}
        self._repeated: set[_Question] = set()
        self._collections: dict[tuple[str, str], _Collection] = {}
        self._own: dict[Check, dict[str, list[_Question]]] = {}
        self._needs: dict[Check, dict[str, list[Fact[Any]]]] = {}

    def ask(self, checks: Sequence[Check]) -> None:
        """Collect the facts of these checks, and put their own questions. Each follows up as soon as it can."""
        for check in checks:
            self._begin(check)
        waiting = list(checks)
        while True:
            for check in [one for one in waiting if not self._open(one)]:
                waiting.remove(check)
                self._follow(check, lambda c, target, answers: c.follow_up_commands(target, answers))
            if not self._put(checks):
                return

    def follow(self, checks: Sequence[Check], following: Following) -> None:
        """Put further questions; their results are appended to the first ones."""
        for check in checks:
            self._follow(check, following)
        self._put(checks)

    def _begin(self, check: Check) -> None:
        self._own[check] = {
            target.name: [_Question(target.name, one) for one in check.host_commands(target)]
            for target in self._targets
        }
        self._needs[check] = {
            target.name: check.collectors_on(target) if isinstance(check, Surveyed) else [] for target in self._targets
        }
        for target in self._targets:
            for fact in self._needs[check][target.name]:
                if (target.name, fact.field) not in self._collections:
                    self._collections[target.name, fact.field] = _Collection(
                        fact, Visit(target, known=self._known_of(target))
                    )

    def _known_of(self, target: Target) -> Facts:
        """Facts that were collected with other paths or URLs than the plan's say little about this plan."""
        host = self._known.host(target.name)
        if not host or target.name in self.silent or host.place.host != target.host.host:
            return Facts()
        is_same = replace(host.place, ssh=target.host.ssh) == target.host
        return Facts((host if is_same else HostFacts(target.host, machine=host.machine),))

    def _collected(self, check: Check, host: str) -> list[_Collection]:
        return [self._collections[host, fact.field] for fact in self._needs[check][host]]

    def _open(self, check: Check) -> list[_Question]:
        """Return the questions that a check waits for."""
        found = [one for own in self._own[check].values() for one in own if one not in self._said]
        return found + [
            q for target in self._targets for one in self._collected(check, target.name) for q in one.go_on(self._said)
        ]

    def _follow(self, check: Check, following: Following) -> None:
        answers, lost = self.answers(check), self.lost(check)
        try:
            for target in self._targets:
                if target.name not in lost and (self._own[check][target.name] or self._needs[check][target.name]):
                    self._own[check][target.name] += [
                        _Question(target.name, one) for one in following(check, target, answers)
                    ]
        except Exception as error:  # a check that cannot ask must not pass
            self.failed[check] = error

    def _put(self, checks: Sequence[Check]) -> bool:
        """Make one round trip, if a question is open.

        Repeat important ones (``Command.always_retry_timeout``) that timed out.
        """
        wanted = list(dict.fromkeys(one for check in checks for one in self._open(check)))
        self._said |= {one: self.silent[one.host] for one in wanted if one.host in self.silent}
        self._send([one for one in wanted if one.host not in self.silent], lambda command: command)
        self._repeat([one for one in wanted if one.command.always_retry_timeout and has_timed_out(self._said[one])])
        return bool(wanted)

    def _send(self, questions: Sequence[_Question], sent_as: Callable[[Command], Command]) -> None:
        by_host: dict[str, list[_Question]] = {target.name: [] for target in self._targets}
        for one in questions:
            by_host[one.host].append(one)
        if asks := {host: [sent_as(one.command) for one in own] for host, own in by_host.items() if own}:
            for host, results in ask_with_sequels(self._hosts.ask, asks).items():
                self._said |= zip(by_host[host], results, strict=True)

    def _repeat(self, late: Sequence[_Question]) -> None:
        if late:
            hosts, seconds = (
                dict.fromkeys(one.host for one in late),
                max(with_longer_timeout(one.command).timeout for one in late),
            )
            self._tell(f"no answer in time from {', '.join(hosts)}: trying again for up to {duration(seconds)}")
            self._repeated.update(late)
            self._send(late, with_longer_timeout)

    def again(self, checks: Sequence[Check]) -> bool:
        """Repeat questions that timed out, because a timeout is not a "no". If so, return True: ``ask`` must follow."""
        asked = {one: result for check in checks for one, result in self._results(check).items()}
        late = [one for one, result in asked.items() if has_timed_out(result) and one not in self._repeated]
        if late:
            for key, old in self._collections.items():
                if not set(old.asked).isdisjoint(late):
                    self._collections[key] = _Collection(old.fact, old.visit)
            self._repeat(late)
        return bool(late)

    def _results(self, check: Check) -> dict[_Question, Result]:
        collected = (one.asked for target in self._targets for one in self._collected(check, target.name))
        return {one: self._said[one] for asked in (*collected, *self._own[check].values()) for one in asked}

    def lost(self, check: Check) -> dict[str, Result]:
        """Return the hosts that have left a question of this check, or of its collectors, unanswered."""
        return {one.host: result for one, result in self._results(check).items() if result.unknown}

    def answers(self, check: Check) -> Seen:
        """Return what a check judges. A host that has lost one of its answers has no facts, and is not ``heard``."""
        lost = self.lost(check)
        own = {
            host: tuple(lost.get(host) or self._said[q] for q in asked)
            for host, asked in self._own[check].items()
            if asked
        }
        found: dict[str, dict[Node | Worker, Any]] = {}
        if isinstance(check, Surveyed):
            found = {fact.field: {} for fact in check.collectors}
        for target in self._targets:
            for one in self._collected(check, target.name):
                if target.name not in lost and one.job.found is not None:
                    found[one.fact.field][target.host] = one.job.found
        return Seen(own, found)

    def gaps(self, check: Check) -> dict[Node | Worker, str]:
        """Return the hosts that answer, but do not show a fact that this check needs, each with the reason."""
        lost = self.lost(check)
        reasons: dict[Node | Worker, str] = {}
        for target in self._targets:
            if target.name in lost:
                continue
            for collection in self._collected(check, target.name):
                if collection.gap:
                    reasons[target.host] = collection.gap.why
        return reasons

    def late(self, check: Check) -> list[str]:
        """Return the hosts on which a question of this check ran out of time.

        If etcd or an API server lets a client wait, that is an answer: it is down. This does not hold if the cluster
        has a quorum, and the check has that result on every host that has something to show.
        """
        asked = self._results(check)
        hosts = [one.host for one, result in asked.items() if result.code == TIMED_OUT]
        clients: dict[str, list[Result]] = {}
        for one, result in asked.items():
            if one.command.retry_variant and one.host not in self.silent:
                clients.setdefault(one.host, []).append(result)
        clients = {
            host: results
            for host, results in clients.items()
            if all(r.code != NO_SERVER_ANSWER_EXIT_CODE for r in results)
        }
        waited = all(any(has_timed_out(r) and not r.out for r in results) for results in clients.values())
        if waited and any(one.command.needs_quorum and result.ok for one, result in self._said.items()):
            hosts += clients
        return list(dict.fromkeys(hosts))
