"""Read the cluster's Nodes from etcd's data, so that a plan has its workers even if no API server answers.

A host picks them out itself if it can. Otherwise the data is copied to an unnamed file on this machine.
Only Nodes are decoded, and nothing else is kept.
"""

import contextlib
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from runbook.base import scratch
from runbook.base.background import run_in_thread
from runbook.base.errors import RunbookError
from runbook.base.text import duration
from runbook.base.waits import WAITS
from runbook.control_plane.facts.records import HostFacts, etcd_prefix
from runbook.hosts.programs.kubernetes import KubeNode
from runbook.hosts.upload import SourceError
from runbook.plan.file.builder import build_plan_snapshot
from runbook.plan.recovery_url import FRESHEST
from runbook.snapshots.members.nodes import read_nodes
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.sources.download import UNAVAILABLE, open_stored
from runbook.snapshots.sources.opening import held_copy
from runbook.triage.plan_writing.draft import StoredNodes
from runbook.triage.plan_writing.surveying import target_of

_Nodes = tuple[KubeNode, ...]
_Read = Callable[[], _Nodes]
_READ_ERRORS = (SourceError, *UNAVAILABLE)


@dataclass
class NodeReader:
    """Reads each place once, however many plans one command writes."""

    _readings: dict[str, Future[_Nodes]] = field(default_factory=dict)

    def read(self, hosts: Sequence[HostFacts], url: str) -> StoredNodes:
        """Return the Nodes of the snapshot if it is a local file, and the newest other Nodes if no API server has them.

        The members' data comes before a snapshot elsewhere: it also has the workers that joined later.
        """
        result = StoredNodes()
        deadline = time.monotonic() + WAITS.stored_nodes

        def take(place: str, read: _Read) -> _Nodes:
            if place not in self._readings:
                self._readings[place] = run_in_thread(read)
            try:
                nodes = self._readings[place].result(max(0.0, deadline - time.monotonic()))
            except TimeoutError:
                result.failures.append(f"{place}: not read within {duration(WAITS.stored_nodes)}")
            except _READ_ERRORS as error:
                result.failures.append(f"{place}: {error.message if isinstance(error, RunbookError) else error}")
            else:
                if nodes:
                    result.by_place[place] = nodes
                return nodes
            return ()

        local, remote = _list_snapshot_files(hosts, url)
        for place, read in local:
            take(place, read)
        if not any(_has_control_plane(host.registered.nodes) for host in hosts):
            for place, read in (*_list_member_databases(hosts), *remote):
                if time.monotonic() >= deadline or _has_control_plane(take(place, read)):
                    break
        return result


def _has_control_plane(nodes: _Nodes) -> bool:
    """True if one of these Nodes is labelled as a control plane.

    Kubeadm sets that label. Kubelets that register with a wiped member's empty cluster do not set it.
    """
    return any(node.control_plane for node in nodes)


def _list_member_databases(hosts: Sequence[HostFacts]) -> Iterator[tuple[str, _Read]]:
    """Yield the members' databases, the newest first."""
    for host in sorted(hosts, key=_newest_revision, reverse=True):
        path = f"{host.setup.paths.data_dir}/member/snap/db"
        stat = host.data.stats.get(path)
        if stat and stat.kind == "regular file":
            yield f"the data of {host.setup.name}", partial(_read_on_host, host, etcd_prefix(hosts), path)


def _newest_revision(host: HostFacts) -> int:
    return max([host.data.revision or 0, *(status.revision for status in host.statuses)])


def _list_snapshot_files(
    hosts: Sequence[HostFacts], url: str
) -> tuple[list[tuple[str, _Read]], list[tuple[str, _Read]]]:
    """Return the file behind a plan's URL: as a list of local files, or as a list of files elsewhere."""
    prefix = etcd_prefix(hosts)
    source = build_plan_snapshot({"from": url}, Path.cwd()) if url else None
    if source and source.recovery and source.recovery.directory:
        path = Path(source.recovery.directory, "member/snap/db")
        return [(str(path), partial(_read_local, path, prefix))], []
    if source and source.recovery and (directory := source.recovery.member_dir):
        holders = [host for host in hosts if host.setup.name and source.recovery.member in (host.setup.name, FRESHEST)]
        return [], [
            (f"{directory} on {host.setup.name}", partial(_read_on_host, host, prefix, f"{directory}/snap/db"))
            for host in holders
        ]
    if source and source.recovery:
        source = source.base
    if source is None:
        return [], []
    if source.store or held_copy.find(source.source):
        return [], [(source.source, partial(_read_in_store, source.source, prefix))]
    if source.node:
        holders = [host for host in hosts if host.setup.name == source.node]
        return [], [(source.source, partial(_read_on_host, host, prefix, str(source.path))) for host in holders]
    return [(str(source.path), partial(_read_local, source.path, prefix))], []


def _read_local(path: Path, prefix: str) -> _Nodes:
    with path.open("rb") as file:
        return read_nodes(file, prefix)


def _read_on_host(host: HostFacts, prefix: str, path: str) -> _Nodes:
    with scratch.create_file(0) as file, contextlib.closing(HostDisk(target_of(host))) as disk:
        disk.download_keys(path, [f"{prefix}/minions/"], file)
        return read_nodes(file, prefix)


def _read_in_store(url: str, prefix: str) -> _Nodes:
    with open_stored(url) as file:
        return read_nodes(file, prefix)
