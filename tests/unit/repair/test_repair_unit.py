"""Before a repair, a setting in etcd's unit can be ignored unless it endangers data."""

import pytest

from runbook.control_plane.supervisors.systemd import scripts
from runbook.plan.check import CheckList
from runbook.plan.step import Command, Result, Target
from runbook.repair.checks.units import RepairUnit
from runbook.restore.checks.runner import inspect
from tests.support import healthy_cluster as healthy
from tests.support.discovered_hosts import IPS
from tests.support.fake.clock import FakeClock
from tests.support.unit_repairs import OTHER_DATA, PLAN, REFUSED
from tests.support.units import kubespray


@pytest.mark.parametrize(
    ("edits", "ignored"),
    [([], []), ([REFUSED], [True]), ([REFUSED, OTHER_DATA], [True, False])],
)
def test_only_predictions_are_ignored(monkeypatch: pytest.MonkeyPatch, edits, ignored: list[bool]) -> None:
    etcd = kubespray("m2", IPS["m2"])
    for old, new in edits:
        etcd = etcd.changed(old, new)
    usual = healthy.healthy_answer

    def answer(target: Target, command: Command) -> Result:
        if {scripts.READ, scripts.AS_REPAIRED} & set(healthy.plain_argv(command)):
            return Result(0, etcd.answer())
        return usual(target, command)

    monkeypatch.setattr(healthy, "healthy_answer", answer)
    inputs = healthy.RUN_INPUTS.ignoring(["repair-unit"])
    targets = [Target(PLAN, inputs, node) for node in PLAN.nodes]
    checks = CheckList("alone", (RepairUnit(),))
    findings = inspect(checks, PLAN, inputs, healthy.HealthyHosts(PLAN, []), targets, FakeClock())
    assert [finding.ignored for finding in healthy.not_ok(findings)] == ignored
