"""Journals of whole runs on the fake hosts, with the times of a real cluster, for reports.

``python -m tests.support.lifelike DIRECTORY`` writes a page for each, to be looked at in a browser.
"""

import json
import re
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from runbook.engine.runs.journal import Line, scan
from runbook.operate.replay import replay
from runbook.operate.view.report import document, html
from runbook.plan.check import CheckList
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight.data_loss import WhatIsLost
from tests.support.fake.hosts import FakeHosts, FaultInjector
from tests.support.fake.sessions import RUN, SHA256, Simulation, plan
from tests.support.journal_chain import append_chained, make_key
from tests.support.patching import everywhere

CALLED = "prod-eu1-20260409t140211z-4f1c"
START = datetime(2026, 4, 9, 14, 2, 11, tzinfo=UTC)
HEADER: dict[str, Any] = {
    "run": RUN,
    "plan": "prod-eu1",
    "plan_file": "plans/prod-eu1.yaml",
    "ticket": "INC-4711",
    "holder": "ops@laptop",
    "version": "0.2.0",
    "snapshot": "file:///srv/backups/etcd-20260409-075100.db",
    "snapshot_sha256": SHA256,
    "plan_digest": "cd" * 32,
    "preview_digest": "ef" * 32,
    "nodes": ["m1", "m2", "m3"],
    "workers": [],
}
TAKES = {"upload": 0.2, "RESTORE": 6.4, "KEEP_SERVER": 0.8, "STOP": 1.3, "START": 0.4, "LEADER_LAST": 0.6, "SWAP": 0.1}
"""Seconds of a command on the first host, by script; 0.15 for all others."""
WAITS = {"CheckEverything": 1.6, "StartEtcd": 2.3, "StartApiServers": 3.1, "VerifyCluster": 7.5, "CheckPrepared": 0.4}
"""Seconds from a step's last command to its end."""
SEEN = (
    Finding(
        WhatIsLost.id(),
        "",
        Severity.WARNS,
        "the snapshot was taken 6 h 11 min ago (2026-04-09T07:51Z, according to its newest Lease), 48211 revisions "
        "before the current one on m1; since then created 310 (pods 204, configmaps 61, secrets 45); changed 110 "
        "(deployments.apps 70, services 40); deleted 4 (jobs.batch 4). Leases and events are not counted",
        "if that is too much, use a newer snapshot, or save the new objects first (kubectl get KIND -A -o yaml)",
        data={"taken": "2026-04-09T07:51:20+00:00", "created": 310, "changed": 110, "deleted": 4, "at_least": False},
    ),
    Finding(
        WhatIsLost.id(),
        "",
        Severity.WARNS,
        "persistent volumes created since then, unknown to the restored cluster: pv-7, pv-9",
        "their data stays in place; save the objects first (kubectl get pv,pvc -A -o yaml)",
    ),
    Finding("EtcdVersion", "m2", Severity.WARNS, "etcd 3.5.16 has a known bug", "upgrade etcd after the restore"),
)


class ReportedRun(NamedTuple):
    """A run for a report."""

    lines: list[Line]
    plan: Plan

    def contents(self) -> dict[str, Any]:
        return document.gather_contents(self.lines, replay(self.lines), self.plan)


def with_times(lines: Sequence[Line], typed: Mapping[str, float]) -> Iterator[Line]:
    """The lines with times; ``typed``: the command of each engine but the first, and the seconds before it."""
    now, begun, later = START, dict[tuple[str, str], datetime](), iter({"run": 0.0, **typed}.items())
    for line in lines:
        host, key, added = line.get("host", ""), line.get("key", ""), {}
        if line["event"] == "engine":
            command, pause = next(later)
            now += timedelta(seconds=pause)
            added = {"command": command, "holder": "ops@laptop", "version": "0.2.0"}
        elif line["event"] == "begin":
            script = re.search(r"<(\w+)>|upload", line["action"])
            takes = 17.0 if "snapshot.db" in line["action"] else TAKES.get((script and script[1]) or "upload", 0.15)
            begun[host, key] = now + timedelta(seconds=takes * (1 + int(host[1:]) / 10))
        elif line["event"] == "end":
            now = max(now, begun[host, key]) + timedelta(seconds=60 * (line["code"] is None))
        elif line["event"] == "step" and line["to"] not in ("ACTING", "UNDOING", "PENDING"):
            now += timedelta(seconds=WAITS.get(line["step"], 0.2))
        now += timedelta(milliseconds=3)
        yield {**line, **added, "at": now.isoformat(timespec="microseconds").replace("+00:00", "Z")}


def to_reported_run(simulation: Simulation, **typed: float) -> ReportedRun:
    """The run's journal, with times, chain and signatures."""
    plain = json.loads(json.dumps([dict(line) for line in simulation.lines]).replace(RUN, CALLED))
    whole = ({k: v for k, v in line.items() if k not in ("seq", "prev")} for line in with_times(plain, typed))
    lines, _, fault = scan(append_chained(make_key(), *whole))
    if fault:
        raise AssertionError(fault)
    return ReportedRun(lines, simulation.plan)


def begin_simulation() -> Simulation:
    simulation = Simulation(plan(3))
    simulation.lines.append({"seq": 1, "at": "", "epoch": 0, "event": "run", **HEADER})
    return simulation


def undisturbed_run() -> ReportedRun:
    simulation = begin_simulation()
    simulation.session("forward")
    return to_reported_run(simulation)


def halted_run() -> Simulation:
    """A run that stopped in the outage, because a host did not answer."""
    for at in range(230, 2000, 20):
        simulation = begin_simulation()
        if (
            simulation.session("forward", FaultInjector(at, "silent")).startswith("Halted")
            and replay(simulation.lines).in_outage
        ):
            return simulation
    raise AssertionError("no run halted in the outage")


def still_halted() -> ReportedRun:
    return to_reported_run(halted_run())


def resumed_run() -> ReportedRun:
    simulation = halted_run()
    simulation.session("forward")
    return to_reported_run(simulation, resume=260)


def rolled_back() -> ReportedRun:
    """A run that was complete, and was rolled back an hour later."""
    simulation = begin_simulation()
    simulation.session("forward")
    simulation.session("backward")
    return to_reported_run(simulation, rollback=3900)


def refused_run() -> ReportedRun:
    """A run that a check refused, because a host does not answer."""
    simulation = begin_simulation()
    simulation.session("forward", silent=["m3"])
    return to_reported_run(simulation)


ALL: dict[str, Callable[[], ReportedRun]] = {
    "plain": undisturbed_run,
    "halted": still_halted,
    "resumed": resumed_run,
    "rolled-back": rolled_back,
    "refused": refused_run,
}


def checked(patch: pytest.MonkeyPatch) -> None:
    """The checks find ``SEEN``, and hosts that do not answer; the fake hosts cannot answer the real ones."""

    def inspect(group: CheckList, _plan: Plan, _bound: RunInputs, hosts: FakeHosts, *_: object) -> list[Finding]:
        silent = [name for name, host in hosts.world.hosts.items() if not host.reachable]
        blocks = [Finding("Reachable", m, Severity.BLOCKS, "no answer on port 22", "start the host") for m in silent]
        return [*SEEN, *blocks] if group.name == "preflight" else []

    everywhere(patch, "runbook.operate.consent.checking.inspect", inspect)


if __name__ == "__main__":
    with pytest.MonkeyPatch.context() as patched:
        checked(patched)
        for name, make in ALL.items():
            Path(sys.argv[1], f"{name}.html").write_text(html.render_page(make().contents()))
