"""Commands and probes to restore data that was set aside: its log, its snapshot, and the cluster's last revision."""

from collections.abc import Sequence

from runbook.hosts.programs import kept_server
from runbook.hosts.programs.clients import etcdctl
from runbook.hosts.programs.commands import path_in_generation_dir, script
from runbook.hosts.programs.ports import client_port
from runbook.plan import data_directories
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.step import EMPTY_PROBE, Action, Command, Probe, Target
from runbook.restore import scripts
from runbook.restore.actions import source_snapshot
from runbook.restore.set_aside_data import SERIES_KEY, set_aside_data_dir
from runbook.snapshots.etcd_files.wal.source import ReplaySource

QUOTA_BYTES = 16 * 1024**3
"""Bytes: above any manifest's ``--quota-backend-bytes``, so that the temporary etcd accepts all old data."""


def make_snapshot(target: Target) -> Sequence[Action]:
    """On the host with the newest log, make a snapshot of its set-aside data, with an etcd server of its series."""
    if not _is_source_host(target):
        return []
    # If no suitable server was kept before the outage, the etcd that runs on the data in place may be one now.
    series = str(target.inputs.generation.wal_cut.get(SERIES_KEY, ""))
    return [
        source_snapshot.keep_etcd_server(target, series),
        source_snapshot.take_snapshot(target, build_source(target)),
    ]


def probe_snapshot_made(target: Target) -> Probe:
    """Return a probe that passes if the snapshot exists and is complete on the host that makes it."""
    if not _is_source_host(target):
        return EMPTY_PROBE
    return source_snapshot.probe_snapshot_taken(target, build_source(target))


def remove_snapshot(target: Target) -> Sequence[Action]:
    """Stop the temporary etcd, and remove the snapshot and all leftovers."""
    return [source_snapshot.remove_snapshot(target, build_source(target))] if _is_source_host(target) else []


def probe_snapshot_removed(target: Target) -> Probe:
    """Return a probe that passes if no temporary etcd runs, and nothing of the snapshot is left."""
    if not _is_source_host(target):
        return EMPTY_PROBE
    return source_snapshot.probe_snapshot_removed(target, build_source(target))


def _is_source_host(target: Target) -> bool:
    return target.name == target.inputs.generation.source_host


def build_source(target: Target) -> ReplaySource:
    """The paths and settings for making the snapshot, on the host that makes it."""
    tag = target.previous_data_tag
    paths = target.node.paths
    cut = target.inputs.generation.wal_cut
    return ReplaySource(
        data=set_aside_data_dir(target),
        wal=HiddenDirectory.OLD.path_in(paths.wal_dir, tag) if paths.wal_dir else "",
        work=HiddenDirectory.SOURCE.path_in(data_directories.hidden_dirs_parent(target), target.data_tag),
        out=path_in_generation_dir(target, "snapshot.db"),
        server=kept_server.server_path(target),
        index=int(cut["index"]),
        file=str(cut["file"]),
        offset=int(cut["offset"]),
        record=str(cut["record"]),
        beyond=tuple(map(str, cut["beyond"])),
        quota=QUOTA_BYTES,
        gently=bool(cut["gently"]),
    )


def etcd_status_command(target: Target) -> Command:
    """Ask the host's own etcd for its revision, if its port is open."""
    query = etcdctl(target, "endpoint", "status", "-w", "json", timeout=5).unmasked_argv()
    return script(scripts.IF_OPEN, str(client_port(target)), *query, timeout=10, changes=False)


def snapshot_stats_command(target: Target) -> Command:
    """Ask the host that made the snapshot for its SHA-256, size and revision."""
    return source_snapshot.snapshot_stats_command(target, build_source(target))
