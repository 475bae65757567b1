"""Render the draft as a plan: every key, with the findings about it as comments. Pure."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import Any

from runbook.base.text import size
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.facts.requests import NO_TOOL
from runbook.plan.durations import format_duration, parse_duration
from runbook.plan.file.schema import RESTORE, editor_comments
from runbook.plan.file.value_formats import check_line
from runbook.plan.file.writer import Commented, format_document, one_line
from runbook.plan.plan import ApiServer, Cluster, FreshHosts, NewerCopy, Node, Ssh, StoreLocation, Worker
from runbook.plan.plan_keys import values_by_key
from runbook.plan.snapshot_url import is_store_reference
from runbook.plan.time_limit import DEFAULT_COMMAND_TIMEOUT, setting_of
from runbook.triage.plan_writing.draft import Draft, preview_command, run_command
from runbook.triage.plan_writing.settings import etcd_version

_MAX_COPIES = 99
"""As in the schema."""
_OWN_LOGINS = "if no user or key is set here, each person's own SSH configuration applies, and the default user is root"
PLACEHOLDER = "name-the-snapshot-here.db"
"""Placeholder for a missing snapshot: ``validate`` accepts it, ``run`` reports that the file does not exist."""


def render(draft: Draft, surveyed: Sequence[HostFacts], version: str, written_at: datetime, file_name: str) -> str:
    """Return the plan's text. ``version`` is the program's, ``file_name`` the name that the file will have."""
    notes = draft.notes
    endpoints = (host.kubeadm.get("controlPlaneEndpoint", "") for host in surveyed)
    clients = [
        f"clients reach the API at {endpoint}, which does not answer during the outage"
        for endpoint in endpoints
        if endpoint
    ]
    spec: dict[str, Any] = {
        "snapshot": _render_snapshot(draft.source, draft.store, surveyed, notes("snapshot")),
        "cluster": _render_cluster(draft),
        **render_hosts(draft, surveyed),
        "restore": {
            "owner": Commented(draft.owner, notes("owner")),
            **({"startKubelet": True} if draft.start_kubelet else {}),
            **({"readdress": [_render_settings(move) for move in draft.readdress]} if draft.readdress else {}),
            **({"freshHosts": _render_fresh_hosts(draft, draft.fresh_hosts)} if draft.fresh_hosts else {}),
        },
        "timeouts": {
            "stop": "120s",
            "quorum": "120s",
            "apiServer": "180s",
            "nodesReady": "300s",
            "command": "60s",
            "restore": "30m",
        },
        "verify": {
            "nodesReady": True,
            "pods": True,
            "secrets": Commented(draft.secrets, notes("secrets")),
            "rbac": Commented(draft.rbac, notes("rbac")),
            "checks": Commented([], clients[:1], "custom checks: {name: …, on: local, run: shell text, within: 60s}"),
        },
    }
    for key, kept in draft.kept.items():
        if kept:
            spec[key] = spec[key] | kept if key in spec else kept
    spec["timeouts"] |= render_timeouts(draft).get("timeouts", {})
    return format_document(
        {
            "apiVersion": Commented("runbook/v1", [*_header_comments(draft, surveyed, version, written_at, file_name)]),
            "kind": "EtcdRestore",
            "metadata": {"name": Commented(draft.name, notes("name")), **draft.kept_metadata},
            "spec": spec,
        }
    )


def _render_cluster(draft: Draft) -> dict[str, Any]:
    """Return the plan's ``cluster`` section. The default bump is left out, because a number in a plan never grows."""
    token = Commented(draft.token, draft.notes("token"), "the run's id, so that old and new members never mix")
    if draft.bump == Cluster.bump_revision:
        grows = "without bumpRevision, the bump is a billion, or as many billions as the cluster needs"
        clock = "if no host can tell the run the cluster's last revision, the bump comes from the clock"
        return {"token": token, "markCompacted": Commented(True, [grows, clock, *draft.notes("bump")])}
    return {"token": token, "bumpRevision": Commented(draft.bump, draft.notes("bump")), "markCompacted": True}


def render_hosts(draft: Draft, surveyed: Sequence[HostFacts]) -> dict[str, Any]:
    """Return the keys of ``spec`` that describe the hosts."""
    return {
        "nodes": render_nodes(draft, surveyed),
        "workers": Commented(
            render_workers(draft),
            draft.notes("workers"),
            "their kubelets are restarted after the restore" if draft.workers else "",
        ),
        "ssh": Commented(render_ssh(draft), [_OWN_LOGINS]) if draft.is_shared else render_ssh(draft),
        "etcd": render_etcd(draft),
        "controlPlane": render_control_plane(draft, surveyed),
        "tools": render_tools(draft),
        "paths": render_paths(draft),
    }


def _render_fresh_hosts(draft: Draft, fresh_hosts: FreshHosts) -> dict[str, Any]:
    new_manifests = Commented(list(fresh_hosts.new_manifests), draft.notes("new manifests"))
    entries = [
        {key: value for key, value in values_by_key(entry).items() if value}
        for entry in fresh_hosts.from_mirror_pods or ()
    ]
    mirrored = Commented(entries, draft.notes("mirror pods"))
    return {
        "endpoint": Commented(fresh_hosts.endpoint, draft.notes("endpoint")),
        "oldEndpoint": fresh_hosts.old_endpoint,
        "oldServers": list(fresh_hosts.old_servers),
        "removeNodes": Commented(
            list(fresh_hosts.remove_nodes), behind="the lost control planes; their labels are not copied"
        ),
        "taint": Commented(fresh_hosts.taint, behind="as the old control planes had it"),
        **({"newManifests": new_manifests} if fresh_hosts.new_manifests else {}),
        **({"fromMirrorPods": mirrored} if fresh_hosts.from_mirror_pods is not None else {}),
        "files": Commented(list(fresh_hosts.files), draft.notes("files"), behind="from the bundle"),
    }


def render_nodes(draft: Draft, surveyed: Sequence[HostFacts]) -> Commented:
    """Return ``spec.nodes``."""
    return Commented([_render_node(draft, node, surveyed) for node in draft.nodes], draft.notes("nodes"))


def render_workers(draft: Draft) -> list[Commented]:
    """Return ``spec.workers``."""
    return [_render_worker(draft, worker) for worker in draft.workers]


def render_etcd(draft: Draft) -> Commented:
    """Return ``spec.etcd``."""
    unit = draft.runs_as.etcd_unit
    return Commented({"runsAs": draft.runs_as.etcd, **({"unit": unit} if unit else {})}, draft.notes("etcd"))


def render_control_plane(draft: Draft, surveyed: Sequence[HostFacts]) -> dict[str, Any]:
    """Return ``spec.controlPlane``."""
    hosts = [_render_node(draft, node, surveyed) for node in draft.api_hosts]
    api_hosts = {"hosts": Commented(hosts, draft.notes("api hosts"))} if hosts else {}
    return {"runsAs": draft.runs_as.control_plane, **api_hosts}


def render_timeouts(draft: Draft) -> dict[str, Any]:
    """Return ``spec.timeouts`` under its key, or nothing. ``--command-timeout`` wins over the original plan."""
    timeouts = dict(draft.kept.get("timeouts", {}))
    limit = draft.ssh.command_timeout
    kept_limit = parse_duration(timeouts["command"]) if "command" in timeouts else DEFAULT_COMMAND_TIMEOUT
    if setting_of(limit) and limit != kept_limit:
        timeouts["command"] = format_duration(limit)
    return {"timeouts": timeouts} if timeouts else {}


def render_ssh(draft: Draft) -> dict[str, Any]:
    """Return ``spec.ssh``."""
    identity = _render_value(draft.ssh.identity_file)
    settings = {
        **({} if _leaves_user_open(draft) else {"user": draft.ssh.user}),
        "port": draft.ssh.port,
        "identityFile": Commented(identity, behind="" if identity else "empty: the SSH agent and ~/.ssh/config"),
        "knownHostsFile": str(draft.ssh.known_hosts_file),
        "jump": draft.ssh.jump or "",
        "sudo": Commented(draft.ssh.sudo, behind="auto: only if the user is not root"),
        "connectTimeout": format_duration(draft.ssh.connect_timeout),
        **({"transport": draft.ssh.transport} if draft.ssh.transport != "auto" else {}),
    }
    left_out = ("identityFile", "knownHostsFile") if draft.is_shared else ()
    return {key: value for key, value in settings.items() if key not in left_out}


def _leaves_user_open(draft: Draft) -> bool:
    """Return True if a login names no user, so that each responder's SSH configuration decides."""
    hosts: list[Node | Worker] = [*draft.nodes, *draft.api_hosts, *draft.workers]
    return any(host.ssh.user_is_default for host in hosts)


def _render_own_login(draft: Draft, ssh: Ssh) -> dict[str, Any]:
    """Return what a host's login adds to ``spec.ssh``."""
    overrides = _differing_settings(ssh, draft.ssh)
    if ssh.user_is_default:
        overrides.pop("user", None)
    elif _leaves_user_open(draft):
        overrides["user"] = ssh.user
    return overrides


def render_tools(draft: Draft) -> Commented:
    """Return ``spec.tools``."""
    why = "directory on your machine with etcdctl, etcdutl or crictl, if needed"
    return Commented(
        {
            **{tool: draft.tools.get(tool, tool) for tool in ("etcdctl", "etcdutl")},
            **({"etcd": draft.tools["etcd"]} if "etcd" in draft.tools else {}),
            "upload": Commented(draft.upload, draft.notes("upload"), why),
        },
        draft.notes("tools"),
    )


def render_paths(draft: Draft) -> dict[str, Any]:
    """Return ``spec.paths``."""
    return {key: Commented(value, draft.notes(key)) for key, value in _render_settings(draft.paths).items()}


def origin_comments(
    kind: str, purpose: str, surveyed: Sequence[HostFacts], version: str, written_at: datetime
) -> Iterator[str]:
    """Yield the first comments of a plan: its schema for editors, what it does, and the hosts that it is made from."""
    yield from editor_comments(kind)
    yield f"{purpose}. Written by `runbook init` {version}, {written_at:%Y-%m-%d %H:%M} UTC, from these hosts:"
    for host in surveyed:
        yield f"- {host.place.ssh.user}@{host.name}: {_describe_host(host)}"
    yield "All values are from these hosts, unless a comment says otherwise. Review them, then:"


def _header_comments(
    draft: Draft, surveyed: Sequence[HostFacts], version: str, written_at: datetime, file_name: str
) -> Iterator[str]:
    yield from origin_comments(RESTORE, "Restores etcd", surveyed, version, written_at)
    yield from (
        "",
        f"  {preview_command(draft, surveyed, file_name)}",
        f"  {run_command(draft, surveyed, file_name)}",
        "",
    )
    if draft.origin_file:
        yield f"Its name, custom steps, checks and webhooks are those of {draft.origin_file}."
    yield from (f"WARNING: {text}" for text in draft.warnings)


def _describe_host(host: HostFacts) -> str:
    """Describe one host in a line."""
    if host.why_silent:
        return f"did not answer: {host.why_silent}"
    api = "API server answers" if host.registered.nodes else f"API server does not answer ({host.registered.error})"
    api += f", Kubernetes {host.setup.api.version if host.setup.api and host.setup.api.version else 'unknown'}"
    if not host.setup.member:
        return api if host.is_api_only else "no control plane"
    tag = host.setup.member.version or "no tag"
    error = host.member.said if host.member else "the host stopped answering"
    outcome = "could not be asked" if error == NO_TOOL else "does not answer"
    etcd = f"etcd {etcd_version(host)} answers" if host.statuses else f"etcd {outcome} ({error})"
    description = f"{host.setup.name}; {etcd}, {host.setup.member.unit or f'image {tag}'}"
    return description if host.setup.is_etcd_only else f"{description}; {api}"


def store_settings(store: StoreLocation | None) -> dict[str, str]:
    """Return a store's endpoint, region and addressing, where they are set."""
    known = {"endpoint": store.endpoint, "region": store.region} if store else {}
    if store and store.addressing == "host":
        known["addressing"] = store.addressing
    return {key: value for key, value in known.items() if value}


def _render_snapshot(
    source: SnapshotCandidate, store: StoreLocation | None, surveyed: Sequence[HostFacts], notes: Sequence[str]
) -> dict[str, Any]:
    above = list(source.hints)
    if not source.url:
        above = [
            "REPLACE this name: no --snapshot was given. Use file:///path or a path relative to this file (on your "
            "machine), host://NODE/path (on that node's disk), or a store's URL",
            *above,
            *_describe_backups(surveyed),
        ]
    unknown = (
        "from the snapshot's metadata file"
        if is_store_reference(source.url) and not source.unread
        else "computed when the file is first read"
    )
    raw = ["the file has no checksum at its end; set true only for a raw copy of member/snap/db"] if source.raw else []
    return {
        "from": Commented(source.url or PLACEHOLDER, [*above, *notes]),
        "sha256": Commented(source.sha256, behind="" if source.sha256 else unknown),
        "allowMissingTrailer": Commented(source.is_database, raw),
        **({"store": store_settings(store)} if store_settings(store) else {}),
        **({"newerCopies": _render_newer_copies(source.newer_copies)} if source.newer_copies else {}),
        **({"olderCopies": _render_newer_copies(source.older_copies)} if source.older_copies else {}),
    }


def _describe_backups(surveyed: Sequence[HostFacts]) -> Iterator[str]:
    for host in surveyed:
        if not host.setup.name:
            continue
        for backup in host.backups.backups()[:3]:
            written = datetime.fromtimestamp(backup.modified_at, UTC)
            yield f"seen: host://{host.label}{backup.path}, {size(backup.size)}, {written:%Y-%m-%d %H:%M} UTC"


def _render_newer_copies(copies: Sequence[NewerCopy]) -> Commented:
    """Return the plan's list of the copies that have writes which this restore loses.

    Long names and long lists are shortened, so that they cannot make the plan invalid.
    """
    entries = []
    for copy in copies[:_MAX_COPIES]:
        place = one_line(copy.source)
        if check_line(place):
            place = f"{place[:200]}…{place[-200:]}"
        known = {
            "source": place,
            "revision": copy.revision,
            "lastWrite": copy.last_write,
            "otherCluster": copy.other_cluster,
        }
        entries.append({key: value for key, value in known.items() if value})
    more = f", as do {len(copies) - len(entries)} more" if len(copies) > len(entries) else ""
    return Commented(entries, [f"these copies have writes that this restore loses{more}"])


def _render_node(draft: Draft, node: Node, surveyed: Sequence[HostFacts]) -> Commented:
    overrides = {"ssh": _render_own_login(draft, node.ssh), "paths": _differing_settings(node.paths, draft.paths)}
    overrides["apiServer"] = _differing_settings(node.api_server, ApiServer())
    host = next((host for host in surveyed if _is_host_of(host, node)), None)
    value = {
        "name": node.name,
        "host": node.host,
        **({"peerURLs": node.peer_urls, "clientURLs": node.client_urls} if node not in draft.api_hosts else {}),
        **{key: settings for key, settings in overrides.items() if settings},
    }
    return Commented(value, [*draft.notes(f"node {node.name}"), *_describe_api_flags(host)])


def _is_host_of(host: HostFacts, node: Node) -> bool:
    return node.name in (host.name, host.setup.name) or (host.is_api_only and host.place.host == node.host)


def _describe_api_flags(host: HostFacts | None) -> Iterator[str]:
    """Yield the API server's flags that matter to a restore."""
    for flag in ("etcd-servers", "encryption-provider-config"):
        value = host.setup.api.flag(flag) if host and host.setup.api else ""
        if value and (flag != "etcd-servers" or value not in ("https://127.0.0.1:2379", "https://[::1]:2379")):
            yield f"kube-apiserver --{flag}={value}"


def _render_worker(draft: Draft, worker: Worker) -> Commented:
    overrides = _render_own_login(draft, worker.ssh)
    return Commented(
        {"host": worker.host, "ssh": overrides} if overrides else worker.host, draft.notes(f"worker {worker.host}")
    )


def _render_settings(value: Any) -> dict[str, Any]:
    """Return a settings object with the keys of a plan."""
    return {key: _render_value(setting) for key, setting in values_by_key(value).items()}


def _render_value(value: Any) -> Any:
    if isinstance(value, float):
        return format_duration(value)
    return value if isinstance(value, int) else str(value or "")


def _differing_settings(value: Any, usual: Any) -> dict[str, Any]:
    """Return the settings that differ from the common ones."""
    common = _render_settings(usual)
    return {key: setting for key, setting in _render_settings(value).items() if setting != common[key]}
