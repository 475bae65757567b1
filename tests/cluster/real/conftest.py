"""The table that a run of the scenarios ends with."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.cluster.real import kubespray
from tests.cluster.real.building import passed_file
from tests.cluster.real.cluster import not_ready, up
from tests.cluster.real.judge import NOTES
from tests.cluster.real.lab import NAME, down
from tests.cluster.real.members import status
from tests.support.driver.real import RealDriver
from tests.support.driver.witness import BUMP

Row = tuple[str, float, dict[str, float], list[str]]
ROWS: list[Row] = []


@pytest.fixture
def responder(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[RealDriver]:
    """A responder at the cluster that is up, which has what any cluster has; a new one after a scenario that failed."""
    lab, marker = Lab(NAME), request.node.get_closest_marker("nodes")
    nodes = marker.args[0] if marker else 3
    workers = marker.kwargs.get("workers", 0) if nodes == 1 else 1
    api_hosts = 2 if request.node.get_closest_marker("external_etcd") else 0
    units = bool(request.node.get_closest_marker("etcd_units"))
    spares = 3 if request.node.get_closest_marker("spare_machines") else 0
    wrong = "new machines are wanted" if spares else unusable(lab, nodes, api_hosts, units)
    if not wrong and request.node.get_closest_marker("never_restored"):
        wrong = restored(lab)
    if not wrong and nodes == 1 and sum(host.worker for host in lab.hosts) != workers:
        wrong = f"{workers} workers are wanted"
    if wrong:
        print(f"real: a new cluster is made, because {wrong}")
        kubernetes, series = lab.spec["kubernetes"].removeprefix("v"), lab.spec["etcd"].rpartition(".")[0]
        down()
        lab = up(
            nodes=nodes,
            workers=workers,
            api_hosts=api_hosts,
            units=units,
            spares=spares,
            kubernetes=kubernetes,
            etcd=series,
        )
    found = RealDriver(lab, tmp_path)
    found.furnish()
    begun = time.monotonic()
    yield found
    ROWS.append((request.node.name.removeprefix("test_"), time.monotonic() - begun, found.figures, NOTES.copy()))
    NOTES.clear()


def unusable(lab: Lab, nodes: int, api_hosts: int, units: bool) -> str:
    """What an earlier scenario left that the next one would trip over."""
    if len(lab.nodes) != nodes:
        return f"the control plane has {len(lab.nodes)} nodes, and {nodes} are wanted"
    if lab.spec.get("api_hosts", 0) != api_hosts:
        return f"etcd is to be {'external' if api_hosts else 'stacked'}"
    if kubespray.is_used(lab) != units:
        return f"etcd is to be {'a unit' if units else 'a static pod'}"
    if off := [host.name for host in lab.hosts if lab.host_pid(host.name) is None]:
        return f"{', '.join(off)} is off"
    left = [h.name for h in lab.nodes if lab.exec(h.name, ["test", "-e", "/var/lib/etcd-runbook.lock"]).returncode == 0]
    return f"a run holds {', '.join(left)}" if left else not_ready(lab)


def restored(lab: Lab) -> str:
    """A restore gives the cluster and its members IDs other than those that a wiped first node starts with."""
    return "this one was restored before" if status(lab, lab.nodes[0]).revision > BUMP else ""


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Remember each scenario that passes, for `make real S=rest`."""
    if report.when == "call" and report.passed and report.nodeid.startswith("tests/cluster/real/"):
        with passed_file().open("a") as file:
            file.write(f"{report.nodeid}\n")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """One line a scenario, with its figures in seconds."""
    stats = terminalreporter.stats
    failed = {report.nodeid.rpartition("test_")[2] for kind in ("failed", "error") for report in stats.get(kind, [])}
    for name, took, figures, notes in ROWS:
        terminalreporter.write_line(f"{name}: {'FAILED' if name in failed else 'good'}, {took:.0f} s")
        for what, seconds in figures.items():
            terminalreporter.write_line(f"    {seconds:6.1f} s  {what}")
        for note in notes:
            terminalreporter.write_line(f"    {note}")
