"""The preview of a repair, as the command prints it."""

import json
from pathlib import Path

import pytest

from runbook import __version__
from runbook.operate.registry import procedure_for_plan
from runbook.operate.view.preview import repair
from runbook.plan.finding import Finding, Severity
from runbook.plan.step import RunInputs
from tests.support.driver.in_process import invoke
from tests.support.golden import golden
from tests.support.repair_plans import plan, text

EVERY = "restart: m1; renewCertificates: m1; clearAlarm: NOSPACE; remove: 8e9e05c52164694d; replace: m2; add: m3"


def shown(entries: str, directory: Path, *options: str) -> str:
    (file := directory / "plan.yaml").write_text(text(entries))
    result = invoke("preview", str(file), *options)
    assert result.exit_code == 0
    return result.stdout.replace(str(directory), ".")


def test_a_replacement(tmp_path: Path) -> None:
    golden(shown("replace: m2", tmp_path).rpartition("digest: ")[0].replace(__version__, "<VERSION>"))


@pytest.mark.slow
def test_every_form_has_the_same_digest_and_marks_what_has_no_undo(tmp_path: Path) -> None:
    document = json.loads(shown(EVERY, tmp_path, "--output=json"))
    texts = [shown(EVERY, tmp_path, *options) for options in ((), ("--commands",), ("--scripts",))]
    assert {one.split()[-1] for one in texts} == {document["digest"]}
    final = [step["id"] for step in document["steps"] if step["no_undo"]]
    assert final == ["Compact-3", "RemoveMember-4", "RemoveMember-5", "Promote-5", "Promote-6"]
    ids = [step["id"] for step in document["steps"]]
    assert len(ids) == len(set(ids))
    assert ids.index("TakeSnapshot-3") < ids.index(final[0])
    assert "restore" not in texts[0].lower()


@pytest.mark.parametrize(
    "entries", ["restart: m1", "replace: m2", "add: m3", EVERY], ids=["restart", "replace", "add", "every"]
)
def test_the_last_twelve_lines_before_the_prompt(entries: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    loaded = plan(entries)
    found = [Finding("Clocks", "m3", Severity.WARNS, "its clock is 9 s behind", "start chronyd")]
    if "replace" in entries:
        found.insert(0, Finding("NewerData", "m2", Severity.WARNS, "the data here has writes that the cluster lacks"))
    asked = repair.format_prompt(loaded, RunInputs(), procedure_for_plan(loaded), found)
    golden(asked)
    last = "\n".join(asked.splitlines()[-11:])  # an empty line follows
    assert all(part in last for part in (loaded.name, *(node.host for node in loaded.nodes), "You lose", "Rollback"))
    assert ("Newer data" in last) == ("replace" in entries)
