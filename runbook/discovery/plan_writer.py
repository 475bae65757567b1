"""Render the draft as a plan: every key, with the findings about it as comments. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import Any

from runbook.base.text import size
from runbook.discovery.draft import Draft, preview_command, run_command
from runbook.discovery.settings import etcd_version
from runbook.model.durations import format_duration
from runbook.model.plan import ApiServer, Cluster, FreshHosts, NewerCopy, Node, StoreLocation, Worker
from runbook.model.plan_keys import values_by_key
from runbook.model.snapshot_url import is_store_reference
from runbook.planfile.formats import check_line
from runbook.planfile.schema import RESTORE, editor_comments
from runbook.planfile.writer import Commented, format_document, one_line
from runbook.survey.facts import HostFacts
from runbook.survey.facts.snapshot import Source
from runbook.survey.requests import NO_TOOL

_MOST_COPIES = 99
"""As in the schema."""
PLACEHOLDER = "name-the-snapshot-here.db"
"""Placeholder for a missing snapshot: ``validate`` accepts it, ``run`` reports that the file does not exist."""


def render(draft: Draft, seen: Sequence[HostFacts], version: str, at: datetime, again: str) -> str:
    """Return the plan's text. ``version`` is the program's, ``again`` the name that the file will have."""
    notes = draft.notes
    endpoints = (s.kubeadm.get("controlPlaneEndpoint", "") for s in seen)
    clients = [f"clients reach the API at {e}, which does not answer during the outage" for e in endpoints if e]
    spec = {
        "snapshot": _snapshot(draft.source, draft.store, seen, notes("snapshot")),
        "cluster": _cluster(draft),
        **hosts(draft, seen),
        "restore": {
            "owner": Commented(draft.owner, notes("owner")),
            **({"startKubelet": True} if draft.start_kubelet else {}),
            **({"readdress": [_settings(one) for one in draft.readdress]} if draft.readdress else {}),
            **({"freshHosts": _fresh_hosts(draft, draft.fresh)} if draft.fresh else {}),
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
            "checks": Commented([], clients[:1], "your own: {name: …, on: local, run: shell text, within: 60s}"),
        },
    }
    return format_document(
        {
            "apiVersion": Commented("runbook/v1", [*_head(draft, seen, version, at, again)]),
            "kind": "EtcdRestore",
            "metadata": {"name": Commented(draft.name, notes("name"))},
            "spec": spec,
        }
    )


def _cluster(draft: Draft) -> dict[str, Any]:
    """The default bump is left out, because a number in a plan never grows."""
    token = Commented("$RUN", behind="the run's id, so that old and new members never mix")
    if draft.bump == Cluster.bump_revision:
        grows = "without bumpRevision, the bump is a billion, or as many billions as the cluster needs"
        return {"token": token, "markCompacted": Commented(True, [grows, *draft.notes("bump")])}
    return {"token": token, "bumpRevision": Commented(draft.bump, draft.notes("bump")), "markCompacted": True}


def hosts(draft: Draft, seen: Sequence[HostFacts]) -> dict[str, Any]:
    """Return the keys of ``spec`` that describe the hosts."""
    return {
        "nodes": nodes(draft, seen),
        "workers": Commented(
            workers(draft),
            draft.notes("workers"),
            "their kubelets are restarted after the restore" if draft.workers else "",
        ),
        "ssh": ssh(draft),
        "etcd": etcd(draft),
        "controlPlane": control_plane(draft, seen),
        "tools": tools(draft),
        "paths": paths(draft),
    }


def _fresh_hosts(draft: Draft, how: FreshHosts) -> dict[str, Any]:
    return {
        "endpoint": Commented(how.endpoint, draft.notes("endpoint")),
        "oldEndpoint": how.old_endpoint,
        "oldServers": list(how.old_servers),
        "removeNodes": Commented(list(how.remove_nodes), behind="the lost control planes; their labels are not copied"),
        "taint": Commented(how.taint, behind="as the old control planes had it"),
        "files": Commented(list(how.files), draft.notes("files"), behind="from the bundle"),
    }


def nodes(draft: Draft, seen: Sequence[HostFacts]) -> Commented:
    """Return ``spec.nodes``."""
    return Commented([_node(draft, node, seen) for node in draft.nodes], draft.notes("nodes"))


def workers(draft: Draft) -> list[Commented]:
    """Return ``spec.workers``."""
    return [_worker(draft, worker) for worker in draft.workers]


def etcd(draft: Draft) -> Commented:
    """Return ``spec.etcd``."""
    unit = draft.runs_as.etcd_unit
    return Commented({"runsAs": draft.runs_as.etcd, **({"unit": unit} if unit else {})}, draft.notes("etcd"))


def control_plane(draft: Draft, seen: Sequence[HostFacts]) -> dict[str, Any]:
    """Return ``spec.controlPlane``."""
    hosts = [_node(draft, node, seen) for node in draft.api_hosts]
    apart = {"hosts": Commented(hosts, draft.notes("api hosts"))} if hosts else {}
    return {"runsAs": draft.runs_as.control_plane, **apart}


def ssh(draft: Draft) -> dict[str, Any]:
    """Return ``spec.ssh``."""
    identity = _plain(draft.ssh.identity_file)
    return {
        "user": draft.ssh.user,
        "port": draft.ssh.port,
        "identityFile": Commented(identity, behind="" if identity else "empty: the SSH agent and ~/.ssh/config"),
        "knownHostsFile": str(draft.ssh.known_hosts_file),
        "jump": draft.ssh.jump or "",
        "sudo": Commented("auto", behind="auto: only if the user is not root"),
        "connectTimeout": format_duration(draft.ssh.connect_timeout),
        **({"transport": draft.ssh.transport} if draft.ssh.transport != "auto" else {}),
    }


def tools(draft: Draft) -> Commented:
    """Return ``spec.tools``."""
    why = "directory on your machine with etcdctl, etcdutl or crictl, if needed"
    return Commented(
        {
            **{tool: draft.tools.get(tool, tool) for tool in ("etcdctl", "etcdutl")},
            "upload": Commented(draft.upload, draft.notes("upload"), why),
        },
        draft.notes("tools"),
    )


def paths(draft: Draft) -> dict[str, Any]:
    """Return ``spec.paths``."""
    return {key: Commented(value, draft.notes(key)) for key, value in _settings(draft.paths).items()}


def origin(kind: str, does: str, seen: Sequence[HostFacts], version: str, at: datetime) -> Iterator[str]:
    """Yield the first comments of a plan: its schema for editors, what it does, and the hosts that it is made from."""
    yield from editor_comments(kind)
    yield f"{does}. Written by `runbook init` {version}, {at:%Y-%m-%d %H:%M} UTC, from these hosts:"
    for s in seen:
        yield f"- {s.place.ssh.user}@{s.name}: {_said(s)}"
    yield "All values are from these hosts, unless a comment says otherwise. Review them, then:"


def _head(draft: Draft, seen: Sequence[HostFacts], version: str, at: datetime, again: str) -> Iterator[str]:
    yield from origin(RESTORE, "Restores etcd", seen, version, at)
    yield from ("", f"  {preview_command(draft, seen, again)}", f"  {run_command(draft, seen, again)}", "")
    yield from (f"WARNING: {text}" for text in draft.warnings)


def _said(s: HostFacts) -> str:
    """Describe one host in a line."""
    if s.silent:
        return f"did not answer: {s.silent}"
    api = "API server answers" if s.registered.nodes else f"API server does not answer ({s.registered.said})"
    api += f", Kubernetes {s.setup.api.version if s.setup.api and s.setup.api.version else 'unknown'}"
    if not s.setup.member:
        return api if s.api_only else "no control plane"
    tag = s.setup.member.version or "no tag"
    said = s.member.said if s.member else "the host stopped answering"
    how = "could not be asked" if said == NO_TOOL else "does not answer"
    etcd = f"etcd {etcd_version(s)} answers" if s.statuses else f"etcd {how} ({said})"
    description = f"{s.setup.name}; {etcd}, {s.setup.member.unit or f'image {tag}'}"
    return description if s.setup.etcd_only else f"{description}; {api}"


def reaching(store: StoreLocation | None) -> dict[str, str]:
    """Return a store's endpoint and region, where they are set."""
    known = {"endpoint": store.endpoint, "region": store.region} if store else {}
    return {key: value for key, value in known.items() if value}


def _snapshot(
    source: Source, store: StoreLocation | None, seen: Sequence[HostFacts], notes: Sequence[str]
) -> dict[str, Any]:
    above = list(source.hints)
    if not source.url:
        above = [
            "REPLACE this name: no --snapshot was given. Use file:///path or a path relative to this file (on your "
            "machine), host://NODE/path (on that node's disk), or a store's URL",
            *above,
            *_describe_backups(seen),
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
        **({"store": reaching(store)} if reaching(store) else {}),
        **({"newerCopies": _newer_copies(source.newer_copies)} if source.newer_copies else {}),
    }


def _describe_backups(seen: Sequence[HostFacts]) -> Iterator[str]:
    for host in seen:
        if not host.setup.name:
            continue
        for backup in host.backups.backups()[:3]:
            written = datetime.fromtimestamp(backup.at, UTC)
            yield f"seen: host://{host.label}{backup.path}, {size(backup.size)}, {written:%Y-%m-%d %H:%M} UTC"


def _newer_copies(copies: Sequence[NewerCopy]) -> Commented:
    """No file name and no number of files may make the plan invalid."""
    entries = []
    for one in copies[:_MOST_COPIES]:
        place = one_line(one.source)
        if check_line(place):
            place = f"{place[:200]}…{place[-200:]}"
        known = {
            "source": place,
            "revision": one.revision,
            "lastWrite": one.last_write,
            "otherCluster": one.other_cluster,
        }
        entries.append({key: value for key, value in known.items() if value})
    more = f"; so do {len(copies) - len(entries)} more" if len(copies) > len(entries) else ""
    return Commented(entries, [f"these have writes that this restore loses{more}"])


def _node(draft: Draft, node: Node, seen: Sequence[HostFacts]) -> Commented:
    own = {"ssh": _differing(node.ssh, draft.ssh), "paths": _differing(node.paths, draft.paths)}
    own["apiServer"] = _differing(node.api_server, ApiServer())
    host = next((host for host in seen if _is_host_of(host, node)), None)
    value = {
        "name": node.name,
        "host": node.host,
        **({"peerURLs": node.peer_urls, "clientURLs": node.client_urls} if node not in draft.api_hosts else {}),
        **{key: settings for key, settings in own.items() if settings},
    }
    return Commented(value, [*draft.notes(f"node {node.name}"), *_flags(host)])


def _is_host_of(host: HostFacts, node: Node) -> bool:
    return node.name in (host.name, host.setup.name) or (host.api_only and host.place.host == node.host)


def _flags(host: HostFacts | None) -> Iterator[str]:
    """Yield the API server's flags that matter to a restore."""
    for flag in ("etcd-servers", "encryption-provider-config"):
        value = host.setup.api.flag(flag) if host and host.setup.api else ""
        if value and (flag != "etcd-servers" or value not in ("https://127.0.0.1:2379", "https://[::1]:2379")):
            yield f"kube-apiserver --{flag}={value}"


def _worker(draft: Draft, worker: Worker) -> Commented:
    own = _differing(worker.ssh, draft.ssh)
    return Commented({"host": worker.host, "ssh": own} if own else worker.host, draft.notes(f"worker {worker.host}"))


def _settings(value: Any) -> dict[str, Any]:
    """Return a settings object with the keys of a plan."""
    return {key: _plain(setting) for key, setting in values_by_key(value).items()}


def _plain(value: Any) -> Any:
    if isinstance(value, float):
        return format_duration(value)
    return value if isinstance(value, int) else str(value or "")


def _differing(value: Any, usual: Any) -> dict[str, Any]:
    """Return the settings that differ from the common ones."""
    common = _settings(usual)
    return {key: mine for key, mine in _settings(value).items() if mine != common[key]}
