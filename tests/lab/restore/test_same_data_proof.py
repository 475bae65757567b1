"""The cross-member proof on real clusters: each of its clauses made false, on clusters that etcd calls healthy.

Everything on these hosts but etcd is stopped, so nothing writes. Where a clause cannot be made false alone on a real
cluster, its docstring says why; the last tests prove those on real output with one figure changed.
"""

import contextlib
import json
import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

import pytest

from runbook.hosts.programs.member_view import planned_cluster
from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.plan.plan import Cluster
from runbook.plan.states import ProbeVerdict
from runbook.plan.step import Probe, Question, Result
from runbook.restore.actions.member_probes import probe_same_data_everywhere
from tests.lab.conftest import NAME
from tests.lab.messages import ETCD_ID, etcd_ids, mentions
from tests.lab.restore.rig import (
    ALARMS,
    ANSWERS,
    BUMP,
    CLAUSES,
    COMPACTED,
    ETCDCTL,
    HASHES,
    MEMBERS,
    OWN,
    ByHand,
    Restored,
    Rig,
    clause_of,
    objection,
    on_all,
    plan_of,
    sh,
)
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.gate("labs", most=12)]

ALL = set(CLAUSES)
EACH_HASH = r"(:2379 \D+\d+\D+\d+.*){3}"
NO_FIGURE = r"^\D+$"
"""Of the objections to the hashes, only the one to another cluster's member names no figure."""
HEALTHY = {"m1": True, "m2": True, "m3": True}
RUN = "proof-20260409t140000z-0a1b"
GOOD = Restored()
PLANNED = Cluster()
Edit = Callable[[Any], Any]


@pytest.fixture(scope="module")
def hand() -> Iterator[ByHand]:
    """Three hosts, where etcd alone runs."""
    lab = Lab.up(f"{NAME}-proof", nodes=3)
    try:
        yield ByHand(lab)
    finally:
        lab.down()


@pytest.fixture(scope="module")
def rig(hand: ByHand, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rig]:
    """The run; and snapshots of one lineage on every host: `one`, `two` a write later, and `full` with an alarm."""
    lab, tmp = hand.lab, tmp_path_factory.mktemp("proof")
    lab.fill(objects=30)
    for value in ("one", "two"):
        hand.put(value)
        hand.keep(lab.snapshot(tmp / f"{value}.db"), value)
    alarm(lab, "ACTIVATE")
    hand.keep(lab.snapshot(tmp / "full.db"), "full")
    alarm(lab, "DEACTIVATE")
    rig = Rig(lab, plan_of(lab, tmp / "one.db"), RUN)
    figures_of(rig, "one")
    yield rig
    rig.close()


def reconfigure(hand: ByHand, *words: str) -> None:
    """Change the members; for five seconds after its start etcd refuses to, as not all peers are known to be well."""
    argv = [*ETCDCTL, OWN, "member", *words]
    eventually(f"member {words[0]}", lambda: hand.lab.exec("m1", argv).returncode == 0, every=0.3)
    on_all(hand.names, lambda host: hand.etcdctl("get", "applied", host=host))  # a read waits for the change


def id_of(hand: ByHand, text: str) -> str:
    """The id of the member whose line of `member list` has this text."""
    return next(line.split(",")[0] for line in hand.etcdctl("member", "list").splitlines() if text in line)


def figures_of(rig: Rig, snapshot: str) -> None:
    """Stage this snapshot's figures in the run's directory."""
    script = 'mkdir -p -m 700 "$1"; etcdutl snapshot status "/root/$2.db" -w json > "$1/snapshot.json"'
    on_all(
        (target.name for target in rig.nodes), lambda host: sh(rig.lab, host, script, rig.nodes[0].run_dir, snapshot)
    )


def alarm(lab: Lab, action: str, kind: str = "NOSPACE") -> None:
    """Raise or end an alarm of m1, as etcd itself does where its quota is used up."""

    def call() -> None:
        with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd:
            own = etcd.call("/v3/maintenance/status", {})["header"]["member_id"]
            etcd.call("/v3/maintenance/alarm", {"action": action, "memberID": own, "alarm": kind})

    lab.in_operator(call)


def settled(hand: ByHand, count: int = 3) -> None:
    """Every member has said where it serves, follows the same leader, and has applied the same entries."""

    def seen() -> bool:
        status = json.loads(hand.etcdctl("endpoint", "status", "--cluster", "-w", "json"))
        views = {(s["Status"].get("leader"), s["Status"]["raftAppliedIndex"]) for s in status}
        return len(status) == count and len(views) == 1 and all(views.pop())

    eventually(f"{count} members are settled", seen)


def proof(rig: Rig, cluster: Cluster = PLANNED, *, brief: bool = False) -> dict[str, Probe]:
    """The proof, for each host; of another plan where its cluster is another."""
    plan = replace(rig.plan, cluster=cluster)
    return {target.name: probe_same_data_everywhere(replace(target, plan=plan), brief=brief) for target in rig.nodes}


def told(rig: Rig, cluster: Cluster = PLANNED) -> dict[str, str]:
    """What a responder reads: each host's first objection."""
    return {host: answer.reason_text for host, answer in rig.ask(proof(rig, cluster)).items()}


def on_every_host(found: dict[str, dict[str, str]], clauses: set[str]) -> dict[str, list[str]]:
    """These clauses and no others are denied on all three hosts, the hashes on the one that asks all members for them.

    By clause, what the hosts say.
    """
    elsewhere = clauses - {HASHES}
    assert {host: set(said) for host, said in found.items()} == {"m1": clauses, "m2": elsewhere, "m3": elsewhere}, found
    return {clause: [said[clause] for said in found.values() if clause in said] for clause in clauses}


def other_members(rig: Rig, saw: str) -> bool:
    """Whether the objection lists the ids of members, and not just the planned ones."""
    ids = {int(id_, 16) for id_ in etcd_ids(saw)}
    cluster, members = planned_cluster(rig.nodes[0])
    return bool(ids) and cluster not in ids and ids != set(members)


# --- yes ---


def test_the_proof_passes_on_every_host_of_a_restored_cluster(hand: ByHand, rig: Rig) -> None:
    hand.build(GOOD, RUN)
    answers = rig.wait({host: probe.within(120) for host, probe in proof(rig).items()})
    assert {host: (answer.verdict, answer.reason_text) for host, answer in answers.items()} == dict.fromkeys(
        answers, (ProbeVerdict.YES, "")
    )
    assert set(rig.objections(proof(rig))["m1"]) == set()
    assert {clause_of(q) for q in proof(rig)["m1"].questions} == ALL
    assert rig.objections(proof(rig, brief=True)) == {"m1": {}, "m2": {}, "m3": {}}


def test_the_proof_still_passes_after_later_writes(hand: ByHand, rig: Rig) -> None:
    hand.build(GOOD, RUN)
    hand.spoil()
    settled(hand)
    for number in range(5):
        hand.put(f"later {number}")
    assert rig.objections(proof(rig)) == {"m1": {}, "m2": {}, "m3": {}}


# --- the members ---


def test_the_proof_fails_with_a_member_more_than_planned(hand: ByHand, rig: Rig) -> None:
    hand.build(GOOD, RUN)
    settled(hand)
    reconfigure(hand, "add", "m4", "--peer-urls=https://10.0.1.99:2380")
    said = on_every_host(rig.objections(proof(rig)), {MEMBERS})[MEMBERS]
    assert all("(unstarted)=https://10.0.1.99:2380" in s for s in said)
    hand.all_healthy()
    reconfigure(hand, "remove", id_of(hand, "10.0.1.99"))
    assert rig.objections(proof(rig)) == {"m1": {}, "m2": {}, "m3": {}}


def test_the_proof_fails_with_other_peer_urls_than_planned(hand: ByHand, rig: Rig) -> None:
    hand.build(GOOD, RUN)
    settled(hand)
    id_ = id_of(hand, ", m3, ")
    reconfigure(hand, "update", id_, "--peer-urls=https://10.0.1.12:2380,https://10.0.1.12:2390")
    said = on_every_host(rig.objections(proof(rig)), {MEMBERS})[MEMBERS]
    assert all("m3=https://10.0.1.12:2380/https://10.0.1.12:2390" in s for s in said)
    hand.all_healthy()
    reconfigure(hand, "update", id_, "--peer-urls=https://10.0.1.12:2380")
    assert rig.objections(proof(rig)) == {"m1": {}, "m2": {}, "m3": {}}


def test_a_learner_is_never_a_planned_member(hand: ByHand, rig: Rig) -> None:
    """The learner's own clause cannot be reached on a real cluster; it is proven on crafted output below.

    Etcd puts the time into the id of a member that is added, and etcdutl makes every member a voter: the planned ids
    are always voters'.
    """
    hand.build(GOOD, RUN)
    settled(hand)
    reconfigure(hand, "add", "m4", "--learner", "--peer-urls=https://10.0.1.99:2380")
    assert '"isLearner":true' in hand.etcdctl("member", "list", "-w", "json")
    said = on_every_host(rig.objections(proof(rig)), {MEMBERS})[MEMBERS]
    assert all("=https://10.0.1.99:2380" in s for s in said)
    reconfigure(hand, "remove", id_of(hand, "10.0.1.99"))
    assert rig.objections(proof(rig)) == {"m1": {}, "m2": {}, "m3": {}}


# --- the cluster's id ---


def test_the_proof_fails_if_the_planned_members_are_in_another_cluster(hand: ByHand, rig: Rig) -> None:
    """The one way to the planned member ids with another cluster id: restored with a fourth, which is then removed.

    Whoever names the cluster says so, hence three clauses; history and alarms do not.
    """
    hand.build(replace(GOOD, others="m4=https://10.0.1.99:2380"), RUN)
    hand.spoil()
    settled(hand)
    reconfigure(hand, "remove", id_of(hand, "10.0.1.99"))
    settled(hand)
    said = on_every_host(rig.objections(proof(rig)), {MEMBERS, HASHES, ANSWERS})
    assert all(rig.cluster_id in s for s in said[MEMBERS])
    assert all(rig.cluster_id in s for s in said[ANSWERS])
    (hashes,) = said[HASHES]
    assert re.search(NO_FIGURE, hashes)
    hand.all_healthy()


def test_the_proof_fails_after_a_restore_with_another_token(hand: ByHand, rig: Rig) -> None:
    """The data is right, and compacted; but these members are another run's, or the old cluster's."""
    hand.build(replace(GOOD, token="etcd-cluster"), RUN)
    settled(hand)
    said = on_every_host(rig.objections(proof(rig)), {MEMBERS, HASHES, ANSWERS})
    assert all(rig.cluster_id in s for s in said[MEMBERS])
    assert all(other_members(rig, s) for s in said[ANSWERS])
    assert all(other_members(rig, s) and len(etcd_ids(s)) == 3 for s in said[HASHES])
    assert all(rig.cluster_id in s for s in told(rig).values())


def test_the_proof_fails_if_each_host_is_a_healthy_cluster_of_its_own(hand: ByHand, rig: Rig) -> None:
    """A restore without --initial-cluster of all: as many clusters as hosts, each healthy, each with all the data."""
    hand.build(replace(GOOD, alone=True), RUN)
    hand.all_healthy()
    said = on_every_host(rig.objections(proof(rig)), {MEMBERS, HASHES, ANSWERS})
    assert all(rig.cluster_id in s for s in said[MEMBERS])
    assert len({id_ for s in said[MEMBERS] for id_ in etcd_ids(s)} - {rig.cluster_id}) == 3, "three cluster ids"
    assert all(other_members(rig, s) for s in said[ANSWERS])


def test_the_proof_fails_for_an_empty_cluster_after_a_wrong_host_path(hand: ByHand, rig: Rig) -> None:
    """DirectoryOrCreate makes an empty directory of a typing error, and kubeadm's first node a new cluster in it."""
    hand.build(GOOD, RUN)
    hand.spoil()
    settled(hand)
    hand.stop("m1")
    hand.start("m1", edit="s|path: /var/lib/etcd$|path: /var/lib/etcd-typo|")
    hand.all_healthy()
    found = rig.objections(proof(rig))
    assert rig.cluster_id in found["m1"][MEMBERS]
    assert "future revision" in found["m1"][HASHES]
    for host in ("m2", "m3"):
        assert set(found[host]) == {ANSWERS}
        assert other_members(rig, found[host][ANSWERS])


# --- every member answers ---


def test_the_proof_fails_if_one_member_is_stopped(hand: ByHand, rig: Rig) -> None:
    """The hashes are asked of every member too, so two clauses say no, where all else is as planned."""
    hand.build(GOOD, RUN)
    hand.spoil()
    settled(hand)
    hand.stop("m3")
    eventually("the others are quorate", lambda: hand.healthy() == {"m1": True, "m2": True, "m3": False})
    probes = proof(rig)
    own = rig.ask({"m3": probes.pop("m3")})["m3"]  # the first question alone: each costs a whole time limit
    found = rig.objections(probes)
    for host in ("m1", "m2"):
        assert set(found[host]) == ({HASHES, ANSWERS} if host == "m1" else {ANSWERS})
        assert re.findall(r"\bm\d\b", found[host][ANSWERS].partition(":")[0]) == ["m3"]
    assert found["m1"][HASHES].startswith(objection(probes["m1"], HASHES))
    assert own.verdict is ProbeVerdict.NO
    assert own.reason_text.startswith(objection(probes["m1"], MEMBERS))


CUT = "ip rule add ipproto tcp dport 2380 prohibit; ip rule add ipproto tcp sport 2380 prohibit"
JOIN = "ip rule del ipproto tcp dport 2380; ip rule del ipproto tcp sport 2380"


def test_the_proof_fails_if_a_member_answers_but_has_no_leader(hand: ByHand, rig: Rig) -> None:
    """Its peers' port is cut off, its clients' is not: it still gives the right hash, and the rest are quorate."""
    hand.build(GOOD, RUN)
    hand.spoil()
    settled(hand)

    def only_m3_is_alone() -> bool:
        """If m3 was the leader, the other two first have an election."""
        every = f"--endpoints={','.join(f'https://{h.ip}:2379' for h in rig.lab.nodes)}"
        status = json.loads(sh(rig.lab, "m1", '"$@"', *ETCDCTL, every, "endpoint", "status", "-w", "json"))
        first, second, third = (s["Status"].get("leader") for s in status)
        return not third and first == second and first in {s["Status"]["header"]["member_id"] for s in status[:2]}

    sh(rig.lab, "m3", CUT)
    try:
        eventually("m3 knows that it is alone", only_m3_is_alone)
        probes = proof(rig)
        own = rig.ask({"m3": probes.pop("m3")})["m3"]
        found = rig.objections(probes)
    finally:
        sh(rig.lab, "m3", JOIN)
    for host in ("m1", "m2"):
        assert set(found[host]) == {ANSWERS}
        assert mentions(found[host][ANSWERS], "https://10.0.1.12:2379", "etcdserver: no leader")
    assert own.verdict is ProbeVerdict.NO
    assert own.reason_text.startswith(objection(probes["m1"], MEMBERS))
    settled(hand)
    assert rig.objections(proof(rig)) == {"m1": {}, "m2": {}, "m3": {}}


# --- the data ---


def test_the_proof_fails_with_different_data_at_the_same_revision(hand: ByHand, rig: Rig) -> None:
    """What the proof is for: same cluster, same revision, healthy 3/3, and other data on one member."""
    hand.build(replace(GOOD, odd=("two", BUMP - 1), checked=False), RUN)
    settled(hand)
    status = json.loads(hand.etcdctl("endpoint", "status", "--cluster", "-w", "json"))
    assert len({s["Status"]["header"]["revision"] for s in status}) == 1
    values = {h: hand.etcdctl("get", "/test/key", "--print-value-only", host=h).strip() for h in HEALTHY}
    assert values == {"m1": "one", "m2": "one", "m3": "two"}
    said = on_every_host(rig.objections(proof(rig)), {HASHES})[HASHES]
    assert all(re.search(EACH_HASH, s) for s in said)
    hand.all_healthy()
    assert set(rig.objections(proof(rig, brief=True))["m1"]) == {HASHES}


def test_the_proof_fails_if_one_host_has_another_snapshot_of_the_same_cluster(hand: ByHand, rig: Rig) -> None:
    """As it happens: one host was given a newer snapshot, with the same bump. etcd's own check at the start is on."""
    hand.build(replace(GOOD, odd=("two", BUMP)), RUN)
    settled(hand)
    values = {h: hand.etcdctl("get", "/test/key", "--print-value-only", host=h).strip() for h in HEALTHY}
    assert values == {"m1": "one", "m2": "one", "m3": "two"}
    said = on_every_host(rig.objections(proof(rig)), {HASHES})[HASHES]
    assert all(s.startswith(objection(proof(rig)["m1"], HASHES)) for s in said)
    hand.all_healthy()


def test_the_proof_fails_at_a_revision_below_the_restored_one(hand: ByHand, rig: Rig) -> None:
    """A revision that is not reached is not hashed: so "below" looks on a real cluster; the rest on crafted output.

    Alone it needs a plan without bump: where history is compacted up to the planned revision, it has been reached.
    """
    hand.build(replace(GOOD, bump=0), RUN)
    settled(hand)
    said = on_every_host(rig.objections(proof(rig)), {HASHES, COMPACTED})
    assert all("required revision is a future revision" in s for clause in said.values() for s in clause)
    plain = Cluster(bump_revision=0, mark_compacted=False)
    assert rig.objections(proof(rig, plain)) == {"m1": {}, "m2": {}, "m3": {}}
    figures_of(rig, "two")
    try:
        said = on_every_host(rig.objections(proof(rig, plain)), {HASHES})
    finally:
        figures_of(rig, "one")
    assert all("required revision is a future revision" in s for s in said[HASHES])


def test_the_proof_fails_if_the_history_is_not_compacted(hand: ByHand, rig: Rig) -> None:
    """Without both flags, under a plan that wants history compacted: nothing else is wrong."""
    hand.build(replace(GOOD, bump=0), RUN)
    settled(hand)
    said = on_every_host(rig.objections(proof(rig, Cluster(bump_revision=0))), {COMPACTED})
    assert said[COMPACTED] == [objection(proof(rig)["m1"], COMPACTED, code=0)] * 3


def test_the_proof_fails_if_the_compaction_is_one_revision_short(hand: ByHand, rig: Rig) -> None:
    """A bump one too small, and one write since: the revision is right, the hashes are equal, the history is not."""
    hand.build(replace(GOOD, bump=BUMP - 1), RUN)
    hand.spoil()
    settled(hand)
    hand.put("later")
    settled(hand)
    on_every_host(rig.objections(proof(rig)), {COMPACTED})


# --- alarms ---


@pytest.mark.parametrize("raised", ["since", "in the snapshot"])
def test_the_proof_fails_while_an_alarm_is_active(hand: ByHand, rig: Rig, raised: str) -> None:
    """A member's status carries its alarms, so two clauses say no; the responder reads the one with the advice."""
    hand.build(GOOD if raised == "since" else replace(GOOD, snapshot="full"), RUN)
    hand.spoil()
    figures_of(rig, "one" if raised == "since" else "full")
    try:
        settled(hand)
        if raised == "since":
            alarm(rig.lab, "ACTIVATE")
            settled(hand)
        said = on_every_host(rig.objections(proof(rig)), {ALARMS, ANSWERS})
        read = told(rig)
        hand.etcdctl("alarm", "disarm")
        settled(hand)
        assert rig.objections(proof(rig)) == {"m1": {}, "m2": {}, "m3": {}}
    finally:
        figures_of(rig, "one")
    assert all("NOSPACE on " in s for s in said[ALARMS])
    assert all(mentions(s, ":2379", "NOSPACE") for s in said[ANSWERS])
    assert all("quota-backend-bytes" in s for s in read.values())


# --- what no real cluster shows alone: real output, with one thing changed ---


@pytest.fixture(scope="module")
def recorded(hand: ByHand, rig: Rig) -> dict[str, tuple[Question, Result]]:
    """Each question of the proof, with m1's real answer in a restored cluster, which is yes."""
    hand.build(GOOD, RUN)
    settled(hand)
    probe = proof(rig)["m1"]
    answers = rig.answers({"m1": [q.command for q in probe.questions]})["m1"]
    found = {clause_of(q): (q, r) for q, r in zip(probe.questions, answers, strict=True)}
    assert {q.judge(r) for q, r in found.values()} == {""}
    return found


def learner(members: Any) -> None:
    members["members"][1]["isLearner"] = True


def no_leader(status: Any) -> None:
    del status[1]["Status"]["leader"]


def two_leaders(status: Any) -> None:
    status[1]["Status"]["leader"] = status[1]["Status"]["leader"] ^ 1


def other_cluster(status: Any) -> None:
    status[2]["Status"]["header"]["cluster_id"] ^= 1


def one_missing(listed: Any) -> None:
    del listed[1]


def twice(listed: Any) -> None:
    listed[1] = listed[0]


def low(hashes: Any) -> None:
    hashes[1]["HashKV"]["header"]["revision"] -= 1


def other_hash(hashes: Any) -> None:
    hashes[1]["HashKV"]["hash"] ^= 1


def other_compaction(hashes: Any) -> None:
    hashes[1]["HashKV"]["compact_revision"] -= 1


def foreign_hash(hashes: Any) -> None:
    hashes[1]["HashKV"]["header"]["cluster_id"] ^= 1


def corrupt(alarms: Any) -> None:
    alarms["alarms"] = [{"memberID": 7, "alarm": 2}]


@pytest.mark.parametrize(
    ("clause", "change", "figures"),
    [
        (MEMBERS, learner, r": m2$"),
        (ANSWERS, no_leader, r"https://10.0.1.11:2379\D+$"),
        (ANSWERS, two_leaders, rf"^\D+{ETCD_ID}, {ETCD_ID}$"),
        (ANSWERS, other_cluster, rf"https://10.0.1.12:2379.*{ETCD_ID}.*{ETCD_ID}"),
        (ANSWERS, one_missing, r" 2 .* 3 .* m2$"),
        (ANSWERS, twice, rf"({ETCD_ID}), \1"),
        (HASHES, one_missing, rf" 2 .*\({ETCD_ID}, {ETCD_ID}\)"),
        (HASHES, twice, rf"({ETCD_ID}), \1"),
        (HASHES, low, r"https://10.0.1.11:2379\D+\d+\D+\d+$"),
        (HASHES, other_hash, EACH_HASH),
        (HASHES, other_compaction, EACH_HASH),
        (HASHES, foreign_hash, NO_FIGURE),
        (ALARMS, corrupt, "CORRUPT on 7"),
    ],
    ids=lambda value: value.__name__ if callable(value) else value if value in ALL else "",
)
def test_each_clause_of_the_proof_fails_on_a_crafted_answer(
    recorded: dict[str, tuple[Question, Result]], clause: str, change: Edit, figures: str
) -> None:
    """Why not on a real cluster.

    A learner: see above. No leader, two leaders: a member that knows no leader says so among its errors, and two
    leaders last for less than an election. A lower revision: etcd refuses to hash. A hash or status of too few
    members, with exit code 0: etcdctl exits 1 there. Another hash, compaction or cluster: seen above.
    """
    question, result = recorded[clause]
    *head, body = result.out.strip().split("\n")  # hashkv's has the revision before it
    answer = json.loads(body)
    change(answer)
    crafted = "\n".join([*head, json.dumps(answer)])
    assert re.search(figures, str(question.judge(replace(result, out=crafted))))


@pytest.mark.parametrize("clause", sorted(ALL))
def test_a_missing_or_garbled_answer_never_passes_a_clause(
    recorded: dict[str, tuple[Question, Result]], clause: str
) -> None:
    question, result = recorded[clause]
    assert question.judge(Result(1, "", "Error: context deadline exceeded"))
    if clause != COMPACTED:  # there, success is the "no" itself
        assert question.judge(Result(0, "", ""))
        assert question.judge(replace(result, out="garbage"))
    else:
        assert question.judge(Result(0, "", ""))


def test_each_host_asks_only_its_own_member(rig: Rig) -> None:
    """Each host asks its own member alone: nothing goes through another host or a load balancer."""
    for target in rig.nodes:
        for question in probe_same_data_everywhere(target).questions:
            assert f"--endpoints={','.join(target.node.client_urls)}" in question.command.unmasked_argv()
