"""``init`` on the lab, as a responder types it: what it writes restores the lab with no file edited by hand."""

import hashlib
import re
import subprocess
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.plan.file import load as planfile
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP

pytestmark = pytest.mark.lab


@pytest.fixture
def responder(lab: Lab, tmp_path: Path) -> LabDriver:
    """The shared lab, and no plan."""
    return LabDriver(lab, tmp_path)


def arguments(responder: LabDriver, user: str = "root") -> list[str | Path]:
    """What a responder knows: the hosts, a key, the known hosts, a snapshot."""
    hosts: list[str | Path] = [word for h in responder.lab.nodes for word in ("--host", f"{user}@{h.ip}")]
    login: list[str | Path] = [
        "--identity-file",
        responder.lab.identity,
        "--known-hosts-file",
        responder.lab.known_hosts,
    ]
    return [*hosts, *login, "--snapshot", responder.snapshot, "-o", responder.plan]


def test_the_plan_that_init_writes_restores_the_lab(responder: LabDriver) -> None:
    revision = responder.take_snapshot()
    done = responder.runbook("init", *arguments(responder, user="ops"))
    assert done.stderr == "", "nothing is to be minded on a healthy lab"
    before = responder.plan.read_bytes()
    plan, warnings = planfile.load_with_warnings(responder.plan)
    assert not warnings
    assert [(node.name, node.host, node.peer_urls) for node in plan.nodes] == [
        (h.name, h.ip, (f"https://{h.ip}:2380",)) for h in responder.lab.nodes
    ]
    assert plan.snapshot.sha256 == hashlib.sha256(responder.snapshot.read_bytes()).hexdigest()
    assert plan.verify.secrets == ("default/known",)
    responder.runbook("preview", "--check", responder.plan)
    responder.runbook("run", responder.plan, "--yes")
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")
    assert responder.plan.read_bytes() == before


def test_a_dead_lab_with_a_host_that_is_off(responder: LabDriver) -> None:
    responder.take_snapshot()
    m1, m2, m3 = responder.lab.nodes
    for host in (m1, m2):
        stop = "systemctl stop kubelet && crictl stop $(crictl ps -q)"
        responder.lab.exec(host.name, ["sh", "-c", stop], check=True)
    responder.lab.crash(m3.name)
    done = responder.runbook("init", *arguments(responder))
    plan = planfile.load(responder.plan)
    assert [(node.name, node.host) for node in plan.nodes] == [(h.name, h.ip) for h in (m1, m2, m3)]
    assert plan.workers == ()
    assert f"warning: {m3.name} ({m3.ip}) " in done.stderr
    assert f"runbook preview --check {responder.plan} --without {m3.name}" in done.stdout
    assert f"runbook run {responder.plan} --without {m3.name}" in done.stdout
    text = responder.plan.read_text()
    assert re.search(r"m1; [^;]*\(connection refused\)", text), "why its etcd is silent"
    assert re.search(r"\(m1(, m2)?: ", text), "why no API server has named the workers"
    assert re.search(r"the data of the stopped members has at least revision \d+", text)
    refused = responder.runbook("init", *arguments(responder), code=2)
    assert "--force" in refused.stderr


def test_a_snapshot_that_is_not_on_the_host(responder: LabDriver) -> None:
    words = arguments(responder)
    words[words.index("--snapshot") + 1] = "host://m1/nosuch/x.db"
    refused = responder.runbook("init", *words, code=2)
    assert "snapshot-not-found" in refused.stderr
    assert f"m1 ({responder.lab.nodes[0].ip})" in refused.stderr
    assert "ls -l /nosuch" in refused.stderr
    assert not responder.plan.exists()


def test_a_key_that_is_not_this_clusters(responder: LabDriver, tmp_path: Path) -> None:
    responder.take_snapshot()
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(tmp_path / "k")], check=True)
    words = arguments(responder)
    words[words.index("--identity-file") + 1] = tmp_path / "k"
    refused = responder.runbook("init", *words, code=3)
    assert refused.stderr.count(f"ssh -i {tmp_path / 'k'} ") >= len(responder.lab.nodes)
