"""Whatever the question names as not reverted is in the result too, because with --yes nobody reads the question."""

import io
from dataclasses import replace

import pytest

from runbook.engine.runs.run_history import RunHistory
from runbook.plan import note_ids
from runbook.plan.repairs import repairs_for_journal
from runbook.revert.checks.beforehand import Undeletable
from runbook.revert.deletions import packing
from runbook.revert.merge import kept_fields
from runbook.revert.parcel import parcel
from runbook.revert.parcel.parcel import ParcelNote
from runbook.revert.preparation import deleted_objects
from runbook.revert.view import result
from runbook.snapshots.etcd_files.objects import controlled
from tests.support.deleted_shop import SHOP, make_object
from tests.unit.revert.test_revert import build_plan, change, make_config, mark_revision, select

NO_PART_OF_A_MISTAKE = (controlled.CONTROLLED, controlled.TRANSIENT, "copied-annotation")
REMEDIES = {
    **{name: do for name, (_, do) in (packing._NOTES | kept_fields._NOTES).items() if name not in NO_PART_OF_A_MISTAKE},
    **dict.fromkeys((note_ids.UNATTRIBUTED, note_ids.OLDER), ""),
    **dict.fromkeys((*note_ids.TASKS, note_ids.GITOPS, "volumes-left-out", "a-future-warning"), "do something"),
}
"""Each note about something that a revert leaves, with its advice. Only a note with advice is a warning."""


def capture(target, before):
    return deleted_objects.capture_deleted_objects(
        build_plan(target, f"member://freshest?until={before}"), io.StringIO()
    )


def show_result(world, plan):
    lines = [{"event": "finding", **vars(finding)} for finding in world.judged(Undeletable(), plan)]
    history = RunHistory({"repair": repairs_for_journal(plan.repair)}, lines=lines, status="complete")
    texts = [*result.format_remainder(history), *(task["why"] for task in result.list_tasks(history))]
    return " ".join(" ".join(texts).split())


@pytest.fixture
def before(world):
    """The revision before a mistake that changes two ConfigMaps."""
    configs = [make_config("prices"), make_config("limits")]
    world.put(SHOP, *configs)
    revision = mark_revision(world)
    world.put(*(change(config, data={"value": "bad"}) for config in configs))
    return revision


def test_the_result_repeats_each_note_about_what_is_left(world, before):
    plan = capture("namespace/shop", before)
    notes = [ParcelNote(name, f"<{name}>", do) for name, do in REMEDIES.items()]
    shown = show_result(world, replace(plan, deleted_objects=parcel.with_notes(plan.deleted_objects, notes)))
    assert [note.id for note in notes if note.saw not in shown] == []


def test_the_result_names_a_new_object_that_stays(world, before):
    world.put(make_object("ConfigMap", "stray"))
    assert "configmap/shop/stray" in show_result(world, capture("namespace/shop", before))


def test_the_result_says_that_a_saved_copy_may_lack_selected_objects(world, before, tmp_path):
    select(world, before, "configmap/shop/prices")
    (copy,) = tmp_path.rglob("*.sealed")
    plan = deleted_objects.capture_deleted_objects(build_plan("namespace/shop", str(copy)), io.StringIO())
    (note,) = (note for note in parcel.read_notes(plan.deleted_objects) if note.id == note_ids.PARTIAL_COPY)
    assert note.do in show_result(world, plan)
