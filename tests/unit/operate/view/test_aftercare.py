"""What a person is told to do after a restore."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.engine.runs.directory import all_runs
from runbook.operate.replay import replay_run
from runbook.operate.view.report import aftercare, data_loss, document, html, loss_text
from runbook.operate.view.report.aftercare import list_verified
from runbook.operate.view.report.data_loss import RunLoss
from runbook.operate.view.status_page.content import build_content
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Severity
from runbook.plan.stakes import Loss
from runbook.snapshots.comparison.amount import Counted, Uncounted, add_gaps
from runbook.snapshots.comparison.count import LossCount
from tests.support.driver.fake import FakeDriver
from tests.support.golden import golden

pytestmark = pytest.mark.slow

SNAPSHOT = {"taken": "2026-04-09T14:00:00+00:00", "created": 310, "changed": 110, "deleted": 0, "at_least": False}
UPGRADE = "upgrade etcd"


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    found = FakeDriver(tmp_path, monkeypatch)
    found.findings["preflight"] = [
        Finding("WhatIsLost", "", Severity.WARNS, "310 created", "use a newer snapshot", data=SNAPSHOT),
        *(
            Finding("EtcdVersion", host, Severity.WARNS, "known bugs", UPGRADE, data=ADVICE_FOR_LATER)
            for host in ("m1", "m2")
        ),
        Finding("Clock", "m2", Severity.WARNS, "its clock is 9 s behind", "start chronyd"),
    ]
    return found


def test_the_result_has_the_loss_and_the_manual_tasks(responder: FakeDriver) -> None:
    said = responder.runbook("run", str(responder.plan_path), "--yes").stdout
    assert re.search(r" 310 \D+ 110 ", " ".join(said.split()))
    assert "rollout restart daemonset kube-proxy" in said
    assert f"{UPGRADE} (on m1, m2)" in said
    assert "chronyd" not in said, "that advice was for before the restore"
    history = replay_run(all_runs()[0])
    assert [todo["why"] for todo in aftercare.list_manual_tasks(history, None)] == [UPGRADE], (
        "without the plan, the journal is enough"
    )


def test_a_closed_run_repeats_nothing(responder: FakeDriver) -> None:
    responder.runbook("run", str(responder.plan_path), "--yes")
    responder.runbook("rollback", "--discard-writes")
    said = responder.runbook("finish", "--yes").stdout
    assert "kube-proxy" not in said, "the run is closed"


def build_loss(loss: Loss | None, why: str = "") -> RunLoss:
    amount = add_gaps(Counted(loss), why) if loss else Uncounted(why)
    return RunLoss(data_loss.SINCE_SNAPSHOT, LossCount(amount), taken=SNAPSHOT["taken"])


LOSSES = {
    "nothing": RunLoss("nothing"),
    "since-restore": RunLoss("since-restore"),
    "not-counted": build_loss(None),
    "unchanged": build_loss(Loss()),
    "deleted": build_loss(Loss(310, 110, 63)),
    "counted": build_loss(Loss(310, 110)),
}


@pytest.mark.parametrize("case", LOSSES)
def test_the_loss_in_one_sentence(case: str) -> None:
    golden(loss_text.describe_loss(LOSSES[case]))


@pytest.mark.parametrize(
    ("created", "deleted"),
    [
        pytest.param(0, 0, id="nothing counted"),
        pytest.param(4, 0, id="only created objects"),
        pytest.param(0, 2, id="only deleted objects"),
    ],
)
def test_a_count_that_may_be_too_low_says_so(created: int, deleted: int) -> None:
    """The snapshot is from before an earlier restore, so revisions do not tell what changed since."""
    counts = Loss(created, 0, deleted)
    said, why = loss_text.describe_loss(build_loss(counts, "earlier writes")).split("; not counted: ")
    assert why == "earlier writes"
    assert said != loss_text.describe_loss(build_loss(counts))
    golden(said)


def test_an_unverified_run_and_its_resume_tell_everything(responder: FakeDriver) -> None:
    gone = Finding("Pods", "", Severity.WARNS, "a pod starts", "wait")
    responder.findings["verify"] = [Finding("NodesReady", "", Severity.BLOCKS, "not ready"), gone]
    said = responder.runbook("run", str(responder.plan_path), "--yes", code=7).stderr.partition("not-verified")[2]
    for part in ("310", "daemonset kube-proxy", "argocd", UPGRADE, "9 s behind", gone.saw):
        assert part in said
    responder.findings["verify"] = [
        Finding("NodesReady", "", Severity.WARNS, "dead", "delete the node", data=ADVICE_FOR_LATER),
        Finding("Rbac", "m1", Severity.WARNS, "an odd role", "look"),
    ]
    (result,) = responder.results(responder.runbook("resume", "--output", "json"))
    for found in (result, json.loads(responder.runbook("status", "--output", "json").stdout)):
        assert found["lost"]["created"] == 310
        assert [todo["why"] for todo in found["follow_up"][-2:]] == [UPGRADE, "delete the node"]
        assert [(w["reference"], w["seen"]) for w in found["open_warnings"]] == [("clock", "before"), ("rbac", "after")]
    status = responder.runbook("status").stdout
    assert f"5. {UPGRADE}" in status
    assert "an odd role" in status


def test_advice_on_a_member_outside_the_plan_outlasts_the_restore() -> None:
    found = {"on": "", "saw": "seen", "do": "ADVICE", "seen": "before"}
    assert "ADVICE" in aftercare.describe_warning({**found, "reference": "members"})
    assert "ADVICE" not in aftercare.describe_warning({**found, "reference": "clock"})


def test_the_pages_of_a_run_show_its_findings_and_its_loss(responder: FakeDriver) -> None:
    responder.findings["preflight"] += [Finding("RestoreNeeded", "", Severity.WARNS, "healthy before the run")]
    responder.findings["verify"] = [
        Finding("NodesReady", "", Severity.OK, "3 nodes Ready"),
        Finding("EndpointAnswers", "m1", Severity.OK, "answers"),
        Finding("EndpointAnswers", "m2", Severity.WARNS, "no route"),
    ]
    history = replay_run(responder.restore())
    assert list_verified(history) == ["3 nodes Ready"]
    assert [saw for _, _, saw, _ in build_content(history, None).parts["findings"]] == [
        "known bugs",
        "its clock is 9 s behind",
        "no route",
    ]
    report = document.gather_contents(history.lines, history)
    report["lost"] = replace(report["lost"], count=LossCount(Counted(Loss(5, 110))))
    assert "<p>5 objects created" in html.render_page(report)
