"""The host's scripts for copies of the journal, and for who may claim a run: run by the real ``sh``."""

import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from runbook.engine.runs.journal import Journal
from runbook.engine.runs.replicas import HostCopies
from runbook.hosts import remote_script
from runbook.plan.step import Result
from runbook.plan.transport import ANY_OWNER, Claim, FileChunk
from tests.support.golden import golden
from tests.support.journal_chain import append_chained, make_key
from tests.support.script_host import ScriptHost, end

NONCE = "cd" * 16


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ScriptHost:
    monkeypatch.setattr(remote_script, "HOST_LOCK_PATH", str(tmp_path / "lock"))
    return ScriptHost(tmp_path, ["/bin/sh"])


def keep(host: ScriptHost, claim: Claim, *copies: FileChunk) -> tuple[str, str]:
    guarded = remote_script.GuardedScripts(str(host.dir), "prod-1", claim)
    code, _, err = end(host.run(NONCE, guarded.keep(NONCE, copies)))
    return code, err.decode()


def test_a_copy_can_be_appended_to_and_rewritten(host: ScriptHost) -> None:
    assert (
        keep(host, Claim(1), FileChunk("journal.jsonl", 0, b"one\n"), FileChunk("plan.yaml", 0, b"it's $(a) plan\n"))[0]
        == "0"
    )
    assert keep(host, Claim(1), FileChunk("journal.jsonl", 4, b"two\n"))[0] == "0"
    assert (host.dir / "journal.jsonl").read_bytes() == b"one\ntwo\n"
    assert (host.dir / "plan.yaml").read_bytes() == b"it's $(a) plan\n"
    assert (host.dir / "journal.jsonl").stat().st_mode & 0o777 == 0o600
    assert keep(host, Claim(1), FileChunk("journal.jsonl", 99, b"x"))[0] == "94"
    assert keep(host, Claim(1), FileChunk("journal.jsonl", 0, b"new\n"))[0] == "0"
    assert (host.dir / "journal.jsonl").read_bytes() == b"new\n"


def test_a_long_journal_with_every_byte_but_nul_is_copied_unchanged(host: ScriptHost) -> None:
    data = (bytes(range(1, 256)) + b"\n") * 4000
    assert keep(host, Claim(1), FileChunk("journal.jsonl", 0, data))[0] == "0"
    assert (host.dir / "journal.jsonl").read_bytes() == data


def test_a_superseded_engine_writes_nothing(host: ScriptHost) -> None:
    assert keep(host, Claim(5), FileChunk("journal.jsonl", 0, b"new\n"))[0] == "0"
    code, err = keep(host, Claim(4), FileChunk("journal.jsonl", 0, b"old\n"))
    assert code == "97"
    golden(err)
    assert (host.dir / "journal.jsonl").read_bytes() == b"new\n"


def test_no_copy_is_written_if_the_run_directory_is_gone(host: ScriptHost) -> None:
    host.dir.rmdir()
    assert keep(host, Claim(1), FileChunk("journal.jsonl", 0, b"x"))[0] == "95"


def test_what_was_taken_over_is_not_taken_back_by_a_higher_number(host: ScriptHost) -> None:
    """A forgotten machine starts its engine anew: its epoch is higher, and it does not know who came after it."""
    piece = FileChunk("journal.jsonl", 0, b"x\n")
    assert keep(host, Claim(1, "aa"), piece)[0] == "0"
    assert keep(host, Claim(2, "bb", ("aa",)), piece)[0] == "0", "a later engine of the same journal"
    assert keep(host, Claim(3, "cc", (ANY_OWNER,)), piece)[0] == "0", "adopted elsewhere"
    for epoch in (3, 4, 9):
        code, err = keep(host, Claim(epoch, "dd", ("aa", "bb")), piece)
        assert code == "97", epoch
    golden(err)
    assert keep(host, Claim(4, "ee", ("aa", "bb", "cc")), piece)[0] == "0"
    assert (host.dir / "epoch").read_text() == "4 ee\n"


def test_two_that_adopt_at_once_do_not_both_have_it(host: ScriptHost) -> None:
    piece = FileChunk("journal.jsonl", 0, b"x\n")
    assert keep(host, Claim(7, "aa", (ANY_OWNER,)), piece)[0] == "0"
    code, err = keep(host, Claim(7, "bb", (ANY_OWNER,)), piece)
    assert code == "97"
    golden(err)  # must hold whether that was just now or an hour ago
    assert keep(host, Claim(7, "aa", (ANY_OWNER,)), piece)[0] == "0"


def test_who_took_a_run_over_is_told_by_the_copy_of_the_journal(host: ScriptHost, tmp_path: Path) -> None:
    """By the line of the engine whose word stands beside the epoch, and no other's."""
    journal = Journal(tmp_path / "journal.jsonl")
    journal.append("engine", {"command": "run", "holder": "ops@laptop", "owner": "aa"})
    journal.epoch = 7
    adopted = journal.append("adopted", {"holder": "eve@desk", "version": "0", "differs": [], "owner": "bb"})
    journal.append("engine", {"command": "resume", "holder": "old@desk", "owner": "cc"})
    piece = FileChunk("journal.jsonl", 0, journal.tail(0))
    journal.close()
    assert keep(host, Claim(7, "bb", (ANY_OWNER,)), piece)[0] == "0"
    since = f"{adopted['at'][:10]} {adopted['at'][11:19]} UTC"
    for epoch in (7, 8, 6):
        code, err = keep(host, Claim(epoch, "aa", ("aa",)), piece)
        assert (code, "eve@desk" in err, since in err) == ("97", True, True)
        golden(err)


def test_a_directory_that_takes_no_copy_is_named(host: ScriptHost) -> None:
    (host.dir / "copies.lock").mkdir()
    code, err = keep(host, Claim(1), FileChunk("journal.jsonl", 0, b"x"))
    assert (code, str(host.dir) in err) == ("1", True)


@pytest.mark.parametrize("shell", [["/bin/sh", "-s"], ["bash", "--posix", "-s"]], ids=" ".join)
def test_a_script_that_dies_ends_its_shell_too(host: ScriptHost, shell: list[str]) -> None:
    """It waits for more scripts: without that, nobody would hear that this one gives no answer any more."""
    (host.dir / "epoch.lock").mkdir()
    guarded = remote_script.GuardedScripts(str(host.dir), "prod-1", Claim(1))
    script = guarded.keep(NONCE, [FileChunk("journal.jsonl", 0, b"x\n")]) + b"echo still there\n"
    done = subprocess.run(shell, input=script, capture_output=True, timeout=20, check=False)
    assert done.returncode != 0
    assert b"epoch.lock" in done.stderr
    assert b"still there" not in done.stdout


# The keys of the engines.

KEYS = {number: make_key(number).public_key for number in (1, 2)}


def test_a_host_writes_down_each_engine_that_claims_it_and_its_key(host: ScriptHost) -> None:
    piece = FileChunk("journal.jsonl", 0, b"x\n")
    for claim in (
        Claim(1, "aa", (), KEYS[1]),
        Claim(1, "aa", (), KEYS[1]),
        Claim(2, "bb", ("aa",), KEYS[1]),
        Claim(3, "cc", (ANY_OWNER,), KEYS[2]),
    ):
        assert keep(host, claim, piece)[0] == "0"
    wanted = [f"1 aa {KEYS[1]}", f"2 bb {KEYS[1]}", f"3 cc {KEYS[2]}"]
    assert (host.dir / "claims").read_text().splitlines() == wanted
    assert keep(host, Claim(3, "dd", ("aa", "bb"), KEYS[1]), piece)[0] == "97"
    assert keep(host, Claim(2, "bb", ("aa",), KEYS[1]), piece)[0] == "97"
    assert (host.dir / "claims").read_text().splitlines() == wanted, "a refused engine is not written down"


@pytest.mark.parametrize("epoch", ["9" * 5000, "9" * 17, "", "x", "-1", "1e9"])
def test_an_impossible_epoch_does_not_lock_an_engine_out(host: ScriptHost, epoch: str) -> None:
    (host.dir / "epoch").write_text(f"{epoch} zz\n")
    assert keep(host, Claim(10**12 + 1, "aa", (ANY_OWNER,), KEYS[1]), FileChunk("journal.jsonl", 0, b"x\n"))[0] == "0"
    assert (host.dir / "epoch").read_text() == f"{10**12 + 1} aa\n"


# A journal that has lost lines.


class Kept:
    """Hosts that hold these copies, and note what is sent to them."""

    def __init__(self, copies: dict[str, bytes | None]) -> None:
        self.copies, self.sent = copies, list[str]()

    def fetch(self, hosts: Sequence[str], name: str) -> dict[str, bytes | None]:
        return {host: self.copies[host] for host in hosts if host in self.copies}

    def write_copies(self, copies: Mapping[str, Sequence[FileChunk]]) -> dict[str, Result]:
        self.sent += copies
        return dict.fromkeys(copies, Result(0))


def a_journal(tmp_path: Path, lines: int) -> Journal:
    book = Journal(tmp_path / "journal.jsonl")
    for number in range(lines):
        book.append("run" if number == 0 else "begin", {"run": "r", "key": str(number)}, step="S", host="m1")
    return book


def test_a_longer_copy_of_the_journal_is_never_overwritten(tmp_path: Path) -> None:
    long = a_journal(tmp_path, 9).path.read_bytes()
    lines = long.splitlines(keepends=True)
    (tmp_path / "journal.jsonl").write_bytes(b"".join(lines[:4]))
    book = Journal(tmp_path / "journal.jsonl")
    book.append("engine", {"owner": "bb"})
    forged = append_chained(
        make_key(9), *({"event": "end", "step": "S", "host": "m1"},) * 5, after=book.path.read_bytes()
    )
    copies: dict[str, bytes | None] = {
        "longer": long,
        "as long": b"".join(lines[:5]),
        "shorter": b"".join(lines[:3]),
        "torn": b"".join(lines[:3]) + lines[3][:20],
        "none": None,
        "forged": forged,
        "garbage": b"[" * 100_000 + b"\n",
        "altered": b"".join([*lines[:3], lines[3].replace(b"m1", b"m2"), *lines[4:]]),
    }
    hosts = Kept(copies)
    made = HostCopies(hosts, [*copies, "silent"], book, dict)  # type: ignore[arg-type]
    results = made.replicate()
    assert made.hosts_with_longer_journal == {"longer": 5, "as long": 5}
    assert sorted(hosts.sent) == sorted(copies.keys() - made.hosts_with_longer_journal.keys())
    assert results["silent"].unknown
    made.replicate()
    assert not {"longer", "as long", "silent"} & set(hosts.sent)


def test_replication_after_an_adoption_skips_the_comparison(tmp_path: Path) -> None:
    long = a_journal(tmp_path, 9).path.read_bytes()
    (tmp_path / "journal.jsonl").write_bytes(b"".join(long.splitlines(keepends=True)[:4]))
    hosts = Kept({"m1": long})
    book = Journal(tmp_path / "journal.jsonl")
    assert HostCopies(hosts, ["m1"], book, dict, compare_first=False).replicate()["m1"].ok  # type: ignore[arg-type]
