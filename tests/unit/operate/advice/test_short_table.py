"""The short form of the checks counts those that passed, and lists the others."""

from runbook.operate.advice import findings
from runbook.plan.finding import Finding, Severity
from tests.support.golden import golden

FOUND = [
    Finding("DiskSpace", "m1", Severity.OK, "12 GiB free"),
    Finding("DiskSpace", "m2", Severity.OK, "12 GiB free"),
    Finding("Kubelet", "m1", Severity.OK, "active"),
    Finding("Kubelet", "m2", Severity.WARNS, "not active", "start it"),
]


def test_checks_that_passed_are_only_counted() -> None:
    whole = "\n".join(findings.format_table(FOUND, ["m1", "m2"]))
    short = "\n".join(findings.format_table(FOUND, ["m1", "m2"], include_passed=False))
    assert "disk-space" in whole
    assert "disk-space" not in short
    golden(short)
    assert "m2: not active" in short


def test_a_check_that_could_not_ask_a_host_did_not_pass() -> None:
    short = "\n".join(findings.format_table(FOUND[:2], ["m1", "m2", "m3"], {"DiskSpace": ["m3"]}, include_passed=False))
    assert "0 checks passed" in short
