"""A plan's custom steps on real hosts."""

from itertools import islice

import pytest

from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.gate("labs")]
ADMIN = "/etc/kubernetes/admin.conf"


def test_kubectl_works_before_the_endpoint_is_up(fresh_lab, tmp_path):
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.take_snapshot()
    endpoint_down = f"sed -i '/server:/s/:6443/:16443/' {ADMIN} && ! kubectl --kubeconfig {ADMIN} get namespaces"
    commands = {
        "the endpoint is down": endpoint_down,
        "scale down": 'kubectl get namespaces && test -f "$RUNBOOK_OLD_DATA/member/snap/db"',
        "the endpoint comes up": f"sed -i '/server:/s/:16443/:6443/' {ADMIN}",
    }
    steps = [{"name": name, "at": "before-controllers", "on": "m1", "run": text} for name, text in commands.items()]
    responder.runbook("run", responder.write_plan(steps=steps), "--yes")
    assert responder.get("m1", "era") == "kept"


def test_a_rollback_ends_a_hung_step_on_a_worker(fresh_lab, tmp_path):
    lab = fresh_lab(nodes=1, workers=1)
    responder = LabDriver(lab, tmp_path)
    responder.take_snapshot()
    hung = {
        "name": "hang",
        "at": "before-outage",
        "on": "workers",
        "timeout": "15m",
        "run": "trap 'echo ended' TERM; flock /root/held sh -c 'echo holding; sleep 900'",
        "undo": "flock -n /root/held touch /root/undone",
    }
    responder.write_plan(workers=[lab.hosts[-1].ip], steps=[hung])

    def output():
        return "".join(file.read_text() for file in tmp_path.glob("state/runs/*/steps/*.run.*.log"))

    with responder.popen("run", responder.plan, "--yes") as running:
        try:
            eventually("the output is on this machine", lambda: "holding" in output(), within=400)
            assert any("left: holding" in line for line in islice(running.stderr, 45))
        finally:
            running.kill()
    responder.runbook("rollback", timeout=300)
    assert output().endswith("ended\n")
    lab.exec("w1", ["sh", "-c", "test -e /root/undone && ! ls -d /var/lib/etcd-runbook/*"], check=True)
