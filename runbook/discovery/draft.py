"""Combine the answers of all hosts into the content of the plan. Pure; every judgement is made here.

Dangers become warnings. Unknown values become notes at the keys concerned. Every guess is marked as one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from runbook.base.errors import NextStep
from runbook.base.text import listed, printable
from runbook.cluster import kubernetes
from runbook.cluster.address_edits import Change
from runbook.hosts.commands import ssh_command
from runbook.model.network_address import host_of, is_loopback, parse_ip_address
from runbook.model.plan import (
    ApiServer,
    FreshHosts,
    Move,
    Node,
    Paths,
    Plan,
    RunsAs,
    Ssh,
    StoreLocation,
    Worker,
    default_client_urls,
    merge_members_and_api_hosts,
)
from runbook.model.services import SYSTEMD
from runbook.planfile.locations import check_etcd_url
from runbook.planfile.locations import check_host as host_fault
from runbook.survey.facts import HostFacts
from runbook.survey.facts.snapshot import Source
from runbook.survey.moved_hosts import MovedHost
from runbook.view.preview.quoting import grouped

UNLISTED = "the running members do not list this member: it was removed, or they started a new cluster"


@dataclass
class StoredNodes:
    """The Nodes in etcd's data, by the place that has them, and why other places could not be read."""

    found: dict[str, tuple[kubernetes.KubeNode, ...]] = field(default_factory=dict)
    failures: list[str] = field(default_factory=list)


@dataclass
class Draft:
    """The content of the plan. ``said``: notes by key, with the hosts concerned; ``loud``: those that are warnings."""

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
    fresh: FreshHosts | None = None
    source: Source = field(default_factory=Source)
    bump: int = 1_000_000_000
    tools: dict[str, str] = field(default_factory=dict)
    upload: str = ""
    """The local directory with tools for the hosts; "" for none."""
    secrets: list[str] = field(default_factory=list)
    rbac: list[str] = field(default_factory=list)
    missing: list[str] = field(default_factory=list)
    """Addresses of members and API servers, certain or possible, that are on no given host."""
    lacks_living: bool = False
    """One of them is a member that runs."""
    restores: bool = True
    """False for a backup plan."""
    put_back: list[str] = field(default_factory=list)
    """The commands that move each misplaced etcd.yaml back to the kubelet's directory."""
    said: dict[str, dict[str, list[str]]] = field(default_factory=dict)
    loud: dict[tuple[str, str], None] = field(default_factory=dict)

    def plan(self) -> Plan:
        """Return its hosts as a plan has them once it is read: with known_hosts as an absolute path."""
        nodes = (
            replace(node, ssh=replace(node.ssh, known_hosts_file=node.ssh.known_hosts_file.expanduser()))
            for node in merge_members_and_api_hosts(self.nodes, self.api_hosts)
        )
        return Plan(self.name, tuple(nodes), workers=tuple(self.workers), runs_as=self.runs_as)

    def move(self, moved: Sequence[MovedHost]) -> None:
        """Give these hosts their new addresses."""
        for at, node in enumerate(self.nodes):
            for one in (one for one in moved if one.name == node.name):
                new = Change({one.old: one.new}).in_text
                peers, clients = (tuple(map(new, urls)) for urls in (node.peer_urls, node.client_urls))
                api = replace(node.api_server, bind_address=new(node.api_server.bind_address))
                self.nodes[at] = replace(node, peer_urls=peers, client_urls=clients, api_server=api)
                self.readdress.append(Move(one.name, one.old))

    def note(self, key: str, text: str, who: str = "") -> None:
        """Add a comment at that key, once. ``who``: the host concerned, if others may have the same comment."""
        names = self.said.setdefault(key, {}).setdefault(text, [])
        if who and who not in names:
            names.append(who)

    def warn(self, key: str, text: str, who: str = "") -> None:
        """Add a comment that is also a warning."""
        self.note(key, text, who)
        self.loud[key, text] = None

    def notes(self, key: str) -> list[str]:
        """Return the comments at that key, each with the hosts concerned."""
        return [self._about(key, text) for text in self.said.get(key, {})]

    @property
    def warnings(self) -> list[str]:
        """All warnings, in the order in which they were found."""
        return [self._about(key, text) for key, text in self.loud]

    def _about(self, key: str, text: str) -> str:
        who = self.said[key][text]
        return f"{listed(who)}: {text}" if who else text


@dataclass(frozen=True)
class Known:
    """A member or node that a host or a file names. ``living``: whether it answers now; None: unknown."""

    name: str
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...] = ()
    by: str = ""
    living: bool | None = None
    learner: bool = False


def run_command(draft: Draft, seen: Sequence[HostFacts], file: str) -> str:
    """Return the command that runs the plan, without the silent hosts if a run can continue without them."""
    spare = _spare(draft, seen)
    if not spare and {s.place.host for s in seen if s.silent} & {node.host for node in draft.nodes}:
        return NextStep(f"runbook run {file}", "only once most hosts answer; otherwise the preview says how to recover")
    return NextStep(f"runbook run {file}{_without(spare)}", f"if {listed(spare)} stays down" if spare else "")


def preview_command(draft: Draft, seen: Sequence[HostFacts], file: str) -> str:
    """Return the command that checks the plan, without the same hosts: a check of a dead host cannot pass."""
    return f"runbook preview --check {file}{_without(_spare(draft, seen))}"


def _spare(draft: Draft, seen: Sequence[HostFacts]) -> list[str]:
    """Return the nodes that did not answer, if they are a minority."""
    silent = {s.place.host for s in seen if s.silent}
    dead = [node.name for node in draft.nodes if node.host in silent]
    return dead if len(dead) <= (len(draft.nodes) - 1) // 2 else []


def _without(names: Sequence[str]) -> str:
    return "".join(f" --without {name}" for name in names)


def members_of(seen: Sequence[HostFacts], source: Source) -> list[Known]:
    """Return every known member once: from running members; else from etcd.yaml, dead members' data, the snapshot."""
    living = {e.member_id for s in seen for e in (*s.statuses, *s.roster.everyone)}
    by_id: dict[int, Known] = {}
    for s in seen:
        for m in s.roster.members:
            by = f"known from {s.setup.name}'s member list"
            by_id.setdefault(m.id, Known(m.name, m.peer_urls, m.client_urls, by, m.id in living, m.is_learner))
    found = list(by_id.values())
    own = [Known(s.setup.name, s.setup.peer_urls) for s in seen if s.setup.member]
    if found and all(_held(k, found) for k in own):
        return found
    for known in (*own, *_remembered(seen, source)):  # the lists may lack a member that started a new cluster alone
        if not _held(known, found):
            found.append(known)
    return found


def _remembered(seen: Sequence[HostFacts], source: Source) -> Iterator[Known]:
    """Yield members that files name. Each may have been removed since, or may have joined after the others."""
    for s in seen:
        for w in s.roster.written:
            yield Known(w.name, w.peer_urls, w.client_urls, f"known from the data of {s.setup.name}")
    for w in source.members:
        yield Known(w.name, w.peer_urls, w.client_urls, "known from the snapshot")
    for s in seen:
        file = etcd_file(s)
        for name, urls in s.setup.initial_cluster.items():
            yield Known(
                name, urls, (), f"known from {s.setup.name}'s {file}, as of the time when {s.setup.name} joined"
            )


def kube_nodes(seen: Sequence[HostFacts]) -> list[kubernetes.KubeNode]:
    """Return the nodes that the first answering API server knows."""
    return list(next((s.registered.nodes for s in seen if s.registered.nodes), ()))


def add_nodes(draft: Draft, seen: Sequence[HostFacts], resolved: Mapping[str, Iterable[str]]) -> None:
    """Add every member: first those of hosts that answered, then those of silent hosts, as far as the others know them.

    ``resolved``: the addresses of silent hosts, by host name.
    """
    for s in seen:
        if s.setup.member:
            urls = s.setup.client_urls or s.setup.peer_urls
            own = replace(s.node, name=s.setup.name, peer_urls=s.setup.peer_urls, client_urls=urls, paths=s.setup.paths)
            draft.nodes.append(replace(own, api_server=s.setup.api_server))
    members = members_of(seen, draft.source)
    silent = [s for s in seen if s.silent]
    left = [m for m in members if not _held(m, draft.nodes)]
    others = [m for m in _remembered(seen, draft.source) if not _held(m, [*draft.nodes, *members])]
    for s in list(silent):
        places = {s.name, s.place.host, *resolved.get(s.name, ())}
        match = next((m for m in [*left, *others] if m.name and places & _places(m, seen)), None)
        worker = next((n for n in kube_nodes(seen) if places & {n.name, *n.addresses} and not n.control_plane), None)
        if match:
            _absent(draft, s, match, "" if match in left else f"; {UNLISTED}")
            left = [m for m in left if m is not match]
            silent.remove(s)
        elif worker:
            draft.warn("workers", f"--host {s.name}, the worker {worker.name}, did not answer: {s.silent}")
            silent.remove(s)
    if len(silent) == 1 and len(left) == 1 and _may_be(silent[0], left[0], resolved):
        guess = f"; runbook assumes that this host is {left[0].name}, because no other is left: please check"
        _absent(draft, silent[0], left[0], guess)
        silent, left = [], []
    for s in silent:
        why = f"--host {s.name} is not in this plan: {s.silent}; no other host knows which member runs there"
        draft.warn("nodes", f"{why}. Start the host and run init again, or add it to spec.nodes")
    for m in left:
        _stranger(draft, m)
    names = {plan_node.name for plan_node in draft.nodes}
    hosts = {host_of(u) for plan_node in draft.nodes for u in plan_node.peer_urls} | {
        plan_node.host for plan_node in draft.nodes
    }
    hosts |= {name for s in seen if s.setup.unit for name in s.called}
    missing = {m.name for m in left}
    for node in kube_nodes(seen):
        if node.control_plane and not {node.name, *node.addresses} & (names | hosts | missing):
            ready = "Ready" if node.ready else f"not Ready ({node.why})"
            who = f"control-plane node {node.name} ({listed(node.addresses)}), {ready}"
            draft.warn("nodes", f"{who}, is not given with --host: run init again with that node too")
    # Use the plan's names: a learner that has not started yet has no name in the cluster.
    learners = [plan_node.name for m in members if m.learner for plan_node in draft.nodes if _held(m, [plan_node])]
    if learners:
        draft.warn("nodes", f"learners become voting members in a restore: {listed(learners)}")


def _places(member: Known, seen: Sequence[HostFacts]) -> set[str]:
    """Return a member's possible addresses: the hosts of its URLs, and the API's names and addresses of that node."""
    hosts = {host_of(u) for u in (*member.peer_urls, *member.client_urls)}
    nodes = (n for n in kube_nodes(seen) if n.name == member.name or hosts & set(n.addresses))
    return {member.name, *hosts, *(place for n in nodes for place in (n.name, *n.addresses))} - {""}


def _held(member: Known, nodes: Iterable[Node | Known]) -> bool:
    return any(n.name == member.name or set(n.peer_urls) & set(member.peer_urls) for n in nodes)


def _may_be(s: HostFacts, member: Known, resolved: Mapping[str, Iterable[str]]) -> bool:
    """Whether a silent host may be the only member left. A name that does not resolve is more likely a typo."""
    return bool(member.name and not member.living and tuple(resolved.get(s.name, ())))


def _absent(draft: Draft, s: HostFacts, member: Known, but: str) -> None:
    """Add a silent host, based on the others' information about it."""
    good = all(not check_etcd_url(u) for u in member.peer_urls)
    client = member.client_urls or (default_client_urls(member.peer_urls) if good else ())
    draft.nodes.append(replace(s.node, name=member.name, peer_urls=member.peer_urls, client_urls=client))
    lives = ", although its etcd answers" if member.living else ""
    draft.warn(f"node {member.name}", f"{member.name} ({s.name}) did not answer{lives}: {s.silent}{but}")
    draft.note(
        f"node {member.name}",
        f"name and URLs: {member.by}; paths and ports: assumed to be the same as on the other hosts",
    )


def _stranger(draft: Draft, m: Known) -> None:
    """Warn of a member on no given host: if it runs, there would be a second cluster next to the restored one."""
    who = f"member {m.name or '(never started)'} at {listed(m.peer_urls)}"
    place = next((host_of(u) for u in m.peer_urls), "") or "HOST"
    add = f"run init again with --host {place} too"
    draft.missing.append(place)
    draft.lacks_living |= bool(m.living)
    if m.living and not draft.restores:
        text = f"{who} is running, but not given with --host; backups would stop while the given hosts are down: {add}"
    elif m.living:
        text = (
            f"DANGER: {who} is running, but not given with --host; a restore without it would leave two clusters: {add}"
        )
    elif m.living is False:
        text = f"{who} does not answer, and is not given with --host: {add}, or make sure that it never starts again"
    else:
        text = f"{who} is not given with --host ({m.by}): {add}, unless it was removed or is gone for good"
    draft.warn("nodes", text)


def add_workers(
    draft: Draft,
    seen: Sequence[HostFacts],
    given: Sequence[HostFacts],
    known: Mapping[str, bool],
    stored: StoredNodes,
) -> None:
    """Add nodes without the control-plane role, by address; ``given`` are workers on the command line.

    ``known``: whether known_hosts has a key for a name or an address.
    """
    for s in given:
        draft.workers.append(Worker(s.place.host, s.place.ssh))
        draft.warn(
            "workers",
            f"--host {s.name} is not a control plane ({no_control_plane(s)}), so this plan lists it as a worker",
        )
    lists = [("", s.registered.nodes) for s in seen] + [
        (f"; known from {at}", one) for at, one in reversed(stored.found.items())
    ]
    nodes: dict[str, tuple[kubernetes.KubeNode, str]] = {}
    for by, found in lists:  # the newest first; a control plane that registers again has lost its label
        nodes |= {node.name: (node, by) for node in found if node.name not in nodes or node.control_plane}
    if not nodes:
        reasons = grouped((s.setup.name or s.name, s.registered.said) for s in seen if s.registered.said)
        why = "; ".join(f"{listed(names)}: {reason}" for names, reason in reasons) or "no host could ask one"
        draft.note("workers", f"unknown: no API server answered ({why})")
        draft.note("workers", "the restore works without workers; add them to remove their phantom pods sooner")
    if stored.failures and not any(node.control_plane for node, _ in nodes.values()):
        why = "; ".join(map(printable, stored.failures))
        draft.warn("workers", f"the workers could not be read from the data ({why}): add them to spec.workers")
    mine = {plan_node.name for plan_node in draft.nodes} | {plan_node.host for plan_node in draft.nodes}
    mine |= {host_of(u) for plan_node in draft.nodes for u in plan_node.peer_urls} | {s.hostname for s in given}
    mine |= {s.place.host for s in given} | {
        place for plan_node in draft.api_hosts for place in (plan_node.name, plan_node.host)
    }
    for node, by in nodes.values():
        if not node.control_plane and not {node.name, *node.addresses} & mine:
            mine |= {node.internal} - {""}  # a machine may have had another name in older data
            places = [*([] if host_fault(node.internal) else [node.internal]), node.name]
            host = next((p for p in places if known.get(p)), places[0])
            strange = "" if known.get(host) else "; add its SSH host key to known_hosts"
            draft.workers.append(Worker(host, draft.ssh))
            draft.note(f"worker {host}", f"{node.name}, {node.internal or 'no InternalIP'}{by}{strange}")


def etcd_file(host: HostFacts) -> str:
    """Return the name of etcd's unit or manifest."""
    member = host.setup.member
    return (member.unit or member.file_name) if member else "etcd.yaml"


def no_control_plane(s: HostFacts) -> str:
    """Return why a host that answered is no control plane."""
    return f"no etcd.yaml and no kube-apiserver.yaml in {s.setup.paths.manifests}"


PUT_BACK = 'test -d "$0" && mkdir -p "${3%/*}" && cp -a "$1" "$2" && sync -d "$2" && mv -T "$2" "$3"'
"""Copies to a hidden name first, because a kubelet would read half a file too. Requires the WAL: without it etcd may
start an empty cluster."""


def _put_aside(draft: Draft, s: HostFacts) -> None:
    """Warn of a misplaced etcd.yaml, with the command that puts it back if that is safe."""
    stray, place = s.setup.config.moved_to, f"{s.setup.paths.manifests}/etcd.yaml"
    text = f"{place} is missing; this plan has the values from {stray}"
    if s.data.lacks(s.setup.paths.data_dir):
        text += (
            f"; do not move that file back: without data in {s.setup.paths.data_dir}, etcd may start an empty cluster"
        )
        text += "; `runbook triage` writes a plan that puts it back safely"
        draft.warn("manifests", text, s.setup.name)
        return
    draft.warn("manifests", f"{text}; move that file back first", s.setup.name)
    if not s.setup.holder:  # a run that has locked the host knows where it moved the file
        wal = s.setup.paths.wal_dir or f"{s.setup.paths.data_dir}/member/wal"
        part = f"{s.setup.paths.manifests}/.etcd.yaml.part"
        draft.put_back.append(ssh_command(s.node, "sh", "-c", PUT_BACK, wal, stray, part, place))


def _api_like(other: Node, node: Node) -> ApiServer:
    """Guess where a silent node's API server listens: as on the other node, but on its own address."""
    at, own = other.api_server, host_of("".join(node.peer_urls[:1]))
    if not at.bind_address or is_loopback(at.bind_address):
        return at
    return replace(at, bind_address=own if parse_ip_address(own) else "")


def common_login(nodes: Sequence[Node]) -> Ssh:
    """Return the SSH settings that most nodes have."""
    logins = [node.ssh for node in nodes if not node.ssh.is_local] or [nodes[0].ssh.for_others()]
    return Counter(logins).most_common(1)[0][0]


def common(draft: Draft, seen: Sequence[HostFacts]) -> None:
    """Move the settings that most hosts share to spec.ssh and spec.paths; assume them for nodes that did not answer."""
    heard = {s.setup.name: s for s in seen if s.setup.member}
    draft.ssh = common_login(draft.nodes)
    draft.paths = Counter(node.paths for node in draft.nodes if node.name in heard).most_common(1)[0][0]
    like = next(node for node in draft.nodes if node.name in heard)
    draft.nodes = [
        node if node.name in heard else replace(node, paths=draft.paths, api_server=_api_like(like, node))
        for node in draft.nodes
    ]
    for s in heard.values():
        if s.setup.runs_as.control_plane == SYSTEMD:
            pass  # the host needs no static pods
        elif not s.setup.kubelet_config:
            draft.note(
                "manifests", "kubeadm's default, because the kubelet's config.yaml is not readable", s.setup.name
            )
        if not s.setup.has_etcd_manifest and not s.setup.unit:
            _put_aside(draft, s)
        if not (s.setup.kubeconfig or s.setup.etcd_only):
            draft.warn(
                "kubeconfig",
                "no admin.conf was found that root can read, but the checks after the restore need one",
                s.setup.name,
            )
        for key, inside in (
            ("dataDir", s.setup.member.data_dir if s.setup.member else ""),
            ("walDir", s.setup.member.wal_dir if s.setup.member else ""),
        ):
            if inside is None:
                text = f"etcd's {key} is not on a hostPath volume: its data is lost with the container"
                draft.warn(key, text, s.setup.name)
        if s.data.lacks(s.setup.paths.data_dir):
            draft.warn(
                "dataDir", f"{s.setup.paths.data_dir} does not exist: there is no old data to keep", s.setup.name
            )
