"""A revert asks the cluster nothing if the hosts' own files confirm the team's plan."""

from dataclasses import replace

from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.triage.plan_writing import surveying
from runbook.triage.plan_writing.validation import make_draft
from tests.support.discovered_hosts import Machines, cluster, draft_plan, places


def survey(planned):
    machines = cluster()
    return surveying.survey(Machines({machine.ip: machine for machine in machines}), places(machines), planned)


def test_the_files_alone_give_the_nodes_of_a_whole_survey():
    whole = draft_plan(cluster())

    hosts = survey(whole.nodes)

    assert not any(host.statuses or host.registered.nodes for host in hosts)
    assert make_draft(hosts, SnapshotCandidate()).nodes == whole.nodes


def test_the_cluster_is_asked_if_the_plan_lacks_a_member():
    hosts = survey(draft_plan(cluster()).nodes[1:])
    assert all(host.statuses for host in hosts)


def test_the_cluster_is_asked_if_the_plan_has_another_client_certificate():
    first, *others = draft_plan(cluster()).nodes
    hosts = survey([replace(first, paths=replace(first.paths, etcd_cert="/root/client.crt")), *others])
    assert all(host.statuses for host in hosts)
