"""What the survey's collectors make of the hosts of ``healthy_cluster``, with three workers, at the time ``NOW``."""

import functools
import json
from dataclasses import replace

from runbook.control_plane.facts.collecting import Visit, collect
from runbook.control_plane.facts.discovering.setup import SETUP
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberFacts, MemberListEntry
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.facts.subjects import collectors
from runbook.hosts.programs import certificate_files, node_listing
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Result, Target
from tests.support.healthy_cluster import NOW, RUN_INPUTS, WORKERS, HealthyHosts, certificates_text, change_answer


def _node(number):
    address = f"10.0.1.{9 + number}"
    return Node(f"m{number}", f"cp{number}", (f"https://{address}:2380",), (f"https://{address}:2379",))


def _registered(n, usual):
    listing = json.loads(usual.out)
    first, *_, worker = map(json.dumps, listing["items"])
    items = [first.replace("m1", one.name).replace("10.0.1.10", one.address) for one in n.plan.nodes]
    items += [worker.replace("w1", name).replace("10.0.1.50", f"10.0.1.{at}") for at, name in enumerate(WORKERS, 50)]
    return Result(0, json.dumps(listing | {"items": list(map(json.loads, items))}))


@functools.cache
def collect_facts(*nodes):
    """Return the facts of the hosts of a cluster with these control planes."""
    plan = Plan("prod", nodes)
    dated = change_answer(
        certificate_files.READ_SCRIPT, lambda target, _: Result(0, certificates_text(target.node, at=NOW)), on=""
    )
    hosts = HealthyHosts(plan, [dated, change_answer(node_listing.FIRST_PAGE, _registered, on="")])
    targets = [Target(plan, RUN_INPUTS, node) for node in nodes]
    first = collect(hosts, list(map(Visit, targets)), [SETUP])
    facts = collect(hosts, [Visit(target, first.host(target.name).setup.config) for target in targets], collectors())
    assert first.not_checked + facts.not_checked == (), facts.not_checked
    return facts


def healthy_facts(count=3):
    """Return the facts with the verdict on etcd's data, which no collector gives."""
    facts = collect_facts(*map(_node, range(1, count + 1)))
    statuses = {host.node: host.member.status for host in facts.hosts}
    members = tuple(
        MemberFacts(
            node,
            MemberDataState.INTACT,
            id=own.member_id,
            revision=own.revision,
            has_database=True,
            answers=True,
            serves=True,
        )
        for node, own in statuses.items()
    )
    roster = tuple(MemberListEntry(m.id, m.name, m.node.peer_urls) for m in members)
    return replace(facts, etcd=ClusterFacts(members, count, SnapshotCandidate(), "member://freshest", roster=roster))
