"""`runbook revert` and `undelete` take nothing unsigned from a store if the team's plan requires a signature."""

import json
import shlex
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from runbook.engine.runs.directory import state_dir
from runbook.operate.forks.replaced_data import ReplacedData, ReplacedDataListing
from runbook.plan.file import load as planfile
from runbook.plan.recovery_url import MEMBERS_URL
from runbook.revert.apply.cluster_objects import undelete_entries
from runbook.revert.checks.beforehand import Undeletable
from runbook.revert.preparation import backup_search
from runbook.revert.preparation.deletion_sources import DeletionSources
from tests.support.deleted_shop import make_object
from tests.support.driver.discovery import ALL, DiscoveryDriver
from tests.support.driver.in_process import invoke
from tests.support.shipped_logs import History

pytestmark = pytest.mark.slow

OPEN_HISTORY = DeletionSources.open_history
READ = "object-not-found"
"""The result once the snapshot has been read, because it lacks the namespace."""


@pytest.fixture
def history(tmp_path, monkeypatch, world):
    """A real store, which restore.yaml names. Only the members' data is made up."""

    def open_history(sources, source, entry, **options):
        if source.startswith(MEMBERS_URL):
            return world.history(source, entry)
        return OPEN_HISTORY(sources, source, entry, **options)

    monkeypatch.setattr(DeletionSources, "open_history", open_history)
    (tmp_path / "backups").mkdir()
    history = History(tmp_path / "backups")
    DiscoveryDriver(tmp_path, monkeypatch).init(*ALL, "-o", "restore.yaml")
    plan = yaml.safe_load(Path("restore.yaml").read_text())
    identity_file = str(history.home / "age")
    plan["spec"]["snapshot"] = {"from": f"{history.shelf.url}?latest", "identityFile": identity_file, **history.signed}
    Path("restore.yaml").write_text(yaml.safe_dump(plan))
    return history


@pytest.mark.parametrize(
    ("is_signed", "option", "reference"),
    [
        pytest.param(False, "", "snapshot-not-signed", id="unsigned"),
        pytest.param(False, "?unsigned=accept", READ, id="unsigned, but accepted"),
        pytest.param(True, "", READ, id="signed"),
    ],
)
def test_a_revert_reads_a_snapshot_only_with_its_signature(history, is_signed, option, reference):
    source = f"{history.shelf.url}/{history.save(1, signed=is_signed).name}{option}"
    words = ["revert", "-n", "shop", "--plan=restore.yaml", f"--snapshot={source}", "-o", "revert.yaml"]
    done = invoke(*words, "--output=json")
    assert json.loads(done.stdout)["reference"] == reference


def test_the_retry_command_of_a_revert_keeps_the_waiver(history):
    source = f"{history.shelf.url}/{history.save(1, signed=False).name}?unsigned=accept"
    words = ["revert", "-n", "shop", "--plan=restore.yaml", f"--snapshot={source}", "-o", "revert.yaml"]
    done = invoke(*words, "--output=json")
    (retry,) = json.loads(done.stdout)["next"]
    assert f"--snapshot={source}" in shlex.split(retry)


@pytest.fixture
def old_data(history, world, monkeypatch):
    """The source of the data that a restore has replaced. Only it has the namespace blog. No run is started."""
    replaced = ReplacedData(at=1, tag="prod-1", old_data="/var/lib/etcd/.prod-1.old/member")
    world.put(blog := make_object("Namespace", "blog"))
    world.backups[replaced.sources[0]] = world.database()
    world.delete(blog)
    world.compact()

    def check(plan, _, **options):
        return SimpleNamespace(findings=world.judged(Undeletable(), plan), build_refusal=lambda: None)

    monkeypatch.setattr(backup_search, "find_replaced_data", lambda _: ReplacedDataListing([replaced], []))
    monkeypatch.setattr("runbook.operate.run.run_first_checks", check)
    monkeypatch.setattr("runbook.operate.run.exclude_silent_hosts", lambda _, inputs: inputs)
    return replaced.sources[0]


def undelete_blog(*words):
    done = invoke("undelete", "ns/blog", "--plan=restore.yaml", *words, "--output=json")
    return json.loads(done.stdout.splitlines()[-1])


@pytest.mark.parametrize(
    ("is_signed", "option", "reference"),
    [
        pytest.param(False, "", "snapshot-not-signed", id="unsigned"),
        pytest.param(False, "?unsigned=accept", READ, id="unsigned, but accepted"),
        pytest.param(True, "", READ, id="signed"),
    ],
)
def test_an_undelete_reads_a_snapshot_only_with_its_signature(history, old_data, is_signed, option, reference):
    source = f"{history.shelf.url}/{history.save(1, signed=is_signed).name}{option}"
    assert undelete_blog(f"--snapshot={source}")["reference"] == reference


def test_the_search_of_an_undelete_refuses_an_unsigned_snapshot(history, old_data):
    history.save(1, signed=False)
    assert undelete_blog()["reference"] == "snapshot-not-signed"


def test_the_search_of_an_undelete_finds_old_data_on_a_host_which_has_no_signature(history, old_data):
    history.save(1)
    assert undelete_blog()["reference"] == "no-terminal"
    (file,) = (state_dir() / "plans").iterdir()
    plan = planfile.load(file, repairs=True)
    assert [entry.source for entry in undelete_entries(plan)] == [old_data]
    assert list(plan.signed_by) == history.signed["signedBy"]
