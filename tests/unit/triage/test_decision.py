"""Triage's decision on made-up facts. tests/lab/faults/triage has real clusters."""

import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.deletions import describe_deletions, find_deletions
from runbook.control_plane.facts.copies.member_data import judge_disks
from runbook.control_plane.facts.records.etcd import MemberDataState, NamespaceDeletion
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.members.recovery.history import LogEvent
from runbook.triage.decision import RESTORES
from runbook.triage.report import TriageReport
from runbook.triage.way import LostWrites
from runbook.triage.ways.investigate import list_investigation_steps
from tests.support.driver.in_process import invoke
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
        pytest.param(
            "up up up", {"snapshot": SnapshotCandidate("file:///s")}, "nothing snapshot", id="healthy with a snapshot"
        ),
        pytest.param("up no-ssh no-ssh", {}, "nothing", id="members serve without SSH"),
        pytest.param("up up no-api", {}, "restart", id="one API server is stopped"),
        pytest.param("up up silent", {}, "restart replace-member", id="one host is silent"),
        pytest.param("waits waits waits", {}, "investigate survivor", id="all members wait"),
        pytest.param("waits silent silent", {}, "restart survivor", id="a waiting member and silent hosts"),
        pytest.param("empty silent silent", {}, "restart snapshot", id="an empty cluster and silent hosts"),
        pytest.param(
            "wiped wiped silent",
            {"snapshot": SnapshotCandidate("file:///s")},
            "restart snapshot",
            id="only a silent host may have data",
        ),
        pytest.param(
            "wiped wiped wiped stopped silent", {}, "restart survivor", id="a silent host beside a wiped majority"
        ),
        pytest.param(
            "wiped wiped wiped stopped silent",
            {"complete": True},
            "survivor",
            id="the survivor has every acknowledged write",
        ),
        pytest.param("wiped stopped waits", {}, "restart survivor", id="a stopped member completes the quorum"),
        pytest.param("up up up wiped stopped", {}, "restart replace-member", id="one wiped and one stopped of five"),
        pytest.param(
            "expired up wiped", {}, "renew-certificates replace-member", id="an expired certificate and a wiped member"
        ),
        pytest.param("no-api up up", {"alarms": ("NOSPACE",)}, "clear-alarm", id="the quota is full"),
        pytest.param(
            "waits stopped stopped", {"alarms": ("NOSPACE",)}, "restart survivor", id="a full quota without a quorum"
        ),
        pytest.param("no-api no-api corrupt", {"alarms": ("CORRUPT",)}, "replace-member", id="one member is corrupt"),
        pytest.param(
            "up up stopped corrupt", {"voters": 3}, "restart", id="a stopped voter and a corrupt extra member"
        ),
        pytest.param("corrupt corrupt corrupt", {"alarms": ("CORRUPT",)}, "snapshot", id="all members are corrupt"),
        pytest.param("empty up up", {}, "replace-member fence", id="an empty cluster beside a quorum"),
        pytest.param("fenced-empty up up", {}, "replace-member", id="a fenced empty cluster beside a quorum"),
        pytest.param("fenced up up", {}, "replace-member", id="a fenced member beside a quorum"),
        pytest.param("fenced-empty fenced-empty waits", {}, "survivor", id="two fenced empty clusters and a survivor"),
        pytest.param("fenced", {}, "investigate survivor", id="the only member is fenced"),
        pytest.param("up wiped up", {"voters": 2}, "replace-member", id="a wiped host beside two voters"),
        pytest.param("up up up wiped wiped", {}, "replace-member", id="two of five are wiped"),
        pytest.param("waits wiped", {}, "survivor", id="one of two is wiped"),
        pytest.param(
            "removed stopped",
            {"voters": 1, "voters_at_start": 1},
            "restart survivor",
            id="the stopped member knows of a removal",
        ),
        pytest.param(
            "removed stopped",
            {"voters": 1, "voters_at_start": 2},
            "survivor",
            id="the stopped member would start with the removed voter",
        ),
        pytest.param(
            "being-removed stopped",
            {"voters": 1, "voters_at_start": 2},
            "restart survivor",
            id="a member that is being removed still answers",
        ),
        pytest.param(
            "removed waits",
            {"voters": 1, "voters_at_start": 2},
            "survivor",
            id="the waiting member counts the removed voter",
        ),
        pytest.param("stopped", {"voters_at_start": 2}, "survivor", id="the only member would start with two voters"),
        pytest.param(
            "removed up",
            {"voters": 1, "voters_at_start": 2},
            "replace-member",
            id="a removed member beside one that serves",
        ),
        pytest.param(
            "removed stopped stopped",
            {"voters": 2, "voters_at_start": 3},
            "restart survivor",
            id="two stopped of three are a quorum despite a removal",
        ),
        pytest.param(
            "removed stopped stopped stopped",
            {"voters": 3, "voters_at_start": 4},
            "restart survivor",
            id="three stopped of four are a quorum despite a removal",
        ),
        pytest.param(
            "removed stopped stopped wiped",
            {"voters": 3, "voters_at_start": 4},
            "survivor",
            id="a removal and a wiped member leave no quorum",
        ),
        pytest.param(
            "removed stopped stopped silent",
            {"voters": 3, "voters_at_start": 4},
            "restart survivor",
            id="a silent host may complete the quorum after a removal",
        ),
        pytest.param(
            "empty wiped stopped",
            {"snapshot": SnapshotCandidate("file:///s")},
            "survivor snapshot fence",
            id="an empty cluster and a survivor and a snapshot",
        ),
        pytest.param(
            "up up up", {"deletions": DELETED}, "nothing undelete point-in-time", id="a deletion in a healthy cluster"
        ),
        pytest.param(
            "up",
            {"deletions": DELETED, "snapshot": SnapshotCandidate("file:///s")},
            "nothing undelete point-in-time snapshot",
            id="a deletion and a snapshot",
        ),
        pytest.param(
            "up up wiped",
            {"deletions": DELETED},
            "replace-member undelete point-in-time",
            id="a deletion and a wiped member",
        ),
        pytest.param(
            "up up slow-api",
            {"deletions": DELETED},
            "investigate undelete point-in-time",
            id="a deletion and a slow API server",
        ),
        pytest.param(
            "up",
            {"deletions": DELETED, "alarms": ("NOSPACE",)},
            "clear-alarm point-in-time",
            id="a deletion and a full quota",
        ),
        pytest.param(
            "expired",
            {"deletions": DELETED},
            "renew-certificates undelete point-in-time",
            id="a deletion and an expired certificate",
        ),
        pytest.param(
            "stopped", {"deletions": DELETED}, "restart survivor point-in-time", id="a deletion and a stopped member"
        ),
        pytest.param(
            "waits wiped wiped", {"deletions": DELETED}, "survivor point-in-time", id="a deletion and a lost quorum"
        ),
        pytest.param(
            "wiped",
            {"deletions": DELETED, "snapshot": SnapshotCandidate("file:///s")},
            "snapshot point-in-time",
            id="a deletion and only a snapshot",
        ),
        pytest.param(
            "wiped",
            {"deletions": DELETED, "other_source": replace(ASIDE, has_log=True)},
            "survivor point-in-time",
            id="a deletion and only data that was set aside",
        ),
        pytest.param("up up up", {"deletions": NEEDED}, "undelete point-in-time", id="a needed object is deleted"),
        pytest.param(
            "up up up",
            {"deletions": (replace(NEEDED[0], in_wide_range=True),)},
            "point-in-time",
            id="a needed object is deleted with a wide range",
        ),
        pytest.param(
            "up up slow-api",
            {"deletions": NEEDED},
            "investigate undelete point-in-time",
            id="a needed object and a slow API server",
        ),
        pytest.param(
            "waits wiped wiped", {"deletions": NEEDED}, "point-in-time survivor", id="a needed object and a lost quorum"
        ),
        pytest.param(
            "waits wiped wiped",
            {"deletions": NEEDED, "compacted": 600},
            "survivor point-in-time",
            id="a needed object whose deletion is compacted",
        ),
        pytest.param("up up bad-disk", {}, "investigate", id="a bad disk"),
        pytest.param("up up up wiped bad-disk", {}, "investigate", id="a wiped member before a bad disk"),
        pytest.param("up up up bad-disk wiped", {}, "investigate", id="a bad disk before a wiped member"),
        pytest.param("up up unverified", {}, "nothing", id="an unverified member that serves"),
        pytest.param("up up slow-api", {}, "investigate", id="a slow API server"),
        pytest.param("up up waits", {}, "investigate replace-member", id="one member waits beside a quorum"),
        pytest.param("killed", {}, "restart survivor", id="the only member was killed"),
        pytest.param("was-full", {}, "restart survivor", id="the only disk was full"),
        pytest.param("crashes", {}, "investigate survivor", id="the only member crashes"),
        pytest.param("up up crashes", {}, "investigate replace-member", id="one member crashes beside a quorum"),
        pytest.param("up up bad-flag", {}, "investigate", id="an unknown flag"),
        pytest.param("stopped crashes crashes", {}, "investigate survivor", id="a majority crashes"),
        pytest.param(
            "stopped stopped crashes", {}, "restart investigate survivor", id="a stopped majority and a crash"
        ),
        pytest.param("moved", {}, "investigate", id="the only member has lost its address"),
        pytest.param("up up moved", {}, "investigate", id="one member has lost its address"),
        pytest.param("moved wiped wiped", {}, "investigate", id="the survivor has lost its address"),
        pytest.param("hash-1 hash-1 diverged", {}, "replace-member", id="one member has diverged"),
        pytest.param("refused hash-1 diverged", {}, "replace-member", id="a refused member agrees with the majority"),
        pytest.param("refused hash-1 hash-2", {}, "investigate", id="a refused member and differing hashes"),
        pytest.param("wiped hash-1 hash-2", {}, "investigate", id="a wiped member and differing hashes"),
        pytest.param("silent hash-1 hash-2", {}, "investigate restart", id="a silent host and differing hashes"),
        pytest.param("reset up up", {}, "replace-member", id="a host was reset"),
        pytest.param("waits unstarted", {}, "survivor", id="an unstarted voter breaks the quorum"),
        pytest.param("up up up unstarted", {}, "replace-member", id="an unstarted voter beside a quorum"),
        pytest.param(
            "stopped wiped wiped waiting-learner", {"voters": 3}, "survivor", id="a learner does not restore the quorum"
        ),
        pytest.param(
            "up up wiped wiped-learner", {"voters": 3}, "replace-member", id="a wiped voter and a wiped learner"
        ),
        pytest.param("up learner", {"voters": 1}, "replace-member", id="a learner was never promoted"),
        pytest.param("forced up up", {}, "restart", id="force-new-cluster is still set"),
        pytest.param("future up up", {}, "investigate", id="a clock is ahead"),
        pytest.param("past up up", {}, "investigate", id="a clock is behind"),
        pytest.param("kubelet-loops", {}, "investigate", id="the kubelet keeps failing"),
        pytest.param(
            "kubelet-expired up up", {}, "renew-certificates restart", id="the kubelet has an expired certificate"
        ),
        pytest.param("empty", {"other_source": ASIDE}, "survivor fence", id="data that was set aside"),
        pytest.param(
            "empty",
            {"other_source": ASIDE, "snapshot": SnapshotCandidate("file:///s", revision=600)},
            "survivor snapshot fence",
            id="data that was set aside is newer than the snapshot",
        ),
        pytest.param(
            "empty",
            {"other_source": ASIDE, "snapshot": SnapshotCandidate("file:///s", revision=800)},
            "snapshot survivor fence",
            id="the snapshot is newer than data that was set aside",
        ),
        pytest.param(
            "up",
            {"unconfigured": True, "snapshot": SnapshotCandidate("file:///s", revision=5000)},
            "investigate snapshot",
            id="an unconfigured cluster and a later snapshot",
        ),
        pytest.param("empty wiped wiped", {}, "snapshot", id="an empty cluster and wiped members"),
        pytest.param("empty", {}, "snapshot", id="the only member is an empty cluster"),
    ],
)
def test_recovery_options_are_offered_in_the_expected_order(states: str, facts: dict[str, Any], ways: str) -> None:
    assert [way.id for way in decide(cluster(states, **facts)) if way.open] == ways.split()


@pytest.mark.parametrize(
    ("taken", "compacted", "kind", "source"),
    [
        pytest.param(400, 0, Cure.POINT, f"s3://b/?latest&{UNTIL}", id="the log reaches back to the snapshot"),
        pytest.param(
            500,
            499,
            Cure.POINT,
            f"member://freshest?{UNTIL}",
            id="the snapshot is too late but the member has the history",
        ),
        pytest.param(
            100,
            499,
            Cure.POINT,
            f"member://freshest?{UNTIL}",
            id="the snapshot is too old but the member has the history",
        ),
        pytest.param(500, 500, Cure.POINT, "", id="the snapshot is too late and the history is compacted"),
        pytest.param(None, 500, Cure.POINT, f"s3://b/?latest&{UNTIL}", id="the revision of the snapshot is unknown"),
        pytest.param(
            100, 500, Cure.SNAPSHOT, "s3://b/?latest", id="the snapshot is too old and the history is compacted"
        ),
    ],
)
def test_the_source_that_undoes_a_deletion_depends_on_the_snapshot_and_the_compaction(
    taken: int | None, compacted: int, kind: Cure, source: str
) -> None:
    snapshot = SnapshotCandidate("s3://b/?latest", revision=taken)
    way = find_restore(cluster("up", deletions=DELETED, snapshot=snapshot, compacted=compacted, logged=300))
    assert way.id == kind
    assert way.source == source


def test_a_deletion_counts_from_its_start_and_only_if_it_is_recent() -> None:
    log = ["delete namespaces/old", "terminate namespaces/a", "delete pods/a/p", "delete namespaces/a", "put pods/b/p"]
    changes = (
        LogEvent(n, True, n * 100, verb, f"/registry/{key}".encode(), b"", 0)
        for n, (verb, key) in enumerate(map(str.split, log), 1)
    )
    assert find_deletions(changes, 150) == (1, (NamespaceDeletion("a", 2, "1970-01-01T00:03:20Z", 1),))


def find_restore(cluster_facts):
    return next(way for way in decide(cluster_facts) if way.id in RESTORES)


def build_events(*lines: str) -> list[LogEvent]:
    """Each line is ``SECONDS VERB KEY``."""
    return [
        LogEvent(n, True, int(at), verb, f"/registry/{key}".encode(), b"", 0)
        for n, (at, verb, key) in enumerate(map(str.split, lines), 1)
    ]


@pytest.mark.parametrize(
    ("log", "target"),
    [
        pytest.param(
            ["100 delete namespaces/ci", "110 put pods/x/p", "130 delete namespaces/a", "131 delete namespaces/b"],
            "a",
            id="an earlier deletion is apart from the burst",
        ),
        pytest.param(
            ["100 delete namespaces/a", "110 put pods/x/p", "112 delete namespaces/b", "124 delete namespaces/c"],
            "a",
            id="a write within the burst",
        ),
        pytest.param(["100 delete namespaces/a", "150 delete namespaces/b"], "a", id="a pause without writes"),
        pytest.param(["100 delete namespaces/ci", "900 delete namespaces/b"], "b", id="a long pause"),
        pytest.param(
            ["0 delete namespaces/ci", "0 put pods/x/p", "0 delete namespaces/a", "0 delete namespaces/b"],
            "a",
            id="a log without times",
        ),
    ],
)
def test_the_restore_goes_back_before_the_first_of_a_burst(log: list[str], target: str) -> None:
    cluster_facts = cluster("up", deletions=find_deletions(build_events(*log), 0)[1])
    assert find_restore(cluster_facts).source == f"member://freshest?until=before-delete:namespace/{target}"
    assert ("more-deletions" in dict(warnings(cluster_facts))) == ("ci" in log[0])


def test_a_partly_compacted_burst_of_deletions_is_undone_as_far_as_possible() -> None:
    found = find_deletions(build_events("1 put pods/x/p", "9 delete namespaces/a", "9 delete namespaces/b"), 0)[1]
    assert find_restore(cluster("up", deletions=found, compacted=2)).source.endswith("namespace/b")


def test_kubeadms_config_map_counts_with_those_that_went_just_before_it() -> None:
    maps = "configmaps/kube-system"
    log = build_events(f"10 delete {maps}/old", f"90 delete {maps}/coredns", f"91 delete {maps}/kubeadm-config")
    assert [deletion.target for deletion in find_deletions(log, 0)[1]] == [f"/registry/{maps}/coredns"]
    assert not find_deletions(log[:2], 0)[1]
    assert not find_deletions([*log, *build_events(f"99 create {maps}/kubeadm-config")], 0)[1]
    whole = LogEvent(5, True, 9, "delete-range", b"/registry/configmaps/", b"/registry/configmaps0", 0)
    assert [deletion.target for deletion in find_deletions([whole], 0)[1]] == [f"/registry/{maps}/kubeadm-config"]
    assert not find_deletions(log, 0)[1][0].in_wide_range
    assert find_deletions([*log[:2], whole], 0)[1][0].in_wide_range


@pytest.mark.parametrize(
    ("start", "end", "said"),
    [
        pytest.param(b"/", b"0", "all keys below / at", id="a prefix"),
        pytest.param(b"\0", b"\0", "all keys at", id="the empty prefix"),
        pytest.param(b"/registry/a", b"/registry/z", "all keys from /registry/a up to /registry/z", id="two keys"),
    ],
)
def test_a_wide_range_is_one_deletion_even_if_it_is_repeated(start, end, said) -> None:
    whole = LogEvent(5, True, 9, "delete-range", start, end, 0)
    keys = build_events("9 delete configmaps/kube-system/kubeadm-config", "9 delete namespaces/shop")
    (deletion,) = find_deletions([whole, *keys, whole._replace(revision=9)], 0)[1]
    assert deletion.revision == 5
    assert said in describe_deletions([deletion])


def test_a_failed_read_condemns_no_member_that_serves(tmp_path: Path) -> None:
    unread = CopiedDisk(tmp_path, "m1")
    assert decide(judge_disks(cluster("up", survivor=""), [unread], {}, 0))[0].id is Cure.NOTHING
    waiting = cluster("waits", survivor="", snapshot=SnapshotCandidate("file:///s"))
    assert decide(judge_disks(waiting, [unread], {}, 0))[0].id is Cure.SNAPSHOT
    unread.close()


@pytest.mark.parametrize(
    "word",
    [pytest.param("--since=x", id="an invalid time"), pytest.param("-o/dev/null/a", id="an impossible output path")],
)
def test_invalid_options_are_usage_errors(word: str) -> None:
    assert invoke("triage", "--host=cp1.invalid", word).exit_code == 2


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


@pytest.mark.parametrize(
    "commands",
    [
        pytest.param(("a",), id="one command"),
        pytest.param(("a", "b"), id="two commands"),
        pytest.param(("", "", "a", "b"), id="steps by hand before the commands"),
    ],
)
def test_the_last_screen_has_all_steps(commands: tuple[str, ...]) -> None:
    cluster_facts = cluster("up up no-api")
    way = replace(
        decide(cluster_facts)[0], steps=tuple(NextStep(command, "" if command else "look") for command in commands)
    )
    golden(TriageReport(situation(cluster_facts), (way,), ()).text().rpartition("Verdict")[2])


@pytest.mark.parametrize(
    ("states", "facts", "losses"),
    [
        pytest.param("up up wiped", {}, [], id="a replaced member"),
        pytest.param("empty up up", {}, [LostWrites("empty-cluster", ("m1",))], id="an empty cluster beside a quorum"),
        pytest.param(
            "waits wiped wiped",
            {"deletions": NEEDED},
            [LostWrites("after-revision", revision=499)],
            id="a point in time",
        ),
        pytest.param(
            "wiped", {"other_source": ASIDE}, [LostWrites("after-revision", revision=700)], id="data that was set aside"
        ),
        pytest.param(
            "empty",
            {"snapshot": SnapshotCandidate("file:///s", revision=5)},
            [LostWrites("after-revision", (), 5), LostWrites("empty-cluster", ("m1",))],
            id="a snapshot over an empty cluster",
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
    ("states", "warns"),
    [
        pytest.param("up", False, id="one voter"),
        pytest.param("up up", True, id="two voters"),
        pytest.param("up up up", False, id="three voters"),
        pytest.param("stopped stopped", False, id="two stopped voters"),
    ],
)
def test_two_voters_get_a_warning(states: str, warns: bool) -> None:
    assert ("two-voters" in problem_ids(cluster(states))) == warns


@pytest.mark.parametrize(
    "states",
    [pytest.param("keyless stopped", id="without a quorum"), pytest.param("keyless up up", id="beside a quorum")],
)
def test_no_member_is_restored_or_replaced_on_a_host_without_its_key(states: str) -> None:
    assert decide(cluster(states))[0].id is Cure.INVESTIGATE


@pytest.mark.parametrize(
    "states",
    [pytest.param("keyless stopped", id="without a quorum"), pytest.param("keyless up up", id="beside a quorum")],
)
def test_a_lost_key_of_kubeadm_is_made_anew_first(states: str) -> None:
    first, *others = (cluster_facts := cluster(states)).members
    first = replace(first, lost_files=("/etc/kubernetes/pki/etcd/peer.key",))
    assert decide(replace(cluster_facts, members=(first, *others)))[0].id is Cure.RENEW
    wrong = replace(cluster_facts, members=(replace(first, data=MemberDataState.FOREIGN), *others))
    assert Cure.RENEW not in [way.id for way in decide(wrong) if way.open]


@pytest.mark.slow
@pytest.mark.parametrize(
    "snapshot",
    [
        pytest.param(SnapshotCandidate(), id="without a snapshot"),
        pytest.param(SnapshotCandidate("file:///s", revision=400), id="with a snapshot"),
    ],
)
def test_a_routine_deletion_changes_no_recommendation(snapshot: SnapshotCandidate) -> None:
    for states in STATES:
        for others in ("up up", "wiped stopped", "wiped wiped"):
            cluster_facts = cluster(f"{states} {others}", snapshot=snapshot)
            without, found = decide(cluster_facts)[0], decide(replace(cluster_facts, deletions=DELETED))[0]
            assert found.id == without.id, states
            assert found.why == without.why, states
            assert found.source == without.source, states


def test_a_namespace_that_exists_again_is_no_deletion() -> None:
    log = build_events(
        "1 terminate namespaces/a", "2 delete namespaces/a", "3 create namespaces/a", "4 delete namespaces/a"
    )
    assert [deletion.revision for deletion in find_deletions(log[:2], 0)[1]] == [1]
    assert not find_deletions(log[:3], 0)[1]
    assert [deletion.revision for deletion in find_deletions(log, 0)[1]] == [4]


def test_a_later_routine_deletion_does_not_hide_that_of_a_needed_object() -> None:
    cluster_facts = cluster("up", deletions=(*NEEDED, NamespaceDeletion("ci", 800, "", 0)))
    assert find_restore(cluster_facts).source.endswith("kubeadm-config")


def test_the_verdict_names_a_deletion_and_its_undo() -> None:
    cluster_facts, undo = cluster("up", deletions=DELETED), "runbook run plans/undelete.yaml"
    nothing, undelete = decide(cluster_facts)[:2]
    text = TriageReport(situation(cluster_facts), (nothing, replace(undelete, steps=(NextStep(undo),))), ()).text()
    verdict = text[text.index("Verdict: do nothing") :]
    assert "payments" in verdict
    assert undo in verdict


@pytest.mark.parametrize(
    "taken",
    [
        pytest.param(None, id="no snapshot"),
        pytest.param(600, id="an older snapshot"),
        pytest.param(800, id="a newer snapshot"),
    ],
)
@pytest.mark.parametrize(
    "deleted", [pytest.param((), id="no deletion"), pytest.param(NEEDED, id="a needed object is deleted")]
)
def test_older_data_is_not_recommended_beside_a_disk_without_a_verdict(taken, deleted):
    snapshot = SnapshotCandidate("file:///s", revision=taken) if taken else SnapshotCandidate()
    cluster_facts = cluster("wiped wiped wiped", other_source=ASIDE, snapshot=snapshot, deletions=deleted)
    *lost, last = cluster_facts.members
    damaged = replace(cluster_facts, members=(*lost, replace(last, data=MemberDataState.DAMAGED)))
    unjudged = replace(cluster_facts, members=(*lost, replace(last, data=MemberDataState.UNKNOWN, unverified=True)))
    first, second, *_ = decide(unjudged)
    assert first.id == Cure.INVESTIGATE
    assert second.id == decide(damaged)[0].id
    assert second.open
    assert "m3" in first.why
    assert "m3" in str(list(list_investigation_steps(situation(unjudged))))
