"""A plain ``member://freshest`` halts for newer writes, whenever they appear, and no resume passes the halt."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import Any

import pytest

from runbook.members.recovery.later_writes import LaterWrites
from runbook.model.plan import Recovery
from runbook.procedures.replay import replay
from tests.fake.sessions import RUN, STAMP, Life, plan
from tests.fake.sweep import no_checks


class Logs(dict[str, LaterWrites]):
    """What the members' logs show. ``once_stopped``: only when no etcd runs any more."""

    life: Life
    once_stopped = False

    def __call__(self, _: object, places: Collection[str], __: object, _setup: object) -> dict[str, LaterWrites]:
        if self.once_stopped and replay(self.life.lines).steps.get("StopEtcd") != "DONE":
            return {}
        return {name: later for name, later in self.items() if name in places}


def begun(monkeypatch: pytest.MonkeyPatch, **how: Any) -> tuple[Life, Logs]:
    no_checks()
    usual = plan()
    header = {"seq": 1, "at": STAMP, "epoch": 0, "event": "run", "run": RUN, "recovered": {"member": "m1"}}
    logs, source = Logs(), replace(usual.snapshot, recovery=Recovery("freshest", **how))
    logs.life = Life(replace(usual, snapshot=source), [header])
    monkeypatch.setattr("runbook.operate.consent.newer_writes.find_later_writes", logs)
    return logs.life, logs


def halts(life: Life, **options: Any) -> None:
    life.session("forward", **options)
    assert life.error
    assert (life.error.code, life.error.reference, life.state) == (4, "newer-writes", "halted")
    assert [step.verb for step in life.error.next] == ["rollback", "run"]
    assert all(host.lineage() == f"old {name}" for name, host in life.world.hosts.items())


@pytest.mark.parametrize("last_moment", [False, True])
def test_it_halts_again_at_each_resume_and_the_rollback_keeps_the_old_data(
    monkeypatch: pytest.MonkeyPatch, last_moment: bool
) -> None:
    life, logs = begun(monkeypatch)
    logs["m2"], logs.once_stopped = LaterWrites(1), last_moment
    halts(life)
    assert bool(replay(life.lines).outages) is last_moment, "a cluster that is known to be back is not stopped"
    halts(life)
    assert life.session("backward") == "rolled-back"
    assert life.faults(restored=False) == []


def test_leaving_the_host_out_does_not_pass_the_halt(monkeypatch: pytest.MonkeyPatch) -> None:
    life, logs = begun(monkeypatch)
    logs["m2"] = LaterWrites(1)
    halts(life)
    halts(life, without=["m2"])


@pytest.mark.parametrize("step", ["StopApiServers", "StopEtcd", "SwapData"])
def test_writes_while_no_engine_runs(monkeypatch: pytest.MonkeyPatch, step: str) -> None:
    life, logs = begun(monkeypatch)
    life.until(step, "ACTING")
    logs["m1"] = LaterWrites(1)
    halts(life)
    halts(life)


def test_a_log_that_is_not_heard_is_no_proof(monkeypatch: pytest.MonkeyPatch) -> None:
    life, logs = begun(monkeypatch)
    logs["m3"], logs.once_stopped = LaterWrites(silent="no answer"), True
    life.session("forward")
    assert replay(life.lines).steps["SwapData"] == "BLOCKED"
    logs.clear()
    assert life.session("forward") == "complete"


@pytest.mark.parametrize("how", [{"until": "5"}, {"force": True}])
def test_with_until_or_force_the_run_goes_on(monkeypatch: pytest.MonkeyPatch, how: dict[str, Any]) -> None:
    life, logs = begun(monkeypatch, **how)
    logs["m1"] = LaterWrites(1)
    assert life.session("forward") == "complete"
