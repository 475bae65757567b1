"""Notice an overloaded host by its timeouts, and spare it from then on.

A client that waits for a dead server gives up by itself. If the host must end a command instead, the host may be too
slow to run it, and only then is its load read. So a healthy cluster is asked nothing more.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from runbook.base.shell import load
from runbook.hosts.commands import read_only_script
from runbook.model.step import Command, Result
from runbook.model.timeouts import has_timed_out
from runbook.model.transport import Hosts
from runbook.survey.errors import error_of
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.overload import Load, Overload

LOAD_SCRIPT = load(__file__, "load", "survey.LOAD")
LOAD_QUESTION = read_only_script(LOAD_SCRIPT)


def parse_load(answer: Result) -> Load:
    """Parse the answer to :data:`LOAD_QUESTION`."""
    figures: dict[str, float] = {}
    for line in answer.out.splitlines():
        name, _, text = line.partition(" ")
        with contextlib.suppress(ValueError):
            if math.isfinite(float(text)):
                figures[name] = float(text)
    return Load(
        cores=int(figures.get("cores", 0)),
        average=figures.get("load", 0.0),
        cpu_pressure=figures.get("cpu", 0.0),
        memory_pressure=figures.get("memory", 0.0),
        io_pressure=figures.get("io", 0.0),
    )


def find_overloaded_hosts(connections: Hosts, suspects: Iterable[str]) -> dict[str, Load]:
    """Read the load of these hosts, each of which had to end a command. Return the loads that are high."""
    questions = {host: [LOAD_QUESTION] for host in suspects}
    answers = connections.ask(questions) if questions else {}
    loads = {host: parse_load(results[0]) for host, results in answers.items()}
    return {host: host_load for host, host_load in loads.items() if host_load.is_high}


class OverloadWatch:
    """Asks hosts, and sends an overloaded host its requests one at a time. ``overloads`` has those hosts by name."""

    def __init__(self, connections: Hosts, hosts: Sequence[HostFacts]) -> None:
        self._connections = connections
        self._addresses = {host.name: host.place.host for host in hosts}
        self.overloads = {host.name: host.overload for host in hosts if host.overload}

    def ask(self, commands_by_host: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
        """Return the answers. On a host that turns out to be overloaded, the requests that timed out are retried."""
        answers = self._send(commands_by_host)
        self._retry_timeouts(self._find_new_overloads(answers), commands_by_host, answers)
        for host, overload in self.overloads.items():
            errors = (error_of(result) for result in answers.get(host, ()) if has_timed_out(result))
            lasting_timeouts = tuple(dict.fromkeys((*overload.lasting_timeouts, *errors)))
            self.overloads[host] = replace(overload, lasting_timeouts=lasting_timeouts)
        return answers

    def add_overloads(self, facts: Facts) -> Facts:
        """Return the facts with what is known by now about each host's overload."""
        hosts = (replace(host, overload=self.overloads.get(host.name)) for host in facts.hosts)
        return replace(facts, hosts=tuple(hosts))

    def _send(self, commands_by_host: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
        to_send = dict(commands_by_host)
        for host in self.overloads.keys() & to_send.keys():
            to_send[host] = [replace(command, parallel=False) for command in to_send[host]]
        return {host: list(results) for host, results in self._connections.ask(to_send).items()} if to_send else {}

    def _find_new_overloads(self, answers: Mapping[str, Sequence[Result]]) -> list[str]:
        """Read the load of the hosts that had to end a command. Note and return those whose load is high."""
        first_timeouts: dict[str, str] = {}
        for host, results in answers.items():
            for result in results:
                if result.timeout_text and host not in self.overloads:
                    first_timeouts.setdefault(host, result.timeout_text)
        high_loads = find_overloaded_hosts(self._connections, first_timeouts)
        for host, host_load in high_loads.items():
            self.overloads[host] = Overload(self._addresses[host], host_load, first_timeouts[host])
        return list(high_loads)

    def _retry_timeouts(
        self, hosts: Sequence[str], commands_by_host: Mapping[str, Sequence[Command]], answers: dict[str, list[Result]]
    ) -> None:
        """Replace these hosts' answers that timed out. A command that had the host to itself would only do so again."""
        late_indexes = {
            host: [index for index, result in enumerate(answers[host]) if has_timed_out(result)]
            for host in hosts
            if len(commands_by_host[host]) > 1 and any(command.parallel for command in commands_by_host[host])
        }
        retries = {host: [commands_by_host[host][index] for index in late_indexes[host]] for host in late_indexes}
        for host, results in self._send(retries).items():
            for index, result in zip(late_indexes[host], results, strict=True):
                answers[host][index] = result
