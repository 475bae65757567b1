"""Checks that a schema cannot express: values that are valid alone, but not together.

A check skips values that already have an error. So each mistake is reported once, and all mistakes at the same time.
"""

import math
import re
from collections.abc import Collection, Iterable, Iterator
from itertools import combinations, product
from typing import Any, NamedTuple

from runbook.base.suggestions import closest_word
from runbook.plan.durations import parse_duration
from runbook.plan.file.locations import check_options_of_path, parse_endpoint
from runbook.plan.file.placeholders import describe_misread_source
from runbook.plan.file.problems import KeyPath, format_key_path, quote_value
from runbook.plan.file.schema import resolve_ref, schema
from runbook.plan.host_paths import is_within, separate_wal_dir
from runbook.plan.network_address import is_loopback, normalize_host, share_one_machine
from runbook.plan.plan import default_client_urls
from runbook.plan.recovery_url import FRESHEST, snapshot_part
from runbook.plan.services import SYSTEMD
from runbook.plan.snapshot_url import OBJECT_STORE_SCHEMES, is_store_reference
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.plan.webhook import SECRET_KEYS

PathAndMessage = tuple[KeyPath, str]

SPEC: KeyPath = ("spec",)
MAX_NODES = 99
"""Far more than any control plane has: etcd recommends at most 7 members."""
NODES: KeyPath = ("spec", "nodes")
API_HOSTS: KeyPath = ("spec", "controlPlane", "hosts")
REPAIRS: KeyPath = ("spec", "repair")
STEPS: KeyPath = ("spec", "steps")
ETCD_RUNS_AS: KeyPath = ("spec", "etcd", "runsAs")
DIRECTORY_KEYS = ("manifests", "dataDir", "walDir", "workspace")
FILE_KEYS = ("etcdCA", "etcdCert", "etcdKey", "kubeconfig")
SYSTEM_DIRECTORY = re.compile(
    r"/(bin|boot|dev|etc(/kubernetes(/pki(/etcd)?)?)?|home|lib|lib64|media|mnt|opt|proc|root|run|sbin|srv|sys|tmp"
    r"|usr(/(bin|lib|local|sbin|share))?|var(/(lib(/(containerd|kubelet))?|log|run|tmp))?)"
)
"""System directories, which a run must not use directly."""
VOLATILE_DIRECTORIES = ("/tmp", "/run", "/var/run", "/dev")  # noqa: S108 - named in order to be refused
KERNEL_DIRECTORIES = ("/proc", "/sys", "/dev")
PASTED_SECRET = {"env": re.compile(r"^(?=.*\d)[A-Za-z0-9]{32}$"), "file": re.compile(r": |^(?=.*\d)[A-Za-z0-9]{32}$")}
"""A routing key or a header in the place of its variable or file. It must not reach a message or a host."""
POD_GRACE_SECONDS = 30.0
"""The kubelet's grace period for a static pod, in seconds."""


class _Listener(NamedTuple):
    """A URL on which a member listens."""

    endpoint: tuple[str, int]
    where: KeyPath
    text: str

    @property
    def node_entry(self) -> KeyPath:
        return self.where[: len(NODES) + 1]


class _PathSetting(NamedTuple):
    """A path that applies to a host."""

    value: str
    where: KeyPath
    is_set_here: bool
    """False if the host only inherits it from ``spec.paths``."""


class PlanView:
    """The values of a plan that have no error so far."""

    def __init__(self, data: dict[str, Any], invalid_keys: Iterable[KeyPath]) -> None:
        self._data = data
        self._invalid_keys = frozenset(invalid_keys)

    def get(self, where: KeyPath, default: Any = None) -> Any:
        """Return the value; ``default`` if the plan does not set it; None if the value or a parent has an error."""
        value: Any = self._data
        is_missing = False
        for length, part in enumerate(where, 1):
            if where[:length] in self._invalid_keys:
                return None
            if is_missing:
                continue
            try:
                value = value[part]
            except KeyError, IndexError, TypeError:
                is_missing = True
        return default if is_missing else value

    def is_set(self, where: KeyPath) -> bool:
        """Return True if the plan has a valid value there."""
        return self.get(where) is not None

    def entries(self, where: KeyPath) -> Iterator[KeyPath]:
        """Yield the location of each entry of a list."""
        items = self.get(where)
        if isinstance(items, list):
            yield from ((*where, index) for index in range(len(items)))

    def texts(self, where: KeyPath) -> Iterator[tuple[KeyPath, str]]:
        """Yield the valid texts of a list, each with its location."""
        for entry in self.entries(where):
            if isinstance(text := self.get(entry), str):
                yield entry, text


def errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield the errors of a restore plan that its schema cannot express."""
    yield from run_errors(plan, moves_data=True)
    yield from _store_option_errors(plan)
    yield from _bump_errors(plan)
    yield from _custom_step_errors(plan)


def run_errors(plan: PlanView, *, moves_data: bool) -> Iterator[PathAndMessage]:
    """Yield the errors in the keys that restores and repairs share."""
    yield from host_errors(plan, moves_data=moves_data)
    yield from _node_reference_errors(plan)
    yield from _webhook_errors(plan)


def host_errors(plan: PlanView, *, moves_data: bool = False) -> Iterator[PathAndMessage]:
    """Yield the errors in the hosts of any plan. Where etcd's data is only matters to one that ``moves_data``."""
    yield from _node_count_errors(plan)
    yield from _duplicate_name_errors(plan)
    yield from _duplicate_host_errors(plan)
    yield from _local_transport_errors(plan)
    yield from _url_errors(plan)
    yield from _path_errors(plan, moves_data)


def _duplicate_errors(entries: Iterable[tuple[object, KeyPath, str]], advice: str) -> Iterator[PathAndMessage]:
    """Yield a complaint for every repeated key, with the location of its first use."""
    first_use: dict[object, KeyPath] = {}
    for key, where, text in entries:
        if key in first_use:
            yield (
                where,
                f"found {quote_value(text)}, which is already used in {format_key_path(first_use[key])}; {advice}",
            )
        else:
            first_use[key] = where


def _control_plane_entries(plan: PlanView) -> list[KeyPath]:
    """Return the entries of the nodes and of the API hosts."""
    return [*plan.entries(NODES), *plan.entries(API_HOSTS)]


def distinct_machine_entries(plan: PlanView) -> list[KeyPath]:
    """Return the entries of the nodes and of the API hosts, of which no two may be the same machine.

    An API server may run beside etcd's unit, so the first API host at such a member's address is left out.
    """
    entries = _control_plane_entries(plan)
    if plan.get(ETCD_RUNS_AS) != SYSTEMD:
        return entries
    unmatched_members = {_ssh_address(plan, entry) for entry in plan.entries(NODES)} - {None}
    for entry in plan.entries(API_HOSTS):
        address = _ssh_address(plan, entry)
        if address in unmatched_members:
            unmatched_members.remove(address)
            entries.remove(entry)
    return entries


def _ssh_address(plan: PlanView, entry: KeyPath) -> tuple[str, object] | None:
    host = plan.get((*entry, "host"))
    common_port = plan.get((*SPEC, "ssh", "port"), 22)
    port = plan.get((*entry, "ssh", "port"), common_port)
    return (normalize_host(host), port) if isinstance(host, str) else None


def _duplicate_name_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield an error for each repeated name among the hosts, and among the checks."""
    noun = "host" if plan.get(API_HOSTS) else "member"
    yield from _repeated_name_errors(plan, distinct_machine_entries(plan), noun)
    yield from _repeated_name_errors(plan, plan.entries((*SPEC, "verify", "checks")), "check")


def _repeated_name_errors(plan: PlanView, entries: Iterable[KeyPath], noun: str) -> Iterator[PathAndMessage]:
    names = []
    for entry in entries:
        where = (*entry, "name")
        if isinstance(name := plan.get(where), str):
            names.append((name, where, name))
    yield from _duplicate_errors(names, f"each {noun} needs a unique name")


def _worker_host_key(plan: PlanView, entry: KeyPath) -> KeyPath:
    return (*entry, "host") if isinstance(plan.get(entry), dict) else entry


def _duplicate_host_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield an error for each host that is listed as two nodes, as two workers, or as both a node and a worker."""
    nodes: list[tuple[object, KeyPath, str]] = []
    control_plane_keys: dict[str, KeyPath] = {}
    for entry in distinct_machine_entries(plan):
        if address := _ssh_address(plan, entry):
            host, _ = address
            where = (*entry, "host")
            nodes.append((address, where, plan.get(where)))
            control_plane_keys.setdefault(host, where)
    yield from _duplicate_errors(nodes, "each node needs its own host")
    for entry in _control_plane_entries(plan):
        if isinstance(name := plan.get((*entry, "name")), str):
            control_plane_keys.setdefault(name.lower(), (*entry, "name"))
    workers = []
    for entry in plan.entries((*SPEC, "workers")):
        where = _worker_host_key(plan, entry)
        if isinstance(name := plan.get(where), str):
            workers.append((normalize_host(name), where, name))
    yield from _duplicate_errors(workers, "list each worker once")
    for key, where, name in workers:
        if key in control_plane_keys:
            yield (
                where,
                f"found {quote_value(name)}, which is a control-plane node "
                f"({format_key_path(control_plane_keys[key])}); list only workers here",
            )


def _local_transport_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield an error if several hosts have the local transport. Only one host can be the machine that runs runbook."""
    hosts = (*distinct_machine_entries(plan), *plan.entries((*SPEC, "workers")))
    local_keys = []
    for entry in hosts:
        where = (*entry, "ssh", "transport")
        if not (isinstance(plan.get(entry), dict) and plan.is_set(where)):
            where = (*SPEC, "ssh", "transport")
        if plan.get(where) == "local":
            local_keys.append(where)
    if len(local_keys) > 1:
        yield (
            local_keys[1],
            f"found local for {len(local_keys)} hosts; allowed: only in the `ssh` of the node that runs runbook",
        )


CLIENT_PORT_ADVICE = (
    "2379 is the port for clients, and peers usually have 2380; if your peers do use 2379, set clientURLs"
)
LOOPBACK_ADVICE = (
    "a loopback address reaches only the host itself; use the host's own address, and advertise it in etcd's "
    "settings on that host (--advertise-client-urls, --initial-advertise-peer-urls)"
)


def _url_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield an error for each host and port that appears more than once among the peer URLs and client URLs."""
    listeners: list[_Listener] = []
    for entry in plan.entries(NODES):
        for kind in ("peerURLs", "clientURLs"):
            key_by_url: dict[str, KeyPath] = {}
            for where, url in plan.texts((*entry, kind)):
                key_by_url.setdefault(url, where)  # the schema reports duplicates within one list
            listeners += [_Listener(parse_endpoint(url), where, url) for url, where in key_by_url.items()]
        if plan.get((*entry, "clientURLs"), "default") != "default":
            continue
        client_url_by_key = {}
        for where, peer_url in plan.texts((*entry, "peerURLs")):
            (client_url,) = default_client_urls((peer_url,))
            if parse_endpoint(peer_url) == parse_endpoint(client_url):
                yield where, f"found {quote_value(peer_url)}; {CLIENT_PORT_ADVICE}"
            else:
                client_url_by_key[where] = client_url
        first_key_by_url = {url: where for where, url in reversed(client_url_by_key.items())}
        for url, where in first_key_by_url.items():
            listeners.append(_Listener(parse_endpoint(url), where, f"{url} (clientURLs by default)"))
    shared_loopbacks = []
    other_listeners = []
    for listener in listeners:
        if _is_shared_loopback(listener, listeners):
            shared_loopbacks.append(listener)
        else:
            other_listeners.append(listener)
    yield from _duplicate_errors(other_listeners, "two listeners cannot share a host and port")
    yield from _duplicate_errors(shared_loopbacks, LOOPBACK_ADVICE)


def _is_shared_loopback(listener: _Listener, listeners: Iterable[_Listener]) -> bool:
    """Return True if another node has the same loopback address and port.

    Loopback is a different address on each host. Within one node's URLs it counts like any other address.
    """
    host, _ = listener.endpoint
    if not is_loopback(host):
        return False
    return any(other.endpoint == listener.endpoint and other.node_entry != listener.node_entry for other in listeners)


def _effective_paths(plan: PlanView, paths_key: KeyPath) -> dict[str, _PathSetting]:
    """Return the valid, non-empty paths of the host whose own paths are at ``paths_key``."""
    merged = {}
    for key, key_schema in resolve_ref(schema()["$defs"]["paths"])["properties"].items():
        own_key = (*paths_key, key)
        common_key = (*SPEC, "paths", key)
        is_overridden = plan.get(own_key, "") != ""
        value = plan.get(own_key) if is_overridden else plan.get(common_key, key_schema["default"])
        if isinstance(value, str) and value:
            is_set_here = is_overridden or paths_key == (*SPEC, "paths")
            merged[key] = _PathSetting(value, own_key if is_overridden else common_key, is_set_here)
    return merged


def _path_errors(plan: PlanView, moves_data: bool) -> Iterator[PathAndMessage]:
    """Yield an error if a directory that the run moves, fills or removes overlaps with another path of the plan."""
    moves_whole_directory = plan.get((*SPEC, "restore", "strategy")) == "new-directory"
    hosts = [entry for entry in _control_plane_entries(plan) if plan.is_set((*entry, "paths"))]
    for entry in (SPEC, *hosts):
        paths = _effective_paths(plan, (*entry, "paths"))
        if not moves_data:
            paths.pop("dataDir", None)
            paths.pop("walDir", None)
        yield from _locate_complaints(_path_faults(paths, moves_whole_directory), plan)


def _locate_complaints(path_faults: Iterable[tuple[KeyPath, KeyPath, str]], plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield each complaint at the first of its two locations that the file has."""
    for preferred_key, fallback_key, message in path_faults:
        yield (preferred_key if plan.is_set(preferred_key) else fallback_key), message


def _path_faults(paths: dict[str, _PathSetting], moves_whole_directory: bool) -> Iterator[tuple[KeyPath, KeyPath, str]]:
    """Yield each fault with its location, and a second one in case the file does not have the first."""
    for key in DIRECTORY_KEYS:
        if key in paths and (faults := list(_directory_faults(key, paths[key].value))):
            directory = paths.pop(key)  # no need to compare it with the others
            if directory.is_set_here:
                yield from ((directory.where, directory.where, message) for message in faults)
    pairs = [*combinations(DIRECTORY_KEYS, 2), *product(("manifests", "dataDir", "walDir"), FILE_KEYS)]
    for left_key, right_key in pairs:
        left = paths.get(left_key)
        right = paths.get(right_key)
        if left is None or right is None or not (left.is_set_here or right.is_set_here):
            continue
        advice = "use separate paths"
        if left_key == "dataDir" and right_key == "walDir" and not separate_wal_dir(left.value, right.value):
            continue
        if left_key == "dataDir" and right_key != "workspace" and _is_beside_member(right.value, left.value):
            if not moves_whole_directory:
                continue
            advice = (
                "the strategy new-directory would move it away with the old data, so set spec.restore.strategy to swap"
            )
        if relation := _describe_overlap(right.value, left.value):
            message = f"{right_key} ({right.value}) {relation} {left_key} ({left.value}); {advice}"
            if right.is_set_here:
                yield right.where, left.where, message
            else:
                yield left.where, right.where, message
    workspace = paths.get("workspace")
    for file_key in FILE_KEYS:
        file = paths.get(file_key)
        if workspace and file and is_within(workspace.value, file.value):
            message = f"workspace ({workspace.value}) is inside the file {file_key} ({file.value}); use separate paths"
            yield workspace.where, file.where, message


def _directory_faults(key: str, value: str) -> Iterator[str]:
    """Yield the faults of one directory, regardless of the others."""
    if SYSTEM_DIRECTORY.fullmatch(value):
        yield f"found {quote_value(value)}, a system directory; allowed: a directory below it"
    elif any(is_within(value, top) for top in KERNEL_DIRECTORIES):
        yield f"found {quote_value(value)}, which is in a kernel file system; allowed: a directory on a disk"
    elif key == "workspace" and any(is_within(value, top) for top in VOLATILE_DIRECTORIES):
        consequence = "which is emptied at every reboot, and a run would lose the manifests that it keeps there"
        yield f"found {quote_value(value)}, {consequence}; allowed: a directory on a disk"
    if is_within(value, HOST_LOCK_PATH):
        yield f"found {quote_value(value)}; {HOST_LOCK_PATH} is the lock file of all runs: use another path"


def _is_beside_member(path: str, data_dir: str) -> bool:
    """True if the path is inside the data directory, but outside its ``member`` directory.

    A swap renames only ``member``, so the data directory may hold other things, such as the log or certificates.
    """
    return path != data_dir and is_within(path, data_dir) and not is_within(path, f"{data_dir}/member")


def _describe_overlap(path: str, other: str) -> str | None:
    if path == other:
        return "is the same as"
    if is_within(path, other):
        return "is inside"
    return "contains" if is_within(other, path) else None


def node_names(plan: PlanView) -> list[str]:
    """Return the names of all nodes; nothing if one is missing or invalid, because it may be the one referred to."""
    names = [name for entry in plan.entries(NODES) if isinstance(name := plan.get((*entry, "name")), str)]
    return names if len(names) == len(list(plan.entries(NODES))) else []


def _node_reference_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Check node names that other keys refer to."""
    names = node_names(plan)
    if not names:
        return
    where: KeyPath = (*SPEC, "snapshot", "from")
    source = plan.get(where)
    if isinstance(source, str) and source.startswith("host://"):
        node = source.removeprefix("host://").partition("/")[0]
        if node not in names:
            yield (
                where,
                f"found the node {quote_value(node)}, which is not in spec.nodes; {describe_choices(node, names)}",
            )
    if isinstance(source, str) and source.startswith("member://"):
        node = source.removeprefix("member://").partition("?")[0]
        if node not in (*names, FRESHEST):
            yield where, f"found the member {quote_value(node)}; {describe_choices(node, [FRESHEST, *names])}"
    if source and not snapshot_part(source) and plan.get(where := (*SPEC, "snapshot", "sha256"), ""):
        yield where, "a member's own data has no fixed checksum; remove sha256"
    api_only_entries = [entry for entry in distinct_machine_entries(plan) if entry[: len(API_HOSTS)] == API_HOSTS]
    names += [name for entry in api_only_entries if isinstance(name := plan.get((*entry, "name")), str)]
    yield from _place_errors(plan, (*SPEC, "verify", "checks"), ["local", "all", *names])
    yield from _place_errors(plan, STEPS, ["local", "all", "any", "workers", *names])
    if "workers" not in names and not list(plan.entries((*SPEC, "workers"))):
        for entry in plan.entries(STEPS):
            if plan.get((*entry, "on")) == "workers":
                yield (*entry, "on"), "spec.workers is empty, so this step would run nowhere; list the workers there"


def _place_errors(plan: PlanView, section: KeyPath, places: Collection[str]) -> Iterator[PathAndMessage]:
    for entry in plan.entries(section):
        on = plan.get((*entry, "on"))
        if isinstance(on, str) and on not in places:
            yield (*entry, "on"), f"found {quote_value(on)}; {describe_choices(on, places)}"


def _custom_step_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield errors for custom steps that share a name, or that are not either a command or a pause."""
    names = []
    for entry in plan.entries(STEPS):
        if name := plan.get((*entry, "name")):
            names.append((name, (*entry, "name"), name))
        run = plan.get((*entry, "run"), "")
        pause = plan.get((*entry, "pause"), "")
        if run == "" and pause == "":
            yield entry, "this step does nothing; add run, with a command, or pause, with a message"
        elif run and pause:
            yield (*entry, "pause"), "a step cannot have both run and pause; write two steps"
        elif pause:
            for key, default in (("on", "local"), ("undo", ""), ("timeout", ""), ("onFailure", "halt")):
                if plan.get((*entry, key)) not in (None, default):
                    yield (*entry, key), f"{key} is only for a step with run, and this one is a pause; remove {key}"
    yield from _duplicate_errors(names, "each step needs a unique name")


def _store_option_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield store options that do not apply to the snapshot's location."""
    source = plan.get((*SPEC, "snapshot", "from"))
    if isinstance(source, str) and source.partition("://")[0] not in OBJECT_STORE_SCHEMES:
        for key in ("endpoint", "region"):
            if plan.get(where := (*SPEC, "snapshot", "store", key), ""):
                yield where, f"{key} is only for object stores, and from is {quote_value(source)}; remove {key}"
    where = (*SPEC, "snapshot", "store", "addressing")
    if isinstance(source, str) and not source.startswith("s3://") and plan.get(where, "") == "host":
        yield where, f"addressing is only for s3://, and from is {quote_value(source)}; remove addressing"


def describe_choices(word: str, allowed: Collection[str]) -> str:
    """List the allowed words, and suggest the closest one."""
    suggestion = closest_word(word, allowed)
    return f"allowed: {', '.join(allowed)}" + (f"; did you mean {suggestion}?" if suggestion else "")


def _bump_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield an error if only one of the revision bump and the compaction mark is set. etcdutl takes both or neither."""
    bump_key = (*SPEC, "cluster", "bumpRevision")
    mark_key = (*SPEC, "cluster", "markCompacted")
    bump = plan.get(bump_key, 1_000_000_000)
    mark = plan.get(mark_key, True)
    if bump == 0 and mark is True:
        yield (
            bump_key,
            "found 0, but markCompacted is true; etcdutl needs both settings or neither: "
            "set a bumpRevision above 0, or "
            "markCompacted: false",
        )
    elif mark is False and bump:
        yield (
            mark_key,
            f"found false, but bumpRevision is {bump}; etcdutl needs both settings or neither: set markCompacted: "
            "true, or "
            "bumpRevision: 0",
        )


def _webhook_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield errors about the secrets of the webhooks.

    Each secret must come from exactly one variable or file. A routing key goes only with the format that has one.
    """
    for entry in plan.entries((*SPEC, "notify")):
        for name in SECRET_KEYS:
            where = (*entry, name)
            source = plan.get(where, None if name == "urlFrom" else {})
            if not isinstance(source, dict) or source.keys() - {"env", "file"}:  # already reported
                continue
            set_keys = [key for key in source if plan.get((*where, key)) != ""]
            form = plan.get((*entry, "as"), "generic")
            if len(set_keys) > 1 or (name == "urlFrom" and not set_keys):
                yield (
                    where,
                    f"found {'both env and file' if set_keys else 'neither env nor file'}; allowed: one of them",
                )
            elif name != "urlFrom" and any(
                PASTED_SECRET[key].search(plan.get((*where, key)) or "") for key in set_keys
            ):
                yield (
                    where,
                    "found what looks like the secret itself; allowed: "
                    "the name of the variable or file that contains the secret",
                )
            elif name == "routingKeyFrom" and form == "pagerduty" and not set_keys:
                yield (*entry, "as"), "found pagerduty, which needs a routing key; add routingKeyFrom"
            elif name == "routingKeyFrom" and form not in ("pagerduty", None) and set_keys:
                yield where, f"the format {form} has no routing key; set as: pagerduty, or remove this key"


def warnings(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield warnings about settings that are allowed but rarely intended."""
    yield from _warn_nodes(plan)
    yield from _warn_restore(plan)
    yield from _warn_of_timed_pauses(plan)
    yield from warn_sudo(plan)
    where: KeyPath = (*SPEC, "timeouts", "stop")
    text = plan.get(where, "120s")
    if isinstance(text, str) and parse_duration(text) < POD_GRACE_SECONDS:
        yield (
            where,
            f"{text} is shorter than the {POD_GRACE_SECONDS:g} s that the kubelet gives a pod to stop; "
            "use a longer time",
        )


def _warn_of_timed_pauses(plan: PlanView) -> Iterator[PathAndMessage]:
    """Warn about a pause whose message is a duration or a number, because its author expects it to end by itself."""
    for entry in plan.entries(STEPS):
        pause = plan.get((*entry, "pause"), "")
        if not pause:
            continue
        text = pause.strip()
        try:
            seconds = math.ceil(parse_duration(f"{text}s" if text[-1:].isdecimal() else text))
        except ValueError:
            continue
        yield (
            (*entry, "pause"),
            f"{quote_value(pause)} looks like a duration, but it is only the message of a pause that lasts until "
            f"somebody types `runbook resume`; to wait, replace pause with `run: sleep {seconds}` and "
            f"`timeout: {seconds + 60}s`",
        )


def warn_placeholders(plan: PlanView) -> Iterator[PathAndMessage]:
    """Warn about a source that would be taken for the name of a local file."""
    nodes: dict[str, str] = {}
    for entry in plan.entries(NODES):
        if name := plan.get((*entry, "name")):
            nodes |= {name: name, plan.get((*entry, "host")): name}
    verbs = ("undelete", "revert")
    undeletes = [entry for entry in plan.entries(REPAIRS) if any(plan.is_set((*entry, verb)) for verb in verbs)]
    for entry in ((*SPEC, "snapshot"), *undeletes):
        source = plan.get((*entry, "from"))
        if source and (misreading := describe_misread_source(source, nodes) or check_options_of_path(source)):
            yield (*entry, "from"), f"{quote_value(source)} {misreading}"


def warn_sudo(plan: PlanView) -> Iterator[PathAndMessage]:
    """Warn about a login without root access."""
    common_ssh: KeyPath = (*SPEC, "ssh")
    for entry in _control_plane_entries(plan):
        host_ssh: KeyPath = (*entry, "ssh")
        sudo = plan.get((*host_ssh, "sudo"), plan.get((*common_ssh, "sudo"), "auto"))
        user = plan.get((*host_ssh, "user"), plan.get((*common_ssh, "user"), "root"))
        if sudo == "never" and user not in ("root", None):
            candidate_keys = [(*ssh_key, key) for ssh_key in (host_ssh, common_ssh) for key in ("sudo", "user")]
            yield (
                next(filter(plan.is_set, candidate_keys)),
                f"the user is {user} and sudo is never, but every step needs root; set sudo: auto",
            )


def _node_count_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    for where in (NODES, (*SPEC, "controlPlane", "hosts")):
        if (count := len(list(plan.entries(where)))) > MAX_NODES:
            yield where, f"found {count} hosts; allowed: at most {MAX_NODES}; list only control planes, not workers"


def _warn_nodes(plan: PlanView) -> Iterator[PathAndMessage]:
    nodes = list(plan.entries(NODES))
    count = len(nodes)
    if count and count % 2 == 0:
        yield (
            NODES,
            f"{count} nodes is an even number, and tolerates no more failures than {count - 1}; "
            "is a node missing here?",
        )
    if count > 7:
        yield NODES, f"{count} nodes; etcd recommends at most 7"
    schemes: dict[str, KeyPath] = {}
    members = [
        (plan.get((*entry, "host")) or "", [url for _, url in plan.texts((*entry, "peerURLs"))]) for entry in nodes
    ]
    are_apart = count > 1 and not share_one_machine(members)
    for entry in nodes:
        for where, url in plan.texts((*entry, "peerURLs")):
            schemes.setdefault(url.partition(":")[0], where)
            if is_loopback(parse_endpoint(url)[0]) and are_apart:
                yield (
                    where,
                    f"{url} is a loopback address, which the other members cannot reach; use the host's own address",
                )
    if len(schemes) > 1:
        yield (
            schemes["http"],
            f"this URL has http, but {format_key_path(schemes['https'])} has https; is one of them a typo?",
        )


def _warn_restore(plan: PlanView) -> Iterator[PathAndMessage]:
    where: KeyPath = (*SPEC, "cluster", "markCompacted")
    if plan.get(where, True) is False:
        yield (
            where,
            "if this is false, clients' watches and caches can miss changes or see them twice, "
            "without any error; true is safer",
        )
    where = (*SPEC, "cluster", "token")
    if isinstance(text := plan.get(where, "$RUN"), str) and "$RUN" not in text:
        yield (
            where,
            f"{quote_value(text)} has no $RUN, so a second restore creates a cluster with the same ID, "
            "and the members of both may mix; add $RUN",
        )
    source = plan.get((*SPEC, "snapshot", "from"))
    where = (*SPEC, "snapshot", "identityFile")
    may_be_local_store = source and "://" not in source and "?" in source
    if plan.get(where, "") and source and not (may_be_local_store or is_store_reference(snapshot_part(source))):
        yield where, "identityFile has no effect here: spec.snapshot.from names a plain file, which is not decrypted"
    where = (*SPEC, "snapshot", "allowMissingTrailer")
    if plan.get(where, False) is True:
        proof = (
            "if this is true, only sha256 verifies the file"
            if plan.get((*SPEC, "snapshot", "sha256"), "")
            else "if this is true and sha256 is not set, nothing verifies the file, so set sha256"
        )
        yield where, f"{proof}; use true only for a raw copy of member/snap/db"


def signer_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield a requirement of a signature that is incomplete, or that this snapshot cannot meet."""
    require_key = (*SPEC, "snapshot", "require")
    signed_by_key = (*SPEC, "snapshot", "signedBy")
    source = plan.get((*SPEC, "snapshot", "from"))
    if plan.get(require_key, "") and plan.get(signed_by_key, []) == []:
        yield require_key, "found signed, but signedBy has no key; add the public key of the backup plan's spec.sign"
    if plan.get(signed_by_key, []) and plan.get(require_key, "") == "":
        yield signed_by_key, "these keys have no effect; add require: signed"
    file = snapshot_part(source) if isinstance(source, str) else ""  # a member's own data needs no signature
    if plan.get(require_key, "") and file and not is_store_reference(file):
        yield (
            require_key,
            "runbook cannot check the signature of a plain file, because it does not read its metadata file; "
            "name the store in spec.snapshot.from, with ?latest or ?at=, or give the file with --snapshot",
        )
