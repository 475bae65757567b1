"""Which member a snapshot is taken on: only one whose workspace nobody but root can change."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from typing import Any, cast

import pytest

from runbook.backup.member_choice import choose
from runbook.base.errors import Refused
from runbook.checks.preflight import workspace
from runbook.model.step import Result
from runbook.model.transport import Hosts
from tests.support.backup_plan import backup
from tests.support.golden_errors import raises_golden


class Answering:
    """Hosts that answer one question as given, and all others with nothing."""

    def __init__(self, said: str) -> None:
        self.said = said

    def ask(self, questions: dict[str, Any]) -> dict[str, list[Result]]:
        return {
            host: [Result(0, self.said if workspace.LOOK in asked.argv else "") for asked in commands]
            for host, commands in questions.items()
        }


@pytest.mark.parametrize(
    "said",
    [
        pytest.param("1000 1000 755 /var/lib/etcd-runbook\n0 0 755 /var/lib\n", id="of another user"),
        pytest.param("", id="owner unknown"),
        pytest.param("0 0 700 /var/lib/etcd-runbook\n0 0 755 /\n", id="of root"),
    ],
)
def test_no_program_runs_as_root_from_where_others_can_replace_it(tmp_path: Path, said: str) -> None:
    with raises_golden(Refused, mask=r"ssh .*@\S+"):
        choose(backup(tmp_path), cast("Hosts", Answering(said)), datetime.now(UTC))
