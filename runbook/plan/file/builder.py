"""Build the frozen dataclasses from a plan's values. Nothing here can fail: all values have been checked before."""

import re
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from runbook.plan import repairs
from runbook.plan.chosen_source import split_off_checks
from runbook.plan.custom_step import CustomStep
from runbook.plan.durations import parse_duration
from runbook.plan.file.sources import absolute_local_path, route_through_store
from runbook.plan.host_paths import separate_wal_dir
from runbook.plan.mirrored_pod import MirroredPod
from runbook.plan.network_address import parse_ip_address
from runbook.plan.object_name import rbac_path, secret_path
from runbook.plan.plan import (
    NOT_FETCHED_PATH,
    ApiServer,
    Cluster,
    CustomCheck,
    FreshHosts,
    IgnoredCheck,
    Move,
    NewerCopy,
    Node,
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
    merge_members_and_api_hosts,
)
from runbook.plan.plan_keys import keys_by_field, values_by_field
from runbook.plan.recovery_url import parse_recovery
from runbook.plan.repair import Repair
from runbook.plan.services import ETCD, STATIC_POD, SYSTEMD
from runbook.plan.snapshot_url import is_store_reference, parse_reference
from runbook.plan.time_limit import COMMAND_TIMEOUT_OPTION, STEP_TIMEOUT_SETTING, TimeLimit
from runbook.plan.webhook import EVENTS, SECRET_KEYS, SecretFrom, Webhook

Values = dict[str, Any]


def build(data: Values, file: Path, text: bytes, base: Path) -> Plan:
    """Build the plan. Relative paths on the responder's machine start from the directory ``base``."""
    spec = data["spec"]
    ssh = spec.get("ssh", {})
    paths = spec.get("paths", {})
    timeouts = _build_timeouts(spec.get("timeouts", {}))
    workers = [_build_worker(worker, ssh, paths, base) for worker in spec.get("workers", [])]
    cluster_plan = Plan(
        name=data["metadata"]["name"],
        ticket=data["metadata"].get("ticket", ""),
        nodes=with_command_timeout(_build_nodes(spec, base), timeouts),
        workers=with_command_timeout(workers, timeouts),
        tools=build_tools(spec.get("tools", {}), base),
        timeouts=timeouts,
        verify=_build_verify(spec.get("verify", {})),
        notify=tuple(build_webhook(entry, base) for entry in spec.get("notify", [])),
        runs_as=build_runs_as(spec),
        ignore_checks=tuple(IgnoredCheck(**entry) for entry in spec.get("ignoreChecks", [])),
        file=file,
        text=text,
        directory=base,
    )
    if "repair" in spec:
        return _build_repair_plan(cluster_plan, spec, base)
    return _build_restore_plan(cluster_plan, spec, base)


def find_directory(data: Values, file: Path) -> Path:
    """Return where the relative paths of a plan in this file begin."""
    return Path(data["spec"].get("directory") or file.parent).absolute()


def _build_repair_plan(cluster_plan: Plan, spec: Values, base: Path) -> RepairPlan:
    plan = RepairPlan(
        **cluster_plan.common_fields(), endpoint=spec.get("endpoint", ""), signed_by=tuple(spec.get("signedBy", ()))
    )
    entries = tuple(build_repair(values).complete_from_plan(plan, base) for values in spec["repair"])
    if not any(entry.redirects for entry in entries):  # the rules have warned of these keys
        plan = replace(plan, workers=(), endpoint="")
    triage = spec.get("triage", {})
    return replace(plan, triage_plan=triage.get("plan", ""), triage_snapshot=triage.get("snapshot", ""), repair=entries)


def _with_tuples(values: Values) -> Values:
    return {key: tuple(value) if isinstance(value, list) else value for key, value in values.items()}


def _build_fresh_hosts(values: Values) -> FreshHosts:
    fields = values_by_field(FreshHosts, _with_tuples(values))
    if entries := fields.get("from_mirror_pods"):
        fields["from_mirror_pods"] = tuple(
            MirroredPod(**values_by_field(MirroredPod, _with_tuples(entry))) for entry in entries
        )
    return FreshHosts(**fields)


def _build_restore_plan(cluster_plan: Plan, spec: Values, base: Path) -> RestorePlan:
    cluster_fields = values_by_field(Cluster, spec.get("cluster", {}))
    restore_fields = values_by_field(RestorePlan, spec.get("restore", {}))
    if fresh_values := restore_fields.pop("fresh_hosts", None):
        restore_fields["fresh_hosts"] = _build_fresh_hosts(fresh_values)
    moves = restore_fields.pop("readdress", ())
    snapshot_values = dict(spec["snapshot"])
    newer_copies = snapshot_values.pop("newerCopies", ())
    older_copies = snapshot_values.pop("olderCopies", ())
    fork_store = snapshot_values.pop("forkStore", {})
    restore_fields |= {
        "own_store": StoreLocation(**fork_store) if fork_store.get("url") else None,
        "cluster": Cluster(**cluster_fields, bump_may_grow="bump_revision" not in cluster_fields),
        "readdress": tuple(Move(**values_by_field(Move, move)) for move in moves),
        "endpoint": spec.get("endpoint", ""),
        "steps": tuple(_build_custom_step(values) for values in spec.get("steps", ())),
        "newer_copies": tuple(NewerCopy(**values_by_field(NewerCopy, copy)) for copy in newer_copies),
        "older_copies": tuple(NewerCopy(**values_by_field(NewerCopy, copy)) for copy in older_copies),
        "snapshot": build_plan_snapshot(snapshot_values, base),
    }
    return RestorePlan(**cluster_plan.common_fields(), **restore_fields)


def _build_timeouts(values: Values) -> Timeouts:
    limits = {}
    for name, key in keys_by_field(Timeouts).items():
        seconds = parse_duration(values[key]) if key in values else getattr(Timeouts, name)
        limits[name] = TimeLimit(seconds, f"spec.timeouts.{key}")
    return Timeouts(**limits)


def with_command_timeout[Host: (Node, Worker)](hosts: Iterable[Host], timeouts: Timeouts) -> tuple[Host, ...]:
    """Return the hosts with the plan's command timeout, so that every connection to them applies it."""
    return tuple(replace(host, ssh=replace(host.ssh, command_timeout=timeouts.command)) for host in hosts)


def naming_timeout_option[AnyPlan: Plan](plan: AnyPlan, setting: str = COMMAND_TIMEOUT_OPTION) -> AnyPlan:
    """Return the plan with the same limits, for a command whose ``--command-timeout`` overrides the plan's key."""
    timeouts = replace(plan.timeouts, command=TimeLimit(plan.timeouts.command, setting))
    nodes = with_command_timeout(plan.nodes, timeouts)
    return replace(plan, timeouts=timeouts, nodes=nodes, workers=with_command_timeout(plan.workers, timeouts))


def build_runs_as(spec: Values) -> RunsAs:
    """Build the names of the supervisors, and of etcd's unit."""
    etcd, control_plane = (spec.get(key, {}).get("runsAs", STATIC_POD) for key in ("etcd", "controlPlane"))
    unit = (spec.get("etcd", {}).get("unit") or ETCD).removesuffix(".service")
    return RunsAs(etcd, control_plane, f"{unit}.service" if etcd == SYSTEMD else "")


def _build_nodes(spec: Values, base: Path) -> tuple[Node, ...]:
    ssh = spec.get("ssh", {})
    paths = spec.get("paths", {})
    members = [build_node(values, ssh, paths, base) for values in spec["nodes"]]
    api_hosts = [build_node(values, ssh, paths, base) for values in spec.get("controlPlane", {}).get("hosts", [])]
    return merge_members_and_api_hosts(members, api_hosts)


def build_plan_snapshot(values: Values, base: Path) -> Snapshot:
    """Build the snapshot from valid values of ``spec.snapshot``. Relative paths begin at ``base``."""
    source, checks = split_off_checks(values["from"])
    literal = replace(_build_literal_snapshot({**values, "from": source}, base), kept_checks=checks)
    if (url := route_through_store(literal.source, base)) == literal.source:
        return literal
    return replace(_build_literal_snapshot({**values, "from": url}, base), kept_checks=checks, literal=literal)


def _build_literal_snapshot(values: Values, base: Path) -> Snapshot:
    fields = values_by_field(Snapshot, values)
    source: str = fields["source"]
    if recovery := parse_recovery(source):
        base_snapshot = _build_literal_snapshot({**values, "from": recovery.base}, base) if recovery.base else None
        return Snapshot(source, NOT_FETCHED_PATH, recovery=recovery, base=base_snapshot)
    sha256: str = fields.pop("sha256", "")
    node = None
    if host_match := re.fullmatch(r"host://([^/]+)(/.*)", source):
        node = host_match[1]
        path = Path(host_match[2])
    elif source.startswith("file://"):
        path = Path(unquote(source.removeprefix("file://")))
    else:
        path = absolute_local_path(source, base)
    store = fields.pop("store", {})
    identity = fields.pop("identity_file", "")
    fields.pop("require", "")  # a valid plan has keys exactly if it requires a signature
    fields["signed_by"] = tuple(fields.get("signed_by", ()))
    store_location = None
    if is_store_reference(source):
        node = None
        path = NOT_FETCHED_PATH
        store_url = parse_reference(source).store_url
        store_location = StoreLocation(store_url, **store)
    return Snapshot(
        path=path,
        node=node,
        sha256=sha256.lower() or None,
        store=store_location,
        identity_file=absolute_local_path(identity, base) if identity else None,
        **fields,
    )


def build_repair(values: Values) -> Repair:
    """Build one entry of ``spec.repair``, which has exactly one verb."""
    (verb,) = (verb for verb in repairs.KINDS if values.get(verb))
    option_values = {key: value for key, value in values.items() if key not in repairs.KINDS}
    options = values_by_field(repairs.KINDS[verb], option_values)
    return repairs.repair_from_values(verb, {**options, "target": values[verb]})


def _build_ssh(values: Values, base: Path) -> Ssh:
    fields = values_by_field(Ssh, values)
    fields["known_hosts_file"] = absolute_local_path(fields.get("known_hosts_file") or "~/.ssh/known_hosts", base)
    identity = fields.get("identity_file")
    fields["identity_file"] = absolute_local_path(identity, base) if identity else None
    fields["jump"] = fields.get("jump") or None
    if "connect_timeout" in fields:
        fields["connect_timeout"] = parse_duration(fields["connect_timeout"])
    return Ssh(**fields, user_is_default="user" not in values)


def build_node(values: Values, ssh: Values, paths: Values, base: Path) -> Node:
    """Build one node. Its own settings override those for all nodes."""
    peer_urls = tuple(values.get("peerURLs", ()))
    node_paths = Paths(**values_by_field(Paths, {**paths, **values.get("paths", {})}))
    return Node(
        name=values["name"],
        host=values["host"],
        peer_urls=peer_urls,
        client_urls=tuple(values["clientURLs"]) if "clientURLs" in values else default_client_urls(peer_urls),
        ssh=_build_ssh({**ssh, **values.get("ssh", {})}, base),
        paths=replace(node_paths, wal_dir=separate_wal_dir(node_paths.data_dir, node_paths.wal_dir)),
        api_server=_build_api_server(values.get("apiServer", {})),
    )


def _build_api_server(values: Values) -> ApiServer:
    address = parse_ip_address(values.get("bindAddress", ""))
    bind_address = "" if address is None or address.is_unspecified else str(address)
    return ApiServer(**{**values_by_field(ApiServer, values), "bind_address": bind_address})


def _build_worker(values: str | Values, ssh: Values, paths: Values, base: Path) -> Worker:
    worker_values: Values = {"host": values} if isinstance(values, str) else values
    return Worker(
        host=worker_values["host"],
        ssh=_build_ssh({**ssh, **worker_values.get("ssh", {})}, base),
        paths=Paths(**values_by_field(Paths, paths)),
    )


def build_tools(values: Values, base: Path) -> Tools:
    """Build the settings of ``spec.tools``."""
    upload = values.get("upload")
    return Tools(**{**values, "upload": absolute_local_path(upload, base) if upload else None})


def _build_verify(values: Values) -> Verify:
    fields = values_by_field(Verify, values)
    fields["secrets"] = tuple(map(secret_path, fields.get("secrets", ())))
    fields["rbac"] = tuple(map(rbac_path, fields.get("rbac", ())))
    fields["checks"] = tuple(_build_custom_check(check) for check in fields.get("checks", ()))
    return Verify(**fields)


def _build_custom_check(values: Values) -> CustomCheck:
    fields = {"on": "local", **values}
    seconds = parse_duration(fields["within"]) if "within" in fields else CustomCheck.within
    fields["within"] = TimeLimit(seconds, "the check's `within`")
    return CustomCheck(**fields)


def _build_custom_step(values: Values) -> CustomStep:
    fields = values_by_field(CustomStep, values)
    if timeout := fields.pop("timeout", ""):
        fields["timeout"] = TimeLimit(parse_duration(timeout), STEP_TIMEOUT_SETTING)
    return CustomStep(**fields)


def build_webhook(values: Values, base: Path) -> Webhook:
    """Build one webhook of ``spec.notify``."""
    url, headers, routing_key = (_build_secret_source(values.get(key, {}), base) for key in SECRET_KEYS)
    return Webhook(url, tuple(values.get("on", EVENTS)), values.get("as", "generic"), headers, routing_key)


def _build_secret_source(values: Values, base: Path) -> SecretFrom:
    file = absolute_local_path(values["file"], base) if values.get("file") else None
    return SecretFrom(values.get("env", ""), file)
