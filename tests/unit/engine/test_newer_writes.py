"""A plain ``member://freshest`` halts for newer writes, whenever they appear, and no resume passes the halt."""

from collections.abc import Collection
from dataclasses import replace
from typing import Any

import pytest

from runbook.operate.replay import replay
from runbook.plan.plan import Recovery
from runbook.snapshots.members.recovery.later_writes import LaterWrites
from tests.support.fake.sessions import RUN, STAMP, Simulation, plan
from tests.support.fake.sweep import no_checks


class Logs(dict[str, LaterWrites]):
    """What the members' logs show. ``once_stopped``: only when no etcd runs any more."""

    simulation: Simulation
    once_stopped = False

    def __call__(self, _: object, places: Collection[str], __: object, _setup: object) -> dict[str, LaterWrites]:
        if self.once_stopped and replay(self.simulation.lines).steps.get("StopEtcd") != "DONE":
            return {}
        return {name: later for name, later in self.items() if name in places}


def begun(monkeypatch: pytest.MonkeyPatch, **how: Any) -> tuple[Simulation, Logs]:
    no_checks()
    usual = plan()
    header = {"seq": 1, "at": STAMP, "epoch": 0, "event": "run", "run": RUN, "recovered": {"member": "m1"}}
    logs, source = Logs(), replace(usual.snapshot, recovery=Recovery("freshest", **how))
    logs.simulation = Simulation(replace(usual, snapshot=source), [header])
    monkeypatch.setattr("runbook.operate.consent.newer_writes.find_later_writes", logs)
    return logs.simulation, logs


def halts(simulation: Simulation, **options: Any) -> None:
    simulation.session("forward", **options)
    assert simulation.error
    assert (simulation.error.code, simulation.error.reference, simulation.state) == (4, "newer-writes", "halted")
    assert [step.verb for step in simulation.error.next] == ["rollback", "run"]
    assert all(host.lineage() == f"old {name}" for name, host in simulation.world.hosts.items())


@pytest.mark.slow
@pytest.mark.parametrize("last_moment", [False, True])
def test_it_halts_again_at_each_resume_and_the_rollback_keeps_the_old_data(
    monkeypatch: pytest.MonkeyPatch, last_moment: bool
) -> None:
    simulation, logs = begun(monkeypatch)
    logs["m2"], logs.once_stopped = LaterWrites(1), last_moment
    halts(simulation)
    assert bool(replay(simulation.lines).outages) is last_moment, "a cluster that is known to be back is not stopped"
    halts(simulation)
    assert simulation.session("backward") == "rolled-back"
    assert simulation.faults(restored=False) == []


def test_leaving_the_host_out_does_not_pass_the_halt(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation, logs = begun(monkeypatch)
    logs["m2"] = LaterWrites(1)
    halts(simulation)
    halts(simulation, without=["m2"])


@pytest.mark.slow
@pytest.mark.parametrize("step", ["StopApiServers", "StopEtcd", "SwapData"])
def test_writes_that_arrive_while_no_engine_runs_halt_the_resume(monkeypatch: pytest.MonkeyPatch, step: str) -> None:
    simulation, logs = begun(monkeypatch)
    simulation.until(step, "ACTING")
    logs["m1"] = LaterWrites(1)
    halts(simulation)
    halts(simulation)


def test_a_log_that_cannot_be_read_blocks_the_swap(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation, logs = begun(monkeypatch)
    logs["m3"], logs.once_stopped = LaterWrites(silent="no answer"), True
    simulation.session("forward")
    assert replay(simulation.lines).steps["SwapData"] == "BLOCKED"
    logs.clear()
    assert simulation.session("forward") == "complete"


@pytest.mark.parametrize("how", [{"until": "5"}, {"force": True}])
def test_with_until_or_force_the_run_goes_on(monkeypatch: pytest.MonkeyPatch, how: dict[str, Any]) -> None:
    simulation, logs = begun(monkeypatch, **how)
    logs["m1"] = LaterWrites(1)
    assert simulation.session("forward") == "complete"
