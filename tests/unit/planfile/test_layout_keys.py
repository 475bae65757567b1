"""``spec.etcd`` and ``spec.controlPlane``."""

from __future__ import annotations

from pathlib import Path

import pytest

from runbook.planfile import load as planfile
from runbook.planfile.problems import PlanErrors
from tests.support import repair_plans
from tests.support.golden import golden

REPAIR = repair_plans.text("restart: m1")
RESTORE = REPAIR.replace("EtcdRepair", "EtcdRestore").replace("repair:\n    - {restart: m1}", "snapshot: {from: /s.db}")
PLANS = pytest.mark.parametrize("plan", [RESTORE, REPAIR], ids=["restore", "repair"])


def digest(text: str) -> str:
    return planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0].digest()


@PLANS
def test_static_pods_are_the_default_and_naming_them_keeps_the_digest(plan: str) -> None:
    named = "  etcd: {runsAs: static-pod}\n  controlPlane: {runsAs: static-pod, hosts: []}\n"
    assert digest(plan + named) == digest(plan)


@PLANS
def test_other_layouts_are_refused_all_at_once(plan: str) -> None:
    other = "  etcd: {runsAs: systemd, unit: etcd.service}\n"
    other += "  controlPlane: {runsAs: systemd, hosts: [{name: api1, host: 10.0.1.30}]}\n"
    with pytest.raises(PlanErrors) as caught:
        digest(plan + other)
    assert len(caught.value.problems) == 3
    golden(*caught.value.problems)


def test_a_static_pod_has_no_unit() -> None:
    with pytest.raises(PlanErrors) as caught:
        digest(RESTORE + "  etcd: {unit: etcd.service}\n")
    golden(*caught.value.problems)
