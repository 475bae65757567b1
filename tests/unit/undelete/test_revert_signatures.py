"""`runbook revert` takes nothing unsigned from a store if the team's plan requires a signature."""

import json
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from runbook.cli.main import cli
from runbook.model.recovery_url import MEMBERS_URL
from runbook.operate.undelete.deletion_sources import DeletionSources
from tests.support.init_responder import ALL, InitResponder
from tests.support.shipped_logs import History

OPEN_HISTORY = DeletionSources.open_history
READ = "object-not-found"
"""The result once the snapshot has been read, because it lacks the namespace."""


@pytest.fixture
def history(tmp_path, monkeypatch, world):
    """A real store, which restore.yaml names. Only the members' data is made up."""

    def open_history(sources, source, entry, **options):
        if source == MEMBERS_URL:
            return world.history(source, entry)
        return OPEN_HISTORY(sources, source, entry, **options)

    monkeypatch.setattr(DeletionSources, "open_history", open_history)
    (tmp_path / "backups").mkdir()
    history = History(tmp_path / "backups")
    InitResponder(tmp_path, monkeypatch).init(*ALL, "-o", "restore.yaml")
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
    done = CliRunner().invoke(cli, [*words, "--output=json"])
    assert json.loads(done.stdout)["reference"] == reference
