"""One host is enough: learn of the other control planes and etcd hosts, and visit them if the user agrees."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import UsageError
from runbook.base.text import columns, listed, printable
from runbook.discovery import worker_logins
from runbook.discovery.api_hosts import balancers
from runbook.discovery.init import Request, ask_hosts
from runbook.hosts import this_machine
from runbook.hosts.host_argument import login_addresses, with_ssh_config
from runbook.model.login_options import format_destination
from runbook.model.network_address import host_of
from runbook.planfile.locations import check_host as host_fault
from runbook.planfile.rules import MAX_NODES
from runbook.survey.facts import HostFacts
from runbook.survey.facts.snapshot import Source
from runbook.view.preview.quoting import grouped

COPY = "In a copy of a cluster, Nodes and stored data name the hosts of the original."


@dataclass(frozen=True)
class Lead:
    """A host that was not named. ``places`` are its addresses, and ``source`` says where they were found.

    ``is_current``: the live member list or a service's settings name it, so ``--discover`` covers it.
    """

    name: str
    places: tuple[str, ...]
    source: str
    is_current: bool = False

    @property
    def shown(self) -> str:
        """Its name and its address."""
        return f"{self.name} ({self.places[0]})" if self.name not in ("", self.places[0]) else self.places[0]


def leads(seen: Sequence[HostFacts], snapshot: Source) -> Iterator[Lead]:
    """Yield every mention of a control plane or a member, the best sources first."""
    for host in seen:
        for member in host.roster.members:
            addresses = _hosts(*member.peer_urls, *member.client_urls)
            yield Lead(member.name, addresses, f"etcd's member list on {host.name}", is_current=True)
    # A live list of several members outdates the files. A list of one may be that of a wiped host.
    files_count = not any(len(host.roster.members) > 1 for host in seen)
    if files_count:
        yield from _find_leads_in_settings(seen)
    yield from _find_leads_in_kubernetes(seen)
    if files_count and seen:
        yield from _find_leads_in_databases(seen, snapshot)


def _find_leads_in_settings(seen: Sequence[HostFacts]) -> Iterator[Lead]:
    for host in seen:
        for name, urls in host.setup.initial_cluster.items():
            yield Lead(name, _hosts(*urls), f"etcd's settings on {host.name}", is_current=True)
        for url in host.foreign:
            if host_of(url) not in balancers(seen):
                yield Lead("", _hosts(url), f"--etcd-servers on {host.name}", is_current=True)


def _find_leads_in_kubernetes(seen: Sequence[HostFacts]) -> Iterator[Lead]:
    for host in seen:
        for node in host.registered.nodes:
            if node.control_plane:
                yield Lead(node.name, (node.internal, *node.addresses), f"the Nodes on {host.name}")
        for address in host.roster.api_addresses:
            yield Lead("", (address,), f"etcd's data on {host.name}")


def _find_leads_in_databases(seen: Sequence[HostFacts], snapshot: Source) -> Iterator[Lead]:
    for host in seen:
        for member in host.roster.written:
            yield Lead(member.name, _hosts(*member.peer_urls, *member.client_urls), f"etcd's data on {host.name}")
    for member in snapshot.members:
        yield Lead(member.name, _hosts(*member.peer_urls, *member.client_urls), "the snapshot")


def _hosts(*urls: str) -> tuple[str, ...]:
    return tuple(map(host_of, urls))


class Finder:
    """Widens a request. ``discover`` is the option; ``agrees`` asks a person, and is None if there is nobody."""

    def __init__(self, *, discover: bool = False, agrees: Callable[[str], bool] | None = None) -> None:
        self._discover = discover
        self._agrees = agrees
        self._visited: list[Lead] = []
        self._left: list[Lead] = []

    def ask_hosts(self, asked: Request) -> tuple[Request, tuple[HostFacts, ...], Source]:
        """Ask the named hosts and those that they lead to. Also return the request that names them all."""
        seen, snapshot = ask_hosts(asked)
        while not any(s.setup.holder for s in seen):
            wider = self.widened(asked, seen, leads(seen, snapshot))
            if not wider:
                break
            try:
                seen, snapshot = ask_hosts(wider)
                asked = wider
            except UsageError:  # two addresses lead to one machine, as that of a load balancer does
                for word in wider.hosts[len(asked.hosts) :]:
                    with contextlib.suppress(UsageError):
                        one_more = replace(wider, hosts=(*asked.hosts, word))
                        seen, snapshot = ask_hosts(one_more)
                        asked = one_more
        return asked, seen, snapshot

    def widened(self, asked: Request, seen: Sequence[HostFacts], found: Iterable[Lead]) -> Request | None:
        """Return the request with the new hosts that may be visited; None if there are none."""
        heard = [(word, s) for word, s in zip(asked.hosts, seen, strict=True) if not s.silent]
        found = list(found)
        if self._discover:  # a better source may name a host that was left out
            found += self._left
            self._left = []
        new = self._new(found, seen) if heard else []
        if not (new and (self._discover or self._agrees)):
            self._left += new
            return None
        word, like = min(heard, key=lambda pair: pair[1].place.ssh.is_local)
        words = {lead: _same_login(lead, word, like) for lead in new}
        chosen = [lead for lead in new if lead.is_current]
        if self._agrees and not self._discover:
            chosen = new if self._agrees(_question(words)) else []
        self._visited += chosen
        self._left += [lead for lead in new if lead not in chosen]
        ssh = asked.ssh
        if len({(s.place.ssh.identity_file, s.place.ssh.jump) for s in seen}) == 1:  # an inventory may have set them
            ssh = replace(ssh, identity_file=like.place.ssh.identity_file, jump=like.place.ssh.jump)
        if not chosen:
            return None
        return replace(asked, hosts=(*asked.hosts, *(words[lead] for lead in chosen)), ssh=ssh)

    def _new(self, found: Sequence[Lead], seen: Sequence[HostFacts]) -> list[Lead]:
        """Return each machine once, and none that was named or offered."""
        known = {name for s in seen for name in (s.setup.name, *s.called, *_hosts(*s.setup.peer_urls))}
        known |= {name for lead in (*self._visited, *self._left) for name in (lead.name, *lead.places)}
        known |= {address for s in seen if s.silent for address in login_addresses(s.place.host, s.place.ssh)}
        new = []
        for lead in found:
            places = tuple(p for p in lead.places if p and not (host_fault(p) or this_machine.is_loopback(p)))
            names = {lead.name, *places} - {""}
            if places and not names & known:
                new.append(replace(lead, places=places))
            known |= names
        return new[: max(0, MAX_NODES - len(seen))]

    def notes(self) -> Iterator[tuple[str, str]]:
        """Yield the report's sentences on where the other hosts were found, each with its ID."""
        if self._visited:
            yield "hosts-discovered", f"triage also visited {_by_source(self._visited)}"
        if self._left:
            covered = all(lead.is_current for lead in self._left)
            how = "add --discover" if covered else "if they belong to this cluster, name them with --host"
            yield "hosts-not-visited", f"triage did not log in to {_by_source(self._left)}; {how}"


def _by_source(found: Sequence[Lead]) -> str:
    groups = grouped((lead.shown, lead.source) for lead in found)
    return "; ".join(f"{listed(hosts)}, known from {source}" for hosts, source in groups)


def _same_login(lead: Lead, word: str, like: HostFacts) -> str:
    """Return the host as a word, with the login of the host that was named by ``word``.

    The SSH configuration or known_hosts may know the host only by its name. Another cluster may use the same name, so
    it counts only if it leads to the same address.
    """
    login = like.place.ssh.for_others()
    host = lead.places[0]
    is_known = lead.name and not host_fault(lead.name) and worker_logins.has_key(lead.name, login)
    if is_known and login_addresses(lead.name, login) & {*lead.places}:
        host = lead.name
    own = with_ssh_config(host, replace(login, port=0), keep_user="@" in word)
    port = login.port if own.port == 22 and not this_machine.is_loopback(like.place.host) else 22
    return format_destination(host, own.user, 0 if port == 22 else port)


def _question(words: dict[Lead, str]) -> str:
    rows = [(word, printable(lead.name), f"from {lead.source}") for lead, word in words.items()]
    lines = ["Triage has learned of other hosts:", *(f"  {row}" for row in columns(rows))]
    if not all(lead.is_current for lead in words):
        lines.append(COPY)
    return "\n".join([*lines, "Log in and read them too? Nothing is changed there."])
