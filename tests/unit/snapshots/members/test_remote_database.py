"""Facts of a database read over hosts: the script runs in a real shell, on directories of this machine."""

import base64
from pathlib import Path

import pytest

from runbook.plan.step import Command, Result
from runbook.snapshots.members import remote_database
from runbook.snapshots.members.remote_database import PIECE_BYTES
from tests.support.golden import golden
from tests.support.local_databases import read_database
from tests.support.local_hosts import LocalHosts
from tests.support.snapshot_file import database, keyspace


def facts(hosts: LocalHosts, directory: str) -> tuple[int, str]:
    disk = read_database(hosts, directory)
    assert not disk.read_error
    return disk.applied, disk.position.series


def laid(place: Path, data: bytes) -> str:
    """A member's directory with this database."""
    (place / "member/snap").mkdir(parents=True)
    (place / "member/snap/db").write_bytes(data)
    return str(place)


def etcds(applied: int = 77, size: int = 10, pages: int = 4096) -> bytes:
    meta = {b"consistent_index": applied.to_bytes(8, "big"), b"term": bytes(8)}
    history = [(number, b"/k", b"v" * 100) for number in range(1, size)]
    return keyspace(history, meta=meta, cluster={b"clusterVersion": b"3.5.0"}, page_size=pages)


@pytest.mark.parametrize("pages", [4096, 65536])
def test_the_applied_index_and_the_etcd_series_are_read(tmp_path: Path, pages: int) -> None:
    directory = laid(tmp_path / "it's old", etcds(pages=pages))
    assert facts(LocalHosts(), directory) == (77, "3.5")


def test_of_a_large_file_only_some_pieces_are_read(tmp_path: Path) -> None:
    data = etcds(size=6000)
    assert len(data) > 20 * PIECE_BYTES
    hosts = LocalHosts()
    assert facts(hosts, laid(tmp_path, data)) == (77, "3.5")
    assert len(hosts.asked) <= 8


def test_a_database_without_an_applied_index_or_a_version_gives_defaults(tmp_path: Path) -> None:
    assert facts(LocalHosts(), laid(tmp_path, database([1, 2]))) == (0, "")


@pytest.mark.parametrize("version", [b"three", b"", b"3.5", b"99999.1.2", b"3.5\x1b[2J.0", "3.٥.0".encode()], ids=str)
def test_an_invalid_cluster_version_is_read_as_unknown(tmp_path: Path, version: bytes) -> None:
    data = keyspace([(1, b"a", b"b")], cluster={b"clusterVersion": version})
    assert facts(LocalHosts(), laid(tmp_path, data)) == (0, "")


def test_a_missing_or_invalid_database_gives_a_read_error(tmp_path: Path) -> None:
    assert "member/snap/db" in read_database(LocalHosts(), str(tmp_path)).read_error
    for number, data in enumerate((b"", b"no database" * 1000, etcds()[:9000])):
        found = read_database(LocalHosts(), laid(tmp_path / str(number), data))
        assert (bool(found.read_error), found.revision, found.is_host_silent) == (True, 0, False)


@pytest.mark.parametrize(
    "answer",
    [
        "",
        "x\n",
        "9999999999999999\nAAAA",
        "5\nnot base64!",
        "4096\n" + base64.b64encode(bytes(PIECE_BYTES + 3)).decode(),
    ],
)
def test_a_false_answer_of_the_host_gives_a_read_error(tmp_path: Path, answer: str) -> None:
    def meddle(host: str, command: Command, result: Result) -> Result:
        return Result(0, answer)

    assert read_database(LocalHosts(meddle), laid(tmp_path, etcds())).read_error


def test_a_file_whose_pages_lead_everywhere_ends(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(remote_database, "MAX_PIECES", 1)
    found = read_database(LocalHosts(), laid(tmp_path, etcds(size=6000)))
    golden(found.read_error)
