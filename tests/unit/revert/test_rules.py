"""From a database to the parcel, and from a look at the cluster to the work and to the guard of the undo."""

import gzip
import json
import subprocess
from dataclasses import replace

import pytest

from runbook.base.errors import Refused
from runbook.base.untrusted import ParseError
from runbook.operate.planning.digest import with_digest
from runbook.operate.registry import procedure_for_plan
from runbook.operate.view.preview import document, summary
from runbook.plan.file.problems import PlanErrors
from runbook.plan.plan_digest import plan_digest
from runbook.plan.step import Result, RunInputs
from runbook.revert.apply import cluster_objects, undoing, volumes, work
from runbook.revert.apply.volumes import VolumeFate
from runbook.revert.deletions.reading import ObjectReader
from runbook.revert.parcel import parcel, scopes
from runbook.revert.saved.kept_copy import KeptCopy
from tests.support import repair_plans
from tests.support.deleted_shop import (
    BOOK,
    CLAIM,
    DONE,
    DYING,
    PLAN,
    SHOP,
    WEB,
    item_names,
    make_object,
    pack_parcel,
    patches,
    seen,
    terminating,
    volume,
)
from tests.support.golden import golden


def test_a_namespace_comes_in_order_and_names_what_is_left_out():
    left = (
        DONE,
        make_object("Pod", "web-1", owner=make_object("ReplicaSet", "web")),
        make_object("Secret", "going", DYING),
    )
    made = pack_parcel(
        SHOP,
        WEB,
        BOOK,
        CLAIM,
        make_object("LimitRange", "small"),
        make_object("Secret", "far", {"namespace": "b"}),
        *left,
    )
    assert item_names(made) == ["shop", "data", "small", "main", "web"]
    assert {note.id: note.names for note in parcel.read_notes(made)} == {
        "finished": ["jobs/shop/done"],
        "controlled": ["pods/shop/web-1"],
        "terminating": ["secrets/shop/going"],
    }


def test_one_object_brings_its_dependents_and_nothing_else():
    part = make_object("Book", "part", owner=BOOK)
    mentions = make_object("ConfigMap", "mentions", data={"uid": BOOK["metadata"]["uid"]})
    assert item_names(pack_parcel(BOOK, part, make_object("Secret", "db", owner=part), mentions, SHOP)) == [
        "db",
        "main",
        "part",
    ]
    assert item_names(pack_parcel(DONE)) == []


def test_an_old_token_is_dropped():
    secret = make_object("Secret", "ci", type="kubernetes.io/service-account-token", data={"token": "b2xk"})
    assert b"b2xk" not in gzip.decompress(pack_parcel(secret))


def describe_served_kind(kind, *, resource, version, is_namespaced):
    return f"served\t{kind}\t{resource}\t{version}\t{json.dumps(is_namespaced)}\n"


@pytest.mark.parametrize(
    "version",
    [
        pytest.param("2", id="the same version"),
        pytest.param("1", id="an older version"),
        pytest.param(None, id="the request fails"),
    ],
)
def test_with_kms_the_api_server_must_have_that_very_version(version):
    requests = []

    def ask(command):
        if cluster_objects.LOOK in command.argv:
            return Result(0, describe_served_kind("Secret", resource="secrets", version="v1", is_namespaced=True))
        requests.append(command.argv[-1])
        items = [make_object("Secret", "db", {"resourceVersion": version})]
        return Result(
            0 if version else 1, json.dumps({"apiVersion": "v1", "kind": "SecretList", "metadata": {}, "items": items})
        )

    read = ObjectReader(ask, cluster_objects.host_of(PLAN, RunInputs())).object
    secret = make_object("Secret", "db", stored=b"k8s:enc:kms:v2:a:x")
    if version == "2":
        assert item_names(pack_parcel(SHOP, secret, read=read)) == ["shop", "db"]
    else:
        with pytest.raises(Refused) as refusal:
            pack_parcel(SHOP, secret, read=read)
        assert refusal.value.reference == "undelete-unreadable"
        partial = pack_parcel(SHOP, secret, read=read, partial=True)
        assert [note.id for note in parcel.read_notes(partial)] == ["unreadable"]
    assert requests
    for request in requests:
        assert request.endswith("/shop/secrets?limit=25&resourceVersion=2&resourceVersionMatch=Exact")


@pytest.mark.parametrize(
    ("policy", "live", "fate", "retained"),
    [
        pytest.param("Retain", [volume()], VolumeFate.WAITS, False, id="released and retained"),
        pytest.param("Retain", [volume("Delete")], VolumeFate.WAITS, True, id="released and about to be erased"),
        pytest.param(
            "Delete",
            [volume("Delete", uid=CLAIM["metadata"]["uid"]), CLAIM],
            VolumeFate.FINE,
            False,
            id="still bound to its claim",
        ),
        pytest.param(
            "Delete",
            [volume("Delete", uid=CLAIM["metadata"]["uid"]), CLAIM, make_object("Namespace", "shop", DYING)],
            VolumeFate.WAITS,
            True,
            id="bound in a terminating namespace",
        ),
        pytest.param(
            "Delete", [volume("Delete", name="other")], VolumeFate.TAKEN, False, id="reserved for another claim"
        ),
        pytest.param(
            "Delete",
            [volume("Delete"), {**CLAIM, "spec": {"volumeName": "new"}}],
            VolumeFate.PASSED_OVER,
            True,
            id="the claim has a new volume",
        ),
        pytest.param("Delete", [terminating(volume("Delete"))], VolumeFate.DYING, True, id="terminating"),
        pytest.param(
            "Delete",
            [terminating(volume("Delete", name="other"))],
            VolumeFate.DYING,
            False,
            id="terminating and reserved for another claim",
        ),
        pytest.param("Delete", [], VolumeFate.DELETED, False, id="deleted with its disk"),
        pytest.param("Retain", [], VolumeFate.FORGOTTEN, False, id="deleted, but its disk remains"),
    ],
)
def test_a_volume_is_retained_freed_or_created_according_to_its_state(policy, live, fate, retained):
    now = seen(pack_parcel(CLAIM, volume(policy)), *live)
    assert [found for _, found in volumes.fates(now)] == [fate]
    assert bool(patches(work.retain_changes(now))) == retained
    assert bool(patches(work.free_changes(now))) == (fate is VolumeFate.WAITS)
    assert (parcel.ObjectForm.NEW_VOLUME in work.creation_list(now, partial=False)) == (fate is VolumeFate.DELETED)


def see_claim_and_volume(policy, *live):
    now = seen(pack_parcel(CLAIM, volume(policy)), *live)
    now.items += parcel.read_items(pack_parcel(volume(policy)))
    return now


def test_a_volume_that_comes_back_is_retained_while_its_deletion_is_under_way():
    now = see_claim_and_volume("Delete", terminating(volume("Delete")))
    assert patches(work.retain_changes(now)) == [{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}]
    assert not volumes.find_emptied(now)


def test_a_volume_that_comes_back_without_its_data_is_named():
    assert [one.name for one in volumes.find_emptied(see_claim_and_volume("Delete"))] == ["disk"]
    assert not volumes.find_emptied(see_claim_and_volume("Retain"))


@pytest.mark.parametrize(
    ("made_at", "refused"),
    [
        pytest.param("13:00:00", True, id="long before the owner"),
        pytest.param("13:59:59", False, id="a second before the owner"),
        pytest.param("14:00:01", False, id="after the owner"),
    ],
)
def test_the_undo_spares_orphans_that_the_new_owner_has_adopted(made_at, refused):
    web = make_object("Deployment", "web", {"creationTimestamp": "2026-04-09T14:00:00Z"})
    pod = make_object("Pod", "a", {"creationTimestamp": f"2026-04-09T{made_at}Z"}, web)
    assert bool(undoing.describe_objection(seen(pack_parcel(WEB), pod, own=[web]))) == refused


@pytest.mark.parametrize(
    ("entry", "refused"),
    [
        pytest.param({"manager": "kubectl-edit"}, True, id="an edit"),
        pytest.param({"manager": "kubectl", "subresource": "scale"}, True, id="kubectl scale"),
        pytest.param({"manager": "helm", "time": None}, False, id="a restored manager"),
        pytest.param({"manager": "runbook"}, False, id="the run itself"),
        pytest.param({"manager": "kube-controller-manager"}, False, id="Kubernetes itself"),
        pytest.param({"manager": "operator", "subresource": "status"}, False, id="a new status"),
    ],
)
def test_the_undo_spares_its_own_object_if_somebody_has_edited_it(entry, refused):
    entry = {"operation": "Update", "time": "2026-04-09T14:00:00Z", "fieldsV1": {"f:spec": {}}} | entry
    view = seen(pack_parcel(WEB), own=[make_object("Deployment", "web")])
    (web,) = undoing.remaining(view)
    web.body["metadata"]["managedFields"] = [entry]
    assert bool(undoing.describe_objection(view)) == refused


def test_only_own_objects_are_linked_and_only_to_owners_that_stay():
    made = pack_parcel(BOOK, make_object("Secret", "db", owner=BOOK))
    secret = make_object("Secret", "db")
    new = make_object("Book", "main")
    (patch,) = patches(work.owner_changes(seen(made, new, own=[secret])))
    assert [one["uid"] for one in patch["metadata"]["ownerReferences"]] == [new["metadata"]["uid"]]
    assert not patches(work.owner_changes(seen(made, new, secret)))
    assert not patches(work.owner_changes(seen(made, make_object("Book", "main", DYING), own=[secret])))
    assert not patches(work.owner_changes(seen(made, new, own=[make_object("Secret", "db", owner=WEB)])))


def test_the_default_service_account_gains_old_settings_and_loses_no_new_ones():
    old = make_object("ServiceAccount", "default", automountServiceAccountToken=False, imagePullSecrets=[{"name": "a"}])
    new = make_object(
        "ServiceAccount",
        "default",
        {"resourceVersion": "9"},
        automountServiceAccountToken=True,
        imagePullSecrets=[{"name": "b"}],
    )
    gained = {"imagePullSecrets": [{"name": "b"}, {"name": "a"}], "metadata": {"resourceVersion": "9"}}
    assert patches(work.service_account_changes(seen(pack_parcel(old), new))) == [gained]


@pytest.mark.parametrize(
    ("own", "other", "named"),
    [
        pytest.param(
            [SHOP, CLAIM], volume("Delete", uid=CLAIM["metadata"]["uid"]), "disk", id="a volume would be erased"
        ),
        pytest.param([SHOP], make_object("ConfigMap", "theirs"), "theirs", id="a new object in the namespace"),
        pytest.param(
            [SHOP], make_object("Deployment", "web"), "web", id="an object that somebody else has created again"
        ),
        pytest.param([BOOK], make_object("Secret", "generated", owner=BOOK), "generated", id="a generated dependent"),
        pytest.param(
            [WEB],
            make_object("Pod", "a", {"finalizers": ["example.com/drop"]}, WEB),
            "example.com/drop",
            id="a dependent with a finalizer",
        ),
    ],
)
def test_the_undo_refuses_an_unsafe_deletion_and_names_the_reason(own, other, named):
    with pytest.raises(ParseError, match=named):
        list(undoing.delete_changes(seen(pack_parcel(SHOP, WEB, BOOK, CLAIM), other, own=own)))


def test_the_undo_deletes_by_uid_and_accepts_what_controllers_make():
    made = pack_parcel(SHOP, WEB, CLAIM)
    derived = (
        make_object("Pod", "a", owner=WEB),
        make_object("ServiceAccount", "default"),
        volume(uid=CLAIM["metadata"]["uid"]),
    )
    (change,) = undoing.delete_changes(seen(made, *derived, own=[SHOP, WEB, CLAIM]))
    _, path, options = change.line.split("\t")
    assert path == "/api/v1/namespaces/shop"
    assert json.loads(options)["preconditions"] == {"uid": SHOP["metadata"]["uid"]}
    assert [one.first_object.name for one in undoing.delete_changes(seen(made, SHOP, CLAIM, own=[WEB]))] == ["web"]


def test_the_kept_copy_needs_the_hosts_secret(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))
    copy, made = KeptCopy(tmp_path / "deleted/a.sealed"), pack_parcel(SHOP)
    copy.write(made, b"one")
    assert copy.read(b"one") == made
    assert copy.read(b"another") == b""
    assert made not in copy.path.read_bytes()


@pytest.mark.parametrize(
    "entries",
    [
        pytest.param("undelete: deploy/web", id="no namespace"),
        pytest.param("undelete: configmaps", id="no name"),
        pytest.param("undelete: a//b", id="an empty part of the name"),
        pytest.param("undelete: ns/a; restart: m1", id="before another repair"),
        pytest.param("fence: m1; undelete: ns/a", id="after another repair"),
        pytest.param("restart: m1, partial: true", id="partial on a restart"),
    ],
)
def test_a_wrong_entry_is_refused(entries):
    with pytest.raises(PlanErrors):
        repair_plans.plan(entries)


def test_the_preview_needs_no_object():
    assert plan_digest(replace(PLAN, deleted_objects=b"a")) == plan_digest(PLAN)
    assert document.document(with_digest(PLAN, RunInputs(), procedure_for_plan(PLAN)))
    text = summary.render(with_digest(PLAN, RunInputs(), procedure_for_plan(PLAN)))
    golden(text[text.index("  PREPARE") : text.index("digest:")])


def test_the_undo_of_a_namespace_looks_for_dependents_everywhere():
    calls = [line.split("\t") for line in scopes.lines(scopes.Purpose.UNDO, parcel.read_items(pack_parcel(SHOP)))]
    assert ["optional", scopes.ALL, ""] in calls
    assert "far" in undoing.describe_objection(
        seen(pack_parcel(SHOP), make_object("Secret", "far", {"namespace": "b"}, SHOP), own=[SHOP])
    )


@pytest.mark.parametrize(
    ("spec", "refused"),
    [
        pytest.param({"leaseDurationSeconds": 15}, False, id="it expires"),
        pytest.param({"holderIdentity": "a"}, True, id="it never expires"),
    ],
)
def test_the_undo_spares_a_lease_that_never_expires(spec, refused):
    view = seen(pack_parcel(SHOP), make_object("Lease", "lock", spec=spec), own=[SHOP])
    assert bool(undoing.describe_objection(view)) == refused


@pytest.mark.parametrize(
    ("depth", "code"),
    [pytest.param("optional", 0, id="an optional list"), pytest.param("meta", 1, id="a required list")],
)
def test_only_an_optional_list_may_fail(depth, code):
    kubectl = ("sh", "-c", '[ "$0" = get ] && { echo "$4"; exit 1; }; echo secrets v1 true Secret')
    words = ("sh", "-euc", cluster_objects.LOOK, "sh", "", "", f"{depth}\t*\t", *kubectl)
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == code
    assert "{range .items[*]}meta" in done.stdout
