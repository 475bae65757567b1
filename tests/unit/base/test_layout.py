"""Prose wraps at words, and a command stays whole."""

import os
import pty
import termios

import pytest

from runbook.base.errors import NextStep
from runbook.base.layout import UNLIMITED, Screen
from runbook.base.text import plural

NARROW = Screen(30, 10)


@pytest.mark.parametrize("columns", range(25, 130, 7))
def test_wrapping_keeps_every_word_and_fits(columns):
    text = "kube-controller-manager does not work on m1,  m2 and m3; " * 6
    rows = Screen(columns).wrap(text, "! ")
    assert " ".join(rows).split() == ["!", *text.split()]
    assert max(map(len, rows)) <= min(columns, 100)
    assert all(row.startswith("  ") for row in rows[1:])


@pytest.mark.parametrize(
    ("text", "command"),
    [
        ("once it is back, type `{}` there", "runbook rollback prod-1 --without m3"),
        ("start the kubelet: {}", "ssh root@cp2.internal systemctl start kubelet"),
        ("{}", "ssh root@cp2.internal kubeadm certs renew admin.conf"),
        ("if it is lost: {}; then join a new one", "kubectl delete node 'w1; reboot' --kubeconfig admin.conf"),
        ("if it is lost: {}; then join a new one", "kubectl get node w1 -o yaml >> n.yaml && kubectl delete node w1"),
        ("only if their machine is lost: {}", "runbook adopt --host root@cp2.internal --run prod-1"),
    ],
)
def test_a_command_in_a_sentence_is_not_broken(text, command):
    assert any(command in row for row in NARROW.wrap(text.format(command), "    do: "))


def test_a_sentence_about_a_program_wraps():
    assert max(map(len, NARROW.wrap("no action needed: runbook stops the pods itself, in about 30 s"))) <= 30


def test_each_line_keeps_its_indent():
    assert NARROW.labelled("Why:", "one\n  two three four five six seven\n\neight", 6) == [
        "Why:  one",
        "        two three four five",
        "        six seven",
        "",
        "      eight",
    ]


def test_a_note_stands_above_its_whole_command():
    steps = [NextStep("x" * 20 + " " + "y" * 20, "continues the run, once m3 answers"), NextStep("ls a\nreboot")]
    assert NARROW.commands(steps) == [
        "  # continues the run, once m3",
        "  # answers",
        f"  {steps[0].command}",
        "",
        "  ls a\\nreboot",
    ]
    assert NARROW.count_rows(NARROW.commands(steps)) == 6


def test_a_pipe_is_not_wrapped():
    assert Screen.current().columns == 0
    assert UNLIMITED.wrap("word " * 99 + "end") == ["word " * 99 + "end"]


def test_the_size_is_the_terminals_unless_the_environment_names_one(monkeypatch):
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (31, 97))
    with os.fdopen(ours), os.fdopen(theirs, "w") as terminal, monkeypatch.context() as patch:
        patch.setattr("sys.stderr", terminal)
        assert Screen.current() == Screen(97, 31)
        patch.setenv("COLUMNS", "60")
        patch.setenv("LINES", "many")
        assert Screen.current() == Screen(60, 31)


def test_shortening_says_that_there_is_more():
    assert NARROW.shorten(["a", "b", "c"], 3) == ["a", "b", "c"]
    assert NARROW.shorten(["a", "b", "c", "d"], 3, "more") == ["a", "b", "  more"]
    assert NARROW.cut("waiting for m1, m2: the kubelet answers") == "waiting for m1, m2: the …"


def test_plural_adds_the_ending_unless_the_count_is_one():
    assert [plural(n, "object") for n in (0, 1, 2)] == ["0 objects", "1 object", "2 objects"]
    assert plural(2, "entry", "entries") == "2 entries"
