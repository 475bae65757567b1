"""A host without crictl: the checks that need it wait for the upload, and then judge as they do elsewhere."""

from dataclasses import replace
from pathlib import Path

from runbook.hosts.programs import kept_server
from runbook.plan.finding import Severity
from runbook.plan.plan import Tools
from runbook.plan.step import Command, Result, Target
from runbook.restore.checks.preflight import etcd_tools
from runbook.restore.checks.static_pods import listeners
from tests.support import healthy_cluster
from tests.support.healthy_cluster import PLAN, HealthyHosts, change_answer, findings, fixed_answer, not_ok
from tests.support.uploaded_crictl import UPLOADS


def test_the_run_may_begin(tmp_path: Path) -> None:
    (tmp_path / "crictl").touch(0o755)
    changes = (
        change_answer(etcd_tools.MISSING_TOOLS_SCRIPT, fixed_answer("crictl\n")),
        change_answer("crictl", fixed_answer(code=127)),
    )
    reported_findings = not_ok(findings(*changes, plan=replace(PLAN, tools=Tools(upload=tmp_path)), inputs=UPLOADS))
    assert [(finding.check, finding.host, finding.severity) for finding in reported_findings] == [
        ("Runtime", "m2", Severity.WARNS)
    ]


class Prepared(HealthyHosts):
    def _answer(self, target: Target, command: Command) -> Result:
        return (
            Result(0, "etcd Version: 3.5.24")
            if kept_server.ASK_SCRIPT in command.argv
            else super()._answer(target, command)
        )


def test_after_the_upload_a_dead_runtime_and_a_stranger_on_a_port_block(tmp_path: Path) -> None:
    plan = replace(PLAN, tools=Tools(upload=tmp_path))
    stranger = healthy_cluster.listeners_output(PLAN.nodes[2]).replace("pid=200", "pid=300")
    changes = (
        change_answer("crictl", fixed_answer(code=1, err="no socket")),
        change_answer(listeners.LISTENERS_SCRIPT, fixed_answer(stranger), on="m3"),
    )
    reported_findings = not_ok(findings(group="prepared", plan=plan, inputs=UPLOADS, hosts=Prepared(plan, changes)))
    assert {(finding.check, finding.host, finding.severity) for finding in reported_findings} == {
        ("RuntimeAfterUpload", "m2", Severity.BLOCKS),
        ("ListenersAfterUpload", "m3", Severity.BLOCKS),
    }
