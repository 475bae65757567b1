"""A block from the screen, pasted into a shell, runs its commands and nothing else."""

import ast
import shlex
import subprocess
from pathlib import Path

import pytest

import runbook
from runbook.base.errors import NextStep, Refused
from runbook.base.layout import Screen
from runbook.base.pasting import Prose, comment

NOTES = (
    "the old data stays until `record finish`",
    "shows what is lost; record nothing",
    "the host's key, and the members' data",
    "restart them (`record restart`), and the pods (such as these) too",
    "then `record a && record b`",
    """type `record "$HOME" 'a b'; record c`""",
    "type: ssh cp1 'record a; record b' | record c",
    "a name from a host: $(record it) > file & record more",
    "one ` backtick, one \" quote, one ' apostrophe; record it \\",
    "member://m1?until=5, spec.nodes[0], *(e:record:), =(record), ~nobody-here, !! and }",
    "two\nrecord lines",
)


@pytest.mark.slow
@pytest.mark.parametrize("shell", [pytest.param("bash --norc -i", id="bash"), pytest.param("zsh -f -i", id="zsh")])
@pytest.mark.parametrize(
    "columns", [pytest.param(0, id="unwrapped"), pytest.param(20, id="narrow"), pytest.param(80, id="usual width")]
)
def test_only_the_commands_run(shell, columns, tmp_path):
    lines = ['record() { echo "$*" >> calls; }', "{"]
    for number, note in enumerate(NOTES):
        lines += Screen(columns).commands([NextStep(Prose(f"record: {note}")), NextStep(f"record {number}", note)])
        lines.append(comment(note))
    pasted = "\n".join([*lines, "}", ""])
    env = {"HOME": str(tmp_path), "HISTFILE": "", "PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8"}
    subprocess.run(
        shell.split(), input=pasted.encode(), cwd=tmp_path, env=env, capture_output=True, start_new_session=True
    )
    assert (tmp_path / "calls").read_text().splitlines() == [str(number) for number in range(len(NOTES))]
    assert [path.name for path in tmp_path.iterdir()] == ["calls"]


@pytest.mark.parametrize(
    "command",
    [
        pytest.param("a && b; c (d)", id="operators"),
        pytest.param("ssh cp1 'a; b'", id="single quotes"),
        pytest.param('echo "$A"', id="double quotes"),
        pytest.param("""echo "$A" 'b'""", id="both kinds of quotes"),
    ],
)
def test_a_command_in_a_note_stays_whole(command):
    assert shlex.split(comment(f"the host's turn; type `{command}`"))[-1] == command


def test_a_reference_in_a_note_needs_no_quotes():
    assert '"' not in comment("BY HAND: on m1, etcdutl was not found [etcd-tools]: install it")


def test_a_row_that_needs_quotes_still_fits():
    rows = Screen(40).comment("a > b " * 40, "  ")
    assert max(map(len, rows)) <= 40


def test_json_has_a_sentence_as_it_was_written():
    sentence = "boot m1; then `runbook resume`"
    assert Refused("no", reference="usage", next=[Prose(sentence)]).document()["next"] == [sentence]


PROGRAMS = {
    *("runbook", "export", "exit", "ls", "df", "cp", "cat", "diff", "ip", "sha256sum", "$EDITOR"),
    *("ssh-keygen", "age-keygen", "etcdutl", "kubectl", "kubeadm", "systemctl", "helm", "chmod", "mkdir", "rm"),
}


def find_next_steps(tree):
    for call in ast.walk(tree):
        if isinstance(call, ast.Call):
            if getattr(call.func, "id", "") in ("NextStep", "RepeatCommand"):
                yield from call.args[:1]
            for keyword in call.keywords:
                if keyword.arg == "next":
                    yield from getattr(keyword.value, "elts", ())


@pytest.mark.slow
def test_a_next_step_is_a_command_or_marked_as_prose():
    sentences = []
    for path in Path(runbook.__file__).parent.rglob("*.py"):
        for step in find_next_steps(ast.parse(path.read_text())):
            start = step.values[0] if isinstance(step, ast.JoinedStr) else step
            if isinstance(start, ast.Constant) and start.value and start.value.split()[0] not in PROGRAMS:
                sentences.append(f"{path.name}:{step.lineno}")
    assert sentences == []
