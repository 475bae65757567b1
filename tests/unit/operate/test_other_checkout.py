"""``resume --plan`` with the run's plan from another directory."""

from pathlib import Path

import pytest

from runbook.base.errors import UsageError
from runbook.operate.replay import replay
from runbook.operate.saved_settings import apply_settings_file
from runbook.plan.file import load as planfile
from tests.support.driver.fake import PLAN


def check_out(directory: Path, source: str = "snapshot.db") -> Path:
    directory.mkdir()
    (directory / "plan.yaml").write_text(PLAN.replace("file:///s.db", source) + "  tools: {upload: tools}\n")
    return directory / "plan.yaml"


def test_relative_paths_are_compared_as_written(tmp_path: Path) -> None:
    approved = planfile.load(check_out(tmp_path / "first"))
    plan = apply_settings_file(approved, check_out(tmp_path / "second"), replay([]))
    assert (plan.as_restore.snapshot.path, plan.tools.upload) == (
        tmp_path / "second/snapshot.db",
        tmp_path / "second/tools",
    )
    with pytest.raises(UsageError, match=r"spec\.snapshot\.from"):
        apply_settings_file(approved, check_out(tmp_path / "third", "other.db"), replay([]))


def test_the_approved_snapshot_stays_the_source_if_it_is_here(tmp_path: Path) -> None:
    approved = planfile.load(check_out(tmp_path / "first"))
    approved.as_restore.snapshot.path.touch()
    plan = apply_settings_file(approved, check_out(tmp_path / "second"), replay([]))
    assert plan.as_restore.snapshot == approved.as_restore.snapshot
