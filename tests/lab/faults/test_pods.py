"""Static pods as other people write them: each is refused before anything is stopped."""

from collections.abc import Callable
from functools import partial

from runbook.restore.checks.preflight.members import ADD_MEMBER
from tests.lab.faults.rows import Row
from tests.lab.messages import mentions
from tests.support.lab_pod_edits import Pod, edit, put


def frozen(row: Row, host: str, change: Callable[[Pod], None]) -> Callable[[], None]:
    """Change etcd.yaml while the kubelet stands still, so that etcd goes on as it was; how that is taken back."""
    row.sh(host, "pkill -STOP -x kubelet")
    before = edit(row.lab, host, "etcd.yaml", change)

    def undo() -> None:
        put(row.lab, host, "etcd.yaml", before)
        row.sh(host, "pkill -CONT -x kubelet")

    row.later(undo)
    return undo


def refusal(row: Row) -> str:
    """What ``run`` says, which ends with 3."""
    return row.runbook("run", row.plan, "--yes", code=3).stderr


def test_an_unplanned_member_is_found_in_a_flag_with_unusual_syntax(row: Row) -> None:
    """Living members stand in the dead one's etcd.yaml as two words with one dash | a plan of the dead one."""

    def change(pod: Pod) -> None:
        line = pod.line("initial-cluster")
        at = pod.command.index(line)
        pod.command[at : at + 1] = line[1:].split("=", 1)

    undo = frozen(row, "m3", change)
    row.sh("m3", "pkill -STOP -x etcd")
    row.later(partial(row.sh, "m3", "pkill -CONT -x etcd", check=False))
    node = row.lab.host("m3")
    row.write_plan(nodes=[{"name": "m3", "host": node.ip, "peerURLs": [f"https://{node.ip}:2380"]}])
    said = refusal(row)
    for name in ("m1", "m2"):
        assert mentions(said, name, f"https://{row.lab.host(name).ip}:2380")
    assert ADD_MEMBER in said
    row.sh("m3", "pkill -CONT -x etcd")
    undo()
    row.lab.wait_healthy(120)
    row.untouched()


def test_a_manifest_with_force_new_cluster_is_refused(row: Row) -> None:
    """etcd.yaml still has --force-new-cluster, from an earlier recovery | on one host."""
    undo = frozen(row, "m1", lambda pod: pod.command.append("--force-new-cluster"))
    assert "--force-new-cluster " in refusal(row)
    undo()
    row.lab.wait_healthy(120)
    row.untouched()


def test_an_etcd_pod_with_another_name_is_refused(row: Row) -> None:
    """Etcd's container, pod and labels are called otherwise than kubeadm's | on one host."""

    def change(pod: Pod) -> None:
        pod.container["name"] = "etcd-container"
        pod.document["metadata"]["name"] = "etcd-server"
        pod.document["metadata"].pop("labels")

    undo = frozen(row, "m2", change)
    said = refusal(row)
    assert mentions(said, "m2", "etcd-container", "etcd-server")
    assert row.blocker("PodNames", "etcd-server")
    undo()
    row.lab.wait_healthy(120)
    row.untouched()
