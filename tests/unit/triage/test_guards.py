"""For each guard of the decision, a cluster that only this guard protects. See ``tools/guard_removal.py``."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts.analyzing import ANALYZER_FAILED
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records import NotChecked
from runbook.control_plane.facts.records.etcd import COPIED, Advice, MemberDataState, UnnamedMember
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.plan.file.repair import MAX_REPAIRS
from runbook.plan.services import API_AND_CONTROLLERS
from runbook.triage import decision
from runbook.triage.situation import Situation
from runbook.triage.ways.investigate import list_restarts_afterwards
from tests.support.golden import golden
from tests.unit.triage.sketches import ASIDE, DELETED, NEEDED, changed, cluster, decide, facts_of, situation, work_of

SNAPSHOT = SnapshotCandidate("file:///s", revision=400)
ELSEWHERE = (UnnamedMember("cp9", "cp9 answers", True),)
UNMOUNTED = Advice("data-disk-unmounted", "a disk is not mounted", "mount it")
NO_PLAN = Advice("etcd-external", "etcd is external", "name its hosts")
DISPUTE = {"dispute": "two histories", "histories": (("m1",), ("m2",))}
NOSPACE, CORRUPT = {"alarms": ("NOSPACE",)}, {"alarms": ("CORRUPT",)}
EXPIRED, COPY = {"expired": ("peer.crt",)}, {"copies": ("etcd.yaml.bak",)}


def first_differs(states, first=None, **facts):
    return changed(cluster(states, **facts), **(first or {}))


def external(states):
    """The last host has only an API server."""
    *members, api = (cluster_facts := cluster(states, stacked=False)).members
    api = replace(api, node=replace(api.node, services=API_AND_CONTROLLERS), serves=False, answers=False)
    return replace(cluster_facts, members=tuple(members), voters=len(members), clients=(api,))


@pytest.mark.parametrize(
    ("c", "ways"),
    [
        (cluster("stopped", no_plan=NO_PLAN), "investigate"),
        (cluster("up stopped", **DISPUTE), "investigate"),
        (cluster("stopped", unnamed=ELSEWHERE), "investigate"),
        (cluster("hash-1 hash-2", **CORRUPT), "investigate"),
        (cluster("up up corrupt", **CORRUPT), "replace-member"),
        (first_differs("hash-1 hash-2 wiped wiped"), "investigate"),
        (first_differs("waits", EXPIRED, unnamed=ELSEWHERE), "renew-certificates investigate"),
        (first_differs("expired up up", COPY), "investigate"),
        (first_differs("fenced up up", {"stopped": ("kubelet", "etcd")}), "replace-member"),
        (first_differs("wiped up up", {"stopped": ("etcd",), "full": True}), "replace-member"),
        (first_differs("stopped up up", COPY), "investigate"),
        (first_differs("crashes up up", {"no_manifest": ("kube-scheduler",)}), "investigate replace-member"),
        (cluster("killed hash-1 diverged"), "replace-member"),
        (first_differs("fenced hash-1 diverged"), "investigate"),
        (first_differs("killed hash-1 diverged", {"dangers": ("it wipes the data",)}), "investigate"),
        (cluster("killed up wiped"), "restart"),
        (first_differs("waits killed killed", {"data": MemberDataState.CORRUPT, "fault": "hash-differs"}), "survivor"),
        (first_differs("empty", {"answers": False}, snapshot=SNAPSHOT), "snapshot"),
        (cluster("up", began_empty=True, deletions=NEEDED), "investigate undelete point-in-time"),
        (cluster("up wiped wiped", began_empty=True), "investigate survivor"),
        (cluster("waits wiped wiped", **DISPUTE), "investigate"),
        (cluster("moved wiped wiped", snapshot=SNAPSHOT), "investigate snapshot"),
        (cluster("no-api wiped wiped"), "survivor"),
        (
            first_differs(
                "reset up up", {"data": MemberDataState.DAMAGED, "blank": True, "lost_files": ("etcd/ca.crt",)}
            ),
            "replace-member investigate",
        ),
        (
            first_differs("killed up up", {"unit": "etcd.service", "no_manifest": ("etcd",)}),
            "investigate replace-member",
        ),
        (external("up no-api"), "restart"),
    ],
)
def test_each_guard_leaves_only_the_expected_recovery_options_open(c, ways):
    assert [way.id for way in decide(c) if way.open] == ways.split()
    assert not any(way.outage for way in decide(c) if not way.open)


@pytest.mark.parametrize(
    ("kind", "c"),
    [
        (Cure.FENCE, first_differs("empty up up", COPY)),
        (Cure.REPLACE, first_differs("fenced up up", {"full": True})),
        (Cure.ALARM, cluster("no-ssh", **NOSPACE)),
        (Cure.REPLACE, cluster("no-ssh no-ssh wiped")),
        (Cure.RENEW, first_differs("up", {"expired": ("etcd/ca.crt",)})),
        (Cure.RESTART, first_differs("up", {"no_manifest": ("kube-scheduler",)})),
    ],
)
def test_a_person_must_act_before_there_is_a_plan(kind, c):
    work = work_of(kind, c)
    assert (work.repairs, len(work.by_hand)) == ([], 1)


def test_an_api_host_is_restarted_only_once_etcd_serves():
    assert [repair.target for repair in work_of(Cure.RESTART, external("stopped stopped")).repairs] == ["m1"]


@pytest.mark.parametrize(("state", "starts"), [("empty", False), ("wiped", False), ("fenced", False), ("waits", True)])
def test_a_renewal_starts_only_a_host_with_the_right_data(state, starts):
    (renewal,) = work_of(Cure.RENEW, first_differs(f"{state} wiped wiped", EXPIRED)).repairs
    assert renewal.may_start_etcd == starts


@pytest.mark.parametrize(("fault", "starts"), [(COPIED, False), ("database-damaged", True)])
def test_a_renewal_does_not_start_a_member_that_would_pose_as_another(fault, starts):
    cluster_facts = first_differs("killed wiped wiped", EXPIRED | {"data": MemberDataState.DAMAGED, "fault": fault})
    (renewal,) = work_of(Cure.RENEW, cluster_facts).repairs
    assert renewal.may_start_etcd == starts


@pytest.mark.parametrize("c", [cluster("crashes hash-1 hash-2"), cluster("crashes wiped wiped"), cluster("bad-flag")])
def test_nothing_is_started_after_an_investigation_with_doubtful_data_or_on_an_unfit_host(c):
    assert list_restarts_afterwards(situation(c)) == []


@pytest.mark.parametrize("c", [cluster("wiped", unnamed=ELSEWHERE), first_differs("empty", {"unexamined": UNMOUNTED})])
def test_data_that_only_looks_lost_needs_no_restore(c):
    assert decision.is_restore_needless(situation(c))


@pytest.mark.parametrize("has_database", [True, False])
def test_without_a_plan_only_a_database_rules_a_restore_out(has_database):
    facts = facts_of(cluster("stopped", no_plan=NO_PLAN))
    hosts = facts.hosts if has_database else (replace(facts.hosts[0], disks=None),)
    assert decision.is_restore_needless(Situation.from_facts(replace(facts, hosts=hosts))) == has_database


def test_a_host_that_has_left_the_cluster_has_no_fault():
    facts = replace(facts_of(cluster("up up up reset")), etcd=cluster("up up up"))
    assert decision.decide(Situation.from_facts(facts))[0].id is Cure.NOTHING


@pytest.mark.parametrize(
    "c",
    [
        cluster("up", deletions=DELETED, **NOSPACE),
        cluster("up wiped wiped", deletions=DELETED),
        cluster("slow-api", deletions=DELETED),
        cluster("up", deletions=DELETED, compacted=600),
        cluster("up", deletions=(replace(DELETED[0], in_wide_range=True),)),
        cluster("up", deletions=DELETED * (MAX_REPAIRS + 1)),
    ],
)
def test_nothing_is_undeleted_without_writes_or_without_a_source_for_all(c):
    assert Cure.UNDELETE not in [way.id for way in decide(c) if way.open]


@pytest.mark.parametrize(("deletions", "names_a_source"), [(DELETED, False), (NEEDED, True)])
def test_only_a_namespace_is_found_without_a_source(deletions, names_a_source):
    (entry,) = work_of(Cure.UNDELETE, cluster("up", deletions=deletions)).repairs
    assert bool(entry.source) == names_a_source


def test_the_lack_of_evidence_is_no_health():
    facts = facts_of(cluster("up"))
    for blind in (
        replace(facts, not_checked=(NotChecked(ANALYZER_FAILED, "", "a bug"),)),
        replace(facts, hosts=(replace(facts.hosts[0], api=None),)),
        replace(facts, etcd=replace(facts.etcd, members=(), clients=facts.etcd.members)),
    ):
        assert decision.decide(Situation.from_facts(blind))[0].id is Cure.INVESTIGATE


@pytest.mark.parametrize(
    ("kind", "c", "source"),
    [
        (Cure.SNAPSHOT, cluster("wiped", snapshot=SNAPSHOT, replay=ASIDE), ASIDE.url),
        (Cure.POINT, cluster("wiped", deletions=DELETED, other_source=replace(ASIDE, has_log=True)), ASIDE.url),
    ],
)
def test_a_source_with_a_log_is_preferred(kind, c, source):
    assert next(way for way in decide(c) if way.id is kind).source.startswith(source)


def test_the_reason_and_loss_of_each_recommendation_have_the_recorded_wording():
    clusters = (
        cluster("unverified unverified wiped"),
        cluster("fenced-empty up up"),
        cluster("up learner", voters=1),
        cluster("waits wiped wiped", complete=True),
        first_differs("wiped waits wiped", {"data": MemberDataState.DAMAGED, "fault": "log-damaged"}),
        cluster("up", no_plan=NO_PLAN),
    )
    golden(*(f"{way.why} / {way.loses}" for way, *_ in map(decide, clusters)))


def test_the_manual_steps_to_replace_a_removed_member_have_the_recorded_wording():
    clusters = cluster("up up silent", stacked=False), cluster("up up reset"), cluster("up up unstarted")
    golden(*(line for cluster_facts in clusters for line in work_of(Cure.REPLACE, cluster_facts).by_hand))


@pytest.mark.parametrize(("states", "files_only"), [("up kubelet-expired", False), ("wiped kubelet-expired", True)])
def test_a_renewal_restarts_no_api_server_whose_etcd_needs_a_restore(states, files_only):
    assert [repair.files_only for repair in work_of(Cure.RENEW, external(states)).repairs] == [files_only]
