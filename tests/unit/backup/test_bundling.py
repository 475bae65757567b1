"""A bundle has every file that the control plane needs, or says what it lacks. The scripts run in a real shell."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from runbook.backup import bundling
from runbook.control_plane.supervisors.kubeadm import capture, control_plane, mounted_paths, needs
from runbook.plan.step import Result, RunInputs, Target
from runbook.snapshots.stores import bundles
from runbook.snapshots.stores.files import LocalStore
from tests.support.kubeadm_host import API, FLAGS, KEYS, MANIFESTS, TOP, KubeadmHost, pod
from tests.support.repair_plans import plan
from tests.support.store import IDENTITY, PUBLIC

PLAN = plan("restart: m1")
N = Target(PLAN, RunInputs(), PLAN.nodes[0])
KUBECONFIG = "clusters: [{cluster: {certificate-authority: ../ca}}]\nusers: [{user: {tokenFile: '/in/.token'}}] # x"
OF_WEBHOOK = {"hooks/hook": KUBECONFIG, "ca": "ca", ".token": "token"}
NAMED = {
    "--encryption-provider-config=/in/keys": {"keys": KEYS},
    "--authentication-config /in/.authn.yaml": {".authn.yaml": "jwt: [{issuer: {url: 'https://in/x'}}]"},
    "--tls-sni-cert-key=/in/a,/in/b:example.org --tls-sni-cert-key=/in/c,/in/d": dict.fromkeys("abcd", "x"),
    "--audit-webhook-config-file=/in/hooks/hook": OF_WEBHOOK,
    "--authorization-config=/in/z": {"z": "authorizers: [{webhook: {kubeConfigFile: /in/hooks/hook}}]"} | OF_WEBHOOK,
    "--admission-control-config-file=/in/admission": {
        "admission": "kind: AdmissionConfiguration\nplugins:\n- path: images # relative",
        "images": '{"imagePolicy": {"kubeConfigFile": "/in/hooks/hook"}}',
        **OF_WEBHOOK,
    },
    "--egress-selector-config-file=/in/e": {"e": "a: {udsName: /in/socket, clientKey: /in/k}", "k": "key"},
}


@pytest.fixture
def host(tmp_path):
    return KubeadmHost(tmp_path)


def read(*hosts, **others):
    return bundling.assemble(N, {host.name: host.ask(capture.bundle_question(N)) for host in hosts} | others)


@pytest.mark.slow
def test_a_host_as_kubeadm_made_it_gives_the_shared_files_and_four_manifests(host):
    host.put({"/etc/ssl/certs/a.pem": "x", "/var/lib/etcd/member/snap/db": "x", f"{MANIFESTS}/README": "text"})
    found = read(host)
    assert (len(found.bundle.files), found.bundle.complete, found.why, found.warnings) == (12, True, "", ())


@pytest.mark.slow
@pytest.mark.parametrize("flags", NAMED)
def test_each_file_that_a_flag_names_is_bundled_and_is_reported_if_missing(host, flags):
    files = {f"/srv/out/{name}": text for name, text in NAMED[flags].items()}
    host.put(files)
    host.api_server(flags.split(), {"/in": "/srv/out"})
    found = read(host)
    assert (found.why, found.warnings) == ("", ())
    for path, text in files.items():
        assert found.bundle.content(path) == text.encode()
        without = replace(found.bundle, files=tuple(file for file in found.bundle.files if file.path != path))
        assert [need.path for need in needs.missing_files(without)] == [path]
        expected = mounted_paths.find_expected(control_plane.parse_control_plane(without))
        assert [mounted.path for mounted in expected if mounted.is_vital] == [path]


@pytest.mark.slow
def test_the_files_of_another_static_pod_are_bundled_without_its_logs(host):
    mounts = {"/cfg": "/etc/kms", "/data": "/opt/kms", "/run/kms": "/run/kms"}
    args = ["-config", "/data/kms.ini", "--log-file=/cfg/out", "--listen=unix:///run/kms/a.sock", "--conf=/data/d"]
    text = pod("kms", mounts, args=args, env=[{"name": "CREDENTIALS", "value": "/data/login"}])
    wanted = {
        "/etc/kms/.a/.b": "x",
        "/opt/kms/kms.ini": "[a]\nca = /data/ca\n",
        "/opt/kms/ca": "",
        "/opt/kms/login": "x",
    }
    wanted |= {f"{MANIFESTS}/kms.manifest": text, "/opt/kms/d/more": "x"}
    unwanted = dict.fromkeys(("/etc/kms/out", "/etc/kms/a.log", "/run/kms/x"), "x")
    host.put(wanted | unwanted)
    found = read(host)
    assert (found.why, found.warnings) == ("", ())
    assert set(filter(found.bundle.has_file, wanted | unwanted)) == set(wanted)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "content"),
    [
        ("/etc/enc/keys", None),
        ("/etc/enc/keys", "no keys"),
        ("/etc/enc/keys", KEYS + " " * capture.MAX_REQUIRED_BYTES),
        (f"{TOP}/pki/sa.key", ""),
        (f"{MANIFESTS}/kube-scheduler.yaml", None),
        (f"{MANIFESTS}/kms.yaml", "kind: Pod\nspec: ["),
    ],
    ids=range(6),
)
def test_an_incomplete_bundle_says_so_and_has_the_rest(host, path, content):
    host.api_server(["--encryption-provider-config=/etc/enc/keys"], {"/etc/enc": "/etc/enc"})
    host.put({"/etc/enc/keys": KEYS, path: content or ""})
    if content is None:
        host.at(path).unlink()
    found = read(host)
    assert (path in found.why, found.bundle.complete, found.bundle.has_file(f"{TOP}/pki/ca.key")) == (True, False, True)


@pytest.mark.slow
def test_without_an_api_server_the_files_are_kept_and_another_host_can_help(host, tmp_path):
    host.kubectl = "echo refused >&2; exit 1"
    found = read(host)
    assert ("refused" in found.why, found.bundle.complete, len(found.bundle.files)) == (True, False, 12)
    assert read(host, KubeadmHost(tmp_path, 2)).bundle.complete


@pytest.mark.slow
def test_a_file_that_is_left_out_of_the_bundle_gets_a_warning(host):
    left = {f"{API}.bak": host.at(API).read_text(), f"{TOP}/pki/large": "x" * 1_000_001, f"{TOP}/pki/a b": "x"}
    host.put(left | {f"{MANIFESTS}/a.yaml": pod("a", {"/data": "/srv/data"}), "/srv/data/state": "x"})
    found = read(host)
    assert (found.bundle.complete, len(found.bundle.files)) == (True, 13)
    assert not [path for path in (*left, "/srv/data") if path not in str(found.warnings)]


@pytest.mark.slow
def test_a_bundle_that_is_too_large_keeps_the_keys(host, monkeypatch):
    monkeypatch.setattr(capture, "MAX_TOTAL_BYTES", 200_000)
    host.api_server([f"--token-auth-file={TOP}/pki/tokens"])
    host.put({f"{TOP}/pki/tokens": "x" * 190_000})
    found = read(host)
    assert (found.bundle.complete, len(found.bundle.files)) == (False, 12)


@pytest.mark.slow
def test_the_bundle_gets_what_only_another_host_has_and_a_dead_one_only_warns(host, tmp_path):
    other = KubeadmHost(tmp_path, 2)
    files = {f"{MANIFESTS}/kube-vip.yaml": pod("kube-vip", {"/c": "/etc/vip"}), "/etc/vip/config": "x"}
    other.put(files | {FLAGS: 'KUBELET_KUBEADM_ARGS="--node-ip=10.0.1.11"\n'})
    found = read(host, other, m3=Result(None, err="no route"))
    assert (found.why, found.bundle.kubelet_flags) == ("", (("node-ip", "10.0.1.10"),))
    assert all(map(found.bundle.has_file, files))
    assert not [word for word in ("m3", "kube-vip.yaml", "--node-ip") if word not in str(found.warnings)]
    stored = bundles.write(LocalStore(tmp_path), "s.db", found.bundle, [PUBLIC])
    assert (
        replace(bundles.read(LocalStore(tmp_path), stored, [IDENTITY]), name="", complete=stored.complete)
        == found.bundle
    )


@pytest.mark.slow
def test_a_host_of_another_cluster_gives_nothing(host, tmp_path):
    other = KubeadmHost(tmp_path, 2)
    other.put({f"{TOP}/pki/ca.crt": "x", f"{TOP}/pki/ca.key": "x", f"{MANIFESTS}/a.yaml": pod("a")})
    found = read(host, other)
    assert (len(found.bundle.files), len(found.warnings)) == (12, 1)


@pytest.mark.slow
def test_a_key_that_differs_between_the_hosts_is_named(host, tmp_path):
    (other := KubeadmHost(tmp_path, 2)).put({f"{TOP}/pki/sa.key": "other"})
    (warning,) = read(host, other).warnings
    assert f"{TOP}/pki/sa.key" in warning


@pytest.mark.slow
def test_a_host_without_one_of_the_four_manifests_only_warns_if_another_has_them(host, tmp_path):
    host.at(API).unlink()
    found = read(host, KubeadmHost(tmp_path, 2))
    assert (found.why, control_plane.parse_control_plane(found.bundle).address, len(found.warnings)) == (
        "",
        "10.0.1.11",
        1,
    )


@pytest.mark.slow
def test_if_the_snapshots_host_cannot_be_read_the_others_give_the_bundle_if_they_agree(tmp_path):
    second, third, failed = KubeadmHost(tmp_path, 2), KubeadmHost(tmp_path, 3), Result(None, err="no route")
    found = read(second, third, m1=failed)
    assert (found.why, found.bundle.complete, ["m1" in text for text in found.warnings]) == ("", True, [True])
    third.put({f"{TOP}/pki/ca.crt": "x", f"{TOP}/pki/ca.key": "x"})
    for found in (read(second, third, m1=failed), read(m1=failed, m2=failed)):
        assert (found.bundle, "m1" in found.why) == (None, True)


@pytest.mark.slow
def test_only_a_plan_with_an_external_ca_accepts_a_bundle_without_the_key_of_a_ca(host, tmp_path):
    def without(*names):
        whole = read(host).bundle
        files = tuple(file for file in whole.files if file.path.removeprefix(f"{TOP}/pki/") not in names)
        return bundling.BundleReading(replace(whole, files=files, complete=False), "it is incomplete")

    ordinary, external = SimpleNamespace(external_ca=False), SimpleNamespace(external_ca=True)
    assert "spec.externalCA" in without("ca.key").judged_by(ordinary).why
    for names in (("ca.key", "sa.key"), ("ca.key", "ca.crt")):
        assert without(*names).judged_by(external).why

    accepted = without("ca.key", "front-proxy-ca.key").judged_by(external)
    store = LocalStore(tmp_path / "store")
    store.path.mkdir()
    stored = bundles.write(store, "prod.db", accepted.bundle, [PUBLIC])
    assert (accepted.why, stored.complete, stored.external_ca) == ("", True, True)
    assert len(needs.external_keys(bundles.read(store, stored, [IDENTITY]))) == 2
