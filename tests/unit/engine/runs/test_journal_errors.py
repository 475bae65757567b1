"""Each error of the journal has its reference and the commands that help."""

import hashlib
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from runbook.base.errors import Halted
from runbook.engine.runs import journal
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.signing import KEY_FILE, PUBLIC_KEY_FIELD
from tests.support.errors import advice

ADOPT = "runbook adopt --host HOST"


@pytest.fixture
def path(tmp_path: Path) -> Path:
    file = tmp_path / "r/journal.jsonl"
    file.parent.mkdir()
    with closing(Journal(file)) as book:
        for name in ("one", "two", "thrée"):
            book.append(name)
    return file


def failure(act: Callable[[], object]) -> Halted:
    with pytest.raises(Halted) as caught:
        act()
    return caught.value


def test_a_missing_journal_leads_to_the_advice_to_adopt(path: Path) -> None:
    path.unlink()
    assert advice(failure(lambda: journal.read(path))) == ("journal-damaged", [f"ls -l {path}", ADOPT])


@pytest.mark.parametrize("opened", [journal.read, Journal])
def test_a_damaged_line_is_located_and_leads_to_the_advice_to_adopt(
    path: Path, opened: Callable[[Path], object]
) -> None:
    path.write_bytes(path.read_bytes().replace(b'"two"', b'"owt"'))
    error = failure(lambda: opened(path))
    assert advice(error) == ("journal-damaged", [f"{ADOPT} --run r"])
    assert error.message.startswith(f"{path}:2:")


def test_a_lost_key_leads_to_the_advice_to_adopt(path: Path) -> None:
    path.with_name(KEY_FILE).unlink()
    with closing(Journal(path)) as book:
        assert book.public_key == ""
        assert advice(failure(lambda: book.append("four"))) == ("journal-key-missing", [f"{ADOPT} --run r"])


def test_a_failed_write_leads_to_the_advice_to_check_the_disk_and_resume(path: Path) -> None:
    book = Journal(path)
    book.close()
    error = failure(lambda: book.append("four"))
    assert advice(error) == ("journal-unwritable", [f"df -h {path.parent}", "runbook resume r"])


def test_head_tail_and_listener_agree_with_the_file(path: Path) -> None:
    heard: list[journal.Line] = []
    with closing(Journal(path)) as book:
        before, book.listener = book.size, heard.append
        assert heard == [book.append("föur")]
        last = path.read_bytes().splitlines()[-1]
        assert (book.tail(before), book.size) == (last + b"\n", path.stat().st_size)
        assert (journal.head_sha256(book.lines), journal.head_sha256([])) == (hashlib.sha256(last).hexdigest(), "")
        assert book.public_key == book.lines[0][PUBLIC_KEY_FIELD]


@pytest.mark.parametrize("value", [b"\n", b",", b"{", b"["])
def test_too_many_values_are_refused_unread(path: Path, value: bytes) -> None:
    lines, size, fault = journal.scan(path.read_bytes() + value * journal.MAX_VALUES)
    assert (lines, size, bool(fault)) == ([], 0, True)
