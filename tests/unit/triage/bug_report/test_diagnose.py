"""`runbook diagnose`: what is in the archive whatever the hosts do, what it never takes, and where it is put."""

import io
import json
import os
import shutil
import stat
import sys
import tarfile
import threading
import time
import traceback
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import zstandard

from runbook.base import redaction
from runbook.base.errors import UsageError
from runbook.plan.plan import Worker
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.triage.bug_report import ask_hosts, collect, questions, scripts
from runbook.triage.bug_report.archive import Archive
from runbook.triage.bug_report.manifest import ArchiveContents
from tests.support.driver.fake import FakeDriver
from tests.support.fake.sessions import plan
from tests.support.golden import golden
from tests.support.waits import set_waits

pytestmark = pytest.mark.slow
LISTED = {
    *("host", "time", "restore", "disk", "listeners", "versions", "kubelet", "kubelet-log", "processes", "manifests"),
    *("encryption", "certificates", "containers", "pods", "etcd-log", "apiserver-log", "etcd-status", "etcd-health"),
    *("etcd-members", "etcd-alarms", "kubernetes"),
}
PEM = "-----BEGIN PRIVATE KEY-----\nMIIEtheprivatepart\n-----END PRIVATE KEY-----"
Answering = Callable[[str, int, Command], Result]


class Hosts:
    """Hosts that answer as they are told to; ``answer`` is given the host, how many it was asked, and the command."""

    def __init__(self, answer: Answering) -> None:
        self.answer, self.asked = answer, dict.fromkeys(("m1", "m2", "m3"), 0)
        self.closed = False

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        if any(frame.f_code is collect._collect_facts.__code__ for frame, _ in traceback.walk_stack(sys._getframe())):
            return {name: (Result(127, err="not found"),) * len(commands) for name, commands in asks.items()}
        assert len(asks) == 1, "each host is asked by itself"
        return {name: tuple(self._one(name, c) for c in commands) for name, commands in asks.items()}

    def _one(self, name: str, command: Command) -> Result:
        assert not command.changes
        assert not command.skips_wrapper
        self.asked[name] += 1
        return self.answer(name, self.asked[name], command)

    def close(self) -> None:
        self.closed = True


def well(name: str, number: int, command: Command) -> Result:
    return Result(0, f"\n$ something\nthe answer {number} of {name}\n", seconds=0.25)


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    made = FakeDriver(tmp_path, monkeypatch)
    monkeypatch.chdir(tmp_path)
    answering(made, well)
    return made


def answering(responder: FakeDriver, answer: Answering) -> Hosts:
    hosts = Hosts(answer)
    responder.patch.setattr(
        "runbook.triage.bug_report.collect.host_connector", lambda plan, claim: lambda inputs: hosts
    )
    return hosts


def unpacked(path: Path) -> dict[str, str]:
    with path.open("rb") as file, zstandard.ZstdDecompressor().stream_reader(file) as stream:
        data = io.BytesIO(stream.read())
    with tarfile.open(fileobj=data) as tar:
        assert all(m.isfile() and m.mode == 0o600 and m.uid == 0 and m.uname == "" for m in tar.getmembers())
        return {m.name: tar.extractfile(m).read().decode() for m in tar.getmembers()}  # type: ignore[union-attr]


def diagnosed(responder: FakeDriver, *words: str) -> tuple[dict[str, str], dict[str, Any], str]:
    """The files, the manifest, and what was printed."""
    typed = responder.runbook("diagnose", *words, "-o", str(responder.home / "x.tar.zst"))
    files = {name.removeprefix("x/"): text for name, text in unpacked(responder.home / "x.tar.zst").items()}
    return files, json.loads(files["MANIFEST.json"]), typed.stdout


def left_over(responder: FakeDriver) -> list[str]:
    return [p.name for p in responder.home.iterdir() if "diagnose" in p.name or p.suffix in (".part", ".zst")]


# What is in it.


def summary(out: str) -> str:
    """The line about the archive, after its name and size."""
    return out.partition("iB, ")[2].splitlines()[0]


def counts(out: str) -> list[str]:
    """The numbers of files, of hosts that answered, and of all hosts."""
    return [word for word in summary(out).split() if word.isdecimal()][:3]


def test_the_archive_has_all_files_under_stable_names(responder: FakeDriver) -> None:
    files, manifest, out = diagnosed(responder, str(responder.plan_path))
    hosts = {f"hosts/{host}/{topic}.txt" for host in ("m1", "m2", "m3") for topic in LISTED}
    assert set(files) == {*hosts, "plan.yaml", "facts.json", "MANIFEST.json", "README.txt"}
    lines = files["hosts/m2/etcd-members.txt"].splitlines()
    assert lines[0] == "# command:    etcdctl member list -w table"
    assert lines[1] == "# exit code:  0"
    assert lines[2] == "# host:       m2 (10.0.1.11)"
    assert "the answer" in lines[-1]
    assert {e["file"] for e in manifest["files"]} == set(files) - {"MANIFEST.json", "README.txt"}
    for entry in manifest["files"]:
        assert entry["bytes"] == len(files[entry["file"]].encode()), entry
    assert manifest["cluster"]["topology"] == "HA, 3 members"
    assert manifest["cluster"]["bumpRevision"] == 1_000_000_000
    assert counts(out) == ["65", "3", "3"]
    assert "Missing:       nothing" in out


def test_triage_reads_its_facts_and_knows_of_a_silent_host(responder: FakeDriver) -> None:
    answering(responder, lambda name, *more: Result(None, err="no route") if name == "m2" else well(name, *more))
    (responder.home / "facts.json").write_text(diagnosed(responder, str(responder.plan_path))[0]["facts.json"])
    report = json.loads(responder.runbook("triage", "--facts", "facts.json", "--output", "json").stdout)
    assert ("host-silent", "m2") in [(one["id"], one["host"]) for one in report["problems"]]
    assert report["recommended"] not in ("nothing", "survivor", "snapshot")


@pytest.mark.parametrize("option", ["--host", "--jump"])
def test_a_plan_has_its_own_hosts_and_login(responder: FakeDriver, option: str) -> None:
    responder.runbook("diagnose", str(responder.plan_path), option, "cp1.invalid", code=2)


def test_the_archive_is_private_and_gets_a_default_name(responder: FakeDriver) -> None:
    old = os.umask(0)
    try:
        typed = responder.runbook("diagnose", str(responder.plan_path))
    finally:
        os.umask(old)
    (made,) = responder.home.glob("*.tar.zst")
    assert stat.S_IMODE(made.stat().st_mode) == 0o600
    assert made.name.startswith("fake-diagnose-2")
    assert typed.stdout.startswith(f"{made.name}: ")
    assert all(name.startswith(f"{made.name.removesuffix('.tar.zst')}/") for name in unpacked(made))
    next_ = f"tar --zstd -xOf {made.name} {made.name.removesuffix('.tar.zst')}/README.txt"
    assert typed.stdout.splitlines()[-1] == f"  {next_}"
    assert left_over(responder) == [made.name]


def test_a_run_brings_its_journal_and_report(responder: FakeDriver) -> None:
    run = responder.restore()
    files, manifest, out = diagnosed(responder, run.id)
    assert files["run/journal.jsonl"].encode() == run.journal_path.read_bytes(), "nothing in it was to be masked"
    assert files["run/plan.yaml"].encode() == run.plan_path.read_bytes()
    assert files["run/report.md"] == responder.runbook("report", run.id).stdout.removesuffix("\n")
    assert run.id in files["run/status.txt"]
    assert "run/debug.log" in files
    assert manifest["run"] == run.id
    assert run.id in summary(out)
    assert (
        run.id
        in questions.list_topics(Target(responder.plan, RunInputs(run.id), responder.plan.nodes[0]))[
            2
        ].command.unmasked_argv()
    )


@pytest.mark.parametrize("how", ["nothing", "prefix", "plan"])
def test_the_run_is_selected_by_default_by_a_prefix_or_by_its_plan(responder: FakeDriver, how: str) -> None:
    run = responder.restore()
    words = {"nothing": [], "prefix": [run.id[:20]], "plan": [str(responder.plan_path)]}[how]
    files, manifest, _ = diagnosed(responder, *words)
    assert manifest["run"] == run.id
    assert ("plan.yaml" in files) == (how == "plan")


def test_a_closed_run_of_the_plan_stays_out(responder: FakeDriver) -> None:
    run = responder.restore()
    responder.runbook("finish", run.id, "--yes")
    assert diagnosed(responder, str(responder.plan_path))[1]["run"] == ""


def test_an_unfinished_run_is_selected_before_a_complete_one(responder: FakeDriver) -> None:
    responder.restore()
    halted = responder.restore(code=4)
    assert diagnosed(responder)[1]["run"] == halted.id


def test_a_worker_is_not_asked_about_the_control_plane() -> None:
    node = plan(1).nodes[0]
    worker = Worker("w 1/..", node.ssh, node.paths)
    names = {t.name for t in questions.list_topics(Target(replace(plan(1), workers=(worker,)), RunInputs(), worker))}
    assert names == {t for t in LISTED if t not in ("manifests", "encryption", "certificates", "apiserver-log")
                     and not t.startswith("etcd-") and t != "kubernetes"}  # fmt: skip
    assert {t.name for t in questions.list_topics(Target(plan(1), RunInputs(), node))} == LISTED


# Hosts that are half dead.


def test_hosts_that_do_not_answer_are_named(responder: FakeDriver) -> None:
    def half(name: str, number: int, command: Command) -> Result:
        silent = name == "m2" or (name == "m3" and number > 4)
        return Result(None, err="no route") if silent else well(name, number, command)

    hosts = answering(responder, half)
    files, manifest, out = diagnosed(responder, str(responder.plan_path))
    assert [name for name in files if "/m2/" in name] == ["hosts/m2/no-answer.txt"]
    assert "no route" in files["hosts/m2/no-answer.txt"]
    assert "Missing:       m2: no route\n" in out
    assert counts(out)[0] != "65"
    assert counts(out)[1:] == ["2", "3"]
    assert {t for t in LISTED if f"hosts/m1/{t}.txt" in files} == LISTED
    assert len([name for name in files if "/m3/" in name]) == 4
    assert manifest["hosts"]["m2"] == {"answered": False, "why": "no route"}
    assert manifest["hosts"]["m3"]["answered"] is True
    lost = [e for e in manifest["files"] if e["host"] == "m3" and e["why"]]
    assert len(lost) == len(LISTED) - 4
    assert all("no route" in e["why"] and e["bytes"] == 0 for e in lost)
    assert "m2: no route" in files["README.txt"]
    golden(next(line for line in files["README.txt"].splitlines() if "/m3/apiserver-log" in line and "MISSING" in line))
    assert hosts.asked["m2"] <= 2, "a host that does not answer is not asked everything"
    assert hosts.closed


def test_one_question_that_hangs_costs_no_other(responder: FakeDriver) -> None:
    """What stood behind it in the same round trip is asked anew."""

    def hangs(name: str, number: int, command: Command) -> Result:
        hung = name == "m1" and scripts.DISK in command.unmasked_argv()[2]
        return Result(None, err="no answer for 17 s") if hung else well(name, number, command)

    answering(responder, hangs)
    _, manifest, out = diagnosed(responder, str(responder.plan_path))
    assert [e["file"] for e in manifest["files"] if e["why"]] == ["hosts/m1/disk.txt"]
    assert "Missing:       hosts/m1/disk.txt: no answer for 17 s\n" in out


def await_askers(but: str = "") -> None:
    for thread in threading.enumerate():
        if thread.name.startswith("ask-") and thread.name != but:
            thread.join()


def test_a_host_that_never_comes_back_is_not_waited_for(responder: FakeDriver) -> None:
    """The whole has its time, whatever a host does; what was answered before counts."""
    free, only_m3_is_left = threading.Event(), threading.Event()

    def stuck(name: str, number: int, command: Command) -> Result:
        if name == "m3" and number > 6:
            await_askers(but="ask-m3")
            only_m3_is_left.set()
            free.wait()
        return well(name, number, command)

    answering(responder, stuck)
    set_waits(responder.patch, diagnosis=1.0)
    responder.patch.setattr(ask_hosts, "time", SimpleNamespace(monotonic=lambda: 2.0 * only_m3_is_left.is_set()))
    try:
        files, manifest, out = diagnosed(responder, str(responder.plan_path))
    finally:
        free.set()
    assert "hosts/m3/host.txt" in files
    assert manifest["hosts"]["m3"]["answered"] is True
    golden(manifest["hosts"]["m3"]["why"])
    assert {t for t in LISTED if f"hosts/m1/{t}.txt" in files} == LISTED
    assert manifest["hosts"]["m3"]["why"] in out


def test_answers_that_arrived_in_time_are_kept_even_if_processing_them_is_slow(responder: FakeDriver) -> None:
    set_waits(responder.patch, diagnosis=3600.0)
    slow, skipped = redaction.masked, []
    responder.patch.setattr(ask_hosts, "time", SimpleNamespace(monotonic=lambda: time.monotonic() + sum(skipped)))

    def masked(text: str) -> Any:
        await_askers()
        skipped.append(3600.0)  # all answers are there, and the time is over
        return slow(text)

    responder.patch.setattr(collect, "masked", masked)
    assert diagnosed(responder, str(responder.plan_path))[2].count("\nMissing:       nothing\n") == 1


def test_a_host_without_sudo_is_a_host_that_did_not_answer(responder: FakeDriver) -> None:
    def no_sudo(name: str, number: int, command: Command) -> Result:
        return Result(1, err="sudo refused, nothing was run") if name == "m1" else well(name, number, command)

    answering(responder, no_sudo)
    files, manifest, _ = diagnosed(responder, str(responder.plan_path))
    assert files["hosts/m1/no-answer.txt"] == "sudo refused, nothing was run\n"
    assert manifest["hosts"]["m1"]["answered"] is False


def nobody(name: str, number: int, command: Command) -> Result:
    return Result(None, err="no route")


def test_no_archive_is_written_if_no_host_answers_and_there_is_no_run(responder: FakeDriver) -> None:
    answering(responder, nobody)
    typed = responder.runbook("diagnose", str(responder.plan_path), code=3)
    assert "no-host-answers" in typed.stderr
    assert "m2: no route" in typed.stderr
    assert left_over(responder) == []


def test_the_archive_of_a_run_is_written_even_if_no_host_answers(responder: FakeDriver) -> None:
    run = responder.restore()
    answering(responder, nobody)
    files, manifest, out = diagnosed(responder, run.id)
    assert "0 of 3 hosts" in out
    assert files["run/journal.jsonl"]
    assert not any(host["answered"] for host in manifest["hosts"].values())


def test_a_lab_that_is_down_is_treated_like_unreachable_hosts(responder: FakeDriver) -> None:
    run = responder.restore()

    def down(*_: object) -> None:
        raise UsageError("a lab that is not up", reference="internal-error")

    responder.patch.setattr("runbook.triage.bug_report.collect.host_connector", down)
    files, _, out = diagnosed(responder, run.id)
    assert "a lab that is not up" in out
    assert files["run/report.md"]
    responder.runbook("finish", run.id, "--yes")
    assert "a lab that is not up" in responder.runbook("diagnose", str(responder.plan_path), code=2).stderr


@pytest.mark.parametrize("what", ["journal", "plan", "gone"])
def test_a_damaged_run_can_still_be_diagnosed(responder: FakeDriver, what: str) -> None:
    run = responder.restore()
    if what == "journal":
        text = run.journal_path.read_text()
        run.journal_path.write_text(text.replace('"event":"engine"', '"event":"engima"', 1))
    elif what == "plan":
        run.plan_path.write_text(run.plan_path.read_text() + "# edited\n")
    else:
        run.plan_path.unlink()
    files, manifest, out = diagnosed(responder, run.id)
    assert files["run/journal.jsonl"].encode() == run.journal_path.read_bytes()
    assert manifest["doubts"]
    assert manifest["doubts"][0].splitlines()[0][:40] in out
    assert ("hosts/m1/host.txt" in files) == (what != "gone")
    assert ("run/report.md" in files) == (what != "journal")


# Secrets.


def test_what_hosts_and_files_hold_is_masked_and_counted(responder: FakeDriver) -> None:
    responder.plan_path.write_text(
        responder.plan_path.read_text()
        + "  verify: {checks: [{name: a, on: local, run: curl -u me:hunter22 https://x}]}\n"
    )
    run = responder.restore()
    with (run.path / "debug.log").open("a") as log:
        log.write('{"event": "x", "password": "hunter22"}\n')

    def telling(name: str, number: int, command: Command) -> Result:
        told = f"{PEM}\ntoken: hunter22\n[cut: only the last 9 bytes are kept]\n    hunter22\n  foo: x\nwhole\n"
        return Result(0, f"\n$ something\n{told}", err=f"Bearer hunter22 {name}")

    answering(responder, telling)
    files, manifest, out = diagnosed(responder, str(responder.plan_path))
    everything = "\n".join(files.values()) + out
    assert "hunter22" not in everything
    assert "theprivatepart" not in everything
    assert "whole" in files["hosts/m1/host.txt"]
    assert "foo: x" not in files["hosts/m1/host.txt"], "of what is indented nobody knows what it belonged to"
    entry = next(e for e in manifest["files"] if e["file"] == "hosts/m1/host.txt")
    assert entry["masked"] == {"private key": 1, "named value": 1, "bearer-or-basic": 1}
    assert entry["cut"] is True
    assert manifest["masked"]["private key"] == 3 * len(LISTED)
    assert manifest["masked"]["named value"] == 3 * len(LISTED) + 1
    assert "hosts/m1/host.txt: 1 bearer-or-basic, 1 named value, 1 private key" in files["README.txt"]
    assert f"{3 * len(LISTED)} private key" in out


def test_the_json_output_names_the_archive_and_the_missing_hosts(responder: FakeDriver) -> None:
    answering(responder, lambda name, n, c: nobody(name, n, c) if name == "m3" else well(name, n, c))
    typed = responder.runbook("diagnose", str(responder.plan_path), "-o", "a b.tar.zst", "--output", "json")
    document = json.loads(typed.stdout)
    assert document["archive"] == "a b.tar.zst"
    assert document["bytes"] == (responder.home / "a b.tar.zst").stat().st_size
    assert document["hosts"]["m3"] == {"answered": False, "why": "no route"}
    assert document["missing"] == ["m3: no route"]
    assert document["next"] == ["tar --zstd -xOf 'a b.tar.zst' 'a b/README.txt'"]
    assert document["exit_code"] == 0


# Where it is put.


def test_no_file_loses_its_place(responder: FakeDriver, tmp_path: Path) -> None:
    hosts = answering(responder, well)
    there = tmp_path / "there"
    there.write_text("mine")
    typed = responder.runbook("diagnose", str(responder.plan_path), "-o", str(there), code=2)
    assert str(there) in typed.stderr
    golden(typed.stderr)
    assert there.read_text() == "mine"
    link = tmp_path / "link"
    link.symlink_to("nowhere")
    responder.runbook("diagnose", str(responder.plan_path), "-o", str(link), code=2)
    assert sum(hosts.asked.values()) == 0, "it is refused before anybody is asked"


def test_a_file_that_appears_during_the_collection_is_not_overwritten(responder: FakeDriver, tmp_path: Path) -> None:
    def meanwhile(name: str, number: int, command: Command) -> Result:
        (tmp_path / "late.tar.zst").write_text("mine")
        return well(name, number, command)

    answering(responder, meanwhile)
    responder.runbook("diagnose", str(responder.plan_path), "-o", "late.tar.zst", code=2)
    assert (tmp_path / "late.tar.zst").read_text() == "mine"
    assert left_over(responder) == ["late.tar.zst"]


def test_a_place_that_cannot_be_written_is_told_first(responder: FakeDriver) -> None:
    hosts = answering(responder, well)
    typed = responder.runbook("diagnose", str(responder.plan_path), "-o", "/nowhere/at/all/x.tar.zst", code=2)
    assert "No such file or directory" in typed.stderr
    golden(typed.stderr)
    assert sum(hosts.asked.values()) == 0


def test_the_archive_is_renamed_into_place_if_hard_links_fail(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def no_links(*_: object) -> None:
        raise PermissionError(1, "Operation not permitted")

    monkeypatch.setattr(os, "link", no_links)
    with Archive(tmp_path / "a.tar.zst", "a") as archive:
        archive.add("x", "text")
        archive.finish()
    assert unpacked(tmp_path / "a.tar.zst") == {"a/x": "text"}
    assert os.listdir(tmp_path) == ["a.tar.zst"]


@pytest.mark.parametrize(
    ("file", "inside"), [("a.tar.zst", "a"), ("a", "a"), (".tar.zst", "diagnose"), ("a b.zst", "a b"), ("..a", "..a")]
)
def test_names_inside_are_relative_whatever_the_file_is_called(responder: FakeDriver, file: str, inside: str) -> None:
    responder.runbook("diagnose", str(responder.plan_path), "-o", file)
    assert {name.partition("/")[0] for name in unpacked(responder.home / file)} == {inside}


def test_a_full_disk_leaves_nothing_behind(responder: FakeDriver) -> None:
    run = responder.restore()

    def full(*_: object, **__: object) -> None:
        raise OSError(28, "No space left on device")

    responder.patch.setattr(tarfile.TarFile, "addfile", full)
    typed = responder.runbook("diagnose", run.id, code=1)
    assert "No space left on device" in typed.stderr
    golden(typed.stderr.partition(".tar.zst: ")[2])
    assert left_over(responder) == []


def test_an_interruption_leaves_nothing_behind(responder: FakeDriver) -> None:
    def interrupted(name: str, number: int, command: Command) -> Result:
        raise KeyboardInterrupt

    hosts = answering(responder, interrupted)
    typed = responder.runbook("diagnose", str(responder.plan_path), code=130)
    golden(typed.stderr)
    assert left_over(responder) == []
    assert hosts.closed


# What is typed wrong.


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (["nosuch.yaml"], "nosuch.yaml:1:1: "),
        (["nosuch"], "no-run-known"),
        ([""], "RUN "),
        ([], "no-run-known"),
        (["broken.yml"], "broken.yml:1:"),
    ],
)
def test_what_is_typed_wrong_is_told(responder: FakeDriver, words: list[str], says: str) -> None:
    (responder.home / "broken.yml").write_text("kind: EtcdRestore\n")
    typed = responder.runbook("diagnose", *words, code=2)
    assert says in typed.stderr
    golden(typed.stderr.splitlines()[0])
    assert left_over(responder) == []


def test_an_unknown_run_among_known_ones_lists_them(responder: FakeDriver) -> None:
    run = responder.restore()
    typed = responder.runbook("diagnose", "nosuch", code=2)
    assert typed.next == [f"runbook diagnose {run.id}"]


def test_a_plan_file_needs_no_extension(responder: FakeDriver) -> None:
    shutil.copy(responder.plan_path, responder.home / "plan")
    assert diagnosed(responder, "plan")[1]["hosts"]["m1"]["answered"]


# What costs time.


def test_the_timeouts_of_a_batch_of_questions_stay_within_the_limit() -> None:
    topics = questions.list_topics(Target(plan(3), RunInputs(), plan(3).nodes[0]))
    while topics:
        batch = ask_hosts._next_batch(topics)
        assert len(batch) == 1 or sum(t.command.timeout for t in batch) <= ask_hosts.BATCH_SECONDS
        assert all(t.command.timeout <= 14 for t in batch)
        topics = topics[len(batch) :]


def test_a_silent_host_is_told_with_its_name_once() -> None:
    contents = ArchiveContents("x", "y", "", hosts={"m1": "no route", "m2": "no answer"})
    assert contents.list_missing() == ["m1: no route", "m2: no answer"]
