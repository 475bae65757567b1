"""The scripts that compare a manifest with its saved copy, with the real cmp."""

import subprocess

import pytest

from runbook.control_plane.supervisors.static_pods import scripts
from runbook.plan.step import Result


@pytest.mark.parametrize("script", [scripts.IN_PLACE, scripts.MANIFESTS_PRESENT], ids=["in place", "present"])
@pytest.mark.parametrize("edited", ["kind: Pod\n# added\n", "kind:", "kind: Job\n"], ids=["longer", "shorter", "other"])
def test_the_reason_says_that_the_manifest_was_changed(script, edited, tmp_path):
    for folder, text in (("live", edited), ("saved", "kind: Pod\n")):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "etcd.yaml").write_text(text)
    command = ["sh", "-c", script, "runbook", "live", "saved", "etcd.yaml"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    result = Result(done.returncode, done.stdout, done.stderr)
    assert result.code == 1
    assert result.tail() == "live/etcd.yaml was changed since this run saved it (saved/etcd.yaml)"
