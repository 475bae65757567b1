"""The checks' shell texts, run by a real ``sh`` on real files: what they print is what the judges read."""

import base64
import bz2
import fcntl
import gzip
import hashlib
import io
import json
import lzma
import os
import shutil
import subprocess
import tarfile
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.base.untrusted import ParseError
from runbook.control_plane.facts.discovering.setup import READ_LOCK_SCRIPT
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs import certificate_files, outside_members
from runbook.hosts.programs import certificates as x509
from runbook.plan import host_lock
from runbook.plan.plan import Snapshot
from runbook.plan.step import Command, Result
from runbook.restore.checks.preflight import connectivity, data_directory, etcd_tools, snapshot_integrity, workspace
from runbook.restore.checks.runner import run_locally
from runbook.restore.checks.static_pods import kubelets
from runbook.restore.checks.verify import etcd, workloads
from runbook.snapshots.etcd_files.format import file_kind
from runbook.snapshots.etcd_files.format.integrity import SnapshotDamaged, inspect_file
from tests.support.check_scripts import sh
from tests.support.golden import golden
from tests.support.healthy_cluster import DB, NODES, PLAN, four_manifests, hash_json, status_json
from tests.support.kubeconfigs import kubeconfig
from tests.support.patience import scale_seconds

pytestmark = pytest.mark.slow


def test_manifests_are_read_whole_with_odd_names(tmp_path: Path) -> None:
    for name, text in four_manifests(NODES[1]).items():
        (tmp_path / name).write_text(text or "")
    odd = "a b\n-rf $(touch owned)'\".yaml"
    (tmp_path / odd).write_text("x")
    (tmp_path / "-n").write_text("")
    (tmp_path / ".hidden.yaml").write_text("kind: Pod")
    (tmp_path / "dir").mkdir()
    (tmp_path / "dangling").symlink_to("nowhere")
    (tmp_path / "link.yaml").symlink_to("etcd.yaml")
    result = sh(manifest_files.READ_SCRIPT, tmp_path)
    assert result.ok
    found = manifest_files.parse_files(result.out)
    assert set(found) == {*four_manifests(NODES[1]), odd, "-n", "dir", "dangling", "link.yaml"}
    assert found["etcd.yaml"].text == four_manifests(NODES[1])["etcd.yaml"]
    assert found["link.yaml"].pod == found["etcd.yaml"].pod
    assert {n: f.kind for n, f in found.items() if f.kind != "file"} == {
        "dir": "directory",
        "dangling": "other",
        "link.yaml": "link",
    }
    assert not (tmp_path / "owned").exists()


def test_the_way_up_from_a_workspace_follows_its_links(tmp_path: Path) -> None:
    (tmp_path / "real").mkdir()
    (tmp_path / "link").symlink_to("real")
    lines = sh(workspace.OWNERS_SCRIPT, tmp_path / "link/not/yet").out.splitlines()
    names = [line.split(" ", 3)[3] for line in lines]
    assert {str(tmp_path / "link"), str(tmp_path / "real"), str(tmp_path), "/"} <= set(names)
    assert not [name for name in names if "not" in Path(name).name]


def test_a_missing_manifest_directory_is_an_error_and_an_empty_directory_is_not(tmp_path: Path) -> None:
    assert sh(manifest_files.READ_SCRIPT, tmp_path / "none").code == 3
    assert manifest_files.parse_files(sh(manifest_files.READ_SCRIPT, tmp_path).out) == {}


def test_each_address_is_asked_and_its_status_or_its_failure_is_printed(tmp_path: Path) -> None:
    tool = tmp_path / "etcdctl"
    tool.write_text("#!/bin/sh\ncase $* in *--endpoints=https://10.0.1.12:2379*) echo '[]' ;; *) exit 1 ;; esac\n")
    tool.chmod(0o755)
    urls = "https://10.0.1.12:2379 https://10.0.1.13:2379 $(touch${IFS}owned) *"
    result = sh(outside_members.ASK_SCRIPT, urls, tool)
    assert result.ok
    assert sorted(result.out.splitlines()) == [*["failed 1  "] * 3, "https://10.0.1.12:2379 []"]
    assert not (tmp_path / "owned").exists()
    assert sh(outside_members.ASK_SCRIPT, "", tool) == Result(0)


def test_a_mount_point_inside_the_member_directory_is_found(tmp_path: Path) -> None:
    """Also where the way to it is a symbolic link."""
    (tmp_path / "etcd/member/wal").mkdir(parents=True)
    (tmp_path / "link").symlink_to("etcd")
    inside = f"mount -t tmpfs none {tmp_path}/etcd/member/wal && " + 'exec "$@"'
    for place in ("etcd", "link"):
        words = (
            "unshare",
            "-m",
            "sh",
            "-c",
            inside,
            "sh",
            "sh",
            "-c",
            data_directory.DIRECTORIES_SCRIPT,
            "x",
            str(tmp_path / place),
        )
        completed = subprocess.run(words, capture_output=True, text=True, check=False)
        assert f"inside {tmp_path}/etcd/member/wal" in completed.stdout.splitlines(), completed.stderr


def test_missing_tools_are_named() -> None:
    assert sh(etcd_tools.MISSING_TOOLS_SCRIPT, "sh", "no-such|cat", "/bin/sh").out == ""
    assert sh(etcd_tools.MISSING_TOOLS_SCRIPT, "no-such", "a|b", "/no/such", "sh").out.split() == [
        "no-such",
        "a|b",
        "/no/such",
    ]


@pytest.mark.parametrize("kind", ["node", "worker"])
def test_gnu_tools_have_the_options(kind: str) -> None:
    assert sh(etcd_tools.MISSING_OPTIONS_SCRIPT, kind).out == ""


def test_other_tools_lack_the_options(tmp_path: Path) -> None:
    for name in ("mv", "cp", "sync", "chown", "chmod"):
        (tmp_path / name).write_text("#!/bin/sh\necho 'BusyBox: usage' >&2\nexit 1\n")
        (tmp_path / name).chmod(0o755)
    output_lines = sh(etcd_tools.MISSING_OPTIONS_SCRIPT, "node", path=str(tmp_path)).out.splitlines()
    assert output_lines == ["mv -T", "cp -a", "sync -d", "chown --reference", "chmod --reference"]


def describe_damage(plan: Snapshot, path: Path) -> str:
    """What the judge says of a file on a host's disk."""
    result = sh(snapshot_integrity.CHECKSUMS_SCRIPT, path)
    if not result.ok:
        return result.err.strip()
    facts = dict(line.split(" ", 1) for line in result.out.splitlines() if " " in line)
    return snapshot_integrity._describe_damage(type(PLAN)("p", NODES, snapshot=plan), facts)


def test_the_checksum_script_detects_each_kind_of_damage_to_a_snapshot_on_a_host(tmp_path: Path) -> None:
    there = Snapshot("host://m1/x", Path("/x"), node="m1")
    whole = DB.read_bytes()
    file = tmp_path / "a b; $(id).db"
    file.write_bytes(whole)
    assert describe_damage(there, file) == ""
    digest = hashlib.sha256(whole).hexdigest()
    assert describe_damage(Snapshot("", Path("/x"), "m1", digest.upper()), file) == ""
    golden(describe_damage(Snapshot("", Path("/x"), "m1", "0" * 64), file))
    cases = {
        "flipped byte": whole[:200] + bytes([whole[200] ^ 1]) + whole[201:],
        "flipped trailer": whole[:-1] + bytes([whole[-1] ^ 1]),
        "no trailer": whole[:-32],
        "truncated": whole[:-1],
        "empty": b"",
        "binary": b"\1" * len(whole),
        "text": b"x" * len(whole),
    }
    for name, content in cases.items():
        file.write_bytes(content)
        found = describe_damage(there, file)
        assert found, name
        golden(f"{name}: {found}")
    file.write_bytes(whole[:-32])
    assert describe_damage(Snapshot("", Path("/x"), "m1", None, allow_missing_trailer=True), file) == ""
    golden(describe_damage(there, tmp_path), describe_damage(there, tmp_path / "none"))


def pack_as_tar(content: bytes) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        info = tarfile.TarInfo("etcd.db")
        info.size = len(content)
        archive.addfile(info, io.BytesIO(content))
    return out.getvalue()


def pack_as_zip(content: bytes) -> bytes:
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("etcd.db", content)
    return out.getvalue()


@pytest.mark.parametrize(
    ("name", "pack"),
    [
        pytest.param("etcd.db.gz", gzip.compress, id="gzip"),
        pytest.param("etcd.bz2", bz2.compress, id="bzip2"),
        pytest.param("etcd.db.xz", lzma.compress, id="xz"),
        pytest.param("etcd.tar", pack_as_tar, id="tar"),
        pytest.param("etcd.tgz", lambda body: gzip.compress(pack_as_tar(body)), id="tar with gzip"),
        pytest.param("on-demand-m1-1719006129.zip", pack_as_zip, id="zip as k3s saves it"),
        pytest.param("etcd.db", lambda _: b"apiVersion: v1\nkind: List\n" * 100, id="YAML text"),
        pytest.param("etcd.db", lambda _: b"\0" * 20000, id="only zeros"),
    ],
)
def test_a_packed_file_on_a_host_is_recognized_and_its_unpack_command_works(
    tmp_path: Path, name: str, pack: Callable[[bytes], bytes]
) -> None:
    """As of a file on this machine. The command that unpacks it leaves the snapshot, readable for its owner alone."""
    file = tmp_path / name
    file.write_bytes(pack(DB.read_bytes()))
    result = sh(snapshot_integrity.CHECKSUMS_SCRIPT, file)
    odd = file_kind.parse(dict(line.split(" ", 1) for line in result.out.splitlines() if " " in line))
    assert odd is not None
    golden(odd.saw)
    with pytest.raises(SnapshotDamaged, match=odd.saw) as here:
        inspect_file(file)
    assert here.value.reason == odd.reason
    command, unpacked = file_kind.unpack_command(str(file), odd.packed)
    if command and shutil.which(command[2].replace("set -C; ", "").partition("077; ")[2].split()[0]):
        subprocess.run(command, check=True)
        there = Path(unpacked or tmp_path / "etcd.db")
        assert there.read_bytes() == DB.read_bytes()
        assert there.stat().st_mode & 0o077 == 0
        there.write_bytes(b"another snapshot")
        assert subprocess.run(command, capture_output=True, check=False).returncode != 0
        assert there.read_bytes() == b"another snapshot"


def test_a_snapshot_that_changes_while_it_is_read_on_a_host_is_an_error(tmp_path: Path) -> None:
    file = tmp_path / "s.db"
    file.write_bytes(DB.read_bytes())
    (tmp_path / "openssl").write_text(f'#!/bin/sh\nprintf x >> {file}\nexec /usr/bin/openssl "$@"\n')
    (tmp_path / "openssl").chmod(0o755)
    result = sh(snapshot_integrity.CHECKSUMS_SCRIPT, file, path=str(tmp_path))
    assert result.code == 3
    assert "changed while it was being read" in result.err


def test_without_openssl_sha256sum_serves(tmp_path: Path) -> None:
    (tmp_path / "openssl").write_text("#!/bin/sh\nexit 127\n")
    (tmp_path / "openssl").chmod(0o755)
    assert (
        sh(snapshot_integrity.CHECKSUMS_SCRIPT, DB, path=str(tmp_path)).out
        == sh(snapshot_integrity.CHECKSUMS_SCRIPT, DB).out
    )


KEY = "-----BEGIN RSA PRIVATE KEY-----\nc2VjcmV0\n-----END RSA PRIVATE KEY-----\n"
PUB = "-----BEGIN PUBLIC KEY-----\nMFkw\n-----END PUBLIC KEY-----\n"


@pytest.fixture
def pki(tmp_path: Path) -> Path:
    """A CA, a public key, and a kubeconfig with a certificate in it."""
    (tmp_path / "etcd").mkdir()
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "9"]
    names = ["-subj", "/CN=m1", "-addext", "subjectAltName=DNS:m1,IP:10.0.1.10,IP:fd00::1"]
    files = ["-keyout", str(tmp_path / "k.key"), "-out", str(tmp_path / "etcd/ca.crt")]
    subprocess.run([*new, *names, *files], check=True, capture_output=True)
    (tmp_path / "sa.pub").write_text("# a comment\r\n" + PUB.replace("\n", "\r\n"))
    pem = (tmp_path / "etcd/ca.crt").read_bytes()
    secret = base64.b64encode(b"PRIVATE").decode()
    (tmp_path / "admin.conf").write_text(
        kubeconfig({"client-certificate-data": base64.b64encode(pem).decode(), "client-key-data": secret})
    )
    (tmp_path / "broken.crt").write_text("nothing")
    (tmp_path / "sa.key").write_text(f"# a comment\n{KEY}")
    (tmp_path / "both.crt").write_text(f"{KEY}Subject: m1\n{pem.decode()}")
    return tmp_path


@pytest.mark.slow
@pytest.mark.usefixtures("kubectl")
def test_certificates_are_read_and_keys_are_not(pki: Path) -> None:
    names = ["etcd/ca.crt", "sa.pub", "sa.key", "admin.conf", "broken.crt", "both.crt", "none.crt"]
    result = sh(certificate_files.READ_SCRIPT, *(pki / name for name in names))
    assert result.ok
    assert "PRIVATE" not in result.out
    assert "c2VjcmV0" not in result.out
    assert "UFJJVkFURQ" not in result.out
    certificates = certificate_files.parse_host_certificates(result.out)
    cert = x509.parse_certificate(certificates.pem(str(pki / "etcd/ca.crt")))
    assert cert.names == ("m1", "10.0.1.10", "fd00::1")
    assert 8 <= (cert.not_after - certificates.now).days <= 9
    assert certificates.pem(str(pki / "sa.pub")).strip() == PUB.strip()
    assert certificates.value(str(pki / "sa.key"), "sum") == hashlib.sha256(KEY.encode()).hexdigest()
    assert x509.parse_certificate(certificates.pem(str(pki / "admin.conf"))).fingerprint == cert.fingerprint
    assert x509.parse_certificate(certificates.pem(str(pki / "both.crt"))).fingerprint == cert.fingerprint
    assert certificates.texts[str(pki / "none.crt")] is None
    with pytest.raises(ParseError):
        x509.parse_certificate(certificates.pem(str(pki / "broken.crt")))


def test_the_directory_script_reports_links_and_leftovers_of_earlier_runs(tmp_path: Path) -> None:
    data = tmp_path / "etcd"
    (data / "member").mkdir(parents=True)
    (data / ".prod-20260401t000000z-ffff.old").mkdir()
    link = tmp_path / "link"
    link.symlink_to(data)
    one, two, none, file = data_directory._parse_directories(
        sh(data_directory.DIRECTORIES_SCRIPT, data, link, "", tmp_path / "none", "/etc/hostname").out
    )
    assert one.facts == {"directory": str(data.stat().st_dev), "member": str(data.stat().st_dev)}
    assert ".prod-20260401t000000z-ffff.old" in one.hidden
    assert two.facts["link"] == str(data)
    assert none.facts == {}
    assert "other" in file.facts
    (data / "member").rmdir()
    (data / "member").symlink_to("nowhere")
    assert "member-link" in data_directory._parse_directories(sh(data_directory.DIRECTORIES_SCRIPT, data).out)[0].facts


def test_the_lock_script_reports_the_holder_and_its_last_sign_of_life(tmp_path: Path) -> None:
    lock, workspace = tmp_path / "lock", tmp_path / "work"
    assert host_lock.parse_lock_output(sh(READ_LOCK_SCRIPT, lock, workspace).out) is None
    lock.write_text(json.dumps({"run": "prod-20260401t000000z-ffff", "holder": "ada@desk", "since": "x"}) + "\n")
    lock_state = host_lock.parse_lock_output(sh(READ_LOCK_SCRIPT, lock, workspace).out)
    assert lock_state
    assert lock_state.run == "prod-20260401t000000z-ffff"
    assert lock_state.user_at_machine == "ada@desk"
    assert lock_state.last_sign_of_life == ""
    assert lock_state.silent_seconds is None
    commands = workspace / lock_state.run / "commands"
    commands.mkdir(parents=True)
    (commands / "1.rc").write_text("0")
    for path, at in ((workspace / lock_state.run, 900), (commands, 950), (commands / "1.rc", 1000)):
        os.utime(path, (at, at))
    lock_state = host_lock.parse_lock_output(sh(READ_LOCK_SCRIPT, lock, workspace).out)
    assert lock_state
    assert lock_state.last_sign_of_life == "1970-01-01T00:16:40Z"
    lock.write_text(
        json.dumps({"run": lock_state.run, "holder": "ada@desk", "since": "x", "dir": f"{workspace}/{lock_state.run}"})
    )
    elsewhere = host_lock.parse_lock_output(sh(READ_LOCK_SCRIPT, lock, "/var/lib/etcd-runbook").out)
    assert elsewhere
    assert elsewhere.last_sign_of_life == "1970-01-01T00:16:40Z"
    assert elsewhere.workspace == str(workspace)
    for odd in ("", "garbage", '{"run": "../../etc"}', '{"run": 3}', '{"run": "a", "dir": "/etc"}'):
        lock.write_text(odd)
        lock_state = host_lock.parse_lock_output(sh(READ_LOCK_SCRIPT, lock, workspace).out)
        assert lock_state is not None


def test_the_scripts_report_unknown_users_groups_and_host_names(tmp_path: Path) -> None:
    assert sh(kubelets.MISSING_OWNER_SCRIPT, "root", "root").out == ""
    assert (
        sh(kubelets.MISSING_OWNER_SCRIPT, "no-such-user", "no-such-group").out
        == "user no-such-user\ngroup no-such-group\n"
    )
    assert sh(connectivity.UNKNOWN_NAMES_SCRIPT, "localhost").out == ""
    (tmp_path / "getent").write_text('#!/bin/sh\n[ "$2" = known ]\n')  # no question leaves this machine
    (tmp_path / "getent").chmod(0o755)
    assert sh(connectivity.UNKNOWN_NAMES_SCRIPT, "known", "no-such", path=str(tmp_path)).out == "no-such\n"


def test_the_existence_check_of_an_object_does_not_print_its_content() -> None:
    assert sh(workloads.OBJECT_EXISTS_SCRIPT, "echo", "the secret").out == "there\n"
    gone = sh(workloads.OBJECT_EXISTS_SCRIPT, "sh", "-c", "echo the secret; echo NotFound >&2; exit 3")
    assert gone.code == 1
    assert gone.out == ""
    assert gone.err == "NotFound\n"


def test_hashes_are_asked_at_the_members_present_revision(tmp_path: Path) -> None:
    tool = tmp_path / "etcdctl"
    tool.write_text(
        f"#!/bin/sh\ncase $* in\n*status*) echo '{status_json(PLAN, ['m1'])}' ;;\n"
        f"*'--rev 4711 '*) echo '{hash_json(PLAN)}' ;;\n*) exit 9 ;;\nesac\n"
    )
    tool.chmod(0o755)
    assert sh(etcd.HASHES_SCRIPT, "--cluster", tool, "--endpoints=x").out.strip() == hash_json(PLAN)
    tool.write_text("#!/bin/sh\nexit 1\n")
    assert sh(etcd.HASHES_SCRIPT, "--cluster", tool).code == 3


def test_a_local_check_that_outlives_its_time_leaves_nothing_behind(tmp_path: Path) -> None:
    """Its own children are ended too."""
    lock = tmp_path / "lock"
    text = 'exec 9> "$1"; flock 9; sleep 3600 & echo begun >&9; wait'  # the child holds the lock, and the pipes
    assert run_locally(Command(("sh", "-c", text, "sh", str(lock)), scale_seconds(2))).code == 124
    assert lock.read_text() == "begun\n"
    assert subprocess.run(["flock", "-w", "60", lock, "true"], check=False).returncode == 0


def test_the_database_of_a_running_etcd_is_not_waited_for(tmp_path: Path) -> None:
    """Etcd locks its database, and etcdutl would wait until etcd stops."""
    path = tmp_path / "db"
    path.touch()
    read = (snapshot_integrity.STATUS_SCRIPT, path, "cat", path)
    assert sh(*read).code == 0
    with path.open("rb") as database:
        fcntl.flock(database, fcntl.LOCK_EX)
        assert sh(*read).code == snapshot_integrity.IN_USE_EXIT_CODE
    missing = tmp_path / "missing"
    assert sh(snapshot_integrity.STATUS_SCRIPT, missing, "cat", missing).code == 1
    assert not missing.exists()


def test_the_directory_of_a_link_between_two_others_is_listed(tmp_path: Path) -> None:
    for name in ("ops", "real"):
        (tmp_path / name).mkdir()
    (tmp_path / "ops/link").symlink_to(tmp_path / "real")
    (tmp_path / "workspace").symlink_to("ops/link")
    listed = {line.split(" ", 3)[3] for line in sh(workspace.OWNERS_SCRIPT, tmp_path / "workspace").out.splitlines()}
    assert {str(tmp_path / "ops"), str(tmp_path / "real")} <= listed
    (tmp_path / "loop").symlink_to("loop")
    assert not sh(workspace.OWNERS_SCRIPT, tmp_path / "loop").ok
