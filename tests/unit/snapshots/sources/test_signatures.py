"""A plan that requires a signature takes nothing unsigned from a store, and each refusal has a way out."""

import os
import shlex
import shutil
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.backup.follow.chain import Chain
from runbook.backup.follow.follower import Follower
from runbook.base.errors import Refused, UsageError
from runbook.base.text import rfc3339
from runbook.operate.forks.known import with_known_forks
from runbook.operate.replay import replay as replay_journal
from runbook.operate.snapshots.readable_copy import StoreAccess, readable_snapshot
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.operate.view.preview.closing_rows import list_warnings
from runbook.operate.view.report import document, markdown
from runbook.plan.file import snapshot_option
from runbook.plan.file.load import load, load_with_warnings
from runbook.plan.plan import FreshHosts, RepairPlan, StoreLocation
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight.newest_data import SnapshotChoice
from runbook.snapshots.members.followed import segment
from runbook.snapshots.sources.copies.given_up import GIVEN_UP
from runbook.snapshots.sources.copies.in_store import STRANGE_OWNER
from runbook.snapshots.stores.sidecar import segment_name
from runbook.triage.run import replay
from tests.support import journal_lines
from tests.support.backup_plan import make_backup_plan
from tests.support.forks import BUMP, make_fork, write_record
from tests.support.journal_lines import HEADER
from tests.support.journalled_findings import finding_line
from tests.support.local_copies import with_copies
from tests.support.objects import run_command
from tests.support.shipped_logs import History
from tests.support.store import REVISION, SAMPLE
from tests.unit.triage import sketches

STILL_CHECKED = "?check=newer-disk&check=backups-cluster"


@pytest.fixture
def history(tmp_path):
    return History(tmp_path)


def restore(plan, source=""):
    """Fetch what `run PLAN --snapshot SOURCE` would restore, and return the name of its file in the store."""
    typed = snapshot_option.make_absolute(source) if source else ""
    with local_snapshot(load_with_warnings(plan, snapshot=typed)[0], None) as fetched:
        report = fetched.snapshot.recovery_report
        return report.base if report else fetched.snapshot.name


def require_refusal_and_follow_it(plan, source=""):
    """Require a refusal for a missing signature, and return what each of its commands restores."""
    with pytest.raises(Refused) as refusal:
        restore(plan, source)
    assert refusal.value.reference == "snapshot-not-signed"
    return [restore(plan, shlex.split(step.command)[-1]) for step in refusal.value.next]


def add_other_tools_file(history, hours):
    file = shutil.copyfile(SAMPLE, history.shelf.path / "etcd-snapshot.db")
    os.utime(file, (history.ago(hours).timestamp(),) * 2)
    return file.name


@pytest.mark.parametrize(
    "selector",
    [
        pytest.param("latest", id="latest"),
        pytest.param("latest=verified", id="latest verified"),
        pytest.param("at=2099-01-01T00:00:00Z", id="a moment"),
    ],
)
def test_a_newer_unsigned_snapshot_blocks_and_either_one_can_be_restored(history, selector):
    signed = history.save(3)
    unsigned = history.save(1, signed=False)
    plan = history.plan(f"{history.shelf.url}?{selector}", **history.signed)
    assert require_refusal_and_follow_it(plan) == [signed.name, unsigned.name]


@pytest.mark.parametrize("selector", ["latest", "latest=verified"])
def test_a_newer_file_of_another_tool_blocks_and_either_one_can_be_restored(history, selector):
    signed = history.save(3)
    other = add_other_tools_file(history, 1)
    plan = history.plan(f"{history.shelf.url}?{selector}", **history.signed)
    assert require_refusal_and_follow_it(plan) == [signed.name, other]


def test_older_unsigned_files_do_not_block(history):
    history.ship(history.save(5, signed=False), [4.5], signed=False)
    add_other_tools_file(history, 4)
    signed = history.save(3)
    assert restore(history.plan(**history.signed)) == signed.name


def test_an_unsigned_snapshot_that_the_signed_log_has_passed_does_not_block(history):
    base = history.save(3)
    history.save(2, signed=False)
    history.ship(base, [2.5, 1])
    assert restore(history.plan(**history.signed)) == base.name


def test_the_newer_log_of_an_older_unsigned_snapshot_blocks(history):
    history.ship(history.save(5, signed=False), [4, 1], signed=False)
    history.save(3)
    with pytest.raises(Refused) as refusal:
        restore(history.plan(**history.signed))
    assert refusal.value.reference == "snapshot-not-signed"


def test_unsigned_segments_block_and_either_end_can_be_restored(history):
    base = history.save(3)
    history.ship(base, [2, 1], writes=0, signed=False)
    assert require_refusal_and_follow_it(history.plan(**history.signed)) == [base.name, base.name]


def test_a_store_without_any_signature_can_still_be_restored_with_its_log(history):
    base = history.save(3, signed=False)
    history.ship(base, [1], signed=False)
    assert require_refusal_and_follow_it(history.plan(**history.signed)) == [base.name]


@pytest.mark.parametrize("has_older_signed_log", [False, True], ids=["before all signed data", "between signed logs"])
def test_a_moment_in_an_unsigned_log_is_untrusted_and_not_missing(history, has_older_signed_log):
    if has_older_signed_log:
        history.ship(history.save(9), [8], writes=0)
    unsigned = history.save(5, signed=False)
    history.ship(unsigned, [4, 3], writes=0, signed=False)
    history.ship(history.save(2), [1], writes=0)
    plan = history.plan(f"{history.shelf.url}?latest&until={rfc3339(history.ago(4))}", **history.signed)
    with pytest.raises(Refused) as refusal:
        restore(plan)
    assert refusal.value.reference == "snapshot-not-signed"
    assert unsigned.name in refusal.value.message
    (step,) = refusal.value.next
    assert f"until={rfc3339(history.ago(4))}" in step.command
    assert "unsigned=accept" in step.command


def test_the_way_out_keeps_the_moment_that_was_asked_for(history):
    history.ship(history.save(3, signed=False), [1], signed=False)
    with pytest.raises(Refused) as refusal:
        restore(history.plan(f"{history.shelf.url}?latest&until=52", **history.signed))
    (step,) = refusal.value.next
    assert shlex.split(step.command)[-1] == f"{history.shelf.url}?latest&until=52&unsigned=accept&check=backups-cluster"


def test_a_name_alone_does_not_lift_the_requirement(history):
    unsigned = history.save(1, signed=False)
    plan = history.plan(**history.signed)
    assert require_refusal_and_follow_it(plan, f"{history.shelf.url}/{unsigned.name}") == [unsigned.name]


def judge_choice(plan, source):
    """Return the findings about the choice of `run PLAN --snapshot SOURCE`."""
    with local_snapshot(load_with_warnings(plan, snapshot=source)[0], None) as fetched:
        return list(SnapshotChoice().judge(fetched, RunInputs(), {})) if SnapshotChoice().applies(fetched) else []


@pytest.mark.parametrize("selector", ["latest", "latest=verified"])
def test_a_waived_signature_is_a_warning_at_the_prompt_and_in_the_report(history, selector):
    history.save(1, signed=False)
    findings = judge_choice(history.plan(**history.signed), f"{history.shelf.url}?{selector}&unsigned=accept")
    (warning,) = list_warnings(findings)
    assert "the signature is waived" in warning.saw
    lines = [journal_lines.line("run", 0, **HEADER), finding_line(warning), journal_lines.step(1, "Lock", "ACTING")]
    assert "the signature is waived" in markdown.render_report(document.gather_contents(lines, replay_journal(lines)))


def test_a_signed_source_has_no_warning(history):
    history.save(1)
    assert not list_warnings(judge_choice(history.plan(**history.signed), f"{history.shelf.url}?latest=verified"))


def test_the_end_of_a_log_is_not_named_if_there_is_no_log(history):
    history.save(3)
    with local_snapshot(load(history.plan(**history.signed)), None) as fetched:
        notes = {note["id"]: note["saw"] for note in fetched.snapshot.recovery_report.notes}
    assert notes["moment"].endswith("the state of the snapshot itself")


def test_a_copy_of_the_store_needs_the_signature_too(history):
    unsigned = history.save(1, signed=False)
    copy = shutil.copytree(history.shelf.path, history.home / "copy")
    assert require_refusal_and_follow_it(history.plan(**history.signed), str(copy)) == [unsigned.name]


@pytest.mark.parametrize(
    "source",
    [
        pytest.param("member://freshest", id="a member"),
        pytest.param("host://m1/root/etcd.db", id="a file on a host"),
        pytest.param("file:///srv/etcd.db", id="a local file"),
    ],
)
def test_what_is_not_in_a_store_needs_no_signature(history, source):
    plan, _ = load_with_warnings(history.plan(**history.signed), snapshot=source)
    assert plan.snapshot.source == source


def test_the_daily_job_fails_while_a_restore_would_be_refused(history):
    signed = history.save(0.2)
    unsigned = history.save(0.1, signed=False)
    plan = history.plan(**history.signed)
    refusal = history.json(plan, "--max-age=1h", code=3)
    assert refusal["reference"] == "snapshot-not-signed"
    assert unsigned.name in refusal["error"]
    assert signed.name in refusal["means"]
    assert "not with ?latest" in history.list(plan).stdout
    history.save(0, revision=REVISION + 1)
    history.list(plan, "--max-age=1h")


@pytest.mark.slow
@pytest.mark.parametrize("newest", ["signed snapshot", "unsigned snapshot", "unsigned segment", "other tool", "record"])
def test_triage_leaves_the_choice_to_a_person_unless_the_newest_file_is_signed(history, newest, monkeypatch):
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(history.home / "age"))
    base = history.save(3)
    if newest == "unsigned segment":
        history.ship(base, [1], signed=False)
    elif newest == "other tool":
        add_other_tools_file(history, 1)
    elif newest == "record":
        history.save(1, revision=REVISION + 9)
        write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    else:
        history.save(1, signed=newest == "signed snapshot")
    cluster = sketches.cluster("wiped", survivor="")
    facts = with_copies(cluster, history.home, snapshot=history.shelf.path, signed_by=history.signed["signedBy"])
    recommended, *_ = replay(sketches.facts_of(facts), Path("facts.json")).ways
    assert recommended.id == ("snapshot" if newest == "signed snapshot" else "investigate")


def test_a_repair_reads_no_unsigned_snapshot(history):
    history.save(1, signed=False)
    plan = RepairPlan(**load(history.plan()).common_fields(), signed_by=tuple(history.signed["signedBy"]))
    reading = readable_snapshot(
        f"{history.shelf.url}?latest", plan, StoreAccess(StoreLocation(""), history.home / "age"), sys.stderr
    )
    with pytest.raises(Refused) as refusal, reading:
        pass
    assert refusal.value.reference == "snapshot-not-signed"


def test_without_its_key_a_snapshot_is_stored_and_the_printed_command_restores_it(history):
    backup = make_backup_plan(history.home, name="prod", store={"url": history.shelf.url}, encrypt={}, sign="lost")
    failed = run_command("push", SAMPLE, backup.file, code=3)
    (command,) = (line for line in failed.stderr.splitlines() if "runbook run" in line)
    (stored,) = history.shelf.path.glob("*.zst")
    assert restore(history.plan(**history.signed), shlex.split(command)[-1]) == stored.name


def test_without_its_key_log_shipping_is_refused_and_the_advice_keeps_the_backups_going(history):
    backup = make_backup_plan(history.home, name="prod", store={"url": history.shelf.url}, sign="lost")
    with pytest.raises(UsageError) as refusal:
        Follower(backup, history.shelf.store, [], print)
    assert [step.command for step in refusal.value.next] == [f"runbook snapshot save {backup.file}"]


@pytest.mark.parametrize("selector", ["latest", "latest=verified"])
def test_an_unsigned_record_of_a_fork_hides_no_signed_snapshot_in_silence(history, selector):
    history.save(3)
    newest = history.save(1, revision=REVISION + 9)
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    plan = history.plan(f"{history.shelf.url}?{selector}", **history.signed)
    with local_snapshot(load(plan), None) as fetched:
        (warning,) = (warning for warning in fetched.snapshot.warnings if warning.id == GIVEN_UP)
    assert newest.name in warning.do


def restore_knowing(plan, *confirmed):
    """Fetch as a run does, which has asked the hosts and this machine's journals for their forks."""
    loaded = with_known_forks(load(plan), ())
    with local_snapshot(replace(loaded, forks=loaded.forks.add(confirmed)), None) as fetched:
        report = fetched.snapshot.recovery_report
        return report.base if report else fetched.snapshot.name


@pytest.mark.parametrize("selector", ["latest", "latest=verified"])
def test_an_unconfirmed_record_does_not_choose_and_either_source_can_be_restored(history, selector):
    older = history.save(3)
    newest = history.save(1, revision=REVISION + 9)
    record = write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    plan = history.plan(f"{history.shelf.url}?{selector}", **history.signed)
    with pytest.raises(Refused, match=record.name) as refusal:
        restore_knowing(plan)
    offered = [shlex.split(step.command)[-1] for step in refusal.value.next]
    assert [source.rpartition("/")[2] for source in offered] == [
        older.name + STILL_CHECKED,
        newest.name + STILL_CHECKED,
    ]
    assert restore(plan, offered[0]) == older.name


def test_an_unconfirmed_record_does_not_choose_on_new_machines(history):
    history.save(3)
    history.save(1, revision=REVISION + 9)
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    plan = replace(load(history.plan(**history.signed)), fresh_hosts=FreshHosts("new:6443", "old:6443", ()))
    with pytest.raises(Refused, match="confirms"), local_snapshot(with_known_forks(plan, ()), None):
        pass


def test_an_unconfirmed_record_does_not_cut_a_signed_log(history):
    history.ship(history.save(3), [2.5, 2])
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    with pytest.raises(Refused, match="confirms") as refusal:
        restore_knowing(history.plan(**history.signed))
    assert len({step.command for step in refusal.value.next}) == 2


@pytest.mark.parametrize("selector", ["latest", "latest=verified"])
def test_an_unconfirmed_rollback_does_not_bring_back_what_a_confirmed_restore_gave_up(history, selector):
    history.save(3)
    history.save(1, revision=REVISION + 9)
    confirmed = make_fork(REVISION, hours_ago=0.5)
    write_record(history.shelf.path, confirmed, make_fork(REVISION + 9, hours_ago=0.2, first=3 * BUMP, generation=1))
    with pytest.raises(Refused, match="confirms"):
        restore_knowing(history.plan(f"{history.shelf.url}?{selector}", **history.signed), confirmed)


@pytest.mark.parametrize("selector", ["latest", "latest=verified"])
@pytest.mark.parametrize("case", ["confirmed", "no signature is required", "the choice is the same"])
def test_a_record_is_followed_in_the_other_cases(history, selector, case):
    wanted = history.save(3)
    history.save(2, revision=REVISION + 9)
    fork = make_fork(REVISION, hours_ago=1.5)
    write_record(history.shelf.path, fork)
    if case == "the choice is the same":
        write_record(history.shelf.path, make_fork(REVISION - 9, hours_ago=5, first=REVISION - 1))
        wanted = history.save(1)
    plan = history.plan(f"{history.shelf.url}?{selector}", **({} if "no signature" in case else history.signed))
    assert restore_knowing(plan, *([fork] if case == "confirmed" else [])) == wanted.name


def test_an_unsigned_record_of_a_fork_does_not_excuse_an_unsigned_segment(history):
    """The last segment claims to end at the fork, so no signed write after the fork would be named."""
    base = history.save(3)
    history.ship(base, [2.5, 2])
    head = segment.newest_header(history.shelf.store, [segment_name(base.name, 1)])
    Chain(history.shelf.store, None, base, head, 2).append(replace(head, revision=REVISION), [])
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=0.5))
    with pytest.raises(Refused) as refusal:
        restore(history.plan(**history.signed))
    assert refusal.value.reference == "snapshot-not-signed"


@pytest.mark.slow  # the second tier runs as root
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")
def test_one_segment_of_a_stranger_is_noticed(history):
    first, _ = history.ship(history.save(3), [2, 1])
    os.chown(first, 65534, -1)
    with local_snapshot(load(history.plan()), None) as fetched:
        assert STRANGE_OWNER in [warning.id for warning in fetched.snapshot.warnings]
