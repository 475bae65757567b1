"""The checks before a restore of a cluster whose etcd is a unit."""

from dataclasses import replace

import pytest

from runbook.control_plane.supervisors.systemd import scripts
from runbook.hosts.programs import below_prefix
from runbook.plan.finding import Finding
from runbook.plan.step import Command, Result, Target
from runbook.restore.checks.static_pods import listeners
from tests.support import healthy_cluster as healthy
from tests.support.check_cases import mask_times
from tests.support.discovered_hosts import IPS
from tests.support.golden import golden
from tests.support.unit_answers import EDITS, PLAN, Edit
from tests.support.units import FakeUnit, kubespray


def bad_findings(
    patch: pytest.MonkeyPatch,
    edit: Edit = lambda same: same,
    holder: str = "etcd.service",
    absent: tuple[str, ...] = (),
    changes: tuple[healthy.Change, ...] = (),
) -> list[Finding]:
    """What the checks object to, if the unit of m2 is edited. `holder` has etcd's ports there."""
    usual = healthy.healthy_answer

    def answer(target: Target, command: Command) -> Result:
        words = healthy.plain_argv(command)
        if "/registry/masterleases/" in words:
            return Result(0, f"/registry/masterleases/{IPS['m1']}\n")
        if scripts.READ not in words and healthy.manifest_files.READ_SCRIPT not in words:
            result, group = usual(target, command), f"/system.slice/{holder if target.name == 'm2' else 'etcd.service'}"
            return (
                replace(result, out=result.out.replace(f"/kubepods/{'e' * 64}", group))
                if listeners.LISTENERS_SCRIPT in words
                else result
            )
        own = kubespray(target.name, IPS[target.name])
        units = (edit(own) if target.name == "m2" else own).answer() if scripts.READ in words else ""
        return Result(
            0,
            units
            + healthy.manifests_output(
                {k: v for k, v in healthy.four_manifests(target.node).items() if k != "etcd.yaml"}
            ),
        )

    patch.setattr(healthy, "healthy_answer", answer)
    return healthy.not_ok(healthy.findings(*changes, plan=PLAN, inputs=replace(healthy.RUN_INPUTS, absent=absent)))


def objections(*arguments, **options) -> dict[str, str]:
    """The severity of each check that objects."""
    reported_findings = bad_findings(*arguments, **options)
    if reported_findings:
        golden(
            *(
                mask_times(f"{finding.check} on {finding.host}: {finding.saw}; {finding.do}")
                for finding in reported_findings
            )
        )
    return {finding.check: finding.severity.value for finding in reported_findings}


def test_a_healthy_cluster_has_no_finding(monkeypatch: pytest.MonkeyPatch) -> None:
    assert objections(monkeypatch) == {}


@pytest.mark.slow
@pytest.mark.parametrize(("edit", "expected"), EDITS.values(), ids=EDITS.keys())
def test_a_fault_is_found(monkeypatch: pytest.MonkeyPatch, edit: Edit, expected: dict[str, str]) -> None:
    assert objections(monkeypatch, edit) == expected


def test_a_refused_variable_can_be_ignored_and_hides_no_guard(monkeypatch: pytest.MonkeyPatch) -> None:
    def edit(etcd: FakeUnit) -> FakeUnit:
        return etcd.changed("ETCD_NAME=", "ETCD_PRE_VOTE=no\nETCD_NAME=").changed("/var/lib/etcd", "/srv/etcd")

    refusal, other_data = bad_findings(monkeypatch, edit)
    assert "ETCD_PRE_VOTE" in refusal.saw
    assert (refusal.is_ignorable, other_data.is_ignorable) == (True, False)


def test_a_host_whose_api_server_runs_is_not_left_out(monkeypatch: pytest.MonkeyPatch) -> None:
    assert objections(monkeypatch, absent=("m1",))["ApiServersListed"] == "blocks"


@pytest.mark.slow
def test_another_unit_that_listens_on_the_ports_of_etcd_blocks(monkeypatch: pytest.MonkeyPatch) -> None:
    assert objections(monkeypatch, holder="etcd-events.service") == {"Listeners": "blocks"}


def test_an_api_server_outside_the_plan_is_found_below_another_prefix(monkeypatch: pytest.MonkeyPatch) -> None:
    """The question for the leases gets its longer time limit at once, and must still look beyond /registry."""

    def other_prefix(target: Target, command: Command, result: Result) -> Result:
        words = healthy.plain_argv(command)
        if "/registry/masterleases/" in words:
            return Result(0)
        if below_prefix.GET_SCRIPT in words and any("masterleases" in word for word in words):
            return Result(0, "/own/masterleases/192.0.2.77\n")
        return result

    (finding,) = [one for one in bad_findings(monkeypatch, changes=(other_prefix,)) if one.check == "ApiServersListed"]
    assert finding.is_blocking
    assert "192.0.2.77" in finding.saw
