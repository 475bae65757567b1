"""Game days, played through a pipe and on a terminal. This file gives away the repairs."""

import itertools
import json
import os
import pty
import select
import subprocess
import sys
import termios
from pathlib import Path

import pytest

from runbook.drill.game_day.faults import FAULTS, choose_scenario
from runbook.drill.record import Json
from runbook.lab import Lab
from tests.support.drill_cluster import Cluster
from tests.support.drill_cluster import cluster as cluster
from tests.support.drills import Drills
from tests.support.events import check_events
from tests.support.network_watch import watch_network
from tests.support.patience import eventually
from tests.unit.drill.conftest import drills as drills

pytestmark = pytest.mark.lab
NAMES = ["cp2", "cp3", "ip-10-20-30-40.eu-west-1.compute.internal"]
WORKS = "kubectl --request-timeout=3s create namespace n$RANDOM"
NOTICE = f"while {WORKS}; do sleep 2; done; game noticed; sleep 10"
EACH = "for n in $(cat /etc/game-day/nodes); do %s; done"
PKI = "/etc/kubernetes/pki/etcd"
RESTORE = "runbook run plan.yaml --yes"
REPAIRS = {
    "data-missing": RESTORE,
    "data-damaged": RESTORE,
    "power-cut": EACH % "game boot $n",
    "link-down": EACH % "game plug $n",
    "alarm": f"ssh cp2 etcdctl --cacert {PKI}/ca.crt --cert {PKI}/peer.crt --key {PKI}/peer.key alarm disarm",
    "static-pod": EACH % "ssh $n sed -i s/-new.crt/.crt/ /etc/kubernetes/manifests/kube-apiserver.yaml",
    "restore-killed": "while pgrep -f 'runbook run'; do sleep 1; done; runbook rollback --yes",
}


@pytest.fixture(scope="module")
def named(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    """The snapshot of a cluster with its own names."""
    lab = Lab(f"named-{os.getpid()}")
    try:
        return Lab.up(lab.name, names=NAMES).snapshot(tmp_path_factory.mktemp("named") / "etcd.db").read_bytes()
    finally:
        lab.down()


def argv(plan: Path, fault: str) -> list[str]:
    games = (choose_scenario(seed, NAMES) for seed in itertools.count())
    seed = next(game.seed for game in games if game.fault.id == fault and game.calm_seconds < 11)
    return [sys.executable, "-m", "runbook", "drill", str(plan), "--game-day", f"--seed={seed}", "--output=json"]


def play(drills: Drills, fault: str, commands: list[str], code: int, **spec: object) -> tuple[Json, list[str]]:
    """Return the score sheet, and the lines that the player saw."""
    words = argv(drills.plan(**spec), fault)
    done = subprocess.run(words, input="\n".join(commands), capture_output=True, text=True, timeout=400)
    assert done.returncode == code, done.stderr
    check_events(words[3:], done.stdout)
    assert list(drills.scratch.iterdir()) == []
    score: Json = json.loads(done.stdout.splitlines()[-1])["game_day"]
    assert [one["command"] for one in score["typed"]] == commands
    return score, done.stderr.splitlines()


@pytest.mark.long
@pytest.mark.parametrize("fault", [fault.id for fault in FAULTS])
def test_each_fault_can_be_noticed_and_repaired(drills: Drills, named: bytes, fault: str) -> None:
    drills.put_taken(named)
    ready = EACH % "for _ in {1..30}; do kubectl -s https://$n:6443 get ns default && break; sleep 2; done"
    score, _ = play(drills, fault, ["game noticed", NOTICE, "game decided", REPAIRS[fault], ready], 0)
    assert (score["fault"]["id"], score["false_alarms"], score["objects_lost"]) == (fault, 1, 0)
    assert set(score["fault"]["nodes"]) <= set(NAMES)
    assert score["notice_seconds"] <= score["decide_seconds"] <= score["restore_seconds"]
    assert (score["writes_lost"] > 0) == (REPAIRS[fault] == RESTORE)


@pytest.mark.long
def test_real_objects_are_listed_and_an_empty_cluster_is_no_recovery(drills: Drills, cluster: Cluster) -> None:
    drills.put_taken(cluster.snapshot)
    gone = f"while kubectl get ns default; do sleep 2; done; until {WORKS}; do sleep 2; done"
    commands = ["kubectl get secrets,clusterroles -A -o name", gone]
    score, saw = play(drills, "data-missing", commands, 7, verify={"encryptionConfig": str(cluster.keys)})
    assert {"secret/known", "clusterrole.rbac.authorization.k8s.io/cluster-admin"} <= set(saw)
    assert (score["recovered"], score["restore_seconds"]) == (False, None)
    assert score["objects_lost"] > 100


def test_the_shell_reaches_only_the_lab(drills: Drills, named: bytes, monkeypatch: pytest.MonkeyPatch) -> None:
    drills.put_taken(named)
    monkeypatch.setenv("AWS_PROFILE", "production")
    attempts = {
        "lab": "ssh cp2 true",
        "network": "(echo > /dev/udp/192.0.2.1/53)",
        "node": "ssh cp2 'echo > /dev/udp/192.0.2.1/53'",
        "store": f"ls {drills.shelf.path}",
        "variable": "printenv AWS_PROFILE",
        "process": "grep -l 'AWS_PROFIL[E]' /proc/*/environ | grep .",
        "program": "test -w /opt/runbook-lab/shared/own/runbook",
    }
    commands, saw = [f"{attempt} &&\necho {name}" for name, attempt in attempts.items()], set()
    assert watch_network(lambda: saw.update(play(drills, "alarm", commands, 7)[1])).forbidden == set()
    assert saw & set(attempts) == {"lab"}


@pytest.mark.long
@pytest.mark.parametrize("killed", [False, True])
def test_a_game_day_on_a_terminal_leaves_nothing_and_restores_the_terminal(
    drills: Drills, named: bytes, killed: bool
) -> None:
    drills.put_taken(named)
    ours, theirs = pty.openpty()
    settings, screen = termios.tcgetattr(theirs), bytearray()

    def shows(text: bytes) -> bool:
        while select.select([ours], [], [], 0)[0]:
            screen.extend(os.read(ours, 4096))
        return text in screen

    def press(keys: bytes, then: bytes) -> None:
        screen.clear()
        os.write(ours, keys)
        eventually(f"the screen shows {then!r}", lambda: shows(then))

    game = subprocess.Popen(argv(drills.plan(), "alarm"), stdin=theirs, stderr=theirs, stdout=subprocess.PIPE)
    try:
        press(b"", b"desk:~#")
        lab = Lab(next(drills.scratch.iterdir()).name)
        namespaces = {os.readlink(f"/proc/{pid}/ns/net") for pid in (lab.holder(), lab.host_pid("desk"))}
        press(b"setsid -f sleep 900; sh -c 'echo $((7 * 111)); exec cat'\r", b"777")
        press(b"\x03", b"desk:~#")
        press(b"ssh cp2\r", b"cp2:~#")
        press(b"logout\r", b"desk:~#")
        assert namespaces <= networks()
        if not killed:
            press(b"exit\r", b"game-day-not-recovered")
            typed = json.loads(game.communicate()[0].splitlines()[-1])["game_day"]["typed"]
            said = {(one["host"], one["command"]) for one in typed[1:]}
            assert said == {("desk", "ssh cp2"), ("cp2", "logout"), ("desk", "exit")}
    finally:
        with game:
            game.kill()
    eventually(
        "nothing is left", lambda: not (lab.dir.exists() or any(drills.scratch.iterdir()) or namespaces & networks())
    )
    assert termios.tcgetattr(theirs) == settings
    os.close(ours)
    os.close(theirs)


def networks() -> set[str]:
    """Return the network namespaces that have a process."""
    return set(
        subprocess.run(["sh", "-c", "readlink /proc/[0-9]*/ns/net"], capture_output=True, text=True).stdout.split()
    )
