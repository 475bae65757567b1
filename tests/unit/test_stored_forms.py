"""The keys of a journal's repairs and of facts.json are written out, and cover their classes."""

from dataclasses import MISSING, dataclass, fields, is_dataclass
from typing import get_args, get_type_hints

import pytest

from runbook.base.plain_data import Form, from_plain, to_plain
from runbook.control_plane.facts import saved_keys
from runbook.control_plane.facts.records import Facts
from runbook.plan import repairs
from tests.integration.compat.releases import WITH_FACTS


def list_missing(kind, forms, new_keys, seen):
    """Yield what the forms lack for this type and for all that it contains."""
    if not is_dataclass(kind):
        for inner in get_args(kind):
            yield from list_missing(inner, forms, new_keys, seen)
        return
    if kind in seen:
        return
    seen.add(kind)
    own, title = [one.name for one in fields(kind)], kind.__name__
    if kind not in forms:
        yield f'add {title}: Form("{" ".join(own)}")'
    form = forms.get(kind, Form(" ".join(own)))
    named, hints = [*form.names.values(), *form.left_out.split()], get_type_hints(kind)
    for name in own:
        if name not in named:
            yield f"add {name} to {new_keys} of {title}"
        if name not in form.left_out.split():
            yield from list_missing(hints[name], forms, new_keys, seen)
    for name in named:
        if name not in own:
            yield f'{title} has no field {name}: keep the key, and add renamed={{"{name}": "NEW_NAME"}}'


@pytest.mark.parametrize(
    ("module", "kinds", "new_keys"),
    [
        pytest.param(saved_keys, [Facts], "the keys", id="facts"),
        pytest.param(repairs, repairs.KINDS.values(), "`when_set`", id="repairs"),
    ],
)
def test_every_field_has_its_key(module, kinds, new_keys):
    seen = set()
    work = [line for kind in kinds for line in list_missing(kind, module.FORMS, new_keys, seen)]
    assert not work, "\n".join([f"In FORMS of {module.__file__}:", *work])


@pytest.mark.parametrize("release", WITH_FACTS, ids=str)
def test_every_class_of_released_facts_can_still_be_read(release):
    """No sample has every class. So a form must have all its released keys, and a default for each further one."""

    def can_read(kind, form, keys):
        required = {one.name for one in fields(kind) if one.default is MISSING and one.default_factory is MISSING}
        return set(keys) <= set(form.names) and required <= {form.names[key] for key in keys}

    for name, *keys in map(str.split, (release.stored / "fact-keys.txt").read_text().splitlines()):
        is_read = any(can_read(kind, form, keys) for kind, form in saved_keys.FORMS.items())
        assert is_read, f"{name} must keep the keys {' '.join(keys)}, and each new field needs a default"


@dataclass(frozen=True)
class Disk:
    octets: int
    label: str = ""


def test_a_renamed_and_a_new_field_leave_the_stored_form_as_it_is():
    forms, unknown = {Disk: Form("size", when_set="label", renamed={"size": "octets"})}, []
    disks, stored = (Disk(1), Disk(2, "wal")), [{"size": 1}, {"size": 2, "label": "wal"}]
    assert to_plain(disks, forms=forms) == stored
    assert from_plain(tuple[Disk, ...], stored, unknown, forms=forms) == disks
    assert unknown == []


@pytest.mark.parametrize(
    "forms",
    [
        pytest.param({}, id="no form"),
        pytest.param({Disk: Form("octets")}, id="a field without a key"),
        pytest.param({Disk: Form("octets label size")}, id="a key without a field"),
    ],
)
def test_a_missing_form_key_or_field_is_noticed(forms):
    assert len(list(list_missing(tuple[Disk | None, ...], forms, "the keys", set()))) == 1
