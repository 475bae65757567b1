"""A member list whose peer URLs differ from the members' settings."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.triage.decision import decide, is_restore_needless
from runbook.triage.situation import Situation
from tests.support.survey_cases import facts_of
from tests.unit.triage.sketches import cluster, situation

WRONG = ["http://cp{}:2380", "https://cp{}:2390", "https://localhost:238{}"]


def listed_at(states, url, ids=(1, 2, 3), **facts):
    cluster_facts = cluster(states, **facts)
    roster = (
        replace(entry, peer_urls=(url.format(entry.id),)) if entry.id in ids else entry
        for entry in cluster_facts.roster
    )
    return situation(replace(cluster_facts, roster=tuple(roster)))


@pytest.mark.parametrize("url", WRONG)
@pytest.mark.parametrize(
    ("states", "ids"),
    [
        ("waits waits waits", (1, 2, 3)),
        ("waits waits waits", (2, 3)),
        ("stopped stopped stopped", (1, 2, 3)),
        ("waits waits wiped", (2,)),
    ],
)
def test_without_a_quorum_the_members_own_data_is_restored(url, states, ids):
    this_situation = listed_at(states, url, ids)
    way = decide(this_situation)[0]
    assert (way.id, way.source, is_restore_needless(this_situation)) == (Cure.SURVIVOR, "member://freshest", False)
    assert url.format(2) in way.why
    assert "https://cp2:2380" in way.why


@pytest.mark.parametrize(
    ("states", "url", "ids"),
    [
        pytest.param("stopped stopped stopped", WRONG[0], (3,), id="the others make a quorum"),
        pytest.param("stopped stopped stopped", "https://etcd{}.example:2380", (1, 2, 3), id="the names may work"),
        pytest.param("stopped", WRONG[2], (1,), id="it needs no peer"),
        pytest.param("stopped stopped silent", WRONG[0], (1, 2, 3), id="an unread disk may be newer"),
    ],
)
def test_stopped_members_are_restarted_before_their_peer_urls_are_corrected(states, url, ids):
    assert decide(listed_at(states, url, ids))[0].id is Cure.RESTART


@pytest.mark.parametrize("url", WRONG)
@pytest.mark.parametrize(("third", "way"), [("up", Cure.NOTHING), ("waits", Cure.INVESTIGATE)])
def test_with_a_quorum_the_member_is_updated(url, third, way):
    this_situation = listed_at(f"up up {third}", url, (3,))
    (problem,) = (problem for problem in this_situation.analysis.roots if problem.service == "etcd")
    assert problem.remedy.endswith(" 3 --peer-urls=https://cp3:2380")
    assert decide(this_situation)[0].id is way


def test_another_spelling_is_no_difference():
    assert not listed_at("up up up", "https://CP{}:2380/").analysis.problems


def test_a_listed_url_on_which_the_member_listens_stays():
    roster = {1: {"peer_urls": ["https://10.0.1.11:2390"]}}
    hosts = {"m2": {"services": {"listen_peer_urls": ["https://10.0.1.11:2390"]}}}
    (problem,) = Situation.from_facts(facts_of({"etcd": {"roster": roster}, "hosts": hosts})).analysis.problems
    assert "--initial-advertise-peer-urls in /etc/kubernetes/manifests/etcd.yaml" in problem.remedy


def test_addresses_that_the_hosts_never_had_are_no_move():
    roster = {index: {"peer_urls": [f"https://10.9.9.{index}:2380"]} for index in range(3)}
    etcd = {"roster": roster, "survivor": "member://freshest"}
    this_situation = Situation.from_facts(facts_of({"etcd": etcd, "members": {"all": {"serves": False}}}))
    assert decide(this_situation)[0].id is Cure.SURVIVOR
