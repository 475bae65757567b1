"""A named backup that cannot be restored is a risk, even while the cluster is healthy."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.cause import ProblemSeverity
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate, UnreadSource
from runbook.triage.plan_writing.snapshot_argument import complete_snapshot
from runbook.triage.situation import Situation
from tests.support.healthy_facts import healthy_facts
from tests.support.local_copies import read_named_snapshot
from tests.support.snapshot_file import keyspace, snapshot

INTACT = snapshot(keyspace([(2, b"/registry/namespaces/shop", b"{}")]))
UNUSABLE = {"missing": None, "empty": b"", "truncated": INTACT[:5000], "wrong checksum": INTACT[:-32] + bytes(32)}


def analyze(named: SnapshotCandidate, unread: UnreadSource | None = None):
    facts = healthy_facts(3)
    return Situation.from_facts(replace(facts, etcd=replace(facts.etcd, snapshot=named, unread_source=unread))).analysis


def read(path: Path) -> SnapshotCandidate:
    return complete_snapshot(read_named_snapshot(path), (), for_triage=True)


@pytest.mark.parametrize("form", UNUSABLE)
def test_an_unusable_file_is_a_risk(tmp_path: Path, form: str) -> None:
    path = tmp_path / "etcd.db"
    if (content := UNUSABLE[form]) is not None:
        path.write_bytes(content)
    (problem,) = analyze(read(path)).problems
    assert (problem.id, problem.severity) == ("backup-failed", ProblemSeverity.RISK)
    assert "etcd.db" in problem.evidence


def test_an_intact_file_is_no_risk(tmp_path: Path) -> None:
    (path := tmp_path / "etcd.db").write_bytes(INTACT)
    assert not analyze(read(path)).problems


def test_damage_that_is_found_after_a_download_is_a_risk() -> None:
    url = "host://m1/var/backups/etcd.db"
    analysis = analyze(SnapshotCandidate(url), UnreadSource(url, f"{url} is cut short", is_damaged=True))
    assert [problem.id for problem in analysis.problems] == ["backup-failed"]


def test_a_file_in_a_store_that_does_not_answer_is_not_checked() -> None:
    url = "s3://backups/prod?name=etcd.db"
    analysis = analyze(SnapshotCandidate(url, unreadable=UnreadSource(url, "no answer")))
    assert not analysis.problems
    assert "backups" in [gap.id for gap in analysis.not_checked]
