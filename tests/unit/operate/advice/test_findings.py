"""Findings: a mark in every cell, each thing told once with all its hosts, and no mark for what nobody looked at."""

import json
from dataclasses import replace

from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.operate.advice import findings
from runbook.plan.finding import EARLIER_RUN_DATA, Finding, Rank, Severity
from runbook.plan.step import Result, RunInputs, Target
from runbook.restore.checks.preflight.data_directory import DataDirectory
from runbook.restore.checks.preflight.host_locks import Locks
from runbook.restore.checks.preflight.revision_bump import Bump
from tests.support.check_facts import survey_answers
from tests.support.check_lists import all_checks
from tests.support.fake.sessions import RUN_INPUTS, plan
from tests.support.golden import golden

HOSTILE = "\x1b[2J\x1b]0;owned\x07 [red]x[/red]\r\n| `rm` | \u202etxt"
FINDINGS = [
    Finding("Reach", "m1", Severity.OK, "root"),
    Finding("Reach", "m2", Severity.OK, "root"),
    Finding("Space", "m1", Severity.WARNS, "8% free", "make room"),
    Finding("Space", "m2", Severity.BLOCKS, f"full {HOSTILE}", "make room at once"),
    Finding("Space", "m2", Severity.OK, "the WAL disk has room"),
    Finding("Lock", "w1", Severity.LOCKED_BY_OTHER_RUN, "ops@laptop has it", "runbook runs"),
    Finding("Snapshot", "", Severity.OK, "whole"),
]


def test_the_table_has_a_mark_in_every_cell_and_tells_what_to_do() -> None:
    lines = findings.format_table(FINDINGS, ["m1", "m2"])
    rows = {row.split()[0]: row.split()[1:] for row in lines[:5]}
    assert rows["check"] == ["m1", "m2", "w1", "plan"]
    assert rows["Reach"] == ["✓", "✓"]
    assert rows["Space"] == ["!", "✗"]
    assert rows["Lock"] == ["✗"]
    assert rows["Snapshot"] == ["✓"]
    told = lines[5:]
    assert told[-4:-2] == ["✗ w1: ops@laptop has it", "    do: runbook runs"]
    assert any(one.startswith("✗ m2: full") for one in told)
    assert "    do: make room" in told
    golden(told[-1])
    assert all(one.isprintable() for one in lines)
    assert "the WAL disk has room" not in "\n".join(lines)


def test_known_checks_are_shown_by_their_titles() -> None:
    check = all_checks("preflight")[0]
    lines = findings.format_table([check.ok("m1", "fine")], ["m1"])
    assert lines[1].startswith(check.title())
    golden(lines[-1])


def test_the_snapshot_content_is_shown_even_if_its_check_passes() -> None:
    seen = Finding("SnapshotContent", "", Severity.OK, f"244 live keys {HOSTILE}")
    lines = findings.format_table([seen, Finding("DiskSpace", "m1", Severity.OK, "room")], ["m1"])
    assert [one for one in lines if "✓ 244 live keys" in one]
    assert all(one.isprintable() for one in lines)
    assert not [one for one in lines if "m1: room" in one]


def test_no_findings_at_all() -> None:
    golden(findings.format_table([], ["m1"])[-1])


def test_the_json_document_has_all_fields_of_each_finding() -> None:
    document = json.loads(json.dumps(findings.build_document(FINDINGS)))
    space = {"check": "Space", "reference": "space", "host": "m1", "severity": "warns"}
    assert document[2] == {**space, "saw": "8% free", "do": "make room", "rank": "unranked"}
    assert document[-1]["host"] is None


def test_the_same_on_several_hosts_is_told_once() -> None:
    same = [Finding("Swap", h, Severity.WARNS, "swap is on", f"ssh {h} swapoff -a") for h in ("m1", "m2", "m3")]
    other = Finding("Swap", "m4", Severity.WARNS, "swap is on, 4 GB", "ssh m4 swapoff -a")
    golden(*findings.format_groups(findings.group_problems([*same, other])))


def test_adopt_is_advised_for_only_one_of_the_locked_hosts() -> None:
    """``adopt`` asks the others itself."""
    lock = Result(0, '\nlock {"run": "r-1", "holder": "eve@laptop", "since": "2026-04-09T14:00:00Z"}')
    unread = Result(0, "\nlock ")
    answers = {"m1": (unread,), "m2": (lock,), "m3": (lock,)}
    told = findings.format_groups(findings.group_problems(Locks().judge(plan(3), RUN_INPUTS, answers)))
    assert any(line.endswith("rm /var/lib/etcd-runbook.lock") for line in told)
    assert [line for line in told if "runbook adopt --host root@10.0.1.11 --run r-1" in line]
    assert not any("10.0.1.12" in line for line in told)
    assert sum("m3" in line for line in told) == 1, "in the finding, not in the advice"


def test_hosts_that_are_silent_for_one_reason_share_a_line() -> None:
    silent = [Finding("Reachable", h, Severity.BLOCKS, "no answer", "") for h in ("m1", "m2")]
    assert findings.format_groups(findings.group_problems(silent)) == ["✗ m1, m2: no answer"]


def test_the_lock_of_another_run_hides_all_other_findings() -> None:
    assert findings.drop_follow_on_findings(FINDINGS) == [FINDINGS[5]]
    assert findings.drop_follow_on_findings(FINDINGS[:5]) == FINDINGS[:5]


def test_an_unusable_snapshot_hides_the_finding_that_its_revision_is_unknown() -> None:
    """Missing, a directory, or no snapshot: one error tells it. A copy that did not come over is none of these."""
    whole = Finding("SnapshotWhole", "", Severity.BLOCKS, "/s.db: No such file or directory", "name another")
    unread = next(iter(Bump().judge(plan(1), RUN_INPUTS, survey_answers(plan(1), {"m1": (Result(0),)}, STATUS))))
    assert unread.severity == "warns"
    low = Finding("Bump", "", Severity.BLOCKS, "1 + 2 = 3 is not above the current revision 4", "raise it")
    assert findings.drop_follow_on_findings([whole, unread, low]) == [whole, low]
    warned = replace(whole, severity=Severity.WARNS)
    assert findings.drop_follow_on_findings([warned, unread]) == [warned, unread]


# What could not be asked gets no green mark.


def silent(*hosts: str) -> list[Finding]:
    return [Finding("Reachable", host, Severity.BLOCKS, "no answer") for host in hosts]


def targets() -> list[Target]:
    return [Target(plan(3), RunInputs(), node) for node in plan(3).nodes]


def test_a_check_that_no_host_answered_does_not_say_that_all_is_well() -> None:
    well = [Finding("ControlPlaneNodes", "", Severity.OK, "none is missing")]
    snapshot = [Finding("SnapshotWhole", "", Severity.OK, "whole")]
    found = [*silent("m1", "m2", "m3"), *well, *snapshot]
    missed = findings.find_unasked_hosts(plan(3), targets(), found)
    assert missed["ControlPlaneNodes"] == ["m1", "m2", "m3"]
    assert "Reachable" not in missed
    assert "SnapshotWhole" not in missed, "it asks no host: the file is here"
    honest = findings.drop_unfounded_passes(found, targets(), missed)
    assert well[0] not in honest
    assert snapshot[0] in honest
    rows = {row[0]: row[1:] for row in findings.build_grid(honest, ["m1", "m2", "m3"], missed)}
    assert rows["ControlPlaneNodes"] == ["?", "?", "?", " "]
    assert rows["Reachable"] == ["✗", "✗", "✗", " "]
    assert any(line.startswith("? ") for line in findings.format_table(honest, ["m1", "m2", "m3"], missed))


def test_a_check_may_pass_if_at_least_one_host_answered() -> None:
    well = [Finding("ControlPlaneNodes", "", Severity.OK, "none is missing")]
    found = [*silent("m1", "m2"), *well]
    missed = findings.find_unasked_hosts(plan(3), targets(), found)
    honest = findings.drop_unfounded_passes(found, targets(), missed)
    assert well[0] in honest
    rows = {row[0]: row[1:] for row in findings.build_grid(honest, ["m1", "m2", "m3"], missed)}
    assert rows["ControlPlaneNodes"] == ["?", "?", " ", "✓"]


def test_no_host_is_listed_as_unasked_if_all_hosts_answered() -> None:
    assert findings.find_unasked_hosts(plan(3), targets(), []) == {}


def test_a_finding_holds_no_secret() -> None:
    """It is printed, journalled and copied to every host; a check's program may say anything."""
    found = Finding("Own", "", Severity.BLOCKS, "curl said: Authorization: Bearer abcdefghijkl, password=hunter2", "x")
    assert "hunter2" not in found.saw
    assert "abcdefghijkl" not in found.saw
    assert found.saw.startswith("curl said: ")


def test_a_doubt_about_the_bump_is_not_minor_if_a_host_has_data_of_an_earlier_run() -> None:
    doubt = Bump().warns("", "the revision may fall", "raise the bump", rank=Rank.MINOR)
    leftovers = DataDirectory().warns("m1", "data of earlier runs", "finish them", EARLIER_RUN_DATA, rank=Rank.MINOR)
    assert findings.drop_follow_on_findings([doubt]) == [doubt]
    ranked = findings.drop_follow_on_findings([doubt, leftovers])
    assert [finding.rank for finding in ranked] == [Rank.UNRANKED, Rank.MINOR]
    assert findings.drop_follow_on_findings(ranked) == ranked
