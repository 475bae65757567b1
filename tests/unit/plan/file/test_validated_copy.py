"""`status` and `report` load a run's plan without the validator, and get the same plan."""

import re
from pathlib import Path

from runbook.plan.file.load import load, load_validated_copy
from tests.support.golden import ROOT


def test_loading_a_validated_copy_gives_the_same_plan_as_a_full_load(tmp_path: Path) -> None:
    files = [*ROOT.glob("plans/*.yaml"), *ROOT.glob("tests/integration/compat/stored/*/*/runs/*/*.yaml")]
    plans = [file for file in files if re.search("EtcdRestore|EtcdRepair", file.read_text())]
    assert len(plans) > 20
    for file in plans:
        assert load_validated_copy(file, base=tmp_path) == load(file, base=tmp_path), file
