"""known_hosts as OpenSSH reads it, and addresses as the plan gives them."""

import base64
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from runbook.base.sshsig import blob_fingerprint
from runbook.hosts import host_keys
from runbook.hosts.address import Address
from runbook.hosts.known_hosts import is_private_key, read_known_keys
from runbook.hosts.route import Hop
from runbook.hosts.settings import Settings
from runbook.plan.plan import Ssh
from runbook.plan.trouble import HostFailureCause

ED = base64.b64encode(b"ed25519 key").decode()
RSA = base64.b64encode(b"rsa key").decode()
OTHER = base64.b64encode(b"another key").decode()


def list_accepted_keys(tmp_path: Path, text: str, host: str = "m1", port: int = 22) -> list[str]:
    file = tmp_path / "known_hosts"
    file.write_text(text)
    found = read_known_keys([file], host, port)
    return [base64.b64encode(blob).decode() for _, blob in found.keys if found.accepts(blob)]


@pytest.mark.parametrize(
    ("line", "host", "port", "expected"),
    [
        pytest.param(f"m1 ssh-ed25519 {ED}", "m1", 22, [ED], id="a plain line"),
        pytest.param(f"m1 ssh-ed25519 {ED} a comment", "M1", 22, [ED], id="a comment and a name in capitals"),
        pytest.param(f"m1,10.0.1.10 ssh-ed25519 {ED}", "10.0.1.10", 22, [ED], id="a list of names"),
        pytest.param(f"m1 ssh-ed25519 {ED}", "m1", 2222, [], id="a plain name is not for another port"),
        pytest.param(f"[m1]:2222 ssh-ed25519 {ED}", "m1", 2222, [ED], id="a name with its port"),
        pytest.param(f"[m1]:2222 ssh-ed25519 {ED}", "m1", 22, [], id="a name with a port is not for the default port"),
        pytest.param(f"*.internal,!bad.internal ssh-ed25519 {ED}", "cp1.internal", 22, [ED], id="a wildcard"),
        pytest.param(f"*.internal,!bad.internal ssh-ed25519 {ED}", "bad.internal", 22, [], id="a negated name"),
        pytest.param(f"10.0.1.1? ssh-ed25519 {ED}", "10.0.1.12", 22, [ED], id="a wildcard for one character"),
        pytest.param(
            f"m1 ssh-rsa {RSA}\nm1 ssh-ed25519 {ED}\nm1 ssh-ed25519 {OTHER}",
            "m1",
            22,
            [RSA, ED, OTHER],
            id="several keys",
        ),
        pytest.param(
            f"@revoked m1 ssh-ed25519 {ED}\nm1 ssh-ed25519 {ED}\nm1 ssh-rsa {RSA}", "m1", 22, [RSA], id="a revoked key"
        ),
        pytest.param(f"@cert-authority m1 ssh-ed25519 {ED}", "m1", 22, [], id="an authority is no host key"),
        pytest.param(
            f"# m1 ssh-ed25519 {ED}\n\nm1 ssh-ed25519\nm1 ssh-ed25519 no=base64!\n|1|x ssh-ed25519 {ED}",
            "m1",
            22,
            [],
            id="comments and malformed lines",
        ),
    ],
)
def test_the_keys_of_a_host_are_found_in_each_form_of_line(
    tmp_path: Path, line: str, host: str, port: int, expected: list[str]
) -> None:
    assert list_accepted_keys(tmp_path, line + "\n", host, port) == expected


@pytest.mark.parametrize(
    ("patterns", "certified"),
    [
        pytest.param("m1", True, id="for this host"),
        pytest.param("*", True, id="for all hosts"),
        pytest.param("m2,*.internal", False, id="for other hosts"),
        pytest.param("*,!m1", False, id="for all but this host"),
    ],
)
def test_a_certificate_authority_is_noticed(tmp_path: Path, patterns: str, certified: bool) -> None:
    (tmp_path / "known_hosts").write_text(f"@cert-authority {patterns} ssh-ed25519 {ED}\n")
    found = read_known_keys([tmp_path / "known_hosts"], "m1", 22)
    assert found.has_authority == certified
    assert found.keys == ()


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="needs ssh-keygen")
def test_hashed_entries_and_fingerprints_agree_with_openssh(tmp_path: Path) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(tmp_path / "k")], check=True)
    kind, blob, *_ = (tmp_path / "k.pub").read_text().split()
    file = tmp_path / "known_hosts"
    file.write_text(f"cp1.internal {kind} {blob}\n[cp1.internal]:2222 {kind} {blob}\n")
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(file)], check=True, capture_output=True)
    assert "cp1" not in file.read_text()
    for host, port, count in (("cp1.internal", 22, 1), ("cp1.internal", 2222, 1), ("cp2.internal", 22, 0)):
        assert len(read_known_keys([file], host, port).keys) == count
    said = subprocess.run(["ssh-keygen", "-lf", str(tmp_path / "k.pub")], capture_output=True, text=True, check=True)
    assert blob_fingerprint(base64.b64decode(blob)) == said.stdout.split()[1]


def test_the_algorithms_to_ask_for_are_those_that_can_be_compared(tmp_path: Path) -> None:
    file = tmp_path / "known_hosts"
    file.write_text(f"m1 ssh-rsa {RSA}\nm1 ecdsa-sha2-nistp256 {ED}\n")
    assert read_known_keys([file], "m1", 22).algorithms == ("rsa-sha2-512", "rsa-sha2-256", "ecdsa-sha2-nistp256")


@pytest.mark.parametrize(
    ("word", "user", "host", "port"),
    [
        pytest.param("bastion.internal", None, "bastion.internal", None, id="only a host"),
        pytest.param("ops@bastion:2200", "ops", "bastion", 2200, id="user, host and port"),
        pytest.param("ops@[fe80::1]:2200", "ops", "fe80::1", 2200, id="IPv6 with user and port"),
        pytest.param("[::1]", None, "::1", None, id="IPv6 in brackets"),
        pytest.param("::1", None, "::1", None, id="bare IPv6"),
    ],
)
def test_a_jump_host_is_parsed_into_user_host_and_port(
    word: str, user: str | None, host: str, port: int | None
) -> None:
    hop = Address.from_ssh("m1", "cp1", Ssh(jump="x", known_hosts_file=Path("/k"))).jump_host(word)
    assert hop.user == user
    assert hop.host == host
    assert hop.port == port
    assert hop.jump == ""
    assert hop.known_hosts_file == "/k"


@pytest.mark.parametrize(
    ("user", "sudo", "elevates"),
    [
        pytest.param("root", "auto", False, id="root needs none"),
        pytest.param("ops", "auto", True, id="another user needs it"),
        pytest.param("root", "always", True, id="forced for root"),
        pytest.param("ops", "never", False, id="forbidden for another user"),
    ],
)
def test_the_use_of_sudo_follows_from_the_user_and_the_setting(user: str, sudo: str, elevates: bool) -> None:
    address = Address("m1", "cp1", user=user, sudo=sudo)
    assert address.uses_sudo is elevates
    assert Address.from_json(address.to_json()) == address


@pytest.mark.slow
def test_importing_the_package_does_not_import_fabric() -> None:
    code = (
        "import runbook.hosts.parallel, sys; sys.exit(any(m in sys.modules for m in ('fabric', 'paramiko', 'invoke')))"
    )
    root = str(Path(__file__).resolve().parents[3])
    assert subprocess.run([sys.executable, "-c", code], check=False, cwd=root).returncode == 0


@pytest.mark.parametrize(
    ("text", "is_one"),
    [
        pytest.param("-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n", True, id="an OpenSSH key"),
        pytest.param("-----BEGIN RSA PRIVATE KEY-----\r\nAAAA\r\n", True, id="Windows line ends"),
        pytest.param("-----BEGIN ENCRYPTED PRIVATE KEY-----\n", True, id="an encrypted key"),
        pytest.param(
            "Bag Attributes\n    friendlyName: ann\n-----BEGIN PRIVATE KEY-----\n", True, id="attributes before the key"
        ),
        pytest.param("-----BEGIN CERTIFICATE-----\n", False, id="a certificate"),
        pytest.param("ssh-ed25519 AAAA ann\n", False, id="a public key"),
        pytest.param("", False, id="an empty file"),
    ],
)
def test_a_private_key_file_is_recognised_by_its_content(tmp_path: Path, text: str, is_one: bool) -> None:
    (tmp_path / "key").write_bytes(text.encode())
    assert is_private_key(tmp_path / "key") is is_one


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-be", "utf-8-sig"])
def test_a_file_that_ssh_cannot_read_is_named_as_the_cause(tmp_path: Path, encoding: str) -> None:
    file = tmp_path / "known hosts"
    file.write_text(f"m1 ssh-ed25519 {ED}\r\n", encoding=encoding)

    def build_hop() -> Hop:
        return Hop(Address.from_ssh("m1", "m1", Ssh(known_hosts_file=file)), Settings("m1", {}, frozenset(), tmp_path))

    assert not build_hop().known_keys.keys, "both clients must trust the same keys"
    trouble = host_keys.describe_rejected_key(build_hop(), "ssh-ed25519", b"ed25519 key")
    assert trouble.cause == HostFailureCause.SETTINGS
    assert trouble.compare == ""
    assert str(file) in trouble.text
    file.write_text(f"m1 ssh-ed25519 {ED}\r\n")
    assert build_hop().known_keys.accepts(b"ed25519 key")
