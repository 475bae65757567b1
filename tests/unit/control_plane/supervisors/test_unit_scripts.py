"""The scripts for units in a real shell, with a stand-in for systemctl.

`tests/cluster/real/units.py` has the real one.
"""

import hashlib
import itertools
import os
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.supervisors.mixed import in_turn
from runbook.control_plane.supervisors.registry import supervisor
from runbook.control_plane.supervisors.systemd import unit
from runbook.operate.nodes.changed_manifests import parse_manifests
from runbook.plan.plan import Node, Paths, Plan, RunsAs
from runbook.plan.services import ETCD, SYSTEMD
from runbook.plan.step import Command, Probe, Result, RunInputs, Target
from tests.support.acting import act

CUT = """#!/bin/sh
read -r left < "$ROOT/left"
echo $((left - 1)) > "$ROOT/left"
[ "$left" != 0 ] || kill -KILL 0
exec {} "$@"
"""
"""Kills the whole command instead of starting the program, once so many of these programs have run."""


class Host:
    def __init__(self, root: Path, state: str = "active") -> None:
        self.root = root
        for name in ("units", "bin", "runs/r"):
            (root / name).mkdir(parents=True)
        files = {"units/etcd.service": "[Service]\n", "etcd.env": "ETCD_NAME=a\n", "etcd.yml": "name: a\n"}
        for name, text in {**files, "state": f"{state}\n", "loaded": "", "left": "-1\n"}.items():
            (root / name).write_text(text)
        programs = {name: shutil.which(name) for name in ("mv", "rm", "mkdir", "rmdir", "touch")}
        for name, real in {**programs, "systemctl": Path(__file__).with_name("systemctl.sh")}.items():
            (root / "bin" / name).write_text(CUT.replace("{}", str(real)))
            (root / "bin" / name).chmod(0o755)
        node = Node("a", "a", (), (), paths=Paths(workspace=str(root / "runs")), services=(ETCD,))
        plan = Plan("p", (node,), runs_as=RunsAs(SYSTEMD, etcd_unit="etcd.service"))
        self.units = supervisor(Target(plan, RunInputs(run="r"), node))

    def run(self, command: Command, cut: int = -1) -> Result:
        (self.root / "left").write_text(f"{cut}\n")
        argv = [str(self.root / "units") if word == unit.DIRECTORY else word for word in command.unmasked_argv()]
        env = {"ROOT": str(self.root), "PATH": f"{self.root / 'bin'}:{os.environ['PATH']}"}
        done = subprocess.run(argv, env=env, capture_output=True, text=True, start_new_session=True, check=False)
        return Result(done.returncode, done.stdout, done.stderr)

    def find_objections(self, probe: Probe) -> str:
        return "".join(str(question.judge(self.run(question.command))) for question in probe.questions)

    def stop(self, cut: int = -1) -> Result:
        (command,) = self.units.stop(ETCD)
        return self.run(command, cut)

    def add_dependent(self, name: str, *, requires: str, state: str = "active") -> Path:
        """Add a unit that systemd stops together with etcd, and return the file with its state."""
        with (self.root / f"required-by.{requires}").open("a") as required_by:
            required_by.write(f"{name} ")
        (self.root / "dependents").mkdir(exist_ok=True)
        (self.root / "dependents" / name).write_text(f"{state}\n")
        return self.root / "dependents" / name

    def assert_as_it_was(self, state: str = "active") -> None:
        assert os.listdir(self.root / "units") == ["etcd.service"], self.root
        assert (self.root / "state").read_text() == f"{state}\n", self.root
        assert (self.root / "loaded").read_text() == "", self.root
        assert not self.find_objections(self.units.enabled(ETCD)), self.root


def require_host_with_saved_config(root: Path, state: str = "active") -> Host:
    host = Host(root, state)
    assert host.run(host.units.save_config()).ok
    return host


def test_a_stopped_unit_stays_stopped(tmp_path: Path) -> None:
    host = require_host_with_saved_config(tmp_path)
    assert "is active" in host.find_objections(host.units.stopped(ETCD))
    assert host.stop().ok
    host.run(Command(("systemctl", "start", "etcd.service")))
    assert not host.find_objections(host.units.stopped(ETCD))
    assert "keeps etcd.service from starting" in host.find_objections(host.units.enabled(ETCD))
    assert host.run(host.units.start(ETCD)).ok
    host.assert_as_it_was()


@pytest.mark.slow
@pytest.mark.parametrize("way_back", ["start", "undo_stop"])
def test_the_units_that_systemd_stops_with_etcd_are_started_again(tmp_path: Path, way_back: str) -> None:
    host = require_host_with_saved_config(tmp_path)
    direct = host.add_dependent("flanneld.service", requires="etcd.service")
    indirect = host.add_dependent("docker.service", requires="flanneld.service")
    switched_off = host.add_dependent("defrag.service", requires="etcd.service", state="inactive")
    assert host.stop().ok
    assert host.stop().ok  # as after a resume, when all of them are down
    assert direct.read_text() == "inactive\n"
    assert host.run(getattr(host.units, way_back)(ETCD)).ok
    assert direct.read_text() == "active\n"
    assert indirect.read_text() == "active\n"
    assert switched_off.read_text() == "inactive\n"


@pytest.mark.slow
@pytest.mark.parametrize("state", ["active", "inactive"])
def test_an_undo_starts_only_what_was_running(tmp_path: Path, state: str) -> None:
    """Also after the restored etcd was started and stopped in between."""
    host = require_host_with_saved_config(tmp_path, state)
    for command in (*host.units.stop(ETCD), host.units.start(ETCD), *host.units.stop(ETCD), host.units.undo_stop(ETCD)):
        assert host.run(command).ok
    host.assert_as_it_was(state)


@pytest.mark.slow
def test_a_stop_that_is_cut_off_anywhere_can_be_undone(tmp_path: Path) -> None:
    for cut in itertools.count():
        host = require_host_with_saved_config(tmp_path / str(cut))
        if host.stop(cut).ok:
            break
        if host.find_objections(host.units.enabled(ETCD)):  # as the engine does
            assert host.run(host.units.undo_stop(ETCD)).ok
        host.assert_as_it_was()
    assert cut > 5


@pytest.mark.slow
def test_a_start_that_is_cut_off_anywhere_is_not_taken_for_done(tmp_path: Path) -> None:
    for cut in itertools.count():
        host = require_host_with_saved_config(tmp_path / str(cut))
        assert host.stop().ok
        if host.run(host.units.undo_stop(ETCD), cut).ok:
            break
        assert host.find_objections(host.units.enabled(ETCD)), cut
        assert host.run(host.units.undo_stop(ETCD)).ok
        host.assert_as_it_was()
    assert cut > 5


@pytest.mark.slow
@pytest.mark.parametrize("file", ["units/etcd.service", "etcd.env", "etcd.yml"])
def test_changed_files_are_not_started_until_they_are_accepted(tmp_path: Path, file: str) -> None:
    host = require_host_with_saved_config(tmp_path)
    assert host.stop().ok
    (tmp_path / file).write_text("changed\n")
    assert "were changed" in host.run(host.units.start(ETCD)).err
    assert not host.find_objections(host.units.stopped(ETCD))
    (seen,) = parse_manifests("a", host.run(host.units.read_config_and_copies()))
    assert "+changed" in seen.diff_lines()
    assert not host.run(host.units.accept_config(seen.name, "0" * 64)).ok
    assert host.run(host.units.accept_config(seen.name, hashlib.sha256(seen.current).hexdigest())).ok
    assert host.run(host.units.start(ETCD)).ok
    host.assert_as_it_was()


def test_the_saved_files_can_be_put_back_by_hand(tmp_path: Path) -> None:
    host = require_host_with_saved_config(tmp_path)
    (tmp_path / "etcd.env").write_text("changed\n")
    assert host.find_objections(host.units.config_unchanged())
    assert host.run(Command(("sh", "-ec", "\n".join(host.units.restore_config_by_hand(["etcd.service"]))))).ok
    host.assert_as_it_was()
    assert host.run(host.units.unsave_config()).ok
    assert not os.listdir(tmp_path / "runs/r/manifests")


def test_a_rollback_starts_a_unit_that_was_stopped_by_hand(tmp_path: Path) -> None:
    host = require_host_with_saved_config(tmp_path)
    card = "\n".join(host.units.stop_by_hand()).replace(unit.DIRECTORY, str(tmp_path / "units"))
    assert host.run(Command(("sh", "-ec", card))).ok
    assert not host.find_objections(host.units.stopped(ETCD))
    assert host.run(host.units.undo_stop(ETCD)).ok
    assert (tmp_path / "state").read_text() == "active\n"


def test_all_files_of_a_unit_are_read(tmp_path: Path) -> None:
    host = require_host_with_saved_config(tmp_path)
    found = unit.parse_units(host.run(host.units.read_config()).out)["etcd.service"]
    texts = [text for kind in ("file", "variables", "config", "unread") for text in found.parts_of_kind(kind).values()]
    assert texts == ["[Service]\n", "ETCD_NAME=a\n", "name: a\n"]


def test_two_commands_run_in_turn(tmp_path: Path) -> None:
    host = require_host_with_saved_config(tmp_path)
    words = Command(("printf", "[%s]", "", "a b"))
    assert host.run(in_turn(words, replace(words, argv=("echo", "c")))).out == "[][a b]c\n"
    assert host.run(in_turn(Command(("false",)), words)) == Result(1)


@pytest.mark.slow
def test_a_configuration_file_is_edited_by_the_parser_and_only_while_the_unit_is_held(tmp_path: Path) -> None:
    host = require_host_with_saved_config(tmp_path)
    file = tmp_path / "etcd.yml"
    file.write_text(text := "{name: a, force-new-cluster: yes}\n")
    assert act(host.units.edit_etcd("a=b"), host.run).ok
    assert file.read_text() == text
    assert act([*host.units.save_and_stop(ETCD), *host.units.edit_etcd("a=b"), host.units.start(ETCD)], host.run).ok
    assert file.read_text() == '{name: a, "initial-cluster": "a=b", "initial-cluster-state": "existing"}\n'
    host.assert_as_it_was()
