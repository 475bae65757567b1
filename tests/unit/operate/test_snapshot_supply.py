"""A restore plan whose snapshot is in a store, as a responder types it: found, fetched, journalled, taken again."""

import gzip
import hashlib
import json
import os
import re
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pyrage
import pytest

from runbook import __version__
from runbook.base import age_keys, scratch
from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.engine.runs.directory import Run, all_runs
from runbook.operate.planning import run_inputs
from runbook.operate.planning.digest import adds_content
from runbook.operate.replay import replay_run
from runbook.operate.snapshots import approved_data
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Upload
from runbook.restore.checks.preflight.snapshot_integrity import SnapshotWhole
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sidecar import SUFFIX
from tests.support.driver.base import TypedCommand
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import FaultInjector, Job
from tests.support.fake.shell import Execution
from tests.support.golden import golden
from tests.support.patching import everywhere
from tests.support.staging import interrupt_staging, staged_on
from tests.support.store import IDENTITY, PUBLIC, SAMPLE, FilledStore
from tests.support.waits import set_waits

pytestmark = pytest.mark.slow
OWN = f"/proc/{os.getpid()}/"
"""Where the copy can be read, which is nobody's business."""


@pytest.fixture
def shelf(tmp_path: Path) -> FilledStore:
    return FilledStore(tmp_path / "store")


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, shelf: FilledStore) -> FakeDriver:
    """The plan takes the latest of the store; the identity is in a file of this machine."""
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    monkeypatch.delenv(age_keys.IDENTITY_VARIABLE, raising=False)
    (tmp_path / "keys.txt").write_text(f"{IDENTITY}\n")
    real, for_checks = run_inputs.offline_inputs, run_inputs.inputs_for_checks  # before FakeDriver replaces them
    responder = FakeDriver(tmp_path, monkeypatch)
    everywhere(monkeypatch, "runbook.operate.planning.run_inputs.offline_inputs", real)
    everywhere(monkeypatch, "runbook.operate.planning.run_inputs.inputs_for_checks", for_checks)
    takes(responder, f"{shelf.url}?latest=verified")
    return responder


def takes(responder: FakeDriver, url: str, more: str = ", identityFile: keys.txt") -> None:
    """What the plan restores."""
    text = re.sub(r"snapshot: \{.*\}", f'snapshot: {{from: "{url}"{more}}}', responder.plan_path.read_text())
    responder.plan_path.write_text(text)


def put(shelf: FilledStore, hours: float = 1, **more: object) -> str:
    """An encrypted snapshot in the store; its name."""
    return shelf.put(hours=hours, now=datetime.now(UTC), **{"recipients": (PUBLIC,), **more}).name  # type: ignore[arg-type]


@pytest.fixture
def sent(responder: FakeDriver) -> list[Path]:
    """Where every snapshot that is sent to a host was read from; it could be read there when it was."""
    seen: list[Path] = []
    receive = Job._receive

    def look(job: Job, upload: Upload) -> Execution:
        if upload.dest.endswith("/snapshot.db"):
            assert Path(upload.source).read_bytes() == SAMPLE.read_bytes()
            seen.append(Path(upload.source))
        return receive(job, upload)

    responder.patch.setattr(Job, "_receive", look)
    return seen


def halted(responder: FakeDriver, at: int) -> Run:
    """A run that stops at that moment, because a host is silent from then on."""
    responder.injector = FaultInjector(at, "silent")
    run = responder.restore(code=4)
    responder.injector = FaultInjector()
    return run


def in_outage(responder: FakeDriver) -> Run:
    """A run that stops in the outage."""
    for index in range(150, 1500, 40):
        responder.injector = FaultInjector(index, "silent")
        responder.runbook("run", str(responder.plan_path), "--yes", code=None)
        responder.injector = FaultInjector()
        run = all_runs()[0]
        if replay_run(run).in_outage:
            return run
        responder.runbook("rollback", run.id, "--discard-writes", code=None)
    raise AssertionError("no run stopped there")


def left(responder: FakeDriver) -> list[str]:
    """What was left where the plain copy lay; and nothing else of the run tells of what opens it."""
    for path in (responder.home / "state").rglob("*"):
        if path.is_file():
            assert str(IDENTITY).encode() not in path.read_bytes()
    return [path.name for path in (responder.home / "tmp").iterdir()]


def test_a_run_takes_the_latest_verified_snapshot(responder: FakeDriver, shelf: FilledStore, sent: list[Path]) -> None:
    put(shelf, 9)
    name = put(shelf, 3)
    put(shelf, 1, verified=False)
    typed = responder.runbook("run", str(responder.plan_path), "--yes")
    told = f"{shelf.url}?latest=verified selects {name}"
    assert told in typed.stderr
    octets = next(entry.size for entry in shelf.store.entries() if entry.name == name)
    assert f"(3 h old), {octets / 1024:.0f} KiB, of prod, revision 51" in typed.stderr
    assert "of prod, revision 51, verified " in typed.stderr
    (run,) = all_runs()
    first = run.read_lines()[0]
    assert (first["snapshot"], first["snapshot_found"]) == (f"{shelf.url}?latest=verified", f"{shelf.url}/{name}")
    assert first["snapshot_sha256"] == sha256(SAMPLE)
    assert len(sent) == 3
    assert {path.parent for path in sent} == {Path(OWN, "fd")}
    assert not sent[0].exists()
    assert left(responder) == []
    for words in (("status",), ("report",)):
        assert name in responder.runbook(*words, run.id).stdout
    assert (
        json.loads(responder.runbook("status", run.id, "--output", "json").stdout)["snapshot"] == f"{shelf.url}/{name}"
    )
    assert OWN not in run.journal_path.read_text() + typed.stderr + typed.stdout


def test_a_resumed_run_takes_the_same_snapshot(responder: FakeDriver, shelf: FilledStore, sent: list[Path]) -> None:
    name = put(shelf, 3)
    run = halted(responder, 30)
    assert not sent
    put(shelf, 0.1)
    typed = responder.runbook("resume", run.id)
    assert replay_run(run).status == "complete"
    assert len(sent) == 3
    assert replay_run(run).header["snapshot_found"] == f"{shelf.url}/{name}"
    assert left(responder) == []
    assert OWN not in run.journal_path.read_text() + typed.stderr


def test_from_the_outage_on_the_store_is_not_needed(responder: FakeDriver, shelf: FilledStore) -> None:
    put(shelf)
    run = in_outage(responder)
    empty(shelf)
    responder.runbook("resume", run.id)
    assert replay_run(run).status == "complete"


def test_going_back_and_ending_need_no_store(responder: FakeDriver, shelf: FilledStore) -> None:
    put(shelf)
    run = in_outage(responder)
    empty(shelf)
    (responder.home / "keys.txt").unlink()
    responder.runbook("rollback", run.id)
    responder.runbook("status", run.id)
    responder.runbook("report", run.id)
    responder.runbook("finish", run.id, "--yes")
    assert replay_run(run).closed


def empty(shelf: FilledStore) -> None:
    for path in shelf.path.iterdir():
        path.unlink()
    shelf.path.rmdir()


def sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def test_a_resume_without_the_store_waits(responder: FakeDriver, shelf: FilledStore) -> None:
    put(shelf)
    run = halted(responder, 30)
    kept = {path.name: path.read_bytes() for path in shelf.path.iterdir()}
    empty(shelf)
    before = run.read_lines()
    typed = responder.runbook("resume", run.id, code=4)
    assert "snapshot-unavailable" in typed.stderr
    assert f"{shelf.url}: No such file" in typed.stderr
    assert any(line.startswith(f"runbook resume {run.id}   # ") for line in typed.next)
    assert any(line.startswith(f"runbook rollback {run.id}") for line in typed.next)
    assert run.read_lines() == before
    shelf.path.mkdir()
    for file, data in kept.items():
        (shelf.path / file).write_bytes(data)
    responder.runbook("resume", run.id)
    assert replay_run(run).status == "complete"


@pytest.mark.parametrize("is_pruned", [False, True])
def test_a_failed_restore_is_undone_only_if_the_store_still_has_the_snapshot(responder, shelf, is_pruned):
    put(shelf, 3)
    responder.world.etcdutl_fails = "m2"
    receive = Job._receive

    def meanwhile(job, upload):
        if upload.dest.endswith("/snapshot.db") and job.host.name == "m1":
            if is_pruned:
                empty(shelf)
            else:
                shelf.put(SAMPLE.with_name("etcd-3.5.16-snapshot.db").read_bytes(), now=datetime.now(UTC))
        return receive(job, upload)

    responder.patch.setattr(Job, "_receive", meanwhile)
    run = responder.restore(code=4 if is_pruned else 3)
    assert len(staged_on(responder)) == (3 if is_pruned else 0)
    if is_pruned:
        responder.world.etcdutl_fails = ""
        responder.runbook("resume", run.id)


def test_a_resume_names_the_copy_of_a_pruned_snapshot_that_a_host_still_needs(responder, shelf):
    put(shelf)
    interrupt_staging(responder, lacking="m1")
    empty(shelf)
    typed = responder.runbook("resume", code=4)
    assert staged_on(responder)["m2"] in typed.next[0]


def paused(responder):
    responder.restore("--pause-at", "before-outage", code=4)


def resume_warns(responder):
    return approved_data.CONTINUES_WITH_STAGED_COPY in " ".join(responder.runbook("resume").stderr.split())


def pause_and_change_source(responder, shelf, is_packed_file, change):
    other = SAMPLE.with_name("etcd-3.5.16-snapshot.db").read_bytes()
    if is_packed_file:
        (source := shelf.path / "etcd.db.gz").write_bytes(gzip.compress(SAMPLE.read_bytes()))
        takes(responder, str(source), "")
    else:
        source = shelf.path / put(shelf)
    paused(responder)
    if change == "pruned":
        source.unlink()
    elif change == "overwritten" and is_packed_file:
        source.write_bytes(gzip.compress(other))
    elif change == "overwritten":
        shelf.write(replace(shelf.put(other, now=datetime.now(UTC)), name=source.name))


@pytest.mark.parametrize("change", ["none", "overwritten", "pruned"])
@pytest.mark.parametrize("is_packed_file", [False, True])
def test_a_staged_run_says_that_its_source_has_changed(responder, shelf, is_packed_file, change):
    pause_and_change_source(responder, shelf, is_packed_file, change)
    assert resume_warns(responder) == (change != "none")


@pytest.mark.parametrize("change", ["none", "overwritten", "pruned"])
@pytest.mark.parametrize("is_packed_file", [False, True])
def test_a_rollback_keeps_what_the_store_has_lost_and_downloads_nothing(responder, shelf, is_packed_file, change):
    pause_and_change_source(responder, shelf, is_packed_file, change)
    responder.patch.setattr("runbook.operate.snapshots.run_supply.fetch_snapshot", None)
    responder.runbook("rollback")
    assert len(staged_on(responder)) == (change != "none")


def test_a_silent_store_does_not_hold_up_a_rollback(responder, shelf, monkeypatch):
    put(shelf)
    paused(responder)
    has_ended = threading.Event()
    monkeypatch.setattr(LocalStore, "entries", lambda _: has_ended.wait() and [])
    set_waits(monkeypatch, source_proof=0.1)
    responder.runbook("rollback")
    has_ended.set()
    assert len(staged_on(responder)) == 1


def test_a_silent_store_does_not_hold_up_a_staged_run(responder, shelf, monkeypatch):
    put(shelf)
    paused(responder)
    has_resumed = threading.Event()
    monkeypatch.setattr(LocalStore, "entries", lambda _: has_resumed.wait() and [])
    set_waits(monkeypatch, source_check=0.1)
    assert resume_warns(responder)
    has_resumed.set()


def test_the_store_is_not_asked_once_the_outage_has_begun(responder, shelf):
    put(shelf)
    responder.restore("--pause-at", "before-controllers", code=4)
    empty(shelf)
    assert not resume_warns(responder)


def test_a_resume_halts_if_the_snapshot_in_the_store_was_replaced(responder: FakeDriver, shelf: FilledStore) -> None:
    told = shelf.put(now=datetime.now(UTC), recipients=(PUBLIC,))
    run = halted(responder, 30)
    other = shelf.put(
        SAMPLE.with_name("etcd-3.5.16-snapshot.db").read_bytes(), now=datetime.now(UTC), recipients=(PUBLIC,)
    )
    (shelf.path / told.name).write_bytes((shelf.path / other.name).read_bytes())
    shelf.write(replace(other, name=told.name))
    typed = responder.runbook("resume", run.id, code=4)
    assert re.search(f"{told.name} .* {other.sha256}.* {told.sha256}", typed.stderr)


def test_the_way_to_the_store_may_change_meanwhile(responder: FakeDriver, shelf: FilledStore) -> None:
    """On another machine the identity lies elsewhere."""
    put(shelf)
    run = halted(responder, 30)
    (responder.home / "keys.txt").rename(responder.home / "elsewhere.txt")
    typed = responder.runbook("resume", run.id, code=4)
    assert "keys.txt" in typed.stderr
    other = responder.home / "other.yaml"
    other.write_text(responder.plan_path.read_text().replace("keys.txt", "elsewhere.txt"))
    responder.runbook("resume", run.id, "--plan", str(other))
    assert replay_run(run).status == "complete"


def test_the_identity_in_the_environment_overrides_the_identity_in_the_plan(
    responder: FakeDriver, shelf: FilledStore
) -> None:
    put(shelf)
    (responder.home / "keys.txt").rename(responder.home / "elsewhere.txt")
    responder.patch.setenv(age_keys.IDENTITY_VARIABLE, str(responder.home / "elsewhere.txt"))
    responder.restore()
    takes(responder, f"{shelf.url}?latest=verified", "")
    responder.patch.setenv(age_keys.IDENTITY_VARIABLE, str(responder.home / "none.txt"))
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=3)
    assert f"{responder.home}/none.txt" in typed.stderr


# --- an absent host gets it when it is back ---


def test_a_returning_host_gets_the_snapshot_of_the_run_and_not_a_newer_snapshot(
    responder: FakeDriver, shelf: FilledStore, sent: list[Path]
) -> None:
    put(shelf, 3)
    responder.silent = {"m3"}
    run = responder.restore("--without", "m3")
    assert len(sent) == 2
    typed = responder.runbook("resume", run.id, code=4)
    assert "absent-node-silent" in typed.stderr
    assert "m3: " in typed.stderr
    put(shelf, 0.1)
    responder.silent = set()
    responder.runbook("resume", run.id)
    assert len(sent) == 3
    assert not replay_run(run).absent
    assert left(responder) == []


def test_a_host_that_is_back_waits_for_a_store_that_is_gone(responder: FakeDriver, shelf: FilledStore) -> None:
    put(shelf)
    responder.silent = {"m3"}
    run = responder.restore("--without", "m3")
    empty(shelf)
    responder.silent = set()
    typed = responder.runbook("resume", run.id, code=4)
    assert "snapshot-unavailable" in typed.stderr
    assert set(replay_run(run).absent) == {"m3"}
    assert replay_run(run).status == "complete"


# --- what is refused, with what there is and what to type ---


def refused(responder: FakeDriver, *told: str) -> TypedCommand:
    """Exit 3, with these facts; no run began, and nothing was left."""
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=3)
    for words in told:
        assert words in typed.stderr
    error = typed.stderr[typed.stderr.index("Error: ") :].partition("Type next:")[0].replace(PUBLIC, "<KEY>")
    golden(re.sub(r"[\d,.]+ [KMG]iB", "<SIZE>", error))
    assert typed.next[-1].partition("   # ")[0] == f"runbook run {responder.quoted} --yes"
    assert not all_runs()
    assert left(responder) == []
    assert OWN not in typed.stderr
    return typed


def test_a_missing_store_is_refused(responder: FakeDriver, shelf: FilledStore) -> None:
    empty(shelf)
    refused(responder, "spec.snapshot.from", f"{shelf.url}: No such file or directory", f"-ld {shelf.store.path}")


def test_a_store_without_a_verified_snapshot_is_refused(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf, 5, verified=False)
    refused(responder, shelf.url, name)


def test_an_encrypted_snapshot_without_an_identity_is_refused(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf)
    takes(responder, f"{shelf.url}?latest=verified", "")
    typed = refused(responder, f"{shelf.url}/{name}", PUBLIC)
    assert typed.next[0].startswith(f"export {age_keys.IDENTITY_VARIABLE}=FILE")


def test_a_wrong_identity_is_refused(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf)
    (responder.home / "keys.txt").write_text(f"{pyrage.x25519.Identity.generate()}\n")
    typed = refused(responder, f"{shelf.url}/{name}", PUBLIC)
    assert typed.next[0].startswith(f"runbook snapshot list {shelf.url}   # ")


def test_an_invalid_identity_file_is_refused_without_showing_its_content(
    responder: FakeDriver, shelf: FilledStore
) -> None:
    put(shelf)
    (responder.home / "keys.txt").write_text("SECRET stuff\n")
    assert "stuff" not in refused(responder, "keys.txt").stderr


def test_a_snapshot_that_does_not_match_the_checksum_in_its_metadata_is_refused(
    responder: FakeDriver, shelf: FilledStore
) -> None:
    told = shelf.put(now=datetime.now(UTC), recipients=(PUBLIC,))
    shelf.write(replace(told, sha256="f" * 64))
    refused(responder, told.name, str(told.size), "f" * 64)


def test_a_damaged_snapshot_is_refused_although_its_checksums_match(responder: FakeDriver, shelf: FilledStore) -> None:
    """Somebody sealed a file that was damaged by then: the trailer tells."""
    data = bytearray(SAMPLE.read_bytes())
    data[5000] ^= 1
    name = put(shelf, data=bytes(data))
    refused(responder, f"{shelf.url}/{name}: ", f"runbook snapshot list {shelf.url}")


def test_a_download_without_enough_free_space_is_refused(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf)
    responder.patch.setattr(scratch, "RESERVE", 1 << 60)
    refused(responder, f"{shelf.url}/{name}: ", "TMPDIR")


def test_a_snapshot_without_its_metadata_file_is_refused(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf)
    (shelf.path / (name + SUFFIX)).unlink()
    takes(responder, f"{shelf.url}/{name}")
    refused(responder, f"{shelf.url}/{name}")


def test_a_snapshot_that_does_not_match_the_checksum_in_the_plan_is_refused(
    responder: FakeDriver, shelf: FilledStore
) -> None:
    put(shelf)
    takes(responder, f"{shelf.url}?latest=verified", f', sha256: "{"7e" * 32}"')
    refused(responder, sha256(SAMPLE), "7e" * 32)


def test_where_nobody_could_log_in_nothing_is_fetched(responder: FakeDriver, shelf: FilledStore) -> None:
    put(shelf)
    (responder.home / "known").unlink()
    responder.patch.setattr(scratch, "file_with_path", lambda *_: pytest.fail("the snapshot was fetched"))
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=3)
    assert "login-files-missing" in typed.stderr
    assert not all_runs()


# --- previews ---


def test_a_preview_connects_to_nothing(responder: FakeDriver, shelf: FilledStore) -> None:
    empty(shelf)
    text = responder.runbook("preview", str(responder.plan_path), "--commands").stdout
    head = text.partition("HOSTS")[0]
    assert f"{shelf.url}?latest=verified" in head
    golden(head.replace(__version__, "<VERSION>"))
    assert f"upload '{shelf.url}?latest=verified' → " in text
    responder.runbook("validate", str(responder.plan_path))


def test_an_approved_digest_is_the_previews(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf)
    text = responder.plan_path.read_text()
    digest = responder.runbook("preview", str(responder.plan_path)).stdout.splitlines()[-1].removeprefix("digest: ")
    typed = responder.runbook("run", str(responder.plan_path), "--approve", digest, code=2)
    assert "snapshot-not-pinned" in typed.stderr
    assert f"{shelf.url}/{name}," in typed.next[1]
    assert "spec.snapshot.sha256" in typed.next[1]
    responder.plan_path.write_text(text.replace(f"{shelf.url}?latest=verified", f"{shelf.url}/{name}"))
    digest = responder.runbook("preview", str(responder.plan_path)).stdout.splitlines()[-1].removeprefix("digest: ")
    run = responder.restore("--approve", digest)
    assert run.read_lines()[0]["preview_digest"] == digest
    assert replay_run(run).status == "complete"


def test_the_digest_of_a_check_approves_what_a_selector_gave(responder: FakeDriver, shelf: FilledStore) -> None:
    def digest_after_seeing(sha256: str) -> str:
        responder.findings["preflight"] = [Finding(SnapshotWhole.id(), "", Severity.OK, "whole", value=sha256)]
        return json.loads(responder.runbook("preview", str(responder.plan_path), "--check", "--output", "json").stdout)[
            "digest"
        ]

    put(shelf)
    of_other_content = digest_after_seeing("ab" * 32)
    digest = digest_after_seeing(hashlib.sha256(SAMPLE.read_bytes()).hexdigest())
    assert (
        "digest-differs"
        in responder.runbook("run", str(responder.plan_path), "--approve", of_other_content, code=2).stderr
    )
    assert all_runs() == []
    assert responder.restore("--approve", digest).read_lines()[0]["preview_digest"] == digest


def test_a_dry_run_downloads_the_snapshot_and_removes_it_afterwards(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf)
    checks(responder)
    typed = responder.runbook("preview", str(responder.plan_path), "--check")
    assert sha256(SAMPLE) in typed.stdout
    assert ["Source", f"{shelf.url}/{name}"] in map(str.split, typed.stdout.splitlines())
    assert OWN not in typed.stdout + typed.stderr
    assert left(responder) == []
    plain = responder.runbook("preview", str(responder.plan_path)).stdout
    assert adds_content(typed.stdout.split()[-1], offline=plain.split()[-1])


def test_a_dry_run_reports_an_unavailable_snapshot_together_with_the_other_findings(
    responder: FakeDriver, shelf: FilledStore
) -> None:
    put(shelf, verified=False)
    checks(responder, Finding("Swap", "m1", Severity.BLOCKS, "swap is on", "swapoff -a"))
    typed = responder.runbook("preview", str(responder.plan_path), "--check", code=3)
    golden(*(line for line in typed.stderr.splitlines() if shelf.url in line))
    assert "swap is on" in typed.stderr


def checks(responder: FakeDriver, *others: Finding) -> None:
    """The checks of the snapshot are the real ones; the hosts say nothing else."""

    def inspect(_: str, plan: Plan, inputs: RunInputs, *__: object, **___: object) -> list[Finding]:
        whole = SnapshotWhole()
        return [*whole.judge(plan, inputs, SurveyAnswers({}, {}, whole.look(plan, inputs))), *others]

    everywhere(responder.patch, "runbook.restore.checks.runner.inspect", inspect)


def test_the_progress_of_the_download_is_reported(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf)
    octets = next(entry.size for entry in shelf.store.entries() if entry.name == name)
    set_waits(responder.patch, first_notice=0.01, next_notice=0.01, redrawn_notice=0.01)
    read = LocalStore.read

    def slowly(self: LocalStore, file: str) -> Iterator[bytes]:
        yield from read(self, file)
        time.sleep(0.5 if file == name else 0)

    responder.patch.setattr(LocalStore, "read", slowly)
    typed = responder.runbook("run", str(responder.plan_path), "--yes", "--output", "json")
    whole = f"{shelf.url}/{name}: all {octets / 1024:.0f} KiB "
    assert any(whole in line for line in typed.stderr.splitlines())
    assert whole not in typed.stdout


def test_the_prompt_names_the_selected_snapshot(responder: FakeDriver, shelf: FilledStore) -> None:
    name = put(shelf)
    questions: list[str] = []
    everywhere(responder.patch, "runbook.cli.run.build_confirmer", lambda *_, **__: questions.append)
    responder.runbook("run", str(responder.plan_path))
    assert "?latest=verified" not in questions[0]
    assert name in questions[0]


def test_a_snapshot_that_is_added_during_the_prompt_is_not_used(responder: FakeDriver, shelf: FilledStore) -> None:
    """What was agreed to is what was shown, whatever was added since."""
    name = put(shelf, 3)
    everywhere(responder.patch, "runbook.cli.run.build_confirmer", lambda *_, **__: lambda _: put(shelf, 0.1))
    responder.runbook("run", str(responder.plan_path))
    assert all_runs()[0].read_lines()[0]["snapshot_found"] == f"{shelf.url}/{name}"
