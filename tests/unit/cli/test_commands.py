"""The commands as a responder types them, on the fake hosts: what they say at three in the morning."""

import io
import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Generator
from pathlib import Path

import pytest

from runbook.base.errors import LABELS
from runbook.engine.runs import directory as runs
from runbook.engine.runs.signing import INTEGRITY_FIELDS, SigningKey
from runbook.operate import preconditions
from runbook.operate.advice import explanation, foreign_lock, host_facts, next_steps, run_commands
from runbook.operate.replay import replay_run
from runbook.plan.check_ids import LOCAL_FILES_TITLE
from runbook.plan.finding import Finding, Severity
from runbook.plan.host_fault import MAKE_ROOM
from runbook.plan.step import RunInputs
from runbook.plan.transport import HOST_LOCK_PATH
from tests.support.driver.base import TypedCommand
from tests.support.driver.fake import FakeDriver
from tests.support.driver.in_process import invoke, pretend_typed
from tests.support.errors import next_steps as next_commands
from tests.support.fake.hosts import FaultInjector
from tests.support.golden import golden
from tests.support.journal_chain import append_chained
from tests.support.patching import everywhere
from tests.support.steady import lines_with, steady_golden

pytestmark = pytest.mark.slow
WHO = r"other-1, .*eve@laptop.*14:00:00 UTC.*14:00:00 UTC \(1 min "


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


def extract_error(typed: TypedCommand) -> str:
    """The error, without the progress before it and the commands after it."""
    return re.sub(r"crash-\S+", "crash-<ID>", typed.stderr[typed.stderr.index("Error: ") :].partition(LABELS[-1])[0])


def list_commands(typed: TypedCommand) -> list[str]:
    """The next commands without their notes."""
    return [line.partition("   # ")[0] for line in typed.next]


def format_lock(*, run: str) -> str:
    return f'{{"run": "{run}", "holder": "eve@laptop", "since": "2026-04-09T14:00:00Z"}}\n'


def lock(responder: FakeDriver, *hosts: str, text: str = format_lock(run="other-1")) -> None:
    for host in hosts or ("m1", "m2", "m3"):
        responder.world.hosts[host].put(HOST_LOCK_PATH, text)


# Another run holds the hosts.


def test_a_run_that_meets_another_says_that_alone(responder: FakeDriver) -> None:
    """Its outage explains all the rest; nobody may read that the cluster is as it was, or be sent to run again."""
    lock(responder)
    responder.findings["preflight"] += [
        Finding("Locks", h, Severity.LOCKED_BY_OTHER_RUN, f"held by the run other-1 on {h}", "ask")
        for h in ("m1", "m2", "m3")
    ]
    responder.findings["preflight"] += [
        Finding("Manifests", "m1", Severity.BLOCKS, "etcd.yaml is missing", "put it back"),
        Finding("DataDirectory", "m1", Severity.WARNS, "data of an earlier run", "runbook finish other-1"),
    ]
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=6)
    assert re.search(f"m1, m2, m3: {WHO}", typed.stderr)
    assert foreign_lock.LOCKED_MEANING in typed.stderr
    steady_golden(extract_error(typed), *typed.next)
    for wrong in ("etcd.yaml is missing", "runbook finish", explanation.UNCHANGED):
        assert wrong not in typed.stderr
    assert list_commands(typed)[0] == f"runbook status {responder.quoted} --run other-1"
    assert "eve@laptop" in typed.next[1]
    assert typed.next[1].startswith("runbook adopt --host root@10.0.1.10 --run other-1 --identity-file ")
    assert list_commands(typed)[-1] == f"runbook preview --check {responder.quoted}"


def test_a_dry_run_that_meets_another_run_reports_only_the_lock(responder: FakeDriver) -> None:
    lock(responder, "m2")
    responder.findings["preflight"] += [
        Finding("Locks", "m2", Severity.LOCKED_BY_OTHER_RUN, "held by the run other-1", "ask"),
        Finding("Manifests", "m1", Severity.BLOCKS, "etcd.yaml is missing", "put it back"),
    ]
    typed = responder.runbook("preview", str(responder.plan_path), "--check", code=6)
    assert re.search(f"m2: {WHO}", typed.stderr)
    assert "etcd.yaml is missing" not in typed.stdout + typed.stderr


def test_a_run_exits_with_6_if_another_run_takes_the_lock_just_before_it(responder: FakeDriver) -> None:
    lock(responder, "m3")
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=6)
    assert re.search(f"m3: {WHO}", typed.stderr)
    assert '{"run"' not in typed.stderr


def test_a_lock_of_a_known_run_leads_to_the_commands_for_that_run(responder: FakeDriver) -> None:
    first = responder.restore()
    lock(responder, text=format_lock(run=first.id))
    responder.findings["preflight"].append(Finding("Locks", "m1", Severity.LOCKED_BY_OTHER_RUN, "held", "ask"))
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=6)
    assert typed.next[0] == f"runbook status {first.id}"
    assert any(command.startswith(f"runbook rollback {first.id}") for command in typed.next)
    assert not any("eve@laptop" in command for command in typed.next)


def test_a_lock_of_a_run_that_is_active_here_leads_only_to_status(responder: FakeDriver) -> None:
    first = responder.restore()
    lock(responder, text=format_lock(run=first.id))
    responder.findings["preflight"].append(Finding("Locks", "m1", Severity.LOCKED_BY_OTHER_RUN, "held", "ask"))
    with first.locked():
        typed = responder.runbook("run", str(responder.plan_path), "--yes", code=6)
    assert typed.next[0].startswith(f"runbook status {first.id}   # ")
    assert not any(word in typed.stderr for word in (" finish ", " resume ", " rollback "))


@pytest.mark.parametrize(
    "words",
    [pytest.param(("rollback", "--discard-writes"), id="rollback"), pytest.param(("finish", "--yes"), id="finish")],
)
def test_an_old_run_under_the_lock_of_a_new_one(responder: FakeDriver, words: tuple[str, ...]) -> None:
    """Exit 6, with the holder's name and commands, never this run's own; and nothing is touched."""
    old = responder.restore()
    new = responder.restore(code=4)  # halted in its outage: its bump is too small
    before = {name: host.tree() for name, host in responder.world.hosts.items()}
    typed = responder.runbook(words[0], old.id, *words[1:], code=6)
    assert re.search(
        f"m1, m2, m3: {new.id}, .*{re.escape(runs.user_at_machine())}, .*2026-04-09 14:00:00 UTC", typed.stderr
    )
    steady_golden(extract_error(typed))
    assert typed.next[0] == f"runbook status {new.id}"
    assert any(command.startswith(f"runbook rollback {new.id}") for command in typed.next)
    assert "{" not in typed.stderr
    assert {name: host.tree() for name, host in responder.world.hosts.items()} == before
    assert replay_run(old).status == "complete"
    assert not replay_run(old).finishing


def test_the_advice_for_a_bump_that_is_too_small_begins_with_a_rollback(responder: FakeDriver) -> None:
    """What is pinned cannot be mended in the middle of a run."""
    responder.restore()
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=4)
    assert typed.next[0].startswith("runbook rollback ")
    assert "bumpRevision" in typed.next[0]


def test_an_unreadable_lock_is_quoted_with_the_command_that_removes_it(responder: FakeDriver) -> None:
    lock(responder, "m1", text="what is this")
    responder.findings["preflight"].append(
        Finding("Locks", "m1", Severity.LOCKED_BY_OTHER_RUN, f"{HOST_LOCK_PATH} is there: what is this", "look")
    )
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=6)
    assert re.search(f"Error: m1 .*: {HOST_LOCK_PATH} is there: what is this", typed.stderr)
    assert typed.next[0].startswith("ssh ")
    assert f" root@10.0.1.10 rm {HOST_LOCK_PATH}   # " in typed.next[0]


# A run that is refused.


def test_a_refused_run_tells_each_thing_once(responder: FakeDriver) -> None:
    for host in ("m1", "m2", "m3"):
        responder.findings["preflight"].append(
            Finding("Swap", host, Severity.BLOCKS, "swap is on", f"ssh {host} swapoff -a")
        )
        responder.findings["preflight"].append(Finding("Old", host, Severity.WARNS, "an old kernel", "upgrade it"))
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=3)
    assert typed.stderr.count("an old kernel") == 1
    assert "! m1, m2, m3: an old kernel → upgrade it" in typed.stderr
    assert typed.stderr.count("swap is on") == 1, "in the error, which has the advice too"
    assert re.search(r"✗ m1, m2, m3: swap is on\n      do: ssh m1 swapoff -a \(.* m2, m3\)", typed.stderr)
    steady_golden(extract_error(typed))
    assert "rolled-back" not in typed.stderr
    assert typed.next == [f"runbook preview --check {responder.quoted}", f"runbook run {responder.quoted}"]


def test_a_refused_run_is_called_so(responder: FakeDriver) -> None:
    responder.findings["preflight"].append(Finding("Swap", "m1", Severity.BLOCKS, "swap is on", ""))
    run = responder.restore(code=3)
    assert run.id not in responder.runbook("runs").stdout
    listed_id, listed_state, *_ = responder.runbook("runs", "--all").stdout.splitlines()[1].split()
    assert listed_id == run.id
    assert listed_state == "refused"
    text = responder.runbook("status", run.id).stdout
    golden(text.splitlines()[0])
    assert explanation.UNCHANGED in text
    document = json.loads(responder.runbook("status", run.id, "--output", "json").stdout)
    assert document["state"] == "rolled-back"
    assert document["refused"] is True
    typed = responder.runbook("resume", run.id, code=2)
    assert "nothing-to-resume" in typed.stderr
    golden(typed.stderr.splitlines()[0])


def test_a_run_that_failed_while_preparing_says_that_it_tidied_up(responder: FakeDriver) -> None:
    responder.world.etcdutl_fails = "m3"
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=3)
    golden(lines_with(typed.stderr, LABELS[0]))
    assert "m3: " in typed.stderr
    assert MAKE_ROOM in typed.stderr


# preview --check.


def test_the_verdict_comes_first(responder: FakeDriver) -> None:
    responder.findings["preflight"] += [
        Finding("Swap", "m1", Severity.BLOCKS, "swap is on", "swapoff -a"),
        Finding("Swap", "m2", Severity.BLOCKS, "swap is on", "swapoff -a"),
        Finding("Even", "", Severity.WARNS, "an even number", ""),
    ]
    typed = responder.runbook("preview", str(responder.plan_path), "--check", code=3)
    lines = typed.stdout.splitlines()
    assert lines[-1].startswith("digest: ")
    golden(lines_with(typed.stdout, "PREVIEW: "), typed.stderr.splitlines()[0])
    verdict = typed.stdout.partition("PREVIEW: ")[0]
    assert re.search(r"\n1 [a-z ]+ \(m1, m2\), 1 \w+; ", verdict)
    assert list_commands(typed) == [f"runbook preview --check {responder.quoted}"]


def test_a_checked_preview_without_findings_ends_with_the_run_command(responder: FakeDriver) -> None:
    lines = responder.runbook("preview", str(responder.plan_path), "--check").stdout.splitlines()
    assert TypedCommand((), 0, "\n".join(lines), "").next == [f"runbook run {responder.quoted}"]


def test_a_dry_run_is_the_checked_preview(responder: FakeDriver) -> None:
    plan = str(responder.plan_path)
    dry = responder.runbook("run", plan, "--dry-run", "--yes", "--without", "m3")
    assert dry.stdout == responder.runbook("preview", plan, "--check", "--without", "m3").stdout
    assert "runbook preview --check" in dry.stderr
    responder.findings["preflight"].append(Finding("Swap", "m1", Severity.BLOCKS, "swap is on", "swapoff -a"))
    assert json.loads(responder.runbook("run", plan, "--dry-run", "--output", "json", code=3).stdout)["blocking"] == 1
    assert not runs.all_runs()


def test_a_dry_run_that_cannot_start_prints_one_document(responder: FakeDriver) -> None:
    typed = responder.runbook("run", "missing.yaml", "--dry-run", "--output", "json", code=2)
    assert json.loads(typed.stdout)["exit_code"] == 2


def test_other_ways_to_ask_for_a_dry_run_lead_to_it(responder: FakeDriver) -> None:
    assert "`runbook preview`" in responder.runbook("dry-run", str(responder.plan_path), code=2).stderr
    assert "--check" in responder.runbook("preview", "--explain", str(responder.plan_path), code=2).stderr


def test_ctrl_c_in_a_snapshot_command_names_the_plan(responder: FakeDriver) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    everywhere(responder.patch, "runbook.backup.arguments.load_backup_plan", interrupt)
    assert list_commands(responder.runbook("snapshot", "save", "my plan.yaml", code=130)) == [
        "runbook snapshot save 'my plan.yaml'"
    ]


def test_a_check_tells_the_sum_of_a_snapshot_that_lies_on_a_node(responder: FakeDriver) -> None:
    """It has just been computed there; the digest covers it, unless it was not found out."""
    responder.plan_path.write_text(responder.plan_path.read_text().replace("file:///s.db", "host://m2/opt/etcd.db"))
    known = (RunInputs(sha256="$SHA256"), "NOT READ YET")
    everywhere(responder.patch, "runbook.operate.planning.run_inputs.inputs_for_checks", lambda _: known)
    unknown = responder.runbook("preview", str(responder.plan_path), "--check", "--explain").stdout
    golden(lines_with(unknown, "sha256"))
    assert "NOT READ YET" in unknown
    saw = f"/opt/etcd.db: 24 KiB, revision 51, sha256 {'7e' * 32}"
    responder.findings["preflight"] += [Finding("SnapshotWhole", "m2", Severity.OK, saw, value="7e" * 32)]
    found = responder.runbook("preview", str(responder.plan_path), "--check").stdout
    assert "7e" * 32 in found.partition("HOSTS")[0]
    golden(lines_with(found, "sha256"))
    assert "NOT READ YET" not in found
    assert found.splitlines()[-1] != unknown.splitlines()[-1]
    responder.findings["preflight"] = [Finding("SnapshotWhole", "m2", Severity.BLOCKS, saw)]
    golden(
        lines_with(
            responder.runbook("preview", str(responder.plan_path), "--check", "--explain", code=3).stdout, "sha256"
        )
    )


def test_a_checked_preview_shows_the_checksum_that_the_plan_states(responder: FakeDriver) -> None:
    host = f'host://m2/opt/etcd.db", sha256: "{"7e" * 32}'
    responder.plan_path.write_text(responder.plan_path.read_text().replace("file:///s.db", host))
    known = (RunInputs(sha256="7e" * 32), "NOT READ YET")
    everywhere(responder.patch, "runbook.operate.planning.run_inputs.inputs_for_checks", lambda _: known)
    responder.findings["preflight"] += [Finding("SnapshotWhole", "m2", Severity.OK, "/opt/etcd.db", value="7e" * 32)]
    head = responder.runbook("preview", str(responder.plan_path), "--check").stdout.partition("HOSTS")[0]
    assert "7e" * 32 in head
    assert "NOT READ YET" not in head


def test_a_preview_without_a_check_has_connected_to_nothing(responder: FakeDriver) -> None:
    golden(lines_with(responder.runbook("preview", str(responder.plan_path)).stdout, "PREVIEW: "))


def test_a_checked_preview_in_json_is_one_document(responder: FakeDriver) -> None:
    responder.findings["preflight"].append(Finding("Swap", "m1", Severity.BLOCKS, "swap is on", "swapoff -a"))
    typed = responder.runbook("preview", str(responder.plan_path), "--check", "--output", "json", code=3)
    document = json.loads(typed.stdout)
    assert document["blocking"] == 1
    assert document["warnings"] == 0
    assert document["exit_code"] == 3
    assert document["next"] == [f"runbook preview --check {responder.quoted} --output json"]


# What this machine lacks.


@pytest.mark.parametrize(
    ("name", "key"),
    [
        pytest.param("key", "spec.ssh.identityFile", id="the private key"),
        pytest.param("known", "spec.ssh.knownHostsFile", id="the known hosts"),
    ],
)
def test_a_missing_local_file_is_named_by_the_plans_key(responder: FakeDriver, name: str, key: str) -> None:
    run = responder.restore()
    (responder.home / name).unlink()
    for words, code in (
        (("run", str(responder.plan_path), "--yes"), 3),
        (("preview", str(responder.plan_path), "--check"), 3),
        (("rollback", run.id, "--discard-writes"), 4),
    ):
        typed = responder.runbook(*words, code=code)
        said = typed.stdout + typed.stderr
        assert re.search(f"{key}: .* {re.escape(str(responder.home / name))}: No such file or directory", said)
        assert (" -i KEYFILE root@10.0.1.10 " if name == "key" else "ssh-keyscan 10.0.1.10 10.0.1.11") in said
    golden(lines_with(said, "root@10.0.1.10", "ssh-keyscan"))
    assert replay_run(run).status == "complete"
    assert len(runs.all_runs()) == 1


def test_a_check_that_could_ask_no_host_does_not_say_that_it_did(responder: FakeDriver) -> None:
    (responder.home / "key").unlink()
    told = responder.runbook("preview", str(responder.plan_path), "--check", code=3).stdout
    golden(lines_with(told, "PREVIEW: ", "CHECKED"))
    assert f"\n{LOCAL_FILES_TITLE} " in told
    assert "LocalFiles" not in told


def test_a_runs_own_plan_is_never_to_be_edited(responder: FakeDriver) -> None:
    """A run that was given up because its plan was edited cannot be resumed: the mended copy comes by --plan."""
    run = responder.restore(code=0)
    cut = next(i for i, line in enumerate(run.read_lines()) if line.get("step") == "StartEtcd")
    run.journal_path.write_bytes(b"".join(run.journal_path.read_bytes().splitlines(keepends=True)[:cut]))
    (responder.home / "known").rename(responder.home / "found")
    typed = responder.runbook("resume", run.id, code=4)
    copy = responder.home / "fake-resumed.yaml"
    assert f" {run.plan_path} {copy}, " in typed.stderr
    assert f" {run.id} --plan {copy}" in typed.stderr
    steady_golden(typed.stderr[typed.stderr.index("Error: ") :])
    copy.write_text(run.plan_path.read_text().replace("knownHostsFile: known", "knownHostsFile: found"))
    responder.runbook("resume", run.id, "--plan", str(copy), code=None)
    assert "settings" in [line["event"] for line in run.read_lines()]


def test_a_complete_run_whose_key_file_is_gone_is_advised_to_adopt(responder: FakeDriver) -> None:
    run = responder.restore()
    (responder.home / "key").unlink()
    typed = responder.runbook("rollback", run.id, "--discard-writes", code=4)
    words = f"runbook adopt --host root@10.0.1.10 --run {run.id} --known-hosts-file {responder.home / 'known'}"
    assert f"{words} --identity-file FILE" in typed.stderr


# What this machine has lost.


def test_a_runs_plan_that_is_not_there_is_brought_back_by_adopt(responder: FakeDriver) -> None:
    run = responder.restore()
    run.plan_path.unlink()
    commands: list[tuple[str, ...]] = [("rollback", run.id, "--discard-writes"), ("finish", run.id, "--yes")]
    for words in commands:
        typed = responder.runbook(*words, code=4)
        assert f"{run.plan_path}: No such file or directory" in typed.stderr
        assert "run-plan-missing" in typed.stderr
        again = " ".join(["runbook", *words])
        assert list_commands(typed)[1:] == [f"cp {responder.quoted} {run.plan_path}", again]
    assert run.id in responder.runbook("report", run.id).stdout
    assert json.loads(responder.runbook("report", run.id, "--output", "json").stdout)["run"] == run.id
    page = responder.runbook("report", run.id, "--output", "html").stdout
    assert page.startswith("<!DOCTYPE html>")
    assert f"<td>{run.id}</td>" in page


def format_adopt_command(responder: FakeDriver, run: runs.Run, host: str = "10.0.1.10") -> str:
    login = f"--identity-file {responder.home / 'key'} --known-hosts-file {responder.home / 'known'}"
    return f"runbook adopt --host root@{host} --run {run.id} {login}"


def test_a_file_that_is_not_the_approved_plan_is_not_called_so(responder: FakeDriver) -> None:
    """The hosts of a run whose plan is gone are then known by what has become of the file that it was made from."""
    run = responder.restore()
    run.plan_path.unlink()
    responder.plan_path.write_text(responder.plan_path.read_text() + "# another one\n")
    known = responder.runbook("rollback", run.id, "--discard-writes", code=4)
    assert list_commands(known)[1] == format_adopt_command(responder, run)
    responder.plan_path.write_text(responder.plan_path.read_text().replace("name: fake", "name: other"))
    unknown = responder.runbook("rollback", run.id, "--discard-writes", code=4)
    assert list_commands(unknown)[1] == f"runbook adopt --run {run.id} --host HOST"
    golden(known.next[1], unknown.next[1])


def test_an_edited_plan_is_brought_back_and_the_same_command_typed_again(responder: FakeDriver) -> None:
    run = responder.restore()
    run.plan_path.write_text(run.plan_path.read_text().replace("10.0.1.12", "10.0.1.13"))
    for words in (("rollback", run.id, "--discard-writes"), ("finish", run.id, "--yes"), ("report", run.id)):
        again = " ".join(["runbook", *words])
        typed = responder.runbook(*words, code=2)
        assert list_commands(typed) == [f"cp {responder.quoted} {run.plan_path}", again]
    golden(typed.next[0])
    responder.plan_path.unlink()
    assert list_commands(responder.runbook("finish", run.id, "--yes", code=2)) == [
        format_adopt_command(responder, run),
        f"runbook finish {run.id} --yes",
    ]


def test_a_resume_takes_changed_settings_from_a_copy_of_the_edited_plan(responder: FakeDriver) -> None:
    run = responder.restore()
    cut = next(i for i, line in enumerate(run.read_lines()) if line.get("step") == "StartEtcd")
    run.journal_path.write_bytes(b"".join(run.journal_path.read_bytes().splitlines(keepends=True)[:cut]))
    run.plan_path.write_text(run.plan_path.read_text() + "  timeouts: {quorum: 90s}\n")
    typed = responder.runbook("rollback", run.id, "--without", "m3", code=2)
    copy = responder.home / "fake-edited.yaml"
    assert [line.partition("   #")[0] for line in typed.next] == [
        f"cp -i {run.plan_path} {copy}",
        f"cp {responder.quoted} {run.plan_path}",
        f"runbook rollback {run.id} --without m3",
        f"runbook resume {run.id} --plan {copy}",
    ]
    copy.write_bytes(run.plan_path.read_bytes())
    run.plan_path.write_bytes(responder.plan_path.read_bytes())
    responder.runbook("resume", run.id, "--plan", str(copy), code=None)
    assert "settings" in [line["event"] for line in run.read_lines()]


def test_a_journal_that_cannot_be_bound_to_its_plan_is_damaged(responder: FakeDriver) -> None:
    run = responder.restore()
    lines = [json.loads(line) for line in run.journal_path.read_text().splitlines()]
    del lines[0]["plan_base"]
    key = SigningKey.load(run.path)
    assert key is not None
    run.journal_path.write_bytes(append_chained(key, {k: v for k, v in lines[0].items() if k not in INTEGRITY_FIELDS}))
    typed = responder.runbook("rollback", run.id, code=4)
    assert "journal.jsonl:1: " in typed.stderr
    assert "journal-damaged" in typed.stderr


@pytest.mark.parametrize("verb", ["status", "runs", "resume", "report"])
def test_a_journal_line_that_cannot_be_replayed_is_reported_as_damage(responder: FakeDriver, verb: str) -> None:
    """Its chain is whole, and yet nobody can replay it: named, with exit code 4, and only for that run."""
    run = responder.restore()
    raw = run.journal_path.read_bytes().splitlines()
    last = {**json.loads(raw[-1]), "event": "state", "seq": len(raw) + 1, "to": ...}
    key = SigningKey.load(run.path)
    assert key is not None
    last = {name: value for name, value in last.items() if name not in INTEGRITY_FIELDS}
    run.journal_path.write_bytes(append_chained(key, last, after=run.journal_path.read_bytes()))
    typed = responder.runbook(verb, code=0 if verb == "runs" else 4)
    assert f"journal.jsonl:{len(raw) + 1}: " in typed.stdout + typed.stderr
    assert verb == "runs" or "journal-damaged" in typed.stderr


def test_a_run_that_was_killed_before_its_first_line_has_a_name_and_never_began(responder: FakeDriver) -> None:
    run = responder.restore()
    run.journal_path.write_bytes(b"")
    document = json.loads(responder.runbook("status", run.id, "--output", "json").stdout)
    assert document["run"] == run.id
    assert document["never_began"] is True
    assert document["next"] == ["runbook run PLAN"]
    text = responder.runbook("status", run.id).stdout
    assert replay_run(run).display_status in text
    assert "runbook resume" not in text
    steady_golden(responder.runbook("runs").stdout.splitlines()[1])
    assert "run-never-began" in responder.runbook("resume", run.id, code=2).stderr


# Another machine has taken the run over.


def test_a_forgotten_machine_hears_why_and_is_not_sent_to_resume(responder: FakeDriver) -> None:
    """Neither then nor by `status` afterwards: its journal is old, and to go on from it would lose what came after."""
    run = responder.restore()
    cut = next(i for i, line in enumerate(run.read_lines()) if line.get("step") == "StartEtcd")
    run.journal_path.write_bytes(b"".join(run.journal_path.read_bytes().splitlines(keepends=True)[:cut]))
    for host in responder.world.hosts.values():
        host.put(f"/var/lib/etcd-runbook/{run.id}/epoch", "7")
        host.put(f"/var/lib/etcd-runbook/{run.id}/journal.jsonl", run.journal_path.read_text())
    typed = responder.runbook("resume", run.id, code=6)
    assert ": m1, m2, m3: " in extract_error(typed)
    golden(extract_error(typed).splitlines()[0])
    adopt = f"runbook adopt --host root@10.0.1.10 --run {run.id} --identity-file {responder.home / 'key'}"
    for said in (typed, responder.runbook("status", run.id)):
        text = said.stdout + said.stderr
        steady_golden(*text.splitlines()[-2:])
        assert adopt in text
        assert "runbook resume fake" not in text
        assert all(part in text for part in explanation.TAKEN_OVER)
    typed = responder.runbook("finish", run.id, "--yes", code=2)
    assert "run-not-finished" in typed.stderr
    steady_golden(extract_error(typed))


def test_a_rollback_whose_consent_nobody_knows_asks_for_it(responder: FakeDriver) -> None:
    """As adopt leaves it, where the hosts' commands tell of a rollback whose journal is lost."""
    run = responder.restore()
    with run.locked() as book:
        book.append("state", {"from": "complete", "to": "rolling-back", "why": "the hosts hold commands of it"})
    typed = responder.runbook("resume", run.id, code=2)
    assert typed.next[0].startswith(f"runbook rollback {run.id} --discard-writes")
    assert "consent-needed" in typed.stderr
    responder.runbook("rollback", run.id, "--discard-writes")


# Confirmation.


class Tty(io.StringIO):
    def isatty(self) -> bool:
        return True


class Interrupting(Tty):
    def readline(self, *_: object) -> str:  # type: ignore[override]
        raise KeyboardInterrupt


def test_a_run_without_a_terminal_prints_the_whole_command_with_yes(responder: FakeDriver) -> None:
    typed = responder.runbook("run", str(responder.plan_path), code=2)
    assert typed.next[0] == f"runbook run {responder.quoted} --yes"
    assert typed.next[1].startswith(f"runbook run {responder.quoted} --approve DIGEST   # ")


@pytest.mark.parametrize(
    ("stdin", "code"),
    [pytest.param(Tty("no\n"), 2, id="the answer is no"), pytest.param(Interrupting(), 130, id="Ctrl-C")],
)
def test_not_confirmed_and_interrupted_at_the_question_say_that_nothing_was_changed(
    responder: FakeDriver, stdin: io.StringIO, code: int, capsys: pytest.CaptureFixture[str]
) -> None:
    from runbook.base.errors import RunbookError
    from runbook.cli.confirm import build_confirmer

    responder.patch.setattr("sys.stdin", stdin)
    pretend_typed("finish", "x")
    with pytest.raises(RunbookError) as caught:
        build_confirmer(False)("Remove it?")
    error = caught.value
    assert error.code == code
    assert error.next == ("runbook finish x",)
    assert error.reference == {2: "not-confirmed", 130: "interrupted"}[code]
    golden(error.message, error.facts)


def test_ctrl_c_before_a_run_says_that_nothing_was_changed(responder: FakeDriver) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    everywhere(responder.patch, "runbook.operate.planning.run_inputs.offline_inputs", interrupt)
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=130)
    golden(extract_error(typed))


def test_a_second_ctrl_c_during_the_error_message_exits_with_130(responder: FakeDriver) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    everywhere(responder.patch, "runbook.operate.planning.run_inputs.offline_inputs", interrupt)
    responder.patch.setattr("runbook.cli.errors.colourise", interrupt)
    assert invoke("run", str(responder.plan_path), "--yes").exit_code == 130


# Part-way.


def test_a_silent_host_is_waited_for(responder: FakeDriver) -> None:
    """Halted in the outage: what the others hold, that the run waits, and for whom."""
    run = responder.restore()
    responder.silent = {"m2"}
    typed = responder.runbook("rollback", run.id, "--discard-writes", code=4)
    assert "m2" in typed.stderr
    assert next_steps.SILENT_NOW_TEXT in typed.stderr
    steady_golden(extract_error(typed), typed.next[0])
    assert list_commands(typed)[0] == f"runbook rollback {run.id} --discard-writes"
    assert typed.next[1].startswith(f"runbook rollback {run.id} --discard-writes --without m2   # ")


def test_a_halt_with_a_silent_host(responder: FakeDriver) -> None:
    for at in range(150, 1500, 40):
        responder.injector = FaultInjector(at, "silent")
        typed = responder.runbook("run", str(responder.plan_path), "--yes", code=None)
        responder.injector = FaultInjector()
        run = runs.all_runs()[0]
        if typed.returncode == 4 and replay_run(run).in_outage:
            break
        responder.runbook("rollback", run.id, "--discard-writes", code=None)
    lost = next(name for name, host in responder.world.hosts.items() if not host.reachable)
    assert f" {lost}" in typed.stderr
    assert next_steps.SILENT_NOW_TEXT in typed.stderr
    assert lost in typed.next[0].partition("   # ")[2]
    assert typed.next[1].startswith(f"runbook resume {run.id} --plan {responder.quoted}")
    lines = typed.stderr.splitlines()
    told = [line for line in lines if "no answer: the connection was lost" in line]
    assert all(line.count("the connection was lost") == 1 for line in told)
    text = responder.runbook("status").stdout
    assert re.search(r"^on m.* \d[\d.]* (s|min) \w+: ", text, re.MULTILINE), "how long ago a host was seen"
    assert f" {lost}" in text
    steady_golden(text.splitlines()[1])


def test_a_secret_that_is_mistyped(responder: FakeDriver) -> None:
    responder.plan_path.write_text(responder.plan_path.read_text() + "  verify: {secrets: [default/knwon]}\n")
    kubectl = type(responder.world.hosts["m1"])._run_kubectl

    def run_kubectl(self: object, argv: list[str], out: list[str], err: list[str]) -> object:
        if any("knwon" in word for word in argv):
            err.append('Error from server (NotFound): secrets "knwon" not found\n')
            return exit_with(1)
        return kubectl(self, argv, out, err)  # type: ignore[arg-type]

    for host in responder.world.hosts.values():
        host.own_programs["kubectl"] = lambda argv, out, err, host=host: run_kubectl(host, argv, out, err)  # type: ignore[misc,assignment]
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=4)
    run = runs.all_runs()[0]
    assert 'm1, m2, m3: Error from server (NotFound): secrets "knwon" not found' in typed.stderr
    golden(lines_with(typed.stderr, LABELS[1]))
    resume = f"runbook resume {run.id} --plan {responder.quoted}   # "
    assert any("spec.verify.secrets" in command for command in typed.next if command.startswith(resume))


def exit_with(code: int) -> Generator[None, None, int]:
    yield from ()
    return code


# After success.


def test_what_to_type_after_success_says_what_it_does(responder: FakeDriver) -> None:
    typed = responder.runbook("run", str(responder.plan_path), "--yes")
    run = runs.all_runs()[0].id
    assert typed.stdout.splitlines()[0].startswith(f"{run}: complete")
    commands = [step.command for step in next_commands(typed.stdout)]
    assert f"runbook finish {run}" in commands
    assert f"runbook rollback {run} --discard-writes" in commands
    steady_golden(typed.stdout.partition(LABELS[-1])[2])


def test_a_rollback_without_consent_is_not_sent_to_resume(responder: FakeDriver) -> None:
    run = responder.restore()
    typed = responder.runbook("rollback", code=2)
    assert typed.next[0].startswith(f"runbook rollback {run.id} --discard-writes")
    assert "resume" not in typed.stderr
    steady_golden(extract_error(typed))


def test_where_there_is_nothing_to_do_no_host_was_asked_and_it_says_so(responder: FakeDriver) -> None:
    responder.restore()
    golden(lines_with(responder.runbook("resume").stdout, LABELS[0]))


def test_one_command_has_one_result_line(responder: FakeDriver) -> None:
    typed = responder.runbook("run", str(responder.plan_path), "--yes", "--output", "json")
    assert [r["state"] for r in responder.results(typed)] == ["complete"]
    typed = responder.runbook("resume", "--output", "json")
    assert [r["note"] for r in responder.results(typed)] == [preconditions.NoWork.COMPLETE]
    typed = responder.runbook("finish", "--yes", "--output", "json")
    assert [r["closed"] for r in responder.results(typed)] == [True]
    typed = responder.runbook("rollback", runs.all_runs()[0].id, "--output", "json", code=2)
    assert [r["exit_code"] for r in responder.results(typed)] == [2]


def test_the_commands_in_json_have_no_comments(responder: FakeDriver) -> None:
    responder.restore()
    assert all("#" not in c for c in json.loads(responder.runbook("status", "--output", "json").stdout)["next"])


def test_a_plan_with_errors_ends_with_what_to_type(responder: FakeDriver) -> None:
    responder.plan_path.write_text(responder.plan_path.read_text().replace("peerURLs", "peerURLS", 1))
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=2)
    assert typed.stderr.startswith(f"{responder.plan_path}:7:")
    golden(lines_with(typed.stderr, LABELS[0]))
    assert list_commands(typed) == [f"runbook validate {responder.quoted}"]


# A fault of the program's own.


def test_a_missing_plan_file_leads_to_a_listing_of_its_directory(responder: FakeDriver) -> None:
    for name in ("nope.yaml", "no/such/plan.yaml"):
        for words in (("run", str(responder.home / name), "--yes"), ("preview", str(responder.home / name))):
            typed = responder.runbook(*words, code=2)
            assert list_commands(typed) == [f"ls -l {responder.home}"]


def test_a_labs_snapshot_into_no_directory_is_a_users_mistake(responder: FakeDriver) -> None:
    typed = responder.runbook("lab", "snapshot", str(responder.home / "no/x.db"), code=2)
    assert f" {responder.home / 'no'} " in typed.stderr
    golden(extract_error(typed))


def test_a_crash_during_a_run_reports_the_state_and_advises_a_resume(responder: FakeDriver) -> None:
    def crash(*_: object) -> None:
        raise ZeroDivisionError("oh")

    everywhere(responder.patch, "runbook.engine.engine.Engine._enter_phase", crash)
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=1)
    run = runs.all_runs()[0]
    assert "ZeroDivisionError: oh; " in typed.stderr
    assert str(responder.home / "state/crash-") in typed.stderr
    assert explanation.NOT_STOPPED in typed.stderr
    assert typed.next[0].startswith(f"runbook resume {run.id}")


def test_a_crash_outside_a_run(responder: FakeDriver) -> None:
    def crash(*_: object) -> None:
        raise ZeroDivisionError("oh")

    everywhere(responder.patch, "runbook.operate.planning.run_inputs.offline_inputs", crash)
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=1)
    golden(extract_error(typed))
    assert typed.next[0].startswith("runbook runs")


def test_a_crash_after_a_run_does_not_look_like_a_failed_run(responder: FakeDriver) -> None:
    def crash(*_: object) -> None:
        raise ZeroDivisionError("oh")

    everywhere(responder.patch, "runbook.operate.view.report.aftercare.list_manual_tasks", crash)
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=0)
    run = runs.all_runs()[0]
    assert f"{run.id}: complete" in typed.stdout
    assert str(responder.home / "state/crash-") in typed.stdout


def test_the_signal_handlers_are_restored_after_a_run(responder: FakeDriver) -> None:
    before = signal.getsignal(signal.SIGTERM)
    responder.restore()
    assert signal.getsignal(signal.SIGTERM) is before


def test_an_unwritable_state_directory_is_reported_with_advice(responder: FakeDriver) -> None:
    (responder.home / "state").write_text("a file where the directory should be")
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=1)
    assert "state-directory-unwritable" in typed.stderr
    assert typed.next[0] == f"df -h {responder.home}"


def test_no_run_is_known(responder: FakeDriver) -> None:
    typed = responder.runbook("status", code=2)
    assert "no-run-known" in typed.stderr
    assert responder.runbook("runs").stdout.startswith("RUN")


def test_status_after_the_only_run_was_finished(responder: FakeDriver) -> None:
    run = responder.restore()
    responder.runbook("finish", "--yes")
    text = responder.runbook("status").stdout
    assert text.startswith(f"{run.id}: ")
    assert "complete, closed" in text
    (note,) = re.findall(r"^note +(.*)", text, re.MULTILINE)
    golden(note)
    document = json.loads(responder.runbook("status", "--output", "json").stdout)
    assert document["run"] == run.id
    assert document["closed"] is True
    assert document["all_closed"] == 1
    assert note not in responder.runbook("status", run.id).stdout
    assert "run-ambiguous" in responder.runbook("resume", code=2).stderr


# What is judged is judged under the run's own lock.


@pytest.mark.parametrize(
    "words",
    [
        pytest.param(("resume",), id="resume"),
        pytest.param(("rollback",), id="rollback"),
        pytest.param(("rollback", "--discard-writes"), id="rollback with consent"),
        pytest.param(("resume", "--plan", "x"), id="resume with another plan"),
        pytest.param(("finish", "--yes"), id="finish"),
    ],
)
def test_while_the_first_engine_lives_every_other_command_ends_with_6(
    responder: FakeDriver, words: tuple[str, ...]
) -> None:
    """Before anything else is said: what the journal says now may not be so in a moment."""
    run = responder.restore()
    with run.locked():
        typed = responder.runbook(words[0], run.id, *words[1:], code=6)
    assert f" {os.getpid()} " in typed.stderr
    assert "--discard-writes" not in typed.stderr


def build_confirm(meanwhile: Callable[[], object]) -> Callable[[str], None]:
    def confirm(_: str) -> None:
        meanwhile()

    return confirm


def test_finish_removes_nothing_where_the_run_has_moved_since_its_question(responder: FakeDriver) -> None:
    """A rollback that got stuck, begun in another terminal while this one asked: the old data is all there is."""
    from runbook.base.errors import UsageError
    from runbook.operate import finish as commands
    from runbook.operate.view.progress import json_lines

    run = responder.restore()

    def get_stuck_in_a_rollback() -> None:
        responder.silent = {"m2"}
        responder.runbook("rollback", run.id, "--discard-writes", code=4)
        responder.silent = set()

    before = {name: host.tree() for name, host in responder.world.hosts.items()}
    view = json_lines.JsonView(io.StringIO())
    with pytest.raises(UsageError, match=run.id) as caught:
        commands.finish(run, commands.FinishOptions(), build_confirm(get_stuck_in_a_rollback), view)
    assert caught.value.reference == "run-moved-on"
    assert caught.value.next[0] == f"runbook status {run.id}"
    golden(caught.value.facts)
    assert {name: host.tree() for name, host in responder.world.hosts.items()} == before
    assert not replay_run(run).finishing


def test_finish_asks_without_holding_the_run(responder: FakeDriver) -> None:
    """A question that somebody forgot in a terminal keeps nobody from rolling back."""
    from runbook.operate import finish as commands
    from runbook.operate.view.progress import json_lines

    run, free = responder.restore(), []
    confirm = build_confirm(lambda: free.append(run.find_engine_process()))
    commands.finish(run, commands.FinishOptions(), confirm, json_lines.JsonView(io.StringIO()))
    assert free == [None]
    assert replay_run(run).closed


def restore_and_accept_without_m3(responder: FakeDriver) -> runs.Run:
    """A run that was complete without m3, accepted and closed; m3 is back."""
    responder.silent = {"m3"}
    run = responder.restore("--without", "m3")
    responder.runbook("finish", run.id, "--accept", "--yes")
    responder.silent = set()
    return run


def test_a_closed_run_is_not_resumed(responder: FakeDriver) -> None:
    """m3 was joined afresh, as the advice said: its etcd must not be stopped, nor old data swapped in."""
    run = restore_and_accept_without_m3(responder)
    assert replay_run(run).failures_accepted
    before = {name: host.tree() for name, host in responder.world.hosts.items()}
    for words in (("resume", run.id), ("resume", run.id, "--without", "m3")):
        golden(responder.runbook(*words).stdout.splitlines()[0])
    assert {name: host.tree() for name, host in responder.world.hosts.items()} == before


def break_rm(responder: FakeDriver, name: str) -> None:
    """Its disk has become read-only, say."""

    def refuse(argv: list[str], out: list[str], err: list[str]) -> Generator[None, None, int]:
        err.append("rm: Input/output error\n")
        return exit_with(1)

    host = responder.world.hosts[name]
    host.own_programs["rm"] = host.programs["rm"] = refuse


def test_a_run_that_is_being_removed_is_not_resumed(responder: FakeDriver) -> None:
    """`finish --accept` of a run that was not verified, and got half-way: there is no data left to go on with."""
    responder.findings["verify"].append(Finding("Nodes", "m1", Severity.BLOCKS, "2 of 3 nodes are ready", "wait"))
    run = responder.restore(code=7)
    break_rm(responder, "m2")
    responder.runbook("finish", run.id, "--accept", "--yes", code=4)
    before = {name: host.tree() for name, host in responder.world.hosts.items()}
    typed = responder.runbook("resume", run.id, code=2)
    assert "removal-begun" in typed.stderr
    assert typed.next[0].startswith(f"runbook finish {run.id}")
    assert {name: host.tree() for name, host in responder.world.hosts.items()} == before


def test_a_host_that_is_gone_for_good_keeps_no_run_open(responder: FakeDriver) -> None:
    run = responder.restore()
    before = set(responder.world.hosts["m1"].tree())
    responder.silent = {"m3"}
    typed = responder.runbook("finish", run.id, "--yes", code=4)
    assert "m3: " in typed.stderr
    assert set(responder.world.hosts["m1"].tree()) == before, "nothing was removed"
    assert not replay_run(run).finishing
    assert list_commands(typed)[-1] == f"runbook finish {run.id} --accept"
    golden(typed.next[-1])
    assert "resume" not in typed.stderr
    typed = responder.runbook("finish", run.id, "--accept", "--yes")
    assert explanation.NO_ROLLBACK in typed.stdout
    steady_golden(typed.stdout)
    history = replay_run(run)
    assert history.closed
    assert list(history.closed_without) == ["m3"]
    document = json.loads(responder.runbook("status", run.id, "--output", "json").stdout)
    assert document["hosts"]["m1"] == host_facts.REMOVED
    golden(document["hosts"]["m3"])
    m3 = responder.world.hosts["m3"]
    assert m3.exists(f"/var/lib/etcd-runbook/{run.id}")
    (later,) = [
        step for step in run_commands.advice_for_run(history, run.id) if step.command == f"runbook finish {run.id}"
    ]
    golden(later.note)
    responder.runbook("finish", run.id, "--yes", code=4)
    responder.silent = set()
    others = {name: host.tree() for name, host in responder.world.hosts.items() if name != "m3"}
    assert explanation.CLOSED in responder.runbook("finish", run.id, "--yes").stdout
    assert not [path for path in m3.nodes if run.id in path]
    assert {name: host.tree() for name, host in responder.world.hosts.items() if name != "m3"} == others
    golden(responder.runbook("finish", run.id).stdout.splitlines()[0])


def test_a_node_that_was_absent_from_the_beginning_has_nothing_to_be_cleaned_of(responder: FakeDriver) -> None:
    run = restore_and_accept_without_m3(responder)
    golden(responder.runbook("finish", run.id).stdout.splitlines()[0])


def test_a_host_that_answers_and_cannot_be_swept_is_not_accepted(responder: FakeDriver) -> None:
    """It can be mended; only silence is taken for good."""
    run = responder.restore()
    break_rm(responder, "m2")
    typed = responder.runbook("finish", run.id, "--accept", "--yes", code=4)
    assert "m2: " in typed.stderr
    assert not replay_run(run).closed


def test_the_lock_that_a_closed_run_left_is_told_with_its_removal(responder: FakeDriver) -> None:
    run = responder.restore()
    responder.silent = {"m3"}
    responder.runbook("finish", run.id, "--yes", "--accept")
    responder.silent = set()
    lock(responder, "m3", text=format_lock(run=run.id))
    responder.findings["preflight"].append(Finding("Locks", "m3", Severity.LOCKED_BY_OTHER_RUN, "held", "ask"))
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=6)
    assert list_commands(typed)[0].endswith(f" root@10.0.1.12 rm {HOST_LOCK_PATH}")
    golden(typed.next[0].partition("   # ")[2])


@pytest.mark.parametrize(
    "closed",
    [
        pytest.param("<&-", id="stdin"),
        pytest.param(">&-", id="stdout"),
        pytest.param("2>&-", id="stderr"),
        pytest.param("<&- >&- 2>&-", id="all three"),
    ],
)
def test_the_exit_code_is_unchanged_if_the_output_streams_are_closed(tmp_path: Path, closed: str) -> None:
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(tmp_path)}
    (tmp_path / "p.yaml").write_text("x")
    for words, code in (("runs", 0), ("status nothing", 2), (f"validate {tmp_path}/p.yaml", 2)):
        line = f'exec "$0" -m runbook {words} {closed}'
        assert subprocess.run(["sh", "-c", line, sys.executable], env=env, check=False).returncode == code


def test_no_file_gets_the_descriptor_of_a_closed_standard_stream(tmp_path: Path) -> None:
    """The journal must not become what a child process takes for its standard error."""
    look = "import os; from runbook.base import process; process.prepare_streams(); print(os.open('/dev/null', 0))"
    for closed in ("<&-", "2>&-", "<&- 2>&-"):
        line = f'exec "$0" -c "{look}" {closed}'
        done = subprocess.run(["sh", "-c", line, sys.executable], capture_output=True, text=True, check=True)
        assert int(done.stdout) > 2


def test_a_revision_that_etcd_cannot_count_to_is_refused(responder: FakeDriver) -> None:
    """One more restore above it would begin at a negative revision."""
    typed = responder.runbook("rollback", "--discard-writes", "--above", str(2**63 - 1), code=2)
    assert "--above" in typed.stderr


def test_a_first_preview_has_no_estimate_and_creates_nothing(responder: FakeDriver) -> None:
    document = json.loads(responder.runbook("preview", str(responder.plan_path), "--output", "json").stdout)
    assert document["estimate"] is None
    assert all(step["changes"] for step in document["steps"])
    assert not (responder.home / "state").exists()
