"""`finish` on real hosts: it asks whether the cluster serves before it removes the last copy of the old data."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.operate.advice.outage import describe_last_seen
from runbook.operate.replay import replay
from tests.lab.faults.rows import Row
from tests.support.patience import eventually

pytestmark = pytest.mark.lab

MANIFESTS, DATA = "/etc/kubernetes/manifests", "/var/lib/etcd"
Break = Callable[[Row], None]


@pytest.fixture
def row(fresh_lab: Callable[..., Lab], tmp_path: Path) -> Row:
    """A lab of the test's own, which may be spoiled, with a snapshot and a plan."""
    return Row(fresh_lab(nodes=3), tmp_path)


def is_stopped(row: Row, host: str, name: str) -> bool:
    return not row.sh(host, f"crictl ps -q --name '^{name}$'").strip()


def stop_pods(row: Row, host: str, *names: str) -> None:
    """Take static pods out of the kubelet's directory, and wait until their containers are gone."""
    for name in names:
        row.sh(host, f"mv {MANIFESTS}/{name}.yaml /root/")
        if name == "kube-apiserver":  # open watches would keep it for 30 s
            row.sh(host, "sleep 1; pkill -KILL -x kube-apiserver || :")
        eventually(f"{name} is gone on {host}", partial(is_stopped, row, host, name), within=60)


def remove_pods_and_data(row: Row) -> None:
    for host in ("m1", "m2", "m3"):
        stop_pods(row, host, "kube-scheduler", "kube-controller-manager", "kube-apiserver", "etcd")
        row.sh(host, f"rm -rf {DATA}/member")


def replace_data(row: Row) -> None:
    """One member is stopped, and its data replaced by a copy of itself: not what the run put there."""
    stop_pods(row, "m2", "kube-apiserver", "etcd")
    row.sh("m2", f"cp -a {DATA}/member {DATA}/other && rm -rf {DATA}/member && mv {DATA}/other {DATA}/member")
    row.sh("m2", f"mv /root/etcd.yaml /root/kube-apiserver.yaml {MANIFESTS}/")
    row.lab.wait_healthy(90)


def break_etcd(row: Row) -> None:
    row.sh("m3", f"sed -i 's/--name=m3/--no-such-flag/' {MANIFESTS}/etcd.yaml")
    eventually("etcd is down", lambda: "2379" not in row.sh("m3", "ss -Hltn 'sport = :2379'"), within=60)


BREAKS: dict[str, tuple[Break, str]] = {
    "manifests out and data gone everywhere": (remove_pods_and_data, "m1"),
    "the data of one host replaced": (replace_data, "m2"),
    "etcd down on one host": (break_etcd, "m3"),
}


def list_kept_files(row: Row) -> dict[str, str]:
    """By host, the files that `finish` removes. Those that every command writes to are left out."""
    but = "! -name epoch ! -name claims ! -name journal.jsonl ! -path '*/forks/*'"
    text = f"find {DATA} {DATA}-runbook -path '*/test-*' -type f {but} -printf '%p %s\\n' | sort"
    return {h.name: row.sh(h.name, text) for h in row.lab.nodes}


def assert_finish_is_refused(row: Row, who: str) -> str:
    before = list_kept_files(row)
    done = row.runbook("finish", "--yes", code=4)
    assert who in done.stderr
    assert "cluster-not-serving" in done.stderr
    assert "--accept" in done.stderr
    assert list_kept_files(row) == before
    return done.stderr


@pytest.mark.parametrize("what", BREAKS)
def test_a_cluster_that_does_not_serve_keeps_its_old_data(row: Row, what: str) -> None:
    row.runbook("run", row.plan, "--yes")
    row.lab.wait_healthy(60)
    do, who = BREAKS[what]
    do(row)
    assert_finish_is_refused(row, who)
    history = replay(row.lines())
    assert not history.served_at
    assert describe_last_seen(history) in row.status()["means"]
    row.runbook("finish", "--accept", "--yes")
    assert set(list_kept_files(row).values()) == {""}
    assert who in row.status()["means"]


def test_finish_is_refused_while_an_api_server_is_not_ready(row: Row) -> None:
    row.runbook("run", row.plan, "--yes")
    row.lab.wait_healthy(60)
    pids = row.sh("m1", "pgrep -f '[k]ube-apiserver'").split()
    row.sh("m1", f"kill -STOP {' '.join(pids)}")
    assert_finish_is_refused(row, "m1")
    row.sh("m1", f"kill -CONT {' '.join(pids)}")
    row.lab.wait_healthy(60)
    row.runbook("finish", "--yes")


def test_a_rolled_back_run_asks_for_the_old_cluster(row: Row) -> None:
    row.kill_at(("run", row.plan, "--yes"), lambda line: line["event"] == "step" and line["step"] == "StartEtcd")
    row.runbook("rollback", "--yes")
    row.lab.wait_healthy(60)
    stop_pods(row, "m2", "etcd")
    assert_finish_is_refused(row, "m2")
    row.sh("m2", f"mv /root/etcd.yaml {MANIFESTS}/")
    row.lab.wait_healthy(90)
    row.runbook("finish", "--yes")
    assert not any(text.strip() for text in list_kept_files(row).values())
    history = replay(row.lines())
    assert history.served_at
    assert not history.not_serving
    assert describe_last_seen(history) in row.status()["means"]
