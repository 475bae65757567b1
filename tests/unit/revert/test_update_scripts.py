"""The scripts of a revert, with a kubectl that only repeats what it gets."""

import gzip
import json
import subprocess
from pathlib import Path

import pytest

from runbook.plan.sequels import ask_one
from runbook.plan.step import Result, RunInputs
from runbook.revert.apply import cluster_objects, updates, workloads
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import ParcelItem, id_of
from runbook.revert.parcel.scopes import Purpose
from runbook.snapshots.etcd_files.objects.cleaning import LAST_APPLIED
from runbook.snapshots.etcd_files.objects.order import Wave
from tests.support.deleted_shop import PLAN, make_object
from tests.unit.revert.test_scripts import run

VALUES = ((parcel.REVERT, "good"), (parcel.PUT_BACK, "bad"))


def write_parcel(directory, bodies):
    packer = parcel.Packer()
    for body in bodies:
        version = (body, f"/api/{body['metadata']['name']}")
        packer.add_update(ParcelItem(id_of(body), "v1", 1, body["metadata"]["uid"]), version, version)
    (directory / parcel.FILE).write_bytes(packer.finish())


@pytest.mark.slow
def test_a_large_revert_is_looked_at_in_pages(tmp_path):
    bodies = [make_object("ConfigMap", f"large-{number}", data={"text": "x" * 900_000}) for number in range(14)]
    write_parcel(tmp_path, bodies)
    kubectl = ("sh", "-c", """printf '{"kind":"List","items":[%s]}' "$(paste -s -d ,)" """)
    sizes = []

    def ask(command):
        _, tag, first = command.argv[command.argv.index(cluster_objects.LOOK_UPDATES) + 2 :][:3]
        done = run(cluster_objects.LOOK_UPDATES, tmp_path, tag, first, *kubectl)
        sizes.append(len(done.stdout))
        return Result(done.returncode, done.stdout, done.stderr)

    look = ask_one(ask, cluster_objects.look_at_updates(cluster_objects.host_of(PLAN, RunInputs()), parcel.PUT_BACK))
    assert [update.live for update in updates.parse_updates(look.out.split("\n"))] == bodies
    assert len(sizes) == 2


def test_a_configuration_that_kubectl_cannot_set_is_sent_inside_its_object(tmp_path):
    body = make_object("ConfigMap", "prices", {"annotations": {LAST_APPLIED[-1]: '{"apiVersion":"v0"}'}})
    write_parcel(tmp_path, [body])
    kubectl = ("sh", "-c", '[ "$*" = "-f - --raw /api/prices?fieldManager=runbook" ] && cat')
    assert run(cluster_objects.UPDATE, tmp_path, parcel.REVERT, "", *kubectl).returncode == 0
    (record,) = tmp_path.glob("revert.written.*")
    assert json.loads(gzip.decompress(record.read_bytes()).split(b"\t")[1]) == body


def test_an_update_waits_until_the_run_has_created_its_successor(tmp_path):
    body = make_object("Secret", "sh.helm.release.v1.shop.v2")
    successor = "v1/Secret/shop/sh.helm.release.v1.shop.v3"
    packer = parcel.Packer()
    packer.add_update(ParcelItem(id_of(body), "v1", 1), (body, "/api/old"), (body, "/api/old"), successor)
    (tmp_path / parcel.FILE).write_bytes(packer.finish())

    def find_awaited():
        look = run(cluster_objects.LOOK_UPDATES, tmp_path, parcel.REVERT, "1", "sh", "-c", "cat")
        return [update.awaited for update in updates.parse_updates(look.stdout.split("\n"))]

    assert run(cluster_objects.UPDATE, tmp_path, parcel.REVERT, "", "sh", "-c", "cat").returncode == 0
    assert not list(tmp_path.glob("revert.written.*"))
    assert find_awaited() == [successor]
    (tmp_path / "created").write_text(f"{successor}\tuid\n")
    assert find_awaited() == [""]


@pytest.mark.parametrize(("reason", "is_patched"), [("Conflict", True), ("Invalid", False)])
def test_only_an_object_that_was_written_since_the_look_is_patched(tmp_path, reason, is_patched):
    bad = make_object("ConfigMap", "prices", data={"value": "bad"})
    write_parcel(tmp_path, [bad])
    lines = [f"{tag}\tword\t1\t{json.dumps(bad | {'data': {'value': value}})}" for tag, value in VALUES]
    (work := tmp_path / "work").write_text(updates.format_work("\n".join([*lines, f"live\t{json.dumps(bad)}"])))
    refusal = f'Error from server ({reason}): Operation cannot be fulfilled on configmaps "prices"'
    answer = f"""[ "$0" = patch ] || {{ echo '{refusal}' >&2; exit 1; }}; cat update.patch.* >sent"""
    assert run(cluster_objects.UPDATE, tmp_path, parcel.REVERT, work, "sh", "-c", answer).returncode == 0
    assert (tmp_path / "sent").exists() == is_patched
    assert not list(tmp_path.glob("update.patch.*"))
    if is_patched:
        assert json.loads((tmp_path / "sent").read_text()) == [
            {"op": "test", "path": "/metadata/uid", "value": bad["metadata"]["uid"]},
            {"op": "test", "path": "/data/value", "value": "bad"},
            {"op": "add", "path": "/data/value", "value": "good"},
        ]


def test_only_the_pods_that_were_really_deleted_are_recorded(tmp_path):
    work = tmp_path / f"{Purpose.STUCK_PODS}.work"
    kubectl = ("sh", "-c", 'case "$*" in *refused*) exit 1 ;; esac', "kubectl")
    for names in (("db-1", "refused"), ("db-2",)):
        work.write_text("".join(f"delete\t/api/v1/namespaces/shop/pods/{name}\t{{}}\n" for name in names))
        run(cluster_objects.CHANGE, work, *kubectl)
    *question, record = workloads.look_at_deleted_pods(cluster_objects.host_of(PLAN, RunInputs())).argv
    answer = subprocess.check_output([*question, tmp_path / Path(record).name], text=True)
    assert list(map(str, workloads.parse_deleted_pods(answer))) == ["pod/shop/db-1", "pod/shop/db-2"]


def test_a_patch_may_be_larger_than_an_argument(tmp_path):
    patch = json.dumps({"text": "x" * 200_000})
    (work := tmp_path / "work").write_text(f"patch\t{patch}\t{{}}\n")
    kubectl = ("sh", "-c", f'for file; do :; done; cp "$file" {tmp_path}/sent')
    assert run(cluster_objects.CHANGE, work, *kubectl).returncode == 0
    assert (tmp_path / "sent").read_text().strip() == patch


def test_a_resource_waits_while_its_definition_is_not_updated(tmp_path):
    packer = parcel.Packer()
    other_group = make_object("Book", "other") | {"apiVersion": "other.example.com/v1"}
    definition = make_object("CustomResourceDefinition", "books.example.com")
    for body, wave in (
        (definition, Wave.SCOPES),
        (make_object("Book", "atlas"), Wave.CUSTOM),
        (other_group, Wave.CUSTOM),
    ):
        packer.add_update(ParcelItem(id_of(body), body["apiVersion"], wave), (body, "/api"), (body, "/api"))
    (tmp_path / parcel.FILE).write_bytes(packer.finish())
    refusing_kubectl = ("sh", "-c", "cat >>sent; exit 1")
    assert run(cluster_objects.UPDATE, tmp_path, parcel.REVERT, "", *refusing_kubectl).returncode == 0
    sent = [json.loads(line)["metadata"]["name"] for line in (tmp_path / "sent").read_text().splitlines()]
    assert sent == ["books.example.com", "other"]
