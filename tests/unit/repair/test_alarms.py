"""An alarm that arises during a run fails its verification, also if it arises while other checks wait."""

import json
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest

from runbook.operate.before_the_run import noted_alarms
from runbook.plan.check import CheckList
from runbook.plan.finding import Severity
from runbook.plan.step import Result, RunInputs, Target
from runbook.plan.timeouts import with_longer_timeout
from runbook.repair.checks.outcome import AlarmsBefore, NoNewAlarm
from runbook.repair.sequence import CheckRepair, CheckRevert, VerifyRepair
from runbook.restore.checks.runner import inspect
from runbook.restore.checks.verify.etcd import EtcdHealthy
from runbook.revert.sequence import CheckUndelete, VerifyUndelete
from tests.support.acting import run
from tests.support.fake import sessions
from tests.support.repair_plans import plan
from tests.support.repair_quorum import status
from tests.support.snapshot_file import keyspace

WELL, SILENT = status(1), Result(1, err="connection refused")
FULL, CORRUPT = (status(1, errors=(f"memberID:1 alarm:{kind} ",)) for kind in ("NOSPACE", "CORRUPT"))


def run_check(check, made, *said, alarms=None):
    """Etcdctl gives these answers in turn."""
    left, inputs = list(said), RunInputs(run="r", alarms=alarms)
    target = Target(made, inputs, made.nodes[0])
    first = check.all_host_commands(target)[0]
    to_etcd = (first, with_longer_timeout(first))
    hosts = SimpleNamespace(
        ask=lambda asks: {"m1": [left.pop(0) if command in to_etcd else run(command) for command in asks["m1"]]}
    )
    return inspect(CheckList("", (check,)), made, inputs, hosts, [target], time)


@pytest.mark.parametrize(
    ("entry", "before", "after", "severity"),
    [
        pytest.param("restart: m1", WELL, (WELL, WELL), Severity.OK, id="no alarm"),
        pytest.param("restart: m1", WELL, (FULL,), Severity.BLOCKS, id="a new alarm"),
        pytest.param("restart: m1", WELL, (WELL, FULL), Severity.BLOCKS, id="a new alarm while other checks wait"),
        pytest.param("restart: m1", FULL, (FULL, FULL), Severity.OK, id="the same alarm as before"),
        pytest.param("restart: m1", FULL, (CORRUPT,), Severity.BLOCKS, id="another alarm than before"),
        pytest.param("restart: m1", WELL, (SILENT, SILENT), Severity.WARNS, id="etcd does not answer"),
        pytest.param("restart: m1", None, (FULL, FULL), Severity.WARNS, id="the earlier alarms are unknown"),
        pytest.param("clearAlarm: NOSPACE", FULL, (FULL,), Severity.BLOCKS, id="the cleared alarm is still there"),
        pytest.param("replace: m3", CORRUPT, (CORRUPT,), Severity.BLOCKS, id="the corruption outlasts the replacement"),
    ],
)
def test_only_an_alarm_that_is_new_after_a_repair_blocks(entry, before, after, severity):
    test_plan = plan(entry, 3)
    alarms = noted_alarms(run_check(AlarmsBefore(), test_plan, before) if before else ())
    assert [finding.severity for finding in run_check(NoNewAlarm(), test_plan, *after, alarms=alarms)] == [severity]


def test_the_alarm_of_a_stopped_member_is_read_from_its_database(tmp_path):
    (node,) = (test_plan := plan("restart: m1", 1)).nodes
    test_plan = replace(test_plan, nodes=(replace(node, paths=replace(node.paths, data_dir=str(tmp_path))),))
    assert noted_alarms(run_check(AlarmsBefore(), test_plan, SILENT)) == set()
    (tmp_path / "member/snap").mkdir(parents=True)
    (tmp_path / "member/snap/db").write_bytes(keyspace([(2, b"k", b"v")], alarm={b"\x08\x07\x10\x01": b""}))
    assert noted_alarms(run_check(AlarmsBefore(), test_plan, SILENT)) == {"NOSPACE"}


def test_every_repair_checks_for_alarms_before_and_after():
    for first, last in ((CheckRepair, VerifyRepair), (CheckRevert, VerifyRepair), (CheckUndelete, VerifyUndelete)):
        assert AlarmsBefore in map(type, first().checks)
        assert NoNewAlarm in map(type, last().checks)


@pytest.mark.parametrize(
    "alarms", [pytest.param([], id="no alarm"), pytest.param([{"memberID": 1, "alarm": 1}], id="an alarm")]
)
def test_a_restore_checks_for_alarms_again_at_the_end(alarms):
    answer = Result(0, json.dumps({"header": {"cluster_id": 1, "member_id": 1}, "alarms": alarms}))
    reported_findings = run_check(EtcdHealthy().final_check(), sessions.plan(), answer)
    assert [(finding.check, finding.severity) for finding in reported_findings] == [
        ("EtcdHealthy", Severity.BLOCKS) for _ in alarms
    ]
