"""A fault on m2 blocks the repairs that it would spoil, and no others."""

import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.hosts.programs import certificates
from runbook.hosts.programs.kubeadm_certificates import advise_reissue
from runbook.lab.pki import SERVER, Authority
from runbook.plan.step import Result, Target
from runbook.repair.checks.hosts import SETTINGS_SCRIPT
from runbook.restore.checks.runner import inspect
from tests.support.check_cases import CheckCase
from tests.support.check_lists import LISTS
from tests.support.fake.clock import FakeClock
from tests.support.healthy_cluster import NODES, RUN_INPUTS, HealthyHosts, four_manifests, healthy_answer, not_ok
from tests.support.repair_faults import FAULTS, STARTS
from tests.support.repair_plans import plan

VERBS = f"{STARTS} remove renewCertificates prepareRestore fence".split()


def found(entries: str, checks: set[str], *changes) -> list:
    test_plan = plan(entries)
    targets = [Target(test_plan, RUN_INPUTS, node) for node in test_plan.nodes]
    asked = LISTS["repair"].only(lambda check: check.id() in checks)
    return not_ok(inspect(asked, test_plan, RUN_INPUTS, HealthyHosts(test_plan, changes), targets, FakeClock()))


def blocks(entries: str, fault: str) -> bool:
    def down(n, command, result):
        if n.name == "m2" and fault == "disk" and "/var/lib/etcd" in command.argv:
            lines = zip(command.argv[5::2], result.out.splitlines(keepends=True), strict=True)
            out = "".join(line.replace("rw", "ro") if path == "/var/lib/etcd" else line for path, line in lines)
            return replace(result, out=out)
        return replace(result, code=1, out="") if n.name == "m2" and "status" in command.argv else result

    check, differs, _ = FAULTS[fault]
    blocking = [
        finding
        for finding in found(entries, {check}, CheckCase(hosts={"m2": differs}).change, down)
        if finding.severity == "blocks"
    ]
    assert {finding.host for finding in blocking} <= {"m2"}, blocking
    return bool(blocking)


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_blocks_only_the_repairs_that_it_concerns(fault: str) -> None:
    assert {verb for verb in VERBS if blocks(f"{verb}: m2", fault)} == {*FAULTS[fault][2].split()}
    assert not [entries for entries in ("clearAlarm: NOSPACE", "restart: m3", "replace: m3") if blocks(entries, fault)]


@pytest.mark.parametrize(("name", "ignorable"), [("m2", [True]), ("other", [True, False])])
def test_a_refused_variable_can_be_ignored_and_hides_no_guard(monkeypatch, name: str, ignorable: list[bool]) -> None:
    manifest = four_manifests(NODES[1])["etcd.yaml"].replace("--name=m2", f"--name={name}")
    manifest = manifest.replace("    image: ", "    env: [{name: ETCD_MAX_REQUEST_BYTES, value: 10k}]\n    image: ")

    def read_settings(target, command):
        return (
            Result(0, f"{manifest}\n#runbook\n\n#runbook\n")
            if SETTINGS_SCRIPT in command.argv
            else healthy_answer(target, command)
        )

    monkeypatch.setattr("tests.support.healthy_cluster.healthy_answer", read_settings)
    findings = found("replace: m2", {"RepairSettings"})
    assert "10k" in findings[0].saw
    assert [finding.is_ignorable for finding in findings] == ignorable


def test_a_renewal_first_cures_dates_and_keys_but_no_names() -> None:
    faults = ("expired", "lost key", "names")
    assert [fault for fault in faults if blocks("renewCertificates: m2; replace: m2", fault)] == ["names"]


@pytest.mark.parametrize("verb", VERBS)
def test_healthy_hosts_get_no_warning(verb: str) -> None:
    assert found(f"{verb}: m2", {check for check, *_ in FAULTS.values()} | {"PodNames", "OtherJobs"}) == []


def test_the_printed_command_gives_a_copied_certificate_the_hosts_names(tmp_path: Path) -> None:
    ca = Authority("etcd-ca")
    copied = dict(zip(("peer.crt", "peer.key"), ca.issue("m1", [SERVER], sans=["10.0.1.10"]), strict=True))
    for name, content in (ca.files("ca") | copied).items():
        (tmp_path / name).write_bytes(content)
    node = replace(NODES[1], paths=replace(NODES[1].paths, etcd_ca=f"{tmp_path}/ca.crt"))
    subprocess.run(["sh", "-c", advise_reissue(node, f"{tmp_path}/peer.crt").partition(": ")[2]], check=True)
    new = certificates.parse_certificate(text := (tmp_path / "peer.crt").read_text())
    assert ({*new.names}, new.for_clients) == ({"m2", "10.0.1.11", "localhost", "127.0.0.1", "::1"}, True)
    assert certificates.is_issued_by(text, ca.crt.decode())
