"""The scripts of the repairs that edit and move files, in a real shell."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization

from runbook.hosts.programs.repair_files import RENEWAL_LACKS_SCRIPT, UNRENEW_SCRIPT
from runbook.lab.layout import Host
from runbook.lab.pki import CLIENT, Authority
from runbook.repair import scripts

HOST = Host("m1", "cp1", "10.0.1.10", False)


def sh(script: str, *words: object, **more: str) -> int:
    return subprocess.run(
        ["sh", "-c", script, "runbook", *map(str, words)], env=os.environ | more, check=False
    ).returncode


def files(top: Path) -> dict[str, str]:
    return {str(file.relative_to(top)): file.read_text() for file in top.rglob("*") if file.is_file()}


@pytest.mark.slow
def test_data_that_is_set_aside_comes_back_whole_wherever_either_script_is_cut_off(tmp_path: Path) -> None:
    """A stand-in for each program that changes files ends the script before its n-th such command."""
    for name in ("mv", "cp", "rm", "rmdir", "mkdir", "touch"):
        half = 'eval "last=\\${$#}"; echo half > "$last";' if name == "cp" else ""
        counted = f'echo >> "$COUNT"; [ "$(wc -l < "$COUNT")" != "$CUT" ] || {{ {half} kill -9 $PPID; exit 1; }}'
        (stand_in := tmp_path / name).write_text(f'#!/bin/sh\n{counted}\nexec {shutil.which(name)} "$@"\n')
        stand_in.chmod(0o755)
    old, cuts = {"data/member/snap/db": "old", "wal/0.wal": "first", "wal/1.wal": "second"}, set()
    for victim, cut in ((victim, cut) for victim in ("aside", "back") for cut in range(1, 26)):
        top = tmp_path / f"{victim}{cut}"
        for name, content in old.items():
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).write_text(content)
        words = (top / "data", top / "wal", top / "data/.r.old", top / "done")
        cut_off = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "COUNT": f"{top}.count", "CUT": str(cut)}
        code = sh(scripts.SET_ASIDE, *words, **(cut_off if victim == "aside" else {}))
        if victim == "back":
            (top / "data/member").mkdir()
            for name in ("data/member/db", "wal/0.wal"):
                (top / name).write_text("learner")
            code = sh(scripts.BRING_BACK, *words, **cut_off)
        cuts.add((victim, code == 0))
        assert sh(scripts.BRING_BACK, *words) == 0
        assert {name: text for name, text in files(top).items() if ".discarded" not in name} == old, (victim, cut)
    assert len(cuts) == 4, "each script was cut off, and also ran to its end"


@pytest.mark.slow
def test_a_renewal_keeps_names_usages_and_key_replaces_a_lost_key_and_its_undo_spares_a_new_key(tmp_path: Path) -> None:
    (of_etcd := tmp_path / "pki/etcd").mkdir(parents=True)
    ca, usages = Authority("etcd-ca"), [x509.ExtendedKeyUsageOID.SERVER_AUTH, x509.ExtendedKeyUsageOID.CLIENT_AUTH]
    (of_etcd / "ca.crt").write_bytes(ca.crt)
    (of_etcd / "ca.key").write_bytes(ca.files("ca")["ca.key"])
    for name in ("server", "peer"):
        certificate, key = ca.issue("m1", usages, sans=["m1", "10.0.1.10", "::1"])
        (of_etcd / f"{name}.crt").write_bytes(certificate)
        (of_etcd / f"{name}.key").write_bytes(key)

    def read(name: str) -> x509.Certificate:
        return x509.load_pem_x509_certificate((of_etcd / f"{name}.crt").read_bytes())

    old = read("server")
    assert sh(scripts.RENEW, of_etcd, of_etcd.parent, tmp_path, tmp_path / "old", tmp_path / "kubelet") == 0
    new = read("server")
    new.verify_directly_issued_by(read("ca"))
    assert new.not_valid_before_utc > old.not_valid_before_utc
    assert (new.subject, new.public_key()) == (old.subject, old.public_key())
    for kind in (x509.SubjectAlternativeName, x509.ExtendedKeyUsage, x509.BasicConstraints):
        assert new.extensions.get_extension_for_class(kind) == old.extensions.get_extension_for_class(kind)
    (of_etcd / "peer.crt").write_bytes(rekeyed := ca.issue("m1", usages)[0])
    assert sh(UNRENEW_SCRIPT, tmp_path / "old", tmp_path / "done") == 0
    assert (read("server"), (of_etcd / "peer.crt").read_bytes()) == (old, rekeyed)

    (of_etcd / "server.key").unlink()
    places = (of_etcd, of_etcd.parent, tmp_path)
    away = (of_etcd / "ca.key").rename(tmp_path / "away")
    assert b"ca.key is missing" in subprocess.check_output(["sh", "-c", RENEWAL_LACKS_SCRIPT, "runbook", *places])
    away.rename(of_etcd / "ca.key")
    for named in ("/etc/private/server.key", of_etcd / "server.key"):
        assert (read("server").public_key(), (of_etcd / "server.key").exists()) == (old.public_key(), False)
        (settings := tmp_path / "named").write_text(f"{named}\n")
        assert sh(scripts.RENEW, *places, tmp_path / "again", tmp_path / "kubelet", settings) == 0
    made = serialization.load_pem_private_key((of_etcd / "server.key").read_bytes(), None)
    assert (made.public_key(), (of_etcd / "server.key").stat().st_mode & 0o777) == (read("server").public_key(), 0o600)
    assert read("server").extensions.get_extension_for_class(x509.SubjectAlternativeName).value[0].value == "m1"
    read("server").verify_directly_issued_by(read("ca"))


@pytest.mark.slow
def test_of_another_installers_certificates_only_those_that_are_due_are_renewed(tmp_path: Path) -> None:
    ca, words = Authority("etcd-ca"), (tmp_path, tmp_path / "pki", tmp_path)
    issued = {"member-a": ca.issue("a", [CLIENT], days=-1), "admin-a": ca.issue("a", [CLIENT], days=36500)}
    for name, (certificate, key) in {"ca": tuple(ca.files("ca").values()), **issued}.items():
        (tmp_path / f"{name}.pem").write_bytes(certificate)
        (tmp_path / f"{name}-key.pem").write_bytes(key)

    def lacks(*expired: Path) -> str:
        return subprocess.check_output(["sh", "-c", RENEWAL_LACKS_SCRIPT, "runbook", *words, *expired], text=True)

    assert (lacks(tmp_path / "member-a.pem"), "own.pem" in lacks(tmp_path / "own.pem")) == ("", True)
    away = (tmp_path / "ca-key.pem").rename(tmp_path / "away")
    assert "ca-key.pem is missing" in lacks()
    away.rename(tmp_path / "ca-key.pem")
    for _ in range(2):
        assert sh(scripts.RENEW, *words, tmp_path / "old", tmp_path / "kubelet") == 0
    old, new = map(x509.load_pem_x509_certificate, (issued["member-a"][0], (tmp_path / "member-a.pem").read_bytes()))
    assert (new.public_key(), new.not_valid_after_utc.year > old.not_valid_after_utc.year) == (old.public_key(), True)
    assert (tmp_path / "admin-a.pem").read_bytes() == issued["admin-a"][0]


@pytest.mark.parametrize(("before", "code"), [("true", 1), ("false", 0)])
def test_an_api_server_that_was_ready_must_come_back(before: str, code: int, tmp_path: Path) -> None:
    assert sh(scripts.NOTE_READY, tmp_path / "ready", before) == 0
    assert sh(scripts.AWAIT_API, tmp_path / "ready", 0, 0, 1, "false", "false") == code


@pytest.mark.parametrize(("ends", "code"), [(True, 0), (False, 1)])
def test_a_removed_member_that_ends_with_its_etcdctl_is_no_member(ends: bool, code: int, tmp_path: Path) -> None:
    (tmp_path / "ss").write_text(f'#!/bin/sh\n[ -e "{tmp_path}/ended" ] || echo LISTEN\n')
    (tmp_path / "ss").chmod(0o755)
    etcdctl = ("sh", "-c", f'touch "{tmp_path}/{"ended" if ends else "asked"}"; exit 127', "etcdctl")
    words = (60 if ends else 1, "m2", "", "https://m1:2379", 2379, *etcdctl)
    assert sh(scripts.IS_NO_MEMBER, *words, PATH=f"{tmp_path}:{os.environ['PATH']}") == code


@pytest.mark.parametrize(("blocks", "copied"), [(10, False), (100_000, True)])
def test_a_copy_of_the_history_leaves_room_for_etcd(tmp_path: Path, blocks: int, copied: bool) -> None:
    (tmp_path / "db").write_text("pages")
    disk = f'stat() {{ case $3 in %a) echo {blocks} ;; %S) echo 4096 ;; *) command stat "$@" ;; esac; }}'
    assert (sh(disk + scripts.KEEP_HISTORY, tmp_path / "copy", tmp_path / "db", "false") == 0) == copied
    assert set(files(tmp_path)) == ({"db", "copy"} if copied else {"db"})
