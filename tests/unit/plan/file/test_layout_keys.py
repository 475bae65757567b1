"""``spec.etcd`` and ``spec.controlPlane``."""

from pathlib import Path

import pytest

from runbook.plan.file import load as planfile
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.file.problems import PlanErrors
from runbook.plan.plan_digest import plan_digest
from tests.support import repair_plans
from tests.support.golden import golden

REPAIR = repair_plans.text("restart: m1")
RESTORE = REPAIR.replace("EtcdRepair", "EtcdRestore").replace("repair:\n    - {restart: m1}", "snapshot: {from: /s.db}")
PLANS = pytest.mark.parametrize("plan", [RESTORE, REPAIR], ids=["restore", "repair"])


def digest(text: str) -> str:
    return plan_digest(planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0])


@PLANS
def test_static_pods_are_the_default_and_naming_them_keeps_the_digest(plan: str) -> None:
    named = "  etcd: {runsAs: static-pod}\n  controlPlane: {runsAs: static-pod, hosts: []}\n"
    assert digest(plan + named) == digest(plan)


UNIT = "  etcd: {runsAs: systemd}\n"


APART = "  controlPlane: {hosts: [{name: api1, host: 10.0.1.30}]}\n"


@pytest.mark.parametrize("layout", [UNIT, APART, UNIT + APART], ids=["unit", "apart", "both"])
def test_a_member_is_replaced_in_each_layout(layout: str) -> None:
    assert digest(repair_plans.text("replace: m1") + layout) != digest(repair_plans.text("replace: m1"))


REFUSED = {
    "renewal of units": ("renewCertificates: m1", UNIT + "  controlPlane: {runsAs: systemd}\n"),
    "preparation of a unit": ("prepareRestore: m1", UNIT),
    "manifest of a unit": ("restart: m1, manifestFrom: /root/etcd.yaml", UNIT),
    "member of an API host": ("replace: api1", APART),
}


@pytest.mark.parametrize("case", REFUSED)
def test_a_repair_that_does_not_fit_the_layout_is_refused(case: str) -> None:
    entry, layout = REFUSED[case]
    with pytest.raises(PlanErrors) as caught:
        digest(repair_plans.text(entry) + layout)
    (problem,) = caught.value.problems
    golden(problem)


@pytest.mark.parametrize(
    "keys",
    [
        "  controlPlane: {runsAs: systemd}\n",
        UNIT + "  restore: {strategy: new-directory}\n",
        UNIT + "  restore: {startKubelet: true}\n",
        "  etcd: {runsAs: systemd, unit: '--all'}\n",
    ],
    ids=["only the control plane", "new-directory", "startKubelet", "an option"],
)
def test_what_units_cannot_do_is_refused(keys: str) -> None:
    with pytest.raises(PlanErrors) as caught:
        digest(RESTORE + keys)
    (problem,) = caught.value.problems
    golden(problem)


def test_a_unit_is_pinned_however_it_is_spelt() -> None:
    plans = [
        RESTORE + f"  etcd: {{runsAs: systemd, unit: '{unit}'}}\n" for unit in ("", "etcd", "etcd.service", "other")
    ]
    assert len({digest(plan) for plan in plans}) == 2
    first, *_, last = (planfile.read(plan.encode(), Path("plan.yaml"))[0] for plan in plans)
    assert pinned_differences(first, last) == ["spec.etcd.unit"]


def test_beside_a_unit_a_host_may_be_in_both_lists_once() -> None:
    host = planfile.read(RESTORE.encode(), Path("plan.yaml"))[0].nodes[1].host
    entry = f"{{name: m2, host: {host}, apiServer: {{securePort: 8443}}}}"
    plan, _ = planfile.read(f"{RESTORE}{UNIT}  controlPlane: {{hosts: [{entry}]}}\n".encode(), Path("plan.yaml"))
    assert [node.name for node in plan.members] == ["m1", "m2", "m3"]
    assert [(node.name, node.api_server.secure_port) for node in plan.api_hosts] == [("m2", 8443)]
    with pytest.raises(PlanErrors):
        digest(f"{RESTORE}{UNIT}  controlPlane: {{hosts: [{entry}, {entry}]}}\n")


def test_a_static_pod_has_no_unit() -> None:
    with pytest.raises(PlanErrors) as caught:
        digest(RESTORE + "  etcd: {unit: etcd.service}\n")
    golden(*caught.value.problems)


def test_with_api_hosts_the_nodes_run_only_etcd() -> None:
    text = RESTORE + "  controlPlane: {hosts: [{name: a1, host: 10.0.1.30, apiServer: {securePort: 8443}}]}\n"
    plan, _ = planfile.read(text.encode(), Path("plan.yaml"))
    assert [node.name for node in plan.members] == ["m1", "m2", "m3"]
    assert [(node.name, node.api_server.secure_port) for node in plan.api_hosts] == [("a1", 8443)]
    other, _ = planfile.read(text.replace("8443", "6443").encode(), Path("plan.yaml"))
    assert pinned_differences(plan, other) == ["spec.controlPlane.hosts[0].apiServer.securePort"]


def test_an_api_host_has_a_name_and_a_host_of_its_own() -> None:
    host = planfile.read(RESTORE.encode(), Path("plan.yaml"))[0].nodes[1].host
    with pytest.raises(PlanErrors) as caught:
        digest(
            RESTORE + f"  controlPlane: {{hosts: [{{name: m1, host: a}}, {{name: a2, host: {host}}}, {{name: a3}}]}}\n"
        )
    assert len(caught.value.problems) == 3
    golden(*caught.value.problems)
