"""The script of `snapshot schedule -o`, run against stand-ins for systemd."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from runbook.backup.schedule import install_script, unit_files
from tests.support.backup_plan import make_backup_plan
from tests.support.golden import golden
from tests.support.objects import run_command
from tests.support.stand_in_systemd import put_stand_ins

pytestmark = pytest.mark.slow
ODD = 'it\'s a $(touch made) `touch made` "100%"\nplace'
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "hunter2"}
FOLLOWER = "runbook-follow-prod-eu1.service"


class Machine:
    def __init__(self, home, env=None, **spec):
        self.stand_ins = home / "bin"
        put_stand_ins(self.stand_ins)
        place = home / ODD
        place.mkdir()
        program = place / "runbook"
        program.write_text('#!/bin/sh\n[ "$1" = drill ] || [ -f "$3" ] || exit 2\nexec runbook "$1" "$2"\n')
        program.chmod(0o755)
        shutil.copy(self.stand_ins / "systemctl", self.stand_ins / "runbook")
        self.files, self.script = unit_files.write(make_backup_plan(place, **spec), program, place / "units", env or {})

    def install(self, failing="", code=0, **env):
        (self.stand_ins / "failing").write_text(failing)
        (self.stand_ins / "calls").write_text("")
        env["PATH"] = f"{self.stand_ins}:{os.environ['PATH']}"
        home = self.stand_ins.parent
        done = subprocess.run(["sh", self.script], env=env, cwd=home, capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stderr
        assert not list(home.rglob("made"))
        return (self.stand_ins / "calls").read_text().splitlines()

    def installed(self):
        return {unit.name: unit.read_text() for unit in self.stand_ins.glob("etc/systemd/system/*")}


def test_the_install_script_starts_and_tries_every_unit_and_can_be_repeated(tmp_path):
    machine = Machine(tmp_path, follow={}, drill={})
    calls = machine.install()
    assert calls == [
        "runbook snapshot schedule",
        "systemctl daemon-reload",
        f"systemctl try-restart {FOLLOWER}",
        f"systemctl enable --now runbook-snapshot-prod-eu1.timer {FOLLOWER} etcd-drill-prod-eu1.timer",
        "systemctl start runbook-snapshot-prod-eu1.service",
        "runbook drill fetch-etcd",
        "systemctl start etcd-drill-prod-eu1.service",
        f"systemctl is-active --quiet {FOLLOWER}",
    ]
    assert machine.install() == calls
    assert machine.installed() == {file.name: file.read_text() for file in machine.files if file.suffix != ".yaml"}


def test_another_user_runs_runbook_as_the_services_user_and_the_rest_as_root(tmp_path):
    machine = Machine(tmp_path, drill={})
    other_user = machine.stand_ins / "id"
    other_user.write_text(f"#!/bin/sh\necho {os.geteuid() + 1}\n")
    other_user.chmod(0o755)
    calls = machine.install()
    through_sudo = (machine.stand_ins / "sudo-calls").read_text()
    assert through_sudo.count(f"-H -u #{os.geteuid()} ") == 2
    assert [call for call in calls if call.startswith("systemctl") and call not in through_sudo] == []
    assert "install -m 644" in through_sudo


def test_a_plain_plan_gets_only_its_timer(tmp_path):
    assert Machine(tmp_path).install()[2:] == [
        "systemctl enable --now runbook-snapshot-prod-eu1.timer",
        "systemctl start runbook-snapshot-prod-eu1.service",
    ]


def test_nothing_is_installed_over_another_plans_units(tmp_path):
    machine = Machine(tmp_path, CREDENTIALS)
    machine.install("runbook snapshot schedule", code=1, **CREDENTIALS)
    assert [path for path in machine.stand_ins.glob("etc/**/*") if path.is_file()] == []


@pytest.mark.parametrize(
    ("failing", "code"),
    [
        ("runbook drill fetch-etcd", 0),
        ("systemctl start runbook-snapshot-prod-eu1.service", 1),
        ("systemctl start etcd-drill-prod-eu1.service", 1),
        (f"systemctl is-active --quiet {FOLLOWER}", 1),
    ],
)
def test_the_install_script_fails_and_shows_the_log_if_a_job_fails(tmp_path, failing, code):
    calls = Machine(tmp_path, follow={}, drill={}).install(failing, code)
    assert failing in calls
    assert (calls[-1] == f"journalctl --no-pager -n 20 -u {failing.split()[-1]}") == bool(code)


def test_the_credentials_go_from_the_shell_to_a_private_file_and_stay_there(tmp_path):
    machine = Machine(tmp_path, CREDENTIALS)
    machine.install(code=1)
    assert machine.installed() == {}
    machine.install(**CREDENTIALS)
    file = machine.stand_ins / "etc/runbook/prod-eu1.env"
    assert dict(line.split("=") for line in file.read_text().split()) == CREDENTIALS
    assert file.stat().st_mode & 0o777 == 0o600
    assert "hunter2" not in machine.script.read_text()


def test_a_shell_without_credentials_keeps_the_stored_ones(tmp_path, monkeypatch):
    monkeypatch.setattr(install_script, "CREDENTIALS_DIRECTORY", tmp_path / "kept")
    machine = Machine(tmp_path, CREDENTIALS)
    machine.install(**CREDENTIALS)
    machine.install()
    assert "hunter2" in (tmp_path / "kept/prod-eu1.env").read_text()


def test_a_shell_with_only_a_region_does_not_erase_the_stored_keys(tmp_path, monkeypatch):
    monkeypatch.setattr(install_script, "CREDENTIALS_DIRECTORY", tmp_path / "kept")
    file = tmp_path / "kept/prod-eu1.env"
    machine = Machine(tmp_path, CREDENTIALS)
    machine.install(**CREDENTIALS)
    machine.install(code=1, AWS_REGION="here")
    assert "hunter2" in file.read_text()
    machine.install(**CREDENTIALS | {"AWS_SECRET_ACCESS_KEY": "rotated"})
    assert "rotated" in file.read_text()


@pytest.mark.skipif(not shutil.which("shellcheck"), reason="shellcheck is not installed")
@pytest.mark.parametrize("spec", [{}, {"follow": {}, "drill": {}}], ids=["plain", "complete"])
def test_shellcheck_finds_nothing(tmp_path, spec):
    subprocess.run(["shellcheck", Machine(tmp_path, CREDENTIALS, **spec).script], check=True)


def test_the_screen_fits_a_terminal(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr("runbook.base.one_file.path", lambda: Path("/opt/runbook/bin/runbook"))
    monkeypatch.setattr(unit_files, "warnings", lambda *_: ())
    monkeypatch.setattr(Path, "absolute", lambda path: Path("/home/oncall") / path)
    make_backup_plan(Path(), name="kubernetes-a44e2b", store={"url": "file:///mnt/backups"}, follow={}, drill={})
    screen = run_command("schedule", "backup.yaml", "--systemd", "-o", "units").output
    golden(screen)
    lines = screen.splitlines()
    assert len(lines) <= 22  # with the command, and the next prompt
    assert max(map(len, lines)) <= 80
