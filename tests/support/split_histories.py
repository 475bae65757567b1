"""Triage of a cluster whose members have competing histories."""

from dataclasses import replace

from runbook.control_plane.facts.records.etcd import CompetingHistory
from runbook.triage.choices import assume_history_is_right
from tests.unit.triage.sketches import cluster


def split_cluster(states, *histories, knows="", **facts):
    """The first history has a quorum. ``knows`` is its member list, if that is not everyone."""
    hosts = tuple(tuple(one.split()) for one in histories)
    c = replace(cluster(states) if isinstance(states, str) else states, dispute="two histories", histories=hosts)
    roster = tuple(one for one in c.roster if one.name in (knows or one.name))
    ids, chosen = {one.name: one.id for one in roster}, assume_history_is_right(c, hosts[0])
    members = tuple(replace(m, id=ids.get(m.name, 0)) for m in chosen.members)
    chosen = replace(chosen, **{"members": members, "roster": roster, "voters": len(roster), **facts})
    return replace(c, rivals=(CompetingHistory(hosts[0], if_chosen=chosen),))
