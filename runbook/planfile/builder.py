"""Build the frozen dataclasses from a plan's values. Nothing here can fail: all values have been checked before."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from runbook.model import repairs
from runbook.model.durations import parse_duration
from runbook.model.host_paths import separate_wal
from runbook.model.network_address import url_address
from runbook.model.object_name import rbac_path, secret_path
from runbook.model.own_step import OwnStep
from runbook.model.plan import (
    NOWHERE,
    ApiServer,
    Cluster,
    FreshHosts,
    Move,
    NewerCopy,
    Node,
    OwnCheck,
    Paths,
    Plan,
    RepairPlan,
    RestorePlan,
    RunsAs,
    Snapshot,
    Ssh,
    StoreLocation,
    Timeouts,
    Tools,
    Verify,
    Worker,
    default_client_urls,
    with_services,
)
from runbook.model.plan_keys import by_field
from runbook.model.recovery_url import parse_recovery
from runbook.model.repair import Repair
from runbook.model.services import ETCD, STATIC_POD, SYSTEMD
from runbook.model.snapshot_url import is_reference, parse_reference
from runbook.model.webhook import EVENTS, SECRET_KEYS, SecretFrom, Webhook
from runbook.planfile.sources import local, through_store

Values = dict[str, Any]


def build(data: Values, file: Path, text: bytes, base: Path) -> Plan:
    """Build the plan. Relative paths on the responder's machine start from the directory ``base``."""
    spec = data["spec"]
    ssh, paths = spec.get("ssh", {}), spec.get("paths", {})
    shared = Plan(
        name=data["metadata"]["name"],
        ticket=data["metadata"].get("ticket", ""),
        nodes=_nodes(spec, base),
        workers=tuple(_worker(worker, ssh, paths, base) for worker in spec.get("workers", [])),
        tools=built_tools(spec.get("tools", {}), base),
        timeouts=Timeouts(**{k: parse_duration(v) for k, v in by_field(Timeouts, spec.get("timeouts", {})).items()}),
        verify=_verify(spec.get("verify", {})),
        notify=tuple(built_webhook(entry, base) for entry in spec.get("notify", [])),
        runs_as=built_runs_as(spec),
        file=file,
        text=text,
        directory=base,
    ).shared()
    if "repair" in spec:
        snapshot = spec.get("triage", {}).get("snapshot", "")
        hosts = RepairPlan(**shared, endpoint=spec.get("endpoint", ""))
        entries = tuple(built_repair(values).completed(hosts, base) for values in spec["repair"])
        if not any(one.redirects for one in entries):  # the rules have warned of these keys
            hosts = replace(hosts, workers=(), endpoint="")
        return replace(hosts, triage_snapshot=snapshot, repair=entries)
    settings = by_field(Cluster, spec.get("cluster", {}))
    cluster = Cluster(**settings, bump_may_grow="bump_revision" not in settings)
    how = by_field(RestorePlan, spec.get("restore", {}))
    if fresh := how.pop("fresh_hosts", None):
        lists: Values = {key: tuple(value) for key, value in fresh.items() if isinstance(value, list)}
        how["fresh_hosts"] = FreshHosts(**by_field(FreshHosts, fresh | lists))
    how["readdress"] = tuple(Move(**by_field(Move, one)) for one in how.get("readdress", ()))
    how["endpoint"] = spec.get("endpoint", "")
    how["steps"] = tuple(_own_step(values) for values in spec.get("steps", ()))
    source = dict(spec["snapshot"])
    how["newer_copies"] = tuple(NewerCopy(**by_field(NewerCopy, one)) for one in source.pop("newerCopies", ()))
    return RestorePlan(**shared, snapshot=snapshot_of(source, base), cluster=cluster, **how)


def built_runs_as(spec: Values) -> RunsAs:
    """Build the names of the supervisors, and of etcd's unit."""
    etcd, control_plane = (spec.get(key, {}).get("runsAs", STATIC_POD) for key in ("etcd", "controlPlane"))
    unit = (spec.get("etcd", {}).get("unit") or ETCD).removesuffix(".service")
    return RunsAs(etcd, control_plane, f"{unit}.service" if etcd == SYSTEMD else "")


def _nodes(spec: Values, base: Path) -> tuple[Node, ...]:
    entries = (spec["nodes"], spec.get("controlPlane", {}).get("hosts", []))
    ssh, paths = spec.get("ssh", {}), spec.get("paths", {})
    return with_services(*([built_node(values, ssh, paths, base) for values in part] for part in entries))


def snapshot_of(values: Values, base: Path) -> Snapshot:
    """Build the snapshot from valid values of ``spec.snapshot``. Relative paths begin at ``base``."""
    literal = _snapshot(values, base)
    if (url := through_store(literal.source, base)) == literal.source:
        return literal
    return replace(_snapshot({**values, "from": url}, base), literal=literal)


def _snapshot(values: Values, base: Path) -> Snapshot:
    fields = by_field(Snapshot, values)
    source: str = fields["source"]
    if recovery := parse_recovery(source):
        older = _snapshot({**values, "from": recovery.base}, base) if recovery.base else None
        return Snapshot(source, NOWHERE, recovery=recovery, base=older)
    sha256: str = fields.pop("sha256", "")
    node = None
    if at := re.fullmatch(r"host://([^/]+)(/.*)", source):
        node, path = at[1], Path(at[2])
    elif source.startswith("file://"):
        path = Path(unquote(source.removeprefix("file://")))
    else:
        path = local(source, base)
    store, identity = fields.pop("store", {}), fields.pop("identity_file", "")
    fields.pop("require", "")  # a valid plan has keys exactly if it requires a signature
    fields["signed_by"] = tuple(fields.get("signed_by", ()))
    place = None
    if is_reference(source):
        node, path = None, NOWHERE
        place = StoreLocation(parse_reference(source).place_url, store.get("endpoint", ""), store.get("region", ""))
    return Snapshot(
        path=path,
        node=node,
        sha256=sha256.lower() or None,
        store=place,
        identity_file=local(identity, base) if identity else None,
        **fields,
    )


def built_repair(values: Values) -> Repair:
    """Build one entry of ``spec.repair``, which has exactly one verb."""
    (verb,) = (verb for verb in repairs.KINDS if values.get(verb))
    options = by_field(repairs.KINDS[verb], {key: value for key, value in values.items() if key not in repairs.KINDS})
    return repairs.built(verb, {**options, "target": values[verb]})


def _ssh(values: Values, base: Path) -> Ssh:
    fields = by_field(Ssh, values)
    fields["known_hosts_file"] = local(fields.get("known_hosts_file") or "~/.ssh/known_hosts", base)
    identity = fields.get("identity_file")
    fields["identity_file"] = local(identity, base) if identity else None
    fields["jump"] = fields.get("jump") or None
    if "connect_timeout" in fields:
        fields["connect_timeout"] = parse_duration(fields["connect_timeout"])
    return Ssh(**fields, user_is_default="user" not in values)


def built_node(values: Values, ssh: Values, paths: Values, base: Path) -> Node:
    """Build one node. Its own settings override those for all nodes."""
    peers = tuple(values.get("peerURLs", ()))
    places = Paths(**by_field(Paths, {**paths, **values.get("paths", {})}))
    return Node(
        name=values["name"],
        host=values["host"],
        peer_urls=peers,
        client_urls=tuple(values["clientURLs"]) if "clientURLs" in values else default_client_urls(peers),
        ssh=_ssh({**ssh, **values.get("ssh", {})}, base),
        paths=replace(places, wal_dir=separate_wal(places.data_dir, places.wal_dir)),
        api_server=_api_server(values.get("apiServer", {})),
    )


def _api_server(values: Values) -> ApiServer:
    address = url_address(values.get("bindAddress", ""))
    bound = "" if address is None or address.is_unspecified else str(address)
    return ApiServer(**{**by_field(ApiServer, values), "bind_address": bound})


def _worker(values: str | Values, ssh: Values, paths: Values, base: Path) -> Worker:
    own: Values = {"host": values} if isinstance(values, str) else values
    return Worker(
        host=own["host"], ssh=_ssh({**ssh, **own.get("ssh", {})}, base), paths=Paths(**by_field(Paths, paths))
    )


def built_tools(values: Values, base: Path) -> Tools:
    """Build the settings of ``spec.tools``."""
    upload = values.get("upload")
    return Tools(**{**values, "upload": local(upload, base) if upload else None})


def _verify(values: Values) -> Verify:
    fields = by_field(Verify, values)
    fields["secrets"] = tuple(map(secret_path, fields.get("secrets", ())))
    fields["rbac"] = tuple(map(rbac_path, fields.get("rbac", ())))
    fields["checks"] = tuple(_check(check) for check in fields.get("checks", ()))
    return Verify(**fields)


def _check(values: Values) -> OwnCheck:
    own = {"on": "local", **values}
    if "within" in own:
        own["within"] = parse_duration(own["within"])
    return OwnCheck(**own)


def _own_step(values: Values) -> OwnStep:
    fields = by_field(OwnStep, values)
    if timeout := fields.pop("timeout", ""):
        fields["timeout"] = parse_duration(timeout)
    return OwnStep(**fields)


def built_webhook(values: Values, base: Path) -> Webhook:
    """Build one webhook of ``spec.notify``."""
    url, headers, key = (
        SecretFrom(source.get("env", ""), local(source["file"], base) if source.get("file") else None)
        for source in (values.get(name, {}) for name in SECRET_KEYS)
    )
    return Webhook(url, tuple(values.get("on", EVENTS)), values.get("as", "generic"), headers, key)
