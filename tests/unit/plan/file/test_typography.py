"""Quotes and dashes from a wiki or a chat get a warning, at their place."""

from pathlib import Path

import pytest

from runbook.plan.file.load import read

OPEN, CLOSE, EN_DASH = "\u201c", "\u201d", "\u2013"
APOSTROPHE = "\u2019"
PLAN = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: prod}
spec:
  nodes: [{name: m1, host: cp1, peerURLs: ["https://10.0.1.10:2380"]}]
"""
SOURCE = "  snapshot: {from: etcd.db}\n"
STEP = f"{SOURCE}  steps:\n    - name: scale\n      at: before-outage\n"


def warnings_of(rest: str):
    return read((PLAN + rest).encode(), Path("plan.yaml"))[1]


@pytest.mark.parametrize(
    ("rest", "key", "character"),
    [
        (f"  snapshot:\n    from: {OPEN}etcd.db{CLOSE}\n", "spec.snapshot.from", OPEN),
        (f"{STEP}      run: kubectl scale {EN_DASH}replicas=0\n", "spec.steps[0].run", EN_DASH),
        (f"{STEP}      run: |\n        set -e\n        echo {OPEN}a b{CLOSE}\n", "spec.steps[0].run", OPEN),
        (f"{STEP}      run: ./stop\n      undo: ./start {EN_DASH}all\n", "spec.steps[0].undo", EN_DASH),
        (
            f"{SOURCE}  verify: {{checks: [{{name: a, run: ls {EN_DASH}l}}]}}\n",
            "spec.verify.checks[0].run",
            EN_DASH,
        ),
    ],
)
def test_the_warning_points_at_the_character(rest, key, character):
    (warning,) = warnings_of(rest)
    assert (warning.path, warning.warning) == (key, True)
    assert (PLAN + rest).splitlines()[warning.line - 1][warning.column - 1] == character
    assert f"U+{ord(character):04X}" in warning.message


def test_texts_for_people_may_have_typographic_characters():
    assert not warnings_of(f"{STEP}      pause: Ask {OPEN}the DBA{CLOSE}  # 9{EN_DASH}5\n")


@pytest.mark.parametrize(
    "command",
    [
        f'echo "restore {EN_DASH} do not deploy"',
        f"notify 'it{APOSTROPHE}s done {EN_DASH} go on'",
        f"./stop  # Argo {EN_DASH} see the wiki",
    ],
)
def test_a_message_in_a_command_may_have_punctuation(command):
    assert not warnings_of(f"{STEP}      run: |\n        {command}\n")


@pytest.mark.parametrize(
    "command",
    [
        f'echo "a {EN_DASH} b"; ls {EN_DASH}l',
        f'kubectl exec "pod" {EN_DASH} ls "/"',
        f'sh -c "kubectl scale {EN_DASH}replicas=0"',
        f"curl -d '{OPEN}'",
    ],
)
def test_a_message_hides_no_mistake(command):
    text = f"{STEP}      run: |\n        {command}\n"
    (warning,) = warnings_of(text)
    assert warning.column - 9 == max(command.rfind(EN_DASH), command.rfind(OPEN))


def test_a_key_beside_the_relative_path_of_a_store_has_an_effect():
    assert not warnings_of('  snapshot: {from: "../store?latest=verified", identityFile: age.key}\n')
