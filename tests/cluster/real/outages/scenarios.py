"""Triage names the cause of each outage on its last screen, and finds no fault in a healthy cluster."""

import contextlib
import json

import pytest

from tests.cluster.real.judge import NOTES
from tests.cluster.real.outages.outage import Outage, caused, outages
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real
RESTORES = ("survivor", "point-in-time", "snapshot")
OUTAGES = {outage.name: outage for outage in outages()}
IN_THE_GATE = (OUTAGES["manifest-copy-wins"], OUTAGES["kubelet-disabled"], OUTAGES["token-key-differs"])


def build_case(outage: Outage):
    marks = [pytest.mark.nodes(outage.nodes)]
    if outage in IN_THE_GATE:
        marks.append(pytest.mark.gate("real", group="incidents", most=1))
    return pytest.param(outage, id=outage.name, marks=marks)


@pytest.mark.parametrize("outage", [build_case(outage) for outage in OUTAGES.values()])
def test_outage(responder: RealDriver, outage: Outage, monkeypatch: pytest.MonkeyPatch) -> None:
    """A worker is named only if the fault is on it."""
    monkeypatch.setenv("COLUMNS", "80")
    lab, plans = responder.lab, responder.home / "plans"
    workers = [f"--host=root@{host.ip}" for host in lab.hosts if host.worker and host.name in outage.hosts]
    with caused(lab, outage):
        screen = responder.runbook("triage", *responder.hosts(), *workers, "-o", plans).stdout
        checked = {plan.name: responder.runbook("preview", "--check", plan, code=None) for plan in plans.glob("*.yaml")}
        if outage.kubectl_works:
            admin = ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "--cache-dir=", "--request-timeout=30s"]
            lab.exec(
                "m1", [*admin, "annotate", "--overwrite", "namespace/default", f"outage={outage.name}"], check=True
            )
    (facts,) = plans.glob("facts*.json")
    report = json.loads(responder.runbook("triage", "--facts", facts, "--output=json").stdout)
    way = report["recommended"]
    blocked = {f"{option['id']}.yaml" for option in report["ways"] if option["blocked_by"]}
    NOTES.append(f"way: {way}")
    wrong = [f"the last screen lacks {pattern}" for pattern in outage.missed_in(screen)]
    wrong += [f"the checks refuse {name}" for name, done in checked.items() if done.returncode and name not in blocked]
    if (way == "nothing" and not (workers or outage.kubectl_works)) or (way in RESTORES and outage.data_is_sound):
        wrong.append(f"it recommends {way}")
    assert not wrong


@pytest.mark.parametrize("writers", [0, 8], ids=["idle", "loaded"])
@pytest.mark.parametrize("nodes", [pytest.param(count, marks=pytest.mark.nodes(count)) for count in (3, 1)])
def test_good_day(responder: RealDriver, nodes: int, writers: int) -> None:
    with contextlib.ExitStack() as load:
        for _ in range(writers):
            load.enter_context(Writer(responder.lab))
        reports = [
            json.loads(responder.runbook("triage", *responder.hosts(), "--output=json").stdout) for _ in range(25)
        ]
    assert {len(report["members"]) for report in reports} == {nodes}
    problems = [problem for report in reports for problem in report["problems"]]
    NOTES.append(f"problems: {sorted({problem['id'] for problem in problems})}")
    assert [problem for problem in problems if problem["severity"] == "fault"] == []
    assert {report["recommended"] for report in reports} == {"nothing"}
