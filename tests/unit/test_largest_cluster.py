"""Kubernetes' own limits, simulated: 5,000 Nodes, 150,000 pods, and 8 GB."""

import json
import subprocess
import threading
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from runbook.base.errors import Halted
from runbook.engine.runs import journal
from runbook.hosts import connecting, remote_command
from runbook.hosts.connection import Link
from runbook.hosts.parallel import SshHosts
from runbook.hosts.programs import node_listing
from runbook.plan.events import Event
from runbook.plan.file import load
from runbook.plan.plan import Timeouts, Worker
from runbook.plan.sequels import ask_with_sequels
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import Claim
from runbook.plan.workers import MAX_PARALLEL_WORKERS, WorkersBefore
from runbook.restore.actions.member_probes import probe_same_data_everywhere
from runbook.restore.checks.verify import workloads
from runbook.restore.checks.verify.etcd import EtcdHealthy
from tests.support.healthy_cluster import (
    PLAN,
    RUN_INPUTS,
    HealthyHosts,
    findings,
    leases_json,
    nodes_json,
    not_ok,
    plain_argv,
)

NAMES = [f"ip-10-0-{number}.eu-central-1.compute.internal" for number in range(5000)]
LARGEST = replace(PLAN, workers=tuple(map(Worker, NAMES)))


class Servers(HealthyHosts):
    """Three API servers of one cluster. ``listed`` has the host of each answer with all Nodes or Leases."""

    def __init__(self, without_heartbeat=()):
        super().__init__(LARGEST)
        self.listed = []
        nodes, leases = json.loads(nodes_json()), json.loads(leases_json())
        for name in NAMES:
            revision = "5" if name in without_heartbeat else "1000001005"
            leases["items"].append({"metadata": {"name": name, "resourceVersion": revision}})
            ready = {"conditions": [{"type": "Ready", "status": "True"}]}
            nodes["items"].append({"metadata": {"name": name}, "status": ready})
        self.pages = {node_listing.FIRST_PAGE: nodes, node_listing.HEARTBEATS: leases}

    def _answer(self, n, command):
        last = plain_argv(command)[-1]
        if whole := self.pages.get(last):
            return Result(0, json.dumps({**whole, "metadata": {"continue": n.name}, "items": whole["items"][:20]}))
        for whole in self.pages.values():
            if "go-template" in last and whole["kind"] in last:
                self.listed.append(n.name)
                return Result(0, f"\n== all nodes\n{json.dumps(whole)}")
        return super()._answer(n, command)


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize(("group", "lists"), [("return", 3), ("verify", 2)])
def test_the_checks_pass_with_one_servers_lists_and_a_few_workers(group, lists):
    hosts = Servers()
    assert not [f for f in findings(group=group, plan=LARGEST, hosts=hosts) if f.severity == "blocks"]
    assert set(hosts.listed) == {"m1"}
    assert len(hosts.listed) == lists
    assert not {host for asks in hosts.asked for host in asks} & set(NAMES[MAX_PARALLEL_WORKERS:])


@pytest.mark.sampled
@pytest.mark.slow
def test_the_last_node_is_awaited_with_few_listings():
    hosts, inputs = Servers(NAMES[-1:]), replace(RUN_INPUTS, workers=WorkersBefore(working=tuple(NAMES)))
    (found,) = not_ok(findings(group="verify", plan=LARGEST, hosts=hosts, inputs=inputs))
    assert (found.severity, NAMES[-1] in found.saw) == ("blocks", True)
    assert len(hosts.listed) <= 2 * 16


@pytest.mark.sampled
def test_another_cluster_is_asked_itself_and_a_failed_answer_is_not_shared():
    def ask(asks):
        return {host: [Result(1 if host == "a" else 0, host)] for host in asks}

    clusters = {"a": "one", "b": "one", "c": "two", "d": "two"}
    got = ask_with_sequels(ask, {host: [Command(("list",), shared_key=cluster)] for host, cluster in clusters.items()})
    assert [results[0].out for results in got.values()] == ["a", "b", "c", "c"]


@pytest.mark.sampled
@pytest.mark.slow
def test_workers_are_visited_in_batches_after_the_control_planes(monkeypatch):
    order, connected, most, lock = [], set(), [], threading.Lock()

    def ask(link, _):
        with lock:
            order.append(link.address.name)
            connected.add(link.address.name)
            most.append(len(connected))
        return (Result(0),)

    monkeypatch.setattr(remote_command, "ask", ask)
    monkeypatch.setattr(Link, "close", lambda link: connected.discard(link.address.name))
    nodes = [node.name for node in PLAN.nodes]
    ssh_hosts = SshHosts(connecting.plan_targets(LARGEST, RUN_INPUTS), Claim(1))
    assert list(ssh_hosts.ask({name: [Command(("true",))] for name in (*NAMES, *nodes)})) == [*NAMES, *nodes]
    assert (sorted(order[:3]), max(most)) == (nodes, 3 + MAX_PARALLEL_WORKERS)


@pytest.mark.sampled
@pytest.mark.slow
def test_a_plan_may_name_every_worker_with_its_login():
    path = Path(__file__).parents[2] / "plans/ha.yaml"
    plan = yaml.safe_load(path.read_text())
    del plan["spec"]["verify"], plan["spec"]["notify"]  # PyYAML reads their key `on` as true
    plan["spec"]["workers"] = [{"host": name, "ssh": {"user": "ops", "port": 2222}} for name in NAMES]
    assert len(load.read(json.dumps(plan, indent=1).encode(), path)[0].workers) == len(NAMES)


@pytest.mark.sampled
@pytest.mark.slow
def test_of_all_pods_only_a_few_lines_travel(tmp_path):
    (tmp_path / "table").write_text("".join(f"shop p{number} 0/1 Pending 0 5d\n" for number in range(150_000)))
    said = subprocess.check_output(
        ["sh", "-c", workloads.UNHEALTHY_PODS_SCRIPT, "runbook", "sh", "-c", "cat table"], cwd=tmp_path
    )
    assert (len(said) < 200, said.split()[-2:]) == (True, [b"150000", b"150000"])


@pytest.mark.sampled
@pytest.mark.parametrize("absent", [(), ("m3",)])
@pytest.mark.parametrize("quorum", [120, 600])
def test_each_member_has_half_the_time_of_a_quorum_for_its_hash(quorum, absent):
    target = Target(replace(PLAN, timeouts=Timeouts(quorum=quorum)), replace(RUN_INPUTS, absent=absent), PLAN.nodes[0])
    for command in (
        EtcdHealthy().all_host_commands(target)[0],
        probe_same_data_everywhere(target, brief=True).questions[-1].command,
    ):
        assert f"--command-timeout={quorum * 500 - 250}ms" in command.argv
        assert command.timeout > 3 * quorum / 2


@pytest.mark.sampled
@pytest.mark.parametrize("limit", ["MAX_BYTES", "MAX_VALUES"])
def test_the_journal_takes_no_line_that_its_reader_would_refuse(tmp_path, monkeypatch, limit):
    monkeypatch.setattr(journal, limit, 4000)
    written = journal.Journal(tmp_path / "journal.jsonl")
    with pytest.raises(Halted):
        written.append(Event.COUNTING, {"workers": NAMES})
    written.close()
    assert journal.read(written.path) == ([], 0)
