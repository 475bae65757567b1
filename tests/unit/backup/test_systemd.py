"""The units for systemd: held against systemd's own tools where they are, and the calendar against cron's firings."""

import re
import shutil
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from itertools import islice
from pathlib import Path

import pytest

from runbook.backup.schedule import unit_files
from runbook.backup.schedule.installed_units import quote_word, to_calendar_lines
from runbook.backup.schedule.render import render
from runbook.base.errors import UsageError
from runbook.plan.cron import parse_cron
from runbook.plan.file.load import load_drill
from tests.support.backup_plan import S3, Json, make_backup_plan, units
from tests.support.driver.in_process import invoke

needs_systemd = pytest.mark.skipif(
    shutil.which("systemd-analyze") is None, reason="systemd-analyze, which judges units, is not here"
)
SERVICE, TIMER = "runbook-snapshot-prod-eu1.service", "runbook-snapshot-prod-eu1.timer"


@pytest.mark.parametrize(
    ("cron", "lines"),
    [
        ("0 * * * *", ["*-*-* *:00:00 UTC"]),
        ("0 */6 * * *", ["*-*-* 00,06,12,18:00:00 UTC"]),
        ("0 2 * * *", ["*-*-* 02:00:00 UTC"]),
        ("*/20 8-10 * * mon-fri", ["Mon,Tue,Wed,Thu,Fri *-*-* 08,09,10:00,20,40:00 UTC"]),
        ("30 6 1,15 jan *", ["*-01-01,15 06:30:00 UTC"]),
        ("0 0 1 * sun", ["*-*-01 00:00:00 UTC", "Sun *-*-* 00:00:00 UTC"]),
        ("0 0 1-31 * sun", ["*-*-* 00:00:00 UTC", "Sun *-*-* 00:00:00 UTC"]),
    ],
)
def test_cron_expressions_are_converted_to_systemd_calendar_lines(cron: str, lines: list[str]) -> None:
    assert to_calendar_lines(parse_cron(cron)) == lines


@pytest.mark.slow
@needs_systemd
@pytest.mark.parametrize(
    "cron",
    [
        "0 * * * *",
        "0 */6 * * *",
        "7-59/11 */5 * * *",
        "*/20 8-10 * * mon-fri",
        "0 0 13 * fri",
        "30 6 29 feb *",
        "0 12 */9 3-11/2 *",
        "0 12 */9 * */3",
        "0 0 *,3 * sat",
    ],
)
def test_the_systemd_calendar_fires_at_the_same_times_as_cron(cron: str) -> None:
    """What systemd computes of the lines is when cron fires."""
    start = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)
    found: set[str] = set()
    for line in to_calendar_lines(parse_cron(cron)):
        asked = ["systemd-analyze", "calendar", "--iterations=20", "--base-time=2026-04-09 14:00:00 UTC", line]
        said = subprocess.run(asked, capture_output=True, text=True, check=True, env={"TZ": "UTC"}).stdout
        found |= set(re.findall(r"(?:elapse|#\d+): \w{3} (\d{4}-\d\d-\d\d \d\d:\d\d):00 UTC", said))
    it = parse_cron(cron)
    midnights = (datetime.fromordinal(day).replace(tzinfo=UTC) for day in it.firing_days(2026, 2110))
    fires = (m + timedelta(minutes=n) for m in midnights for n in it.firing_minutes)
    after = [at.strftime("%Y-%m-%d %H:%M") for at in islice((at for at in fires if at > start), 20)]
    assert sorted(found)[:20] == after


@pytest.mark.slow
@needs_systemd
@pytest.mark.parametrize("store", [None, {"url": "file:///tmp"}])
def test_systemd_takes_the_units(tmp_path: Path, store: Json | None) -> None:
    plan = make_backup_plan(tmp_path, metrics="/tmp", store=store or S3)
    for name, text in units(plan, Path(sys.executable)).items():
        (tmp_path / name).write_text(text)
    verify = ["systemd-analyze", "verify", "--man=no", str(tmp_path / SERVICE), str(tmp_path / TIMER)]
    done = subprocess.run(verify, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.slow
@needs_systemd
def test_systemd_analyze_reports_a_unit_with_an_invalid_setting(tmp_path: Path) -> None:
    """Or the test above says nothing."""
    text = units(make_backup_plan(tmp_path), Path(sys.executable))[SERVICE]
    (tmp_path / SERVICE).write_text(text.replace("ProtectSystem=strict", "ProtectSystem=always"))
    done = subprocess.run(
        ["systemd-analyze", "verify", str(tmp_path / SERVICE)], capture_output=True, text=True, check=False
    )
    assert "Failed to parse" in done.stderr


def test_the_service_may_write_only_to_a_local_store_and_the_metrics_directory(tmp_path: Path) -> None:
    assert "ReadWritePaths=" not in units(make_backup_plan(tmp_path))[SERVICE]
    plan = make_backup_plan(tmp_path, store={"url": "file:///mnt/two%20words"}, metrics="/var/lib/metrics")
    assert 'ReadWritePaths="/mnt/two words"\nReadWritePaths=/var/lib/metrics\n' in units(plan)[SERVICE]


def test_the_service_command_has_absolute_and_escaped_paths(tmp_path: Path) -> None:
    """Absolute, and nothing in a path is a variable or a specifier to systemd."""
    odd = tmp_path / "100% $HOME"
    odd.mkdir()
    text = units(make_backup_plan(odd, schedule={"deadline": "45m"}), Path("/opt/runbook/bin/runbook"))[SERVICE]
    assert f'ExecStart=/opt/runbook/bin/runbook snapshot save "{tmp_path}/100%% $$HOME/backup.yaml"\n' in text
    assert "TimeoutStartSec=2700s\n" in text
    assert "EnvironmentFile=-/etc/runbook/prod-eu1.env\n" in text


@pytest.mark.parametrize(
    ("text", "quoted"),
    [("/a/b-c_d.e", "/a/b-c_d.e"), ("a b", '"a b"'), ('a"b\\c', '"a\\"b\\\\c"'), ("50%", '"50%%"'), ("$x", '"$x"')],
)
def test_words_are_quoted_for_a_unit_file(text: str, quoted: str) -> None:
    assert quote_word(text) == quoted


def test_the_timer_is_persistent_and_has_a_random_delay(tmp_path: Path) -> None:
    text = units(make_backup_plan(tmp_path, schedule={"cron": "0 0 1 * sun"}))[TIMER]
    assert text.count("OnCalendar=") == 2
    assert "Persistent=true\n" in text
    assert "RandomizedDelaySec=300s\nFixedRandomDelay=true\n" in text
    often = units(make_backup_plan(tmp_path, schedule={"cron": "*/10 * * * *", "deadline": "5m"}))[TIMER]
    assert "RandomizedDelaySec=60s\n" in often


def test_a_node_of_the_cluster_may_be_the_store(tmp_path: Path) -> None:
    """Over SSH that is no trouble, and no image is needed."""
    plan = make_backup_plan(tmp_path, store={"url": "host://m1/backups"}, schedule={"image": "", "etcdImage": ""})
    text = render(plan, "systemd", program=Path("/opt/runbook"))
    assert f"# ---- /etc/systemd/system/{SERVICE}\n" in text
    assert f"# ---- /etc/systemd/system/{TIMER}\n" in text
    assert "ExecStart=/opt/runbook snapshot save" in text


def test_units_are_refused_for_a_deadline_that_does_not_fit_the_schedule(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"spec\.schedule\.deadline"):
        units(make_backup_plan(tmp_path, schedule={"cron": "*/10 * * * *"}))


@pytest.mark.parametrize("name", ["runbook", "runbook.pyz"])
def test_the_service_starts_the_one_file_and_not_what_it_unpacked(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "PEX-INFO").touch()
    monkeypatch.setattr("sys.prefix", str(tmp_path))
    monkeypatch.setattr("sys.argv", [str(tmp_path / "bin/runbook")])
    monkeypatch.setenv("PEX", f"/opt/{name}")
    typed = invoke("snapshot", "schedule", str(make_backup_plan(tmp_path).file), "--systemd")
    assert f"\nExecStart=/opt/{name} snapshot save" in typed.stdout


def test_the_drill_has_the_plans_store_and_its_log(tmp_path: Path) -> None:
    plan = make_backup_plan(tmp_path, follow={}, drill={})
    (*_, file), _ = unit_files.write(plan, Path("/usr/local/bin/runbook"), tmp_path / "units", {})
    drill, _ = load_drill(file)
    assert (drill.store, drill.store.kms_key, drill.follow) == (plan.store, "alias/etcd", True)


@pytest.mark.parametrize(
    ("mode", "home", "warns"), [("1", "/home/a", True), ("0", "/home/a", False), ("1", "/opt", False)]
)
def test_selinux_starts_no_program_from_a_home(tmp_path: Path, monkeypatch, mode: str, home: str, warns: bool) -> None:
    (tmp_path / "enforce").write_text(mode)
    monkeypatch.setattr(unit_files, "SELINUX", tmp_path / "enforce")
    (tmp_path / "link").symlink_to(f"{home}/runbook")
    warnings = unit_files.warnings(make_backup_plan(tmp_path), tmp_path / "link", {})
    assert any("SELinux" in warning for warning in warnings) == warns
