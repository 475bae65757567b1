"""The vendor's order for a restore of k3s or RKE2, with the names of one cluster. runbook only prints it.

Source: the vendors' manuals, and k3s's ``pkg/cli/server/server.go``, ``pkg/cluster/bootstrap.go`` and
``pkg/etcd/etcd.go``. One command differs from the manuals: the other servers' ``db`` is moved, not deleted.
"""

import posixpath
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from runbook.base.layout import Screen
from runbook.base.text import listed
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.k3s_server import NAMES, K3sServer
from runbook.plan.plan import Node

ServerHost = tuple[Node, K3sServer]
_STORES = {"sqlite": "SQLite", "external": "an external database"}
_WITHOUT_RESTORE = (
    "If etcd still has a quorum, you need no restore: delete the lost server's Node, "
    "and let the server join again without its data.",
    "If the quorum is lost but a disk is intact, keep a copy of its db, and follow the steps from 2 with that server "
    "as the first, but without --cluster-reset-restore-path: --cluster-reset alone keeps its data.",
    "Restore a snapshot only if neither of these applies:",
)


@dataclass(frozen=True)
class RestoreTask:
    """One numbered part of the order: what to know, and the commands, each with its host."""

    note: str
    commands: tuple[tuple[Node, tuple[str, ...]], ...] = ()


@dataclass(frozen=True)
class RestoreOrder:
    """``warning`` is what must not be missed. There are no ``tasks`` for a cluster without its own etcd."""

    warning: str
    tasks: tuple[RestoreTask, ...] = ()
    alternatives: tuple[str, ...] = ()
    """The ways that lose less than a restore."""

    def as_script(self) -> list[str]:
        """Return comments, and commands to type on this machine."""
        screen = Screen(76)
        lines: list[str] = []
        for alternative in self.alternatives:
            lines += screen.comment(alternative)
        for number, task in enumerate(self.tasks, 1):
            lines += screen.comment(f"{number}. {task.note}")
            lines += [ssh_command(node, *words) for node, words in task.commands]
        return lines

    def as_one_line(self) -> str:
        """Return the order as one line, for a finding."""
        parts = [f"{self.warning}.", *self.alternatives]
        for number, task in enumerate(self.tasks, 1):
            hosts: dict[tuple[str, ...], list[str]] = {}
            for node, words in task.commands:
                hosts.setdefault(words, []).append(node.name)
            commands = [f"On {listed(names)}: `{' '.join(words)}`" for words, names in hosts.items()]
            parts.append(" ".join([f"({number}) {task.note}", *commands]))
        return " ".join(parts)


def _rank_for_reset(host: ServerHost) -> tuple[bool, bool, bool]:
    """Return a sort key that puts the best server for a reset first.

    A reset is refused on a server that joins another, so the one that founded the cluster is the easiest.
    """
    _, server = host
    return server.store != "etcd", server.joins, not server.newest


def build_restore_order(servers: Sequence[ServerHost], silent: Sequence[str] = ()) -> RestoreOrder:
    """Return the order for at least one server. ``silent`` names the hosts that did not answer."""
    first = min(servers, key=_rank_for_reset)
    node, server = first
    other_stores = [_STORES[peer.store] for _, peer in servers if peer.store in _STORES]
    if other_stores and server.store != "etcd":
        do = f"restore that database from its own backup, with the token in {server.path('token')}"
        return RestoreOrder(
            f"this {NAMES[server.kind]} keeps its data in {other_stores[0]}, so it has no etcd snapshots: {do}"
        )
    others = [host for host in servers if host is not first]
    unanswered = f"; {listed(silent)} did not answer" if silent else ""
    stop = f"Stop every server. A server that is not listed here needs the same steps as the other servers{unanswered}."
    tasks = [
        _choose_snapshot_task(first, others),
        _task_on_each(stop, servers, lambda peer: ("systemctl", "stop", peer.unit)),
        _reset_task(first),
        _task_on_each(f"Start {node.name}, and wait until it is ready.", [first], _start_words),
    ]
    db = server.path("db")
    if others or silent:
        tasks += [_set_aside_task(others, db), _join_task(others, node.name)]
    warning = (
        f"deleting {db}, as the vendor's manual says for the other servers, also deletes the local snapshots in it"
    )
    loses = "a restore loses all changes since the snapshot; with a quorum or an intact disk, you need no restore"
    return RestoreOrder(f"{loses}; {warning}: move it instead", tuple(tasks), _WITHOUT_RESTORE)


def _task_on_each(note: str, hosts: Sequence[ServerHost], words: Callable[[K3sServer], tuple[str, ...]]) -> RestoreTask:
    return RestoreTask(note, tuple((node, words(server)) for node, server in hosts))


def _start_words(server: K3sServer) -> tuple[str, ...]:
    return ("systemctl", "start", server.unit)


def _choose_snapshot_task(first: ServerHost, others: Sequence[ServerHost]) -> RestoreTask:
    node, server = first
    with_snapshots = [(peer_node, peer) for peer_node, peer in (first, *others) if peer.newest]
    where = (
        f"The newest on {node.name} is {server.newest}." if server.newest else f"{node.name} has none: copy one there."
    )
    note = (
        f"Choose a SNAPSHOT. {where} Give copies of it and of {server.path('token')} to "
        "`runbook snapshot verify FILE --token-file TOKEN`. The restore checks them only after it has moved the data."
    )
    return _task_on_each(note, with_snapshots, lambda peer: ("ls", "-lt", peer.snapshots))


def _reset_task(first: ServerHost) -> RestoreTask:
    node, server = first
    note = f"Restore on {node.name}. If its unit has options, add them."
    if server.joins:
        note += (
            " Remove its setting `server` (or --server, or …_URL) for this step, "
            "because the reset refuses to run with it."
        )
    if server.newest.endswith(".zip"):
        note += " Unpack a zip first: some releases cannot restore one."
    note += " Continue only if it says that the membership has been reset."
    path = posixpath.join(server.snapshots, "SNAPSHOT")
    words = (server.program, "server", "--cluster-reset", f"--cluster-reset-restore-path={path}", "--etcd-s3=false")
    data_dir_option = () if server.data_dir == f"/var/lib/rancher/{server.kind}" else (f"--data-dir={server.data_dir}",)
    return RestoreTask(note, ((node, (*words, *data_dir_option)),))


def _set_aside_task(others: Sequence[ServerHost], db: str) -> RestoreTask:
    note = f"On the other servers with etcd, move {db} away. Deleting it also deletes the local snapshots in it."
    members = [(node, server) for node, server in others if server.store == "etcd"]
    return _task_on_each(
        note, members, lambda server: ("mv", "-T", server.path("db"), server.path("db.before-restore"))
    )


def _join_task(others: Sequence[ServerHost], first: str) -> RestoreTask:
    note = f"Start the other servers, one at a time. Their setting `server` must point to {first}."
    if founders := [node.name for node, server in others if not server.joins]:
        note += f" It was not found on {listed(founders)}: add it first, or a new, empty cluster starts there."
    return _task_on_each(note, others, _start_words)
