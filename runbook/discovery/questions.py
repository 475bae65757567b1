"""The questions that ``init`` asks a host: constant read-only scripts and commands, and their output as typed data.

No answer is trusted: invalid values are left out and never raise an error.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from runbook.base.shell import load
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, Untrusted, from_yaml, whole
from runbook.checks.preflight import host_locks
from runbook.cluster import (
    clients,
    distributions,
    etcd,
    k3s_server,
    kubelet_settings,
    node_listing,
    tools,
)
from runbook.cluster.host_config import HostConfig
from runbook.discovery import units
from runbook.hosts.commands import script
from runbook.model.plan import Paths
from runbook.model.sequels import Ask, ask_whole
from runbook.model.step import Command, Result, Target
from runbook.model.transport import LOCK
from runbook.snapshots.format import file_kind
from runbook.supervisors.mixed import in_turn, of_pods
from runbook.supervisors.static_pods import host_config, host_paths, manifest_files, pod_manifest
from runbook.supervisors.systemd.unit import Unit
from runbook.supervisors.systemd.unit import units as parsed_units

QUICK = 5.0
"""Seconds for one question: a running member or API server answers at once, and a dead one must not delay the rest."""
FINDING = 3.0
"""Seconds more for finding a tool in etcd's image."""
MOST_LOOKS = 10
"""How often a host gets the first question at most: once more for each stray manifest."""
LIMIT = 100
"""Maximum number of Secrets to look at."""

LOOK = k3s_server.before(kubelet_settings.before(load(__file__, "questions", "questions.LOOK")))
MANIFESTS = "== manifests\n"
"""The line in the output of :data:`LOOK` after which the manifests follow."""

UNITS = "units yes"
"""The line that says that the host has no etcd.yaml, and that systemd runs it."""

STAT = load(__file__, "file_facts", "questions.STAT")

KIND = f"""
f=$1
{file_kind.LOOK}"""
"""Argument: path of the snapshot. Prints the kind of file."""


def first() -> list[Command]:
    """Return the first questions to every host: its properties, its manifests, and the run that has locked it."""
    paths = Paths()
    text = LOOK + manifest_files.READ
    return [
        replace(script(text, "|".join(distributions.SIGNS), paths.manifests, "", timeout=20), sequel=_elsewhere),
        script(host_locks.READ, LOCK, paths.workspace, timeout=QUICK),
    ]


def _again(asked: Command, result: Result) -> Command | None:
    """Return the first question with the paths that the YAML in its answer names; None if it had them all."""
    found = looked(result)
    if not found:
        return None
    shell, (signs, default, configured, *volumes) = asked.argv[:4], asked.words()[4:]
    path = _static_pod_path(found.words.get("config-text", ""))
    if path and path.rstrip("/") != default:
        configured = path
    for volume in host_paths.named_in(_decoded(found.words.get("stray-text", ""))):
        if volume.startswith("/") and volume.isprintable():
            volumes.append(f"{found.words.get('stray')}={volume}")
    argv = (*shell, signs, default, configured, *dict.fromkeys(volumes))
    return None if argv == asked.argv else replace(asked, argv=argv)


def ask_first(ask: Ask, questions: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
    """Ask the questions of :func:`first`, and repeat them where the answer names other paths."""
    got: dict[str, tuple[Result, ...]] = {}
    for _ in range(MOST_LOOKS):
        got |= ask_whole(ask, questions)
        questions = {h: [new, *rest] for h, (look, *rest) in questions.items() if (new := _again(look, got[h][0]))}
        if not questions:
            break
    return got


def _decoded(encoded: str) -> str:
    try:
        return base64.b64decode(encoded, validate=True).decode()
    except ValueError:
        return ""


def _static_pod_path(encoded: str) -> str | None:
    """Return that setting from the kubelet's configuration; "" if it has none, None if it cannot be read."""
    try:
        path = Untrusted(from_yaml(_decoded(encoded)) or {}, "KubeletConfiguration").text("staticPodPath", "")
    except ParseError:
        return None
    return path if path.isprintable() else None


def _elsewhere(result: Result) -> Command | None:
    head, _, tail = result.out.partition(MANIFESTS)
    pods = manifest_files.read_elsewhere(replace(result, out=tail))
    if UNITS not in head.splitlines():
        return pods
    return in_turn(units.question(), pods) if pods else units.question()


@dataclass(frozen=True)
class HostFiles:
    """The output of :data:`LOOK`. ``words`` has the first value of each word, ``many`` has all of them."""

    words: Mapping[str, str]
    many: Mapping[str, tuple[str, ...]]
    files: Mapping[str, manifest_files.File]
    unread: str = ""
    """Why the manifests directory could not be read."""
    units: Mapping[str, Unit] = field(default_factory=dict)
    """Without an etcd.yaml, the units that may start etcd or the API server."""

    @property
    def pairs(self) -> dict[str, str]:
        """Values of ``tool`` and ``service``: ``tool etcdctl`` → its path."""
        rows = ((kind, v.partition(" ")) for kind in ("tool", "service") for v in self.many.get(kind, ()))
        return {f"{kind} {name}": value for kind, (name, _, value) in rows}

    @cached_property
    def config(self) -> HostConfig:
        """The settings of the host's etcd and API server."""
        pods = host_config.of_files(self.files, self.words.get("manifests", Paths().manifests), self.stray)
        pods = replace(pods, moved_to=self.words.get("stray", ""))
        with_units = units.added(pods, self.units)
        return with_units if (with_units.member and with_units.api) or not pods.member else pods

    @property
    def stray(self) -> pod_manifest.StaticPod | None:
        """An etcd.yaml outside the directory that the kubelet reads."""
        try:
            return pod_manifest.manifest(base64.b64decode(self.words.get("stray-text", ""), validate=True).decode())
        except ValueError:  # invalid base64, UTF-8 or manifest
            return None


def looked(result: Result) -> HostFiles | None:
    """Parse the answer to the first question; None if it is not valid."""
    head, mark, tail = result.out.partition(MANIFESTS)
    many: dict[str, list[str]] = {}
    for line in head.splitlines():
        word, _, value = line.partition(" ")
        many.setdefault(word, []).append(value.strip() if word in ("stray-text", "config-text") else printable(value))
    if not mark or "uid" not in many:
        return None
    unread = "" if result.ok else printable(result.tail(1)) or f"exit code {result.code}"
    try:
        files = manifest_files.files(of_pods(replace(result, out=tail)).out) if result.ok else {}
    except ParseError as error:
        files, unread = {}, printable(error)
    words = {w: v[0] for w, v in many.items()}
    return HostFiles(words, {w: tuple(v) for w, v in many.items()}, files, unread, parsed_units(tail))


@dataclass(frozen=True)
class Stat:
    """One path on a host: owner by number and by name, mode, size in bytes, kind."""

    uid: int
    gid: int
    mode: str
    user: str
    group: str
    size: int
    kind: str

    @property
    def owner(self) -> str:
        """User and group by name."""
        return f"{self.user}:{self.group}"


def stats(paths: tuple[str, ...], result: Result) -> dict[str, Stat | None]:
    """Parse the output of :data:`STAT` by path; None for a missing file. Paths with an invalid line are left out."""
    found: dict[str, Stat | None] = {}
    for path, line in zip(paths, result.out.splitlines(), strict=False):
        words = line.split(" ", 6)
        if line == "-":
            found[path] = None
        elif len(words) == 7:
            uid, gid, octets = whole(words[0]), whole(words[1]), whole(words[5])
            if uid is not None and gid is not None and octets is not None:
                found[path] = Stat(uid, gid, words[2], words[3], words[4], octets, words[6])
    return found


def etcdctl(n: Target, *words: str, timeout: float = QUICK, form: str = "json") -> Command:
    """Return a question to the host's member."""
    return replace(clients.etcdctl(n, *words, "-w", form, timeout=timeout, early=True), timeout=timeout + FINDING)


def second(n: Target, kubectl: bool, more: Sequence[Command] = ()) -> list[Command]:
    """Return the questions to a host with an etcd.yaml: its disk, its own member, ``more``, its own API server."""
    nodes = node_listing.ask(n, QUICK, early=True)
    disk = script(STAT, *disk_paths(n.node.paths), timeout=QUICK)
    return [disk, status(n), *more, *([nodes] if kubectl else [])]


def of_api_host(n: Target) -> list[Command]:
    """Return the question to a host whose API server uses an external etcd."""
    return [node_listing.ask(n, QUICK, early=True)]


def status(n: Target) -> Command:
    """Return the question for the status of the host's own member."""
    return etcdctl(n, "endpoint", "status")


def disk_paths(paths: Paths) -> tuple[str, ...]:
    """Return the paths to look at on the disk."""
    data = (paths.data_dir, f"{paths.data_dir}/member", f"{paths.data_dir}/member/snap/db")
    return (*data, *([paths.wal_dir] if paths.wal_dir else []))


def members(n: Target) -> dict[str, Command]:
    """Return the questions to a running member about the whole cluster."""
    return {
        "members": clients.of_quorum(n, etcdctl(n, "member", "list")),
        "everyone": clients.of_quorum(n, etcdctl(n, "endpoint", "status", "--cluster", timeout=8)),
    }


SECRETS = load(__file__, "secret_names", "questions.SECRETS")


def secrets(n: Target, prefix: str) -> Command:
    """Return the question for the names of the first Secrets, see :data:`SECRETS`."""
    words = ("get", f"{prefix}/secrets/", "--prefix", f"--limit={LIMIT}", "--consistency=s")
    return script(SECRETS, *etcdctl(n, *words, form="fields").words(), timeout=QUICK + 3)


def secret_names(result: Result, prefix: str) -> dict[str, int]:
    """Return ``namespace/name`` → creation revision of each Secret, without temporary ones."""
    found: dict[str, int] = {}
    name = ""
    for line in result.out.splitlines():
        word, _, value = line.partition(" ")
        if word == "key":
            name = value.removeprefix(f"{prefix}/secrets/")
        elif word == "made" and value.isdecimal() and len(value) < 20:
            found[name] = int(value)
        elif word == "fades":
            found.pop(name, None)
    return found


def kubeadm_config(n: Target) -> Command:
    """Return the question for the ConfigMap with kubeadm's ClusterConfiguration."""
    path = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
    return clients.kubectl(n, "get", "--raw", path, timeout=QUICK)


def snapshot_status(n: Target, path: str, timeout: float) -> Command:
    """Return the question for a database's last revision. etcdutl opens it read-only, and waits if etcd has it open."""
    return Command(
        (*tools.early(n, "etcdutl"), "snapshot", "status", path, "-w", "json"), timeout + FINDING, changes=False
    )


def revision(result: Result) -> int | None:
    """Parse the revision in the output of :func:`snapshot_status`."""
    try:
        return etcd.snapshot_status(result.out).revision if result.ok else None
    except ParseError:
        return None
