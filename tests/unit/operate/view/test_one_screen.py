"""The whole prompt of a restore from `?latest`, from the real checks of simulated hosts, in a terminal of 80 by 24."""

import os
import re
import shutil
import time
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base.layout import Screen
from runbook.control_plane.facts.collectors.disks import READ_DISKS_SCRIPT
from runbook.engine.runs.entries import CheckResult
from runbook.operate.advice import findings as finding_text
from runbook.operate.planning.digest import with_digest
from runbook.operate.planning.preflight import PreflightResult
from runbook.operate.registry import RESTORE
from runbook.operate.view.preview import checked
from runbook.operate.view.preview.custom_steps import format_announcement
from runbook.operate.view.progress.sentences import describe_findings
from runbook.plan.custom_step import BEFORE_CONTROLLERS, CustomStep
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.plan import Plan, Recovery, StoreLocation
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.services import COMPONENTS
from runbook.plan.step import RunInputs
from runbook.plan.webhook import SecretFrom, Webhook
from runbook.restore.checks.preflight.newer_disk import CopySearch
from runbook.restore.checks.preflight.newest_data import LAST_WRITE_SCRIPT
from runbook.restore.checks.preflight.rollback_requirements import FAULT_SCRIPT
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.members.recovery.note_texts import MAX_EXAMPLES, describe_by_kind
from tests.support.golden import golden
from tests.support.healthy_cluster import NAMES, PLAN, RUN_INPUTS, certificate, change_answer, findings, fixed_answer
from tests.support.question_cases import CASES
from tests.support.questions import render_question, render_resume_question
from tests.support.running_clusters import find_on_disks

SCREEN = Screen(80, 24)
DAY = 86_400
STORE = "file:///home/oncall/store"
PAUSE = "the database team agrees"
STEPS = (
    CustomStep("list the volumes", BEFORE_CONTROLLERS, run="true"),
    CustomStep(PAUSE, BEFORE_CONTROLLERS, pause="ask them"),
)
LOGGED_KEYS = [
    *(f"/registry/minions/{name}".encode() for name in (*NAMES, "w1")),
    *(f"/registry/pods/kube-system/{component}-{name}".encode() for component in COMPONENTS for name in NAMES),
    *(f"/registry/configmaps/default/invoice-{number}".encode() for number in range(1, 18)),
]
OLD_ETCD = change_answer(
    lambda _: True, lambda _, result: replace(result, out=result.out.replace("3.5.24", "3.5.16")), on=""
)
DEAD = (
    CASES["dead"],
    change_answer(
        lambda words: bool({"endpoint", "member", "get"} & set(words)) and "--help" not in words,
        fixed_answer(code=1, err="connection refused"),
        on="",
    ),
    change_answer(FAULT_SCRIPT, fixed_answer("the write-ahead log is damaged\n"), on=""),
)


def build_plan_from_latest(end: float) -> Plan:
    """A team's plan, after its snapshot was built from a shipped log that ends then."""
    report = RecoveryReport(revision=51, complete=False)
    saw = (
        f"applies the shipped log to prod-20270104t045114z-49c1.db.zst.age; the log has the writes up to {rfc3339(end)}"
    )
    report.add_note("followed", saw, end=rfc3339(end))
    report.add_note("moment", "restores revision 51: the end of the log", revision=51)
    report.add_note("kept", f"changed in the log: {describe_by_kind(LOGGED_KEYS, MAX_EXAMPLES)}")
    recovery = Recovery(base=f"{STORE}?latest=verified", from_store=True)
    source = replace(
        PLAN.snapshot, source=f"{STORE}?latest", recovery=recovery, recovery_report=report, bundled_ca=certificate()
    )
    return replace(
        PLAN, snapshot=source, steps=STEPS, notify=(Webhook(SecretFrom("NO_SUCH_WEBHOOK")),), file=Path("restore.yaml")
    )


def render_prompt(plan: Plan, inputs: RunInputs, found: list[Finding], skip: tuple[str, ...] = ()) -> list[str]:
    """Return the lines from the typed command to the cursor."""
    text = format_announcement(plan, (), skip, SCREEN) + render_question(plan, inputs, found, screen=SCREEN)
    return ["$ runbook run restore.yaml", *text.splitlines(), "", "Type prod to continue:"]


def assert_only_commands_are_too_wide(lines: list[str]) -> None:
    too_wide = [line for line in lines if len(line) > SCREEN.columns]
    assert all(line.startswith("  runbook ") for line in too_wide), "only the terminal may break a command"


def mask_age(lines: list[str]) -> str:
    return re.sub(r"(?m)^(Age +).*\(", r"\1AGE (", "\n".join(lines))


def wrap_like_a_terminal(lines: list[str]) -> list[str]:
    return [line[at : at + SCREEN.columns] for line in lines for at in range(0, len(line) or 1, SCREEN.columns)]


def flatten(lines: list[str]) -> str:
    return " ".join(" ".join(lines).split())


def index_warnings(found: list[Finding]) -> dict[str, Finding]:
    return {finding.reference: finding for finding in found if finding.severity is Severity.WARNS}


@pytest.mark.slow
def test_a_dead_cluster_takes_thirty_lines_and_the_other_views_keep_the_rest(monkeypatch) -> None:
    find_on_disks(monkeypatch, lambda *_: CopySearch())
    plan = build_plan_from_latest(time.time() - 95)
    found = findings(OLD_ETCD, *DEAD, plan=plan)
    warnings = index_warnings(found)
    assert not finding_text.blocking_groups(found)
    prompt = render_prompt(plan, RUN_INPUTS, found)
    assert_only_commands_are_too_wide(prompt)
    golden(mask_age(prompt))
    lines = wrap_like_a_terminal(prompt)
    assert len(lines) <= 30
    assert warnings["way-back"].saw in flatten(lines[-SCREEN.lines :])
    assert "invoice-1" in flatten(lines)
    assert "nodes/m1" not in flatten(lines)

    minor = [finding for finding in warnings.values() if finding.rank is Rank.MINOR]
    assert {finding.reference for finding in minor} == {"etcd-version", "bump", "webhook-url-missing"}
    assert not any(finding.saw in flatten(lines) for finding in minor)
    result = PreflightResult(plan, RUN_INPUTS, found)
    dry_run = flatten(checked.render(with_digest(plan, RUN_INPUTS, RESTORE), result).splitlines())
    log = flatten(describe_findings(found, brief=False))
    for text in (dry_run, log):
        assert all(text.index(finding.saw) < text.index(warnings["way-back"].saw) for finding in minor)
    assert all(name in dry_run for name in ("prod-20270104t045114z-49c1", "invoice-1"))
    assert len(result.document()["findings"]) == len(found)


@pytest.mark.slow
def test_after_log_shipping_has_stopped_the_newer_data_is_nearest_to_the_question() -> None:
    end = int(time.time()) - 642
    plan = build_plan_from_latest(end)
    inputs = replace(RUN_INPUTS, ignored_checks=("disks-work", "disk-space"))
    unreadable_disks = change_answer(
        READ_DISKS_SCRIPT, fixed_answer("202 4096 1572864 76831 3085148 3085020 rw / disk-m2\n")
    )
    later_writes = change_answer(LAST_WRITE_SCRIPT, fixed_answer(f"{end + 631}\n"), on="")
    found = findings(OLD_ETCD, CASES["accident"], unreadable_disks, later_writes, plan=plan, inputs=inputs)
    warnings = index_warnings(found)
    assert not finding_text.blocking_groups(found)
    prompt = render_prompt(plan, inputs, found, skip=(PAUSE,))
    assert_only_commands_are_too_wide(prompt)
    golden(mask_age(prompt))
    lines = wrap_like_a_terminal(prompt)
    assert len(lines) <= 55
    last_screen = flatten(lines[-SCREEN.lines :])
    newer = warnings["followed-log-end"]
    assert last_screen.rpartition("! ")[2].startswith(f"{newer.saw} do: {newer.do}")
    assert warnings["restore-needed"].saw in last_screen
    places = [
        flatten(lines).index(warnings[reference].saw[:40])
        for reference in ("disks-work", "disk-space", "restore-needed")
    ]
    assert max(places) == places[-1]
    rows = last_screen.partition("Newer data")[2].partition("Restore this cluster?")[0]
    assert "m1, m2, m3" in rows.partition("Rollback")[0]
    assert "m2" in rows.partition("Rollback")[2]


@pytest.mark.slow
def test_the_gravest_warning_stands_below_a_long_table_whatever_its_rank() -> None:
    plan = build_plan_from_latest(time.time() - 95)
    loss = [finding for finding in findings(CASES["accident"], plan=plan) if finding.check == "WhatIsLost"]
    nodes = [
        replace(PLAN.nodes[0], name=f"m{number}", host=f"control-plane-{number}.prod.eu-central-1.example.com")
        for number in range(5)
    ]
    source = f"s3://{'backups/' * 12}?latest"
    plan = replace(plan, nodes=tuple(nodes), snapshot=replace(plan.snapshot, source=source))
    for rank in list(Rank)[1:]:
        warning = Finding("Any", "m2", Severity.WARNS, "<grave> " + "word " * 25, "word " * 25, rank=rank)
        lines = [*render_question(plan, RUN_INPUTS, [warning, *loss], screen=SCREEN).splitlines(), "", "Type prod:"]
        assert "<grave>" in flatten(lines[-SCREEN.lines :]), rank


def test_warnings_stand_by_rank_and_only_minor_ones_are_left_out() -> None:
    found = [Finding("Any", "", Severity.WARNS, f"<{rank}>", rank=rank) for rank in reversed(Rank)]
    shown = re.findall(r"<(.*)>", render_question(PLAN, RUN_INPUTS, found, screen=SCREEN))
    assert shown == [rank for rank in Rank if rank is not Rank.MINOR]
    assert re.findall(r"<(.*)>", render_resume_question(PLAN, RUN_INPUTS, found)) == list(Rank)
    blocking = [replace(finding, severity=Severity.BLOCKS) for finding in found]
    refusal = finding_text.format_refusal("checks failed", finding_text.blocking_groups(blocking))
    assert re.findall(r"<(.*)>", refusal) == list(Rank)


def test_a_gap_is_not_said_again_unless_its_check_is_ignored_or_about_data() -> None:
    found = [
        Finding(str(rank), "m2", Severity.WARNS, f"<{rank}>", rank=rank, ignored=rank is Rank.IGNORED, gap="the disks")
        for rank in (Rank.UNRANKED, Rank.IGNORED, Rank.ROLLBACK, Rank.DATA)
    ]
    assert re.findall(r"<(.*)>", render_question(PLAN, RUN_INPUTS, found, screen=SCREEN)) == ["ignored", "data"]
    assert re.findall(r"<(.*)>", render_question(PLAN, RUN_INPUTS, found[::2], screen=SCREEN)) == ["rollback"]


def test_no_check_makes_all_its_warnings_minor() -> None:
    assert [check.id() for check in RESTORE.first_checks if check.rank is Rank.MINOR] == []


@pytest.mark.parametrize(
    ("stored", "rank"),
    [
        pytest.param("data", Rank.DATA, id="a known rank"),
        pytest.param("", Rank.UNRANKED, id="no rank"),
        pytest.param("of-a-later-release", Rank.UNRANKED, id="a rank of a later release"),
    ],
)
def test_a_journalled_warning_keeps_a_known_rank(stored: str, rank: Rank) -> None:
    assert CheckResult({}, severity="warns", rank=stored).finding.rank is rank


@pytest.mark.slow
@pytest.mark.parametrize(
    ("age", "until", "warns"),
    [
        pytest.param(2 * DAY - 600, "", False, id="just under two days"),
        pytest.param(2 * DAY + 600, "", True, id="just over two days"),
        pytest.param(40 * DAY, "51", False, id="a chosen revision is never old"),
    ],
)
def test_the_end_of_a_log_is_old_after_two_days(age: int, until: str, warns: bool) -> None:
    plan = build_plan_from_latest(time.time() - age)
    plan = replace(plan, snapshot=replace(plan.snapshot, recovery=replace(plan.snapshot.recovery, until=until)))
    found = findings(plan=plan)
    assert not finding_text.blocking_groups(found)
    ranks = [finding.rank for reference, finding in index_warnings(found).items() if reference == "source-old"]
    assert ranks == ([Rank.DATA] if warns else [])
    assert ("source-old" in render_question(plan, RUN_INPUTS, found, screen=SCREEN)) is warns


@pytest.mark.slow
@pytest.mark.parametrize(
    ("choice", "warns"),
    [
        pytest.param("?latest=verified", True, id="the latest snapshot"),
        pytest.param("?at=2030-01-01T00:00:00Z", True, id="selected by time"),
        pytest.param("/etcd.db.zst", False, id="named by the plan"),
    ],
)
def test_only_a_selected_snapshot_is_called_old(tmp_path: Path, choice: str, warns: bool) -> None:
    path = Path(shutil.copy(PLAN.snapshot.path, tmp_path))
    os.utime(path, (0, time.time() - 40 * DAY))
    name = "prod-20260101t000000z-0a1b.db.zst"
    source = replace(PLAN.snapshot, source=STORE + choice, store=StoreLocation(STORE), path=path, name=name)
    assert ("source-old" in index_warnings(findings(plan=replace(PLAN, snapshot=source)))) is warns
