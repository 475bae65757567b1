"""A suggestion mends a typo, or translates another tool's word. It never points the opposite way."""

import re
from pathlib import Path

import pytest

from runbook.base.suggestions import closest_word
from runbook.plan.file import load as planfile
from tests.support.driver.fake import PLAN
from tests.support.driver.in_process import invoke


@pytest.mark.parametrize(
    ("typed", "known"),
    [
        ("after-outage", "before-outage"),
        ("after-controllers", "before-controllers"),
        ("aftercontrollers", "before-controllers"),
        ("before-verify", "after-verify"),
        ("stopKubelet", "startKubelet"),
        ("verified", "unverified"),
        ("unfence", "fence"),
        ("decrypt", "encrypt"),
        ("resume Argo CD", "pause Argo CD"),
    ],
)
def test_a_word_is_never_suggested_for_its_opposite(typed: str, known: str) -> None:
    assert not closest_word(typed, [known])
    assert not closest_word(known, [typed])


@pytest.mark.parametrize(
    ("typed", "known"),
    [
        ("befor-outage", "before-outage"),
        ("peerUrls", "peerURLs"),
        ("on_failure", "onFailure"),
        ("knownHosts", "knownHostsFile"),
    ],
)
def test_the_closest_known_word_is_suggested_for_a_typo(typed: str, known: str) -> None:
    assert closest_word(typed, ["other", known]) == known


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("abort", ["rollback"]),
        ("abrot", ["rollback"]),
        ("continue", ["resume"]),
        ("stauts", ["status"]),
        ("roll", ["rollback"]),
        ("help", ["--help"]),
        ("version", ["--version"]),
        ("delete", []),
        ("remove", ["triage"]),
        ("pause", []),
    ],
)
def test_an_unknown_command_suggests_the_intended_command(typed: str, meant: list[str]) -> None:
    result = invoke(typed)
    assert (result.exit_code, re.findall("`runbook (.*)`", result.stderr)) == (2, meant)


@pytest.mark.parametrize("typed", ["--keep-writes", "--no-discard-writes", "--discard-write", "--discard"])
def test_a_mistyped_option_never_suggests_its_opposite(typed: str) -> None:
    result = invoke("rollback", typed)
    assert ("--discard-writes" in result.stderr) == typed.startswith("--discard")


@pytest.mark.parametrize(
    ("keys", "meant"),
    [
        ("at: after-outage, run: x", "before-controllers"),
        ("at: after-verify, command: x", "run"),
        ("at: after-verify, run: x, host: m1", "on"),
    ],
)
def test_a_mistyped_word_in_a_custom_step_gets_a_suggestion(tmp_path: Path, keys: str, meant: str) -> None:
    file = tmp_path / "plan.yaml"
    file.write_text(f"{PLAN}  steps: [{{name: a, {keys}}}]\n")
    assert any(problem.message.endswith(f" {meant}?") for problem in planfile.validate(file))
