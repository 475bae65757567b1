"""Combine the answers of all hosts into the content of the plan. Pure; every judgement is made here.

Dangers become warnings. Unknown values become notes at the keys concerned. Every guess is marked as one.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from runbook.base.errors import NextStep
from runbook.base.text import list_first_few, listed, printable
from runbook.control_plane.facts.moved_hosts import MovedHost
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs import kubernetes
from runbook.hosts.programs.address_edits import AddressChange
from runbook.operate.view.preview.quoting import group_by_line
from runbook.plan.file.locations import check_etcd_url
from runbook.plan.file.locations import check_host as host_fault
from runbook.plan.network_address import host_of, is_loopback, parse_ip_address
from runbook.plan.plan import (
    ApiServer,
    Cluster,
    FreshHosts,
    Move,
    Node,
    Paths,
    Plan,
    RunsAs,
    Snapshot,
    Ssh,
    StoreLocation,
    Worker,
    default_client_urls,
    merge_members_and_api_hosts,
)
from runbook.plan.services import SYSTEMD

UNLISTED_WARNING = "the running members do not list this member: it was removed, or they started a new cluster"


@dataclass
class StoredNodes:
    """The Nodes in etcd's data, by the place that has them, and why other places could not be read."""

    by_place: dict[str, tuple[kubernetes.KubeNode, ...]] = field(default_factory=dict)
    failures: list[str] = field(default_factory=list)


@dataclass
class Draft:
    """The content of the plan. ``comments`` are by key, with the hosts concerned; ``warning_keys`` mark warnings."""

    nodes: list[Node] = field(default_factory=list)
    api_hosts: list[Node] = field(default_factory=list)
    """The hosts of the API servers, if etcd is external."""
    workers: list[Worker] = field(default_factory=list)
    ssh: Ssh = field(default_factory=Ssh)
    paths: Paths = field(default_factory=Paths)
    runs_as: RunsAs = field(default_factory=RunsAs)
    name: str = "restore"
    store: StoreLocation | None = field(default=None, kw_only=True)
    owner: str = "keep"
    start_kubelet: bool = False
    readdress: list[Move] = field(default_factory=list)
    fresh_hosts: FreshHosts | None = None
    source: SnapshotCandidate = field(default_factory=SnapshotCandidate)
    token: str = Cluster.token
    bump: int = 1_000_000_000
    tools: dict[str, str] = field(default_factory=dict)
    upload: str = ""
    """The local directory with tools for the hosts; "" for none."""
    secrets: list[str] = field(default_factory=list)
    rbac: list[str] = field(default_factory=list)
    missing_addresses: list[str] = field(default_factory=list)
    """Addresses of members and API servers, certain or possible, that are on no given host."""
    lacks_running_member: bool = False
    """One of them is a member that runs."""
    restores: bool = True
    """False for a backup plan."""
    is_shared: bool = False
    """The plan is for a whole team, and names no login."""
    put_back_commands: list[str] = field(default_factory=list)
    """The commands that move each misplaced etcd.yaml back to the kubelet's directory."""
    origin_file: str = ""
    """The restore plan that triage was given."""
    origin_backup: Snapshot | None = None
    """Its source, which says how to open the backups."""
    kept: dict[str, Any] = field(default_factory=dict)
    """The values of ``spec`` that are kept from that plan."""
    kept_metadata: dict[str, Any] = field(default_factory=dict)
    typed_snapshot: str = ""
    """The ``--snapshot`` beside that plan."""
    comments: dict[str, dict[str, list[str]]] = field(default_factory=dict)
    warning_keys: dict[tuple[str, str], None] = field(default_factory=dict)

    def to_plan(self) -> Plan:
        """Return its hosts as a plan has them once it is read: with known_hosts as an absolute path."""
        nodes = (
            replace(node, ssh=replace(node.ssh, known_hosts_file=node.ssh.known_hosts_file.expanduser()))
            for node in merge_members_and_api_hosts(self.nodes, self.api_hosts)
        )
        return Plan(self.name, tuple(nodes), workers=tuple(self.workers), runs_as=self.runs_as)

    def move(self, moves: Sequence[MovedHost]) -> None:
        """Give these hosts their new addresses."""
        for index, node in enumerate(self.nodes):
            for move in moves:
                if move.name == node.name:
                    self.nodes[index] = _with_new_address(node, move)
                    self.readdress.append(Move(move.name, move.old))

    def note(self, key: str, text: str, host_name: str = "") -> None:
        """Add a comment at that key, once. ``host_name``: the host concerned, if others may have the same comment."""
        names = self.comments.setdefault(key, {}).setdefault(text, [])
        if host_name and host_name not in names:
            names.append(host_name)

    def warn(self, key: str, text: str, host_name: str = "") -> None:
        """Add a comment that is also a warning."""
        self.note(key, text, host_name)
        self.warning_keys[key, text] = None

    def forget(self, key: str) -> None:
        """Remove the comments and warnings at that key."""
        for text in self.comments.pop(key, {}):
            self.warning_keys.pop((key, text), None)

    def notes(self, key: str) -> list[str]:
        """Return the comments at that key, each with the hosts concerned."""
        return [self._with_host_names(key, text) for text in self.comments.get(key, {})]

    @property
    def warnings(self) -> list[str]:
        """All warnings, in the order in which they were found."""
        return [self._with_host_names(key, text) for key, text in self.warning_keys]

    def _with_host_names(self, key: str, text: str) -> str:
        host_names = self.comments[key][text]
        return f"{listed(host_names)}: {text}" if host_names else text


def _with_new_address(node: Node, move: MovedHost) -> Node:
    readdress = AddressChange({move.old: move.new}).edit_text
    return replace(
        node,
        peer_urls=tuple(map(readdress, node.peer_urls)),
        client_urls=tuple(map(readdress, node.client_urls)),
        api_server=replace(node.api_server, bind_address=readdress(node.api_server.bind_address)),
    )


@dataclass(frozen=True)
class MentionedMember:
    """A member or node that a host or a file names. ``answers``: whether it answers now; None: unknown."""

    name: str
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...] = ()
    origin: str = ""
    answers: bool | None = None
    is_learner: bool = False


def run_command(draft: Draft, hosts: Sequence[HostFacts], file: str) -> str:
    """Return the command that runs the plan, without the silent hosts if a run can continue without them."""
    spare = _find_dispensable_nodes(draft, hosts)
    silent = {host.place.host for host in hosts if host.why_silent}
    if not spare and any(node.host in silent for node in draft.nodes):
        return NextStep(
            f"runbook run {file}", "works only once most hosts answer; until then, the dry run says how to recover"
        )
    return NextStep(f"runbook run {file}{_without_options(spare)}", f"if {listed(spare)} stays down" if spare else "")


def preview_command(draft: Draft, hosts: Sequence[HostFacts], file: str) -> str:
    """Return the command that checks the plan, without the same hosts: a check of a dead host cannot pass."""
    return f"runbook preview --check {file}{_without_options(_find_dispensable_nodes(draft, hosts))}"


def _find_dispensable_nodes(draft: Draft, hosts: Sequence[HostFacts]) -> list[str]:
    """Return the nodes that did not answer, if they are a minority."""
    silent = {host.place.host for host in hosts if host.why_silent}
    dead = [node.name for node in draft.nodes if node.host in silent]
    return dead if len(dead) <= (len(draft.nodes) - 1) // 2 else []


def _without_options(names: Sequence[str]) -> str:
    return "".join(f" --without {name}" for name in names)


def find_known_members(hosts: Sequence[HostFacts], source: SnapshotCandidate) -> list[MentionedMember]:
    """Return every known member once: from running members; else from etcd.yaml, dead members' data, the snapshot."""
    answering_ids = {status.member_id for host in hosts for status in (*host.statuses, *host.roster.all_statuses)}
    by_id: dict[int, MentionedMember] = {}
    for host in hosts:
        origin = f"known from {host.setup.name}'s member list"
        for entry in host.roster.members:
            answers = entry.id in answering_ids
            member = MentionedMember(entry.name, entry.peer_urls, entry.client_urls, origin, answers, entry.is_learner)
            by_id.setdefault(entry.id, member)
    members = list(by_id.values())
    configured = [MentionedMember(host.setup.name, host.setup.peer_urls) for host in hosts if host.setup.member]
    if members and all(_is_among(member, members) for member in configured):
        return members
    # The lists may lack a member that started a new cluster alone.
    for member in (*configured, *_find_members_in_files(hosts, source)):
        if not _is_among(member, members):
            members.append(member)
    return members


def _find_members_in_files(hosts: Sequence[HostFacts], source: SnapshotCandidate) -> Iterator[MentionedMember]:
    """Yield members that files name. Each may have been removed since, or may have joined after the others."""
    for host in hosts:
        for member in host.roster.stored_members:
            yield MentionedMember(
                member.name, member.peer_urls, member.client_urls, f"known from the data of {host.setup.name}"
            )
    for member in source.members:
        yield MentionedMember(member.name, member.peer_urls, member.client_urls, "known from the snapshot")
    for host in hosts:
        origin = f"known from {host.setup.name}'s {etcd_file(host)}, as of the time when {host.setup.name} joined"
        for name, urls in host.setup.initial_cluster.items():
            yield MentionedMember(name, urls, (), origin)


def kube_nodes(hosts: Sequence[HostFacts]) -> list[kubernetes.KubeNode]:
    """Return the nodes that the first answering API server knows."""
    return list(next((host.registered.nodes for host in hosts if host.registered.nodes), ()))


def add_nodes(draft: Draft, hosts: Sequence[HostFacts], resolved: Mapping[str, Iterable[str]]) -> None:
    """Add every member: first those of hosts that answered, then those of silent hosts, as far as the others know them.

    ``resolved``: the addresses of silent hosts, by host name.
    """
    draft.nodes += [_make_member_node(host) for host in hosts if host.setup.member]
    members = find_known_members(hosts, draft.source)
    hostless_members = _add_silent_hosts(draft, hosts, members, resolved)
    for member in hostless_members:
        _warn_of_hostless_member(draft, member)
    _warn_of_missing_control_planes(draft, hosts, hostless_members)
    _warn_of_learners(draft, members)


def _make_member_node(host: HostFacts) -> Node:
    setup = host.setup
    return replace(
        host.node,
        name=setup.name,
        peer_urls=setup.peer_urls,
        client_urls=setup.client_urls or setup.peer_urls,
        paths=setup.paths,
        api_server=setup.api_server,
    )


def _add_silent_hosts(
    draft: Draft, hosts: Sequence[HostFacts], members: Sequence[MentionedMember], resolved: Mapping[str, Iterable[str]]
) -> list[MentionedMember]:
    """Add the silent hosts whose members are known, and warn of the others. Return the members without a host."""
    silent = [host for host in hosts if host.why_silent]
    hostless = [member for member in members if not _is_among(member, draft.nodes)]
    unlisted = [
        member
        for member in _find_members_in_files(hosts, draft.source)
        if not _is_among(member, [*draft.nodes, *members])
    ]
    for host in list(silent):
        places = {host.name, host.place.host, *resolved.get(host.name, ())}
        if match := _find_member_at(places, [*hostless, *unlisted], hosts):
            _add_silent_member(draft, host, match, "" if match in hostless else f"; {UNLISTED_WARNING}")
            hostless = [member for member in hostless if member is not match]
            silent.remove(host)
        elif worker := _find_worker_at(places, hosts):
            draft.warn("workers", f"--host {host.name}, the worker {worker.name}, did not answer: {host.why_silent}")
            silent.remove(host)
    if len(silent) == 1 and len(hostless) == 1 and _may_be_host_of(silent[0], hostless[0], resolved):
        guess = f"; runbook assumes that this host is {hostless[0].name}, because no other is left: please check"
        _add_silent_member(draft, silent[0], hostless[0], guess)
        return []
    for host in silent:
        why = f"--host {host.name} is not in this plan: {host.why_silent}; no other host knows which member runs there"
        draft.warn("nodes", f"{why}. Start the host and run init again, or add it to spec.nodes")
    return hostless


def _find_member_at(
    places: set[str], members: Sequence[MentionedMember], hosts: Sequence[HostFacts]
) -> MentionedMember | None:
    return next((member for member in members if member.name and places & _possible_addresses(member, hosts)), None)


def _find_worker_at(places: set[str], hosts: Sequence[HostFacts]) -> kubernetes.KubeNode | None:
    workers = (node for node in kube_nodes(hosts) if not node.control_plane)
    return next((worker for worker in workers if places & {worker.name, *worker.addresses}), None)


def _names_and_addresses(nodes: Sequence[Node]) -> set[str]:
    return {place for node in nodes for place in (node.name, node.host, *map(host_of, node.peer_urls))}


def _warn_of_missing_control_planes(
    draft: Draft, hosts: Sequence[HostFacts], hostless_members: Sequence[MentionedMember]
) -> None:
    covered = _names_and_addresses(draft.nodes)
    covered |= {name for host in hosts if host.setup.unit for name in host.known_names}
    covered |= {member.name for member in hostless_members}
    for node in kube_nodes(hosts):
        if node.control_plane and covered.isdisjoint((node.name, *node.addresses)):
            ready = "Ready" if node.ready else f"not Ready ({node.why})"
            who = f"control-plane node {node.name} ({listed(node.addresses)}), {ready}"
            draft.warn("nodes", f"{who}, is not given with --host: run init again with that node too")


def _warn_of_learners(draft: Draft, members: Sequence[MentionedMember]) -> None:
    """Warn that learners become voting members in a restore.

    The warning uses the plan's names, because a learner that has not started yet has no name in the cluster.
    """
    learners = [member for member in members if member.is_learner]
    if names := [node.name for learner in learners for node in draft.nodes if _is_among(learner, [node])]:
        draft.warn("nodes", f"learners become voting members in a restore: {listed(names)}")


def _possible_addresses(member: MentionedMember, hosts: Sequence[HostFacts]) -> set[str]:
    """Return a member's possible addresses: the hosts of its URLs, and the API's names and addresses of that node."""
    url_hosts = {host_of(url) for url in (*member.peer_urls, *member.client_urls)}
    nodes = (node for node in kube_nodes(hosts) if node.name == member.name or url_hosts & set(node.addresses))
    return {member.name, *url_hosts, *(place for node in nodes for place in (node.name, *node.addresses))} - {""}


def _is_among(member: MentionedMember, nodes: Iterable[Node | MentionedMember]) -> bool:
    return any(node.name == member.name or set(node.peer_urls) & set(member.peer_urls) for node in nodes)


def _may_be_host_of(host: HostFacts, member: MentionedMember, resolved: Mapping[str, Iterable[str]]) -> bool:
    """Whether a silent host may be the only member left. A name that does not resolve is more likely a typo."""
    return bool(member.name and not member.answers and tuple(resolved.get(host.name, ())))


def _add_silent_member(draft: Draft, host: HostFacts, member: MentionedMember, remark: str) -> None:
    """Add a silent host, based on the others' information about it."""
    has_valid_urls = all(not check_etcd_url(url) for url in member.peer_urls)
    client_urls = member.client_urls or (default_client_urls(member.peer_urls) if has_valid_urls else ())
    draft.nodes.append(replace(host.node, name=member.name, peer_urls=member.peer_urls, client_urls=client_urls))
    etcd_remark = ", although its etcd answers" if member.answers else ""
    draft.warn(
        f"node {member.name}", f"{member.name} ({host.name}) did not answer{etcd_remark}: {host.why_silent}{remark}"
    )
    draft.note(
        f"node {member.name}",
        f"name and URLs: {member.origin}; paths and ports: assumed to be the same as on the other hosts",
    )


def _warn_of_hostless_member(draft: Draft, member: MentionedMember) -> None:
    """Warn of a member on no given host: if it runs, there would be a second cluster next to the restored one."""
    who = f"member {member.name or '(never started)'} at {listed(member.peer_urls)}"
    place = next((host_of(url) for url in member.peer_urls), "") or "HOST"
    remedy = f"run init again with --host {place} too"
    draft.missing_addresses.append(place)
    draft.lacks_running_member |= bool(member.answers)
    if member.answers and not draft.restores:
        text = (
            f"{who} is running, but not given with --host; backups would stop while the given hosts are down: {remedy}"
        )
    elif member.answers:
        text = (
            f"DANGER: {who} is running, but not given with --host; "
            f"a restore without it would leave two clusters: {remedy}"
        )
    elif member.answers is False:
        text = f"{who} does not answer, and is not given with --host: {remedy}, or make sure that it never starts again"
    else:
        text = f"{who} is not given with --host ({member.origin}): {remedy}, unless it was removed or is gone for good"
    draft.warn("nodes", text)


def add_workers(
    draft: Draft,
    hosts: Sequence[HostFacts],
    typed_workers: Sequence[HostFacts],
    has_host_key: Mapping[str, bool],
    stored: StoredNodes,
) -> None:
    """Add nodes without the control-plane role, by address; ``typed_workers`` are workers on the command line.

    ``has_host_key``: whether known_hosts has a key for a name or an address.
    """
    for host in typed_workers:
        draft.workers.append(Worker(host.place.host, host.place.ssh))
        draft.warn(
            "workers",
            f"--host {host.name} is not a control plane ({describe_missing_manifests(host)}), "
            "so this plan lists it as a worker",
        )
    listed_nodes = _merge_node_lists(hosts, stored)
    if not listed_nodes:
        _note_unknown_workers(draft, hosts)
    if stored.failures and not any(node.control_plane for node, _ in listed_nodes):
        why = "; ".join(map(printable, stored.failures))
        draft.warn("workers", f"the workers could not be read from the data ({why}): add them to spec.workers")

    covered = _names_and_addresses(draft.nodes)
    covered |= {place for host in typed_workers for place in (host.hostname, host.place.host)}
    covered |= {place for api_host in draft.api_hosts for place in (api_host.name, api_host.host)}
    for node, origin in listed_nodes:
        if not node.control_plane and covered.isdisjoint((node.name, *node.addresses)):
            if node.internal:  # a machine may have had another name in older data
                covered.add(node.internal)
            _add_worker(draft, node, origin, has_host_key)


class _ListedNode(NamedTuple):
    """``origin`` ends the comment on it; "" if an API server has listed it."""

    node: kubernetes.KubeNode
    origin: str


def _merge_node_lists(hosts: Sequence[HostFacts], stored: StoredNodes) -> list[_ListedNode]:
    """Merge the hosts' lists of Nodes and the stored lists into one, with one entry for each name.

    The newest list comes first. An older entry of a control plane replaces a newer one, because a control plane that
    registers again has lost its label.
    """
    lists = [("", host.registered.nodes) for host in hosts]
    lists += [(f"; known from {place}", nodes) for place, nodes in reversed(stored.by_place.items())]
    by_name: dict[str, _ListedNode] = {}
    for origin, nodes in lists:
        additions = [node for node in nodes if node.name not in by_name or node.control_plane]
        by_name |= {node.name: _ListedNode(node, origin) for node in additions}
    return list(by_name.values())


def _note_unknown_workers(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    reasons = group_by_line(
        (host.setup.name or host.name, host.registered.error) for host in hosts if host.registered.error
    )
    why = "; ".join(f"{listed(names)}: {reason}" for names, reason in reasons) or "no host could ask one"
    draft.note("workers", f"unknown: no API server answered ({why})")
    draft.note(
        "workers",
        "the restore works without workers; if you add them, pods that no longer exist after the restore are stopped "
        "sooner",
    )


def _add_worker(draft: Draft, node: kubernetes.KubeNode, origin: str, has_host_key: Mapping[str, bool]) -> None:
    places = [node.name] if host_fault(node.internal) else [node.internal, node.name]
    address = next((place for place in places if has_host_key.get(place)), places[0])
    key_hint = "" if has_host_key.get(address) else "; add its SSH host key to known_hosts"
    draft.workers.append(Worker(address, draft.ssh))
    draft.note(f"worker {address}", f"{node.name}, {node.internal or 'no InternalIP'}{origin}{key_hint}")


def etcd_file(host: HostFacts) -> str:
    """Return the name of etcd's unit or manifest."""
    member = host.setup.member
    return (member.unit or member.file_name) if member else "etcd.yaml"


def describe_missing_manifests(host: HostFacts) -> str:
    """Return why a host that answered is no control plane."""
    return f"no etcd.yaml and no kube-apiserver.yaml in {host.setup.paths.manifests}"


def describe_slow_search(host: str, places: Iterable[str]) -> str:
    """Return that a moved or former manifest may be in these places."""
    where = printable(list_first_few(sorted(places)))
    return f"the search for manifests on {host} did not finish in {where}, perhaps because a mount hangs"


PUT_BACK_SCRIPT = 'test -d "$0" && mkdir -p "${3%/*}" && cp -a "$1" "$2" && sync -d "$2" && mv -T "$2" "$3"'
"""Copies to a hidden name first, because a kubelet would read half a file too. Requires the WAL: without it etcd may
start an empty cluster."""


def _warn_of_misplaced_manifest(draft: Draft, host: HostFacts) -> None:
    """Warn of a misplaced etcd.yaml, with the command that puts it back if that is safe."""
    misplaced = host.setup.config.moved_to
    place = f"{host.setup.paths.manifests}/etcd.yaml"
    text = f"{place} is missing; this plan has the values from {misplaced}"
    if host.data.lacks(host.setup.paths.data_dir):
        data_dir = host.setup.paths.data_dir
        text += f"; do not move that file back: without data in {data_dir}, etcd may start an empty cluster"
        text += "; `runbook triage` writes a plan that puts it back safely"
        draft.warn("manifests", text, host.setup.name)
        return
    draft.warn("manifests", f"{text}; move that file back first", host.setup.name)
    if not host.setup.lock_holder:  # a run that has locked the host knows where it moved the file
        wal = host.setup.paths.wal_dir or f"{host.setup.paths.data_dir}/member/wal"
        part = f"{host.setup.paths.manifests}/.etcd.yaml.part"
        draft.put_back_commands.append(ssh_command(host.node, "sh", "-c", PUT_BACK_SCRIPT, wal, misplaced, part, place))


def _guess_api_server(other: Node, node: Node) -> ApiServer:
    """Guess where a silent node's API server listens: as on the other node, but on its own address."""
    api_server = other.api_server
    address = host_of("".join(node.peer_urls[:1]))
    if not api_server.bind_address or is_loopback(api_server.bind_address):
        return api_server
    return replace(api_server, bind_address=address if parse_ip_address(address) else "")


def common_login(nodes: Sequence[Node]) -> Ssh:
    """Return the SSH settings that most nodes have."""
    logins = [node.ssh for node in nodes if not node.ssh.is_local] or [nodes[0].ssh.for_others()]
    return Counter(logins).most_common(1)[0][0]


def share_common_settings(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Move the settings that most hosts share to spec.ssh and spec.paths; assume them for nodes that did not answer."""
    answering = {host.setup.name: host for host in hosts if host.setup.member}
    answering_nodes = [node for node in draft.nodes if node.name in answering]
    draft.ssh = common_login(draft.nodes)
    draft.paths = Counter(node.paths for node in answering_nodes).most_common(1)[0][0]
    draft.nodes = [
        node
        if node.name in answering
        else replace(node, paths=draft.paths, api_server=_guess_api_server(answering_nodes[0], node))
        for node in draft.nodes
    ]
    for host in answering.values():
        _comment_on_paths(draft, host)


def _comment_on_paths(draft: Draft, host: HostFacts) -> None:
    setup = host.setup
    needs_static_pods = setup.runs_as.control_plane != SYSTEMD
    if needs_static_pods and not setup.kubelet_config:
        draft.note("manifests", "kubeadm's default, because the kubelet's config.yaml is not readable", setup.name)
    if not setup.has_etcd_manifest and not setup.unit:
        _warn_of_misplaced_manifest(draft, host)
    if not (setup.kubeconfig or setup.is_etcd_only):
        text = "no admin.conf was found that root can read, but the checks after the restore need one"
        draft.warn("kubeconfig", text, setup.name)
    directories = {"dataDir": setup.member.data_dir, "walDir": setup.member.wal_dir} if setup.member else {}
    for key, host_path in directories.items():
        if host_path is None:
            draft.warn(
                key, f"etcd's {key} is not on a hostPath volume: its data is lost with the container", setup.name
            )
    if host.data.lacks(setup.paths.data_dir):
        draft.warn("dataDir", f"{setup.paths.data_dir} does not exist: there is no old data to keep", setup.name)
