"""A run's lock rules out a snapshot only while the run is part-way through changing the cluster."""

import json
import subprocess
from datetime import UTC, datetime
from functools import cache
from unittest.mock import Mock

import pytest

from runbook.backup import save
from runbook.backup.member_choice import choose, targets
from runbook.backup.unfinished_run import is_part_way, require_no_outage
from runbook.base.errors import HostLocked, Refused
from runbook.plan.host_lock import LockHolder
from runbook.plan.step import Result
from tests.integration.compat.releases import FIFTH
from tests.support.backup_members import LockedMembers
from tests.support.backup_plan import make_backup_plan
from tests.support.fake import sessions
from tests.support.fake.sweep import no_checks


@cache
def released_journal(sample):
    (path,) = (FIFTH.stored / sample).glob("runs/*/journal.jsonl")
    return path.read_text().splitlines(keepends=True)


def journal_until(step, state, generation=None, sample="closed"):
    """A host's copy of a released journal, at the moment when the step gets that state."""
    text = ""
    for line in released_journal(sample):
        text += line
        entry = json.loads(line)
        if (entry.get("step"), entry.get("to"), entry.get("generation")) == (step, state, generation):
            return text
    raise AssertionError(f"{step} is never {state}")


PREPARED = ("CheckPrepared", "DONE")
STOPPING = ("StopApiServers", "ACTING")


@pytest.mark.parametrize(
    ("moment", "is_refused"),
    [
        (("StageSnapshot", "ACTING"), False),
        (PREPARED, False),
        (STOPPING, True),
        (("StartEtcd", "DONE"), True),
        (("StartApiServers", "DONE"), True),
        (("VerifyCluster", "DONE"), False),
        (("RestoreAside", "DONE", 1), False),
        (("StopApiServers", "ACTING", 1), True),
        (("StagePlan", "DONE", None, "replace"), False),
        (("RemoveMember-1", "DONE", None, "replace"), True),
        (("VerifyRepair", "ACTING", None, "replace"), False),
    ],
    ids=str,
)
def test_the_hosts_journal_decides(tmp_path, moment, is_refused):
    hosts = LockedMembers(journal_until(*moment))
    if is_refused:
        with pytest.raises(HostLocked):
            choose(make_backup_plan(tmp_path), hosts, datetime.now(UTC))
    else:
        assert choose(make_backup_plan(tmp_path), hosts, datetime.now(UTC)).locked_by == "prod-1"


@pytest.mark.parametrize("late_host", ["m1", "m2", "m3"])
def test_a_host_that_has_missed_the_end_of_a_run_is_passed_over(tmp_path, late_host):
    hosts = LockedMembers(journal_until(*STOPPING), locked=[late_host])
    hosts.members[late_host] = ["99", "old"]
    chosen = choose(make_backup_plan(tmp_path), hosts, datetime.now(UTC))
    assert late_host not in [member.target.name for member in (chosen, *chosen.spares)]
    assert (chosen.unusable, chosen.members_differ, chosen.locked_by) == (1, False, "prod-1")
    assert any(warning.startswith(late_host) and "prod-1" in warning for warning in chosen.warnings)


@pytest.mark.parametrize("cluster", [{"locked": ["m2", "m3"]}, {"locked": ["m3"], "has_etcd": False}], ids=str)
def test_a_locked_host_is_not_passed_over_without_a_current_unlocked_majority(tmp_path, cluster):
    with pytest.raises(HostLocked):
        choose(make_backup_plan(tmp_path), LockedMembers(journal_until(*STOPPING), **cluster), datetime.now(UTC))


def test_the_lock_is_reported_if_no_member_answers(tmp_path):
    with pytest.raises(HostLocked):
        choose(make_backup_plan(tmp_path), LockedMembers(journal_until(*PREPARED), has_etcd=False), datetime.now(UTC))


def test_a_cluster_is_whole_again_once_its_outage_is_undone():
    no_checks()
    simulation = sessions.Simulation(sessions.plan(1))
    simulation.until("SwapData")
    assert is_part_way(simulation.lines)
    assert simulation.session("backward") == "rolled-back"
    undone = [number for number, line in enumerate(simulation.lines) if line.get("to") == "UNDONE"]
    serves = next(number for number in undone if simulation.lines[number]["step"] == "StopApiServers")
    assert is_part_way(simulation.lines[:serves])
    assert not is_part_way(simulation.lines[: serves + 1])


def test_a_run_whose_state_is_unknown_rules_out_a_snapshot(tmp_path):
    def ask(commands):
        ended = subprocess.run(commands[0].argv, capture_output=True, text=True, check=False)
        return [Result(ended.returncode, ended.stdout)]

    def require():
        holder = LockHolder("prod-1", "", "", "", None, workspace=str(tmp_path))
        require_no_outage(targets(make_backup_plan(tmp_path))[0], holder, ask)

    with pytest.raises(HostLocked):
        require()
    (tmp_path / "prod-1").mkdir()
    require()  # the run has only just locked the host
    copy = tmp_path / "prod-1/journal.jsonl"
    copy.write_text(journal_until(*PREPARED) + '{"seq":')  # a line is being written
    require()
    copy.write_text(journal_until(*PREPARED).replace("LockHosts", "LockGhosts"))
    with pytest.raises(HostLocked):
        require()


@pytest.mark.parametrize("error", [None, Refused("etcd has stopped", reference="snapshot-save-failed")])
def test_a_snapshot_is_dropped_if_the_outage_begins_while_etcd_saves_it(tmp_path, monkeypatch, error):
    def begin_outage():
        hosts.journal = journal_until(*STOPPING)
        if error:
            raise error

    hosts = LockedMembers(journal_until(*PREPARED))
    member = targets(make_backup_plan(tmp_path))[1]
    monkeypatch.setattr(save, "_ask", lambda n, commands: hosts.ask({n.name: commands})[n.name])
    save._save_outside_outage(Mock(), member)
    with pytest.raises(HostLocked):
        save._save_outside_outage(Mock(save=begin_outage), member)
