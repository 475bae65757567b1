"""Names of objects as people type them, and the keys that they mean."""

import shlex

import pytest

from runbook.plan import kinds
from runbook.plan.object_name import parse_object, parse_objects
from runbook.plan.recovery_url import parse_deleted_object, parse_recovery
from runbook.snapshots.etcd_files.format.object_names import matches
from runbook.snapshots.etcd_files.format.similar_names import find_similar
from runbook.snapshots.etcd_files.objects.decoding import load_table
from tests.support.golden import golden

WEB, API, OTHER = "deployments/shop/web", "deployments/shop/api", "deployments/blog/web"
SERVICE, KNATIVE = "services/specs/shop/web", "serving.knative.dev/services/shop/web"
NODE, LONGHORN = "minions/n1", "longhorn.io/nodes/storage/n1"
KEYS = [WEB, API, OTHER, SERVICE, KNATIVE, NODE, LONGHORN, "services/endpoints/shop/web", "namespaces/shop"]
KEYS += ["clusterroles/system:a+b", "ingress/shop/web", "a.io/policies/x"]


def key(path: str) -> bytes:
    return f"/registry/{path}".encode()


@pytest.mark.parametrize(
    ("words", "namespace", "meant"),
    [
        *((f"{kind}/shop/web", "", [WEB]) for kind in ("deploy", "Deployment", "deployments.apps", "deploy.v1.apps")),
        *((words, "shop", [WEB]) for words in ("deploy/web", "deploy web", "deploy/shop/web", "deployment.apps/web")),
        *(
            (f"'{one}'", "", [WEB])
            for one in ("deploy/web -n shop", "deploy web --namespace=shop", "-nshop deploy/web")
        ),
        ("deploy web api", "shop", [WEB, API]),
        ("deploy", "shop", [WEB, API]),
        ("deployments", "", [WEB, API, OTHER]),
        ("deploy,ep", "blog", [OTHER]),
        ("deploy/web no/n1 ns/shop policy/x", "shop", [WEB, NODE, "namespaces/shop", "a.io/policies/x"]),
        ("deploy/web", "", []),
        ("svc/shop/web", "", [SERVICE, KNATIVE]),
        ("services.serving.knative.dev", "", [KNATIVE]),
        ("ingresses.networking.k8s.io/shop/web", "", ["ingress/shop/web"]),
        ("node/storage/n1", "", [LONGHORN]),
        ("clusterrole/system:a+b", "", ["clusterroles/system:a+b"]),
        (f"/registry/{WEB}", "", [WEB]),
        ("/registry/deployments/", "blog", [OTHER]),
        ("/registry/deployments", "", []),
    ],
)
def test_a_typed_object_name_matches_the_expected_keys(words: str, namespace: str, meant: list[str]) -> None:
    names = parse_objects(shlex.split(words), namespace)
    assert [path for path in KEYS if any(matches(name, key(path)) for name in names)] == meant
    assert tuple(parse_object(str(name)) for name in names if not name.key) == tuple(n for n in names if not n.key)


@pytest.mark.parametrize(
    "typed", ["deploy/shop/web", "deploy/web -n shop", "deploy/web+-n+shop", "deploy/web%20-nshop"]
)
def test_an_object_name_in_a_url_matches_the_expected_key(typed: str) -> None:
    how = parse_recovery(f"member://freshest?until=before-delete:{typed}")
    name = how and parse_deleted_object(how.until)
    assert name
    assert [path for path in KEYS if matches(name, key(path))] == [WEB]


@pytest.mark.parametrize("typed", ["", "a/b/c/d", "deploy//web", "deploy/a/b -n c", "deploy/b -n Shop", "pod/a\x1b"])
def test_an_invalid_object_name_is_refused_with_the_reason(typed: str) -> None:
    with pytest.raises(ValueError, match=r"\w") as caught:
        parse_object(typed)
    golden(caught.value)


def test_what_no_built_in_object_is_called() -> None:
    faults = [
        parse_object(one).fault
        for one in ("deploy/web", "secrets/db", "ns/a/b", "pod/Shop/a", "pod/a/web-*", "ns/Shop")
    ]
    assert all(faults)
    assert not any(parse_object(one).fault for one in ("csr/node-csr-Ab_c", "clusterrole/A:*", "ip/fd00::1", "cert/A"))
    assert not any(parse_object(one).fault for one in ("deploy", "ns/a", "cert/a", "roles.iam.aws.io/a", "/a"))
    golden(*faults)


def test_each_kind_in_the_table_is_one_of_kubernetes() -> None:
    known = {kinds.find_built_in(name.rpartition("/")[2].lower()) for name in load_table()["kinds"]}
    assert {*kinds.NAMESPACED, *kinds.CLUSTER_WIDE} - known == {"apiservices", "customresourcedefinitions"}
    for plural, others in (kinds.NAMESPACED | kinds.CLUSTER_WIDE).items():
        assert {kinds.find_built_in(word) for word in (plural, *others)} == {plural}


@pytest.mark.parametrize(
    ("typed", "first"),
    [
        ("deploy/shop/wbe", WEB),
        ("deploy/shpo/api", API),
        ("deplyoment/blog/web", OTHER),
        ("sts/shop/api", API),
        ("api", API),
        ("deploy/api", API),
        ("/registry/deployments/blog/wb", OTHER),
    ],
)
def test_the_nearest_name_comes_first(typed: str, first: str) -> None:
    noise = [f"configmaps/team-{number % 7}/object-{number}" for number in range(100)]
    found = find_similar(parse_object(typed), map(key, [*noise, *KEYS, *noise, *KEYS]))
    assert found[0] == first
    assert not set(found) & set(noise)
    assert len(found) == len(set(found))
