"""The rendered alerts, judged by Prometheus' own promtool over days of made-up series: when each speaks, and when not.

promtool comes from PATH, or from Debian's package prometheus, unpacked below the project's cache directory.
"""

import subprocess
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.lab.programs import cache_dir, locked, on_path
from runbook.lab.toolchain import Apt
from tests.support.backup_plan import make_backup_plan, rules
from tests.support.drills import Drills
from tests.unit.drill.conftest import drills as drills

pytestmark = [pytest.mark.lab, pytest.mark.sampled]
H = 60  # in minutes, as every time and every step below
TIMER = '{cluster="prod-eu1", instance="ops1:9100"}'
CRONJOB = '{namespace="kube-system", cronjob="etcd-backup-prod-eu1", instance="ksm:8080"}'
SUCCESS = f"runbook_snapshot_last_success_timestamp_seconds{TIMER}"
VERIFIED = f"runbook_snapshot_verified_timestamp_seconds{TIMER}"
JOB_SUCCESS = f"kube_cronjob_status_last_successful_time{CRONJOB}"
JOB = '{namespace="kube-system", job_name="etcd-backup-prod-eu1-29000000", instance="ksm:8080"'


@pytest.fixture(scope="session")
def promtool() -> Path:
    if found := on_path("promtool"):
        return found
    home = cache_dir() / "promtool"
    with locked(cache_dir()), tempfile.TemporaryDirectory(dir=cache_dir(), prefix=".fetch-") as work:
        if not home.is_dir():
            (deb,) = Apt(Path(work, "apt"), None, "promtool").download(["prometheus"], alone=True)
            subprocess.run(["dpkg-deb", "-x", str(deb), f"{work}/tree"], check=True)
            Path(work, "tree/usr/bin").rename(home)
    return home / "promtool"


def series(*parts: tuple[int, int]) -> str:
    """A value for so many minutes, and then another."""
    return " ".join(f"{value}x{minutes - 1}" for value, minutes in parts)


@dataclass(frozen=True)
class Case:
    """Series by name; and at what minute which alerts speak, each with how it puts its value."""

    says: str
    given: dict[str, str]
    speaks: dict[int, dict[str, str]] = field(default_factory=dict)
    follows: bool = False


def a_day(**changed: str) -> dict[str, str]:
    """All series of a good day with log shipping. An empty text leaves one out."""
    saves = series(*((n * 6 * 3600, 6 * H) for n in range(4)))
    values = {f"snapshot_{name}_timestamp_seconds": saves for name in ("last_success", "verified", "restorable")}
    for name in ("suspect", "members_differ", "members_unusable", "members_unplanned", "prune_blocked"):
        values[f"snapshot_{name}"] = "0x1440"
    values |= {
        "snapshot_last_run_success": "1x1440",
        "snapshot_size_bytes": "9x1440",
        "snapshot_objects": "9000-1x1440",
    }
    values |= {"follow_plan_invalid": "0x1440", "follow_prune_blocked": "0x1440"}
    shipped = changed.get("follow_shipped_timestamp_seconds", "0+60x1440")
    values |= {"follow_shipped_timestamp_seconds": shipped, "follow_restorable_timestamp_seconds": shipped}
    return {f"runbook_{name}{TIMER}": text for name, text in (values | changed).items() if text}


ALL_DAY: dict[int, dict[str, str]] = {hour * H - 1: {} for hour in range(1, 25)}
STOPPED = {"EtcdLogShippingStopped": ""}
CASES = [
    Case("a good day", a_day(), ALL_DAY, follows=True),
    Case("a good day without log shipping", a_day(follow_shipped_timestamp_seconds=""), ALL_DAY),
    Case("a CronJob from a plan with follow", {JOB_SUCCESS: series((0, 6 * H))}, {5 * H: {}}, follows=True),
    Case(
        "the follower dies, and a snapshot is taken",
        a_day(follow_shipped_timestamp_seconds="0+60x60 3600x1380"),
        {70: {}, 80: STOPPED, 3 * H: STOPPED | {"EtcdRestoreWouldLoseWrites": "2h 0m 0s"}, 6 * H + 9: STOPPED},
        follows=True,
    ),
    Case("the follower never worked", a_day(follow_shipped_timestamp_seconds=""), {20: STOPPED}, follows=True),
    Case(
        "saves succeed, but ?latest fails",
        a_day(follow_shipped_timestamp_seconds="", snapshot_restorable_timestamp_seconds="0x1440"),
        {13 * H: {"EtcdRestoreWouldLoseWrites": "13h 0m 0s"}},
    ),
    Case(
        "the follower ships, but ?latest fails for an hour",
        a_day(follow_restorable_timestamp_seconds="0+60x369 0x59 25800+60x60"),
        {6 * H: {}, 6 * H + 20: {"EtcdRestoreWouldLoseWrites": "6h 20m 0s"}, 7 * H + 20: {}},
        follows=True,
    ),
    Case("a wide deletion", a_day(snapshot_objects="2062x60 62x60"), {59: {}, 62: {"EtcdSnapshotObjectsLost": "62"}}),
    Case("an invalid plan", a_day(follow_plan_invalid="1x60"), {5: {}, 20: {"EtcdBackupPlanInvalid": ""}}),
    Case("save cannot prune", a_day(snapshot_prune_blocked="1x300"), {H: {}, 3 * H: {"EtcdBackupPruningBlocked": ""}}),
    Case("follow cannot prune", a_day(follow_prune_blocked="1x300"), {3 * H: {"EtcdBackupPruningBlocked": ""}}),
    Case("a member reboots during one save", a_day(snapshot_members_unusable="1x360 0x1080"), ALL_DAY),
    Case("a dead member", a_day(snapshot_members_unusable="1x600"), {7 * H: {"EtcdBackupMembersMissing": "1"}}),
    Case("new members", a_day(snapshot_members_unplanned="2x600"), {7 * H: {"EtcdBackupMembersMissing": "2"}}),
    Case(
        "a timer that is punctual, and then is not",
        {SUCCESS: series((0, 6 * H), (6 * 3600, 20 * H)), VERIFIED: series((0, 6 * H), (6 * 3600, 20 * H))},
        {12 * H: {}, 18 * H + 1: {}, 18 * H + 10: {"EtcdSnapshotStale": "12h 10m 0s"}},
    ),
    Case(
        "stored, and not verified",
        {SUCCESS: series(*((n * 6 * 3600, 6 * H) for n in range(4))), VERIFIED: series((0, 24 * H))},
        {12 * H: {}, 13 * H: {"EtcdSnapshotStale": "13h 0m 0s"}},
    ),
    Case(
        "a run that failed, and the next one",
        {SUCCESS: series((0, 24 * H)), f"runbook_snapshot_last_run_success{TIMER}": series((1, 60), (0, 60), (1, 60))},
        {59: {}, 61: {"EtcdSnapshotFailed": ""}, 121: {}},
    ),
    Case(
        "a snapshot of an empty cluster, and a good one",
        {SUCCESS: series((0, 24 * H)), f"runbook_snapshot_suspect{TIMER}": series((0, 60), (1, 60), (0, 60))},
        {59: {}, 61: {"EtcdSnapshotSuspect": ""}, 121: {}},
    ),
    Case(
        "members that differ, and then agree",
        {SUCCESS: series((0, 24 * H)), f"runbook_snapshot_members_differ{TIMER}": series((0, 60), (1, 60), (0, 60))},
        {59: {}, 61: {"EtcdSnapshotMembersDiffer": ""}, 121: {}},
    ),
    Case(
        "half as large, for a day",
        {SUCCESS: series((0, 24 * H)), f"runbook_snapshot_size_bytes{TIMER}": series((2**30, 60), (2**29, 26 * H))},
        {59: {}, 61: {"EtcdSnapshotShrunk": "512Mi"}, 11 * H: {"EtcdSnapshotShrunk": "512Mi"}},
    ),
    Case(
        "a little smaller",
        {SUCCESS: series((0, 24 * H)), f"runbook_snapshot_size_bytes{TIMER}": series((2**30, 60), (2**29 + 1, 60))},
        {61: {}},
    ),
    Case(
        "a CronJob that is punctual, and then is not",
        {JOB_SUCCESS: series((0, 6 * H), (6 * 3600, 20 * H))},
        {12 * H: {}, 18 * H + 1: {}, 18 * H + 10: {"EtcdSnapshotJobStale": "12h 10m 0s"}},
    ),
    Case(
        "a job that gave up, and a later success",
        {
            JOB_SUCCESS: series((0, 180), (179 * 60, 60)),
            f"kube_job_status_start_time{JOB}}}": series((60 * 60, 240)),
            f'kube_job_failed{JOB}, condition="true"}}': series((0, 120), (1, 120)),
        },
        {119: {}, 121: {"EtcdSnapshotJobFailed": ""}, 181: {}},
    ),
    Case(
        "the first job of all gave up",
        {
            f"kube_job_status_start_time{JOB}}}": series((60 * 60, 240)),
            f'kube_job_failed{JOB}, condition="true"}}': series((1, 240)),
        },
        {60: {"EtcdSnapshotJobFailed": ""}},
    ),
    Case(
        "a job of another cluster gave up",
        {
            JOB_SUCCESS: series((0, 240)),
            f"kube_job_status_start_time{JOB}}}".replace("-eu1-", "-eu1-b-"): series((60, 240)),
            f'kube_job_failed{JOB}, condition="true"}}'.replace("-eu1-", "-eu1-b-"): series((1, 240)),
        },
        {60: {}},
    ),
    Case("nobody says anything", {}, {6 * H: {}, 7 * H: {"EtcdSnapshotUnknown": ""}}),
    Case(
        "another cluster's snapshots say nothing of this one's",
        {SUCCESS.replace("prod-eu1", "prod-eu2"): series((0, 24 * H))},
        {7 * H: {"EtcdSnapshotUnknown": ""}},
    ),
]


def filled(annotations: dict[str, str], value: str) -> dict[str, str]:
    """As Prometheus puts the value in."""
    for template in ("{{ $value | humanizeDuration }}", "{{ $value | humanize1024 }}", "{{ $value }}"):
        annotations = {key: text.replace(template, value) for key, text in annotations.items()}
    return annotations


@pytest.mark.parametrize("case", CASES, ids=lambda case: str(case.says))
def test_only_the_expected_alerts_fire_in_each_case(case: Case, promtool: Path, tmp_path: Path) -> None:
    """And every other one is silent then."""
    groups = rules(make_backup_plan(tmp_path, follow={}) if case.follows else make_backup_plan(tmp_path))["spec"][
        "groups"
    ]
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump({"groups": groups}))
    every = {rule["alert"]: rule for group in groups for rule in group["rules"]}
    wanted: list[dict[str, Any]] = []
    for minute, speaking in case.speaks.items():
        for name, rule in every.items():
            labels = rule["labels"]
            if rule["expr"].startswith("runbook_"):  # no aggregation drops the label
                labels = labels | {"instance": "ops1:9100"}
            told = {"exp_labels": labels, "exp_annotations": filled(rule["annotations"], speaking.get(name, ""))}
            expected = [told] if name in speaking else []
            wanted.append({"eval_time": f"{minute}m", "alertname": name, "exp_alerts": expected})
    given = [{"series": name, "values": values} for name, values in case.given.items()]
    test = {"interval": "1m", "input_series": given, "alert_rule_test": wanted}
    (tmp_path / "test.yaml").write_text(
        yaml.safe_dump({"rule_files": ["rules.yaml"], "evaluation_interval": "1m", "tests": [test]})
    )
    done = subprocess.run([promtool, "test", "rules", "test.yaml"], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def test_each_alert_fires_in_at_least_one_case(tmp_path: Path) -> None:
    every = {rule["alert"] for group in rules(make_backup_plan(tmp_path))["spec"]["groups"] for rule in group["rules"]}
    assert {name for case in CASES for speaking in case.speaks.values() for name in speaking} == every


def test_the_alerts_of_a_drill_fire_in_the_expected_cases(drills: Drills, promtool: Path) -> None:
    plan = drills.plan(targets={"rto": "60s", "rpo": "3h"}, schedule={"cron": "0 * * * *", "overdue": "2h"})
    rules = yaml.safe_load(drills.type("drill", "schedule", plan, "--only", "rules"))["spec"]
    timer, job = (
        'runbook_drill_%s{cluster="prod"}',
        'kube_cronjob_status_%s{namespace="runbook",cronjob="etcd-drill-prod"}',
    )
    good = {timer % "last_success_timestamp_seconds": 12000, timer % "last_run_success": 1, timer % "rpo_seconds": 9999}
    cases: list[tuple[dict[str, int], list[str]]] = [
        (good | {timer % "rto_seconds": 59}, []),
        (good | {timer % "rto_seconds": 61}, ["MissedRTO"]),
        (good | {timer % "rpo_seconds": 10801}, ["MissedRPO"]),
        (good | {timer % "last_run_success": 0}, ["Failed"]),
        (good | {timer % "last_success_timestamp_seconds": 60}, ["Overdue"]),
        ({}, ["Overdue"]),
        ({job % "last_successful_time": 11000, job % "last_schedule_time": 10800}, []),
        ({job % "last_successful_time": 7400, job % "last_schedule_time": 10800}, ["Failed"]),
    ]
    every = {rule["alert"] for group in rules["groups"] for rule in group["rules"]}
    assert {f"EtcdDrill{name}" for _, names in cases for name in names} == every
    firing = {"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "4h"}
    tests = [
        {
            "interval": "1m",
            "input_series": [{"series": name, "values": f"{value}x240"} for name, value in given.items()],
            "promql_expr_test": [
                {**firing, "exp_samples": [{"labels": f'{{alertname="EtcdDrill{n}"}}', "value": 1} for n in names]}
            ],
        }
        for given, names in cases
    ]
    (drills.home / "rules.yaml").write_text(yaml.safe_dump(rules))
    (drills.home / "test.yaml").write_text(yaml.safe_dump({"rule_files": ["rules.yaml"], "tests": tests}))
    subprocess.run([promtool, "test", "rules", "test.yaml"], cwd=drills.home, check=True)
