"""Connections to the members' peer ports: the question, its answer, and which failures count. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base.shell import NO_ANSWER
from runbook.base.text import printable
from runbook.control_plane.facts.records.member import MemberState, PeerConnection
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs.ports import CONNECT_TIMEOUT, REACH_SCRIPT, parse_tried_ports
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Node
from runbook.plan.step import Command, Result
from runbook.plan.time_limit import TIMED_OUT

REFUSED = "refused although etcd runs there: probably a firewall, or --listen-peer-urls lacks this address"


def _list_peer_ports(members: Sequence[Node]) -> Iterator[PeerConnection]:
    for node in members:
        for host, port in filter(None, (host_and_port(url, 2380) for url in node.peer_urls)):
            yield PeerConnection(node.name, host, str(port))


def question(members: Sequence[Node]) -> Command:
    """Return the command that tries all their peer ports at once."""
    words = (word for connection in _list_peer_ports(members) for word in (connection.host, connection.port))
    return replace(read_only_script(REACH_SCRIPT, str(CONNECT_TIMEOUT), *words), parallel=True)


def parse_connections(members: Sequence[Node], answer: Result | None) -> tuple[PeerConnection, ...]:
    """Parse the answer. A host without a working bash has tried nothing."""
    if not answer or answer.code == NO_ANSWER or answer.out.strip() == "none":
        return ()
    rows = parse_tried_ports(answer)
    attempts = []
    for connection in _list_peer_ports(members):
        error = _parse_error(rows.get((connection.host, connection.port)))
        attempts.append(replace(connection, error=error, refused="refused" in error))
    return tuple(attempts)


def _parse_error(words: list[str] | None) -> str:
    if words is None or words[0] == str(TIMED_OUT):
        return f"no answer in {CONNECT_TIMEOUT} s"
    if words[0] == "0":
        return ""
    return printable("".join(words[3:]).rpartition(": ")[2]) or f"exit code {words[0]}"


def prefer_successes(first: Sequence[PeerConnection], second: Sequence[PeerConnection]) -> tuple[PeerConnection, ...]:
    """Return the second attempts, except where the first one succeeded: a member may have restarted in between."""
    successes = {(connection.host, connection.port): connection for connection in first if not connection.error}
    return tuple(successes.get((connection.host, connection.port), connection) for connection in second)


def find_blocked(name: str, members: Mapping[str, MemberState]) -> Iterator[PeerConnection]:
    """Yield the connections from one member to the others that the network prevents.

    A dead member refuses connections. So a refusal only counts if its etcd answers, or another host can connect.
    """
    connected = {
        (connection.host, connection.port)
        for state in members.values()
        for connection in state.peers
        if not connection.error
    }
    for connection in members[name].peers:
        if not connection.error or connection.member == name or connection.member not in members:
            continue
        peer = members[connection.member]
        if not connection.refused:
            yield connection
        elif peer.status or peer.metrics or (connection.host, connection.port) in connected:
            yield replace(connection, error=REFUSED)
