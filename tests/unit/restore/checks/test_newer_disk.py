"""When the disks are compared with a backup, and which sources the refusal offers."""

import errno
from dataclasses import replace

import pytest

from runbook.base.errors import NextStep
from runbook.hosts.programs.key_listing import LIST_SCRIPT
from runbook.operate.advice.past_checks import add_ways_past_checks
from runbook.plan.earlier_look import EarlierLook
from runbook.plan.finding import OTHER_SOURCES, Severity
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import is_choice_left_open
from runbook.plan.stakes import ServiceLevel
from runbook.restore.checks.preflight.newer_disk import CopySearch, NewerDisk
from runbook.snapshots.sources.copies.search import SEARCH_SCRIPT
from tests.support.broken_clusters import no_etcd
from tests.support.cluster_data import empty_cluster_keys, real_cluster_keys
from tests.support.healthy_cluster import LIVING, MEMBER, RUN_INPUTS, change_answer, fixed_answer
from tests.support.running_clusters import choose_latest, find_on_disks, judge_alone, plan_restoring, serve

CHECK = NewerDisk()
NAMED_BACKUP = "s3://backups/prod/a.db.zst?check=backups-cluster"
SECRET = next(key for key in real_cluster_keys() if b"/secrets/" in key).decode().removeprefix("/registry/secrets/")
APPROVED = replace(RUN_INPUTS, content_sha256="a" * 64)


@pytest.fixture
def plan(tmp_path, monkeypatch):
    find_on_disks(monkeypatch)
    return choose_latest(plan_restoring(real_cluster_keys(), tmp_path))


def list_secret(changed):
    """Let the cluster have one Secret of the backup, with its last change at this revision."""
    text = f"plain\nsecrets 1 {changed} {SECRET}\npage {LIVING} {MEMBER} end 1 /registry/z\n"
    return change_answer(LIST_SCRIPT, fixed_answer(text), on="m1")


def judge(plan, *changes, inputs=RUN_INPUTS):
    (finding,) = judge_alone(CHECK, plan, *changes, inputs=inputs)
    return finding


@pytest.mark.parametrize(
    ("source", "is_open"),
    [
        pytest.param("s3://backups/prod?latest", True, id="latest with the log"),
        pytest.param("s3://backups/prod?latest=verified", True, id="latest without the log"),
        pytest.param("host://m1/opt/backup/", True, id="a directory"),
        pytest.param("file:///srv/etcd.db", False, id="a file"),
        pytest.param("etcd.db", False, id="a relative path"),
        pytest.param("s3://backups/prod/a.db.zst", False, id="a file in a store"),
        pytest.param("s3://backups/prod?name=a.db", False, id="a name"),
        pytest.param("s3://backups/prod?latest&name=a.db.zst&until=70", False, id="a name with its log"),
        pytest.param("s3://backups/prod?at=2026-04-09T14:00:00Z", False, id="at"),
        pytest.param("s3://backups/prod?latest&until=70", False, id="until"),
        pytest.param("member://freshest", False, id="a member"),
        pytest.param("file:///srv/copy-of-etcd/", False, id="a copy of a data directory"),
    ],
)
def test_only_a_selector_leaves_the_choice_to_runbook(source, is_open):
    assert is_choice_left_open(source) == is_open


def test_a_checksum_names_the_backup(plan):
    assert not CHECK.applies(plan.with_snapshot(replace(plan.snapshot, sha256="a" * 64)))


def test_a_named_file_is_not_compared(tmp_path):
    assert not CHECK.applies(plan_restoring(real_cluster_keys(), tmp_path))


def test_a_file_that_a_refusal_has_offered_is_still_compared(plan, tmp_path):
    named = plan_restoring(real_cluster_keys(), tmp_path)
    offered = named.with_snapshot(replace(named.snapshot, kept_checks=("newer-disk",)))
    assert list(judge(offered, no_etcd()).data[OTHER_SOURCES]) == ["member://freshest", named.snapshot.source]


def test_nothing_is_searched_if_the_cluster_serves_and_continues_the_backup(plan, monkeypatch):
    find_on_disks(monkeypatch, lambda *_: pytest.fail("the hosts were searched"))
    assert judge(plan, serve(real_cluster_keys()), list_secret(changed=LIVING)).severity is Severity.OK


def test_the_hosts_are_searched_if_older_data_has_served_until_it_passed_the_backups_revision(plan):
    assert judge(plan, serve(real_cluster_keys()), list_secret(changed=1)).severity is Severity.BLOCKS


@pytest.mark.parametrize(
    ("answer", "severity"),
    [
        pytest.param(fixed_answer("place /var/backups\n"), Severity.OK, id="a complete search"),
        pytest.param(fixed_answer("slow /var/backups\n"), Severity.WARNS, id="a place that took too long"),
        pytest.param(fixed_answer("slow /var/lib/etcd.bak\n"), Severity.BLOCKS, id="a sibling of the data directory"),
    ],
)
def test_a_search_that_did_not_finish_is_no_proof(tmp_path, answer, severity):
    plan = choose_latest(plan_restoring(real_cluster_keys(), tmp_path))
    assert judge(plan, serve(empty_cluster_keys()), change_answer(SEARCH_SCRIPT, answer, on="")).severity is severity


def test_the_hosts_are_searched_if_the_cluster_serves_older_data_than_the_backup(plan):
    def serve_older_data(target, command, result):
        return replace(result, out=result.out.replace(str(LIVING), "1"))

    assert judge(plan, serve(real_cluster_keys()), serve_older_data).severity is Severity.BLOCKS


def test_the_hosts_are_searched_if_all_of_them_serve_an_empty_cluster(plan):
    assert judge(plan, serve(empty_cluster_keys())).severity is Severity.BLOCKS


def test_an_absent_node_is_not_searched(plan, monkeypatch):
    searched = []

    def note_hosts(backup, members, *_):
        searched.extend(target.name for target in members)
        return CopySearch()

    find_on_disks(monkeypatch, note_hosts)
    judge(plan, no_etcd(), inputs=replace(RUN_INPUTS, absent=("m3",)))
    assert searched == ["m1", "m2"]


def test_a_dead_cluster_without_a_newer_disk_is_not_refused(plan, monkeypatch):
    find_on_disks(monkeypatch, lambda *_: CopySearch())
    assert judge(plan, no_etcd()).severity is Severity.OK


def test_a_dead_cluster_with_a_newer_disk_is_offered_the_disk_and_the_named_backup(plan):
    finding = judge(plan, no_etcd())
    assert finding.severity is Severity.BLOCKS
    assert list(finding.data[OTHER_SOURCES]) == ["member://freshest", NAMED_BACKUP]


def test_the_offered_backup_includes_the_shipped_log_that_was_applied(plan):
    report = RecoveryReport(revision=1234, base="a.db.zst")
    report.add_note("followed", "")
    plan = plan.with_snapshot(replace(plan.snapshot, recovery_report=report))
    assert (
        "s3://backups/prod?latest&name=a.db.zst&until=1234&check=backups-cluster"
        in judge(plan, no_etcd()).data[OTHER_SOURCES]
    )


def test_the_quorum_of_a_host_that_has_started_empty_does_not_count(plan):
    def stop_others(target, command, result):
        return result if target.name == "m1" else no_etcd()(target, command, result)

    assert judge(plan, serve(empty_cluster_keys()), stop_others).severity is Severity.BLOCKS


@pytest.mark.parametrize(
    ("inputs", "severity"),
    [
        pytest.param(replace(RUN_INPUTS, earlier_look=EarlierLook(had_quorum=True)), Severity.OK, id="began serving"),
        pytest.param(replace(RUN_INPUTS, earlier_look=EarlierLook()), Severity.BLOCKS, id="began dead"),
        pytest.param(APPROVED, Severity.OK, id="approved serving"),
        pytest.param(replace(APPROVED, missing_at_preview=(ServiceLevel.DOWN,)), Severity.BLOCKS, id="approved dead"),
    ],
)
def test_only_a_loss_that_was_accepted_for_a_serving_cluster_stays_accepted(plan, inputs, severity):
    assert judge(plan, no_etcd(), inputs=inputs).severity is severity


def test_a_full_disk_on_this_machine_blocks_and_offers_the_named_backup(plan, monkeypatch):
    def run_out_of_space(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    find_on_disks(monkeypatch, run_out_of_space)
    assert list(judge(plan, no_etcd()).data[OTHER_SOURCES]) == [plan.snapshot.source, NAMED_BACKUP]


def test_a_disk_whose_host_stops_answering_is_not_taken_for_an_older_one(plan, monkeypatch):
    find_on_disks(monkeypatch, lambda *_: CopySearch(failure="m2: no answer"))
    assert list(judge(plan, no_etcd()).data[OTHER_SOURCES]) == [plan.snapshot.source, NAMED_BACKUP]


def test_resume_is_offered_no_other_source(plan):
    assert add_ways_past_checks((), [judge(plan, no_etcd())], NextStep("runbook resume prod-1")) == ()


def test_the_printed_commands_replace_the_refused_one(plan):
    typed = "runbook run plan.yaml --snapshot 's3://backups/prod?latest' --yes"
    steps = add_ways_past_checks([NextStep(typed)], [judge(plan, no_etcd())], NextStep(typed))
    assert [step.command for step in steps] == [
        "runbook run plan.yaml --snapshot member://freshest",
        "runbook run plan.yaml --snapshot 's3://backups/prod/a.db.zst?check=backups-cluster'",
    ]
