"""Colours: only on a terminal that shows them."""

import io

import pytest

from runbook.cli.colour import colourise
from tests.support.fake.tty import FakeTty

TEXT = "Error: checks failed:\n  ✗ m3: no answer\n  ! m2: slow\nType next:     runbook status"


def test_a_terminal_gets_colours_and_the_same_words(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    shown = colourise(TEXT, FakeTty())
    assert shown.startswith("\x1b[31m\x1b[1mError:\x1b[0m")
    assert shown.count("\x1b[0m") == 4
    monkeypatch.setenv("NO_COLOR", "1")
    assert colourise(TEXT, FakeTty()) == TEXT


def test_output_to_a_file_gets_no_colours() -> None:
    assert colourise(TEXT, io.StringIO()) == TEXT
