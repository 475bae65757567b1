"""The journal: a torn last line is dropped, other damage is named, and nothing begins before its line is durable."""

import json
import os
import stat
from collections.abc import Callable
from datetime import UTC, datetime, timedelta, tzinfo
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from runbook.base.errors import Halted
from runbook.base.redaction import Secret
from runbook.engine.runs import journal, signing
from runbook.engine.runs.journal import FIRST_PREV, Journal, JournalDamaged, line_sha256, read
from runbook.engine.runs.journal_schema import CHECKED_EVENTS
from runbook.operate.replay import replay
from runbook.plan.step import Command, format_for_journal
from tests.support.examples import examples
from tests.support.fake.sessions import PROCEDURE, RUN_INPUTS, plan
from tests.support.golden_errors import raises_golden
from tests.support.journal_chain import append_chained, make_key

NAMES = st.text(st.characters(codec="utf-8", exclude_characters="\x00"), max_size=12)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**60), 2**60) | st.text(st.characters(codec="utf-8"), max_size=20),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(NAMES, inner, max_size=3),
    max_leaves=6,
)
EVENT = st.tuples(
    st.text(st.characters(codec="utf-8"), min_size=1, max_size=10).filter(lambda name: name not in CHECKED_EVENTS),
    st.dictionaries(NAMES.map(lambda name: "x" + name), VALUES, max_size=3),
    st.sampled_from(["", "StopEtcd"]),
    st.sampled_from(["", "m1"]),
)


def write(path: Path, events: list[tuple[str, dict[str, Any], str, str]]) -> list[journal.Line]:
    book = Journal(path)
    for event, more, step, host in events:
        book.append(event, more, step=step, host=host)
    book.close()
    return book.lines


def test_time_never_goes_back(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Durations are differences of the lines' times: also where this machine's clock is set in an outage."""
    ahead = timedelta()

    class Clock(datetime):
        @classmethod
        def now(cls, tz: tzinfo | None = None) -> datetime:  # type: ignore[override]
            return datetime.now(tz) + ahead

    monkeypatch.setattr(journal, "datetime", Clock)
    path = tmp_path / "journal.jsonl"
    book = Journal(path)
    book.append("run", {"run": "r-1"})
    ahead = timedelta(hours=-1)
    book.append("state", {"from": "planned", "to": "preparing"})
    book.close()
    book = Journal(path)
    book.append("begin", step="S", host="m1")
    book.close()
    times = [datetime.fromisoformat(line["at"]) for line in book.lines]
    assert times == sorted(times)
    assert times[-1] - times[0] < timedelta(minutes=10)
    ahead = timedelta(days=-400)
    book = Journal(path)
    book.append("begin", step="S", host="m1")
    book.close()
    assert datetime.fromisoformat(book.lines[-1]["at"]) < datetime.now(UTC) - timedelta(days=399)


def three(path: Path) -> list[bytes]:
    """A journal of three lines, without their newlines."""
    write(
        path,
        [
            ("run", {"run": "r-1"}, "", ""),
            ("state", {"from": "planned", "to": "preparing"}, "", ""),
            ("begin", {}, "S", "m1"),
        ],
    )
    return path.read_bytes().splitlines()


@given(st.lists(EVENT, max_size=6))
@settings(max_examples=examples(60), suppress_health_check=[HealthCheck.function_scoped_fixture], deadline=None)
def test_what_was_written_is_read_again(tmp_path: Path, events: list[tuple[str, dict[str, Any], str, str]]) -> None:
    path = tmp_path / "journal.jsonl"
    path.unlink(missing_ok=True)
    lines = write(path, events)
    again, size = read(path)
    assert again == lines
    assert size == path.stat().st_size
    assert [line["event"] for line in again] == [event for event, *_ in events]
    assert [line["seq"] for line in again] == list(range(1, len(events) + 1))
    for line, (_, more, step, host) in zip(again, events, strict=True):
        assert fields(line) == more | ({"step": step} if step else {}) | ({"host": host} if host else {})


def test_each_line_holds_the_sum_of_the_one_before(tmp_path: Path) -> None:
    raw = three(tmp_path / "j")
    assert [json.loads(line)["prev"] for line in raw] == [FIRST_PREV, line_sha256(raw[0]), line_sha256(raw[1])]
    for line in map(json.loads, raw):
        assert {"seq", "at", "epoch", "event", "prev"} <= line.keys()
        assert line["at"].endswith("Z")


@pytest.mark.slow
def test_a_torn_last_line_is_dropped_at_every_byte(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    raw = three(path)
    whole = path.read_bytes()
    kept = len(raw[0]) + len(raw[1]) + 2
    for end in range(kept, len(whole)):
        path.write_bytes(whole[:end])
        lines, size = read(path)
        assert ([line["seq"] for line in lines], size) == ([1, 2], kept), end
        book = Journal(path)
        book.append("state", {"from": "preparing", "to": "halted"})
        book.close()
        again, _ = read(path)
        assert [line["event"] for line in again] == ["run", "state", "state"], end
        assert again[2]["prev"] == line_sha256(raw[1])


def test_a_last_block_of_zeros_is_a_torn_line(tmp_path: Path) -> None:
    """What a file system leaves that had grown the file before it wrote the block."""
    path = tmp_path / "journal.jsonl"
    raw = three(path)
    path.write_bytes(raw[0] + b"\n" + b"\0" * 300)
    assert len(read(path)[0]) == 1
    path.write_bytes(raw[0] + b"\n" + b"\0" * 300 + b"\n")
    assert len(read(path)[0]) == 1


DAMAGE: list[tuple[str, Callable[[list[bytes]], list[bytes]], int]] = [
    ("removed first", lambda r: r[1:], 1),
    ("removed", lambda r: [r[0], r[2]], 2),
    ("swapped", lambda r: [r[1], r[0], r[2]], 1),
    ("duplicated", lambda r: [r[0], r[0], r[1], r[2]], 2),
    ("duplicated last", lambda r: [*r, r[2]], 4),
    ("inserted", lambda r: [r[0], b'{"seq":2,"event":"x"}', r[1], r[2]], 2),
    ("an empty line", lambda r: [r[0], b"", r[1], r[2]], 2),
    ("not an object", lambda r: [r[0], b"[1]", r[1], r[2]], 2),
    ("not UTF-8", lambda r: [r[0], b'{"a":"\xff"}', r[1], r[2]], 2),
    ("cut in the middle", lambda r: [r[0], r[1][:20], r[2]], 2),
    ("another beginning", lambda r: [r[0].replace(b"r-1", b"r-2"), r[1], r[2]], 1),
    ("another last line", lambda r: [r[0], r[1], r[2].replace(b'"m1"', b'"m2"')], 3),
    ("no sum", lambda r: [r[0], r[1], r[2].partition(b',"sum":')[0] + b"}"], 3),
    ("no signature", lambda r: [r[0], r[1], r[2].partition(b',"sig":')[0] + b"}"], 3),
    ("a last line that is no JSON", lambda r: [r[0], r[1], r[2][:-9]], 3),
    ("100,000 brackets", lambda r: [r[0], r[1], b"[" * 100_000], 3),
    ("a number of 5,000 digits", lambda r: [r[0], r[1], b'{"seq":' + b"9" * 5000 + b"}"], 3),
]


@pytest.mark.parametrize(("what", "damage", "number"), DAMAGE, ids=[d[0] for d in DAMAGE])
def test_any_other_damage_is_named(
    tmp_path: Path, what: str, damage: Callable[[list[bytes]], list[bytes]], number: int
) -> None:
    path = tmp_path / "journal.jsonl"
    raw = three(path)
    path.write_bytes(b"".join(line + b"\n" for line in damage(raw)))
    before = path.read_bytes()
    for attempt in (read, Journal):
        with pytest.raises(JournalDamaged) as caught:
            attempt(path)
        assert caught.value.code == 4
        assert f"{path}:{number}: " in str(caught.value)
        assert caught.value.facts
        assert caught.value.meaning
        assert "runbook adopt" in caught.value.next[0]
    assert path.read_bytes() == before, "a damaged journal is evidence: it stays as it is"


def write_chain(path: Path, *lines: dict[str, Any]) -> None:
    """A journal of these lines, whose chain is whole whatever they hold."""
    path.write_bytes(append_chained(make_key(), *lines))


STEP = {"event": "step", "step": "StopEtcd", "from": "PENDING", "to": "ACTING", "trigger": "proceed", "saw": {}}
STATE = {"event": "state", "from": "outage", "to": "halted", "why": ""}
WRONG: list[tuple[dict[str, Any], str]] = [
    ({**STEP, "to": ...}, "step lacks the fields to"),
    ({**STEP, "to": "GONE"}, "field to: 'GONE'"),
    ({**STEP, "saw": "yes"}, "field saw: 'yes'"),
    ({**STEP, "trigger": ...}, "step lacks the fields trigger"),
    ({**STEP, "epoch": "one"}, "field epoch: 'one'"),
    ({**STEP, "epoch": True}, "field epoch: True"),
    ({**STEP, "epoch": 0}, "epoch is 0, lower than"),
    ({**STEP, "at": "yesterday"}, "field at: 'yesterday'"),
    ({**STEP, "at": "2026-04-09T14:00:00"}, "field at: '2026-04-09T14:00:00'"),
    ({**STEP, "event": ...}, "lacks the fields event"),
    ({**STEP, "event": ["step"]}, "field event: "),
    ({**STATE, "to": ...}, "state lacks the fields to"),
    ({**STATE, "to": "nowhere"}, "field to: 'nowhere'"),
    ({**STATE, "from": ...}, "state lacks the fields from"),
    ({"event": "begin", "step": "S", "host": ["m1"]}, "field host: "),
    ({"event": "end", "step": "S", "host": "m1", "code": "0"}, "field code: '0'"),
    ({"event": "absent"}, "absent lacks the fields hosts"),
    ({"event": "absent", "hosts": "m1"}, "field hosts: 'm1'"),
    ({"event": "present"}, "present lacks the fields host"),
    ({"event": "settings"}, "settings lacks the fields base"),
    ({"event": "adopted", "owner": 5}, "field owner: 5"),
]


@pytest.mark.parametrize("line", [pytest.param(line, id=name) for line, name in WRONG])
def test_a_line_that_cannot_be_read_as_what_it_says_is_damage(tmp_path: Path, line: dict[str, Any]) -> None:
    """Its chain may be whole: nobody who replays it may stumble over it."""
    path = tmp_path / "journal.jsonl"
    write_chain(path, {"event": "run", "run": "r-1"}, line)
    with raises_golden(JournalDamaged, match=":2: "):
        read(path)


def test_lines_as_the_program_writes_them_are_no_damage(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    finding = {"event": "finding", "check": "Swap", "severity": "warns", "saw": "swap is on", "do": "", "host": "m1"}
    later = {**STATE, "epoch": 2}
    unknown = {"event": "new", "host": ["m1"], "to": 7, "epoch": 2}
    write_chain(path, {"event": "run", "run": "r-1"}, STEP, STATE, finding, later, unknown)
    assert len(read(path)[0]) == 6


@pytest.mark.slow
def test_a_flipped_byte_anywhere_is_found(tmp_path: Path) -> None:
    """Only the signature's own bytes are left to whoever checks signatures, and without its end a last line is torn."""
    path = tmp_path / "journal.jsonl"
    three(path)
    whole = path.read_bytes()
    for at in range(len(whole) - 1):
        for flip in (0x01, 0x80):
            path.write_bytes(whole[:at] + bytes([whole[at] ^ flip]) + whole[at + 1 :])
            with pytest.raises(JournalDamaged):
                Journal(path)


def test_a_line_signed_with_another_key_is_damage(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    three(path)
    path.write_bytes(
        append_chained(make_key(2), {"event": "begin", "step": "S", "host": "m1"}, after=path.read_bytes())
    )
    with raises_golden(JournalDamaged, match=":4: "):
        Journal(path)


def test_only_an_adoption_may_introduce_another_signing_key(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    three(path)
    (tmp_path / "engine.key").unlink()
    book = Journal(path)
    with pytest.raises(Halted, match=r"engine\.key: ") as caught:
        book.append("engine", {"owner": "b"})
    assert (caught.value.code, caught.value.next[0].startswith("runbook adopt")) == (4, True)
    book.create_key()
    with pytest.raises(Halted):
        book.append("engine", {"owner": "b"})
    assert book.append("adopted", {"owner": "b"})["public_key"] == book.public_key
    book.append("engine", {"owner": "b"})
    book.close()
    lines, _, fault = journal.scan(path.read_bytes(), signatures=True)
    assert (len(lines), fault) == (5, None)


def test_only_the_owner_may_read_the_signing_key(tmp_path: Path) -> None:
    three(tmp_path / "journal.jsonl")
    assert stat.S_IMODE((tmp_path / "engine.key").stat().st_mode) == 0o600


def test_any_field_of_any_event_is_signed(tmp_path: Path) -> None:
    """Also those that only a later version knows."""
    path = tmp_path / "journal.jsonl"
    book = Journal(path)
    for event in ("run", "step", "begin", "end", "later", "another"):
        fields_ = {"from": "PENDING", "to": "DONE", "trigger": "proceed", "generation": 2} if event == "step" else {}
        book.append(event, {"run": "r", "generation": 2, **fields_}, step="StopEtcd", host="m1")
    book.close()
    assert [line["generation"] for line in Journal(path).lines] == [2] * 6
    path.write_bytes(path.read_bytes().replace(b'"generation":2', b'"generation":1'))
    with pytest.raises(JournalDamaged, match=":1: "):
        read(path)


@pytest.mark.parametrize("make", [os.mkfifo, lambda path: path.symlink_to("/dev/zero"), Path.mkdir])
def test_what_is_no_file_is_named_and_not_waited_for(tmp_path: Path, make: Callable[[Path], None]) -> None:
    make(tmp_path / "journal.jsonl")
    with raises_golden(JournalDamaged, match=r"journal\.jsonl"):
        read(tmp_path / "journal.jsonl")


def test_a_journal_that_is_not_there_is_damage_too(tmp_path: Path) -> None:
    with pytest.raises(JournalDamaged, match="No such file"):
        read(tmp_path / "nothing")


# Durability.


def test_a_line_is_synced_before_append_returns(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "journal.jsonl"
    book = Journal(path)
    synced: list[bytes] = []
    real = os.fsync

    def fsync(fd: int) -> None:
        real(fd)
        synced.append(path.read_bytes())

    monkeypatch.setattr(os, "fsync", fsync)
    line = book.append("begin", {"action": "rm"})
    assert len(synced) == 1
    assert json.loads(synced[0]) == line
    book.close()


def test_a_new_journals_name_is_synced_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    kinds: list[bool] = []
    monkeypatch.setattr(os, "fsync", lambda fd: kinds.append(stat.S_ISDIR(os.fstat(fd).st_mode)))
    Journal(tmp_path / "journal.jsonl").close()
    assert True in kinds


def test_a_full_disk_leaves_the_file_as_it_was(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "journal.jsonl"
    three(path)
    book = Journal(path)
    before, lines = path.read_bytes(), len(book.lines)
    real, calls = os.write, iter((True, False))

    def write(fd: int, data: bytes) -> int:
        if next(calls):
            return real(fd, bytes(data[:10]))
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "write", write)
    with pytest.raises(Halted, match="No space left") as caught:
        book.append("begin", {"action": "rm"})
    monkeypatch.undo()
    assert (caught.value.code, path.read_bytes(), len(book.lines)) == (4, before, lines)
    assert caught.value.facts
    assert caught.value.next
    assert book.append("state", {"from": "preparing", "to": "halted"})["seq"] == 4
    book.close()
    assert len(read(path)[0]) == 4


def test_a_failed_sync_does_not_count_as_written(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "journal.jsonl"
    book = Journal(path)
    monkeypatch.setattr(os, "fsync", lambda fd: (_ for _ in ()).throw(OSError(5, "Input/output error")))
    with pytest.raises(Halted, match="Input/output"):
        book.append("begin")
    assert (book.lines, path.read_bytes()) == ([], b"")


def test_only_the_owner_may_read_the_journal(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    old = os.umask(0)
    try:
        Journal(path).close()
    finally:
        os.umask(old)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_the_epoch_is_the_newest_that_was_written(tmp_path: Path) -> None:
    path = tmp_path / "journal.jsonl"
    for wanted in (1, 2, 3):
        book = Journal(path)
        assert book.epoch == wanted - 1
        book.epoch += 1
        book.append("engine")
        book.close()


# What is in it.


def test_a_secret_is_never_written() -> None:
    shown = format_for_journal(Command(("etcdctl", "--password", Secret("hunter2"), "--user", "root")))
    assert "hunter2" not in shown
    assert "•••" in shown


SECRETS = {
    "Authorization: Bearer abcdefghijkl.mnop": "abcdefghijkl",
    "curl: password=hunter2 was refused": "hunter2",
    "https://ops:hunter2@payments.internal/healthz": "hunter2",
    "kubeadm join --token abcdef.0123456789abcdef": "0123456789abcdef",
    "-----BEGIN EC PRIVATE KEY-----\nMHcCAQ\n-----END EC PRIVATE KEY-----": "MHcCAQ",
}


@pytest.mark.parametrize("text", SECRETS)
def test_what_a_host_says_is_kept_without_its_secrets(tmp_path: Path, text: str) -> None:
    """At every depth, in the file and in what the listener hears; and the chain is that of the file."""
    path = tmp_path / "journal.jsonl"
    heard: list[journal.Line] = []
    book = Journal(path)
    book.listener = heard.append
    book.append("end", {"key": "k", "code": 1, "said": f"it said: {text}; and ended"}, step="S", host="m1")
    done = {"from": "ACTING", "to": "FAILED", "trigger": "proceed"}
    book.append("step", {**done, "saw": {"m1": f"no: {text}"}, "list": [[text], (text,)]}, step="S")
    book.append("state", {"from": "outage", "to": "halted", "why": text})
    book.close()
    assert read(path)[0] == book.lines == heard
    assert SECRETS[text] not in path.read_text()
    assert path.read_text().count("•••") >= 5
    assert book.lines[0]["said"].startswith("it said: ")


LEGITIMATE = (
    "m1: 3 members, revision 1000000123, spec.cluster.bumpRevision: 1000000000, cluster id 8e9e05c52164694d",
    "the old data that was at /var/lib/etcd/.prod-eu1-20260409t140000z-3f2a.old/member is gone: put it back there",
    "sh -c <RESTORE> runbook /var/lib/etcd-runbook/r-1 keep etcdutl --initial-cluster-token r-1 --name m1",
    '/var/lib/etcd-runbook.lock names another run: {"run": "other-1", "holder": "eve@laptop", "since": "2026"}',
    'Error from server (NotFound): secrets "known" not found in default/known; sha256 ' + "a1b2" * 16,
    "--cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key --user=",
)


@pytest.mark.parametrize("text", LEGITIMATE)
def test_what_is_no_secret_stays_as_it_is(tmp_path: Path, text: str) -> None:
    book = Journal(tmp_path / "journal.jsonl")
    line = book.append("end", {"code": 1, "said": text, "saw": {"m1": text}, "action": text})
    book.close()
    assert (line["said"], line["saw"], line["action"]) == (text, {"m1": text}, text)


def test_what_the_program_reads_back_stays_as_it_is(tmp_path: Path) -> None:
    """Names and paths that look like a secret: without them the run could not go on."""
    place = "/srv/password=eu1/token: a/plan.yaml"
    names = ["abcdef.0123456789abcdef"]  # a host's name, of the form of kubeadm's tokens
    header = {"plan_file": place, "plan_base": place, "base": place, "nodes": names, "hosts": names, "owner": names[0]}
    book = Journal(tmp_path / "journal.jsonl")
    line = book.append("run", header, host=names[0])
    book.close()
    assert fields(line) == header | {"host": names[0]}


def test_a_script_is_not_written_out() -> None:
    shown = format_for_journal(Command(("sh", "-c", "set -eu\nrm x\n", "runbook", "/a")))
    assert "rm x" not in shown
    assert shown.startswith("sh -c ")
    assert shown.endswith(" runbook /a")


def test_no_step_brings_a_secret_in_the_clear() -> None:
    from runbook.plan.step import Target

    target = Target(plan(), RUN_INPUTS, plan().nodes[0])
    shown = [format_for_journal(a) for s in PROCEDURE.steps if s.on != "workers" for a in s.do(target)]
    assert shown
    assert not [text for text in shown if "password" in text.lower()]


@given(st.lists(EVENT, max_size=4))
@settings(max_examples=examples(30), deadline=None)
def test_unknown_events_are_passed_over(events: list[tuple[str, dict[str, Any], str, str]]) -> None:
    """An older program can read a newer journal."""
    known = {"seq": 1, "at": "2026-04-09T14:00:00Z", "epoch": 1, "prev": FIRST_PREV}
    lines = [{**more, **known, "event": f"new {event}", "step": step} for event, more, step, _ in events]
    lines.insert(len(lines) // 2, {**known, "event": "state", "from": "planned", "to": "preparing", "why": ""})
    assert replay(lines).status == "preparing"


def fields(line: dict[str, object]) -> dict[str, object]:
    """A line without what every line has."""
    common = ("seq", "at", "epoch", "event", signing.PUBLIC_KEY_FIELD, *signing.INTEGRITY_FIELDS)
    return {key: value for key, value in line.items() if key not in common}
