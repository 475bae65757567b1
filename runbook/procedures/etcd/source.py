"""Commands and probes to make a snapshot of old data, and to keep an etcd server that can do so later."""

from __future__ import annotations

from runbook.cluster.commands import look, script
from runbook.cluster.kept_server import server
from runbook.cluster.tools import staged
from runbook.etcd_files.wal.source import Source
from runbook.model.step import Command, Probe, Target
from runbook.procedures.etcd import scripts
from runbook.procedures.etcd.data import etcdutl
from runbook.supervisors.registry import supervisor


def keep_server(n: Target, series: str = "") -> Command:
    """Keep an etcd server in the run's directory for a rollback; :func:`ask_server` reports a failure.

    ``series``: accept only a server of this series ("3.5"), and replace a kept server of another series.
    """
    return supervisor(n).keep_etcd_server(server(n), series)


def take(n: Target, source: Source) -> Command:
    """Make a snapshot of the old data: copy it, cut its log, start etcd on the copy, save, clean up."""
    wait = max(30, int(n.plan.timeouts.restore) - 30)
    words = (
        *(source.data, source.wal, source.work, source.out, source.server, staged(n, "etcdctl")),
        *(str(source.index), str(source.quota), source.file, str(source.offset), source.record),
        *("yes" if source.gently else "no", str(wait), *source.beyond),
    )
    return script(scripts.TAKE_SOURCE, *words, timeout=n.plan.timeouts.restore)


def taken(n: Target, source: Source) -> Probe:
    """The snapshot of the old data exists, without leftovers."""
    words = (source.work, source.out)
    return look("the snapshot of the old data exists", scripts.TAKEN, *words, timeout=n.plan.timeouts.command)


def untake(n: Target, source: Source) -> Command:
    """Remove the snapshot of the old data, and all leftovers."""
    return script(scripts.UNTAKE, source.work, source.out, timeout=n.plan.timeouts.restore)


def untaken(n: Target, source: Source) -> Probe:
    """No snapshot of the old data is left, and no leftovers."""
    words = (source.work, source.out)
    return look("no snapshot of the old data is left", scripts.UNTAKEN, *words, timeout=n.plan.timeouts.command)


def ask_figures(n: Target, source: Source) -> Command:
    """Read-only: the snapshot's SHA-256, size and revision; see :func:`figures`."""
    return script(scripts.SOURCE_FIGURES, etcdutl(n), source.out, timeout=n.plan.timeouts.restore, changes=False)
