"""A step that people could not be told about is refused when its class is defined."""

from collections.abc import Sequence

import pytest

from runbook.plan.step import Action, Phase, Result, Step, Target
from runbook.restore.steps.prepare import LockHosts
from tests.support.golden import golden


def undo(self: Step, target: Target) -> Sequence[Action]:
    return []


def define(**attributes: object) -> type[Step]:
    return type("Toy", (Step,), {"phase": Phase.PREPARE, "state_when_done": "it was done", **attributes}, id="Toy")


def test_an_undo_needs_a_text_for_the_preview() -> None:
    with pytest.raises(TypeError, match=r"Toy .*undo_short"):
        define(undo=undo)
    assert define(undo=undo, undo_short="remove it").undo_short == "remove it"


def test_a_text_without_an_undo_is_a_promise_that_nobody_keeps() -> None:
    with pytest.raises(TypeError, match="Toy ") as caught:
        define(undo_short="remove it")
    golden(caught.value)


@pytest.mark.parametrize("name", ["phase", "state_when_done"])
def test_a_step_without_a_required_attribute_is_a_type_error(name: str) -> None:
    with pytest.raises(TypeError, match=f"Toy .*{name}"):
        type("Toy", (Step,), {key: "said" for key in ("phase", "state_when_done") if key != name}, id="Toy")


def test_the_id_is_stated_and_survives_a_new_name_of_the_class() -> None:
    with pytest.raises(TypeError, match="Renamed has no ID"):
        type("Renamed", (LockHosts,), {})
    assert type("Renamed", (LockHosts,), {}, id="LockHosts")().id() == "LockHosts"


def test_the_end_of_a_huge_line_is_shown_although_a_note_follows() -> None:
    assert "eeee / [cut]" in Result(3, err="e" * 100_000 + "\n[cut]").tail()
