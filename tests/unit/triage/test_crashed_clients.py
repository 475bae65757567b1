"""A server whose client has crashed is not called down, and the cluster is not called healthy either."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records import NotChecked
from tests.unit.triage.sketches import cluster, facts_of, replay

CRASH = "fatal error: runtime: out of memory"


def triage_with_crashes_on(*names):
    healthy = cluster("up up up")
    facts = facts_of(healthy)
    members = [replace(one, answers=False, serves=False) if one.name in names else one for one in healthy.members]
    hosts = [replace(host, member=None) if host.name in names else host for host in facts.hosts]
    gaps = [NotChecked("member", name, f"etcd's status on {name}: {CRASH}") for name in names]
    etcd = replace(healthy, members=tuple(members))
    return replay(replace(facts, hosts=tuple(hosts), not_checked=tuple(gaps), etcd=etcd), Path("facts.json"))


@pytest.mark.parametrize(
    "names", [pytest.param(["m2"], id="one host"), pytest.param(["m1", "m2", "m3"], id="every host")]
)
def test_the_verdict_names_the_crash_and_no_fault_of_etcd(names):
    result = triage_with_crashes_on(*names)
    assert result.situation.faults == []
    assert result.ways[0].id is Cure.INVESTIGATE
    assert CRASH in result.ways[0].why


@pytest.mark.parametrize("field", ["api", "routes"])
def test_a_cluster_is_not_called_healthy_if_kubectl_has_crashed_on_one_host(field):
    facts = facts_of(cluster("up up up"))
    hosts = tuple(replace(host, **{field: None}) if host.name == "m2" else host for host in facts.hosts)
    gaps = (NotChecked(field, "m2", CRASH),)
    result = replay(replace(facts, hosts=hosts, not_checked=gaps), Path("facts.json"))
    assert result.ways[0].id is Cure.INVESTIGATE
    assert CRASH in result.ways[0].why
