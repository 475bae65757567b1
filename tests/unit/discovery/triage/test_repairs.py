"""What the printed commands may never do."""

from __future__ import annotations

import itertools
import shlex
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.discovery.triage.decision import Kind
from runbook.discovery.triage.facts import KUBELET, Cluster
from runbook.discovery.triage.repairs import DROP_FORCE, SAME_HASH
from tests.unit.discovery.triage.test_decision import DELETED, STATES, cluster, report


def commands(c: Cluster, kind: Kind) -> list[str]:
    return [step.command for way in report(c).ways if way.id is kind for step in way.steps if step.command]


def position(lines: list[str], *words: str) -> int:
    return next(at for at, line in enumerate(lines) if all(word in line for word in words))


def changed(c: Cluster, **facts: object) -> Cluster:
    """Change the first member."""
    return replace(c, members=(replace(c.members[0], **facts), *c.members[1:]))


def test_no_command_selects_a_container_outside_kube_system() -> None:
    for states in itertools.combinations(STATES, 2):
        lines = [step.command for way in report(cluster(" ".join(("up", *states)))).ways for step in way.steps]
        assert all("kube-system" in line for line in lines if "crictl" in line)


@pytest.mark.parametrize(
    ("states", "kind"), [("stopped up up", Kind.RESTART), ("stopped up up", Kind.REPLACE), ("expired", Kind.RENEW)]
)
def test_force_new_cluster_is_removed_first(states: str, kind: Kind) -> None:
    c = changed(cluster(states), forces_new_cluster=True, dangers=("it is set",))
    assert DROP_FORCE in shlex.split(shlex.split(commands(c, kind)[0])[-1])


@pytest.mark.parametrize(
    ("line", "removed"),
    [
        ("    - --force-new-cluster", True),
        ("    - -force-new-cluster=true", True),
        ("    command: [etcd, --force-new-cluster]", False),
        ("    - name: ETCD_FORCE_NEW_CLUSTER", False),
    ],
)
def test_the_removal_fails_if_the_setting_stays(line: str, removed: bool, tmp_path: Path) -> None:
    manifest = tmp_path / "etcd.yaml"
    manifest.write_text(f"    - etcd\n{line}\n    - --name=m1\n")
    ended = subprocess.run(["sh", "-c", DROP_FORCE, manifest], capture_output=True, check=False)
    assert (ended.returncode == 0) == removed == (manifest.read_text() == "    - etcd\n    - --name=m1\n")


def test_a_renewal_never_stops_etcd_and_stops_pods_only_under_a_running_kubelet() -> None:
    lines = commands(changed(cluster("expired expired stopped"), stopped=(KUBELET,)), Kind.RENEW)
    stops = [line for line in lines if "crictl stop" in line]
    assert len(stops) == 2
    assert all("systemctl is-active kubelet && crictl" in line and "etcd" not in line for line in stops)
    assert position(lines, "cp1", "start kubelet") < position(lines, "cp1", "crictl stop")


def test_an_expired_kubelet_certificate_is_replaced_before_the_kubelet_starts() -> None:
    steps = report(cluster("kubelet-expired up up")).ways[0].steps
    assert [step.command for step in steps] == ["", "ssh root@cp1 systemctl start kubelet"]


def test_a_replacement_compares_the_hashes_first_and_adds_a_learner() -> None:
    lines = commands(cluster("up up wiped"), Kind.REPLACE)
    assert position(lines, "hashkv", "--endpoints=https://cp2:2379", "--rev=900") == 0
    assert position(lines, "member add", "--learner") < position(lines, "start kubelet") < position(lines, "promote")


@pytest.mark.parametrize(
    ("etcdctl", "goes_on"),
    [("echo a, 1, 9; echo b, 1, 9", True), ("echo a, 1; echo b, 2", False), ("echo a, 1; exit 1", False)],
)
def test_the_comparison_fails_unless_all_answer_with_one_hash(etcdctl: str, goes_on: bool) -> None:
    ended = subprocess.run(["sh", "-c", SAME_HASH, "sh", "-c", etcdctl], capture_output=True, check=False)
    assert (ended.returncode == 0) == goes_on


def test_the_wrong_member_stops_before_the_one_that_it_kept_from_starting_returns() -> None:
    lines = commands(cluster("refused hash-1 diverged"), Kind.REPLACE)
    assert position(lines, "cp3", "crictl stop") < position(lines, "cp1", "kubelet") < position(lines, "remove 3")
    assert not any("remove 1" in line for line in lines)


def test_a_host_that_was_reset_is_removed_and_not_started() -> None:
    assert commands(cluster("reset up up"), Kind.REPLACE)[-1] == "ssh root@cp2 etcdctl member remove 1"


def test_clearing_the_alarm_keeps_a_deletion_within_reach() -> None:
    lines = commands(cluster("up", alarms=("NOSPACE",), deletions=DELETED, compacted=100), Kind.ALARM)
    assert lines[0].endswith("compact --physical 499")


def test_no_defragmentation_without_room() -> None:
    lines = commands(changed(cluster("up up up", alarms=("NOSPACE",)), room_to_defragment=False), Kind.ALARM)
    assert [line.split()[1] for line in lines if "defrag" in line] == ["root@cp2", "root@cp3"]
