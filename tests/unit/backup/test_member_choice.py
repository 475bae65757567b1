"""Which member a snapshot is taken on: only one whose workspace nobody but root can change."""

from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, cast
from unittest.mock import MagicMock, Mock

import pytest

from runbook.backup import save
from runbook.backup.member_choice import choose
from runbook.base.errors import Refused
from runbook.hosts.programs import open_database
from runbook.plan.step import Result
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight import workspace
from runbook.snapshots.stores import catalogue, hold
from runbook.snapshots.stores.files import LocalStore
from tests.support.backup_members import Differing, WithoutPrograms
from tests.support.backup_plan import make_backup_plan
from tests.support.golden_errors import raises_golden
from tests.support.store import SAMPLE


class Answering:
    """Hosts that answer one question as given, and all others with nothing."""

    def __init__(self, said: str) -> None:
        self.said = said

    def ask(self, questions: dict[str, Any]) -> dict[str, list[Result]]:
        return {
            host: [Result(0, self.said if workspace.OWNERS_SCRIPT in asked.argv else "") for asked in commands]
            for host, commands in questions.items()
        }


@pytest.mark.parametrize(
    "said",
    [
        pytest.param("1000 1000 755 /var/lib/etcd-runbook\n0 0 755 /var/lib\n", id="of another user"),
        pytest.param("", id="owner unknown"),
        pytest.param("0 0 700 /var/lib/etcd-runbook\n0 0 755 /\n", id="of root"),
    ],
)
def test_no_program_runs_as_root_from_where_others_can_replace_it(tmp_path: Path, said: str) -> None:
    with raises_golden(Refused, mask=r"ssh .*@\S+"):
        choose(make_backup_plan(tmp_path), cast("Hosts", Answering(said)), datetime.now(UTC))


def test_a_backup_uses_the_images_tools_and_warns_of_what_a_restore_would_lack(tmp_path: Path) -> None:
    chosen = choose(make_backup_plan(tmp_path), cast("Hosts", WithoutPrograms()), datetime.now(UTC))
    assert chosen.tools == {"etcdctl": "/a", "etcdutl": "/b"}
    assert sum("cri-tools" in warning for warning in chosen.warnings) == 3


@pytest.mark.parametrize(
    ("members", "best"),
    [
        pytest.param("9:abc 5:a 9:abc", "m1 m3", id="one lacks objects"),
        pytest.param("9:abc 5:a 5:a", "m1", id="only one is complete"),
        pytest.param("9:abc 1005:a 1005:a", "m1", id="the others were bumped"),
        pytest.param("9:bcd 5:ab 9:bcd", "m1 m3", id="the older one has a deleted object"),
        pytest.param("205:*ab 1278:*a 1278:*a", "m2 m3", id="only a deletion"),
        pytest.param("205:abc 1278:AB 1278:AB", "m2 m3", id="updates count"),
        pytest.param("1000000205: 1278: 1278:", "m2 m3", id="bumped and unread"),
        pytest.param("1000000205:*a 1000000205:*a 1278:*ab", "m3", id="bumped and poorer"),
        pytest.param("1000001278:*ab 205:*a 205:*a", "m1", id="bumped and richer"),
        pytest.param("900:a 900:a 300:", "m3", id="known not to be set up"),
        pytest.param("900:abcd 900:abcd 300:*", "m3", id="only one is set up"),
        pytest.param("5: 5: 9:", "m3", id="no keys are listed"),
    ],
)
def test_the_best_member_is_saved_if_the_members_differ(tmp_path: Path, members: str, best: str) -> None:
    chosen, usual = (
        choose(make_backup_plan(tmp_path), cast("Hosts", Differing(said)), datetime.now(UTC))
        for said in (members, "9: 9: 9:")
    )
    assert chosen.target.name in best.split()
    assert sorted(one.target.name for one in (chosen, *chosen.spares)) == best.split()
    assert (chosen.members_differ, usual.members_differ, len(chosen.warnings)) == (True, False, len(usual.warnings) + 1)


class WithDeletedDatabases(Differing):
    def __init__(self, *deleted):
        super().__init__("9:a 9:a 9:a")
        self.deleted = deleted

    def _answer(self, host, asked):
        if host in self.deleted and open_database.IF_IT_CAN_SEND in asked.argv:
            return Result(open_database.CANNOT_SEND)
        return super()._answer(host, asked)


def test_a_member_whose_database_is_deleted_is_passed_over(tmp_path):
    chosen = choose(make_backup_plan(tmp_path), WithDeletedDatabases("m2", "m3"), datetime.now(UTC))
    assert (chosen.target.name, chosen.spares, chosen.unusable) == ("m1", (), 2)


def test_a_backup_fails_at_once_if_every_database_is_deleted(tmp_path):
    with raises_golden(Refused):
        choose(make_backup_plan(tmp_path), WithDeletedDatabases("m1", "m2", "m3"), datetime.now(UTC))


def test_a_difference_that_nobody_refutes_stops_the_pruning(tmp_path: Path) -> None:
    class FallingSilent(Differing):
        def ask(self, questions):
            return {host: said if said[1:] else [Result(1)] for host, said in super().ask(questions).items()}

    chosen = choose(make_backup_plan(tmp_path), FallingSilent("9:a 5:a 5:a"), datetime.now(UTC))
    assert (chosen.target.name, chosen.members_differ) == ("m1", True)
    assert any("may differ" in warning for warning in chosen.warnings)


@pytest.mark.slow
@pytest.mark.parametrize("faults", ["gap none", "page gap none", "gap gap gap"])
def test_after_a_damaged_snapshot_the_next_member_is_tried(tmp_path: Path, monkeypatch, faults: str) -> None:
    (tmp_path / "store").mkdir(mode=0o700)
    store, data, tried, gauges = LocalStore(tmp_path / "store"), SAMPLE.read_bytes(), {}, {}

    def taking(_link, order):
        fault = tried[order.target.name] = faults.split()[len(tried)]
        monkeypatch.setattr(save.Inspection, "damage", "it lacks revisions" if fault == "gap" else "")
        status = "panic" if fault == "page" else '{"hash": 1, "revision": 9, "totalKey": 5, "totalSize": 9}'
        return MagicMock(__enter__=lambda _: Mock(size=len(data), pieces=lambda: [data], status=status))

    answers = {
        "connect": Differing("9:a 9:a 9:a"),
        "open_store": store,
        "Link": None,
        "_ask_for_content": (None, {}, "-"),
    }
    for name, answer in answers.items():
        monkeypatch.setattr(save, name, Mock(return_value=answer))
    monkeypatch.setattr(save, "Capture", taking)
    monkeypatch.setattr(save, "read_holder", Mock(return_value=None))
    monkeypatch.setattr(save.metrics, "record", lambda _, values: gauges.update(values) or [])
    plan = replace(make_backup_plan(tmp_path), recipients=(), bundle=False)
    if is_saved := "none" in faults:
        saved = save.save(plan, print, new_cluster=True)
        assert (tried[saved.sidecar.member], gauges["members_differ"]) == ("none", 1)
    else:
        with pytest.raises(Refused, match="is damaged"):
            save.save(plan, print, new_cluster=True)
    assert hold.describe(store, plan.name)
    assert list(tried.values()) == faults.split()
    assert [item.is_good for item in catalogue.read(store, datetime.now(UTC)).items] == [is_saved]
