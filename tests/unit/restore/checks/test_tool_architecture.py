"""A program for another machine blocks the run, whether it is uploaded or lies on the host."""

import subprocess
from dataclasses import replace

import pytest

from runbook.plan.finding import Severity
from runbook.plan.plan import Tools
from runbook.plan.step import Result, Target
from runbook.restore.checks.preflight.tool_architecture import SERVER_HEADER, ToolArchitecture
from tests.support.check_facts import OWN, survey_answers
from tests.support.foreign_programs import AMD64, ARM64, MACOS, SCRIPT
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, change_answer, findings, fixed_answer, not_ok


@pytest.mark.slow
@pytest.mark.parametrize(
    ("program", "refused"),
    [(AMD64, {"m2"}), (ARM64, {"m1", "m3"}), (MACOS, {"m1", "m2", "m3"}), (SCRIPT, set())],
    ids=["amd64", "arm64", "macos", "script"],
)
def test_an_upload_is_compared_with_each_host(tmp_path, program, refused):
    (tmp_path / "etcdctl").write_bytes(program + bytes(99))
    reported_findings = findings(
        change_answer("uname", fixed_answer("aarch64\n"), on="m2"), plan=replace(PLAN, tools=Tools(upload=tmp_path))
    )
    own = {
        finding.host: finding.severity
        for finding in not_ok(reported_findings)
        if finding.check == ToolArchitecture.id()
    }
    assert own == dict.fromkeys(refused, Severity.BLOCKS)


def test_the_server_for_a_rollback_is_read_on_the_host(tmp_path):
    (etcd := tmp_path / "etcd").write_bytes(ARM64 + bytes(99))
    etcd.chmod(0o700)
    plan, check = replace(PLAN, tools=Tools(etcd=str(etcd))), ToolArchitecture()
    question, _ = check.all_host_commands(Target(plan, RUN_INPUTS, plan.nodes[0]))
    header = Result(0, subprocess.check_output(question.unmasked_argv(), text=True))
    machines = {"m1": Result(0, "x86_64\n"), "m2": Result(0, "aarch64\n"), "m3": Result(1)}
    answers = survey_answers(plan, {host: (machine, header) for host, machine in machines.items()}, OWN, SERVER_HEADER)
    assert [finding.severity for finding in check.judge(plan, RUN_INPUTS, answers)] == [
        Severity.BLOCKS,
        Severity.OK,
        Severity.WARNS,
    ]
