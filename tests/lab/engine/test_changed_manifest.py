"""A manifest that is edited while a run is halted: the difference is shown, and both printed ways out work."""

import json
import time
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.faults.rows import Row
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins
from tests.support.patience import scale_seconds

pytestmark = pytest.mark.lab

FILE = "/etc/kubernetes/manifests/etcd.yaml"
EDIT = {
    "harmless": f"printf '# edited\\n' >> {FILE}",
    "other data": f"sed -i 's,path: /var/lib/etcd$,path: /var/lib/other,' {FILE}",
}


@pytest.fixture
def halted(lab: Lab, tmp_path: Path) -> Row:
    """A run whose engine was killed while etcd was starting; then someone edits etcd.yaml on m1."""
    row = Row(lab, tmp_path)
    row.kill_at(("run", row.plan, "--yes"), begins("StartEtcd", "m3"))
    time.sleep(2)  # what had been begun on the hosts comes to its end
    return row


def edit(row: Row, how: str = "harmless") -> None:
    """As an editor does it: a new file, renamed over the old one."""
    row.sh("m1", f"cp -p {FILE} /root/e.yaml && {EDIT[how].replace(FILE, '/root/e.yaml')}")
    row.sh("m1", f"cp -p /root/e.yaml {Path(FILE).parent}/.e && mv -T {Path(FILE).parent}/.e {FILE}")


def stops(row: Row, *words: str) -> str:
    """The command ends with 4, at once, and says what differs."""
    began = time.monotonic()
    done = row.runbook(*words, code=4)
    assert time.monotonic() - began < scale_seconds(30), "not after the whole time for a quorum"
    assert "manifest-changed" in done.stderr
    assert "m1: etcd.yaml " in done.stderr
    assert "+# edited" in done.stderr
    return done.stderr


def put_back(row: Row, said: str) -> None:
    """Type the printed line on the host."""
    (line,) = [text for text in said.splitlines() if "cp -a " in text]
    row.sh("m1", line.strip())


def typed(said: str, part: str) -> list[str]:
    """The words of the printed command that holds this part."""
    (line,) = [text for text in said.splitlines() if part in text and "runbook " in text]
    return line.partition("runbook ")[2].partition(" # ")[0].split()


@pytest.mark.parametrize("way", ["put back", "accept"])
def test_a_resume_stops_at_a_changed_manifest_until_it_is_put_back_or_accepted(halted: Row, way: str) -> None:
    edit(halted)
    said = stops(halted, "resume")
    if way == "put back":
        put_back(halted, said)
        halted.runbook("resume")
    else:
        halted.runbook(*typed(said, "--accept-manifest m1"))
        assert "# edited" in halted.sh("m1", f"cat {FILE} /var/lib/etcd-runbook/*/manifests/etcd.yaml")
        (accepted,) = halted.status()["accepted_manifests"]
        assert (accepted["host"], accepted["file"]) == ("m1", "etcd.yaml")
        report = json.loads(halted.runbook("report", "--output", "json").stdout)
        assert report["accepted_manifests"] == [accepted]
    halted.assert_restored(halted.snapshot_revision + BUMP)
    halted.runbook("finish", "--yes")
    halted.sh("m1", f"sed -i '/^# edited$/d' {FILE}")


@pytest.mark.parametrize("way", ["put back", "accept"])
def test_a_rollback_stops_at_a_changed_manifest_until_it_is_put_back_or_accepted(halted: Row, way: str) -> None:
    edit(halted)
    said = stops(halted, "rollback", "--yes")
    if way == "put back":
        put_back(halted, said)
        halted.runbook("rollback", "--yes")
    else:
        halted.runbook(*typed(said, "--accept-manifest m1"), "--yes")
        assert "# edited" in halted.sh("m1", f"cat {FILE}")
    halted.lab.wait_healthy(120)
    halted.assert_old(halted.least)
    halted.runbook("finish", "--yes")
    halted.sh("m1", f"sed -i '/^# edited$/d' {FILE}")


def test_a_file_that_would_lose_the_data_is_not_accepted(halted: Row) -> None:
    edit(halted, "other data")
    said = halted.runbook("resume", "--accept-manifest", "m1", code=4).stderr
    assert "manifest-not-accepted" in said
    assert "/var/lib/other" in said
    assert not halted.status()["accepted_manifests"]
    halted.runbook("resume", "--accept-manifest", "m9", code=2)
    put_back(halted, said)
    halted.runbook("resume")
    halted.assert_restored(halted.snapshot_revision + BUMP)
    halted.runbook("finish", "--yes")
    halted.sh("m1", "rm -rf /var/lib/other")
