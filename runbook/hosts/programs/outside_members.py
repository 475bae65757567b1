"""Find the etcd members outside a plan, and tell whether they share a cluster with its hosts. Pure.

The planned members may all be dead or wiped, but files still name the others: each etcd.yaml has the members of the
time when it was written, each member's data and each snapshot has all of them, and each API server has the addresses of
its etcd. The hosts of the plan ask these addresses, because they have the certificates. Nobody logs in there.

A caller makes a :class:`OutsiderSearch` for each host, runs its questions there, and passes the answers to
:func:`find_outsiders`.
"""

import contextlib
import posixpath
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property

from runbook.base.ip_versions import with_port
from runbook.base.shell import Script, load
from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, Untrusted, parse_digits
from runbook.hosts.programs import clients, etcd, member_database, ports
from runbook.hosts.programs.client_answers import ETCDCTL_ANSWERS
from runbook.hosts.programs.host_config import HostConfig, MemberConfig
from runbook.plan.network_address import Address, host_and_port, is_self_address, is_self_url, normalize_host
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, Result, Target
from runbook.plan.unknown_answer import UnknownAnswer

PEER_TIMEOUT = 4.0
"""Seconds for one peer to answer."""
MAX_UNPLANNED = 30
"""Maximum number of unplanned members to query per host."""
USUAL_CLIENT_PORT = 2379
USUAL_PEER_PORT = 2380

_ETCDCTL_FAILED = load(__file__, "etcdctl_failed")
ASK_SCRIPT = Script("peers.ASK", _ETCDCTL_FAILED + load(__file__, "ask_members"))
LISTS_SCRIPT = Script("peers.LISTS", _ETCDCTL_FAILED + load(__file__, "member_lists"))


class MemberSource(Enum):
    """What names a member. The sources differ in how well they prove that it belongs to the hosts of the plan."""

    CONFIG = auto()
    LISTING = auto()
    DATA = auto()
    """A member's database. After a restore, its free pages still name the snapshot's members."""
    SNAPSHOT = auto()
    KUBERNETES = auto()
    """A control-plane Node or an API server's lease in the snapshot. That host need not have a member."""


@dataclass(frozen=True)
class KnownMember:
    """A member, or an address of etcd, that a file names. ``named_in`` is that file, for messages."""

    name: str
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...]
    named_in: str
    source: MemberSource

    @property
    def description(self) -> str:
        """A description for messages."""
        urls = listed(self.peer_urls or self.client_urls)
        return f"the etcd member {self.name} at {urls}" if self.name else f"an etcd server at {urls}"

    @property
    def hosts(self) -> list[str]:
        """The names or addresses in its URLs, without those by which every host means itself."""
        return _hosts((*self.peer_urls, *self.client_urls))

    @property
    def is_in_snapshot(self) -> bool:
        """Whether the snapshot names it, and not a file on a host."""
        return self.source in (MemberSource.SNAPSHOT, MemberSource.KUBERNETES)

    def peer_addresses(self) -> list[Address]:
        """Return the addresses at which peers on other hosts reach the member, as written."""
        return _remote_addresses(self.peer_urls, USUAL_PEER_PORT)

    @property
    def unreadable_urls(self) -> list[str]:
        """Its URLs without a readable host and port."""
        return [url for url in (*self.peer_urls, *self.client_urls) if host_and_port(url, USUAL_PEER_PORT) is None]

    def normalized_peer_urls(self, port: int = 0) -> list[str]:
        """Return its peer URLs in one spelling, with ``port`` in place of their own if it is given."""
        urls = []
        for url in self.peer_urls:
            address = host_and_port(url, USUAL_PEER_PORT)
            if address and not is_self_url(url):
                host, written_port = address
                scheme = "http" if url.startswith("http://") else "https"
                urls.append(url_of(scheme, host, port or written_port))
        return _unique_words(urls)

    def possible_client_urls(self, node: Node) -> list[str]:
        """Return possible client URLs: its own, and its peer addresses with etcd's usual port and with this node's."""
        advertised = [url for url in self.client_urls if not is_self_url(url)]
        return _unique_words(
            [
                *advertised,
                *self.normalized_peer_urls(USUAL_CLIENT_PORT),
                *self.normalized_peer_urls(clients.client_port(node)),
            ]
        )


def store_members(members: Iterable[KnownMember]) -> list[dict[str, object]]:
    """Return the form for a journal. It has room for the plan's members beside those that are asked."""
    return [
        {
            "name": member.name,
            "peer_urls": list(member.peer_urls),
            "client_urls": list(member.client_urls),
            "by": member.named_in,
            "source": member.source.name.lower(),
        }
        for member in list(dict.fromkeys(members))[: 3 * MAX_UNPLANNED]
    ]


def recall_members(stored: object) -> list[KnownMember]:
    """Read the result of :func:`store_members`. A journal may be from a host, so all else gives no member."""
    try:
        entries = Untrusted({"members": stored}, "the journal").children("members")
        return [
            KnownMember(
                printable(entry.text("name")),
                tuple(entry.texts("peer_urls")),
                tuple(entry.texts("client_urls")),
                printable(entry.text("by")),
                MemberSource[entry.text("source").upper()],
            )
            for entry in entries
        ]
    except ParseError, KeyError:
        return []


def url_of(scheme: str, host: str, port: int) -> str:
    """Return a URL, with an IPv6 address in brackets."""
    return f"{scheme}://{with_port(host, port)}"


def _remote_addresses(urls: Iterable[str], default_port: int) -> list[Address]:
    addresses = filter(None, (host_and_port(url, default_port) for url in urls))
    return [(host, port) for host, port in addresses if not is_self_address(host)]


def _hosts(urls: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(host for host, _ in _remote_addresses(urls, 0)))


def _unique_words(urls: Iterable[str]) -> list[str]:
    """Return the URLs that a script can take as one word each, without repetitions."""
    return list(dict.fromkeys(url for url in urls if not set(url) & set(" \t\n")))


def named_on_host(
    config: HostConfig, data: Iterable[str] = (), members: Iterable[etcd.Member] = ()
) -> Iterator[KnownMember]:
    """Yield what a host's configuration, its data (the lines of ``member_database.NAMED``) and its etcd name."""
    if member := config.member:
        for name, urls in member.initial_cluster.items():
            yield KnownMember(name, urls, (), member.file_name, MemberSource.CONFIG)
    if api := config.api:
        for url in api.urls("etcd-servers"):
            yield KnownMember("", (), (url,), api.file_name, MemberSource.CONFIG)
    for listed_member in members:
        yield KnownMember(
            listed_member.name,
            listed_member.peer_urls,
            listed_member.client_urls,
            "the member list",
            MemberSource.LISTING,
        )
    for line in data:
        if stored := member_database.parse_member(line):
            yield KnownMember(stored.name, stored.peer_urls, stored.client_urls, "etcd's data", MemberSource.DATA)


def addresses_of(node: Node) -> set[str]:
    """Return the names and addresses that the plan gives a host."""
    return {
        host
        for host in (normalize_host(node.host), *_hosts((*node.peer_urls, *node.client_urls)))
        if not is_self_address(host)
    }


def _is_planned(plan: Plan, known: KnownMember) -> bool:
    hosts = {host for node in plan.members for host in addresses_of(node)}
    if not known.peer_urls or known.is_in_snapshot:
        return not known.hosts or bool(hosts.intersection(known.hosts))
    peers = {host_and_port(url, USUAL_PEER_PORT) for node in plan.members for url in node.peer_urls}
    return bool(peers.intersection(known.peer_addresses()))


@dataclass(frozen=True)
class OutsiderSearch:
    """What one host of the plan asks. ``known`` has all that its files and the snapshot name, planned or not."""

    target: Target
    known: Sequence[KnownMember]
    member: MemberConfig | None = None
    """The host's etcd, which names its peer certificate."""

    @cached_property
    def unplanned(self) -> list[KnownMember]:
        """The members that are not at a planned address. Only the first ``MAX_UNPLANNED`` are asked."""
        return [known for known in dict.fromkeys(self.known) if not _is_planned(self.target.plan, known)]

    def questions(self) -> list[Command]:
        """Return the read-only questions; none if every known member is in the plan."""
        unplanned = self.unplanned[:MAX_UNPLANNED]
        if not unplanned:
            return []
        peer_addresses = dict.fromkeys(address for known in unplanned for address in known.peer_addresses())
        return self.questions_to(
            _unique_words(url for known in unplanned for url in known.possible_client_urls(self.target.node)),
            _unique_words(url for known in unplanned for url in known.normalized_peer_urls()),
            [word for host, port in peer_addresses for word in (host, str(port))],
        )

    def questions_to(self, urls: Sequence[str], peer_urls: Sequence[str], knocks: Sequence[str]) -> list[Command]:
        """Return the questions: does etcd answer clients, is its peer port open, and whom does it list?"""
        etcdctl = clients.etcdctl_words(self.target, PEER_TIMEOUT)
        return [
            _question(ASK_SCRIPT, " ".join(urls), *etcdctl),
            _question(ports.REACH_SCRIPT, str(ports.CONNECT_TIMEOUT), *knocks),
            _question(LISTS_SCRIPT, " ".join(peer_urls), " ".join(urls), *self._peer_files(), *etcdctl),
        ]

    def _peer_files(self) -> list[str]:
        """Return the peer CA, certificate and key. They are kubeadm's unless etcd's configuration names others."""
        ca = self.target.node.paths.etcd_ca
        pki = posixpath.dirname(ca)
        usual = {"peer-trusted-ca-file": ca, "peer-cert-file": f"{pki}/peer.crt", "peer-key-file": f"{pki}/peer.key"}
        return [(self.member and self.member.file(flag)) or path for flag, path in usual.items()]


def _question(text: str, *words: str) -> Command:
    return Command(("sh", "-c", text, "runbook", *words), PEER_TIMEOUT * 5, changes=False, parallel=True)


class PeerState(Enum):
    """What is known of a member outside the plan."""

    MAY_RUN = auto()
    """It answers, or its peer port is open."""
    SILENT = auto()
    """Every question about it has finished on one of our hosts, and nothing has answered."""


@dataclass
class Outsider:
    """What all hosts have found out about one member or address outside the plan."""

    known: KnownMember
    named_in: dict[str, None] = field(default_factory=dict)
    """The files that name it, in order."""
    sources: set[MemberSource] = field(default_factory=set)
    status: etcd.EndpointStatus | None = None
    listens: bool = False
    """Its peer port is open."""
    lists_at_peer_port: bool = False
    """An etcd has answered at that very port."""
    members: set[str] = field(default_factory=set)
    """The hosts in its own member list; empty if that could not be read."""
    listed_nodes: tuple[str, ...] = ()
    """The nodes of the plan that are in its member list, by address."""
    has_foreign_ca: bool = False
    """Its certificate is from a CA that the hosts of the plan do not trust."""
    is_copy: bool = True
    """The snapshot names no host of the plan, so these hosts get a copy of another cluster."""
    searches: list[UnknownAnswer | None] = field(default_factory=list)
    """For each host that has asked about it: the question that did not finish, or None if all did."""

    @property
    def host(self) -> str:
        """Its name or address, as ``--host`` takes it; "" if no URL can be read."""
        return "".join(self.known.hosts[:1])

    @property
    def answers(self) -> bool:
        """Whether an etcd has answered there, with or without a quorum."""
        return bool(self.status or self.members)

    @property
    def state(self) -> PeerState | UnknownAnswer:
        """Whether it may run. Silence proves something only if one host has finished all its questions."""
        if self.answers or self.listens:
            return PeerState.MAY_RUN
        unfinished = [search for search in self.searches if search is not None]
        return unfinished[0] if unfinished and len(unfinished) == len(self.searches) else PeerState.SILENT

    @property
    def shares_cluster(self) -> bool:
        """Whether it and a host of the plan belong to one cluster, which a restore without it would split.

        Its own member list proves that, and so do the hosts' files. If the list cannot be read, as with expired
        certificates or on new machines, the snapshot's list stands for it.
        """
        if self.listed_nodes or self.sources & {MemberSource.CONFIG, MemberSource.LISTING}:
            return True
        if MemberSource.DATA in self.sources:
            left_by_a_copy = self.is_copy and (self.has_foreign_ca or bool(self.members))
            return not left_by_a_copy
        return not self.members and not self.is_copy


@dataclass
class _Replies:
    """One host's answers to :meth:`OutsiderSearch.questions`. The keys are URLs."""

    statuses: dict[str, tuple[etcd.EndpointStatus, ...]] = field(default_factory=dict)
    lists: dict[str, set[str]] = field(default_factory=dict)
    foreign: set[str] = field(default_factory=set)
    open_ports: set[Address] = field(default_factory=set)
    host_addresses: set[str] = field(default_factory=set)
    unfinished: UnknownAnswer | None = None
    """The first question that failed or timed out, or else the first that gave an unrecognised result."""


def find_unrecognised_errors(answer: Result) -> list[Result]:
    """Return those failures of etcdctl in a script's output that do not show that the member is down."""
    failures = []
    for line in answer.out.splitlines():
        match line.split(" ", 2):
            case ["failed", digits, errors]:
                code = parse_digits(digits, 3) or 1
                if not ETCDCTL_ANSWERS.include(code, errors):
                    failures.append(Result(code, err=errors, is_unrecognised=True))
    return failures


def _parse_replies(asking_host: str, results: Sequence[Result]) -> _Replies:
    replies = _Replies()
    if not results:
        return replies
    statuses, ports_answer, lists = results
    failures = [result for result in results if not result.ok]
    failures += find_unrecognised_errors(statuses) + find_unrecognised_errors(lists)
    if failures:
        gravest = min(failures, key=lambda failure: failure.is_unrecognised)
        replies.unfinished = UnknownAnswer(asking_host, gravest)
    for line in statuses.out.splitlines():
        url, _, text = line.partition(" ")
        with contextlib.suppress(ParseError):
            replies.statuses[url] = etcd.parse_endpoint_status(text)
    for line in (*ports_answer.out.splitlines(), *lists.out.splitlines()):
        match line.split():
            case ["0", host, port, *_]:
                replies.open_ports.add((host, parse_digits(port, 5) or 0))
            case ["own", address] if not is_self_address(address):
                replies.host_addresses.add(normalize_host(address))
            case ["list", url, *hosts]:
                replies.lists[url] = set(map(normalize_host, hosts))
            case ["foreign", url]:
                replies.foreign.add(url)
    return replies


def find_outsiders(
    plan: Plan, answers: Sequence[tuple[OutsiderSearch, Sequence[Result]]], own_ids: Collection[int] = ()
) -> list[Outsider]:
    """Return the known members outside the plan, running or not, from each host's answers to its search.

    ``own_ids`` are the member IDs of the plan's etcds. Where one of them answers, the address is another of its host.
    """
    heard = [(search, _parse_replies(search.target.name, results)) for search, results in answers]
    addresses = _addresses_by_node(plan, heard)
    plan_addresses = {address for node_addresses in addresses.values() for address in node_addresses}
    all_known = (known for search, _ in heard for known in search.known)
    in_snapshot = {host for known in all_known if known.is_in_snapshot for host in known.hosts}
    by_urls: dict[tuple[str, ...], Outsider] = {}
    aliases = set()
    for search, replies in heard:
        for known in search.unplanned[:MAX_UNPLANNED]:
            if known.is_in_snapshot and plan_addresses.intersection(known.hosts):
                continue
            key = known.peer_urls or known.client_urls
            outsider = by_urls.setdefault(key, Outsider(known, is_copy=not plan_addresses & in_snapshot))
            file = known.named_in if known.is_in_snapshot else f"{known.named_in} of {search.target.name}"
            outsider.named_in[file] = None
            outsider.sources.add(known.source)
            outsider.searches.append(replies.unfinished)
            outsider.listens |= bool(replies.open_ports.intersection(known.peer_addresses()))
            outsider.lists_at_peer_port |= any(url in replies.lists for url in known.normalized_peer_urls())
            for url in (*known.possible_client_urls(search.target.node), *known.normalized_peer_urls()):
                outsider.members |= replies.lists.get(url, set())
                outsider.has_foreign_ca |= url in replies.foreign
                for status in replies.statuses.get(url, ()):
                    if status.member_id in own_ids:
                        aliases.add(key)
                    else:
                        outsider.status = status
            outsider.listed_nodes = tuple(
                name for name, node_addresses in addresses.items() if node_addresses & outsider.members
            )
    for key, outsider in by_urls.items():
        if any(_is_planned_etcd(outsider, node, addresses[node.name]) for node in plan.members):
            aliases.add(key)
    return [outsider for key, outsider in by_urls.items() if outsider.status or key not in aliases]


def _is_planned_etcd(outsider: Outsider, node: Node, addresses: Collection[str]) -> bool:
    """Return True if it is the node's own member, under another port or another of the host's addresses.

    A host may run a second etcd. That has ports or an address of its own, and another name unless it answers there.
    """
    peer_addresses = outsider.known.peer_addresses()
    if not peer_addresses or any(host not in addresses for host, _ in peer_addresses):
        return False
    own_ports = {port for _, port in _remote_addresses(node.peer_urls, USUAL_PEER_PORT)} | {clients.client_port(node)}
    has_own_name = outsider.known.name == node.name
    is_at_planned_address = all(host in addresses_of(node) for host, _ in peer_addresses)
    if all(port in own_ports for _, port in peer_addresses):
        return has_own_name or is_at_planned_address
    return has_own_name and not outsider.lists_at_peer_port


def _addresses_by_node(plan: Plan, heard: Sequence[tuple[OutsiderSearch, _Replies]]) -> dict[str, set[str]]:
    """Return the names and addresses of each host: those in the plan, and those that it has reported."""
    addresses = {node.name: addresses_of(node) for node in plan.members}
    for search, replies in heard:
        addresses.setdefault(search.target.name, set()).update(replies.host_addresses)
        if move := plan.find_move(search.target.name):  # the other members know the host by its old address
            configured = _hosts(search.member.peer_urls if search.member else ())
            addresses[move.node].update([normalize_host(move.old_address)] if move.old_address else configured)
    return addresses
