"""A snapshot on a host's disk is looked into as one on this machine is, and nothing of it is left here or there."""

import contextlib
import json
import os
import re
import signal
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan, Snapshot, Verify
from tests.support import lab_checks
from tests.support.check_lists import all_checks
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually
from tests.support.slow_line import slow_line
from tests.support.waits import set_waits

pytestmark = pytest.mark.lab
plan = lab_checks.plan
snapshot = lab_checks.snapshot
THERE = Path("/opt/backup/etcd.db")
OF_CONTENT = ("SnapshotWhole", "SnapshotContent", "KnownObjects", "Encryption", "Bump", "WhatIsLost")


@pytest.fixture
def there(lab: Lab, plan: Plan) -> Iterator[Plan]:
    """The plan, for a snapshot on m2's disk."""
    lab.exec("m2", ["mkdir", "-p", str(THERE.parent)], check=True)
    yield replace(plan, snapshot=Snapshot(f"host://m2{THERE}", THERE, node="m2"))
    lab.exec("m2", ["rm", "-rf", str(THERE.parent)], check=True)


def lengthen(lab: Lab) -> None:
    """It then takes seconds on a slow line, and is no snapshot any more."""
    lab.exec("m2", ["sh", "-c", 'head -c 16M /dev/urandom >> "$0"; truncate -s 16M "$0"', str(THERE)], check=True)


def bring(lab: Lab, snapshot: Path) -> None:
    """Onto m2's disk, with its date; a file that another test left there keeps no mode."""
    script = 'umask 077; rm -f -- "$1"; cat > "$1"; touch -d "@$2" "$1"'
    written = str(snapshot.stat().st_mtime)
    lab.exec_bytes("m2", ["sh", "-ec", script, "sh", str(THERE), written], snapshot.read_bytes())


def asked(lab: Lab, plan: Plan) -> list[Finding]:
    return lab_checks.survey(
        lab, plan, checks=[c for c in all_checks("preflight") if c.id() in ("Reachable", *OF_CONTENT)]
    )


def of(found: Sequence[Finding]) -> list[tuple[str, str, Severity, str]]:
    """What they say but of the living cluster, and of the file itself, which lies elsewhere."""
    elsewhere = ("Reachable", "WhatIsLost", "SnapshotWhole")
    return [(f.check, f.host, f.severity, f.saw) for f in found if f.check not in elsewhere]


def test_a_snapshot_on_a_host_gets_the_same_findings_as_a_local_snapshot(
    lab: Lab, plan: Plan, there: Plan, tmp_path: Path
) -> None:
    path = lab_checks.encrypted_snapshot(lab, tmp_path / "enc.db")
    bring(lab, path)
    verify = Verify(secrets=("default/known", "default/none"))
    here = replace(plan, snapshot=Snapshot(str(path), path), verify=verify)
    with lab_checks.plan_with_encryption(lab, here) as configured:
        far = replace(there, nodes=configured.nodes, verify=verify)
        plain, found = asked(lab, configured), asked(lab, far)
    assert lab_checks.unexpected_findings(found) == {("Encryption", "m3", "blocks"), ("KnownObjects", "", "blocks")}
    assert lab_checks.unexpected_findings(plain) == lab_checks.unexpected_findings(found)
    # the living revision grows from one asking to the next
    assert [t for t in of(found) if t[0] != "Bump"] == [t for t in of(plain) if t[0] != "Bump"]
    saw = {f.check: f.saw for f in found}
    assert "Secret default/none" in saw["KnownObjects"]
    assert re.search(r"\d+ .*\(\S+ \d+", saw["SnapshotContent"]), "the keys, and how many of each kind"
    assert any(f.data.get("taken") and "dated" not in f.data for f in found if f.check == "WhatIsLost")
    assert saw["SnapshotWhole"].startswith(f"{THERE}: ")
    assert not any(lab_checks.SECRET in f.saw + f.do for f in found)


def test_all_checks_pass_on_a_healthy_snapshot_on_a_host(lab: Lab, there: Plan, snapshot: Path) -> None:
    bring(lab, snapshot)
    plan = replace(there, verify=Verify(secrets=("default/known",), rbac=("clusterrole/cluster-admin",)))
    found = lab_checks.survey(lab, plan)
    assert lab_checks.unexpected_findings(found) == set()
    assert {f.check for f in found} >= {*OF_CONTENT}


def copies_in(place: Path) -> list[Path]:
    """The descriptors of all processes that have data in an unnamed file there."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            for fd in (process / "fd").iterdir():
                if os.readlink(fd).startswith(f"{place}/") and fd.stat().st_size:
                    found.append(fd)
    return found


@pytest.mark.parametrize("output", ["text", "json"])
def test_the_progress_of_a_slow_fetch_is_shown_on_standard_error(
    lab: Lab, tmp_path: Path, there: Plan, snapshot: Path, output: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_waits(monkeypatch, first_notice=0.1, next_notice=0.1, redrawn_notice=0.1)
    responder = LabDriver(lab, tmp_path)
    responder.write_plan(snapshot={"from": there.snapshot.source})
    bring(lab, snapshot)
    lengthen(lab)
    with slow_line(lab):
        done = responder.runbook("preview", responder.plan, "--check", "--output", output, code=3)
    told = [line for line in done.stderr.splitlines() if "of 16 MiB" in line]
    assert told, done.stderr
    assert all("m2: " in line for line in told), done.stderr
    assert not any(line in done.stdout for line in told)
    if output == "json":
        assert json.loads(done.stdout)["exit_code"] == 3


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT], ids=["killed", "ctrl-c"])
def test_an_interrupted_fetch_leaves_no_copy_and_no_reading_process(
    lab: Lab, tmp_path: Path, there: Plan, snapshot: Path, number: signal.Signals, monkeypatch: pytest.MonkeyPatch
) -> None:
    responder = LabDriver(lab, tmp_path)
    responder.write_plan(snapshot={"from": there.snapshot.source})
    bring(lab, snapshot)
    lengthen(lab)
    place = tmp_path / "tmp"
    place.mkdir()
    monkeypatch.setenv("TMPDIR", str(place))
    readers = ["sh", "-c", "grep -ls '/opt/backup/etcd[.]db' /proc/[0-9]*/cmdline"]
    with slow_line(lab, mbit=5), responder.popen("preview", responder.plan, "--check") as process:
        try:
            eventually("it is being fetched", lambda: copies_in(place), 40, 0.5)
            assert lab.exec("m2", readers).stdout
            assert list(place.iterdir()) == []
            process.send_signal(number)
            process.communicate(timeout=20)
        finally:
            process.kill()
        eventually("no process has the copy", lambda: not copies_in(place), 5)
        eventually("nothing is read there any more", lambda: not lab.exec("m2", readers).stdout, 10)
    assert list(place.iterdir()) == []
    assert process.returncode == (130 if number == signal.SIGINT else -number)
