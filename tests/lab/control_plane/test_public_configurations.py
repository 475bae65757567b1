"""On etcd as others set it up, the printed remedies lead to a dry run that passes, and that run completes."""

import json
from pathlib import Path

import pytest

from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.public_configurations import IP, ConfiguredMember, load
from tests.support.remedies import type_remedy

pytestmark = [pytest.mark.lab, pytest.mark.long]
CASES = load(Path(__file__).with_name("public_configurations.yaml"))


def follow_remedies(responder: LabDriver) -> None:
    """Type the command of each finding that blocks, until the dry run passes."""
    for _ in range(3):
        preview = responder.runbook("preview", "--check", responder.plan, "--output=json", code=None)
        findings = [finding for finding in json.loads(preview.stdout)["findings"] if finding["severity"] != "ok"]
        for finding in findings:
            print(f"{finding['severity']} {finding['check']}: {finding['saw']} -> {finding['do']}")
        if preview.returncode == 0:
            return
        remedies = [finding["do"] for finding in findings if finding["severity"] == "blocks"]
        for remedy in dict.fromkeys(remedies):
            if "ssh -" in remedy:
                type_remedy(responder.lab, remedy)
    pytest.fail("the printed commands do not lead to a dry run that passes")


@pytest.mark.parametrize("name", CASES)
def test_a_restore_completes(name, fresh_lab, tmp_path):
    configuration = CASES[name]
    lab = fresh_lab(nodes=1, units="" if configuration.volumes else "etcd", wait=180)
    lab.fill(objects=5)
    responder = LabDriver(lab, tmp_path)
    member = ConfiguredMember(lab, configuration)
    member.install(responder.snapshot)
    member.enter_state()

    login = ("--host", f"root@{IP}", "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)
    print(responder.runbook("init", *login, "--snapshot", responder.snapshot, "-o", responder.plan).stderr)
    follow_remedies(responder)
    responder.runbook("run", responder.plan, "--yes")

    assert member.etcdctl("get", "era", "--print-value-only") == "kept"
    assert json.loads(member.etcdctl("put", "new", "write", "-w", "json"))["header"]["revision"] > BUMP
    assert member.is_ready()
