"""What is known of a step stands in its class: no other part of the program names one."""

import re
from pathlib import Path

import runbook
from runbook.operate.registry import sample_procedures
from runbook.plan.step import Effect
from runbook.restore.steps.protect import with_edit_steps

ROOT = Path(runbook.__file__).parent
STEP_FILES = re.compile(r"(restore|repair)/(?!checks/)|revert/(steps|removal_steps|sequence)\.py")


def test_no_step_is_named_outside_the_procedures() -> None:
    ids = {step.id() for one in sample_procedures() for step in (*one.steps, *one.rollback_steps)}
    named = re.compile(rf"\b({'|'.join(ids)})\b")
    elsewhere = [path for path in ROOT.rglob("*.py") if not STEP_FILES.match(str(path.relative_to(ROOT)))]
    assert len(elsewhere) > 200
    assert not [
        f"{path.relative_to(ROOT)}: {found[0]}" for path in elsewhere if (found := named.search(path.read_text()))
    ]


def test_a_restore_has_a_step_for_every_effect_and_a_repair_begins_no_outage() -> None:
    restore, repair, on_new_machines, *_ = sample_procedures()
    assert {Effect.REPLACES_DATA, Effect.EXPOSES_DATA, Effect.VERIFIES} <= set(on_new_machines.effects)
    assert set(with_edit_steps(restore).effects) == set(Effect) - {Effect.STAGES_OBJECTS}
    assert set(repair.effects) == {Effect.LOCKS, Effect.SAVES_CONFIG, Effect.VERIFIES}
