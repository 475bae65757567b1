"""Kubernetes judges `snapshot extract`: by its published samples, and by a real API server with a real kubectl."""

import base64
import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.drill import level_api, programs
from runbook.hosts.programs import add_ons
from runbook.lab.guest.jsonhttp import Client
from runbook.snapshots.etcd_files.objects.decoding import Json, decode, load_table
from tests.cluster.real.building import program
from tests.cluster.real.releases import DEFAULT
from tests.support.driver.lab import LabDriver
from tests.support.members import Member, cluster
from tests.support.objects import leaves, run_command, run_for_json
from tests.support.patience import eventually
from tools import kubernetes_types

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(900)]
needs_go = pytest.mark.skipif(not shutil.which("go"), reason="needs Go")
SHOP = Path(__file__).parents[2] / "support/samples/shop.yaml"
ENCRYPTED = {"secrets": "aescbc", "configmaps": "secretbox", "widgets.example.com": "aesgcm"}
STALE = ("batch.v2alpha1.", "discovery.k8s.io.v1alpha1.", "core.v1.EphemeralContainers.", "batch.v1.JobTemplate.")
"""1.22 still has samples of these types, but not the types."""
GATES = "--feature-gates=AllAlpha=true,AllBeta=true,CBORServingAndStorage=false,StorageVersionAPI=false"
NAMESPACE = "etcdstoragepathtestnamespace"


@needs_go
def test_the_committed_table_is_the_generated_one() -> None:
    assert kubernetes_types.generate() == load_table()


@needs_go
@pytest.mark.parametrize("version", kubernetes_types.VERSIONS)
def test_the_protobuf_samples_of_kubernetes_decode_to_their_json(version: str) -> None:
    """k8s.io/api has each kind with every field filled, as protobuf and as JSON."""
    count = 0
    for path in kubernetes_types.module("api", version).glob("testdata/HEAD/*.pb"):
        if path.name.startswith(STALE):
            continue
        expected = json.loads(path.with_suffix(".json").read_bytes())
        if "name" in expected.get("metadata", {}):  # the others are options of requests
            found = decode(path.read_bytes())
            assert (leaves(found.body), found.unknown) == (leaves(expected), []), path.name
            count += 1
    print(f"{version}: {count} samples")
    assert count > 100


class Api:
    """A real API server without controllers."""

    def __init__(self, member: Member) -> None:
        self.member, box = member, member.box
        self.config = box.directory / "encryption.json"
        entries = [
            {"resources": [kind], "providers": [{provider: {"keys": [{"name": "one", "secret": secret}]}}]}
            for kind, provider in ENCRYPTED.items()
            for secret in [base64.b64encode(os.urandom(32)).decode()]
        ]
        header = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
        self.config.write_text(json.dumps({**header, "resources": entries}))
        self.program, tls = programs.find_apiserver(None), box.create_credentials()
        self.client = Client(
            level_api.start(box, tls, self.program.path, member.url, self.config, locked=False), tls, 60
        )

    def kubectl(self, *words: object, text: str = "", code: int = 0) -> str:
        argv = ["kubectl", "--kubeconfig=kubeconfig", "--cache-dir=cache", *map(str, words)]
        done = subprocess.run(argv, input=text, cwd=self.member.box.directory, capture_output=True, text=True)
        assert done.returncode == code, done.stderr
        return done.stdout

    def resources(self) -> Iterator[tuple[str, str, Json]]:
        """Yield group, version and description of each resource that is stored."""
        groups = self.client.request("GET", "/apis")[1]["groups"]
        for group, version in [("", "v1"), *((g["name"], v["version"]) for g in groups for v in g["versions"])]:
            listed = self.client.request("GET", f"/apis/{group}/{version}" if group else "/api/v1")[1]
            yield from ((group, version, one) for one in listed.get("resources", ()) if "watch" in one["verbs"])

    def open_shop(self) -> None:
        definition, _, rest = SHOP.read_text().partition("\n---\n")
        self.kubectl("apply", "-f-", text=definition)
        self.kubectl("wait", "--for=condition=Established", "crd/widgets.example.com")
        self.kubectl("apply", "-f-", text=rest)

    def lose(self, keys: set[str]) -> None:
        """No controller removes finalizers here, so objects are deleted in etcd."""
        for key in keys:
            self.member.delete(key)


@pytest.fixture
def api(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Api]:
    if not ((programs.cached_apiserver().exists() or shutil.which("kube-apiserver")) and shutil.which("kubectl")):
        pytest.skip("needs kubectl and `make kube-apiserver`")
    flags = [flag for flag in level_api.FLAGS if not re.match("--etcd-.*file", flag)]
    monkeypatch.setattr(level_api, "FLAGS", (*flags, *getattr(request, "param", ())))
    with cluster(1, "3.5", "--unsafe-no-fsync") as (member,):
        made = Api(member)
        with contextlib.closing(made.client):
            yield made


def stubs(version: str) -> dict[tuple[str, ...], Any]:
    """Return a valid object of each resource, from Kubernetes' own test of its storage."""
    go = (kubernetes_types.module("kubernetes", f"v{version}") / "test/integration/etcd/data.go").read_text()
    go = go.replace("` + image + `", "busybox").replace("` + namespace + `", NAMESPACE)
    found = re.findall(r'gvr\("([^"]*)", "(\w+)", "(\w+)"\)(?:: |\] = StorageData)\{[^`]*?Stub: +`(.*?)`,', go, re.S)
    return {tuple(one[:3]): json.loads(re.sub(r"` \+\s+`", "", one[3])) for one in found}


@needs_go
@pytest.mark.parametrize("api", [("--runtime-config=api/all=true", GATES)], indirect=True)
def test_every_kind_is_what_kubectl_prints_and_can_be_applied(api: Api) -> None:
    known, made, names = stubs(api.program.version), [], []
    api.kubectl("create", "namespace", NAMESPACE)
    api.kubectl("create", "serviceaccount", "default", "-n", NAMESPACE)
    for group, version, resource in api.resources():
        body = known[group, version, resource["name"]]
        body |= {"apiVersion": f"{group}/{version}".lstrip("/"), "kind": resource["kind"]}
        place = [NAMESPACE] if resource["namespaced"] else []
        body["metadata"] |= {"namespace": NAMESPACE} if place else {}
        if (name := "/".join([body["kind"], *place, body["metadata"]["name"]])) not in names:
            made.append(body)
            names.append(name)
    api.kubectl("create", "--validate=false", "-f-", text="".join(map(json.dumps, made)))
    api.kubectl("wait", "--for=condition=Established", "crd", "--all")
    words = ("extract", api.member.snapshot(), *names, "--encryption-config", api.config, "--show-secrets")
    unlike = unlike_kubectl(api, run_command(*words, "--raw").stdout)
    print(f"{len(names)} objects of {len({body['kind'] for body in made})} kinds; differences: {unlike}")
    clean = run_command(*words).stdout
    endings = tuple(name[name.index("/") :] for name in names)
    api.lose({key for key in api.member.keys() if key.endswith(endings)})  # noqa: SIM118 - not a dict
    api.kubectl("apply", "-f-", text=re.sub(r"nodePort: \d+", "nodePort: 0", clean))  # etcd did not release the port
    assert unlike == []
    assert len(names) > 60


def unlike_kubectl(api: Api, text: str) -> list[object]:
    """Return the leaves that only one side has."""
    printed = json.loads(api.kubectl("get", "-f-", "-ojson", "--show-managed-fields", text=text))["items"]
    pairs = zip(yaml.safe_load_all(text), printed, strict=True)
    return [(ours["kind"], leaf) for ours, theirs in pairs for leaf in leaves(ours).items() ^ leaves(theirs).items()]


def test_a_lost_namespace_is_applied_again(api: Api, tmp_path: Path) -> None:
    api.open_shop()
    before, keys = api.member.snapshot(), ("--encryption-config", api.config)
    assert all(f"k8s:enc:{provider}:".encode() in before.read_bytes() for provider in ENCRYPTED.values())
    others = ("crd/widgets.example.com", "pv/shop")
    raw = (run_command("extract", before, *some, *keys, "--raw", "--show-secrets") for some in (("-n", "shop"), others))
    assert unlike_kubectl(api, "---\n".join(done.stdout for done in raw)) == []
    for how in ((), ("--server-side", "--force-conflicts")):
        api.kubectl("apply", *how, "-f-", text=run_command("extract", before, "secret/shop/db", *keys).stdout, code=1)
    api.kubectl("apply", "-f-", text=run_command("extract", before, *others, "--output=json").stdout)

    lost = {key for key in api.member.keys() if "/shop/" in key} | {"/registry/namespaces/shop"}  # noqa: SIM118 - not a dict
    lost = {key for key in lost if "/events/" not in key}  # the API server writes some at any time
    api.lose(lost)
    assert len(run_for_json("diff", before, api.member.snapshot(), "-n", "shop")["removed"]) == len(lost) > 10
    run_command("extract", before, "-n", "shop", *keys, "-o", tmp_path / "shop.yaml")
    api.kubectl("apply", "-f", tmp_path / "shop.yaml")

    after = api.member.snapshot()
    old, new = (run_for_json("extract", one, "-n", "shop", *keys, "--show-secrets")["items"] for one in (before, after))
    assert leaves(old) == leaves(new)
    assert run_for_json("diff", before, after, "-n", "shop", *keys)["removed"] == ["pods/shop/web-1"]


CONTROLLERS = program(DEFAULT, "kube-controller-manager")
STORAGE = "accessModes: [ReadWriteOnce], storageClassName: ''"
WITH_A_VOLUME = f"""---
{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: data}},
  spec: {{{STORAGE}, capacity: {{storage: 1Gi}}, hostPath: {{path: /data}}}}}}
---
{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data}},
  spec: {{{STORAGE}, resources: {{requests: {{storage: 1Gi}}}}}}}}
"""


@pytest.mark.skipif(not CONTROLLERS.exists(), reason="needs `make kube-apiserver`")
def test_a_deleted_namespace_with_real_controllers(api: Api) -> None:
    controllers = "namespace,serviceaccount,root-ca-cert-publisher,endpoint,endpointslice,persistentvolume-binder"
    flags = ("--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false", "--root-ca-file=ca.crt")
    api.member.box.serve(
        "controllers", [str(CONTROLLERS), *flags, f"--controllers={controllers},pvc-protection"], lambda: True
    )

    def get(name: str, path: str) -> str:
        return api.kubectl("get", "-nshop", name, "--ignore-not-found", f"-ojsonpath={{.{path}}}")

    api.kubectl("create", "namespace", "shop")
    api.kubectl("create", "-nshop", "-f-", text=WITH_A_VOLUME)
    api.kubectl("create", "-nshop", "service", "clusterip", "pinned", "--tcp=80", "--clusterip=10.96.0.53")
    api.kubectl("create", "-nshop", "service", "clusterip", "free", "--tcp=80")
    eventually("bound", lambda: get("pvc/data", "status.phase") == "Bound")
    for name in ("cm/kube-root-ca.crt", "sa/default", "endpoints/pinned", "endpoints/free"):
        eventually(name, lambda name=name: get(name, "metadata.uid"))
    before = api.member.snapshot()
    api.kubectl("delete", "namespace", "shop")
    eventually("released", lambda: get("pv/data", "status.phase") == "Released")

    found = run_for_json("extract", before, "-n", "shop", "--encryption-config", api.config)
    assert list(found["stripped"]) == [
        "namespaces/shop",
        "persistentvolumeclaims/shop/data",
        "services/shop/free",
        "services/shop/pinned",
    ]
    assert "spec.clusterIP" in found["stripped"]["services/shop/free"]
    api.kubectl("apply", "-f-", text=json.dumps(found))
    assert (get("svc/pinned", "spec.clusterIP"), get("pvc/data", "status.phase")) == ("10.96.0.53", "Pending")
    (volume,) = found["volumes"]
    api.kubectl(*shlex.split(volume["command"])[1:])
    eventually("bound again", lambda: get("pvc/data", "status.phase") == "Bound")


def test_add_ons_are_found_through_a_real_api_server(api: Api) -> None:
    for name in ("source-controller", "web"):
        api.kubectl("create", "deployment", name, "--image=a")
    api.kubectl("label", "deployment/source-controller", f"{add_ons.PART_OF}=flux")
    listing = api.kubectl("get", "--raw", add_ons.GITOPS_DEPLOYMENTS)
    assert (add_ons.find_gitops_tools(listing), len(json.loads(listing)["items"])) == (["default/flux"], 1)
    assert add_ons.find_network_add_ons(api.kubectl("get", "--raw", add_ons.DAEMON_SETS)) == ([], [])


def test_a_snapshot_against_the_living_cluster(
    responder: LabDriver, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setenv("TMPDIR", str(scratch))
    responder.put("/registry/configmaps/shop/a", json.dumps({"metadata": {}, "data": {"a": "1"}}))
    responder.lab.snapshot(responder.snapshot)
    responder.put("/registry/configmaps/shop/a", json.dumps({"metadata": {}, "data": {"a": "2"}}))
    plan, backup = responder.write_plan(), tmp_path / "backup.yaml"
    document = yaml.safe_load(plan.read_text())
    spec = {key: document["spec"][key] for key in ("nodes", "ssh")} | {"store": {"url": f"file://{tmp_path}"}}
    backup.write_text(yaml.safe_dump(document | {"kind": "EtcdBackup", "spec": spec}))

    def compared(source: Path) -> str:
        found = json.loads(
            responder.runbook("snapshot", "diff", responder.snapshot, source, "-nshop", "--output=json").stdout
        )
        assert [one["fields"] for one in found["changed"]] == [[{"path": "data.a", "before": "1", "after": "2"}]]
        return str(found["b"]["source"])

    compared(backup)
    responder.lab.crash("m1")
    assert "m1" not in compared(plan)
    assert not list(scratch.iterdir())


def test_a_deleted_object_from_the_members_own_data(responder: LabDriver) -> None:
    name, plan = "configmaps/shop/gone", responder.write_plan()
    responder.put(f"/registry/{name}", json.dumps({"metadata": {}, "data": {"a": "1"}}))
    responder.etcdctl("m1", "del", f"/registry/{name}")
    before = f"until=before-delete:{name}"
    for source in ((f"member://freshest?{before}", "--plan", plan), (f"{plan}?{before}",)):
        found = json.loads(responder.runbook("snapshot", "extract", *source, name, "--output=json").stdout)
        assert [item["data"] for item in found["items"]] == [{"a": "1"}]
    words = ("snapshot", "diff", f"member://m2?{before}", "member://freshest", name, "--plan", plan, "--output=json")
    assert json.loads(responder.runbook(*words).stdout)["removed"] == [name]
