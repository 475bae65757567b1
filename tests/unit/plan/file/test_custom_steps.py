"""``spec.steps`` in a plan file."""

from pathlib import Path

import pytest

from runbook.plan.custom_step import CustomStep
from runbook.plan.file import load as planfile
from runbook.plan.file.problems import PlanErrors
from runbook.plan.plan import Plan

PLAN = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: prod}
spec:
  snapshot: {from: /s.db}
  nodes: [{name: m1, host: 10.0.1.10, peerURLs: ["https://10.0.1.10:2380"]}]
  steps:
"""
GOOD = "name: a, at: before-outage, run: x"


def read(*steps: str, head: str = PLAN) -> Plan:
    text = head + "".join(f"  - {{{step}}}\n" for step in steps)
    return planfile.read(text.encode(), Path("p.yaml"), base=Path("/"))[0]


def places_of_errors(*steps: str, head: str = PLAN) -> list[str]:
    with pytest.raises(PlanErrors) as raised:
        read(*steps, head=head)
    lines = [line for line in raised.value.message.splitlines() if line.startswith("p.yaml:")]
    return [": ".join(line.split(": ")[:2]) for line in lines]


def test_every_key_is_read() -> None:
    whole = "name: b, at: after-verify, on: m1, run: true, undo: y, timeout: 2m, onFailure: warn"
    assert read(GOOD, whole, "name: c, at: before-controllers, pause: Ask.").steps == (
        CustomStep("a", "before-outage", "local", "x", on_failure="halt"),
        CustomStep("b", "after-verify", "m1", "true", "y", timeout=120, on_failure="warn"),
        CustomStep("c", "before-controllers", pause="Ask."),
    )


@pytest.mark.parametrize(
    ("step", "column", "key"),
    [
        ("name: a, at: after-verify, run: x", 12, ".name"),
        ("name: b, at: after-outage, run: x", 19, ".at"),
        ("name: b, run: x", 5, ".at"),
        ("name: b, at: after-verify", 5, ""),
        ("name: b, at: after-verify, undo: x", 5, ""),
        ("name: b, at: after-verify, run: ' '", 38, ".run"),
        ("name: b, at: after-verify, run: [a]", 38, ".run"),
        ("name: b, at: after-verify, run: x, pause: y", 48, ".pause"),
        ("name: b, at: after-verify, pause: y, undo: x", 49, ".undo"),
        ("name: b, at: after-verify, pause: y, timeout: 1s", 52, ".timeout"),
        ("name: b, at: after-verify, run: x, on: m2", 45, ".on"),
        ("name: b, at: after-verify, run: x, on: workers", 45, ".on"),
        ("name: b, at: after-verify, run: x, timeout: 0s", 50, ".timeout"),
        ("name: b, at: after-verify, run: x, onFailure: go", 52, ".onFailure"),
        ("name: b, at: after-verify, run: x, when: y", 41, ".when"),
    ],
)
def test_a_mistake_is_one_error_with_line_and_column(step: str, column: int, key: str) -> None:
    assert places_of_errors(GOOD, step) == [f"p.yaml:9:{column}: spec.steps[1]{key}"]


def test_a_plan_has_at_most_fifty_steps() -> None:
    steps = [f"name: s{number}, at: after-verify, run: x" for number in range(51)]
    assert len(read(*steps[:50]).steps) == 50
    assert places_of_errors(*steps) == ["p.yaml:8:3: spec.steps"]


def test_a_repair_has_no_steps() -> None:
    repair = PLAN.replace("EtcdRestore", "EtcdRepair").replace("snapshot: {from: /s.db}", "repair: [{restart: m1}]")
    assert places_of_errors(GOOD, head=repair) == ["p.yaml:7:3: spec.steps"]
