"""The last screen names what an undelete or a salvage has not brought back."""

import pytest

from runbook.engine.runs.run_history import RECOVERED
from runbook.operate.advice import explanation
from runbook.operate.replay import replay
from runbook.operate.view.report import aftercare
from runbook.plan.finding import Finding, Severity
from tests.support.journal_lines import HEADER, line
from tests.support.journalled_findings import finding_line
from tests.support.repair_journals import history_at


@pytest.mark.parametrize("missing", [[], ["pod/shop/a"]])
def test_an_undelete_is_verified_only_with_all_its_objects(missing):
    *before, done, ended = history_at("undelete: ns/shop", "VerifyUndelete", "complete", "DONE").lines
    severity = Severity.WARNS if missing else Severity.OK
    found = finding_line(Finding("UndeletedWork", "", severity, "pod/shop/a", data={"not_back": missing}))
    history = replay([*before, found | {"step": "VerifyUndelete"}, done, ended])
    assert ("verified" in explanation.describe_meaning(history)) == (not missing)
    assert ("pod/shop/a" in "".join(aftercare.format_loss(history, None))) == bool(missing)


def test_a_salvage_ends_with_its_placeholders_and_kubeadms_commands():
    notes = [
        {"id": "kubeadm", "saw": "cluster-info", "do": "", "data": {"tasks": [{"why": "", "command": "kubeadm init"}]}},
        {"id": "placeholder", "saw": "nodes/m1", "do": "", "data": {}},
    ]
    found = finding_line(Finding("WayBack", "", Severity.WARNS, "", data={"salvaged": True}))
    ended = line("state", 2, to="unverified", **{"from": "verifying"})
    history = replay([line("run", 0, **HEADER, **{RECOVERED: {"notes": notes}}), found, ended])
    assert [one.strip() for one in aftercare.format_loss(history, None)[-2:]] == ["cluster-info", "nodes/m1"]
    assert aftercare.list_manual_tasks(history, None)[0]["command"] == "kubeadm init"
