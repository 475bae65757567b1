"""The work by hand is what the restored cluster needs, and every screen and page has the same items."""

import json

import pytest
from selectolax.lexbor import LexborHTMLParser

from runbook.engine.runs.directory import all_runs
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs import add_ons
from runbook.hosts.programs.api_leases import PREFIX as MASTER_LEASES
from runbook.operate.view.preview.follow_up import describe_task, list_follow_up_tasks
from runbook.operate.view.report import aftercare
from runbook.operate.view.status_page.content import make_content_reader
from runbook.plan.repairs import Replace, repairs_for_journal
from runbook.plan.step import Result
from runbook.restore.checks.verify.work_by_hand import WorkByHand
from tests.support.driver.fake import FakeDriver
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, findings

KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf"


def make_workload(name, *host_paths, **labels):
    namespace, _, name = name.partition("/")
    volumes = [{"name": "a", "configMap": {}}, *({"hostPath": {"path": path}} for path in host_paths)]
    metadata = {"namespace": namespace, "name": name, "labels": labels}
    return {"metadata": metadata, "spec": {"template": {"spec": {"volumes": volumes}}}}


def run_check(daemon_sets=(), deployments=(), addresses=("10.0.1.10",), failing=()):
    answers = {
        add_ons.DAEMON_SETS: json.dumps({"kind": "DaemonSetList", "items": daemon_sets}),
        add_ons.GITOPS_DEPLOYMENTS: json.dumps({"kind": "DeploymentList", "items": deployments}),
        MASTER_LEASES: "".join(f"{MASTER_LEASES}{address}\n\n" for address in addresses),
    }

    def change(n, command, healthy):
        asked = command.unmasked_argv()[-1]
        if asked not in answers:
            return healthy
        return Result(1, err="connect: connection refused") if n.name in failing else Result(0, answers[asked])

    (finding,) = [one for one in findings(change, group="verify") if one.check == WorkByHand.id()]
    return finding


FULL = {
    "daemon_sets": [
        make_workload("kube-system/kube-proxy", "/run/xtables.lock"),
        make_workload("calico-system/calico-node", "/etc/cni/net.d", "/opt/cni/bin"),
        make_workload("monitoring/node-exporter", "/"),
        make_workload("kube-system/--all", "/etc/cni/net.d"),
    ],
    "deployments": [
        *(make_workload(f"gitops/{name}", **{add_ons.PART_OF: "argocd"}) for name in ("server", "redis")),
        make_workload("shop/web"),
    ],
    "addresses": ("10.0.1.10", "10.0.9.9"),
}


def test_a_cluster_without_add_ons_needs_nothing():
    assert list_follow_up_tasks(PLAN, RUN_INPUTS, run_check().data) == []


@pytest.mark.parametrize(
    "failing", [pytest.param((), id="all hosts answer"), pytest.param(("m1", "m3"), id="one host answers")]
)
def test_each_add_on_that_was_found_gets_a_follow_up_task(failing):
    *certain, address = list_follow_up_tasks(PLAN, RUN_INPUTS, run_check(**FULL, failing=failing).data)
    assert [(todo["when"], todo["command"]) for todo in certain] == [
        ("", f"{KUBECTL} -n kube-system rollout restart daemonset kube-proxy"),
        ("", f"{KUBECTL} -n calico-system rollout restart daemonset calico-node"),
        ("", f"{KUBECTL} -n gitops get deployments,statefulsets -l {add_ons.PART_OF}=argocd"),
    ]
    assert "10.0.9.9" in address["when"]
    assert address["command"].endswith(f" del {MASTER_LEASES}10.0.9.9")


def test_without_an_answer_every_item_has_its_condition():
    work = list_follow_up_tasks(PLAN, RUN_INPUTS, run_check(**FULL, failing=("m1", "m2", "m3")).data)
    assert work == list_follow_up_tasks(PLAN, RUN_INPUTS)
    assert [bool(todo["when"]) for todo in work] == [True] * 4


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cluster", "count"),
    [
        pytest.param(FULL, 4, id="with add-ons"),
        pytest.param({}, 0, id="without add-ons"),
        pytest.param({"failing": ("m1", "m2", "m3")}, 4, id="no host answers"),
    ],
)
def test_every_screen_and_page_has_the_same_items(cluster, count, tmp_path, monkeypatch):
    finding = run_check(**cluster)
    responder = FakeDriver(tmp_path, monkeypatch)
    responder.findings["verify"] = [finding]
    result = responder.runbook("run", str(responder.plan_path), "--yes").stdout
    work = json.loads(responder.runbook("status", "--output", "json").stdout)["follow_up"]
    assert len(work) == count + 1, "the fake hosts count no loss, so a reminder about revoked access is added"
    (run,) = all_runs()
    shown = (
        result,
        responder.runbook("status").stdout,
        responder.runbook("report").stdout,
        LexborHTMLParser(responder.runbook("report", "--output", "html").stdout).body.text(),
        " ".join(text for item in make_content_reader(run)().parts["next"] for text in item),
    )
    for text in map(keep_letters, shown):
        assert ("daemonsetkubeproxy" in text) == bool(count)
        for todo in work:
            assert keep_letters(describe_task(todo)) in text
            assert keep_letters(todo["command"]) in text


def keep_letters(text):
    """Drop the marks and line breaks that differ between formats."""
    return "".join(filter(str.isalnum, text))


@pytest.mark.parametrize(
    ("state", "discards", "told"),
    [
        pytest.param("complete", True, True, id="writes are discarded"),
        pytest.param("complete", False, False, id="nothing is discarded"),
        pytest.param("rolled-back", True, False, id="the repair is rolled back"),
    ],
)
def test_clients_are_restarted_after_a_repair_that_gives_a_history_up(state, discards, told):
    history = RunHistory(
        {}, status=state, header={"repair": repairs_for_journal([Replace("m3", discard_writes=discards)])}
    )
    assert bool(aftercare.list_manual_tasks(history, None)) == told
    assert ("restart all kubelets" in " ".join(aftercare.format_tasks_and_warnings(history, None))) == told
    assert ("You lost:" in " ".join(aftercare.format_loss(history, None))) == told
