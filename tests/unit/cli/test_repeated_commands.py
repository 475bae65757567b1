"""A command to type again is derived from the typed words."""

import shlex
from pathlib import Path

import pytest

from runbook.base.errors import NextStep, RepeatCommand
from runbook.base.pasting import format_command
from tests.support.driver.base import TypedCommand
from tests.support.driver.in_process import pretend_typed


@pytest.mark.parametrize(
    ("typed", "changes", "advised"),
    [
        ("revert -n shop --to=1h --host a --host b", {"--to": "2h"}, "revert -n shop --to 2h --host a --host b"),
        ("revert -nshop a/b c/d", {"--namespace": "x", "NAMES": ["e/f"]}, "revert --namespace x e/f"),
        ("init -o a --force", {"-o": Path("my plan"), "--force": False}, "init -o 'my plan'"),
        ("resume --pause-at A --skip-step B", {"RUN": "r1"}, "resume r1 --pause-at A --skip-step B"),
        ("run p --yes --approve 12", {"--without": ["a", "b"]}, "run p --without a --without b"),
        ("run p", {"--yes": True}, "run p --yes"),
        ("rollback --keep-uncertain", {"--drop-uncertain": True}, "rollback --drop-uncertain"),
        ("serve --tls a b r1", {"--tls": ["c", "d"]}, "serve --tls c d r1"),
        ("drill --level api p", {"SOURCE": "q"}, "drill --level api q"),
        ("snapshot diff a b c/d", {"A": "e"}, "snapshot diff e b c/d"),
        ("run -- -p", {"--dry-run": True}, "run --dry-run -- -p"),
        ("init --name --yes", {"--force": True}, "init --name --yes --force"),
    ],
)
def test_only_the_named_values_change(typed, changes, advised) -> None:
    pretend_typed(*shlex.split(typed))
    assert RepeatCommand.changing(changes, "a note").command == f"runbook {advised}"


def test_only_the_same_command_keeps_the_consent() -> None:
    pretend_typed("run", "--yes", "my plan", "--without", "a")
    assert RepeatCommand.unchanged() == "runbook run --yes 'my plan' --without a"
    assert RepeatCommand.adding({"--without": ["a", "b"]}) == "runbook run 'my plan' --without a --without b"


@pytest.mark.parametrize(
    ("typed", "changes", "advised"),
    [
        ("run p --ignore-check a --without m1", {"--snapshot": "b"}, "run p --without m1 --snapshot b"),
        ("run p --snapshot b --ignore-check a", {"--snapshot": "b"}, "run p --snapshot b --ignore-check a"),
        ("run p --ignore-check a", {"--without": "m1"}, "run p --ignore-check a --without m1"),
        ("rollback --from m1 --accept-older --drop-uncertain", {"--from": "m2"}, "rollback --from m2"),
        ("rollback --discard-writes --accept-older", {"--from": "m2"}, "rollback --discard-writes --from m2"),
        ("rollback --from m1", {"--from": "m2", "--drop-uncertain": True}, "rollback --from m2 --drop-uncertain"),
    ],
)
def test_a_risk_is_accepted_only_for_the_typed_source(typed, changes, advised) -> None:
    pretend_typed(*shlex.split(typed))
    assert RepeatCommand.changing(changes) == f"runbook {advised}"


def test_another_verb_gets_the_options_that_it_takes() -> None:
    pretend_typed("revert", "a/b", "-n", "shop", "--to", "1h", "--host", "cp1", "--yes")
    assert RepeatCommand.with_verb("undelete") == "runbook undelete a/b -n shop --host cp1"
    assert RepeatCommand.with_verb("history", {"--all": True}) == "runbook history -n shop --host cp1 --all"


def test_every_value_of_a_printed_command_is_quoted() -> None:
    path = Path("/my backups")
    options = {"-n": "a b", "--all": True, "--context": "", "-l": ["x", "y"]}
    remote = format_command(t"ls {[]} -ld {path} {options}")
    assert remote == "ls -ld '/my backups' -n 'a b' --all -l x -l y"
    assert shlex.split(format_command(t"ssh cp1 {remote}")) == ["ssh", "cp1", remote]
    assert format_command(t"sudo {remote:shell} {''}") == f"sudo {remote} ''"


@pytest.mark.parametrize(
    "output",
    [
        "Type next:\n  runbook resum r1\n",
        "Type next:\n  runbook run\n",
        "Type next:\n  runbook run my plan.yaml\n",
        "Type next:\n  runbook finish r1 --without m3\n",
        "Next:\n  runbook resume --pause-at never\n",
        "Next:\n  runbook resume --plan a --plan b\n",
        "Next:\n  runbook snapshot verify s3://bucket?latest\n",
        '{"event": "result", "next": ["runbook rollback r1 --above"]}',
        "To close the run, type `runbook finish\n  --acept`.",
    ],
)
def test_the_driver_notices_a_printed_command_that_cannot_be_typed(output) -> None:
    with pytest.raises(AssertionError, match="cannot be typed"):
        TypedCommand((), 0, output, "")


@pytest.mark.parametrize(
    ("advised", "merged"),
    [
        ("rollback r1", "rollback r1 --from m3 --without m1 --yes"),
        ("rollback r1 --from m2 --without m4", "rollback r1 --without m1 --from m2 --without m4"),
        ("rollback r1 --to-restored", "rollback r1 --to-restored"),
        ("rollback r2", "rollback r2"),
        ("resume r1", "resume r1"),
    ],
)
def test_advice_from_the_journal_gets_the_typed_options_only_for_the_same_purpose(advised, merged) -> None:
    pretend_typed("rollback", "r1", "--from", "m3", "--without", "m1", "--yes")
    assert NextStep(f"runbook {advised}").with_typed_options() == f"runbook {merged}"
