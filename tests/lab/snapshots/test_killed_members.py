"""On lab hosts over SSH: a server is kept, killed members' logs are read, and the winner's data becomes a snapshot."""

import errno
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.hosts.programs import kept_server
from runbook.hosts.programs.kept_server import parse_kept_version, version_question
from runbook.lab import Lab
from runbook.operate.late_rollback.rollback_source import scan_host_log
from runbook.plan.step import Probe, Target, probe
from runbook.restore import set_aside_data
from runbook.restore.actions import host, source_snapshot
from runbook.snapshots.etcd_files.wal.source import ReplaySource, source_of
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail
from tests.lab.conftest import NAME
from tests.lab.restore.rig import DATA, ETCDCTL, MANIFESTS, OWN, Rig, end_leases, plan_of, said, sh, succeeded
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.gate("labs")]
RUN = "source-20260409t140000z-00aa"


@pytest.fixture
def rig(tmp_path: Path) -> Iterator[Rig]:
    """Three nodes, with a run's directory on each."""
    lab = Lab.up(f"{NAME}-source", nodes=3)
    snapshot = tmp_path / "snapshot.db"
    try:
        lab.snapshot(snapshot)
        rig = Rig(lab, plan_of(lab, snapshot), RUN)
        try:
            succeeded(
                rig.act({target.name: [host.make_run_dir(target), host.lock(target)] for target in rig.nodes}, "lock")
            )
            yield rig
        finally:
            rig.close()
    finally:
        lab.down()


def kill_and_put_aside(rig: Rig) -> tuple[set[str], int]:
    """Acknowledged writes until all etcds are killed at once; the keys, and the last revision that was told."""
    lab = rig.lab
    for name in (target.name for target in rig.nodes):
        sh(lab, name, f"mkdir -p /root/parked && mv {MANIFESTS}/kube-*.yaml /root/parked/")
    for name in (target.name for target in rig.nodes):
        eventually("no API server", lambda name=name: not sh(lab, name, "crictl ps -q --name kube-"))  # type: ignore[misc]
    end_leases(lab)
    written, revision = set(), 0
    text = 'i=0; while :; do "$@" put /w/$i v -w json || exit; echo " $i"; i=$(( i + 1 )); done'
    words = ["sh", "-c", text, "sh", *ETCDCTL, OWN]
    writer = lab.popen("m1", words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert writer.stdout is not None
    for _ in range(60):
        line = writer.stdout.readline().decode()
        revision = json.loads(line)["header"]["revision"]
        written.add(f"/w/{int(writer.stdout.readline())}")
    for name in ("m1", "m2", "m3"):
        sh(lab, name, f"mv {MANIFESTS}/etcd.yaml /root/parked/; pkill -9 -x etcd || :")
    writer.kill()
    told = writer.stdout.read()
    writer.wait(30)
    writer.stdout.close()
    for rest in told.decode().splitlines():
        if rest.startswith("{"):
            revision = json.loads(rest)["header"]["revision"]
        elif rest.strip().isdigit():
            written.add(f"/w/{int(rest)}")
    for name in ("m1", "m2", "m3"):
        eventually("etcd ended", lambda name=name: not sh(lab, name, "pgrep -x etcd || :"))  # type: ignore[misc]
        sh(lab, name, f"mkdir -m 700 {DATA}/.{RUN}.old && mv {DATA}/member {DATA}/.{RUN}.old/member")
    return written, revision


def old(target: Target, log: Log) -> ReplaySource:
    return source_of(
        log,
        data=f"{DATA}/.{RUN}.old",
        wal="",
        work=f"{DATA}/.{RUN}.back-1.source",
        out=f"{target.run_dir}/back-1.db",
        server=kept_server.server_path(target),
    )


def test_every_acknowledged_write_of_killed_etcds_is_in_the_snapshot(rig: Rig) -> None:
    lab, nodes = rig.lab, {target.name: target for target in rig.nodes}
    succeeded(rig.act({target.name: [source_snapshot.keep_etcd_server(target)] for target in rig.nodes}, "keep"))
    said(rig.ask({target.name: server_kept(target) for target in rig.nodes}))
    answers = rig.answers({target.name: [kept_server.version_question(target)] for target in rig.nodes})
    versions = {kept_server.parse_kept_version(result) for (result,) in answers.values()}
    assert len(versions) == 1
    assert None not in versions
    written, revision = kill_and_put_aside(rig)

    kept = f"{DATA}/.{RUN}.old/member/wal"
    logs = lab.in_operator(lambda: {name: scan_host_log(rig._fleet, name, kept) for name in nodes})
    assert {log.tail for log in logs.values()} <= {LogTail.WHOLE, LogTail.TORN}
    winner = max(logs, key=lambda name: (logs[name].last_term, logs[name].last_index))
    assert logs[winner].voters == frozenset(log.node_id for log in logs.values())

    target, taken = nodes[winner], old(nodes[winner], logs[winner])
    before = sh(lab, winner, f"find {DATA}/.{RUN}.old -type f -exec sha256sum {{}} + | sort")
    succeeded(rig.act({winner: [source_snapshot.take_snapshot(target, taken)]}, "take"))
    said(rig.ask({winner: source_snapshot.probe_snapshot_taken(target, taken)}))
    (result,) = rig.answers({winner: [source_snapshot.snapshot_stats_command(target, taken)]})[winner]
    figures = set_aside_data.parse_snapshot_stats(result)
    assert revision <= figures.revision <= revision + 1, "one write may have been cut off before it was told"
    assert before == sh(lab, winner, f"find {DATA}/.{RUN}.old -type f -exec sha256sum {{}} + | sort")
    assert sh(lab, winner, f"stat -c '%a %U' {taken.out}").split() == ["600", "root"]
    assert sh(lab, winner, "pgrep -x etcd-server || :") == ""
    assert sh(lab, winner, f"ls -A {DATA}").split() == [f".{RUN}.old"]
    strings = sh(lab, winner, f"grep -aoE '/w/[0-9]+' {taken.out} | sort -u").split()
    assert written <= set(strings)

    full = ReplaySource(**{**taken.__dict__, "out": f"{target.run_dir}/again.db"})
    sh(lab, winner, "mkdir -p /root/small && mount -t tmpfs -o size=90m none /root/small")
    small = ReplaySource(**{**full.__dict__, "work": "/root/small/work"})
    refused = rig.act({winner: [source_snapshot.take_snapshot(target, small)]}, "full")[winner]
    assert refused.code == errno.ENOSPC, refused
    said(rig.ask({winner: source_snapshot.probe_snapshot_removed(target, small)}))
    succeeded(rig.act({winner: [source_snapshot.remove_snapshot(target, taken)]}, "untake"))
    said(rig.ask({winner: source_snapshot.probe_snapshot_removed(target, taken)}))


def server_kept(target: Target) -> Probe:
    return probe(
        "an etcd server is kept",
        version_question(target),
        lambda r: "" if parse_kept_version(r) else r.tail() or "none is",
    )
