"""A restore and a power cut on a machine with its own kernel, cgroup v2, the systemd cgroup driver and SELinux."""

import shutil

import pytest

from tests.cluster.vm.cluster import create_cluster
from tests.cluster.vm.machines import Machines
from tests.cluster.vm.responder import VmResponder
from tests.support.driver.real import config

pytestmark = [pytest.mark.vm, pytest.mark.timeout(7200)]
DESCRIBE_HOST = """
stat --file-system --format %T /sys/fs/cgroup
getenforce
grep --only-matching --max-count 1 cri-containerd- "/proc/$(pgrep --exact etcd)/cgroup"
command -v etcdctl etcdutl
id --context | cut --delimiter : --fields 3
for name in sshd kubelet containerd etcd; do ps -C "$name" -o label= | cut --delimiter : --fields 3; done
"""
SELINUX_DOMAINS = ["unconfined_t", "sshd_t", "kubelet_t", "dockerd_t", "spc_t"]


@pytest.fixture
def responder(tmp_path_factory):
    home = tmp_path_factory.mktemp("vm")  # `tmp_path` fails with a KeyError if Ctrl-C interrupts a fixture.
    machines = Machines()
    assert not machines.is_up, "the virtual machine is up already: `runbook lab --name vm down` ends it"
    try:
        create_cluster(machines)
        responder = VmResponder(machines, home)
        responder.furnish()
        require_the_promised_hosts(machines)
        yield responder
        require_the_promised_hosts(machines)
    finally:
        machines.down()
        shutil.rmtree(home / "store", ignore_errors=True)
        (home / "backup.key").unlink(missing_ok=True)
        print("the guest was removed")


def require_the_promised_hosts(machines):
    """Each has cgroup v2, SELinux with the documented domains, etcd in a scope of systemd, and none of etcd's tools."""
    for host in machines.hosts:
        description = machines.exec(host.name, ["sh", "-c", DESCRIBE_HOST]).stdout
        assert description.split() == ["cgroup2fs", "Enforcing", "cri-containerd-", *SELINUX_DOMAINS]


def is_end_of_swap(line):
    return line["event"] == "step" and (line["step"], line["to"]) == ("SwapData", "DONE")


def test_one_machine(responder):
    """The power fails as soon as runbook has recorded the swap, so whatever it has not synced by then may be lost."""
    machines = responder.lab
    labels, files = responder.labels(), responder.left()
    assert responder.triage_report()["recommended"] == "nothing"
    responder.back_up_and_plan_restore()

    responder.kill_at(("run", responder.plan, "--yes"), is_end_of_swap)
    machines.crash("m1")
    machines.boot("m1")
    assert "Verified:" in responder.runbook("resume").stdout
    responder.judge("restore")
    assert responder.era() == "kept"
    assert responder.deployments() == {"kept"}
    restored_labels = responder.labels()  # Until `finish`, they include those of the run's own files.
    assert labels <= restored_labels
    assert not [line for line in restored_labels - labels if "/var/lib/etcd/member" in line]

    responder.api.apply(config("discarded", "written after the restore"))
    responder.seen = responder.revision_shown()
    assert "Verified:" in responder.runbook("rollback", "--discard-writes").stdout
    responder.judge("rollback")
    assert responder.era() == "lost"
    assert responder.deployments() == {"kept", "late"}
    assert "discarded" not in responder.api.kubectl("get", "configmaps", "-o", "name")

    responder.runbook("finish", "--yes")
    assert responder.left() == files
    assert responder.labels() == labels
