"""Connections to the members' peer ports: the question, its answer, and which failures count. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base.shell import NO_ANSWER
from runbook.base.text import printable
from runbook.cluster.ports import CONNECT_TIMEOUT, REACH, tried_ports
from runbook.hosts.commands import read_only_script
from runbook.model.network_address import host_and_port
from runbook.model.plan import Node
from runbook.model.step import Command, Result
from runbook.model.timeouts import TIMED_OUT
from runbook.survey.facts.member import Connection, MemberState

REFUSED = "refused although etcd listens on this port: probably a firewall"


def _ports(members: Sequence[Node]) -> Iterator[Connection]:
    for node in members:
        for host, port in filter(None, (host_and_port(url, 2380) for url in node.peer_urls)):
            yield Connection(node.name, host, str(port))


def question(members: Sequence[Node]) -> Command:
    """Return the command that tries all their peer ports at once."""
    words = (word for one in _ports(members) for word in (one.host, one.port))
    return replace(read_only_script(REACH, str(CONNECT_TIMEOUT), *words), parallel=True)


def connections(members: Sequence[Node], answer: Result | None) -> tuple[Connection, ...]:
    """Parse the answer. A host without a working bash has tried nothing."""
    if not answer or answer.code == NO_ANSWER or answer.out.strip() == "none":
        return ()
    rows = tried_ports(answer)
    found = []
    for one in _ports(members):
        error = _error(rows.get((one.host, one.port)))
        found.append(replace(one, error=error, refused="refused" in error))
    return tuple(found)


def _error(words: list[str] | None) -> str:
    if words is None or words[0] == str(TIMED_OUT):
        return f"no answer in {CONNECT_TIMEOUT} s"
    if words[0] == "0":
        return ""
    return printable("".join(words[3:]).rpartition(": ")[2]) or f"exit code {words[0]}"


def blocked(name: str, members: Mapping[str, MemberState]) -> Iterator[Connection]:
    """Yield the connections from one member to the others that the network prevents.

    A dead member refuses connections. So a refusal only counts if its etcd answers, or another host can connect.
    """
    connected = {(one.host, one.port) for state in members.values() for one in state.peers if not one.error}
    for one in members[name].peers:
        if not one.error or one.member == name or one.member not in members:
            continue
        if not one.refused:
            yield one
        elif members[one.member].status or (one.host, one.port) in connected:
            yield replace(one, error=REFUSED)
