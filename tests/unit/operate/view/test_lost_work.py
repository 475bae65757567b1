"""The command in a restore's result that brings lost work back."""

import pytest

from runbook.operate.replay import replay
from runbook.operate.view.report import aftercare, lost_work
from runbook.plan.stakes import ServiceLevel, Stakes
from tests.support.journal_lines import HEADER, line, step

CREATED = {"created": 1, "changed": 0, "deleted": 0}
CHANGED = {"created": 0, "changed": 1, "deleted": 0}
DELETED = {"created": 0, "changed": 0, "deleted": 1}


def replay_restore(namespaces, plan_file="/gone/restore.yaml", service="down", **loss):
    totals = {verb: sum(counts[verb] for counts in namespaces.values()) for verb in CREATED}
    journal = [
        line("run", 0, **{**HEADER, "plan_file": str(plan_file)}),
        line("stakes", 1, stakes=Stakes(service=ServiceLevel(service)).to_stored()),
        *(step(1, name, to) for name in ("SwapData", "StartApiServers") for to in ("ACTING", "DONE")),
        line("loss", 2, **totals, namespaces=namespaces, why="", **loss),
        line("state", 3, to="complete", **{"from": "outage"}),
    ]
    return replay(journal)


def list_revert_commands(*arguments):
    return [row.strip() for row in aftercare.format_loss(replay_restore(*arguments), None) if "runbook revert" in row]


def test_programs_get_the_command_with_an_id():
    (suggestion,) = aftercare.document(replay_restore({"ml": CREATED}), None)["suggestions"]
    assert suggestion["id"] == "revert-lost-work"
    assert [suggestion["command"]] == list_revert_commands({"ml": CREATED})


@pytest.mark.parametrize(
    ("namespaces", "named"),
    [
        pytest.param({"ml": CREATED}, ["ml"], id="a new object is lost"),
        pytest.param({"shop": DELETED, "": CREATED, "ml": CHANGED}, ["ml"], id="the first namespace with lost work"),
        pytest.param({"shop": DELETED}, [], id="objects have only come back"),
        pytest.param({}, [], id="nothing has changed"),
    ],
)
def test_the_command_names_a_namespace_that_has_lost_work(namespaces, named):
    assert [command.split()[-1] for command in list_revert_commands(namespaces)] == named


@pytest.mark.parametrize(("service", "asks"), [("api", True), ("down", False)])
def test_only_after_the_restore_of_a_serving_cluster_the_note_asks_for_the_end_of_the_mistake(service, asks):
    (suggestion,) = aftercare.document(replay_restore({"ml": CREATED}, service=service), None)["suggestions"]
    assert ("--through" in suggestion["note"]) == asks


@pytest.mark.parametrize(
    ("loss", "work"),
    [
        pytest.param({}, [("first", "ml", False)], id="the revisions are unknown"),
        pytest.param({"last_writes": {"ml": 21}}, [("first", "ml", False)], id="a write is still lost"),
        pytest.param({"last_writes": {"ml": 20}, "revision": 30}, [], id="the second restore has all writes"),
    ],
)
def test_after_a_second_restore_the_command_names_the_first_run_if_it_has_lost_work(monkeypatch, loss, work):
    first = replay_restore({"ml": CREATED}, **loss)
    first.run_id = "first"
    second = replay_restore({"shop": CHANGED})  # it has only replaced an older state
    monkeypatch.setattr(lost_work, "_list_superseded_restores", lambda _: [first])
    monkeypatch.setattr(lost_work, "_source_revision", lambda history: 10 if history is first else 20)
    assert list(lost_work.list_lost_work(second)) == work


def test_the_command_names_the_plan_and_the_run(tmp_path):
    (plan := tmp_path / "my plan.yaml").touch()
    (command,) = list_revert_commands({"ml": CREATED}, plan)
    assert command == f"runbook revert --plan '{plan}' --run {HEADER['run']} -n ml"


def test_a_plan_that_this_machine_lacks_is_a_placeholder():
    (command,) = list_revert_commands({"ml": CREATED})
    assert "--plan PLAN " in command
