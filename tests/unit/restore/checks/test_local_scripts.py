"""Where a plan's local commands start, and which missing scripts the dry run names."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.checks.shell_text import scripts_in
from runbook.plan.custom_step import CustomStep
from runbook.plan.plan import CustomCheck, RestorePlan, Snapshot, Verify
from runbook.plan.step import RunInputs
from runbook.restore.checks.local_scripts import LocalScripts
from runbook.restore.checks.runner import run_locally
from runbook.restore.checks.verify.workloads import OwnChecks
from tests.support.healthy_cluster import PLAN, findings


@pytest.mark.parametrize(
    ("text", "scripts"),
    [
        ("./smoke.sh --url a/b", ["./smoke.sh"]),
        (
            "A=1 timeout 5 bin/smoke && bash -eu 'my check.sh' | python3 ../a.py",
            ["bin/smoke", "my check.sh", "../a.py"],
        ),
        ("true # it's fine\n./a.sh \\\n  b/c", ["./a.sh"]),
        ("kubectl get deploy/a > out/file; sh -c 'x'; python -m a.b; $BIN/a.sh", []),
        ("cd elsewhere && ./a.sh", []),
    ],
)
def test_script_paths_are_found_in_a_shell_command(text: str, scripts: list[str]) -> None:
    assert [script.path for script in scripts_in(text)] == scripts


def test_a_check_prefers_this_directory_and_a_step_does_not(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    beside = tmp_path / "prod"
    beside.mkdir()
    verify = Verify(checks=(CustomCheck("smoke", "local", "sh smoke.sh"),))
    steps = (CustomStep("pause", "before-outage", run="sh smoke.sh"),)
    plan = RestorePlan("prod", (), verify=verify, steps=steps, snapshot=Snapshot("a", Path("a")), directory=beside)

    def missing() -> list[str]:
        return [fault.partition(":")[0] for fault in LocalScripts().look(plan, RunInputs())]

    def start_of_the_check() -> Path:
        (command,) = OwnChecks().local_commands(plan, RunInputs())
        return Path(run_locally(command).out.strip())

    assert missing() == ["spec.verify.checks[0].run", "spec.steps[0].run"]
    (beside / "smoke.sh").write_text("pwd")
    assert (missing(), start_of_the_check()) == ([], beside)
    (tmp_path / "smoke.sh").write_text("pwd")
    assert start_of_the_check() == tmp_path
    (beside / "smoke.sh").unlink()
    assert missing() == ["spec.steps[0].run"]


def test_the_dry_run_warns_of_a_missing_script(tmp_path: Path) -> None:
    plan = replace(PLAN, verify=Verify(checks=(CustomCheck("smoke", "local", "./no-smoke.sh"),)), directory=tmp_path)
    (finding,) = [finding for finding in findings(plan=plan) if finding.check == LocalScripts.id()]
    assert finding.severity == "warns"
    assert "./no-smoke.sh" in finding.saw
