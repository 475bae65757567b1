"""What a workload or a binding refers to."""

from typing import Any

import pytest

from runbook.revert.parcel.references import Reference, list_references
from runbook.snapshots.etcd_files.objects.decoding import Json


def build_deployment(container: Json | None = None, **spec: Any) -> Json:
    template = {"spec": {"containers": [{"name": "web", **(container or {})}], **spec}}
    metadata = {"namespace": "shop", "name": "web"}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"template": template}}


def find_only_reference(body: Json) -> Reference:
    (reference,) = list_references(body)
    return reference


@pytest.mark.parametrize(
    ("spec", "key", "is_optional"),
    [
        pytest.param({"serviceAccountName": "a"}, "serviceaccounts", False, id="an account"),
        pytest.param({"imagePullSecrets": [{"name": "a"}]}, "secrets", True, id="a pull secret"),
        pytest.param({"volumes": [{"secret": {"secretName": "a"}}]}, "secrets", False, id="a Secret's volume"),
        pytest.param({"volumes": [{"configMap": {"name": "a", "optional": True}}]}, "configmaps", True, id="optional"),
        pytest.param({"volumes": [{"csi": {"nodePublishSecretRef": {"name": "a"}}}]}, "secrets", False, id="a driver"),
        pytest.param(
            {"volumes": [{"projected": {"sources": [{"secret": {"name": "a"}}]}}]}, "secrets", False, id="projected"
        ),
        pytest.param(
            {"volumes": [{"persistentVolumeClaim": {"claimName": "a"}}]}, "persistentvolumeclaims", False, id="a claim"
        ),
        pytest.param(
            {"initContainers": [{"envFrom": [{"configMapRef": {"name": "a"}}]}]}, "configmaps", False, id="envFrom"
        ),
    ],
)
def test_a_template_refers_to(spec: Json, key: str, is_optional: bool) -> None:
    reference = find_only_reference(build_deployment(**spec))
    assert reference.etcd_key == f"/registry/{key}/shop/a".encode()
    assert reference.is_optional == is_optional


@pytest.mark.parametrize(
    ("mount", "items", "keys"),
    [
        pytest.param({}, [], set(), id="the kubelet updates a whole volume"),
        pytest.param({"subPath": "app.conf"}, [], {"app.conf"}, id="a file"),
        pytest.param(
            {"subPath": "etc"}, [{"key": "a", "path": "etc/x"}, {"key": "b", "path": "etc2"}], {"a"}, id="items"
        ),
    ],
)
def test_a_sub_path_is_read_only_at_the_start(mount: Json, items: list[Json], keys: set[str]) -> None:
    volume = {"name": "files", "configMap": {"name": "a", "items": items}}
    body = build_deployment({"volumeMounts": [{"name": "files", **mount}]}, volumes=[volume])
    assert find_only_reference(body).keys_read_at_start == keys


def test_a_variable_reads_one_key() -> None:
    body = build_deployment({"env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "a", "key": "password"}}}]})
    assert find_only_reference(body).keys_read_at_start == {"password"}


def test_a_binding_refers_to_its_role_and_its_accounts() -> None:
    binding = {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "RoleBinding",
        "metadata": {"namespace": "shop", "name": "readers"},
        "roleRef": {"kind": "ClusterRole", "name": "view"},
        "subjects": [{"kind": "ServiceAccount", "name": "web"}, {"kind": "User", "name": "ann"}],
    }
    keys = [reference.etcd_key for reference in list_references(binding)]
    assert keys == [b"/registry/clusterroles/view", b"/registry/serviceaccounts/shop/web"]


def test_a_custom_resource_may_have_any_form() -> None:
    body = build_deployment({"env": {"A": "b"}, "envFrom": ["a"]}, volumes=[{"secret": "a"}], serviceAccount={})
    assert list_references(body | {"apiVersion": "example.com/v1"}) == []
