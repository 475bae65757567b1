"""Where `runbook revert` looks for the earlier state once etcd has compacted it."""

import json
import shlex
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from runbook.base.errors import Refused
from runbook.plan.file import load as planfile
from runbook.revert.apply.cluster_objects import revert_entries
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.preparation import backup_search
from runbook.revert.preparation.backup_search import BackupPlace
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.snapshots.sources.copies.in_store import STRANGE_OWNER
from tests.support.deleted_shop import make_object
from tests.support.driver.in_process import invoke
from tests.unit.revert.world import use_made_hosts

NEWER, OLDER = "host://m1/var/backups/newer.db", "host://m1/var/backups/older.db"


@pytest.fixture
def moment(world, monkeypatch):
    """The revision before a mistake. etcd has compacted it, and only the older backup on the host leads there."""
    prices = make_object("ConfigMap", "prices", data={"value": "good"})
    world.put(make_object("Namespace", "shop"), prices)
    revision = world.writes[-1][0]
    world.backups[f"{OLDER}?until={revision}"] = world.database()
    world.put({**prices, "data": {"value": "bad"}})
    world.compact()

    def open_history(_, source, entry, **options):
        if "until=" in source and source not in world.backups:
            raise Refused("no log leads there", reference="moment-outside-window")
        return DeletionHistory(world.backups.get(source) or world.database(), [])

    use_made_hosts(monkeypatch)
    monkeypatch.setattr(DeletionSources, "open_history", open_history)
    monkeypatch.setattr(backup_search, "places_on_hosts", lambda *_: [BackupPlace(NEWER), BackupPlace(OLDER)])
    return revision


def write_plan(moment, path):
    words = ["revert", "-n", "shop", "--to", str(moment), "--host=cp1", "-o", str(path), "--output=json"]
    return json.loads(invoke(*words).stdout)


def test_the_backup_on_a_host_that_leads_to_the_moment_is_taken(moment, tmp_path):
    write_plan(moment, tmp_path / "revert.yaml")
    (entry,) = revert_entries(planfile.load(tmp_path / "revert.yaml", repairs=True))
    assert entry.source == f"{OLDER}?until={moment}"


def test_a_backup_of_another_cluster_is_not_taken(world, moment, tmp_path):
    world.put(make_object("Namespace", "kube-system"))
    assert write_plan(moment, tmp_path / "revert.yaml")["reference"] == "moment-outside-window"


def test_a_backup_with_a_strange_owner_is_not_taken(moment, tmp_path, monkeypatch):
    note = {"id": STRANGE_OWNER, "saw": "it is owned by the user 1001", "do": "name another file"}
    monkeypatch.setattr(DeletionSources, "notes_for", lambda *_: [note])
    assert write_plan(moment, tmp_path / "revert.yaml")["reference"] == "moment-outside-window"


def test_without_a_source_the_next_command_names_a_backup_and_keeps_the_moment(world, moment, tmp_path):
    world.backups.clear()
    (command,) = write_plan(moment, tmp_path / "revert.yaml")["next"]
    words = shlex.split(command.replace("=", " "))
    assert words[words.index("--to") + 1] == str(moment)
    assert words[words.index("--snapshot") + 1] == "URL"


def test_backups_from_before_the_moment_are_tried_first():
    def hit(day):
        entry = SimpleNamespace(name="etcd.db", modified_at=datetime(2026, 4, day, tzinfo=UTC))
        return SimpleNamespace(path=f"/backup/{day}/etcd.db", entry=entry)

    backups = SimpleNamespace(backups=lambda: [hit(1), hit(2), hit(9)])
    host = SimpleNamespace(label="m1", setup=SimpleNamespace(member=True), backups=backups)
    places = backup_search.places_on_hosts([host], datetime(2026, 4, 5, tzinfo=UTC))
    assert [place.url for place in places] == [f"host://m1/backup/{day}?name=etcd.db" for day in (2, 1, 9)]
