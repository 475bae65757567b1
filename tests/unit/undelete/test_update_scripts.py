"""The scripts of a revert, with a kubectl that only repeats what it gets."""

import gzip
import json

from runbook.etcd_files.objects.cleaning import LAST_APPLIED
from runbook.model.sequels import ask_one
from runbook.model.step import Result, RunInputs
from runbook.undelete import cluster_objects, parcel, updates
from runbook.undelete.item import ParcelItem, id_of
from tests.support.deleted_shop import PLAN, make_object
from tests.unit.undelete.test_scripts import run


def write_parcel(directory, bodies):
    packer = parcel.Packer()
    for body in bodies:
        version = (body, f"/api/{body['metadata']['name']}")
        packer.add_update(ParcelItem(id_of(body), "v1", 1, body["metadata"]["uid"]), version, version)
    (directory / parcel.FILE).write_bytes(packer.finish())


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


def test_a_patch_may_be_larger_than_an_argument(tmp_path):
    patch = json.dumps({"text": "x" * 200_000})
    (work := tmp_path / "work").write_text(f"patch\t{patch}\t{{}}\n")
    kubectl = ("sh", "-c", f'for file; do :; done; cp "$file" {tmp_path}/sent')
    assert run(cluster_objects.CHANGE, work, *kubectl).returncode == 0
    assert (tmp_path / "sent").read_text().strip() == patch
