"""What triage leaves out to fit its screen never changes the meaning of the rest."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base.errors import NextStep
from runbook.base.layout import UNLIMITED
from runbook.sources.copies.copy import CopyKind, CopyState
from runbook.supervisors.observation import Exit
from runbook.survey.cause import Cure
from runbook.survey.causes.exits import UNKNOWN
from runbook.survey.facts.snapshot import FoundCopy, SnapshotCandidate
from runbook.triage.grouping import describe_evidence
from runbook.triage.newer_copies import NewerOption
from runbook.triage.run import replay
from runbook.triage.verdict import Brevity, VerdictScreen
from runbook.triage.way import advise_stopping_etcd, by_hand
from tests.support.healthy_facts import healthy
from tests.support.triage_reports import TERMINAL, check_report, last_screen
from tests.unit.triage.sketches import API, ASIDE, NEEDED, changed, cluster, facts_of, report, situation, work_of


def form(made, saving):
    return "\n".join(VerdictScreen(made.situation, made.ways, made.histories, made.warnings, UNLIMITED, saving).lines())


@pytest.mark.parametrize("sentence", ["m{0} has revision {0}00", "/data{0} on m{0} is full"])
def test_other_figures_are_not_likewise(sentence):
    finding = [UNKNOWN.report(f"m{n}", sentence.format(n)) for n in (1, 2)]
    assert describe_evidence(finding) == [one.evidence for one in finding]


@pytest.mark.parametrize(("line", "alike"), [("fatal: odd peer 10.0.0.{}:2380", True), ("fatal: odd /data{}", False)])
def test_quoted_lines_are_alike_unless_their_paths_differ(line, alike):
    c = changed(changed(cluster("crashes crashes up"), 0, last_words=line.format(1)), 1, last_words=line.format(2))
    assert ("(likewise on m2)" in last_screen(report(c))) == alike


def test_the_first_certificate_to_expire_is_shown_in_twelve_lines():
    def expiring(host, days):
        own = host.certificates
        end = own.now + days * 86400
        files = (replace(one, not_after=end) if one.path.endswith("peer.crt") else one for one in own.files)
        return replace(host, certificates=replace(own, files=tuple(files)))

    facts = healthy()
    made = replay(replace(facts, hosts=tuple(map(expiring, facts.hosts, (28, 1, 9)))), Path("facts.json"))
    risks = {one.host: one.evidence for one in made.situation.analysis.roots}
    assert f"{risks['m2']} (with other figures also on m1, m3)" in last_screen(made)
    assert TERMINAL.count_rows(made.text(TERMINAL).splitlines()) <= 12
    assert all(text in made.text(explain=True) for text in risks.values())


def test_data_that_a_run_has_replaced_is_called_so():
    what = "the data in member.bak on m1 (revision 700), which an earlier run has replaced"
    made = report(cluster("wiped wiped wiped", other_source=replace(ASIDE, what=f"{what},")))
    assert f"Why: the source is {what} Source:" in last_screen(made)
    assert made.ways[0].why in made.text(explain=True)
    check_report(made)


def test_a_backup_that_was_found_and_the_log_that_continues_it_are_named():
    backup = SnapshotCandidate("host://m1/backup/a.db", revision=600, searched=("/backup",))
    log = replace(ASIDE, url=f"{backup.url}?until=700", what="the log of m1 continues the snapshot")
    made = report(cluster("wiped wiped wiped", snapshot=backup, replay=log))
    assert f"the newest good backup on the hosts; {log.what}" in last_screen(made)


@pytest.mark.parametrize("saving", Brevity)
def test_no_plan_is_named_without_the_work_before_it(saving):
    made = report(cluster("waits silent silent"))
    steps = (by_hand("keep m2, m3 powered off"), NextStep("runbook run survivor.yaml"))
    ways = [replace(way, plan="survivor.yaml", steps=steps) if way.id is Cure.SURVIVOR else way for way in made.ways]
    text = form(replace(made, ways=ways), saving)
    assert ("survivor.yaml" in text) == ("powered off" in text) == (saving < Brevity.OTHER_PLANS)


@pytest.mark.parametrize("saving", Brevity)
def test_plans_for_other_copies_do_not_outlast_the_survivors(saving):
    made = report(cluster("waits silent silent"))
    survivor = next(way for way in made.ways if way.id is Cure.SURVIVOR)

    def planned(name):
        return replace(survivor, plan=name, steps=(by_hand("keep m2 off"), NextStep(f"runbook run {name}")))

    ways = [planned("survivor.yaml") if way is survivor else way for way in made.ways]
    copies = [FoundCopy(f"host://m1/{name}.db", CopyKind.BACKUP, CopyState.VERIFIED, "") for name in "ab"]
    newer = [NewerOption(copy, planned(f"newer-{number}.yaml")) for number, copy in enumerate(copies, 1)]
    text = "\n".join(VerdictScreen(made.situation, ways, (), (), UNLIMITED, saving, newer).lines())
    assert all(copy.source in text for copy in copies)
    assert ("newer-1.yaml" in text) == ("newer-2.yaml" in text) == ("survivor.yaml" in text) == ("m2 off" in text)


def test_only_quoted_text_is_cut():
    c = cluster("crashes up silent")
    made = report(
        changed(changed(c, last_words=f"fatal: {'and so on, ' * 30}the end"), 2, why="no answer, " * 12 + "ever")
    )
    seen, text = {one.host: one.evidence for one in made.situation.faults}, form(made, Brevity.QUOTES)
    assert len(seen["m3"]) > 150
    assert (seen["m3"] in text, seen["m1"] in text, "the end" in text) == (True, False, True)


def test_a_recommended_point_in_time_says_that_it_undoes_the_deletion():
    made = report(cluster("waits wiped wiped", deletions=NEEDED))
    assert made.ways[0].id is Cure.POINT
    assert f"Why: this restore undoes the deletion of {NEEDED[0].target}" in last_screen(made)
    assert "whether that can be undone" not in last_screen(made)
    check_report(made)


@pytest.mark.parametrize(
    ("file", "line", "others"),
    [
        ("apiserver-etcd-client.crt", "error while dialing etcd: context deadline exceeded", []),
        ("apiserver-etcd-client.crt", "something new", ["unknown"]),
        ("scheduler.conf", "error while dialing etcd: context deadline exceeded", ["unknown"]),
    ],
)
def test_an_expired_certificate_explains_only_the_wait_for_etcd(file, line, others):
    facts = facts_of(changed(cluster("no-api"), expired=(file,)))
    host, ended = facts.hosts[0], Exit(1, ago=5, lasted=20, fatal=(line,))
    services = tuple(replace(one, exit=ended) if one.name == API else one for one in host.services.services)
    host = replace(host, services=replace(host.services, services=services))
    made = replay(replace(facts, hosts=(host,)), Path("facts.json"))
    assert [one.id for one in made.situation.faults] == ["certificate-expired", *others]
    assert made.ways[0].id is Cure.RENEW


def test_work_before_a_restore_says_how():
    stopped = ("kubelet", "container runtime", "etcd")
    c = changed(cluster("stopped wiped wiped"), unit="etcd.service", stopped=stopped, forces_new_cluster=True)
    work = " ".join(work_of(Cure.SURVIVOR, c).by_hand)
    assert all(f"`systemctl {words}`" in work for words in ("start containerd", "start kubelet", "daemon-reload"))


def test_stopping_etcd_says_how():
    c = changed(cluster("up"), unit="etcd.service")
    assert "`systemctl stop etcd.service" in advise_stopping_etcd(situation(c), c.members[0], "it is empty")
