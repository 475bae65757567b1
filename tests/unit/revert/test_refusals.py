"""What the checks before a revert say about busy, refused and missing objects."""

import gzip
import io
import json
from functools import partial

import pytest

from runbook.base import typed_command
from runbook.base.errors import NextStep
from runbook.cli.main import cli, find_verb
from runbook.operate.advice.past_checks import add_ways_past_checks
from runbook.plan.step import Result
from runbook.revert.apply import rehearsal
from runbook.revert.apply.refusals import Cause, Refusal, advise_on_refused, parse_refusal
from runbook.revert.checks.references import ReferencesExist
from runbook.revert.checks.reverts import Revertible
from runbook.revert.parcel.item import CLAIM, DEFINITION, NAMESPACE, STATEFUL_SET, VOLUME, ObjectId, id_of
from runbook.revert.preparation import deleted_objects
from tests.support.deleted_shop import SHOP, make_object
from tests.unit.revert.test_revert import build_plan, change, make_config, mark_revision

PRICES = ObjectId("ConfigMap", "shop", "prices")
RUN = NextStep("runbook run revert.yaml")
CONFLICT = (
    'Error from server (Conflict): error when replacing "STDIN": Operation cannot be fulfilled on configmaps "prices": '
    "the object has been modified; please apply your changes to the latest version and try again\n"
)
IMMUTABLE = 'The ConfigMap "prices" is invalid: data: Forbidden: field is immutable when `immutable` is set'
WEBHOOK = 'Error from server (InternalError): Internal error occurred: failed calling webhook "a.example.com"'


def type_revert(monkeypatch):
    words = ("revert", "-n", "shop", "--change", "5", "--host", "cp1")
    monkeypatch.setattr(typed_command, "_typed", typed_command.TypedCommand(words, partial(find_verb, cli)))


def serve(world, monkeypatch, errors=()):
    """Let kubectl read the world's objects. Each dry run fails with the next of ``errors``, as long as there is one."""
    remaining = list(errors)
    answer_otherwise = world.answer

    def answer(command):
        if rehearsal.FEED not in command.argv:
            return answer_otherwise(command)
        bodies = [json.loads(line) for line in gzip.decompress(command.input).splitlines()]
        if "get" in command.argv:
            items = [body for body in world.live.values() if id_of(body) in map(id_of, bodies)]
            return Result(0, json.dumps({"kind": "List", "items": items}))
        if remaining:
            return Result(1, "", remaining.pop(0))
        return Result(
            0, "".join("\t".join((body["apiVersion"], body["kind"], *id_of(body)[1:], "\n")) for body in bodies)
        )

    monkeypatch.setattr(world, "answer", answer)


def list_problems(world, check, before, **keys):
    plan = build_plan("namespace/shop", f"member://freshest?until={before}", **keys)
    findings = world.judged(check, deleted_objects.capture_deleted_objects(plan, io.StringIO()))
    return [finding for finding in findings if finding.needs_attention]


def spoil_prices(world):
    world.put(SHOP, good := make_config("prices"))
    before = mark_revision(world)
    world.put(change(good, data={"value": "bad"}))
    return before


@pytest.mark.parametrize("count", [3, 100])
def test_a_busy_object_is_not_refused(world, monkeypatch, count):
    serve(world, monkeypatch, [CONFLICT] * count)
    assert list_problems(world, Revertible(), spoil_prices(world)) == []


def test_a_busy_object_is_tried_until_its_refusal_shows(world, monkeypatch):
    serve(world, monkeypatch, [CONFLICT, CONFLICT, IMMUTABLE, IMMUTABLE])
    (refusal,) = list_problems(world, Revertible(), spoil_prices(world))
    assert refusal.is_blocking
    assert IMMUTABLE in refusal.saw


def test_the_first_next_command_after_a_refused_object_has_partial(world, monkeypatch):
    serve(world, monkeypatch, [WEBHOOK] * 3)
    type_revert(monkeypatch)
    first, *_ = add_ways_past_checks([RUN], list_problems(world, Revertible(), spoil_prices(world)), RUN)
    assert first.command == "runbook revert -n shop --change 5 --host cp1 --partial"


@pytest.mark.parametrize(
    ("errors", "expected"),
    [
        pytest.param(f"{IMMUTABLE}\n  a diff", Refusal(Cause.IMMUTABLE, IMMUTABLE), id="a diff follows"),
        pytest.param(f"Warning: old\n{WEBHOOK}", Refusal(Cause.ADMISSION, WEBHOOK), id="a warning comes first"),
        pytest.param("It is invalid: \n* a\n* b", Refusal(Cause.OTHER, "It is invalid: * a"), id="a list of faults"),
    ],
)
def test_a_refusal_has_the_first_line_of_the_message(errors, expected):
    assert parse_refusal(PRICES, errors) == expected


def test_the_refusal_of_a_secret_has_its_cause_but_no_text():
    assert parse_refusal(ObjectId("Secret", "shop", "db"), IMMUTABLE) == Refusal(Cause.IMMUTABLE)


@pytest.mark.parametrize(("cause", "word"), [(Cause.ADMISSION, "webhook"), (Cause.IMMUTABLE, "delete")])
def test_only_the_advice_that_fits_is_given(cause, word):
    advice = advise_on_refused({PRICES: Refusal(cause)})
    assert [each for each in ("webhook", "delete") if each in advice] == [word]


@pytest.mark.parametrize("kind", [CLAIM, VOLUME, NAMESPACE, DEFINITION, STATEFUL_SET, "Sql.example.com"])
@pytest.mark.parametrize("cause", Cause)
def test_no_advice_deletes_an_object_that_may_have_data(kind, cause):
    assert "delete" not in advise_on_refused({ObjectId(kind, "", "orders"): Refusal(cause)})


@pytest.mark.parametrize("has_end", [True, False])
def test_a_claim_that_was_created_again_names_its_old_volume(world, monkeypatch, has_end):
    serve(world, monkeypatch)
    old = make_object("PersistentVolumeClaim", "db", spec={"volumeName": "disk-old"})
    world.put(SHOP, make_object("PersistentVolume", "disk-old"), old)
    before = mark_revision(world)
    world.delete(old)
    keys = {"through": mark_revision(world)} if has_end else {}
    world.put(make_object("PersistentVolumeClaim", "db", spec={"volumeName": "disk-new"}))
    (warning,) = list_problems(world, Revertible(), before, **keys)
    assert "pv/disk-old" in warning.saw
    assert "--to" not in warning.do


def make_web(image, settings, **reference):
    container = {"name": "web", "image": image, "envFrom": [{"configMapRef": {"name": settings, **reference}}]}
    return make_object("Deployment", "web", {"uid": "web"}, spec={"template": {"spec": {"containers": [container]}}})


def prune_settings(world, good, bad):
    """Return the revisions before a mistake, before the old ConfigMap is deleted, and after that."""
    world.put(SHOP, settings := make_config("old"), good)
    before = mark_revision(world)
    world.put(bad) if bad else world.delete(good)
    through = mark_revision(world)
    world.delete(settings)
    return before, through, mark_revision(world)


@pytest.mark.parametrize("bad", [pytest.param(make_web("1", "new"), id="updated"), pytest.param(None, id="created")])
def test_a_missing_object_blocks_and_its_undelete_comes_first(world, monkeypatch, bad):
    serve(world, monkeypatch)
    before, through, _ = prune_settings(world, make_web("1", "old"), bad)
    type_revert(monkeypatch)
    (refusal,) = list_problems(world, ReferencesExist(), before, through=through)
    assert refusal.is_ignorable
    first, *_ = add_ways_past_checks([RUN], [refusal], RUN)
    assert first.command == "runbook undelete configmap/shop/old --host cp1"


@pytest.mark.parametrize(
    ("good", "bad", "includes_deletion"),
    [
        pytest.param(make_web("1", "old"), make_web("1", "new"), True, id="the run creates it"),
        pytest.param(make_web("1", "old"), make_web("2", "old"), False, id="it is missing already"),
        pytest.param(make_web("1", "old", optional=True), make_web("1", "new"), False, id="it is optional"),
        pytest.param(make_web("1", "other"), make_web("1", "new"), False, id="it exists"),
    ],
)
def test_a_reference_does_not_block(world, monkeypatch, good, bad, includes_deletion):
    serve(world, monkeypatch)
    world.put(make_config("other"))
    before, through, end = prune_settings(world, good, bad)
    assert list_problems(world, ReferencesExist(), before, through=end if includes_deletion else through) == []
