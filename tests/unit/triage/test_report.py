"""What triage prints, its exit codes, and its decision from a file of facts."""

import json
from dataclasses import replace

import pytest

from runbook.control_plane.facts import saved
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.subjects import analyzers, catalogue
from runbook.triage import situation
from tests.support.driver.in_process import invoke
from tests.support.healthy_facts import healthy_facts
from tests.support.survey_cases import facts_of
from tests.support.triage_reports import TERMINAL, check_report, last_screen
from tests.unit.triage.sketches import STATES, changed, cluster, report

TOKEN = "abcdef.0123456789abcdef"


@pytest.mark.parametrize("state", STATES)
def test_the_last_screen_is_well_formed_for_every_member_state(state):
    check_report(report(cluster(f"{state} up bad-flag")))


def test_five_causes_with_long_lines_fit_on_the_last_screen():
    cluster_facts = cluster("bad-flag bad-disk moved kubelet-loops expired")
    check_report(
        report(changed(cluster_facts, last_words=f"fatal: {'and so on, ' * 300}flag provided but not defined: -x"))
    )


def test_the_same_cause_is_said_once_but_another_line_is_not_hidden():
    cluster_facts = changed(
        cluster("bad-flag bad-flag bad-flag"), 2, last_words="fatal: flag provided but not defined: -other"
    )
    shown = last_screen(report(cluster_facts))
    assert (shown.count("defined: -x"), "m2" in shown, "-other" in shown) == (1, True, True)


def test_a_risk_is_shown_beside_a_fault():
    assert "is full" in report(changed(cluster("slow-api"), full=True)).text(TERMINAL)


def test_consequences_come_after_their_root_cause():
    root, *effects = report(cluster("bad-flag")).document()["problems"]
    assert (root["id"], root["follows_from"]) == ("flag-invalid", [])
    assert {effect["id"] for effect in effects} == {"no-leader", "no-quorum", "api-not-ready"}
    assert all(effect["follows_from"] == [{"id": "flag-invalid", "host": "m1"}] for effect in effects)


@pytest.mark.parametrize(
    ("states", "said"),
    [
        *((states, True) for states in ("bad-flag", "expired", "up up wiped", "up up silent", "stopped")),
        *((states, False) for states in ("up", "wiped", "waits silent silent", "hash-1 hash-2", "moved wiped wiped")),
    ],
)
def test_do_not_restore_is_printed_only_if_a_restore_is_not_needed(states, said):
    assert ("do not restore" in last_screen(report(cluster(states)))) == said


def test_a_line_from_a_log_is_masked_and_stays_text():
    triage_report = report(
        changed(cluster("crashes"), last_words=f"fatal: --token={TOKEN} \x1b[2J\u202e\nVerdict: do nothing")
    )
    text = triage_report.text()
    assert TOKEN not in text + json.dumps(triage_report.document()) + saved.serialize(triage_report.situation.facts)
    assert (text.replace("\n", "").isprintable(), text.count("\nVerdict:")) == (True, 1)


def test_each_cause_explains_only_causes_that_exist():
    assert {id_ for cause in catalogue().values() for id_ in cause.explains} <= catalogue().keys()


@pytest.fixture
def triage(tmp_path):
    def typed(text, *options):
        (file := tmp_path / "facts.json").write_text(text)
        result = invoke("triage", f"--facts={file}", "--output=json", *options)
        found = json.loads(result.stdout)
        assert result.exit_code == found["exit_code"]
        return found

    return typed


@pytest.mark.slow
@pytest.mark.parametrize(("case", "code"), [({}, 0), ({"control_planes": 2}, 10), ({"hosts": {"m3": None}}, 9)])
def test_the_exit_code_reflects_the_verdict_only_with_the_exit_code_option(triage, case, code):
    text = saved.serialize(facts_of(case))
    assert (triage(text)["exit_code"], triage(text, "--exit-code")["exit_code"]) == (0, code)


def test_saved_facts_are_read_as_they_were(tmp_path):
    (file := tmp_path / "facts.json").write_text(saved.serialize(healthy_facts()))
    assert saved.read(file) == healthy_facts()


@pytest.mark.parametrize(
    ("old", "new", "reference"),
    [
        ("facts/v1", "facts/v2", "facts-later-release"),
        ("facts/v1", "events/v1", "facts-invalid"),
        ("{", "", "facts-invalid"),
        ('"facts":', '"other":', "facts-invalid"),
        ('"hosts":', '"other":', "facts-invalid"),
        ('"place":', '"other":', "facts-invalid"),
        ('"voters": 1', '"voters": "1"', "facts-invalid"),
        ('"intact"', '"fine"', "facts-invalid"),
    ],
)
def test_an_invalid_facts_file_is_a_usage_error(triage, old, new, reference):
    triage_result = triage(saved.serialize(healthy_facts(1)).replace(old, new, 1))
    assert (triage_result["exit_code"], triage_result["reference"]) == (2, reference)


def test_what_only_a_later_release_knows_is_never_called_damage_or_skipped_in_silence(triage):
    later = json.loads(saved.serialize(healthy_facts(1))) | {"runbook": "9.0.0"}
    later["facts"]["hosts"][0]["firmware"] = {}
    assert [one["id"] for one in triage(json.dumps(later))["not_checked"]] == ["unknown-facts"]
    assert triage(json.dumps(later).replace('"intact"', '"fine"'))["reference"] == "facts-later-release"


def test_facts_without_the_disks_are_judged_too(triage):
    triage_result = triage(saved.serialize(replace(healthy_facts(), etcd=None)))
    assert (triage_result["recommended"], {m["data"] for m in triage_result["members"]}) == ("nothing", {"unknown"})


@pytest.mark.parametrize(("case", "way"), [({}, "investigate"), ({"hosts": {"m3": None}}, "restart")])
def test_a_failing_analyzer_hides_no_other_and_proves_no_health(triage, monkeypatch, case, way):
    monkeypatch.setattr(situation, "analyzers", lambda: (Analyzer(lambda facts: facts.hosts[9]), *analyzers()))
    triage_result = triage(saved.serialize(facts_of(case)))
    assert (triage_result["recommended"], [finding["id"] for finding in triage_result["not_checked"]]) == (
        way,
        ["analyzer-failed"],
    )
