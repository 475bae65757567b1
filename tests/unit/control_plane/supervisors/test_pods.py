"""What the words of the procedure make of a host's answers: when is a component stopped, and does the bump suffice?"""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.supervisors.static_pods.supervisor import BOOT_SECONDS, LATE_START, StaticPods
from runbook.hosts.programs import ports
from runbook.plan.plan import Cluster
from runbook.plan.states import judge_answer
from runbook.plan.step import Probe, Result, Target
from runbook.restore.actions.member_probes import MAX_UNSEEN_REVISIONS, probe_bump_is_enough
from tests.support.fake.sessions import RUN_INPUTS, plan
from tests.support.golden import golden

PLAN = plan()
NODE = Target(PLAN, RUN_INPUTS, PLAN.nodes[0])
PODS = (Path(__file__).parents[3] / "support/samples/crictl-pods.json").read_text()


def said(probe: Probe, result: Result) -> str:
    question = probe.questions[0]
    return str(question.judge(result))


def objects(seen: str, fact: str) -> None:
    """The objection names the fact. Without a fact, there is no objection."""
    assert bool(seen) is bool(fact)
    assert fact in seen
    if seen:
        golden(seen)


def lists(containers: list[dict[str, object]], sandboxes: str = '{"items": []}') -> Result:
    return Result(0, json.dumps({"containers": containers}) + "\n----\n" + sandboxes)


def container(name: str, state: str = "CONTAINER_RUNNING", namespace: str = "kube-system") -> dict[str, object]:
    labels = {"io.kubernetes.container.name": name, "io.kubernetes.pod.namespace": namespace}
    return {"id": f"0123456789abcdef-{name}", "state": state, "labels": labels}


def box(name: str, *, pod: str = "", state: str = "SANDBOX_READY", tier: str = "control-plane") -> str:
    item = {"id": "fedcba9876543210", "metadata": {"name": pod or f"{name}-m1", "namespace": "kube-system"}}
    return json.dumps({"items": [{**item, "state": state, "labels": {"component": name, "tier": tier}}]})


@pytest.mark.parametrize(
    ("result", "fact"),
    [
        (lists([]), ""),
        (lists([container("etcd", "CONTAINER_EXITED")], box("etcd", state="SANDBOX_NOTREADY")), ""),
        (lists([container("etcd-exporter"), container("etcd", namespace="monitoring")]), ""),
        (lists([], box("etcd", pod="etcd-backup-m1", tier="batch")), ""),
        (lists([container("etcd")]), "0123456789abc"),
        (lists([container("etcd", "CONTAINER_CREATED")]), "0123456789abc"),
        # A crash loop: only exited containers, and a sandbox that waits for the next.
        (
            lists([container("etcd", "CONTAINER_EXITED")], box("etcd")),
            "etcd-m1 (fedcba9876543)",
        ),
        (lists([], box("", pod="etcd-m1", tier="")), "etcd-m1"),
        (lists([], box("etcd", pod="etcd-other-node-name")), "etcd-other-node-name"),
        (lists([], PODS), "etcd-m1 (f2bca817b931a)"),
        (Result(1, "/m/etcd.yaml is still there\n"), "/m/etcd.yaml is still there"),
        (Result(3, "", "connect: no such file"), "connect: no such file"),
        (Result(127, "", "sh: crictl: not found"), "crictl: not found"),
        (Result(0, "", ""), "JSON"),
        (Result(0, '{"containers": []}\n----\n', ""), "JSON"),
    ],
)
def test_when_a_component_is_stopped(result: Result, fact: str) -> None:
    objects(said(StaticPods(NODE).stopped("etcd"), result), fact)


def test_a_process_without_a_container_refutes_a_stop() -> None:
    _, processes = StaticPods(NODE).stopped("kube-scheduler").questions
    assert not processes.judge(Result(0))
    assert "4711" in processes.judge(Result(0, "kube-scheduler 4711\n"))
    assert processes.judge(Result(70))


def test_every_component_named_must_be_stopped() -> None:
    both = StaticPods(NODE).stopped("kube-scheduler", "kube-controller-manager")
    seen = said(both, lists([container("kube-scheduler")], box("kube-controller-manager")))
    assert "kube-scheduler" in seen
    objects(seen, "kube-controller-manager")
    assert said(both, lists([container("etcd")], box("etcd"))) == ""


def test_whether_a_component_runs() -> None:
    def seen(*containers: dict[str, object]) -> str:
        return said(StaticPods(NODE).running("etcd"), Result(0, json.dumps({"containers": containers})))

    assert seen(container("etcd"), container("kube-apiserver", "CONTAINER_EXITED")) == ""
    objects(seen(container("etcd", "CONTAINER_EXITED")), "etcd")
    objects(seen(container("etcd", namespace="monitoring"), container("etcd-exporter")), "etcd")


def test_a_host_that_has_just_booted_is_waited_for() -> None:
    """Its kubelet finds no API server, and starts static pods only after more than a minute."""
    (question,) = StaticPods(NODE).running("etcd").questions
    young, old = (Result(0, f'{{"containers": []}}\n----\n{up}\n') for up in (30, 4000))
    assert judge_answer(question, young).extra_wait == BOOT_SECONDS - 30
    assert LATE_START in judge_answer(question, young).reason_text
    assert judge_answer(question, old).extra_wait == 0
    assert LATE_START not in judge_answer(question, old).reason_text


@pytest.mark.parametrize("result", [Result(0), Result(127, "", "sh: crictl: not found"), Result(0, "\n")])
def test_where_no_container_has_ended_or_crictl_is_absent_there_are_no_last_words(result: Result) -> None:
    assert said(StaticPods(NODE).log_tail("etcd"), result) == ""


def status(revision: int) -> str:
    header = {"cluster_id": 1, "member_id": 2, "revision": revision}
    return json.dumps([{"Endpoint": "e", "Status": {"header": header}}])


FIGURES = json.dumps({"hash": 1, "revision": 100, "totalKey": 7, "totalSize": 20480}) + "\n\n"
BUMP = PLAN.cluster.bump_revision


@pytest.mark.parametrize(
    ("result", "fact"),
    [
        (Result(0, FIGURES + status(100 + BUMP - 1)), ""),
        (Result(0, FIGURES + status(100 + BUMP)), str(BUMP + 1_000_000_000)),
        # A dead cluster, from the beginning on: nobody to compare with, and no delay.
        (Result(4, FIGURES), ""),
        # One that died since: what was known of it is a lower bound.
        (Result(4, FIGURES + status(99 + BUMP - MAX_UNSEEN_REVISIONS)), ""),
        (Result(4, FIGURES + status(100 + BUMP - MAX_UNSEEN_REVISIONS)), str(100 + BUMP - MAX_UNSEEN_REVISIONS)),
        # One whose authentication refuses the certificate is as good as silent.
        (Result(4, FIGURES, "Error: etcdserver: permission denied"), ""),
        (Result(4, FIGURES + status(100 + BUMP), "Error: etcdserver: user name is empty"), str(100 + BUMP)),
        (Result(1, "", "cat: snapshot.json: No such file"), "No such file"),
        (Result(0, "", ""), "JSON"),
    ],
)
def test_whether_the_bump_is_enough(result: Result, fact: str) -> None:
    objects(said(probe_bump_is_enough(NODE), result), fact)


def test_without_a_bump_there_is_nothing_to_compare() -> None:
    plain = replace(NODE, plan=replace(PLAN, cluster=Cluster(bump_revision=0, mark_compacted=False)))
    assert said(probe_bump_is_enough(plain), Result(0, FIGURES + status(999))) == ""
    assert said(probe_bump_is_enough(plain), Result(4, FIGURES + status(999))) == ""


ETCD = 'LISTEN 0 4096 127.0.0.1:2379 0.0.0.0:* users:(("etcd",pid=32,fd=7))\n'


@pytest.mark.parametrize(
    ("result", "fact"),
    [
        (Result(0, ""), ""),
        (Result(0, ETCD.replace("2379", "9100")), ""),
        (Result(0, ETCD), "2379"),
        (
            Result(0, ETCD + ETCD.replace("127.0.0.1:2379", "[::]:2380")),
            "2379, 2380",
        ),
        (Result(0, "LISTEN 0 4096 *:2380 *:*\n"), "2380"),
        (Result(1, "", "no netlink"), "no netlink"),
    ],
)
def test_who_keeps_a_port_open(result: Result, fact: str) -> None:
    whole = plan(1)
    (question,) = ports.closed_probe(Target(whole, RUN_INPUTS, whole.nodes[0]), 2379, 2380).questions
    objects(str(question.judge(result)), fact)
