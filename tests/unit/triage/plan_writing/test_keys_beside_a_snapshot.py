"""A snapshot and a copy of pki/ are enough for new machines, in whatever form the keys were copied."""

import base64
import io
import json
import tarfile
from pathlib import Path

import pytest
import yaml

from runbook.base.errors import Refused
from runbook.control_plane.supervisors.kubeadm import control_plane, fit, needs, new_manifests
from runbook.lab.manifests import manifests
from runbook.plan.bundle import Bundle
from runbook.plan.plan import FreshHosts
from runbook.plan.step import Result
from runbook.triage.plan_writing.fresh_hosts import read_backup
from tests.support.snapshot_file import keyspace, snapshot
from tests.support.stored_bundles import CLUSTER, HOST, OTHERS, OURS, PUBLISHED, TOP

KUBEADMS = manifests(HOST, [HOST])
WITHOUT_LIST = FreshHosts("api:6443", "api:6443", ())
KEYS_FILE = "/etc/secret/keys.yaml"


def mirror(name: str, *flags: str) -> tuple[str, dict]:
    pod = yaml.safe_load(KUBEADMS.get(f"{name}.yaml", KUBEADMS["kube-scheduler.yaml"]))
    pod["metadata"] = {"name": f"{name}-m1", "annotations": {"kubernetes.io/config.mirror": "1"}}
    (container,) = pod["spec"]["containers"]
    container["command"] += flags
    container["volumeMounts"].append({"name": "secret", "mountPath": "/etc/secret"})
    pod["spec"]["volumes"].append({"name": "secret", "hostPath": {"path": "/etc/secret"}})
    return f"pods/kube-system/{name}-m1", pod


def data(*mirrors: tuple[str, dict], cluster: str = CLUSTER) -> bytes:
    node = {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": "m1", "uid": "uid-m1", "labels": {"node-role.kubernetes.io/control-plane": ""}},
        "status": {"addresses": [{"type": "InternalIP", "address": HOST.ip}]},
    }
    config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}, "data": {"ClusterConfiguration": cluster}}
    objects = [("minions/m1", node), ("configmaps/kube-system/kubeadm-config", config), *mirrors]
    objects.append((fit.PUBLISHED_CAS_KEY.lstrip("/"), json.loads(PUBLISHED)))
    rows = enumerate(objects, 2)
    return snapshot(keyspace([(n, f"/registry/{key}".encode(), json.dumps(body).encode()) for n, (key, body) in rows]))


def pki(folder: str, files: dict[str, bytes] = OURS) -> dict[str, bytes]:
    return {folder + name.removeprefix("pki/"): text for name, text in files.items() if name.startswith("pki/")}


def tar(files: dict[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


def read(folder: Path, files: dict[str, bytes], name: str = "etcd.db") -> Bundle:
    for path, content in ({name: data()} | files).items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content)
    return read_backup(f"{folder.as_uri()}?name={name}").bundle


class Machines:
    """Each has an answer. By default, its kubeadm prints the lab's manifests."""

    def __init__(self, **answers: Result) -> None:
        self.answers = answers

    def ask(self, asks):
        printed = "".join(f"{name} {base64.b64encode(text.encode()).decode()}\n" for name, text in KUBEADMS.items())
        return {name: (self.answers.get(name, Result(0, printed)),) for name in asks}


FORMS = {
    "a folder": pki("pki/"),
    "a folder with another name": pki("certs-2027-01-03/"),
    "loose files": pki(""),
    "a folder with its whole path": pki("etc/kubernetes/pki/"),
    "Kubespray's folder": pki("ssl/") | pki("pki/"),
    "an archive": {"pki.tgz": tar(pki("pki/"))},
    "an archive of the folder's content": {"pki.tgz": tar(pki("./"))},
    "the snapshot's archive": {"etcd.db": tar(pki("backup/pki/") | {"backup/snapshot.db": data()})},
    "beside another cluster's": pki("old/pki/", OTHERS) | pki("prod/pki/") | {"all.tgz": tar(OTHERS)},
}


@pytest.mark.parametrize("form", FORMS)
def test_the_keys_are_found_and_kubeadm_adds_the_manifests(tmp_path: Path, form: str) -> None:
    bundle = new_manifests.add_to(read(tmp_path, FORMS[form]), Machines(), ["new"])
    plane = control_plane.parse_control_plane(bundle)
    assert (needs.describe_lacks(bundle), plane.address, len(bundle.new_manifests)) == ([], HOST.ip, 4)
    assert bundle.content(f"{TOP}/pki/etcd/ca.key") == OURS["pki/etcd/ca.key"]
    assert f"{TOP}/pki/apiserver.crt" not in plane.files, "the old host's own certificates stay behind"
    assert {file.mode for file in bundle.files if file.path.endswith(".key")} == {0o600}


def test_a_folder_with_the_manifests_is_preferred(tmp_path: Path) -> None:
    whole = {f"kubernetes/{name}": content for name, content in OURS.items()}
    bundle = read(tmp_path, whole | {"pki.tgz": tar(pki("pki/"))})
    assert (bundle.lost_host, needs.describe_lacks(bundle)) == (None, [])


def test_only_the_missing_manifests_are_new(tmp_path: Path) -> None:
    edited = f"# edited\n{KUBEADMS['etcd.yaml']}".encode()
    bundle = new_manifests.add_to(read(tmp_path, pki("pki/") | {"manifests/etcd.yaml": edited}), Machines(), ["new"])
    assert (bundle.pods["etcd"].content, "etcd" in bundle.new_manifests) == (edited, False)


def test_the_keys_go_where_the_configuration_has_them(tmp_path: Path) -> None:
    bundle = read(tmp_path, pki("pki/") | {"etcd.db": data(cluster=f"{CLUSTER}certificatesDir: {TOP}/ssl\n")})
    assert bundle.content(f"{TOP}/ssl/sa.key") == OURS["pki/sa.key"]


@pytest.mark.parametrize("version", ["v1beta3", "v1beta4"])
def test_a_plan_without_a_list_keeps_encryption_that_was_added_by_hand(tmp_path: Path, version: str) -> None:
    api = mirror("kube-apiserver", f"--encryption-provider-config={KEYS_FILE}", "--secure-port=8443")
    stored = data(api, cluster=CLUSTER.replace("v1beta4", version))
    bundle = read(tmp_path, pki("pki/") | {"etcd.db": stored})
    init, cluster = yaml.safe_load_all(new_manifests.write_configuration(bundle, WITHOUT_LIST))
    assert init["localAPIEndpoint"] == {"advertiseAddress": HOST.ip, "bindPort": 8443}
    flag = "encryption-provider-config"
    flags = {flag: KEYS_FILE} if version == "v1beta3" else [{"name": flag, "value": KEYS_FILE}]
    assert cluster["apiServer"]["extraArgs"] == flags
    assert [volume["hostPath"] for volume in cluster["apiServer"]["extraVolumes"]] == ["/etc/secret"]


def test_the_next_machine_is_asked_and_kubeadms_words_are_shown(tmp_path: Path) -> None:
    bundle = read(tmp_path, pki("pki/"))
    machines = Machines(old=Result(1, err="unknown version\nTo see the stack trace of this error execute with --v=5"))
    assert new_manifests.add_to(bundle, machines, ["old", "new"]).new_manifests
    with pytest.raises(new_manifests.NotWritten, match="old: unknown version"):
        new_manifests.add_to(bundle, machines, ["old"])


@pytest.mark.parametrize("files", [{}, {name: OURS[name] for name in ("pki/ca.crt", "pki/ca.key")}])
def test_without_the_keys_the_refusal_says_what_can_still_be_had(tmp_path: Path, files: dict[str, bytes]) -> None:
    with pytest.raises(Refused, match="make a new cluster with `kubeadm init`") as caught:
        read(tmp_path, files)
    assert ("sa.key" in caught.value.message) == bool(files)
    assert any(step.command.startswith("runbook snapshot extract") for step in caught.value.next)


def test_a_cluster_with_an_external_etcd_gets_the_way_by_hand(tmp_path: Path) -> None:
    stored = data(cluster=f"{CLUSTER}etcd: {{external: {{endpoints: []}}}}\n")
    with pytest.raises(Refused, match=r"external etcd.*with the old keys and `kubeadm init`"):
        read(tmp_path, pki("pki/") | {"etcd.db": stored})


KEY_NAMES = [f"{stem}.{ending}" for stem in ("ca", "front-proxy-ca", "etcd/ca") for ending in ("crt", "key")]
KEY_NAMES += ["sa.key", "sa.pub"]


def keys_at(place, files=OURS, without=()):
    return {place(name): files[f"pki/{name}"] for name in KEY_NAMES if name not in without}


def as_kubeone(name):
    return f"pki/{name}" if "/" in name else f"pki/kubernetes/{name}"


SCATTERED = {
    "KubeOne's two folders": keys_at(as_kubeone),
    "those in the snapshot's archive": {"etcd.db": tar(keys_at(as_kubeone) | {"snapshot.db": data()})},
    "two archives": {"a.tgz": tar(keys_at(str, without=KEY_NAMES[4:6])), "b.tgz": tar(pki("", OURS) | {"sa.key": b""})},
    "an archive in a subfolder": keys_at(lambda name: f"a/{name}", without=KEY_NAMES[4:6])
    | {"c/etcd-certs.tgz": tar(pki("", {name: OURS[name] for name in ("pki/etcd/ca.crt", "pki/etcd/ca.key")}))},
    "all in an archive in a subfolder": {"keys/pki.tgz": tar(pki("pki/"))},
    "names that say nothing": keys_at(lambda name: f"secrets/{KEY_NAMES.index(name)}"),
    "no sa.pub": keys_at(lambda name: f"pki/{name}", without=["sa.pub"]),
    "each certificate in one file with its key": {
        f"{stem.replace('/', '-')}.pem": OURS[f"pki/{stem}.key"] + OURS.get(f"pki/{stem}.crt", b"")
        for stem in ("ca", "front-proxy-ca", "etcd/ca", "sa")
    },
    "beside another cluster's": keys_at(lambda name: f"prod/{as_kubeone(name)}") | pki("dev/pki/", OTHERS),
}


@pytest.mark.parametrize("form", SCATTERED)
def test_keys_in_another_layout_are_identified_by_their_content(tmp_path: Path, form: str) -> None:
    bundle = new_manifests.add_to(read(tmp_path, SCATTERED[form]), Machines(), ["new"])
    assert {name: bundle.content(f"{TOP}/pki/{name}") for name in KEY_NAMES} == keys_at(str)
    assert not needs.describe_lacks(bundle)
    assert all(file.mode == 0o600 for file in bundle.files if b"PRIVATE" in file.content)


def test_scattered_keys_keep_the_manifests_beside_them(tmp_path: Path) -> None:
    rest = {name: content for name, content in OURS.items() if name.removeprefix("pki/") not in KEY_NAMES}
    bundle = read(tmp_path, rest | keys_at(as_kubeone))
    assert (bundle.lost_host, needs.describe_lacks(bundle)) == (None, [])


@pytest.mark.parametrize(
    ("others", "passed_over"),
    [
        (keys_at(lambda name: f"dev/{as_kubeone(name)}", OTHERS), "dev/pki/kubernetes/sa.key"),
        ({"a/sa.key": OURS["pki/sa.key"], "b/sa.key": OTHERS["pki/sa.key"]}, "b/sa.key"),
        ({"prod/sa.key.gpg": b"\x85encrypted"}, "prod/sa.key.gpg"),
    ],
)
def test_a_doubtful_service_account_key_is_named_and_not_taken(tmp_path: Path, others, passed_over: str) -> None:
    ours = keys_at(lambda name: f"prod/{as_kubeone(name)}", without=["sa.key", "sa.pub"])
    with pytest.raises(Refused, match=r"it lacks sa\.key;") as caught:
        read(tmp_path, ours | others)
    assert passed_over in caught.value.message.partition("passed over")[2]


def test_archives_beyond_the_limit_are_named(tmp_path: Path) -> None:
    archives = {f"c/{number}.tgz": tar({"note": b"no key"}) for number in range(21)}
    with pytest.raises(Refused, match=r"these files were not unpacked.*c/\d+\.tgz"):
        read(tmp_path, archives)
