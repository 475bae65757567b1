"""The plans that triage writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from runbook.discovery import init
from runbook.discovery.draft import Draft, Source
from runbook.planfile.load import load, read
from runbook.triage.decision import decide
from runbook.triage.repair_plans import Writer
from runbook.triage.restores import with_plan
from tests.unit.discovery.test_init import ALL, Desk
from tests.unit.triage.test_decision import cluster


def test_a_plan_shows_that_triage_chose_its_source(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    desk, calls, plan_from = Desk(tmp_path, monkeypatch), [], init.plan_from
    monkeypatch.setattr(init, "plan_from", lambda *given: calls.append(given) or plan_from(*given))
    assert not read(desk.init(*ALL).stdout.encode(), Path("plan.yaml"))[0].compared_with_disks
    (asked, seen, _), lost = calls[0], cluster("wiped wiped wiped", snapshot=Source("file:///srv/etcd.db"))
    way = with_plan(decide(lost)[0], Writer(lost, Draft(), tmp_path, str), asked, seen)
    assert load(Path(way.plan)).compared_with_disks
