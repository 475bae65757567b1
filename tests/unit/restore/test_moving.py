"""The edits and the scripts that move a host, on this machine's files."""

import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from runbook.control_plane.supervisors.kubeadm import addresses
from runbook.hosts.programs import certificates
from runbook.hosts.programs.address_edits import AddressChange
from runbook.lab.layout import make_hosts
from runbook.lab.pki import ClusterPki
from runbook.plan.plan import Paths
from runbook.plan.sequels import fill_upload
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.repair.steps.readdressing import WriteAddress
from runbook.repair.steps.reissuing import ReissueCertificates
from runbook.restore.moving import actions, files
from tests.support.healthy_cluster import NODES, manifest
from tests.support.repair_plans import plan

MOVE = AddressChange({"10.0.1.10": "10.0.2.10"})


def ask(command: Command) -> Result:
    done = subprocess.run(command.argv, capture_output=True, text=True, check=False)
    return Result(done.returncode, done.stdout, done.stderr)


def carry_out(steps) -> None:
    for action in steps:
        done = ask(action) if isinstance(action, Command) else fill_upload(action, ask)
        if isinstance(done, Result):
            assert done.ok, done
        else:
            Path(done.dest).write_bytes(done.content)


def hosts(top: Path, entries: str, nodes: int = 1, **more) -> Target:
    """Each node has a directory with kubeadm's files. Returns the first one."""
    made, pki, placed = plan(entries, nodes), ClusterPki(), []
    for node, host in zip(made.nodes, make_hosts(nodes, 0), strict=True):
        home = top / node.name
        for directory in ("pki/etcd", "manifests", "run"):
            (home / directory).mkdir(parents=True)
        for name, content in pki.control_plane(host).items():
            if name.startswith("pki/"):
                (home / name).write_bytes(content)
        (home / "manifests/kube-apiserver.yaml").write_text(manifest(node, "kube-apiserver"))
        own = {"manifests": "manifests", "etcd_ca": "pki/etcd/ca.crt", "kubeconfig": "admin.conf", "workspace": ""}
        placed.append(replace(node, paths=Paths(**{key: str(home / path) for key, path in own.items()})))
    return Target(replace(made, nodes=tuple(placed), **more), RunInputs(run="run"), placed[0])


def content(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def test_only_whole_addresses_change() -> None:
    others = "10.0.1.100 110.0.1.10 10.0.1.10.nip.io"
    assert MOVE.edit_text(f"//10.0.1.10:1 {others}") == f"//10.0.2.10:1 {others}"
    assert AddressChange({"fd::1": "fd::2"}).edit_text("[fd::1]:1 fd::1:1 1:fd::1") == "[fd::2]:1 fd::1:1 1:fd::1"


def test_every_address_in_a_manifest_changes_except_the_issuer() -> None:
    issuer = "https://kubernetes.default.svc.cluster.local"
    api = manifest(NODES[0], "kube-apiserver")
    assert addresses.edit_manifest(MOVE, api.replace(issuer, "https://10.0.1.10")) == MOVE.edit_text(api).replace(
        issuer, "https://10.0.1.10"
    )
    assert issuer in api
    assert "10.0.1.10" not in addresses.edit_manifest(MOVE, manifest(NODES[0], "etcd"))


@pytest.mark.parametrize(
    ("server", "endpoint", "own", "wanted"),
    [
        ("10.0.1.10:6443", "", "", "10.0.2.10:6443"),
        ("lb:6443", "", "", "lb:6443"),
        ("lb:6443", "api:443", "10.0.2.10", "api:443"),
        ("10.0.1.10:6443", "api:443", "10.0.2.10", "10.0.2.10:6443"),
        ("localhost:6443", "api:443", "", "localhost:6443"),
    ],
)
def test_the_server_of_a_kubeconfig_gets_the_new_address_or_endpoint(
    server: str, endpoint: str, own: str, wanted: str
) -> None:
    text = replace(MOVE, endpoint=endpoint).edit_kubeconfig(
        f"clusters: [{{cluster: {{server: 'https://{server}'}}}}]", own
    )
    assert yaml.safe_load(text)["clusters"][0]["cluster"]["server"] == f"https://{wanted}"


def test_kubeadms_settings_get_no_endpoint_unasked_and_keep_the_issuer() -> None:
    issuer = {"name": "service-account-issuer", "value": "https://10.0.1.10"}
    text = yaml.safe_dump({"apiServer": {"certSANs": ["10.0.1.10"], "extraArgs": [issuer]}})
    wanted = {"apiServer": {"certSANs": ["10.0.2.10"], "extraArgs": [issuer]}}
    assert yaml.safe_load(MOVE.edit_cluster_configuration(text)) == wanted


def test_an_exchange_of_addresses_is_repeated_and_undone(tmp_path: Path) -> None:
    target = hosts(tmp_path, "readdress: m1, oldAddress: 10.0.1.11; readdress: m2, oldAddress: 10.0.1.10", 2)
    (link := tmp_path / "link").symlink_to(file := tmp_path / "a file")
    file.write_bytes(b"10.0.1.11 \xff 10.0.1.10")
    file.chmod(0o640)
    each = {str(path): files.FileEdit(AddressChange.edit_text) for path in (link, file, tmp_path / "missing")}
    for back, wanted in ((False, b"10.0.1.10 \xff 10.0.1.11"), (True, file.read_bytes())):
        carry_out(2 * files.edit_files(target, each, f"{target.run_dir}/kept", undo=back))
        assert (file.read_bytes(), file.stat().st_mode & 0o777, link.is_symlink()) == (wanted, 0o640, True)


def test_an_undo_keeps_a_later_edit(tmp_path: Path) -> None:
    target, file = hosts(tmp_path, "readdress: m1, oldAddress: 10.9.9.9"), tmp_path / "file"
    file.write_text("v1 10.9.9.9")
    each = {str(file): files.FileEdit(AddressChange.edit_text)}
    carry_out(files.edit_files(target, each, f"{target.run_dir}/kept"))
    file.write_text(file.read_text().replace("v1", "v2"))
    carry_out(files.edit_files(target, each, f"{target.run_dir}/kept", undo=True))
    assert file.read_text() == "v2 10.9.9.9"


@pytest.mark.slow
def test_certificates_gain_names_and_keep_their_keys(tmp_path: Path) -> None:
    target, pki = hosts(tmp_path, "readdress: m1", endpoint="api.example:443"), tmp_path / "m1/pki"
    target, before = replace(target, host=replace(target.node, peer_urls=("https://[fd00::5]:2380",))), content(pki)
    carry_out([addresses.add_names(target)])
    assert content(pki) == before
    carry_out([actions.sign_certificates(target)])
    for name, more in (("apiserver", ("fd00::5", "api.example")), ("etcd/peer", ("fd00::5",))):
        old, new = before[pki / f"{name}.crt"].decode(), (pki / f"{name}.crt").read_text()
        assert {*certificates.parse_certificate(new).names} == {*certificates.parse_certificate(old).names, *more}
        assert certificates.public_keys(new) == certificates.public_keys(old)
    carry_out([actions.restore_certificates(target, f"{target.run_dir}/done")])
    assert content(pki) == before
    (pki / "ca.key").unlink()
    assert "ca.key" in ask(addresses.add_names(target)).err


@pytest.mark.slow
def test_new_pairs_have_the_hosts_names_and_the_donors_ca(tmp_path: Path) -> None:
    target, pki, right = (
        hosts(tmp_path, "reissueCertificates: m1, filesOnly: true", 2),
        tmp_path / "m1/pki",
        tmp_path / "m2/pki",
    )
    shutil.copytree(right, pki, dirs_exist_ok=True)
    for ending in ("crt", "key"):
        shutil.copy(pki / f"ca.{ending}", pki / "etcd")
        (pki / f"apiserver.{ending}").unlink()
    step, before = ReissueCertificates(0, target.plan.repair[0]), content(pki)
    _, *issue = step.do(target)  # the first action asks the API server
    carry_out(2 * issue)
    peer, api, client = (
        certificates.parse_certificate((pki / f"{one}.crt").read_text())
        for one in ("etcd/peer", "apiserver", "apiserver-kubelet-client")
    )
    assert (peer.subject, {*peer.names}) == ("CN=m1", {"m1", "10.0.1.10", "localhost", "127.0.0.1", "::1"})
    assert {"m1", "10.0.1.10", "10.96.0.1", "kubernetes.default.svc.cluster.local"} <= {*api.names}
    assert client.subject == "CN=kube-apiserver-kubelet-client,O=kubeadm:cluster-admins"
    assert certificates.is_issued_by((pki / "etcd/peer.crt").read_text(), (right / "etcd/ca.crt").read_text())
    same = {
        name
        for name in ("ca.crt", "ca.key", "peer.key")
        if (pki / "etcd" / name).read_bytes() == (right / "etcd" / name).read_bytes()
    }
    assert (same, (pki / "apiserver.key").stat().st_mode & 0o777) == ({"ca.crt", "ca.key"}, 0o600)
    assert not Path(target.run_dir, "new-pairs").exists()
    carry_out(step.undo(target))
    assert content(pki) == before


@pytest.mark.parametrize(("address", "loopback"), [("10.0.1.22", "127.0.0.1"), ("[2001:db8::22]", "[::1]")])
def test_an_undone_move_waits_for_etcd_on_the_loopback_of_its_ip_version(address: str, loopback: str) -> None:
    made = plan("readdress: m1", 3)
    target = Target(made, RunInputs(run="run"), replace(made.nodes[0], peer_urls=(f"https://{address}:2380",)))
    assert f"--endpoints=https://{loopback}:2379" in WriteAddress(0, made.repair[0]).undo(target)[-1].argv
