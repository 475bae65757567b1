"""Logs read over hosts: the scripts run in a real shell, on directories of this machine."""

import base64
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.operate.late_rollback.rollback_source import scan_host_log
from runbook.plan.step import Command, Result
from runbook.restore.checks.runner import run_locally
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail
from runbook.snapshots.members import remote_reader
from runbook.snapshots.members.recovery import byte_sources
from runbook.snapshots.members.remote_database import PIECE_SCRIPT
from runbook.snapshots.members.remote_reader import LIST_SCRIPT, Unreadable
from tests.support.golden import golden
from tests.support.local_hosts import LocalHosts
from tests.support.wal import LogFiles, new_cluster_log, put, read


def laid(place: Path, files: Mapping[str, bytes], *, spare: int = 64 << 20) -> str:
    """These files, the last one preallocated as etcd does."""
    place.mkdir(parents=True, exist_ok=True)
    for name, data in files.items():
        (place / name).write_bytes(data)
    with (place / max(files)).open("r+b") as last:
        last.truncate(max(spare, last.seek(0, 2)))
    return str(place)


def big(last: int = 40, size: int = 200_000) -> LogFiles:
    """Several MB in three files."""
    files = new_cluster_log()
    for index in range(2, last + 1):
        if index in (15, 30):
            files.cut(index)
        files.entry(index, 2, put(f"/k/{index}", "s3cret" * (size // 6)))
    return files.state(2, 1, last)


def scanned(hosts: LocalHosts, directory: str, name: str = "m1", **wanted: int) -> Log | str:
    try:
        return scan_host_log(hosts, name, directory, **wanted)
    except Unreadable as error:
        return str(error)


def a_log(found: Log | str) -> Log:
    assert isinstance(found, Log), found
    return found


def test_logs_of_several_hosts_are_read_to_the_end_of_their_records(tmp_path: Path) -> None:
    files = big()
    small = new_cluster_log().entry(2, 2, put("/a"))
    hosts = LocalHosts()
    places = {"m1": laid(tmp_path / "it's m1", files.files), "m2": laid(tmp_path / "m2", small.files)}
    found = {name: scanned(hosts, place, name) for name, place in places.items()}
    assert a_log(found["m1"]) == read(files.files, 1 << 20)
    assert a_log(found["m2"]).last_index == 2
    pieces = [c for c in hosts.asked if c.argv[2] == PIECE_SCRIPT]
    assert len(pieces) < sum(map(len, files.files.values())) / (1 << 20) + 3 * byte_sources.PIECES_PER_ROUND_TRIP, (
        "preallocated zeros stay where they are"
    )


@pytest.mark.slow
def test_a_scan_can_cut_the_log_and_name_the_uncertain_writes(tmp_path: Path) -> None:
    place = laid(tmp_path, big().files)
    log = a_log(scanned(LocalHosts(), place, last_index=20, committed_index=30))
    assert (log.cut.index, log.end.index, log.uncertain.entries) == (20, 40, 10)
    assert [w.key for w in log.uncertain.writes] == [f"/k/{index}" for index in range(31, 41)]
    refused = scanned(LocalHosts(), place, last_index=50)
    assert isinstance(refused, str)
    assert "50" in refused


def test_a_log_whose_size_is_a_multiple_of_the_piece_size_is_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = big(10, 100)
    monkeypatch.setattr(byte_sources, "PIECE_BYTES", len(files.files[files.name]) // 2)
    log = a_log(scanned(LocalHosts(), laid(tmp_path, files.files, spare=0)))
    assert log.last_index == 10


@pytest.mark.parametrize("hold", ["", "nothing", "dir"])
def test_a_host_without_a_log_gives_an_error_that_names_the_directory(tmp_path: Path, hold: str) -> None:
    if hold:
        (tmp_path / "wal").mkdir()
    if hold == "dir":
        (tmp_path / "wal" / f"{0:016x}-{0:016x}.wal").mkdir()
    found = scanned(LocalHosts(), str(tmp_path / "wal"))
    assert isinstance(found, str)
    assert str(tmp_path / "wal") in found


def test_a_silent_host_hides_nothing_of_the_others(tmp_path: Path) -> None:
    def meddle(host: str, command: Command, result: Result) -> Result:
        return Result(None, err="no route to host") if host == "m2" else result

    places = {name: laid(tmp_path / name, big(20).files) for name in ("m1", "m2")}
    found = {name: scanned(LocalHosts(meddle), place, name) for name, place in places.items()}
    assert a_log(found["m1"]).last_index == 20
    assert found["m2"] == "no route to host"


def test_a_connection_that_is_lost_during_the_scan_is_reported(tmp_path: Path) -> None:
    seen: list[str] = []

    def meddle(host: str, command: Command, result: Result) -> Result:
        seen.append(host)
        return Result(None, err="connection lost") if len(seen) > 4 else result

    found = scanned(LocalHosts(meddle), laid(tmp_path, big().files))
    assert found == "connection lost"


@pytest.mark.slow
@pytest.mark.parametrize(
    "answer",
    [
        Result(0, "s3cret !!"),
        Result(0, base64.b64encode(b"s3cret" * 400_000).decode()),
        Result(1, "s3cret", "tail: cannot open"),
        Result(0, "c2VjcmV0" * 100 + "\n[cut here: 99 bytes more]"),
        Result(0, "s3crét"),
    ],
)
def test_an_invalid_piece_from_a_host_is_refused_and_not_quoted(tmp_path: Path, answer: Result) -> None:
    """What a host says instead of a piece is refused, and never quoted."""

    def meddle(host: str, command: Command, result: Result) -> Result:
        return replace(answer, out=f"9\n{answer.out}") if command.argv[2] == PIECE_SCRIPT else result

    found = scanned(LocalHosts(meddle), laid(tmp_path, big().files))
    assert isinstance(found, str)
    assert "s3cret" not in found


def test_invalid_names_and_sizes_in_a_listing_are_ignored(tmp_path: Path) -> None:
    """Names that are none of etcd's are ignored, sizes do not matter, files without end are given up."""
    files = big(20)
    place = laid(tmp_path, files.files)
    listed = "".join(f"{'9' * 400} ../../etc/shadow\n-1 {name}\n99999999999999 {name}\n" for name in files.files)

    def meddle(host: str, command: Command, result: Result) -> Result:
        return Result(0, listed) if command.argv[2] == LIST_SCRIPT else result

    hosts = LocalHosts(meddle)
    assert a_log(scanned(hosts, place)).last_index == 20
    assert not any("shadow" in word for command in hosts.asked for word in command.unmasked_argv())


def test_a_log_without_end(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(byte_sources, "MAX_FILE_BYTES", 2 << 20)
    found = scanned(LocalHosts(), laid(tmp_path, big().files))
    assert isinstance(found, str)
    golden(found)


@pytest.mark.slow
def test_the_log_is_read_again_if_etcd_rotates_its_files_meanwhile(tmp_path: Path) -> None:
    """What was read of a file may then be too little, so all is read again."""
    files = big()
    names = sorted(files.files)
    place = laid(tmp_path, {name: files.files[name] for name in names[:2]})
    asked: list[str] = []

    def meddle(host: str, command: Command, result: Result) -> Result:
        asked.append(command.unmasked_argv()[2])
        if asked.count(LIST_SCRIPT) == 2 and asked[-1] == LIST_SCRIPT:
            laid(tmp_path, files.files)
            (tmp_path / names[0]).unlink()
            return Result(0, "".join(f"1 {name}\n" for name in names))
        return result

    log = a_log(scanned(LocalHosts(meddle), place))
    assert (log.first_index, log.last_index, log.tail) == (15, 40, LogTail.WHOLE)


def test_the_log_ends_at_damage_and_later_files_are_not_read(tmp_path: Path) -> None:
    files = big()
    names = sorted(files.files)
    data = bytearray(files.files[names[1]])
    data[len(data) // 2] ^= 1
    log = a_log(scanned(LocalHosts(), laid(tmp_path, {**files.files, names[1]: bytes(data)})))
    assert log.tail is LogTail.CORRUPT
    assert log.files_beyond(log.end) == (names[2],)


@pytest.mark.parametrize("has_gzip", [True, False])
def test_a_piece_is_compressed_if_the_host_can(tmp_path: Path, monkeypatch, has_gzip: bool) -> None:
    (tmp_path / "log").write_bytes(data := b"an entry" * 10_000)
    if not has_gzip:
        (tmp_path / "gzip").write_text("#!/bin/sh\nexit 127\n")
        (tmp_path / "gzip").chmod(0o755)
        monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    text = run_locally(remote_reader.command(remote_reader.PIECE_SCRIPT, str(tmp_path), "log", "9", "100000")).out
    assert (remote_reader.decode_piece(text, "log"), len(text) < 2000) == (data[8:], has_gzip)
    with pytest.raises(remote_reader.Unreadable):
        remote_reader.decode_piece(text, "log", 1000)
    if has_gzip:
        with pytest.raises(remote_reader.Unreadable):
            remote_reader.decode_piece(text[:-20], "log")
