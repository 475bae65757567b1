"""The data itself: snapshots, restored copies, disks and old directories that are not what they should be."""

import re
import shlex
import time
from functools import partial
from pathlib import Path

import pytest

from runbook.engine.recent_answers import ANSWER_LIFETIME
from runbook.lab.fill import connect_etcd
from runbook.plan.file.load import load
from runbook.plan.step import RunInputs, Target
from runbook.restore.actions.member_probes import probe_same_data_everywhere
from tests.lab.faults.conftest import Fresh
from tests.lab.faults.rows import Row
from tests.lab.restore.rig import HASHES, clause_of, objection
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import reaches
from tests.support.patience import eventually

DATA = "/var/lib/etcd"
MANIFESTS = "/etc/kubernetes/manifests"
CUT_OFF = """#!/bin/sh
case "$*" in *--data-dir*) ;; *) exec REAL "$@" ;; esac
REAL "$@" &
pid=$!
while [ "$1" != --data-dir ]; do shift; done
while [ ! -e "$2/member/snap/db" ]; do :; done
kill -9 $pid
wait $pid
"""
"""etcdutl, killed as soon as it has made a database: then there is no WAL yet."""
STOPPED = """
mv {m}/etcd.yaml /root/etcd.yaml
while [ -n "$(crictl ps -q --name '^etcd$')" ]; do crictl stop $(crictl ps -q --name '^etcd$'); sleep 0.1; done
"""
BREAK = {
    "missing": "rm -rf {d}",
    "garbage": "for f in $(find {d} -type f); do head -c 100000 /dev/urandom > $f; done",
}


def run_of(row: Row) -> str:
    """The newest run's id."""
    return str(row.lines()[0]["run"])


def begun(row: Row, step: str) -> bool:
    """Whether a step has begun in the newest run."""
    return any(line["event"] == "step" and line["step"] == step for line in row.lines())


def other_copy(row: Row, host: str, *, token: str = "", snapshot: str = "snapshot.db") -> None:
    """Restore something else where a host keeps its restored copy, as somebody might by hand."""
    run, node = run_of(row), row.lab.host(host)
    cluster = ",".join(f"{h.name}=https://{h.ip}:2380" for h in row.lab.nodes)
    place = f"{DATA}/.{run}.restored"
    source = snapshot if snapshot.startswith("/") else f"/var/lib/etcd-runbook/{run}/{snapshot}"
    words = ["etcdutl", "snapshot", "restore", source, "--data-dir", "/root/copy", "--name", host]
    words += ["--initial-cluster", cluster, "--initial-cluster-token", token or run]
    words += ["--initial-advertise-peer-urls", f"https://{node.ip}:2380"]
    words += ["--bump-revision", str(BUMP), "--mark-compacted"]
    row.sh(host, f"rm -rf /root/copy && {shlex.join(words)} && rm -r {place}/member && mv /root/copy/member {place}/")


# --- while preparing ---


@pytest.mark.sample
def test_a_run_is_refused_if_the_staged_snapshot_is_replaced(row: Row) -> None:
    """The staged snapshot is replaced by another whole one | on one host, after staging."""

    def replace() -> None:
        place = f"/var/lib/etcd-runbook/{run_of(row)}/snapshot.db"
        done = row.lab.exec_bytes("m2", ["sh", "-c", f"cat > {place}"], other.read_bytes())
        assert done.returncode == 0
        time.sleep(ANSWER_LIFETIME + 1)  # what was seen a moment ago is not asked again

    other = row.lab.snapshot(row.home / "other.db")
    said = row.during(("run", row.plan, "--yes"), reaches("StageSnapshot", "DONE"), replace, code=3)
    assert "m2" in said.stderr
    assert "sha256" in said.stderr
    assert not begun(row, "StopApiServers")
    for host in ("m1", "m2", "m3"):
        assert not row.sh(host, f"ls -d {DATA}/.*.rest* /var/lib/etcd-runbook* 2>/dev/null || :")
    row.untouched()


REPLACED = """#!/bin/sh
# somebody copies another snapshot over the staged one, in the moment before etcdutl reads it
case "$*" in *"snapshot restore --help"*) exec REAL "$@" ;; esac
if [ "$1 $2" = "snapshot restore" ]; then cp /root/other.db "$3"; fi
exec REAL "$@"
"""


def test_a_run_is_refused_if_the_snapshot_is_replaced_just_before_etcdutl_reads_it(row: Row) -> None:
    """The staged snapshot is replaced by another whole one | on one host, just before etcdutl reads it."""
    other, place = row.lab.snapshot(row.home / "other.db"), "/usr/local/sbin/etcdutl"
    row.lab.exec_bytes("m2", ["sh", "-c", "umask 077; cat > /root/other.db"], other.read_bytes())
    real = row.sh("m2", "command -v etcdutl").strip()
    row.later(lambda: row.sh("m2", f"rm -f {place} /root/other.db"))
    row.lab.exec("m2", ["sh", "-c", f"cat > {place} && chmod 755 {place}"], REPLACED.replace("REAL", real), check=True)
    said = row.runbook("run", row.plan, "--yes", code=3)
    assert "m2" in said.stderr
    assert "the snapshot was replaced before it was restored" in said.stderr
    assert not begun(row, "StopApiServers")
    for host in ("m1", "m2", "m3"):
        assert not row.sh(host, f"ls -d {DATA}/.*.rest* /var/lib/etcd-runbook* 2>/dev/null || :")
    row.untouched()


FULL = """#!/bin/sh
case "$*" in *--data-dir*) fallocate -l $(( $(stat -f -c '%a * %S' /var/lib) - 16777216 )) /var/lib/filler ;; esac
exec REAL "$@"
"""
"""etcdutl, on a disk that somebody fills in the moment before it restores."""


def test_a_full_data_disk_refuses_the_run_and_changes_nothing(fresh: Fresh) -> None:
    """The data disk is full | on one host, while restoring beside the data."""
    row, place = fresh(disk="900m"), "/usr/local/sbin/etcdutl"
    real = row.sh("m2", "command -v etcdutl").strip()
    row.lab.exec("m2", ["sh", "-c", f"cat > {place} && chmod 755 {place}"], FULL.replace("REAL", real), check=True)
    said = row.runbook("run", row.plan, "--yes", code=3)
    assert "Error: m2: the root file system is full" in said.stderr
    assert "no space left" not in said.stderr.lower()
    (log,) = re.findall(r"\S+/debug\.log", said.stderr)
    assert "no space left" in Path(log).read_text().lower()
    assert not row.sh("m2", f"ls -d {DATA}/.*.rest* 2>/dev/null || :")
    row.untouched()
    row.sh("m2", f"rm /var/lib/filler {place}")
    row.runbook("run", row.plan, "--yes")
    row.outcome = "refused, nothing changed; with room: restored"
    row.restored()


def test_a_killed_etcdutl_refuses_the_run_and_changes_nothing(row: Row) -> None:
    """Etcdutl is killed | on one host, half-way through its restore."""
    place = "/usr/local/sbin/etcdutl"
    real = row.sh("m2", "command -v etcdutl").strip()
    row.later(lambda: row.sh("m2", f"rm -f {place}"))
    row.lab.exec("m2", ["sh", "-c", f"cat > {place} && chmod 755 {place}"], CUT_OFF.replace("REAL", real), check=True)
    said = row.runbook("run", row.plan, "--yes", code=3)
    assert "m2" in said.stderr
    row.untouched()
    assert not row.sh("m2", f"ls -d {DATA}/.*.rest* 2>/dev/null || :")
    row.sh("m2", f"rm {place}")
    row.runbook("run", row.plan, "--yes")
    row.outcome = "refused, nothing changed; again: restored"
    row.restored()


# --- what was restored is not what was planned ---


def test_a_missing_restored_wal_halts_the_run_before_etcd_starts(row: Row) -> None:
    """The restored WAL is missing | on one host, when the outage begins."""
    row.kill_at(("run", row.plan, "--yes"), reaches("StopApiServers", "ACTING"))
    row.sh("m2", f"rm -r {DATA}/.{run_of(row)}.restored/member/wal")
    said = row.runbook("resume", code=4)
    assert "m2" in said.stderr
    assert "WAL" in said.stderr
    assert not begun(row, "StartEtcd")
    row.runbook("rollback")
    row.outcome = "halted before etcd is started; rolled back"
    row.rolled_back()


def test_a_member_with_other_data_halts_the_run_before_the_api_servers_start(row: Row) -> None:
    """Another snapshot's data, same token, same names | restored on one host."""
    row.write_plan(timeouts={"quorum": "40s"})
    row.lab.snapshot(row.home / "other.db")
    row.kill_at(("run", row.plan, "--yes"), reaches("StopApiServers", "ACTING"))
    row.later(lambda: row.sh("m3", "rm -rf /root/other.db /root/copy"))
    row.lab.exec_bytes("m3", ["sh", "-c", "cat > /root/other.db"], (row.home / "other.db").read_bytes())
    other_copy(row, "m3", snapshot="/root/other.db")
    said = row.runbook("resume", code=4)
    plan = load(row.plan)
    proof = probe_same_data_everywhere(Target(plan, RunInputs(run_of(row)), plan.nodes[0]))
    (claim,) = [question.claim for question in proof.questions if clause_of(question) == HASHES]
    assert objection(proof, HASHES) in said.stderr or claim in said.stderr
    assert not begun(row, "StartApiServers")
    row.runbook("rollback")
    row.outcome = "halted by the hashes, no API server was started; rolled back"
    row.rolled_back()


def test_a_member_with_another_cluster_token_halts_the_run_before_the_api_servers_start(row: Row) -> None:
    """Another cluster token | in the restored copy of one host."""
    row.write_plan(timeouts={"quorum": "40s"})
    row.kill_at(("run", row.plan, "--yes"), reaches("StopApiServers", "ACTING"))
    other_copy(row, "m3", token="etcd-cluster")
    said = row.runbook("resume", code=4)
    assert "m3" in said.stderr
    assert not begun(row, "StartApiServers")
    row.runbook("rollback")
    row.outcome = "halted, no API server was started; rolled back"
    row.rolled_back()


# --- what comes back with a snapshot ---


def test_an_alarm_in_the_snapshot_is_cleared_by_the_run(row: Row) -> None:
    """A NOSPACE alarm | in the snapshot."""

    def alarm(action: str) -> None:
        def call() -> None:
            etcd = connect_etcd(row.lab, row.lab.nodes[0])
            own = etcd.call("/v3/maintenance/status", {})["header"]["member_id"]
            etcd.call("/v3/maintenance/alarm", {"action": action, "memberID": own, "alarm": "NOSPACE"})
            etcd.close()

        row.lab.in_operator(call)

    row.put("era", "kept")
    row.etcdctl("m1", "del", "after")
    row.later(lambda: alarm("DEACTIVATE"))
    alarm("ACTIVATE")
    row.snapshot_revision = row.revision("m1")
    row.lab.snapshot(row.snapshot)
    alarm("DEACTIVATE")
    row.put("era", "lost")
    row.write_plan()
    row.runbook("run", row.plan, "--yes")
    row.outcome = "the run has cleared the alarm: restored"
    row.restored()


def test_a_snapshot_with_authentication_and_no_matching_user_is_refused_before_the_outage(row: Row) -> None:
    """Authentication is enabled | in the snapshot."""
    root = ("--user", "root:pw")

    def disable() -> None:
        row.etcdctl("m1", "auth", "disable", *root)

    row.put("era", "kept")
    row.etcdctl("m1", "del", "after")
    for words in (("user", "add", "root:pw"), ("role", "add", "root"), ("user", "grant-role", "root", "root")):
        row.etcdctl("m1", *words)
    row.snapshot_revision = row.revision("m1")
    row.etcdctl("m1", "auth", "enable")
    try:
        row.etcdctl("m1", "snapshot", "save", "/root/auth.db", *root)
    finally:
        disable()
    row.snapshot.write_bytes(row.lab.exec_bytes("m1", ["cat", "/root/auth.db"]).stdout)
    row.put("era", "lost")
    row.later(lambda: row.sh("m1", "rm -f /root/auth.db"))
    row.lab.wait_healthy(120)
    row.write_plan()
    said = row.runbook("run", row.plan, "--yes", code=3)
    assert "snapshot-users" in said.stdout + said.stderr
    assert not begun(row, "StopApiServers")
    assert row.get("m1", "era") == "lost"
    row.outcome = "refused before the outage: no certificate is a user"
    row.etcdctl("m1", "user", "delete", "root")
    row.etcdctl("m1", "role", "delete", "root")


def test_restoring_the_same_snapshot_again_needs_a_larger_bump(row: Row) -> None:
    """The same snapshot is restored again | under a living revision that is higher by now."""
    row.runbook("run", row.plan, "--yes")
    first = run_of(row)
    for number in range(5):
        row.put("between", str(number))
    row.write_plan(cluster={"bumpRevision": 1_000_000_000})  # only the default would grow
    said = row.runbook("run", row.plan, "--yes", code=3)
    _, found, rest = said.stderr.partition("spec.cluster.bumpRevision: ")
    assert found, said.stderr
    bump = int("".join(c for c in rest.split()[0] if c.isdigit()))
    row.write_plan(cluster={"bumpRevision": bump})
    row.runbook("run", row.plan, "--yes")
    row.runbook("finish", first, "--yes", "--accept")  # the second run's data is in place
    row.assert_restored(row.snapshot_revision + bump)
    assert row.get("m1", "between") == ""
    row.outcome = "refused, with the number that would do; with it: restored"
    row.restored()


# --- the old data ---


@pytest.mark.parametrize("what", BREAK)
def test_a_restore_works_if_the_old_data_is_missing_or_garbage(row: Row, what: str) -> None:
    """The data directory is missing, or full of garbage | on all hosts."""
    for host in row.lab.nodes:
        row.sh(host.name, STOPPED.format(m=MANIFESTS))
    for host in row.lab.nodes:
        row.sh(host.name, BREAK[what].format(d=DATA))
    for host in row.lab.nodes:
        row.sh(
            host.name, f"cp /root/etcd.yaml {MANIFESTS}/.etcd.yaml && mv {MANIFESTS}/.etcd.yaml {MANIFESTS}/etcd.yaml"
        )
    seen = "crictl ps -a -q --name '^etcd$'"
    eventually("the kubelets have tried", lambda: all(row.sh(h.name, seen) for h in row.lab.nodes), within=120)
    row.runbook("run", row.plan, "--yes")
    row.restored()


def test_a_rollback_halts_and_changes_nothing_if_the_kept_old_data_was_removed(row: Row) -> None:
    """The kept old data was removed by hand | on one host, before a rollback."""

    def seen() -> list[str]:
        return [row.sh(h.name, f"ls -A {DATA} {DATA}/.*.old {MANIFESTS}") for h in row.lab.nodes]

    row.kill_at(("run", row.plan, "--yes"), reaches("StartEtcd", "DONE"))
    place = f"{DATA}/.{run_of(row)}.old/member"
    row.sh("m2", f"mv {place} /root/old-member")
    before = seen()
    said = row.runbook("rollback", code=4)
    assert f"m2: the old data that was at {place} is gone: put it back there" in said.stderr
    assert "m2:" in said.stderr.partition("By hand:\n")[2].splitlines()[0]
    assert f"mv -T /WHERE/IT/IS/member {place}" in said.stderr
    assert seen() == before
    row.sh("m2", f"mv /root/old-member {place}")
    row.runbook("rollback")
    row.outcome = "halted, nothing changed, prints the manual card; put back: rolled back"
    row.rolled_back()


def test_finish_removes_nothing_if_the_restored_cluster_is_gone(fresh: Fresh) -> None:
    """The manifests and the restored data are removed by hand | on every host, after the restore, then `finish`."""
    row = fresh()
    row.runbook("run", row.plan, "--yes")
    for host in ("m1", "m2", "m3"):
        row.sh(host, f"mkdir -p /root/m; mv {MANIFESTS}/*.yaml /root/m/")
    for host in ("m1", "m2", "m3"):
        eventually(f"etcd of {host} is gone", partial(no_etcd, row, host), within=90)
        row.sh(host, f"rm -rf {DATA}/member")
    run = run_of(row)
    done = row.runbook("finish", "--yes", code=4)
    assert "cluster-not-serving" in done.stderr
    for host in ("m1", "m2", "m3"):
        assert row.sh(host, f"ls {DATA}/.{run}.old/member/snap/db")
        assert row.sh(host, f"ls /var/lib/etcd-runbook/{run}/manifests/etcd.yaml")
    row.outcome = "exit 4, nothing removed"


def no_etcd(row: Row, host: str) -> bool:
    """Whether no etcd runs on a host."""
    return not row.sh(host, "crictl ps -q --name '^etcd$'").strip()
