"""How the templates of a schedule are filled: every value is quoted for its place."""

import re
import shlex
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.backup.schedule.templating import fill
from runbook.plan.file.writer import format_scalar
from runbook.plan.plan import StoreLocation
from tests.support.backup_plan import containers, cronjob, make_backup_plan, rules, units

pytestmark = pytest.mark.slow

ODD = [
    "two  words",
    "it's",
    'a "b"',
    "a: b",
    "a #b",
    "- x",
    "\\ $HOME `id` %n",
    "{x}, [y]",
    "é ✓",
    "* & !",
    "a\nkey: b",
]


def test_a_template_drops_lines_without_a_value_and_repeats_lines_for_a_list(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "templates").mkdir()
    (tmp_path / "templates/x").write_text(
        "# Of ${none}.\n# Of ${odd}.\na: ${odd}\n# Why b.\nb: [${none}]\n"
        "# Why c.\nc: |\n  # no comment\n  x ${odd}\nd:\n  - ${list}\n"
    )
    monkeypatch.setattr("importlib.resources.files", lambda _: tmp_path)
    values = {"none": None, "odd": "x #\ny", "list": ["1", "two", "3: 4"]}
    text = fill("any", "x", values, lambda value, _: format_scalar(value))
    assert text.splitlines() == [
        "# Of x #\\ny.",
        'a: "x #\\ny"',
        "# Why c.",
        "c: |",
        "  # no comment",
        "  x x #\\ny",
        "d:",
        '  - "1"',
        "  - two",
        '  - "3: 4"',
    ]


class Same(dict[str, object]):
    """One odd text for every value."""

    def __missing__(self, name: str) -> object:
        return 'x: "y" #'


def leaves(value: Any) -> Iterator[Any]:
    if isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from leaves(item)
    else:
        yield value


@pytest.mark.parametrize("name", ["cronjob.yaml", "alerts.yaml"])
def test_every_place_of_a_manifest_keeps_an_odd_text(name: str) -> None:
    text = fill("runbook.backup.schedule", name, Same(), lambda value, _: format_scalar(value))
    texts = [leaf for leaf in leaves(list(yaml.safe_load_all(text))) if "x:" in str(leaf)]
    assert len(texts) > 10
    for leaf in texts:
        assert leaf.count("x:") == leaf.count(Same()["any"])


@pytest.mark.parametrize("odd", ODD)
def test_odd_characters_in_paths_survive_in_the_cronjob_the_alerts_and_the_units(tmp_path: Path, odd: str) -> None:
    (tmp_path / odd).mkdir()
    plan = make_backup_plan(tmp_path / odd)
    plan = replace(plan, store=StoreLocation(f"file:///{odd.replace('%', '%25')}"))
    volumes = cronjob(plan)[1]["spec"]["jobTemplate"]["spec"]["template"]["spec"]["volumes"]
    assert volumes[-1]["hostPath"]["path"] == f"/{odd}"
    assert containers(cronjob(plan)[1])[-1]["volumeMounts"][-1]["mountPath"] == f"/{odd}"
    described = rules(plan)["spec"]["groups"][0]["rules"][0]["annotations"]["description"]
    typed = described.splitlines()[-1].replace("\\n", "\n")
    assert shlex.split(typed) == ["runbook", "snapshot", "save", str(plan.file)]
    for text in units(plan).values():
        assert all(re.match(r"#|\[\w+\]$|[A-Za-z]+=|$", line) for line in text.splitlines())
