"""Triage's decision on made-up facts. tests/lab/faults/triage has real clusters."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.cli.triage import triage
from runbook.members.recovery.disks import CopiedDisk
from runbook.members.recovery.history import LogEvent
from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import MemberDataState, NamespaceDeletion
from runbook.survey.facts.snapshot import SnapshotCandidate
from runbook.triage.decision import RESTORES
from runbook.triage.deletions import find_deletions
from runbook.triage.member_data import judge_disks
from runbook.triage.report import TriageReport
from runbook.triage.way import LostWrites
from runbook.triage.ways.investigate import list_investigation_steps
from tests.support.golden import golden
from tests.unit.triage.sketches import (
    ASIDE,
    DELETED,
    NEEDED,
    STATES,
    UNTIL,
    cluster,
    decide,
    problem_ids,
    report,
    situation,
    warnings,
)


@pytest.mark.parametrize(
    ("states", "facts", "ways"),
    [
        ("up up up", {"snapshot": SnapshotCandidate("file:///s")}, "nothing snapshot"),
        ("up no-ssh no-ssh", {}, "nothing"),
        ("up up no-api", {}, "restart"),
        ("up up silent", {}, "restart replace-member"),
        ("waits waits waits", {}, "investigate survivor"),
        ("waits silent silent", {}, "restart survivor"),
        ("empty silent silent", {}, "restart snapshot"),
        ("wiped wiped silent", {"snapshot": SnapshotCandidate("file:///s")}, "restart snapshot"),
        ("wiped wiped wiped stopped silent", {}, "restart survivor"),
        ("wiped wiped wiped stopped silent", {"complete": True}, "survivor"),
        ("wiped stopped waits", {}, "restart survivor"),
        ("up up up wiped stopped", {}, "restart replace-member"),
        ("expired up wiped", {}, "renew-certificates replace-member"),
        ("no-api up up", {"alarms": ("NOSPACE",)}, "clear-alarm"),
        ("waits stopped stopped", {"alarms": ("NOSPACE",)}, "restart survivor"),
        ("no-api no-api corrupt", {"alarms": ("CORRUPT",)}, "replace-member"),
        ("up up stopped corrupt", {"voters": 3}, "restart"),
        ("corrupt corrupt corrupt", {"alarms": ("CORRUPT",)}, "snapshot"),
        ("empty up up", {}, "replace-member fence"),
        ("fenced-empty up up", {}, "replace-member"),
        ("fenced up up", {}, "replace-member"),
        ("fenced-empty fenced-empty waits", {}, "survivor"),
        ("fenced", {}, "investigate survivor"),
        ("up wiped up", {"voters": 2}, "replace-member"),
        ("up up up wiped wiped", {}, "replace-member"),
        ("waits wiped", {}, "survivor"),
        ("removed stopped", {"voters": 1, "voters_at_start": 1}, "restart survivor"),
        ("removed stopped", {"voters": 1, "voters_at_start": 2}, "survivor"),
        ("being-removed stopped", {"voters": 1, "voters_at_start": 2}, "restart survivor"),
        ("removed waits", {"voters": 1, "voters_at_start": 2}, "survivor"),
        ("stopped", {"voters_at_start": 2}, "survivor"),
        ("removed up", {"voters": 1, "voters_at_start": 2}, "replace-member"),
        ("removed stopped stopped", {"voters": 2, "voters_at_start": 3}, "restart survivor"),
        ("removed stopped stopped stopped", {"voters": 3, "voters_at_start": 4}, "restart survivor"),
        ("removed stopped stopped wiped", {"voters": 3, "voters_at_start": 4}, "survivor"),
        ("removed stopped stopped silent", {"voters": 3, "voters_at_start": 4}, "restart survivor"),
        ("empty wiped stopped", {"snapshot": SnapshotCandidate("file:///s")}, "survivor snapshot fence"),
        ("up up up", {"deletions": DELETED}, "nothing undelete point-in-time"),
        (
            "up",
            {"deletions": DELETED, "snapshot": SnapshotCandidate("file:///s")},
            "nothing undelete point-in-time snapshot",
        ),
        ("up up wiped", {"deletions": DELETED}, "replace-member undelete point-in-time"),
        ("up up slow-api", {"deletions": DELETED}, "investigate undelete point-in-time"),
        ("up", {"deletions": DELETED, "alarms": ("NOSPACE",)}, "clear-alarm point-in-time"),
        ("expired", {"deletions": DELETED}, "renew-certificates undelete point-in-time"),
        ("stopped", {"deletions": DELETED}, "restart survivor point-in-time"),
        ("waits wiped wiped", {"deletions": DELETED}, "survivor point-in-time"),
        ("wiped", {"deletions": DELETED, "snapshot": SnapshotCandidate("file:///s")}, "snapshot point-in-time"),
        ("wiped", {"deletions": DELETED, "other_source": replace(ASIDE, has_log=True)}, "survivor point-in-time"),
        ("up up up", {"deletions": NEEDED}, "undelete point-in-time"),
        ("up up up", {"deletions": (replace(NEEDED[0], in_wide_range=True),)}, "point-in-time"),
        ("up up slow-api", {"deletions": NEEDED}, "investigate undelete point-in-time"),
        ("waits wiped wiped", {"deletions": NEEDED}, "point-in-time survivor"),
        ("waits wiped wiped", {"deletions": NEEDED, "compacted": 600}, "survivor point-in-time"),
        ("up up bad-disk", {}, "investigate"),
        ("up up up wiped bad-disk", {}, "investigate"),
        ("up up up bad-disk wiped", {}, "investigate"),
        ("up up unverified", {}, "nothing"),
        ("up up slow-api", {}, "investigate"),
        ("up up waits", {}, "investigate replace-member"),
        ("killed", {}, "restart survivor"),
        ("was-full", {}, "restart survivor"),
        ("crashes", {}, "investigate survivor"),
        ("up up crashes", {}, "investigate replace-member"),
        ("up up bad-flag", {}, "investigate"),
        ("stopped crashes crashes", {}, "investigate survivor"),
        ("stopped stopped crashes", {}, "restart investigate survivor"),
        ("moved", {}, "investigate"),
        ("up up moved", {}, "investigate"),
        ("moved wiped wiped", {}, "investigate"),
        ("hash-1 hash-1 diverged", {}, "replace-member"),
        ("refused hash-1 diverged", {}, "replace-member"),
        ("refused hash-1 hash-2", {}, "investigate"),
        ("wiped hash-1 hash-2", {}, "investigate"),
        ("silent hash-1 hash-2", {}, "investigate restart"),
        ("reset up up", {}, "replace-member"),
        ("waits unstarted", {}, "survivor"),
        ("up up up unstarted", {}, "replace-member"),
        ("stopped wiped wiped waiting-learner", {"voters": 3}, "survivor"),
        ("up up wiped wiped-learner", {"voters": 3}, "replace-member"),
        ("up learner", {"voters": 1}, "replace-member"),
        ("forced up up", {}, "restart"),
        ("future up up", {}, "investigate"),
        ("past up up", {}, "investigate"),
        ("kubelet-loops", {}, "investigate"),
        ("kubelet-expired up up", {}, "renew-certificates restart"),
        ("empty", {"other_source": ASIDE}, "survivor fence"),
        (
            "empty",
            {"other_source": ASIDE, "snapshot": SnapshotCandidate("file:///s", revision=600)},
            "survivor snapshot fence",
        ),
        (
            "empty",
            {"other_source": ASIDE, "snapshot": SnapshotCandidate("file:///s", revision=800)},
            "snapshot survivor fence",
        ),
        (
            "up",
            {"unconfigured": True, "snapshot": SnapshotCandidate("file:///s", revision=5000)},
            "investigate snapshot",
        ),
        ("empty wiped wiped", {}, "snapshot"),
        ("empty", {}, "snapshot"),
    ],
)
def test_recovery_options_are_offered_in_the_expected_order(states: str, facts: dict[str, Any], ways: str) -> None:
    assert [way.id for way in decide(cluster(states, **facts)) if way.open] == ways.split()


@pytest.mark.parametrize(
    ("taken", "compacted", "kind", "source"),
    [
        (400, 0, Cure.POINT, f"s3://b/?latest&{UNTIL}"),
        (500, 499, Cure.POINT, f"member://freshest?{UNTIL}"),
        (100, 499, Cure.POINT, f"member://freshest?{UNTIL}"),
        (500, 500, Cure.POINT, ""),
        (None, 500, Cure.POINT, f"s3://b/?latest&{UNTIL}"),
        (100, 500, Cure.SNAPSHOT, "s3://b/?latest"),
    ],
)
def test_the_source_that_undoes_a_deletion_depends_on_the_snapshot_and_the_compaction(
    taken: int | None, compacted: int, kind: Cure, source: str
) -> None:
    snapshot = SnapshotCandidate("s3://b/?latest", revision=taken)
    way = restore(cluster("up", deletions=DELETED, snapshot=snapshot, compacted=compacted, logged=300))
    assert (way.id, way.source) == (kind, source)


def test_a_deletion_counts_from_its_start_and_only_if_it_is_recent() -> None:
    log = ["delete namespaces/old", "terminate namespaces/a", "delete pods/a/p", "delete namespaces/a", "put pods/b/p"]
    changes = (
        LogEvent(n, True, n * 100, verb, f"/registry/{key}".encode(), b"", 0)
        for n, (verb, key) in enumerate(map(str.split, log), 1)
    )
    assert find_deletions(changes, 150) == (1, (NamespaceDeletion("a", 2, "1970-01-01T00:03:20Z", 1),))


def restore(cluster_facts):
    return next(way for way in decide(cluster_facts) if way.id in RESTORES)


def events(*lines: str) -> list[LogEvent]:
    """Each line is ``SECONDS VERB KEY``."""
    return [
        LogEvent(n, True, int(at), verb, f"/registry/{key}".encode(), b"", 0)
        for n, (at, verb, key) in enumerate(map(str.split, lines), 1)
    ]


@pytest.mark.parametrize(
    ("log", "target"),
    [
        (["100 delete namespaces/ci", "110 put pods/x/p", "130 delete namespaces/a", "131 delete namespaces/b"], "a"),
        (["100 delete namespaces/a", "110 put pods/x/p", "112 delete namespaces/b", "124 delete namespaces/c"], "a"),
        (["100 delete namespaces/a", "150 delete namespaces/b"], "a"),
        (["100 delete namespaces/ci", "900 delete namespaces/b"], "b"),
        (["0 delete namespaces/ci", "0 put pods/x/p", "0 delete namespaces/a", "0 delete namespaces/b"], "a"),
    ],
)
def test_the_restore_goes_back_before_the_first_of_a_burst(log: list[str], target: str) -> None:
    cluster_facts = cluster("up", deletions=find_deletions(events(*log), 0)[1])
    assert restore(cluster_facts).source == f"member://freshest?until=before-delete:namespace/{target}"
    assert ("more-deletions" in dict(warnings(cluster_facts))) == ("ci" in log[0])


def test_a_partly_compacted_burst_of_deletions_is_undone_as_far_as_possible() -> None:
    found = find_deletions(events("1 put pods/x/p", "9 delete namespaces/a", "9 delete namespaces/b"), 0)[1]
    assert restore(cluster("up", deletions=found, compacted=2)).source.endswith("namespace/b")


def test_kubeadms_config_map_counts_with_those_that_went_just_before_it() -> None:
    maps = "configmaps/kube-system"
    log = events(f"10 delete {maps}/old", f"90 delete {maps}/coredns", f"91 delete {maps}/kubeadm-config")
    assert [deletion.target for deletion in find_deletions(log, 0)[1]] == [f"/registry/{maps}/coredns"]
    assert not find_deletions(log[:2], 0)[1]
    assert not find_deletions([*log, *events(f"99 create {maps}/kubeadm-config")], 0)[1]
    whole = LogEvent(5, True, 9, "delete-range", b"/registry/configmaps/", b"/registry/configmaps0", 0)
    assert [deletion.target for deletion in find_deletions([whole], 0)[1]] == [f"/registry/{maps}/kubeadm-config"]
    assert [find_deletions(one, 0)[1][0].in_wide_range for one in (log, [*log[:2], whole])] == [False, True]


def test_a_failed_read_condemns_no_member_that_serves(tmp_path: Path) -> None:
    unread = CopiedDisk(tmp_path, "m1")
    assert decide(judge_disks(cluster("up", survivor=""), [unread], {}, 0))[0].id is Cure.NOTHING
    waiting = cluster("waits", survivor="", snapshot=SnapshotCandidate("file:///s"))
    assert decide(judge_disks(waiting, [unread], {}, 0))[0].id is Cure.SNAPSHOT
    unread.close()


@pytest.mark.parametrize("word", ["--since=x", "-o/dev/null/a"])
def test_invalid_options_are_usage_errors(word: str) -> None:
    assert CliRunner().invoke(triage, ["--host=cp1.invalid", word]).exit_code == 2


def test_the_explained_report_has_the_recorded_wording() -> None:
    clusters = (
        cluster("empty up no-api"),
        cluster("expired up silent", alarms=("NOSPACE",), deletions=DELETED),
        cluster("refused hash-1 diverged", compared=900),
        cluster("forced up crashes"),
    )
    golden("\n\n".join(report(cluster_facts).text(Screen(80, 24), explain=True) for cluster_facts in clusters))


@pytest.mark.parametrize("data", [MemberDataState.EMPTY, MemberDataState.FOREIGN])
def test_a_member_with_a_cluster_of_its_own_is_not_shown_like_one_that_lacks_quorum(data: MemberDataState) -> None:
    cluster_facts = cluster("empty waits waits")
    cluster_facts = replace(
        cluster_facts, members=(replace(cluster_facts.members[0], data=data), *cluster_facts.members[1:])
    )
    own, waiting = (
        re.split(" {2,}", row)[2]
        for row in TriageReport(situation(cluster_facts), tuple(decide(cluster_facts)), ()).text().splitlines()[1:3]
    )
    assert own != waiting
    golden(own, waiting)


@pytest.mark.parametrize("commands", [("a",), ("a", "b"), ("", "", "a", "b")])
def test_the_last_screen_has_all_steps(commands: tuple[str, ...]) -> None:
    cluster_facts = cluster("up up no-api")
    way = replace(
        decide(cluster_facts)[0], steps=tuple(NextStep(command, "" if command else "look") for command in commands)
    )
    golden(TriageReport(situation(cluster_facts), (way,), ()).text().rpartition("Verdict")[2])


@pytest.mark.parametrize(
    ("states", "facts", "losses"),
    [
        ("up up wiped", {}, []),
        ("empty up up", {}, [LostWrites("empty-cluster", ("m1",))]),
        ("waits wiped wiped", {"deletions": NEEDED}, [LostWrites("after-revision", revision=499)]),
        ("wiped", {"other_source": ASIDE}, [LostWrites("after-revision", revision=700)]),
        (
            "empty",
            {"snapshot": SnapshotCandidate("file:///s", revision=5)},
            [LostWrites("after-revision", (), 5), LostWrites("empty-cluster", ("m1",))],
        ),
    ],
)
def test_the_recommended_option_lists_its_lost_writes_as_data(
    states: str, facts: dict[str, Any], losses: list[LostWrites]
) -> None:
    assert list(decide(cluster(states, **facts))[0].losses) == losses


def test_a_voter_that_never_started_takes_no_write_with_it() -> None:
    golden(*(decide(cluster(states))[0].loses for states in ("waits unstarted", "waits wiped unstarted")))


@pytest.mark.parametrize(
    ("states", "warns"), [("up", False), ("up up", True), ("up up up", False), ("stopped stopped", False)]
)
def test_two_voters_get_a_warning(states: str, warns: bool) -> None:
    assert ("two-voters" in problem_ids(cluster(states))) == warns


@pytest.mark.parametrize("states", ["keyless stopped", "keyless up up"])
def test_no_member_is_restored_or_replaced_on_a_host_without_its_key(states: str) -> None:
    assert decide(cluster(states))[0].id is Cure.INVESTIGATE


@pytest.mark.parametrize("states", ["keyless stopped", "keyless up up"])
def test_a_lost_key_of_kubeadm_is_made_anew_first(states: str) -> None:
    first, *others = (cluster_facts := cluster(states)).members
    first = replace(first, lost_files=("/etc/kubernetes/pki/etcd/peer.key",))
    assert decide(replace(cluster_facts, members=(first, *others)))[0].id is Cure.RENEW
    wrong = replace(cluster_facts, members=(replace(first, data=MemberDataState.FOREIGN), *others))
    assert Cure.RENEW not in [way.id for way in decide(wrong) if way.open]


@pytest.mark.parametrize("snapshot", [SnapshotCandidate(), SnapshotCandidate("file:///s", revision=400)])
def test_a_routine_deletion_changes_no_recommendation(snapshot: SnapshotCandidate) -> None:
    for states in STATES:
        for others in ("up up", "wiped stopped", "wiped wiped"):
            cluster_facts = cluster(f"{states} {others}", snapshot=snapshot)
            without, found = decide(cluster_facts)[0], decide(replace(cluster_facts, deletions=DELETED))[0]
            assert (found.id, found.why, found.source) == (without.id, without.why, without.source), states


def test_a_namespace_that_exists_again_is_no_deletion() -> None:
    log = events("1 terminate namespaces/a", "2 delete namespaces/a", "3 create namespaces/a", "4 delete namespaces/a")
    assert [[deletion.revision for deletion in find_deletions(log[:end], 0)[1]] for end in (2, 3, 4)] == [[1], [], [4]]


def test_a_later_routine_deletion_does_not_hide_that_of_a_needed_object() -> None:
    cluster_facts = cluster("up", deletions=(*NEEDED, NamespaceDeletion("ci", 800, "", 0)))
    assert restore(cluster_facts).source.endswith("kubeadm-config")


def test_the_verdict_names_a_deletion_and_its_undo() -> None:
    cluster_facts, undo = cluster("up", deletions=DELETED), "runbook run plans/undelete.yaml"
    nothing, undelete = decide(cluster_facts)[:2]
    text = TriageReport(situation(cluster_facts), (nothing, replace(undelete, steps=(NextStep(undo),))), ()).text()
    verdict = text[text.index("Verdict: do nothing") :]
    assert ("payments" in verdict, undo in verdict) == (True, True)


@pytest.mark.parametrize("taken", [None, 600, 800])
@pytest.mark.parametrize("deleted", [(), NEEDED])
def test_older_data_is_not_recommended_beside_a_disk_without_a_verdict(taken, deleted):
    snapshot = SnapshotCandidate("file:///s", revision=taken) if taken else SnapshotCandidate()
    cluster_facts = cluster("wiped wiped wiped", other_source=ASIDE, snapshot=snapshot, deletions=deleted)
    *lost, last = cluster_facts.members
    damaged = replace(cluster_facts, members=(*lost, replace(last, data=MemberDataState.DAMAGED)))
    unjudged = replace(cluster_facts, members=(*lost, replace(last, data=MemberDataState.UNKNOWN, unverified=True)))
    first, second, *_ = decide(unjudged)
    assert (first.id, second.id, second.open) == (Cure.INVESTIGATE, decide(damaged)[0].id, True)
    assert "m3" in first.why
    assert "m3" in str(list(list_investigation_steps(situation(unjudged))))
