"""One host is enough: learn of the other control planes and etcd hosts, and visit them if the user agrees."""

import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import UsageError
from runbook.base.text import columns, listed, printable
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts import this_machine
from runbook.hosts.host_argument import login_addresses, with_ssh_config
from runbook.operate.view.preview.quoting import group_by_line
from runbook.plan.file.locations import check_host as host_fault
from runbook.plan.file.rules import MAX_NODES
from runbook.plan.login_options import format_destination
from runbook.plan.network_address import host_of
from runbook.triage.plan_writing import worker_logins
from runbook.triage.plan_writing.api_hosts import find_load_balancers
from runbook.triage.plan_writing.init import InitRequest, ask_hosts

CLONE_WARNING = "If this cluster is a clone, its Nodes and its data still name the hosts of the original cluster."


@dataclass(frozen=True)
class HostLead:
    """A host that was not named. ``addresses`` are its addresses, and ``source`` says where they were found.

    ``is_current``: the live member list or a service's settings name it, so ``--discover`` covers it.
    """

    name: str
    addresses: tuple[str, ...]
    source: str
    is_current: bool = False

    @property
    def label(self) -> str:
        """Its name and its address."""
        return f"{self.name} ({self.addresses[0]})" if self.name not in ("", self.addresses[0]) else self.addresses[0]


def find_leads(seen: Sequence[HostFacts], snapshot: SnapshotCandidate) -> Iterator[HostLead]:
    """Yield every mention of a control plane or a member, the best sources first."""
    for host in seen:
        for member in host.roster.members:
            addresses = _hosts_of_urls(*member.peer_urls, *member.client_urls)
            yield HostLead(member.name, addresses, f"etcd's member list on {host.name}", is_current=True)
    # A live list of several members outdates the files. A list of one may be that of a wiped host.
    files_count = not any(len(host.roster.members) > 1 for host in seen)
    if files_count:
        yield from _find_leads_in_settings(seen)
    yield from _find_leads_in_kubernetes(seen)
    if files_count and seen:
        yield from _find_leads_in_databases(seen, snapshot)


def _find_leads_in_settings(seen: Sequence[HostFacts]) -> Iterator[HostLead]:
    for host in seen:
        for name, urls in host.setup.initial_cluster.items():
            yield HostLead(name, _hosts_of_urls(*urls), f"etcd's settings on {host.name}", is_current=True)
        for url in host.remote_etcd_servers:
            if host_of(url) not in find_load_balancers(seen):
                yield HostLead("", _hosts_of_urls(url), f"--etcd-servers on {host.name}", is_current=True)


def _find_leads_in_kubernetes(seen: Sequence[HostFacts]) -> Iterator[HostLead]:
    for host in seen:
        for node in host.registered.nodes:
            if node.control_plane:
                yield HostLead(node.name, (node.internal, *node.addresses), f"the Nodes on {host.name}")
        for address in host.roster.api_addresses:
            yield HostLead("", (address,), f"etcd's data on {host.name}")


def _find_leads_in_databases(seen: Sequence[HostFacts], snapshot: SnapshotCandidate) -> Iterator[HostLead]:
    for host in seen:
        for member in host.roster.stored_members:
            yield HostLead(
                member.name, _hosts_of_urls(*member.peer_urls, *member.client_urls), f"etcd's data on {host.name}"
            )
    for member in snapshot.members:
        yield HostLead(member.name, _hosts_of_urls(*member.peer_urls, *member.client_urls), "the snapshot")


def _hosts_of_urls(*urls: str) -> tuple[str, ...]:
    return tuple(map(host_of, urls))


class HostFinder:
    """Widens a request. ``discover`` is the option; ``agrees`` asks a person, and is None if there is nobody."""

    def __init__(self, *, discover: bool = False, agrees: Callable[[str], bool] | None = None) -> None:
        self._discover = discover
        self._agrees = agrees
        self._visited: list[HostLead] = []
        self._not_visited: list[HostLead] = []

    def ask_hosts(self, request: InitRequest) -> tuple[InitRequest, tuple[HostFacts, ...], SnapshotCandidate]:
        """Ask the named hosts and those that they lead to. Also return the request that names them all."""
        seen, snapshot = ask_hosts(request)
        while not any(host.setup.lock_holder for host in seen):
            wider = self.widen_request(request, seen, find_leads(seen, snapshot))
            if not wider:
                break
            try:
                seen, snapshot = ask_hosts(wider)
                request = wider
            except UsageError:  # two addresses lead to one machine, as that of a load balancer does
                for host_argument in wider.hosts[len(request.hosts) :]:
                    with contextlib.suppress(UsageError):
                        one_more = replace(wider, hosts=(*request.hosts, host_argument))
                        seen, snapshot = ask_hosts(one_more)
                        request = one_more
        return request, seen, snapshot

    def widen_request(
        self, request: InitRequest, seen: Sequence[HostFacts], host_leads: Iterable[HostLead]
    ) -> InitRequest | None:
        """Return the request with the new hosts that may be visited; None if there are none."""
        answering = [
            (host_argument, host)
            for host_argument, host in zip(request.hosts, seen, strict=True)
            if not host.why_silent
        ]
        host_leads = list(host_leads)
        if self._discover:  # a better source may name a host that was left out
            host_leads += self._not_visited
            self._not_visited = []
        new = self._select_new(host_leads, seen) if answering else []
        if not (new and (self._discover or self._agrees)):
            self._not_visited += new
            return None
        host_argument, model_host = min(answering, key=lambda pair: pair[1].place.ssh.is_local)
        host_arguments = {lead: _format_with_same_login(lead, host_argument, model_host) for lead in new}
        chosen = [lead for lead in new if lead.is_current]
        if self._agrees and not self._discover:
            chosen = new if self._agrees(_format_prompt(host_arguments)) else []
        self._visited += chosen
        self._not_visited += [lead for lead in new if lead not in chosen]
        ssh = request.ssh
        if (
            len({(host.place.ssh.identity_file, host.place.ssh.jump) for host in seen}) == 1
        ):  # an inventory may have set them
            ssh = replace(ssh, identity_file=model_host.place.ssh.identity_file, jump=model_host.place.ssh.jump)
        if not chosen:
            return None
        return replace(request, hosts=(*request.hosts, *(host_arguments[lead] for lead in chosen)), ssh=ssh)

    def _select_new(self, host_leads: Sequence[HostLead], seen: Sequence[HostFacts]) -> list[HostLead]:
        """Return each machine once, and none that was named or offered."""
        known = {
            name
            for host in seen
            for name in (host.setup.name, *host.known_names, *_hosts_of_urls(*host.setup.peer_urls))
        }
        known |= {name for lead in (*self._visited, *self._not_visited) for name in (lead.name, *lead.addresses)}
        known |= {
            address for host in seen if host.why_silent for address in login_addresses(host.place.host, host.place.ssh)
        }
        new = []
        for lead in host_leads:
            addresses = tuple(
                address
                for address in lead.addresses
                if address and not (host_fault(address) or this_machine.is_loopback(address))
            )
            names = {lead.name, *addresses} - {""}
            if addresses and not names & known:
                new.append(replace(lead, addresses=addresses))
            known |= names
        return new[: max(0, MAX_NODES - len(seen))]

    def notes(self) -> Iterator[tuple[str, str]]:
        """Yield the report's sentences on where the other hosts were found, each with its ID."""
        if self._visited:
            yield "hosts-discovered", f"triage also logged in to {_describe_by_source(self._visited)}"
        if self._not_visited:
            covered = all(lead.is_current for lead in self._not_visited)
            how = "add --discover" if covered else "if they belong to this cluster, name them with --host"
            yield "hosts-not-visited", f"triage did not log in to {_describe_by_source(self._not_visited)}; {how}"


def _describe_by_source(host_leads: Sequence[HostLead]) -> str:
    groups = group_by_line((lead.label, lead.source) for lead in host_leads)
    return "; ".join(f"{listed(hosts)}, known from {source}" for hosts, source in groups)


def _format_with_same_login(lead: HostLead, host_argument: str, model_host: HostFacts) -> str:
    """Return the host as a word, with the login of the host that was named by ``host_argument``.

    The SSH configuration or known_hosts may know the host only by its name. Another cluster may use the same name, so
    it counts only if it leads to the same address.
    """
    login = model_host.place.ssh.for_others()
    host = lead.addresses[0]
    is_known = lead.name and not host_fault(lead.name) and worker_logins.has_key(lead.name, login)
    if is_known and login_addresses(lead.name, login) & {*lead.addresses}:
        host = lead.name
    configured = with_ssh_config(host, replace(login, port=0), keep_user="@" in host_argument)
    port = login.port if configured.port == 22 and not this_machine.is_loopback(model_host.place.host) else 22
    return format_destination(host, configured.user, 0 if port == 22 else port)


def _format_prompt(host_arguments: dict[HostLead, str]) -> str:
    rows = [
        (host_argument, printable(lead.name), f"from {lead.source}") for lead, host_argument in host_arguments.items()
    ]
    lines = ["Triage has learned of other hosts:", *(f"  {row}" for row in columns(rows))]
    if not all(lead.is_current for lead in host_arguments):
        lines.append(CLONE_WARNING)
    return "\n".join([*lines, "Log in to these hosts and examine them too? Nothing will be changed on them."])
