"""The example under "Add a cause" in docs/dev/recipes.md works as it stands there."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from runbook.control_plane.facts import saved
from tests.support.survey_cases import facts_of

ROOT = Path(__file__).parents[4]


@pytest.mark.slow
def test_the_recipe_for_adding_a_cause_works_as_written(tmp_path):
    recipe = (ROOT / "docs/dev/recipes.md").read_text().partition("## Add a cause")[2]
    row, case, *_ = re.findall(r"```\w+\n(.*?)```", recipe, re.DOTALL)
    shutil.copytree(ROOT / "runbook", tmp_path / "runbook")
    with (tmp_path / "runbook/control_plane/facts/causes/kubelet.py").open("a") as catalogue:
        catalogue.write(row)
    (tmp_path / saved.FILE_NAME).write_text(saved.serialize(facts_of(yaml.safe_load(case))))
    words = [sys.executable, "-m", "runbook", "triage", "--facts", saved.FILE_NAME]
    said = subprocess.check_output(words, cwd=tmp_path, text=True)
    assert "install a new licence" in said.partition("Verdict: investigate")[2]
