"""The way that keeps each competing history, and what is shown of it."""

import json
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import jsonschema
import pytest

from runbook.control_plane.facts import saved
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.history_contents import compare_histories
from runbook.control_plane.facts.records.etcd import CompetingHistory, MemberListEntry, ObjectSample
from runbook.plan import repair_order
from runbook.plan.file.load import read
from runbook.plan.repairs import Add, repairs_for_journal, repairs_in_header
from runbook.triage.choices import list_choices
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.repair_plans import render_plan
from runbook.triage.run import replay
from tests.support import members as real
from tests.support.golden import golden
from tests.support.split_histories import split_cluster
from tests.unit.triage.sketches import changed, cluster, facts_of, situation


@pytest.mark.parametrize(
    ("c", "entries"),
    [
        (split_cluster("up up up", "m1 m2", "m3"), "fence m3, replace m3"),
        (split_cluster("up up up", "m2 m3", "m1"), "fence m1, replace m1"),
        (split_cluster("up up up", "m3", "m1 m2", knows="m3"), "fence m1, fence m2, add m1, add m2"),
        (split_cluster("up stopped fenced", "m1", "m2", "m3", knows="m1"), "fence m2, fence m3, add m2, add m3"),
        (split_cluster("up up wiped", "m1", "m2", knows="m1"), "fence m2, add m2, add m3"),
        (split_cluster("forced removed", "m1", "m2", knows="m1"), "fence m2, restart m1, add m2"),
        (split_cluster("up up up stopped up", "m1 m2 m3 m4", "m5"), "fence m5, restart m4, replace m5"),
        (split_cluster("no-api up", "m1", "m2", knows="m1"), "fence m2, restart m1, add m2"),
        (split_cluster("up up expired", "m1 m2", "m3"), "fence m3, renew the certificates of m3, replace m3"),
        (
            split_cluster("up up up up up", "m1 m2 m3", "m4 m5"),
            "fence m4, fence m5, remove m4, remove m5, add m4, add m5",
        ),
    ],
)
def test_a_history_with_a_quorum_fences_and_replaces_the_others(c, entries):
    choice = list_choices(situation(c))[0]
    text = render_plan(choice.work.repairs, choice.situation.cluster, Draft(), "why", datetime.now(UTC))
    plan = read(text.encode(), Path("plan.yaml"), repairs=True)[0]
    assert ", ".join(map(str, plan.repair)) == entries
    others = [name for hosts in c.histories[1:] for name in hosts]
    assert repair_order.nodes_discarding_writes(plan.repair) == others == list(choice.way.losses[0].members)
    assert repair_order.witnesses(plan)[0] in c.histories[0]


@pytest.mark.parametrize(
    "c",
    [
        replace(split_cluster("waits stopped up", "m1 m2", "m3"), rivals=()),
        split_cluster("up up up", "m1 m2", "m3", alarms=("NOSPACE",)),
        split_cluster("up up up", "m1 m2", "m3", unconfigured=True),
        split_cluster("hash-1 hash-2 up", "m1 m2", "m3"),
        split_cluster("up up", "m1", "m2", knows="m1", roster=(MemberListEntry(1, "m1", ("http://localhost:2380",)),)),
        split_cluster("up up up silent up", "m1 m2 m3", "m5"),
        split_cluster("up up learner up", "m1 m2 m3", "m4"),
    ],
)
def test_a_history_that_cannot_take_members_is_restored(c):
    choice = list_choices(situation(c))[0]
    assert (choice.way.id, choice.way.source, choice.work.repairs) == (Cure.SURVIVOR, "member://m1?force=true", [])


def test_no_plan_is_offered_that_would_fail():
    full = list_choices(situation(split_cluster(changed(cluster("up up up"), 2, full=True), "m1 m2", "m3")))[0]
    assert full.work.by_hand
    assert not full.work.repairs
    cluster_facts = replace(
        split_cluster("killed killed", "m1", "m2"), rivals=(CompetingHistory(("m1",), unread="no database"),)
    )
    assert [way.way.open for way in list_choices(situation(cluster_facts))] == [False, True]


def test_a_host_that_the_plan_cannot_stop_is_named():
    cluster_facts = replace(split_cluster("up up", "m1", "m2", knows="m1"), silent_hosts=("cp3",))
    assert "cp3" in list_choices(situation(cluster_facts))[0].work.by_hand[-1]


def test_the_choice_is_journalled_and_changes_no_other_plans_digest():
    assert "discard_writes" not in repairs_for_journal([Add("m1")])[0]
    assert repairs_in_header({"repair": repairs_for_journal([Add("m1", discard_writes=True)])})[0].discards_history


def test_saved_facts_show_the_histories(tmp_path):
    cluster_facts = split_cluster("up up stopped", "m1 m2", "m3")
    many = ObjectSample(12, (("pods", 12),), tuple(f"pods/shop/{number}" for number in range(12)))
    one, then = ObjectSample(1, (("secrets", 1),), ("secrets/shop/key",)), "2026-04-06T02:00:00Z"
    first = replace(cluster_facts.rivals[0], revision=900, last_write="2026-04-09T12:00:00Z", age_seconds=3, only=many)
    second = CompetingHistory(("m3",), "m3", "", 700, then, 295203, then, ObjectSample(), one)
    (file := tmp_path / saved.FILE_NAME).write_text(
        saved.serialize(facts_of(replace(cluster_facts, rivals=(first, second))))
    )
    report = replay(saved.read(file), file)
    document = json.loads(json.dumps(report.document()))
    jsonschema.validate(document, json.loads((Path(__file__).parents[3] / "schemas/triage.schema.json").read_text()))
    assert [way["id"] for way in document["ways"] if way["open"]] == ["investigate"]
    assert [(h["id"], h["quorum"]) for h in document["histories"]] == [("replace-member", True), ("survivor", False)]
    golden("".join(report.text(explain=True).partition("If the data")[1:]))


@pytest.mark.slow
@pytest.mark.parametrize("prefix", ["/registry", "/own"])
def test_real_disks_are_compared_with_the_writes_that_only_their_logs_have(prefix):
    def made(day):
        return json.dumps({"metadata": {"creationTimestamp": f"2026-04-{day}T00:00:00Z"}})

    with real.cluster(1, "3.5", "--backend-batch-interval=1h") as (one,), real.cluster(1) as (two,):
        for m in (one, two):
            for name in ("same", "changed", "deleted"):
                m.put(f"{prefix}/configmaps/shop/{name}", made("01"))
        one.call("kv/deleterange", key=real.b64(f"{prefix}/configmaps/shop/deleted"))
        one.snapshot()
        two.snapshot()
        one.put(f"{prefix}/configmaps/shop/changed", made("02"))
        one.put(f"{prefix}/leases/shop/lock", '{"spec":{"renewTime":"2026-04-09T00:00:00.000000Z"}}')
        one.put(f"{prefix}/secrets/shop/new", "k8s:enc:aescbc:v1:key:x")
        one.kill()
        two.kill()
        with real.disks_of([one, two]) as disks:
            for disk, name in zip(disks, ("m1", "m2"), strict=True):
                disk.name = name
                disk.read_log()
            cluster_facts = cluster("killed killed", histories=(("m1",), ("m2",)))
            first, second = compare_histories(cluster_facts, disks, prefix)
            assert first.revision > disks[0].revision
            damaged, alone = compare_histories(changed(cluster_facts, fault="database-damaged"), disks, prefix)
    assert (first.only.names, second.only.names) == (("secrets/shop/new",), ("configmaps/shop/deleted",))
    assert first.different.names == second.different.names == ("configmaps/shop/changed",)
    assert [at[8:10] for at in (first.last_write, first.newest_object, second.last_write)] == ["09", "02", "01"]
    assert (bool(damaged.unread), alone.only) == (True, None)


@pytest.mark.slow
@pytest.mark.parametrize("ends_with_a_write", [True, False])
def test_a_forced_cluster_grows_only_if_its_log_has_all_writes(ends_with_a_write):
    with real.cluster(2) as (members, other):
        members.put("/last")
        if not ends_with_a_write:  # the next entry records the commit
            members.call("lease/grant", TTL=600)
        members.snapshot()
        members.kill()
        other.kill()
        members.start([members], "--force-new-cluster")
        members.wait()
        members.put("/later")
        members.snapshot()
        members.kill()
        with real.disks_of([members]) as disks:
            disks[0].read_log()
            is_cut = not any(b"/last" in data for _, data in disks[0].entries.between(0, disks[0].entries.last))
            (found,) = compare_histories(cluster("up", histories=(("m1",),)), disks, "/registry")
    cluster_facts = split_cluster("forced stopped", "m1", "m2", knows="m1")
    cluster_facts = replace(cluster_facts, rivals=(replace(found, if_chosen=cluster_facts.rivals[0].if_chosen),))
    assert list_choices(situation(cluster_facts))[0].way.id is (Cure.SURVIVOR if is_cut else Cure.REPLACE)
