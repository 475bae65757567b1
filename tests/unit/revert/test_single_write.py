"""Which objects a revert writes once, and what the run then knows about them."""

import json
from types import SimpleNamespace

import pytest

from runbook.operate.forks.reverted_writes import REVERTED_WRITES, find_reverted_writes
from runbook.plan.file import load as planfile
from runbook.plan.step import Result
from runbook.revert.apply import cluster_objects, updates
from runbook.revert.apply.updates import UpdateState
from runbook.revert.merge.content import revert_fields
from runbook.revert.merge.single_write import APPLY, RAW, REPLACE, find_creator, find_single_write
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import UPDATE, ParcelItem, id_of, with_last_applied
from tests.unit.cli.test_history import PLAN
from tests.unit.revert.test_scripts import CORE, fake_kubectl, run

IDENTITY = {"namespace": "shop", "name": "prices", "uid": "the-uid", "resourceVersion": "7"}


def manage(manager, operation, spec):
    """Return an entry of ``managedFields`` for this tree below ``spec``."""
    entry = {"manager": manager, "operation": operation, "apiVersion": "example.com/v1", "fieldsType": "FieldsV1"}
    return entry | {"fieldsV1": {"f:spec": spec}}


def make_book(spec, *managers):
    metadata = IDENTITY | {"managedFields": list(managers)}
    return {"apiVersion": "example.com/v1", "kind": "Book", "metadata": metadata, "spec": spec}


def find_write(good, bad):
    return find_single_write(good, revert_fields(good, bad, bad).request, bad)


def name_fields(*names):
    return {f"f:{name}": {} for name in names}


def name_port(number, protocol):
    return "k:" + json.dumps({"port": number, "protocol": protocol}, separators=(",", ":"))


def apply_as_flux(spec, tree):
    return make_book(spec, manage("flux", "Apply", tree))


EDITOR = manage("kubectl-edit", "Update", name_fields("a"))
LATER = manage("later", "Update", name_fields("later"))
GOOD = make_book({"a": 1, "b": 1}, manage("helm", "Update", name_fields("a", "b")))
BAD = make_book({"a": 2, "b": 1}, manage("helm", "Update", name_fields("b")), EDITOR)


def test_an_update_is_sent_under_the_earlier_manager_without_the_mark():
    write = find_write(GOOD, BAD)
    assert (write.verb, write.manager) == (REPLACE, "helm")
    assert write.body["spec"] == GOOD["spec"]
    assert write.body["metadata"]["managedFields"] == BAD["metadata"]["managedFields"]
    assert write.body["metadata"]["resourceVersion"] == "7"


def test_a_last_applied_configuration_needs_a_raw_request():
    assert find_write(with_last_applied(GOOD, "{}"), with_last_applied(BAD, "{}")).verb == RAW


def test_an_apply_has_the_guards_and_only_the_fields_of_its_manager():
    good = make_book({"a": 1, "b": 1, "later": 1}, manage("flux", "Apply", name_fields("a", "b")), LATER)
    spec = {"a": 2, "b": 1, "extra": 1, "later": 1}
    bad = make_book(spec, manage("flux", "Apply", name_fields("b", "extra")), EDITOR, LATER)
    write = find_write(good, bad)
    assert (write.verb, write.manager) == (APPLY, "flux")
    assert write.body["spec"] == {"a": 1, "b": 1}
    assert write.body["metadata"] == IDENTITY


@pytest.mark.parametrize(
    ("good", "bad"),
    [
        pytest.param(
            make_book({"a": 1}, manage("one", "Apply", name_fields("a")), manage("two", "Apply", name_fields("a"))),
            make_book({"a": 2}, EDITOR),
            id="a shared field",
        ),
        pytest.param(
            make_book({"a": 1, "b": 1}, manage("helm", "Update", name_fields("a"))),
            make_book({"a": 2, "b": 2}, manage("helm", "Update", name_fields("a", "b"))),
            id="a field without a manager",
        ),
        pytest.param(GOOD, make_book({"a": 2, "b": 1}), id="an object that has lost its managers"),
        pytest.param(make_book({"a": 1, "b": 1}, manage("a b", "Update", name_fields("a"))), BAD, id="an odd name"),
        pytest.param(
            apply_as_flux({"a": 1}, name_fields("a")),
            make_book({"a": 2, "later": 1}, EDITOR, LATER),
            id="an apply would have to remove another manager's field",
        ),
        pytest.param(
            apply_as_flux({"a": 1, "map": {"b": 1}}, name_fields("a")),
            apply_as_flux({"a": 2, "map": {"b": 1, "c": 1}}, name_fields("a") | {"f:map": name_fields("c")}),
            id="an apply may remove a structure with its last applied field",
        ),
        pytest.param(
            apply_as_flux({"map": {}}, name_fields("map")),
            apply_as_flux({"map": {"c": 1}}, {"f:map": name_fields("c")}),
            id="an apply cannot leave an empty structure",
        ),
        pytest.param(
            apply_as_flux({"a": 1}, name_fields("a", "stringData")),
            apply_as_flux({"a": 2}, name_fields("a", "stringData")),
            id="an applied field that is not stored",
        ),
        pytest.param(
            *(
                apply_as_flux(
                    {"a": value, "ports": [{"port": 53, "protocol": "UDP"}]},
                    name_fields("a") | {"f:ports": {name_port(53, "UDP"): {".": {}, "f:port": {}}}},
                )
                for value in (1, 2)
            ),
            id="an apply would lack a key of an element",
        ),
        pytest.param(
            with_last_applied(apply_as_flux({"a": 1}, name_fields("a")), "{}"),
            with_last_applied(apply_as_flux({"a": 2}, name_fields("a")), "{}"),
            id="an apply to an object with a last applied configuration",
        ),
    ],
)
def test_any_other_object_is_written_twice(good, bad):
    assert find_write(good, bad) is None


@pytest.fixture
def run_dir(tmp_path):
    """A run's directory, whose parcel reverts ``BAD`` with a single write."""
    (directory := tmp_path / "run").mkdir()
    packer = parcel.Packer()
    item = ParcelItem(id_of(BAD), BAD["apiVersion"], 1, "the-uid", change=UPDATE, managers=packer.add_managers([]))
    request = revert_fields(GOOD, BAD, BAD).request
    packer.add_update(item, (request, "/path"), (BAD, "/path"), "", find_write(GOOD, BAD))
    (directory / parcel.FILE).write_bytes(packer.finish())
    return directory


def send_updates(run_dir, answer):
    kubectl = f'printf "%s\\n" "$*" >>calls; cat >/dev/null; printf "{answer}"'
    assert run(cluster_objects.UPDATE, run_dir, parcel.REVERT, "", "sh", "-c", kubectl).returncode == 0


def find_undo_state(run_dir, live):
    look = run(cluster_objects.LOOK_UPDATES, run_dir, parcel.PUT_BACK, "1", "sh", "-c", f"echo '{json.dumps(live)}'")
    (update,) = updates.parse_updates(look.stdout.split("\n"))
    return update.find_undo_state()


def looks_for_managers(run_dir):
    return "listed" in run(cluster_objects.LOOK, run_dir, "managers", "meta\tNamespace\t", *fake_kubectl(CORE)).stdout


ANSWER = r"Book/shop/prices/the-uid\t8\tend\tinside\n"


def test_a_single_write_starts_one_kubectl_and_is_recorded(run_dir):
    send_updates(run_dir, ANSWER)
    send_updates(run_dir, ANSWER)
    (call,) = (run_dir / "calls").read_text().splitlines()
    assert "--field-manager=helm" in call
    assert not looks_for_managers(run_dir)
    assert find_undo_state(run_dir, GOOD) is UpdateState.PENDING
    assert run(REVERTED_WRITES, run_dir.parent).stdout == "the-uid\t8\n"


@pytest.mark.parametrize(
    "answer",
    [
        pytest.param("", id="no answer"),
        pytest.param(ANSWER[:27], id="half an answer"),
        pytest.param(ANSWER.replace("8", "7"), id="a webhook has put the mistake back"),
    ],
)
def test_a_write_without_a_record_is_never_taken_for_the_runs_own(run_dir, answer):
    assert find_undo_state(run_dir, GOOD) is UpdateState.DONE, "nothing was sent yet"
    send_updates(run_dir, answer)
    assert find_undo_state(run_dir, BAD) is UpdateState.DONE
    assert find_undo_state(run_dir, GOOD) is UpdateState.CONFLICT
    assert looks_for_managers(run_dir)
    assert run(REVERTED_WRITES, run_dir.parent).stdout == ""


def test_a_rollback_looks_for_the_managers_again(run_dir):
    send_updates(run_dir, ANSWER)
    (work := run_dir / "work").touch()
    assert run(cluster_objects.UPDATE, run_dir, parcel.PUT_BACK, work, "false").returncode == 0
    assert looks_for_managers(run_dir)


@pytest.mark.parametrize(
    ("answer", "is_empty"),
    [pytest.param(ANSWER, True, id="all is recorded"), pytest.param("", False, id="a Helm revision may still be due")],
)
def test_the_further_attempts_are_needless_only_if_every_update_is_recorded(run_dir, answer, is_empty):
    send_updates(run_dir, answer)
    look = run(cluster_objects.LOOK_UPDATES, run_dir, parcel.REVERT, "1", "sh", "-c", f"echo '{json.dumps(GOOD)}'")
    assert (updates.format_first_work(look.stdout) == "") == is_empty


@pytest.mark.parametrize(
    ("entries", "creator"),
    [
        pytest.param([manage("helm", "Update", name_fields("a", "b"))], "helm", id="one manager has all fields"),
        pytest.param([manage("helm", "Update", name_fields("a"))], "", id="a field has no manager"),
        pytest.param([manage("helm", "Update", name_fields("b")), EDITOR], "", id="two managers"),
        pytest.param([manage("flux", "Apply", name_fields("a", "b"))], "", id="an apply"),
        pytest.param([manage("a b", "Update", name_fields("a", "b"))], "", id="a name that needs quotes"),
    ],
)
def test_an_object_is_created_under_its_manager_only_if_that_gives_the_same_managers(entries, creator):
    metadata = {"namespace": "shop", "name": "prices"}
    body = {"apiVersion": "example.com/v1", "kind": "Book", "metadata": metadata, "spec": {"a": 1, "b": 1}}
    assert find_creator(body, entries) == creator


def test_a_host_whose_records_were_not_read_is_named():
    def make_disk(name, code, *, is_silent=False):
        return SimpleNamespace(
            name=name, is_host_silent=is_silent, allows_threads=False, ask=lambda _: Result(code, f"{name}\t8\n")
        )

    disks = [make_disk("m1", 0), make_disk("m2", 1), make_disk("m3", 0, is_silent=True)]
    assert find_reverted_writes(planfile.load(PLAN), disks) == ({("m1", 8)}, ["m2", "m3"])
