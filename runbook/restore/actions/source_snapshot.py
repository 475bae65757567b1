"""Commands and probes to make a snapshot of old data, and to keep an etcd server that can do so later."""

from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.programs.commands import script, script_probe
from runbook.hosts.programs.kept_server import server_path
from runbook.hosts.programs.tools import staged_path
from runbook.plan import check_ids
from runbook.plan.finding import reference_of_check
from runbook.plan.ignoring import ignores_any
from runbook.plan.step import Command, Probe, Target
from runbook.restore import scripts
from runbook.restore.actions.data import etcdutl_path
from runbook.snapshots.etcd_files.wal.source import ReplaySource


def keep_etcd_server(target: Target, series: str = "") -> Command:
    """Keep an etcd server in the run's directory for a rollback; ``CheckPrepared`` reports a failure.

    ``series``: accept only a server of this series ("3.5"), and replace a kept server of another series.
    """
    return supervisor(target).keep_etcd_server(server_path(target), series)


def take_snapshot(target: Target, source: ReplaySource) -> Command:
    """Make a snapshot of the old data: copy it, cut its log, start etcd on the copy, save, clean up."""
    wait_seconds = max(30, int(target.plan.timeouts.restore) - 30)
    needs_room = "no" if ignores_any(target.plan, target.inputs, reference_of_check(check_ids.DISK_SPACE)) else "yes"
    args = (
        *(source.data, source.wal, source.work, source.out, source.server, staged_path(target, "etcdctl")),
        *(str(source.index), str(source.quota), source.file, str(source.offset), source.record),
        *("yes" if source.gently else "no", str(wait_seconds), needs_room, *source.beyond),
    )
    return script(scripts.TAKE_SOURCE, *args, timeout=target.plan.timeouts.restore)


def probe_snapshot_taken(target: Target, source: ReplaySource) -> Probe:
    """Return a probe that passes if the snapshot of the old data exists, and no temporary files are left."""
    args = (source.work, source.out)
    return script_probe(
        "the snapshot of the old data exists", scripts.TAKEN, *args, timeout=target.plan.timeouts.command
    )


def remove_snapshot(target: Target, source: ReplaySource) -> Command:
    """Remove the snapshot of the old data, and all leftovers."""
    return script(scripts.UNTAKE, source.work, source.out, timeout=target.plan.timeouts.restore)


def probe_snapshot_removed(target: Target, source: ReplaySource) -> Probe:
    """Return a probe that passes if the snapshot of the old data and its temporary files are gone."""
    args = (source.work, source.out)
    return script_probe(
        "no snapshot of the old data is left", scripts.UNTAKEN, *args, timeout=target.plan.timeouts.command
    )


def snapshot_stats_command(target: Target, source: ReplaySource) -> Command:
    """Return a read-only command that prints the snapshot's SHA-256, size and revision.

    ``kept_data.parse_snapshot_stats`` reads its output.
    """
    return script(
        scripts.SOURCE_FIGURES, etcdutl_path(target), source.out, timeout=target.plan.timeouts.restore, changes=False
    )
