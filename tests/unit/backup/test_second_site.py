"""A store that was copied, with new dates, in another order and to another address, restores the same data."""

import os
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from runbook.backup.pruning import Pruner
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.plan.file.load import load
from runbook.snapshots.stores import hold
from runbook.snapshots.stores.files import LocalStore
from tests.support.backup_plan import make_backup_plan
from tests.support.driver.in_process import invoke
from tests.support.following import FollowedStore
from tests.support.members import cluster
from tests.support.mock_store import running_mock_store
from tests.support.shipped_logs import History
from tests.support.store import PUBLIC, FilledStore

pytestmark = pytest.mark.slow
KEY = "/registry/configmaps/shop/a"


def with_cp(source, target):
    subprocess.run(["cp", "-r", source, target], check=True)


def with_rclone(source, target):
    if not shutil.which("rclone"):
        pytest.skip("rclone is not installed")
    subprocess.run(["rclone", "--config", os.devnull, "copy", source, target], check=True)


def newest_first(source, target):
    """The oldest snapshot gets the latest date, and each log the dates of its segments in reverse."""
    target.mkdir()
    files = sorted(source.iterdir(), reverse=True)
    for number, file in enumerate(files):
        written = time.time() - len(files) + number
        os.utime(shutil.copyfile(file, target / file.name), (written, written))


COPIES = pytest.mark.parametrize("copy", [with_cp, with_rclone, newest_first])


def build(plan):
    """Return the bytes that a run would restore, and the IDs of what it would warn of."""
    with local_snapshot(plan, None) as built:
        return built.snapshot.path.read_bytes(), [warning.id for warning in built.snapshot.warnings]


@COPIES
def test_a_copy_gives_the_same_bytes_for_every_moment_with_signatures_required(tmp_path, copy, monkeypatch):
    with cluster() as members:
        etcd = members[0]
        etcd.put(KEY)
        site = FollowedStore(tmp_path, members)
        follower = site.follow()
        early = etcd.put("early")
        follower.run_round()
        etcd.delete(KEY)
        follower.run_round()
        time.sleep(1)
        follower = site.follow(follow={"base": "1s"})
        etcd.put("late")
        site.follow()
        queries = ("latest", "latest=verified", f"until={early}", "until=before-delete:configmap/shop/a")
        expected = [build(site.plan(query)) for query in queries]

        copy(site.shelf.path, tmp_path / "second site")
        shutil.rmtree(site.shelf.path)
        site.shelf = FilledStore(tmp_path / "second site")
        assert [build(site.plan(query)) for query in queries] == expected
        site.build()
        with etcd.restored() as restored:
            assert restored.state() == etcd.state()

    with running_mock_store(monkeypatch, tmp_path) as bucket:
        bucket.files = {file.name: file.read_bytes() for file in site.files("")}
        site.shelf.url = "s3://bucket/p"
        site.keys = site.keys | {"store": {"endpoint": bucket.endpoint}}
        assert [build(site.plan(query)) for query in queries] == expected


@pytest.fixture
def history(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setattr("runbook.base.process.limit_output_wait", lambda *_: None)
    history = History(tmp_path)
    for hours in range(400, 30, -10):
        sidecar = history.save(hours, verified=history.ago(hours).isoformat())
        if hours <= 100:
            history.ship(sidecar, [hours - 5, hours - 10], writes=0)
    for file in history.shelf.path.iterdir():
        os.utime(file, (0, history.ago(30).timestamp()))
    return history


@COPIES
def test_new_dates_make_no_data_younger_and_cause_no_warning(history, copy):
    copy(history.shelf.path, history.home / "second")
    answers = []
    for store in (history.shelf.path, history.home / "second"):
        plan = history.plan(f"{store.as_uri()}?latest", **history.signed)
        listed = history.json(plan, "--max-age=29h", code=3)
        answers.append([listed["restorable"], listed["log_periods"], listed["warnings"], build(load(plan))])
    assert answers[0] == answers[1]


@pytest.mark.parametrize("copy", [with_cp, newest_first])
def test_pruning_a_copy_keeps_what_latest_restores(history, copy):
    copy(history.shelf.path, history.home / "second")
    store = LocalStore(history.home / "second")
    expected = history.restore(history.plan())
    spec = {"store": {"url": store.url}, "encrypt": {"recipients": [PUBLIC]}, "follow": {"keep": "48h"}}
    plan = make_backup_plan(history.home, name="prod", keep={"last": 2, "daily": 0, "weekly": 0, "monthly": 0}, **spec)
    assert Pruner(plan, store, print).prune_unattended().removed
    assert history.restore(history.plan(f"{store.url}?latest", **history.signed)) == expected


def test_the_leftover_of_an_interrupted_rclone_is_no_backup(history, monkeypatch):
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", 0)  # as for a file of a real size
    expected = history.json(history.plan())["restorable"]
    newer = history.save(0)
    file = history.shelf.path / newer.name
    file.rename(f"{file}.0a1b2c3d.partial")
    assert history.json(history.plan())["restorable"] == expected
    assert history.restore(history.plan())[1] == expected["latest"]


def page_text(page):
    return (Path(__file__).parents[3] / "docs" / page).read_text()


def documented_commands(page, word):
    """Return the page's block of shell commands that has this word, without its lines for runbook."""
    text = page_text(page)
    (block,) = [block for block in re.findall(r"```sh\n(.*?)```", text, re.DOTALL) if word in block]
    return re.sub(r"(?m)^runbook .*\n", "", block)


def run_with_two_remotes(history, commands):
    if not shutil.which("rclone"):
        pytest.skip("rclone is not installed")
    commands = commands.replace("main:backups/prod", str(history.shelf.path))
    offsite = {"RCLONE_CONFIG_OFFSITE_TYPE": "alias", "RCLONE_CONFIG_OFFSITE_REMOTE": str(history.home / "offsite")}
    variables = os.environ | offsite | {"RCLONE_CONFIG": os.devnull}
    subprocess.run(["sh", "-c", commands], cwd=history.home, env=variables, check=True)


def test_the_documented_commands_bring_back_a_store_that_was_overwritten_twice(history):
    copy = documented_commands("backups.md", "--backup-dir")
    expected = history.restore(history.plan(**history.signed))
    run_with_two_remotes(history, copy)
    files = sorted(history.shelf.path.iterdir())
    for damaged in (files[::2], files[::3]):
        for file in damaged:
            file.write_bytes(os.urandom(file.stat().st_size))
        run_with_two_remotes(history, copy)
        time.sleep(1)  # the next run needs a directory of its own

    run_with_two_remotes(history, documented_commands("reference/stores-and-ssh.md", "--ignore-existing"))
    recovered = (history.home / "recovered").as_uri()
    source, reaches = history.restore(history.plan(f"{recovered}?latest", **history.signed))
    (query,) = set(
        re.findall(r"snapshot verify \S+\?([a-z=]+)", page_text("reference/stores-and-ssh.md").partition("rclone")[2])
    )
    verify = ["snapshot", "verify", f"{recovered}?{query}", "--identity-file", str(history.home / "age")]
    assert invoke(*verify).exit_code == 0
    assert (source.replace(recovered, history.shelf.path.as_uri()), reaches) == expected


def test_a_hold_begins_and_ends_at_the_second_site_too(history):
    copy = documented_commands("backups.md", "--backup-dir")
    first, second = LocalStore(history.shelf.path), LocalStore(history.home / "offsite/backups/prod")
    for _ in range(2):
        hold.place(first, "prod", "the members differ", history.ago(0))
        run_with_two_remotes(history, copy)
        assert hold.describe(second, "prod")
        hold.release(first, "prod")
        run_with_two_remotes(history, copy)
        assert not hold.describe(second, "prod")
