"""What a run keeps may be all that can undo a deletion."""

from types import SimpleNamespace

import pytest

from runbook.operate.finish import UNDO_FIRST, FinishOptions, _format_question
from runbook.operate.replay import replay
from runbook.plan.repairs import Restart
from tests.support.healthy_cluster import PLAN
from tests.support.journal_lines import HEADER, line


@pytest.mark.parametrize(
    "repair",
    [
        pytest.param((), id="a restore"),
        pytest.param((Restart("m1", keep_history="m1"),), id="a repair that keeps the history"),
    ],
)
def test_the_finish_prompt_says_to_undo_deletions_first(repair):
    history = replay([line("run", 0, **HEADER)])
    plan = SimpleNamespace(nodes=PLAN.nodes, repair=repair, fresh_hosts=None, as_restore=PLAN)
    assert UNDO_FIRST in _format_question(plan, history, FinishOptions())
