"""What the question, the progress and the report of a revert show."""

import io

import pytest

from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.outage import describe_position
from runbook.operate.registry import procedure_for_plan
from runbook.operate.view.progress.tracker import Tracker
from runbook.operate.view.status_page.content import build_content
from runbook.operate.view.status_page.server import render_page
from runbook.plan import check_ids
from runbook.plan.finding import NOT_BACK, Finding, Severity
from runbook.plan.note_ids import DELETED_PODS
from runbook.plan.repairs import repairs_for_journal
from runbook.plan.run_status import RunStatus
from runbook.plan.step import RunInputs
from runbook.revert.preparation import deleted_objects
from runbook.revert.view.question import format_question
from runbook.revert.view.result import list_objects
from tests.support.deleted_shop import SHOP
from tests.support.journal_lines import HEADER
from tests.unit.revert.test_revert import build_plan, change, make_config, mark_revision


@pytest.fixture
def plan(world):
    """The revert of one ConfigMap."""
    world.put(SHOP, prices := make_config("prices"))
    before = mark_revision(world)
    world.put(change(prices, data={"value": "bad"}))
    plan = build_plan("namespace/shop", f"member://freshest?until={before}")
    return deleted_objects.capture_deleted_objects(plan, io.StringIO())


def test_the_question_speaks_neither_of_a_repair_nor_of_kinds_that_are_not_involved(plan):
    question = format_question(plan, RunInputs(), []).lower()
    assert [word for word in ("repair", "volume", "statefulset", "workload") if word in question] == []


def test_the_status_page_and_the_position_of_a_halt_do_not_speak_of_a_repair(plan):
    header = HEADER | {"repair": repairs_for_journal(plan.repair), "nodes": ["m1"], "procedure": "kubeadm-repair"}
    history = RunHistory({}, header=header, status=RunStatus.HALTED, halted_from=RunStatus.REPAIRING)
    assert describe_position(history) == "while reverting"
    page, _ = render_page(build_content(history, None))
    assert "Revert of objects" in page
    assert "repair" not in page.lower()


def test_the_progress_has_no_step_without_work(plan):
    rows = Tracker(plan, procedure_for_plan(plan)).rows
    assert [name for name in rows if name.endswith("-1")] == ["StageObjects-1", "UpdateObjects-1"]


def test_the_report_lists_every_object_with_its_outcome():
    findings = [
        Finding(check_ids.UNDELETED, "", Severity.OK, "", data={"uids": {"configmap/shop/orders": "1"}}),
        Finding(check_ids.REVERTED, "", Severity.OK, "", data={"names": ["configmap/shop/prices"]}),
        Finding(check_ids.REVERTED, "", Severity.BLOCKS, "", data={NOT_BACK: ["configmap/shop/texts"]}),
        Finding(check_ids.REVERTED, "", Severity.OK, "", data={"about": DELETED_PODS, "names": ["pod/shop/db-0"]}),
    ]
    history = RunHistory({}, lines=[{"event": "finding", **vars(finding)} for finding in findings])
    assert [entry["outcome"] for entry in list_objects(history)] == ["created", "updated", "not as before", "deleted"]
