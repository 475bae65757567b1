"""Check for running members that are not in the plan, and that only files on the hosts name.

Members that answer list each other, but the planned ones may all be dead. Files still name members: each etcd.yaml has
those of the time when it was written, each member's data has all of them, and each API server has the addresses of its
etcd. If one of three members is restored alone while two are running, there are two clusters.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from runbook.base import untrusted
from runbook.base.text import listed
from runbook.checks.commands import is_member, script
from runbook.checks.host_configs import config_of, read_config
from runbook.checks.preflight.members import ADD_MEMBER, NEVER_START, members_listing, own_status, statuses, take_in
from runbook.checks.preflight.peer_network import CONNECT_TIMEOUT, REACH
from runbook.checks.scripts import shell
from runbook.cluster import clients as kube
from runbook.cluster import etcd as parse
from runbook.cluster import member_database
from runbook.cluster.host_config import HostConfig
from runbook.model import data_places
from runbook.model.check import Answers, Check, heard
from runbook.model.finding import Finding
from runbook.model.network_address import Address, host_and_port, is_own, loops_back
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, Result, RunInputs, Target

EACH = 4.0
"""Seconds for one peer to answer."""
READING = 15
"""Seconds to read the members in a host's data."""
LIMIT = 30
"""Maximum number of unplanned members to query per host."""
USUAL_CLIENT_PORT, USUAL_PEER_PORT = 2379, 2380

ASK = shell("ask_members", "peers.ASK")

LISTING = "the member list"


@dataclass(frozen=True)
class Known:
    """A member, or an address of etcd, that a file on a host names. ``by`` is that file."""

    name: str
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...]
    by: str

    @property
    def shown(self) -> str:
        """Return a description for messages."""
        urls = listed(self.peer_urls or self.client_urls)
        return f"the etcd member {self.name} at {urls}" if self.name else f"an etcd server at {urls}"

    def peers(self) -> list[Address]:
        """Return the addresses at which peers on other hosts reach the member, as written."""
        return [a for url in self.peer_urls if (a := host_and_port(url, USUAL_PEER_PORT)) and not is_own(a[0])]

    @property
    def unread(self) -> list[str]:
        """Return its URLs without a readable host and port."""
        return [url for url in (*self.peer_urls, *self.client_urls) if host_and_port(url, USUAL_PEER_PORT) is None]

    def asked(self, ports: Iterable[int]) -> list[str]:
        """Return possible client URLs: its own as written, and its peer addresses with these client ports."""
        urls = [url for url in self.client_urls if not loops_back(url)]
        for url in self.peer_urls:
            a = host_and_port(url, USUAL_PEER_PORT)
            if a and not loops_back(url):
                host = f"[{a[0]}]" if ":" in a[0] else a[0]
                scheme = "http" if url.startswith("http://") else "https"
                urls += [f"{scheme}://{host}:{port}" for port in ports]
        return list(dict.fromkeys(url for url in urls if not set(url) & set(" \t\n")))


@dataclass(frozen=True)
class MemberSigns:
    """The answers of one host."""

    node: Node
    config: HostConfig
    statuses: tuple[parse.EndpointStatus, ...]
    members: parse.MemberList | None
    data: tuple[str, ...]

    @classmethod
    def of(cls, plan: Plan, node: Node, results: Sequence[Result]) -> MemberSigns:
        """Parse the answers to :meth:`Peers.asks`."""
        read, status, listing, data = results[:4]
        try:
            members = parse.member_list(listing.out) if listing.ok else None
        except untrusted.ParseError:
            members = None
        return cls(node, config_of(plan, node, read), statuses(status), members, tuple(data.out.splitlines()))

    def known(self) -> Iterator[Known]:
        """Yield everything that this host's files and its member name."""
        if etcd := self.config.member:
            for name, urls in etcd.initial_cluster.items():
                yield Known(name, urls, (), etcd.file_name)
        if api := self.config.api:
            for url in api.urls("etcd-servers"):
                yield Known("", (), (url,), api.file_name)
        for m in self.members.members if self.members else ():
            yield Known(m.name, m.peer_urls, m.client_urls, LISTING)
        for line in self.data:
            if w := member_database.written(line):
                yield Known(w.name, w.peer_urls, w.client_urls, "etcd's data")

    def strangers(self, plan: Plan) -> list[Known]:
        """Return the members that are not at a planned address."""
        peers = {host_and_port(url, USUAL_PEER_PORT) for node in plan.members for url in node.peer_urls}
        clients = {host_and_port(url, USUAL_CLIENT_PORT) for node in plan.members for url in node.client_urls}
        hosts = {a[0] for a in (*peers, *clients) if a} | {node.host.lower() for node in plan.members}
        found = []
        for k in dict.fromkeys(self.known()):
            mine: set[Address] = {a for a in peers if a}.intersection(k.peers())
            if not k.peer_urls:
                at = [host_and_port(url, USUAL_CLIENT_PORT) for url in k.client_urls if not loops_back(url)]
                mine = set() if any(a and a[0] not in hosts for a in at) else {("", 0)}
            if not mine:
                found.append(k)
        return found


@dataclass
class _Stranger:
    """The findings of all hosts about one member or address."""

    known: Known
    by: dict[str, None] = field(default_factory=dict)
    sources: dict[str, None] = field(default_factory=dict)
    answers: bool = False
    listens: bool = False
    planned: bool = False
    """A planned member answers there, so this is another name of its host."""


class Peers(Check, id="Peers"):
    """No member named in the hosts' files runs outside the plan."""

    advice = "Add the member to `spec.nodes`, or make sure that it never starts again."
    skip_on_catch_up = True

    def asks(self, n: Target) -> Sequence[Command]:
        """The manifests, the member's status and member list, and the members that its data names."""
        if not is_member(n):
            return ()
        db = f"{data_places.before_swap(n)}/member/snap/db"
        return [
            read_config(n),
            own_status(n),
            members_listing(n),
            script(member_database.NAMED, db, str(READING), timeout=READING + 5),
        ]

    def follow(self, n: Target, results: Sequence[Result]) -> Sequence[Command]:
        """Query the unplanned members that this host's files name: does etcd answer clients, is the peer port open?"""
        found = MemberSigns.of(n.plan, n.node, results).strangers(n.plan)[:LIMIT]
        if not found:
            return ()
        ports = _client_ports(n.node)
        urls = list(dict.fromkeys(url for k in found for url in k.asked(ports)))
        knocks = dict.fromkeys(a for k in found for a in k.peers())
        return _questions(n, urls, [word for host, port in knocks for word in (host, str(port))])

    def may_follow(self, n: Target) -> Sequence[Command]:
        """Return both commands, for members that only the answers name."""
        return _questions(n, ["$URLS"], ["$HOST", "$PORT"]) if is_member(n) else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A member that answers any host is running; one with an open peer port may be running. Both block."""
        asked = [(MemberSigns.of(plan, node, results), results[4:]) for node, results in heard(answers, plan.members)]
        # One member per host: further statuses from a host do not make other members planned.
        planned = {seen.statuses[0].member_id for seen, _ in asked if seen.statuses}
        found: dict[tuple[str, tuple[str, ...]], _Stranger] = {}
        for seen, more in asked:
            strangers = seen.strangers(plan)
            if "late" in seen.data:
                saw = f"could not search all of etcd's data within {READING} s, so runbook may have missed some members"
                yield self.warns(seen.node.name, saw, "check manually that every etcd member is in the plan")
            for k in strangers[:LIMIT]:
                it = found.setdefault((k.name, k.peer_urls or k.client_urls), _Stranger(k))
                it.by[f"{k.by} of {seen.node.name}"] = it.sources[k.by] = None
                if more:
                    self._take(it, k, seen.node, more, planned)
            if len(strangers) > LIMIT:
                saw = f"this host's files name more than {LIMIT} etcd members outside the plan; not all were checked"
                rest = listed(url for k in strangers[LIMIT:] for url in k.peer_urls or k.client_urls)
                yield self.warns(seen.node.name, saw, f"make sure that these are not running either: {rest}")
        yield from self._findings(plan, bound, [it for it in found.values() if it.answers or not it.planned])

    def _take(self, it: _Stranger, k: Known, node: Node, more: Sequence[Result], planned: set[int]) -> None:
        lives = dict(line.split(" ", 1) for line in more[0].out.splitlines() if " " in line)
        known_ids = set()
        for url in k.asked(_client_ports(node)):
            ids = {s.member_id for s in statuses(Result(0, lives[url]))} if url in lives else set()
            it.answers = it.answers or bool(ids - planned)
            known_ids |= ids & planned
        it.planned = it.planned or bool(known_ids)
        rows = [words for line in more[1].out.splitlines() if len(words := line.split(" ", 3)) > 2]
        open_ = {
            (words[1], int(words[2]))
            for words in rows
            if words[0] == "0" and words[2].isdecimal() and len(words[2]) < 6
        }
        # If the planned member answers there, this is another name of its host.
        it.listens = it.listens or (not known_ids and bool(open_.intersection(k.peers())))

    def _findings(self, plan: Plan, bound: RunInputs, found: Sequence[_Stranger]) -> Iterator[Finding]:
        names = {node.name for node in plan.members}
        if not found:
            yield self.ok("", "neither the manifests nor etcd's data name a member that is not in the plan")
        for it in found:
            who = f"{it.known.shown} (named in {listed(it.by)})"
            if it.answers:
                yield self.blocks("", f"{who} is running, but not in the plan", take_in(plan, bound, ADD_MEMBER))
            elif it.listens:
                saw = f"{who} is not in the plan, but its peer port is open, so it may be running"
                do = (
                    "add the member to spec.nodes; if it does not belong to this cluster, stop the process on that "
                    "port, or block the port for the hosts in the plan"
                )
                # Restored data may name members of another cluster. That alone must not prevent a rollback.
                tell = self.warns if bound.back.number else self.blocks
                yield tell("", saw, take_in(plan, bound, do))
            elif it.known.unread and it.known.name not in names:
                saw = f"{who} is not in the plan and may be running: its address is invalid, so runbook cannot ask it"
                tell = self.warns if bound.back.number else self.blocks
                do = "if this member is running, add it to spec.nodes; otherwise correct its address in that file"
                yield tell("", saw, take_in(plan, bound, do))
            elif it.known.name not in names and not set(it.sources) <= {LISTING}:  # the members check reports those
                saw = f"{who} does not answer and is not in the plan"
                yield self.warns("", saw, NEVER_START)


def _questions(n: Target, urls: Sequence[str], knocks: Sequence[str]) -> list[Command]:
    status = script(ASK, " ".join(urls), *kube.etcdctl_words(n, EACH), timeout=EACH * 5)
    return [replace(status, parallel=True), script(REACH, str(CONNECT_TIMEOUT), *knocks)]


def _client_ports(node: Node) -> list[int]:
    """Return the most likely client ports of other members: etcd's default, and this host's."""
    own = [a[1] for url in node.client_urls if (a := host_and_port(url, USUAL_CLIENT_PORT))]
    return list(dict.fromkeys([USUAL_CLIENT_PORT, *own]))
