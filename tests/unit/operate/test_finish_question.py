"""What a run keeps may be all that can undo a deletion."""

from types import SimpleNamespace

import pytest

from runbook.model.repairs import Restart
from runbook.operate.finish import UNDO_FIRST, _question
from tests.support.healthy_cluster import PLAN


@pytest.mark.parametrize("repair", [(), (Restart("m1", keep_history="m1"),)])
def test_the_question_says_so(repair):
    past = SimpleNamespace(away=(), only_copy=(), state="complete")
    plan = SimpleNamespace(nodes=PLAN.nodes, repair=repair, fresh_hosts=None, restore=PLAN)
    assert UNDO_FIRST in _question(plan, past)
