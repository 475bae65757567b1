"""Hosts that other people set up: login environments, and certificates that etcd does not accept from clients."""

import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.lab import Lab
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.lab_backups import assert_nothing_left_on_hosts
from tests.support.login_environments import LOGIN, PKI
from tests.support.patience import eventually

pytestmark = pytest.mark.lab


def preflight(responder: LabDriver, code: int = 0) -> list[dict[str, Any]]:
    """What `preview --check` finds."""
    done = responder.runbook("preview", responder.plan, "--check", "--output", "json", code=code)
    document = json.loads(done.stdout)
    found: list[dict[str, Any]] = document["findings"]
    return found


@pytest.fixture
def responder(lab: Lab, tmp_path: Path) -> LabDriver:
    """The shared lab, and a plan with a snapshot."""
    made = LabDriver(lab, tmp_path)
    made.take_snapshot()
    made.write_plan()
    return made


@pytest.fixture
def login(lab: Lab) -> Iterator[str]:
    """All hosts with such a login, for root and for an operator who uses sudo that keeps the environment."""
    for host in lab.nodes:
        text = "cp -p /root/.bashrc /root/.bashrc.saved 2>/dev/null; cat >> /root/.bashrc"
        lab.exec_bytes(host.name, ["sh", "-c", text], LOGIN.encode())
    yield LOGIN
    for host in lab.nodes:
        text = "rm -f /root/.bashrc; mv /root/.bashrc.saved /root/.bashrc 2>/dev/null; :"
        lab.exec(host.name, ["sh", "-c", text], check=True)


def test_a_login_environment_reaches_no_tool(responder: LabDriver, login: str) -> None:
    """The checks see the living cluster, and the run completes."""
    found = preflight(responder)
    said = {f["check"]: f["saw"] for f in found if not f["host"]}
    assert re.findall(r"\d+", said["Members"]) == ["3", "3"], "all members answer"
    assert not [f for f in found if f["severity"] in ("blocks", "held")]
    revision = responder.revision("m1")
    responder.runbook("run", responder.plan, "--yes")
    assert responder.status()["state"] == "complete"
    responder.assert_restored(min(revision, BUMP))


def test_a_login_environment_does_not_stop_a_backup(responder: LabDriver, login: str) -> None:
    """Snapshots are taken and their objects are counted."""
    keeper = LabDriver(responder.lab, responder.home)
    keeper.store.mkdir(mode=0o700)
    keeper.write_backup()
    saved = keeper.saved()
    assert saved["verified"]
    assert saved["kinds"]["secrets"] >= 1
    assert_nothing_left_on_hosts(keeper.lab)


ONLY_SERVER = """
cd /etc/kubernetes/pki/etcd
address=$(sed -n 's/.*--advertise-client-urls=https:..\\([0-9.]*\\):.*/\\1/p' /etc/kubernetes/manifests/etcd.yaml)
printf 'extendedKeyUsage=serverAuth\\n' > /tmp/x
printf 'subjectAltName=DNS:%s,DNS:localhost,IP:%s,IP:127.0.0.1\\n' "$1" "$address" >> /tmp/x
openssl req -new -key server.key -subj "/CN=$1" -out /tmp/s.csr 2>/dev/null
openssl x509 -req -in /tmp/s.csr -CA ca.crt -CAkey ca.key -CAcreateserial -CAserial /tmp/s.srl -days 300 \\
  -extfile /tmp/x -out server.crt 2>/dev/null
kill $(pgrep -x etcd)
"""
"""As cfssl's profile "server" makes it."""
CLIENT = f"{PKI}/healthcheck-client"


def as_client(lab: Lab, *words: str) -> bool:
    """Whether etcdctl works on m1 with a client's certificate."""
    flags = [f"--cacert={PKI}/ca.crt", f"--cert={CLIENT}.crt", f"--key={CLIENT}.key", "--command-timeout=3s"]
    return lab.exec("m1", ["etcdctl", "--endpoints=https://127.0.0.1:2379", *flags, *words]).returncode == 0


def blocked(responder: LabDriver, code: int = 3) -> dict[str, dict[str, Any]]:
    """The findings that block, by check."""
    return {f["check"]: f for f in preflight(responder, code) if f["severity"] == "blocks"}


@pytest.fixture
def lone(fresh_lab: Callable[..., Lab], tmp_path: Path) -> LabDriver:
    """One node whose etcd takes its server's certificate from no client, and a plan."""
    lab = fresh_lab(nodes=1)
    made = LabDriver(lab, tmp_path)
    made.take_snapshot()
    made.write_plan(verify={})
    lab.exec("m1", ["sh", "-c", ONLY_SERVER, "sh", "m1"], check=True)
    eventually("etcd serves clients", lambda: as_client(lab, "endpoint", "health"), 60)
    return made


def test_a_certificate_that_etcd_refuses_from_a_client(lone: LabDriver) -> None:
    """Refused before the outage, with a pair that works. With that pair in the plan nothing of it is in the way.

    The lab's API server needs the server's certificate as a client and is down; a real one has its own.
    """
    found = blocked(lone)["ClientCertificate"]
    assert "clientAuth" in found["saw"]
    assert f"{CLIENT}.crt" in found["do"]
    lone.runbook("run", lone.plan, "--yes", code=3)
    assert lone.lab.exec("m1", ["test", "-e", "/var/lib/etcd-runbook.lock"]).returncode == 1
    lone.write_plan(verify={}, paths={"etcdCert": f"{CLIENT}.crt", "etcdKey": f"{CLIENT}.key"})
    done = preflight(lone)
    assert not [f for f in done if f["severity"] == "blocks"]
    assert re.findall(r"\d+", next(f["saw"] for f in done if f["check"] == "Members")) == ["1", "1"]


def test_a_dead_etcd_is_judged_by_the_certificate_itself(lone: LabDriver) -> None:
    """And by what etcd.yaml allows."""
    lone.lab.exec("m1", ["systemctl", "stop", "kubelet"], check=True)
    lone.lab.exec("m1", ["sh", "-c", "kill $(pgrep -x etcd)"], check=True)
    assert "clientAuth" in blocked(lone)["ClientCertificate"]["saw"]
    paths = {"etcdCert": f"{CLIENT}.crt", "etcdKey": f"{CLIENT}.key"}
    lone.write_plan(verify={}, paths=paths)
    assert "ClientCertificate" not in blocked(lone)
    edit = "s/--client-cert-auth=true/--client-cert-allowed-hostname=monitoring/"
    lone.lab.exec("m1", ["sed", "-i", edit, "/etc/kubernetes/manifests/etcd.yaml"], check=True)
    assert "--client-cert-allowed-hostname" in blocked(lone)["ClientCertificate"]["saw"]


def test_init_writes_a_pair_that_etcd_accepts(lone: LabDriver) -> None:
    """Also where etcd is dead, as far as the certificates themselves show."""
    hosts: list[str | Path] = ["--host", f"root@{lone.lab.nodes[0].ip}", "--snapshot", lone.snapshot]
    keys: list[str | Path] = ["--identity-file", lone.lab.identity, "--known-hosts-file", lone.lab.known_hosts]
    for _ in range(2):
        lone.runbook("init", *hosts, *keys, "-o", lone.plan, "--force")
        paths = yaml.safe_load(lone.plan.read_text())["spec"]["paths"]
        assert paths["etcdCert"] == f"{CLIENT}.crt"
        assert paths["etcdKey"] == f"{CLIENT}.key"
        lone.lab.exec("m1", ["systemctl", "stop", "kubelet"], check=True)
        lone.lab.exec("m1", ["pkill", "-x", "etcd"])


def test_a_backup_says_why_etcd_refuses_its_certificate(lone: LabDriver) -> None:
    keeper = LabDriver(lone.lab, lone.home)
    keeper.store.mkdir(mode=0o700)
    keeper.write_backup()
    done = keeper.save(code=3)
    assert "clientAuth" in done.stderr + done.stdout
    assert f"{CLIENT}.crt" in done.stderr + done.stdout
    keeper.write_backup(paths={"etcdCert": f"{CLIENT}.crt", "etcdKey": f"{CLIENT}.key"})
    keeper.saved()
    assert_nothing_left_on_hosts(keeper.lab)


SLOW = """#!/bin/sh
[ -e /run/slow.{tool} ] || {{ : > /run/slow.{tool}; sleep {seconds}; }}
exec {real} "$@"
"""


@pytest.mark.parametrize(("tool", "seconds"), [("etcdctl", 7.5), ("openssl", 6)])
def test_a_busy_host_that_answers_late_blocks_nothing(responder: LabDriver, tool: str, seconds: float) -> None:
    """The first answer takes half as long again as it may."""
    real = responder.lab.exec("m2", ["sh", "-c", f"command -v {tool}"], check=True).stdout.strip()
    text = SLOW.format(tool=tool, seconds=seconds, real=real)
    where = f"/usr/local/sbin/{tool}"
    responder.lab.exec_bytes("m2", ["sh", "-c", f"cat > {where}; chmod 755 {where}; rm -f /run/slow.*"], text.encode())
    try:
        found = preflight(responder)
        assert responder.lab.exec("m2", ["test", "-e", f"/run/slow.{tool}"]).returncode == 0, "it was slow"
    finally:
        responder.lab.exec("m2", ["rm", "-f", where], check=True)
    assert not [f for f in found if f["severity"] == "blocks"]
    assert re.findall(r"\d+", next(f["saw"] for f in found if f["check"] == "Members")) == ["3", "3"]
