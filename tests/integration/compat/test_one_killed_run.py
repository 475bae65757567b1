"""An unfinished run of the last release that today's program resumes, for every CI run."""

import json
import shutil
from pathlib import Path

import pytest

from runbook.engine.runs.directory import Run
from tests.integration.compat.files import Laptop, host_copy
from tests.integration.compat.record import SNAPSHOT
from tests.integration.compat.release_driver import ReleaseDriver
from tests.integration.compat.releases import LAST, NoHistory

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]
OVER_OTHER_DATA = ("--yes",)
"""A new lab does not have the data directory whose loss the recorded run has accepted, so it needs consent."""


def kill_run_now(up, home):
    """The release is installed from git, and killed in the swap on three nodes."""
    LAST.python()
    at = ReleaseDriver(up(nodes=3), home)
    at.killed(LAST, ("run", at.plan, "--yes"), {"event": "end", "step": "SwapData"})
    return at


def install_recorded_run(up, home):
    """The recorded files of its run are put on this machine and on one node. It was killed while preparing."""
    at, laptop = ReleaseDriver(up(nodes=1), home), Laptop(home)
    store, key = laptop.store(LAST)
    disk = Path(f"/proc/{at.lab.host_pid('m1')}/root")
    at.runbook("snapshot", "fetch", f"file://{store}?latest=verified", *key, "-o", home / "fetched.db")
    shutil.copy(home / "fetched.db", f"{disk}{SNAPSHOT}")
    shutil.copytree(host_copy(LAST), disk / "var/lib/etcd-runbook" / host_copy(LAST).name)
    shutil.copy(LAST.stored / "killed/host/etcd-runbook.lock", disk / "var/lib")
    laptop.run(LAST, "killed")
    at.write_plan(snapshot={"from": f"host://m1{SNAPSHOT}"})
    at.snapshot_revision = json.loads(next(store.glob("*.age.json")).read_text())["revision"]
    return at


def assert_run_is_resumed(at, *options):
    output = at.runbook("resume", "--plan", at.plan, "--output", "json", *options).stdout
    events = map(json.loads, output.splitlines())
    (told,) = (event for event in events if event["event"] == "build")
    assert told["previewed"]["installed"] == {"commit": LAST.commit}
    (directory,) = (at.home / "state/runs").iterdir()
    assert [line["running"] for line in Run(directory).read_lines() if line["event"] == "build"] == [told["running"]]
    at.restored()
    left = at.sh("m1", "find /var/lib -path '*etcd-runbook?*' -o -name '.test-*'").split()
    assert left == ["/var/lib/etcd-runbook/forks", f"/var/lib/etcd-runbook/forks/{directory.name}.json"]


@pytest.mark.in_ci(first=True)
def test_a_killed_run_of_the_last_release_is_resumed(fresh_lab, tmp_path, record_property):
    """A checkout without history cannot install the release, so it takes the run that the release has recorded."""
    try:
        at, options = kill_run_now(fresh_lab, tmp_path), ()
        record_property("run", "killed now")
    except NoHistory:
        at, options = install_recorded_run(fresh_lab, tmp_path), OVER_OTHER_DATA
        record_property("run", "recorded")
    assert_run_is_resumed(at, *options)


@pytest.mark.long
def test_the_recorded_run_is_resumed(fresh_lab, tmp_path):
    assert_run_is_resumed(install_recorded_run(fresh_lab, tmp_path), *OVER_OTHER_DATA)
