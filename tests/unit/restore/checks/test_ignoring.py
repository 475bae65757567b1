"""``--ignore-check`` and ``spec.ignoreChecks``: a prediction can be passed, on record, and a guard cannot."""

import json
import shlex
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from runbook.engine.runs.directory import all_runs
from runbook.hosts.programs import data_location
from runbook.operate.registry import known_checks
from runbook.plan.check import Check, CheckList
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import Result, RunInputs, Target
from runbook.restore.checks.runner import inspect
from tests.support import repair_plans
from tests.support.driver.base import TypedCommand
from tests.support.driver.fake import FakeDriver
from tests.support.fake.clock import FakeClock
from tests.support.golden import golden
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, HealthyHosts, change_answer, fixed_answer
from tests.support.manifest_edits import edit
from tests.support.patching import everywhere
from tests.unit.restore.checks import faults
from tests.unit.restore.checks.faults import CASES, FaultSetup

CAN_BLOCK = {check.reference(): check for check in known_checks().values() if check.severity is not Severity.WARNS}
PREDICTIONS = [reference for reference, check in CAN_BLOCK.items() if check.if_ignored]
GUARDS = [reference for reference, check in CAN_BLOCK.items() if check.guards]
IGNORE_ROOM = ("--ignore-check", "disk-space")
FORCED = ["alarms-before"]
"""Checks whose verdict is forced, because they object to nothing that a host can say. They are made to crash."""

Fault = Callable[[Plan, RunInputs], list[Finding]]
"""Runs one check on faulty hosts, and ignores what this plan and these inputs name."""


def load_fault(path: Path) -> Fault:
    return partial(faults.of_case(path).findings, CAN_BLOCK[path.parent.name])


def crash(check: Check) -> Fault:
    """Keep the check's ID and declaration, and let its judgement fail."""

    class Crashing(Check, id=check.id()):
        if_ignored = check.if_ignored
        guards = check.guards

        def judge(self, *_) -> Iterator[Finding]:
            raise KeyError("bug")

    return partial(faults.Fault().findings, Crashing())


def require_no_crash(fault: Fault) -> list[Finding]:
    """Return the blocking findings, none of which may come from a crash of the check."""
    blocking = [finding for finding in fault(PLAN, RUN_INPUTS) if finding.is_blocking]
    assert not [finding for finding in blocking if "the check itself failed" in finding.saw]
    return blocking


def is_refusal(blocking: list[Finding], saw: str = "", *, ignorable: bool) -> bool:
    has_words = any(saw in finding.saw for finding in blocking)
    return has_words and all(finding.is_ignorable == ignorable for finding in blocking)


def require_fault(responder: FakeDriver, reference: str, *, ignorable: bool) -> Fault:
    """Take the check's row in ``faults.py``, or else one of its cases."""
    check = CAN_BLOCK[reference]
    if reference in FORCED:
        return crash(check)
    if row := (faults.IGNORABLE if ignorable else faults.GUARDED).get(reference):
        fault = partial(row.build(FaultSetup(responder.home, responder.patch)).findings, check)
        assert is_refusal(require_no_crash(fault), row.saw, ignorable=ignorable), fault()
        return fault
    for case in map(load_fault, sorted(CASES.glob(f"{reference}/*.yaml"))):
        if is_refusal(require_no_crash(case), ignorable=ignorable):
            return case
    pytest.fail(f"nothing makes {reference} block with ignorable={ignorable}: add a case, or a row to faults.py")


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


@pytest.fixture
def no_digests(monkeypatch: pytest.MonkeyPatch) -> None:
    """A run's digests take half of a row's time. Only `--approve` and `resume` compare them."""
    for name in ("operate.planning.prepare.digest_of", "operate.planning.digest.steps_digest"):
        monkeypatch.setattr(f"runbook.{name}", lambda *_, **__: "0" * 64)


def cause(responder: FakeDriver, fault: Fault, *groups: str) -> None:
    def inspect_with_fault(checks: CheckList, plan: Plan, inputs: RunInputs, *_, **__) -> list[Finding]:
        return fault(plan, inputs) if checks.name in (groups or ("preflight",)) else []

    everywhere(responder.patch, "runbook.restore.checks.runner.inspect", inspect_with_fault)


def fill_disk(responder: FakeDriver, *groups: str) -> None:
    cause(responder, load_fault(CASES / "disk-space/too-small.yaml"), *groups)


def require_ignoring_command(refusal: TypedCommand) -> list[str]:
    """Return the arguments of the refusal's last command, which must be the one that ignores."""
    words = shlex.split(refusal.next[-1], comments=True)
    assert "--ignore-check" in words
    return words[1:]


def run_for_json(responder: FakeDriver, *words: str, code: int = 0):
    return json.loads(responder.runbook(*words, "--output", "json", code=code).stdout)


def list_ignored_in_status(responder: FakeDriver) -> set[str]:
    warnings = run_for_json(responder, "status", all_runs()[0].id)["open_warnings"]
    return {warning["reference"] for warning in warnings if warning.get("ignored")}


def ignore_in_plan(responder: FakeDriver, reference: str, reason: str = "thin volumes") -> None:
    text = responder.plan_path.read_text().partition("  ignoreChecks")[0]
    responder.plan_path.write_text(f'{text}  ignoreChecks: [{{check: {reference}, reason: "{reason}"}}]\n')


def test_each_check_that_can_block_declares_whether_it_can_be_ignored() -> None:
    assert {*PREDICTIONS, *GUARDS} == set(CAN_BLOCK)
    assert not {"locks", "snapshot-whole", "members", "peers", "bump", "quorum", "newer-data"} & {*PREDICTIONS}


def test_every_fault_is_used() -> None:
    assert set(FORCED) <= set(CAN_BLOCK)
    assert set(faults.IGNORABLE) <= set(PREDICTIONS) - set(FORCED)
    assert set(faults.GUARDED) <= set(GUARDS) - set(FORCED)


@pytest.mark.slow
@pytest.mark.usefixtures("no_digests")
@pytest.mark.parametrize("reference", PREDICTIONS)
def test_the_printed_command_passes_a_prediction(responder: FakeDriver, reference: str) -> None:
    cause(responder, require_fault(responder, reference, ignorable=True))
    refusal = responder.runbook("run", str(responder.plan_path), "--yes", "--pause-at", "before-outage", code=3)
    assert str(CAN_BLOCK[reference].if_ignored).rpartition("'")[2] in refusal.next[-1]  # a note has no quotes
    assert "--yes" not in require_ignoring_command(refusal)
    paused = responder.runbook(*require_ignoring_command(refusal), "--yes", code=4)
    assert "Reference: paused" in " ".join(paused.stderr.split())
    (ignored,) = list_ignored_in_status(responder)
    assert ignored in (reference, *CAN_BLOCK[reference].predicting_codes)


@pytest.mark.slow
@pytest.mark.usefixtures("no_digests")
@pytest.mark.parametrize("reference", GUARDS)
def test_a_guard_refuses_with_its_way_out(responder: FakeDriver, reference: str) -> None:
    check = CAN_BLOCK[reference]
    fault = require_fault(responder, reference, ignorable=False)
    blocking = [finding for finding in fault(PLAN, RUN_INPUTS.ignoring(list(CAN_BLOCK))) if finding.is_blocking]
    assert blocking
    assert all(finding.do for finding in blocking)
    assert all(finding.ignoring_fields() == {"ignorable": False} for finding in blocking)
    cause(responder, fault)
    words = ("run", str(responder.plan_path), "--yes", "--ignore-check", reference, "--output", "json")
    may_be_named = check.if_ignored or check.may_ignore_unrecognised_results()
    (result,) = responder.results(responder.runbook(*words, code=3 if may_be_named else 2))
    assert (blocking[0].do if may_be_named else check.advice) in result["error"]
    assert "cannot be ignored" in result["error"]


def test_a_manifest_that_cannot_be_saved_is_not_offered_to_be_ignored() -> None:
    blocking = require_no_crash(load_fault(CASES / "manifests/missing.yaml"))
    assert is_refusal(blocking, ignorable=False)


@pytest.mark.slow
def test_a_check_that_both_predicts_and_guards_can_be_ignored_only_in_the_recorded_cases() -> None:
    lines = []
    for reference in sorted({*PREDICTIONS} & {*GUARDS}):
        for path in sorted(CASES.glob(f"{reference}/*.yaml")):
            results = load_fault(path)(PLAN, RUN_INPUTS.ignoring([reference]))
            if any(finding.ignored for finding in results) and not any(finding.is_blocking for finding in results):
                lines.append(f"{reference}/{path.stem}")
    golden(*lines)


@pytest.mark.parametrize(
    ("reference", "passes"),
    [
        pytest.param("disk-space", True, id="a prediction"),
        pytest.param("etcd-flags", False, id="a prediction that also guards"),
        pytest.param("members", False, id="a guard"),
    ],
)
def test_a_crashed_check_can_be_ignored_unless_it_guards(reference: str, passes: bool) -> None:
    (finding,) = crash(CAN_BLOCK[reference])(PLAN, RUN_INPUTS.ignoring([reference]))
    assert finding.ignored == passes
    assert finding.is_blocking == (not passes)


def test_an_ignored_finding_does_not_hide_that_its_host_fell_silent() -> None:
    class Guess(Check, id="Guess"):
        if_ignored = "it fails"

        def host_commands(self, target: Target):
            return CAN_BLOCK["other-jobs"].host_commands(target)

        def judge(self, *_) -> Iterator[Finding]:
            yield self.blocks("m2", "the others cannot reach it", "open the port")

    hosts = HealthyHosts(PLAN, [lambda target, _, healthy: Result(None) if target.name == "m2" else healthy])
    checks = CheckList("two", (Guess(), CAN_BLOCK["other-jobs"]))
    targets = [Target(PLAN, RUN_INPUTS, node) for node in PLAN.nodes]
    results = inspect(checks, PLAN, RUN_INPUTS.ignoring(["guess"]), hosts, targets, FakeClock())
    assert [(finding.host, finding.silent) for finding in results if finding.is_blocking] == [("m2", True)]


@pytest.mark.slow
@pytest.mark.parametrize("reference", ["all", "DiskSpace", "locks", "nodes-ready", "revert-destroys-data"])
def test_ignoring_a_guard_or_an_unknown_check_id_is_a_usage_error(responder: FakeDriver, reference: str) -> None:
    plan = str(responder.plan_path)
    error = run_for_json(responder, "preview", plan, "--ignore-check", reference, code=2)
    assert error["reference"] == "ignore-check"
    golden(error["error"])
    ignore_in_plan(responder, reference)
    (problem,) = run_for_json(responder, "validate", plan, code=2)["errors"]
    assert problem["path"] == "spec.ignoreChecks[0].check"
    assert problem["line"] == 11
    responder.runbook("run", plan, "--yes", code=2)
    assert not all_runs()


def test_an_entry_needs_a_reason(responder: FakeDriver) -> None:
    ignore_in_plan(responder, "disk-space", " ")
    (problem,) = run_for_json(responder, "validate", str(responder.plan_path), code=2)["errors"]
    assert problem["path"] == "spec.ignoreChecks[0].reason"


@pytest.mark.slow
def test_the_digest_covers_the_ids(responder: FakeDriver) -> None:
    def preview_digest(*options: str) -> str:
        return str(run_for_json(responder, "preview", str(responder.plan_path), *options)["digest"])

    plain = preview_digest()
    both = preview_digest(*IGNORE_ROOM, "--ignore-check", "quota")
    responder.runbook("run", str(responder.plan_path), "--approve", plain, *IGNORE_ROOM, code=2)
    responder.runbook("run", str(responder.plan_path), "--approve", both, "--ignore-check", "quota", *IGNORE_ROOM)
    ignore_in_plan(responder, "disk-space")
    assert preview_digest() != plain


@pytest.mark.slow
def test_the_dry_run_offers_the_option_and_names_a_needless_entry(responder: FakeDriver) -> None:
    dry_run = ("preview", "--check", str(responder.plan_path))
    fill_disk(responder)
    assert [row["ignorable"] for row in run_for_json(responder, *dry_run, code=3)["findings"] if row["do"]] == [True]
    refusal = responder.runbook(*dry_run, code=3)
    assert "ignored [disk-space]" in responder.runbook(*require_ignoring_command(refusal)).stdout
    ignore_in_plan(responder, "quota")
    passed = run_for_json(responder, *dry_run, *IGNORE_ROOM)
    warnings = {row["reference"]: row.get("ignored") for row in passed["findings"] if row["severity"] == "warns"}
    assert warnings == {"disk-space": True, "quota": None}
    assert passed["next"] == [f"runbook run {responder.quoted} --ignore-check disk-space --output json"]


def test_no_command_is_offered_that_a_guard_would_refuse(responder: FakeDriver) -> None:
    responder.findings["preflight"] = [CAN_BLOCK[name].blocks("m2", "bad", "mend it") for name in ("quota", "members")]
    assert "--ignore-check" not in responder.runbook("run", str(responder.plan_path), "--yes", code=3).stderr


@pytest.mark.slow
def test_the_prompt_the_result_and_the_reports_have_the_entry_and_its_reason(responder: FakeDriver) -> None:
    texts: list[str] = []
    responder.patch.setattr("runbook.cli.run.build_confirmer", lambda *_, **__: texts.append)
    fill_disk(responder)
    ignore_in_plan(responder, "disk-space")
    result = responder.runbook("run", str(responder.plan_path))
    texts += [
        result.stdout.rpartition("Warnings:")[2],
        responder.runbook("report").stdout,
        responder.runbook("report", "--output", "html").stdout,
    ]
    assert len(texts) == 4
    assert "DiskSpace" not in texts[2]
    assert all("ignored" in text for text in texts)
    assert all("thin volumes" in text for text in texts)
    assert any(row.get("ignored") for row in run_for_json(responder, "report")["findings"])


@pytest.mark.slow
def test_what_resume_ignores_holds_for_the_rollback(responder: FakeDriver) -> None:
    responder.restore("--pause-at", "before-outage", code=4)
    fill_disk(responder, "preflight", "return")
    responder.runbook("resume", "--ignore-check", "locks", code=2)
    responder.runbook("resume", *IGNORE_ROOM, "--output", "json")
    responder.runbook("rollback", "--discard-writes")
    assert list_ignored_in_status(responder) == {"disk-space"}


@pytest.mark.slow
def test_a_resume_that_was_refused_leads_to_a_new_run(responder: FakeDriver) -> None:
    responder.restore("--pause-at", "before-outage", "--ignore-check", "quota", code=4)
    cause(responder, load_fault(CASES / "services-start/wrong-flag.yaml"))
    (result,) = responder.results(responder.runbook("resume", "--output", "json", code=3))
    options = "--ignore-check quota --pause-at before-outage --ignore-check services-start"
    assert result["next"][-1] == f"runbook run {responder.quoted} {options}"


@pytest.mark.slow
def test_the_printed_command_passes_a_check_of_a_late_rollback(responder: FakeDriver) -> None:
    responder.restore()
    fill_disk(responder, "return")
    responder.runbook("rollback", "--discard-writes", "--ignore-check", "locks", code=2)
    refusal = responder.runbook("rollback", "--discard-writes", code=3)
    assert "ignored [disk-space]" in responder.runbook(*require_ignoring_command(refusal)).stdout


@pytest.mark.slow
def test_the_printed_command_passes_a_check_of_a_node_that_catches_up(responder: FakeDriver) -> None:
    responder.restore("--without", "m2")
    fill_disk(responder)
    refusal = responder.runbook("resume", code=4)
    responder.runbook(*require_ignoring_command(refusal))
    assert list_ignored_in_status(responder) == {"disk-space"}


@pytest.mark.slow
def test_the_printed_command_passes_a_check_of_a_changed_manifest(responder: FakeDriver) -> None:
    responder.restore()
    edit(responder.world.hosts["m2"], "kube-scheduler.yaml")
    finding = CAN_BLOCK["pod-names"].predicts("m2", "a label is missing", "add it")
    responder.patch.setattr("runbook.operate.nodes.changed_manifests.find_problems", lambda *_: [finding])
    refusal = responder.runbook("rollback", "--discard-writes", "--accept-manifest", "m2", code=4)
    responder.runbook(*require_ignoring_command(refusal))
    assert list_ignored_in_status(responder) == {"pod-names"}


@pytest.mark.slow
def test_a_host_whose_disk_cannot_be_examined_can_be_left_out(responder: FakeDriver) -> None:
    cause(responder, load_fault(CASES / "data-disk/timeout.yaml"))
    words = ("run", str(responder.plan_path), "--yes", "--pause-at", "before-outage")
    assert "--without m2" in " ".join(responder.runbook(*words, code=3).stderr.split())
    responder.silent.add("m2")
    assert "Reference: paused" in " ".join(responder.runbook(*words, "--without", "m2", code=4).stderr.split())


@pytest.mark.parametrize(
    ("plan", "hosts"),
    [
        pytest.param(PLAN, "", id="all disks"),
        pytest.param(replace(PLAN, snapshot=replace(PLAN.snapshot, node="m2")), "m2", id="has the snapshot"),
        pytest.param(repair_plans.plan("restart: m2"), "m2", id="under repair"),
    ],
)
def test_leaving_out_is_not_advised_for_a_disk_that_the_run_needs(plan: Plan, hosts: str) -> None:
    fault = faults.Fault(plan, [change_answer(data_location.LOOK, fixed_answer(code=124), on=hosts)])
    (finding,) = (finding for finding in fault.findings(CAN_BLOCK["data-disk"]) if finding.host == "m2")
    assert finding.is_blocking
    assert "umount -l" in finding.do
    assert "--without" not in finding.do
