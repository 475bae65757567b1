"""What triage leaves out to fit its screen never changes the meaning of the rest."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base.errors import NextStep
from runbook.base.layout import UNLIMITED
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.causes.exits import UNKNOWN
from runbook.control_plane.facts.records.snapshot import FoundCopy, SnapshotCandidate
from runbook.control_plane.supervisors.observation import Exit
from runbook.snapshots.sources.copies.copy import CopyKind, CopyState
from runbook.triage.grouping import describe_evidence
from runbook.triage.newer_copies import NewerOption
from runbook.triage.run import replay
from runbook.triage.verdict import Brevity, VerdictScreen
from runbook.triage.way import advise_stopping_etcd, by_hand
from tests.support.healthy_facts import healthy_facts
from tests.support.triage_reports import TERMINAL, check_report, last_screen
from tests.unit.triage.sketches import API, ASIDE, NEEDED, changed, cluster, facts_of, report, situation, work_of


def render_verdict(made, saving):
    return "\n".join(VerdictScreen(made.situation, made.ways, made.histories, made.warnings, UNLIMITED, saving).lines())


@pytest.mark.parametrize(
    "sentence",
    [
        pytest.param("m{0} has revision {0}00", id="different revisions"),
        pytest.param("/data{0} on m{0} is full", id="different paths"),
    ],
)
def test_evidence_with_different_numbers_is_not_merged(sentence):
    finding = [UNKNOWN.report(f"m{number}", sentence.format(number)) for number in (1, 2)]
    assert describe_evidence(finding) == [one.evidence for one in finding]


@pytest.mark.parametrize(
    ("line", "alike"),
    [
        pytest.param("fatal: odd peer 10.0.0.{}:2380", True, id="different addresses"),
        pytest.param("fatal: odd /data{}", False, id="different paths"),
    ],
)
def test_quoted_lines_are_alike_unless_their_paths_differ(line, alike):
    cluster_facts = changed(
        changed(cluster("crashes crashes up"), 0, last_words=line.format(1)), 1, last_words=line.format(2)
    )
    assert ("(likewise on m2)" in last_screen(report(cluster_facts))) == alike


def test_the_first_certificate_to_expire_is_shown_in_twelve_lines():
    def set_expiry(host, days):
        own = host.certificates
        end = own.now + days * 86400
        files = (replace(file, not_after=end) if file.path.endswith("peer.crt") else file for file in own.files)
        return replace(host, certificates=replace(own, files=tuple(files)))

    facts = healthy_facts()
    history = replay(
        replace(facts, hosts=tuple(map(set_expiry, facts.hosts, (28, 1, 9), strict=True))), Path("facts.json")
    )
    risks = {problem.host: problem.evidence for problem in history.situation.analysis.roots}
    assert f"{risks['m2']} (also, with different numbers, on m1, m3)" in last_screen(history)
    assert TERMINAL.count_rows(history.text(TERMINAL).splitlines()) <= 12
    assert all(text in history.text(explain=True) for text in risks.values())


def test_data_that_a_run_has_replaced_is_called_so():
    what = "the data in member.bak on m1 (revision 700), which an earlier run has replaced"
    triage_report = report(cluster("wiped wiped wiped", other_source=replace(ASIDE, what=f"{what},")))
    assert f"Why: the source is {what} Source:" in last_screen(triage_report)
    assert triage_report.ways[0].why in triage_report.text(explain=True)
    check_report(triage_report)


def test_a_backup_that_was_found_and_the_log_that_continues_it_are_named():
    backup = SnapshotCandidate("host://m1/backup/a.db", revision=600, searched=("/backup",))
    log = replace(ASIDE, url=f"{backup.url}?until=700", what="the log of m1 continues the snapshot")
    triage_report = report(cluster("wiped wiped wiped", snapshot=backup, replay=log))
    assert f"the newest good backup on the hosts; {log.what}" in last_screen(triage_report)


@pytest.mark.parametrize("saving", Brevity)
def test_no_plan_is_named_without_the_work_before_it(saving):
    triage_report = report(cluster("waits silent silent"))
    steps = (by_hand("keep m2, m3 powered off"), NextStep("runbook run survivor.yaml"))
    ways = [
        replace(way, plan="survivor.yaml", steps=steps) if way.id is Cure.SURVIVOR else way
        for way in triage_report.ways
    ]
    text = render_verdict(replace(triage_report, ways=ways), saving)
    shows_other_plans = saving < Brevity.OTHER_PLANS
    assert ("survivor.yaml" in text) == shows_other_plans
    assert ("powered off" in text) == shows_other_plans


@pytest.mark.parametrize("saving", Brevity)
def test_plans_for_other_copies_do_not_outlast_the_survivors(saving):
    triage_report = report(cluster("waits silent silent"))
    survivor = next(way for way in triage_report.ways if way.id is Cure.SURVIVOR)

    def add_plan(name):
        return replace(survivor, plan=name, steps=(by_hand("keep m2 off"), NextStep(f"runbook run {name}")))

    ways = [add_plan("survivor.yaml") if way is survivor else way for way in triage_report.ways]
    copies = [FoundCopy(f"host://m1/{name}.db", CopyKind.BACKUP, CopyState.VERIFIED, "") for name in "ab"]
    newer = [NewerOption(copy, add_plan(f"newer-{number}.yaml")) for number, copy in enumerate(copies, 1)]
    text = "\n".join(VerdictScreen(triage_report.situation, ways, (), (), UNLIMITED, saving, newer).lines())
    assert all(copy.source in text for copy in copies)
    shows_survivor = "survivor.yaml" in text
    assert ("newer-1.yaml" in text) == shows_survivor
    assert ("newer-2.yaml" in text) == shows_survivor
    assert ("m2 off" in text) == shows_survivor


def test_only_quoted_text_is_cut():
    cluster_facts = cluster("crashes up silent")
    triage_report = report(
        changed(
            changed(cluster_facts, last_words=f"fatal: {'and so on, ' * 30}the end"), 2, why="no answer, " * 12 + "ever"
        )
    )
    seen = {fault.host: fault.evidence for fault in triage_report.situation.faults}
    text = render_verdict(triage_report, Brevity.QUOTES)
    assert len(seen["m3"]) > 150
    assert seen["m3"] in text
    assert seen["m1"] not in text
    assert "the end" in text


def test_a_recommended_point_in_time_says_that_it_undoes_the_deletion():
    triage_report = report(cluster("waits wiped wiped", deletions=NEEDED))
    assert triage_report.ways[0].id is Cure.POINT
    assert f"Why: this restore undoes the deletion of {NEEDED[0].target}" in last_screen(triage_report)
    assert "whether that can be undone" not in last_screen(triage_report)
    check_report(triage_report)


@pytest.mark.parametrize(
    ("file", "line", "others"),
    [
        pytest.param(
            "apiserver-etcd-client.crt",
            "error while dialing etcd: context deadline exceeded",
            [],
            id="the wait for etcd",
        ),
        pytest.param("apiserver-etcd-client.crt", "something new", ["unknown"], id="another error"),
        pytest.param(
            "scheduler.conf",
            "error while dialing etcd: context deadline exceeded",
            ["unknown"],
            id="another certificate",
        ),
    ],
)
def test_an_expired_certificate_explains_only_the_wait_for_etcd(file, line, others):
    facts = facts_of(changed(cluster("no-api"), expired=(file,)))
    host, ended = facts.hosts[0], Exit(1, ago=5, lasted=20, fatal=(line,))
    services = tuple(
        replace(service, exit=ended) if service.name == API else service for service in host.services.services
    )
    host = replace(host, services=replace(host.services, services=services))
    history = replay(replace(facts, hosts=(host,)), Path("facts.json"))
    assert [fault.id for fault in history.situation.faults] == ["certificate-expired", *others]
    assert history.ways[0].id is Cure.RENEW


def test_the_work_before_a_restore_includes_the_systemctl_commands():
    stopped = ("kubelet", "container runtime", "etcd")
    cluster_facts = changed(
        cluster("stopped wiped wiped"), unit="etcd.service", stopped=stopped, forces_new_cluster=True
    )
    work = " ".join(work_of(Cure.SURVIVOR, cluster_facts).by_hand)
    assert all(f"`systemctl {words}`" in work for words in ("start containerd", "start kubelet", "daemon-reload"))


def test_the_advice_to_stop_etcd_includes_the_command():
    cluster_facts = changed(cluster("up"), unit="etcd.service")
    assert "`systemctl stop etcd.service" in advise_stopping_etcd(
        situation(cluster_facts), cluster_facts.members[0], "it is empty"
    )
