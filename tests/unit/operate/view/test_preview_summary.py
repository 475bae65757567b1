"""The short preview: what a person can review before the outage."""

from dataclasses import replace

import pytest

from runbook.operate.planning.digest import with_digest
from runbook.operate.view.preview import summary, text
from runbook.plan.check import CheckStep
from runbook.plan.plan import Worker
from runbook.restore.procedure import PROCEDURE
from tests.support.fake.sessions import RUN_INPUTS, plan
from tests.support.golden import golden
from tests.support.steady import lines_with


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_summary_fits_on_a_page(nodes: int) -> None:
    lines = summary.render(with_digest(plan(nodes), RUN_INPUTS, PROCEDURE)).splitlines()
    assert len(lines) <= 60
    assert max(map(len, lines)) <= 120


def test_every_step_in_order_with_its_hosts_and_undo() -> None:
    lines = summary.render(with_digest(plan(3), RUN_INPUTS, PROCEDURE)).splitlines()
    places = [next(i for i, line in enumerate(lines) if f" {step.name()} " in line) for step in PROCEDURE.steps]
    assert places == sorted(places)
    assert all(
        (summary.NO_UNDO in lines[at]) is not bool(step.undo_short)
        for at, step in zip(places, PROCEDURE.steps, strict=True)
    )
    assert sum(summary.BARRIER in line for line in lines) == 2


def test_every_step_with_an_undo_has_a_summary_of_the_undo() -> None:
    from runbook.plan.step import Scope, Target

    for step in PROCEDURE.steps:
        if step.on is not Scope.WORKERS:
            assert bool(step.undo(Target(plan(3), RUN_INPUTS, plan(3).nodes[0]))) is bool(step.undo_short), step.id()


@pytest.mark.slow
def test_each_form_has_the_same_digest() -> None:
    whole = plan(3)
    forms = [
        summary.render(with_digest(whole, RUN_INPUTS, PROCEDURE)),
        text.render(with_digest(whole, RUN_INPUTS, PROCEDURE), appendix=False),
        text.render(with_digest(whole, RUN_INPUTS, PROCEDURE)),
    ]
    assert len({form.splitlines()[-1] for form in forms}) == 1
    assert len(forms[0]) < len(forms[1]) < len(forms[2])


def test_workers_and_absent_nodes_are_named() -> None:
    told = summary.render(
        with_digest(replace(plan(3), workers=(Worker("w1"),)), replace(RUN_INPUTS, absent=("m3",)), PROCEDURE)
    )
    golden(lines_with(told, "m3"))
    assert "w1" in told
    assert "all nodes" in told


def test_every_step_says_what_it_changes() -> None:
    told = summary.render(with_digest(replace(plan(3), workers=(Worker("w1"),)), RUN_INPUTS, PROCEDURE))
    assert all(
        isinstance(step, CheckStep) or (step.changes_short and step.changes_short in told) for step in PROCEDURE.steps
    )
