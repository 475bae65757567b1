"""Wait only once in a command for a server that is silent, as long as the cluster is proven to be dead.

The checks run several times before an outage, and each time a hung member would cost its whole time limit. So a
question that has timed out gets only a moment the next time. If it times out again, that proves nothing, because the
server may be back but slow. The proof comes from the disks: a member appends to its log when a leader is elected, and
before a write is acknowledged. So the earlier silence stands only if no member's log has changed since it began.
Otherwise the question is put again, with its whole time.

A leader without clients writes nothing, so the logs alone are not enough. Most members must also answer for themselves.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.base.clock import Clock
from runbook.base.untrusted import parse_digits
from runbook.control_plane.checks.scripts import shell
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs.member_questions import STATUS_SUBJECT
from runbook.hosts.programs.repair_files import wal_directory
from runbook.plan.plan import Node
from runbook.plan.sequels import AskHosts
from runbook.plan.step import Command, Result, Silence, Silences
from runbook.plan.timeouts import has_timed_out

LOG_AGE_SCRIPT = shell("log_age", "silences.LOG_AGE")
BRIEF_SECONDS = 1.0
"""The time limit of a question that has timed out before."""
AGE_PRECISION = 1.0
"""A host counts the age of its log in whole seconds."""

type _Place = tuple[str, int]
"""A host, and the position of a command among those for that host."""


class SilentServers:
    """Asks hosts, with the memory of one command. ``members`` are those that take part, so each quorum has one."""

    def __init__(self, ask: AskHosts, silences: Silences, members: Sequence[Node], clock: Clock) -> None:
        self._ask_hosts = ask
        self._silences = silences
        self._members = members
        self._clock = clock

    def ask(self, commands_by_host: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
        """Return the results that the commands have, or would have after their whole time."""
        commands = {
            (host, index): command
            for host, host_commands in commands_by_host.items()
            for index, command in enumerate(host_commands)
        }
        earlier = {place: silence for place in commands if (silence := self._recall(place, commands[place]))}
        brief = {place: replace(commands[place], timeout=BRIEF_SECONDS) for place in earlier}
        asked_at = self._clock.monotonic()
        results = self._send(commands | brief)

        for place, result in results.items():
            if result.ok and (place in earlier or commands[place].needs_quorum):
                self._silences.has_seen_life = True
        still_silent = {place: silence for place, silence in earlier.items() if has_timed_out(results[place])}
        if still_silent and self._is_dead_since(min(silence.asked_at for silence in still_silent.values())):
            results |= {place: silence.result for place, silence in still_silent.items()}
        elif still_silent:
            self._silences.has_seen_life = True
            results |= self._send({place: commands[place] for place in still_silent})

        for place, command in commands.items():
            if command.awaits and place not in earlier and has_timed_out(results[place]):
                host, _ = place
                silence = Silence(results[place], command.timeout, asked_at)
                self._silences.by_host_and_subject[host, command.awaits] = silence
        return {
            host: [results[host, index] for index in range(len(host_commands))]
            for host, host_commands in commands_by_host.items()
        }

    def _recall(self, place: _Place, command: Command) -> Silence | None:
        """Return the silence that may stand for this command: it has lasted at least as long as the command would."""
        host, _ = place
        silence = self._silences.by_host_and_subject.get((host, command.awaits))
        if self._silences.has_seen_life or silence is None or silence.timeout < command.timeout:
            return None
        return silence if self._are_silent_members_a_minority() else None

    def _are_silent_members_a_minority(self) -> bool:
        """Return True if a leader would be seen, because most members still get their whole time for their status."""
        silent = [node for node in self._members if (node.name, STATUS_SUBJECT) in self._silences.by_host_and_subject]
        return 2 * len(silent) < len(self._members)

    def _is_dead_since(self, moment: float) -> bool:
        """Return True if every member's host shows that its log is older than this moment."""
        if self._silences.has_seen_life:
            return False
        questions = {node.name: [read_only_script(LOG_AGE_SCRIPT, wal_directory(node))] for node in self._members}
        answers = self._ask_hosts(questions)
        elapsed = self._clock.monotonic() - moment
        ages = [parse_digits(answer.out.strip()) if answer.ok else None for (answer,) in answers.values()]
        return all(age is not None and age > elapsed + AGE_PRECISION for age in ages)

    def _send(self, commands: Mapping[_Place, Command]) -> dict[_Place, Result]:
        places_by_host: dict[str, list[_Place]] = {}
        for host, index in commands:
            places_by_host.setdefault(host, []).append((host, index))
        answers = self._ask_hosts(
            {host: [commands[place] for place in places] for host, places in places_by_host.items()}
        )
        return {
            place: result
            for host, places in places_by_host.items()
            for place, result in zip(places, answers[host], strict=True)
        }
