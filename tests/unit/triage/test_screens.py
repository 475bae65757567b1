"""Triage's whole text at 80x24, with the plans and the long commands that a live triage has."""

from dataclasses import replace
from pathlib import Path

import pyrage
import pytest

from runbook.base.age_keys import IDENTITY_VARIABLE
from runbook.control_plane.facts import saved
from runbook.control_plane.facts.records.snapshot import FoundCopy
from runbook.snapshots.sources.copies.copy import CopyKind, CopyState
from runbook.triage import run
from runbook.triage.grouping import merge_sentences
from runbook.triage.plan_writing import draft as drafting
from runbook.triage.warnings import find_warnings
from tests.support import live_triage
from tests.support.driver.in_process import invoke
from tests.support.golden import golden
from tests.support.live_triage import BACKUP, PLANS
from tests.support.survey_cases import facts_of
from tests.support.triage_reports import TERMINAL, check_report
from tests.unit.triage import sketches

live = live_triage.live

DISABLED = {"hosts": {"all": {"kubelet": {"daemon": {"at_boot": "disabled"}}}}}


def test_three_healthy_hosts_with_one_risk():
    text = run.replay(facts_of(DISABLED), Path("facts.json")).text(TERMINAL)
    assert TERMINAL.count_rows(text.splitlines()) <= 12
    golden(text)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("states", "more", "out"),
    [
        pytest.param("bad-flag bad-flag bad-flag", {}, PLANS, id="wrong-flag"),
        pytest.param("stopped stopped stopped", {}, PLANS, id="restart"),
        pytest.param("expired expired expired", {}, PLANS, id="renew"),
        pytest.param("empty up up", {}, PLANS, id="replace"),
        pytest.param("waits silent silent", {}, PLANS, id="lost-quorum"),
        pytest.param("waits wiped wiped", {}, PLANS, id="survivor"),
        pytest.param("wiped wiped wiped", {"snapshot": BACKUP}, PLANS, id="snapshot"),
        pytest.param("wiped wiped wiped", {"snapshot": BACKUP}, None, id="snapshot-without-a-directory"),
        pytest.param("up up up", {"deletions": sketches.DELETED}, PLANS, id="deletion"),
        pytest.param(
            "up up stopped", {"dispute": "two clusters", "histories": (("m1", "m2"), ("m3",))}, PLANS, id="split-brain"
        ),
    ],
)
def test_the_screen_for_a_single_root_cause_has_the_recorded_wording(live, states, more, out):
    triage_result = live(sketches.facts_of(sketches.cluster(states, **more)), out)
    text = triage_result.text(TERMINAL)
    golden(text)
    check_report(triage_result)


def test_a_warning_about_data_is_whole_and_last_however_long():
    doubt = f"{'a newer backup is damaged; ' * 90}do not rely on this one"
    triage_report = sketches.report(
        sketches.cluster("wiped wiped wiped", snapshot=BACKUP, notes=(("snapshot-doubtful", doubt),))
    )
    assert " ".join(triage_report.text(TERMINAL).split()).endswith(f"{triage_report.ways[0].loses} Warning: {doubt}")


@pytest.mark.parametrize("sentence", ["on {0}, type `kubectl delete node {0}`", "remove /etc/{0}.crt on {0}"])
def test_hosts_are_not_merged_within_a_command_or_a_path(sentence):
    sentences = {host: sentence.format(host) for host in ("m1", "m2")}
    assert merge_sentences(sentences.items()) == list(sentences.values())


def test_only_explain_shows_what_was_ruled_out(tmp_path):
    (file := tmp_path / saved.FILE_NAME).write_text(saved.serialize(facts := facts_of(DISABLED)))
    short, long = (invoke("triage", f"--facts={file}", *more).stdout for more in ([], ["--explain"]))
    for way in run.replay(facts, file).ways[1:]:
        assert (way.why in short, way.why in long) == (False, True)
    assert long.endswith(short[short.index("Verdict: do nothing") :])


@pytest.mark.slow
@pytest.mark.parametrize("given", ["none", "missing", "other", "right"])
def test_an_encrypted_snapshot_gets_a_plan_only_with_its_key(live, given, monkeypatch):
    keys = {name: pyrage.x25519.Identity.generate() for name in ("other", "right")}
    for name, key in keys.items():
        Path(name).write_text(str(key))
    monkeypatch.setenv(IDENTITY_VARIABLE, "" if given == "none" else given)
    snapshot = replace(BACKUP, recipients=(str(keys["right"].to_public()),))
    triage_result = live(sketches.facts_of(sketches.cluster("wiped wiped wiped", snapshot=snapshot)))
    assert bool(list(PLANS.glob("*.yaml"))) == (given == "right")
    assert (IDENTITY_VARIABLE in triage_result.text()) == (given != "right")


@pytest.mark.slow
@pytest.mark.parametrize("has_key", [False, True])
def test_a_healthy_cluster_needs_the_key_only_to_compare_a_backup(live, has_key, monkeypatch):
    key = pyrage.x25519.Identity.generate()
    Path("key").write_text(str(key))
    monkeypatch.setenv(IDENTITY_VARIABLE, "key" if has_key else "")
    snapshot = replace(BACKUP, recipients=(str(key.to_public()),))
    backup = FoundCopy(BACKUP.url, CopyKind.BACKUP, next(iter(CopyState)), "the reason", 700, snapshot=snapshot)
    member = replace(backup, source="member://freshest", kind=CopyKind.MEMBER, lacks=(BACKUP.url,), snapshot=None)
    triage_result = live(sketches.facts_of(sketches.cluster("up up up", snapshot=snapshot, copies=(member, backup))))
    text = triage_result.text()
    assert "Verdict: do nothing" in text
    assert "the reason" in text.partition("Newer:")[2]
    assert triage_result.newer_options[0].warning[0] == "snapshot-newer"
    assert ("could not be compared" in text, IDENTITY_VARIABLE in text) == (not has_key, not has_key)
    assert "writes the plan" not in text
    assert bool(triage_result.newer_options[0].way.plan) == has_key


@pytest.mark.slow
def test_without_workers_nobody_must_shield_them(live, monkeypatch):
    monkeypatch.setattr(drafting, "add_workers", lambda *_: None)
    triage_result = live(sketches.facts_of(sketches.cluster("waits wiped wiped")))
    assert [step.verb for step in triage_result.ways[0].steps] == ["preview", "run"]


@pytest.mark.slow
def test_workers_are_not_sent_to_the_empty_cluster_that_serves_already(live):
    triage_result = live(sketches.facts_of(sketches.cluster("empty wiped wiped", snapshot=BACKUP)))
    assert "take m1, m2, m3 out of the load balancer" in " ".join(triage_result.text().split())


@pytest.mark.parametrize("states", ["up", "up up stopped"], ids=["no-fault", "fault"])
def test_the_verdict_agrees_with_a_warning_to_restore(states):
    usual, warned = (
        sketches.report(sketches.cluster(states, log_lacks_writes=lacks)).text(TERMINAL).partition("Verdict:")[2]
        for lacks in (False, True)
    )
    assert warned.partition(".")[0] != usual.partition(".")[0]
    golden(f"Verdict:{warned}")


def test_the_warning_of_an_empty_cluster_promises_a_stop_only_if_a_plan_can_run():
    cluster = sketches.cluster("empty up up")
    way = replace(sketches.decide(cluster)[0], plan="replace-member.yaml")

    def warning(recommended):
        return dict(find_warnings(sketches.situation(cluster), recommended))["empty-cluster"]

    assert warning(way).endswith("the plan above stops that cluster, so run the plan now")
    assert warning(replace(way, plan="")).endswith("must be stopped soon, so begin with the steps above now")
