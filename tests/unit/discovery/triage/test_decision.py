"""Triage's decision on made-up facts. tests/faults/triage has real clusters."""

from __future__ import annotations

import itertools
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from runbook.cli.triage import triage
from runbook.discovery.draft import Source
from runbook.discovery.triage.decision import Kind, decide, warnings
from runbook.discovery.triage.facts import API, ETCD, KUBELET, Cluster, Data, Deletion, Member
from runbook.discovery.triage.member_data import deletions, judge
from runbook.discovery.triage.repairs import REPAIRS
from runbook.discovery.triage.report import Report
from runbook.model.plan import Node
from runbook.snapshots.recovery.disks import CopiedDisk
from runbook.snapshots.recovery.history import Event
from tests.support.golden import golden

UP = {"data": Data.INTACT, "answers": True, "serves": True, "api_ready": True, "revision": 900, "has_database": True}
STATES: dict[str, dict[str, Any]] = {
    "up": UP,
    "waits": UP | {"serves": False, "api_ready": False},
    "no-api": UP | {"api_ready": False, "stopped": (API,)},
    "expired": UP | {"expired": ("peer.crt",)},
    "corrupt": UP | {"data": Data.CORRUPT},
    "empty": UP | {"data": Data.EMPTY, "serves": False, "revision": 9},
    "stopped": {"data": Data.INTACT, "stopped": (KUBELET, ETCD)},
    "wiped": {"data": Data.MISSING},
    "silent": {},
    "no-ssh": {"serves": True},
}
DELETED = (Deletion("payments", 500, "", 3),)
UNTIL = "until=before-delete:namespace/payments"


def cluster(states: str, **facts: Any) -> Cluster:
    members = []
    for n, state in enumerate(states.split(), 1):
        node = Node(f"m{n}", f"cp{n}", (f"https://cp{n}:2380",), (f"https://cp{n}:2379",))
        members.append(Member(node, id=n, etcdctl=("etcdctl",), **STATES[state]))
    survivor = "member://freshest" * any(m.data is Data.INTACT for m in members)
    return replace(Cluster(tuple(members), len(members), Source(), survivor), **facts)


@pytest.mark.parametrize(
    ("states", "facts", "ways"),
    [
        ("up up up", {"snapshot": Source("file:///s")}, "nothing snapshot"),
        ("up no-ssh no-ssh", {}, "nothing"),
        ("up up no-api", {}, "restart"),
        ("up up silent", {}, "restart replace-member"),
        ("waits waits waits", {}, "restart survivor"),
        ("waits silent silent", {}, "restart survivor"),
        ("empty silent silent", {}, "restart snapshot"),
        ("wiped stopped waits", {}, "restart survivor"),
        ("up up up wiped stopped", {}, "restart replace-member"),
        ("expired up wiped", {}, "renew-certificates replace-member"),
        ("no-api up up", {"alarms": ("NOSPACE",)}, "clear-alarm restart"),
        ("waits stopped stopped", {"alarms": ("NOSPACE",)}, "restart survivor"),
        ("no-api no-api corrupt", {"alarms": ("CORRUPT",)}, "replace-member restart"),
        ("up up stopped corrupt", {"voters": 3}, "restart"),
        ("corrupt corrupt corrupt", {"alarms": ("CORRUPT",)}, "snapshot"),
        ("empty up up", {}, "replace-member"),
        ("up wiped up", {"voters": 2}, "replace-member"),
        ("up up up wiped wiped", {}, "replace-member"),
        ("waits wiped", {}, "survivor"),
        ("empty wiped stopped", {"snapshot": Source("file:///s")}, "survivor snapshot"),
        ("up up up", {"deletions": DELETED}, "point-in-time nothing"),
        ("up up wiped", {"deletions": DELETED}, "replace-member point-in-time"),
        ("empty wiped wiped", {}, "snapshot"),
        ("empty", {}, "snapshot"),
    ],
)
def test_the_open_ways_in_their_order(states: str, facts: dict[str, Any], ways: str) -> None:
    assert [way.id for way in decide(cluster(states, **facts)) if way.open] == ways.split()


def test_every_mix_has_a_way_and_no_restore_while_a_majority_has_data() -> None:
    for states in itertools.combinations_with_replacement(STATES, 3):
        c = cluster(" ".join(states))
        first, *others = ways = decide(c)
        assert first.open, states
        assert sorted(way.id for way in ways) == sorted(Kind)
        assert all(way.why_not and way.loses and way.outage for way in others if way.open)
        assert all(list(REPAIRS[way.id](c)) for way in ways if way.open and way.id in REPAIRS), states
        if sum(state in ("corrupt", "empty", "wiped") for state in states) < 2:
            assert first.id in (Kind.NOTHING, *REPAIRS), states


@pytest.mark.parametrize(
    ("taken", "compacted", "kind", "source"),
    [
        (400, 0, Kind.POINT, f"s3://b/?latest&{UNTIL}"),
        (500, 499, Kind.POINT, f"member://freshest?{UNTIL}"),
        (100, 499, Kind.POINT, f"member://freshest?{UNTIL}"),
        (500, 500, Kind.POINT, ""),
        (None, 500, Kind.POINT, f"s3://b/?latest&{UNTIL}"),
        (100, 500, Kind.SNAPSHOT, "s3://b/?latest"),
    ],
)
def test_the_source_for_a_deletion(taken: int | None, compacted: int, kind: Kind, source: str) -> None:
    snapshot = Source("s3://b/?latest", revision=taken)
    way = decide(cluster("up", deletions=DELETED, snapshot=snapshot, compacted=compacted, logged=300))[0]
    assert (way.id, way.source) == (kind, source)


def test_a_deletion_counts_from_its_start_and_only_if_it_is_recent() -> None:
    log = ["delete namespaces/old", "terminate namespaces/a", "delete pods/a/p", "delete namespaces/a", "put pods/b/p"]
    changes = (
        Event(n, True, n * 100, verb, f"/registry/{key}".encode(), b"", 0)
        for n, (verb, key) in enumerate(map(str.split, log), 1)
    )
    assert deletions(changes, 150) == (1, (Deletion("a", 2, "1970-01-01T00:03:20Z", 1),))


def test_a_failed_read_condemns_no_member_that_serves(tmp_path: Path) -> None:
    unread = CopiedDisk(tmp_path, "m1")
    assert decide(judge(cluster("up", survivor=""), [unread], {}, 0))[0].id is Kind.NOTHING
    assert decide(judge(cluster("waits", survivor=""), [unread], {}, 0))[0].id is Kind.SNAPSHOT
    unread.close()


@pytest.mark.parametrize("word", ["--snapshot=member://m1", "--snapshot=a?until=5", "--since=x", "-o/dev/null/a"])
def test_bad_options(word: str) -> None:
    assert CliRunner().invoke(triage, ["--host=cp1.invalid", word]).exit_code == 2


def test_wording() -> None:
    texts = []
    for c in (cluster("empty up no-api"), cluster("expired up silent", alarms=("NOSPACE",), deletions=DELETED)):
        ways = (replace(w, steps=tuple(REPAIRS[w.id](c))) if w.open and w.id in REPAIRS else w for w in decide(c))
        texts.append(Report(c, tuple(ways), tuple(warnings(c))).text())
    golden("\n\n".join(texts))
