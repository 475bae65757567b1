"""Restores and power cuts on machines with their own kernels, cgroup v2, the systemd cgroup driver and SELinux."""

from __future__ import annotations

import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from runbook.lab.layout import make_hosts
from tests.cluster.real.judge import eventually, servers_not_ready
from tests.cluster.real.lab import wait
from tests.cluster.real.writer import Writer
from tests.cluster.vm.cluster import create_cluster
from tests.cluster.vm.machines import Machines
from tests.cluster.vm.responder import PATIENCE, VmResponder
from tests.support.driver.real import config

pytestmark = [pytest.mark.vm, pytest.mark.timeout(7200)]
HALTED = 4
DESCRIBE_HOST = """
stat --file-system --format %T /sys/fs/cgroup
getenforce
grep --only-matching --max-count 1 cri-containerd- "/proc/$(pgrep --exact "$0")/cgroup"
command -v etcdctl etcdutl
id --context | cut --delimiter : --fields 3
for name in sshd kubelet containerd "$0"; do ps -C "$name" -o label= | cut --delimiter : --fields 3; done
"""
SELINUX_DOMAINS = ["unconfined_t", "sshd_t", "kubelet_t", "dockerd_t", "spc_t"]
PAUSING_MV = """#!/bin/sh
# Until the next boot, this mv hangs after it has moved etcd's old data aside and that move is on the disk.
/usr/bin/mv "$@" || exit
case "$*" in *.old/member) [ ! -e /run/pause-swap ] || { sync; touch /run/swap-is-paused; sleep infinity; } ;; esac
"""


@pytest.fixture
def responder(request, tmp_path_factory):
    home = tmp_path_factory.mktemp("vm")  # `tmp_path` fails with a KeyError if Ctrl-C interrupts a fixture.
    machines = Machines()
    assert not machines.is_up, "the virtual machines are up already: `runbook lab --name vm down` ends them"
    try:
        create_cluster(machines, request.param)
        responder = VmResponder(machines, home)
        responder.furnish()
        require_the_promised_hosts(machines)
        yield responder
        require_the_promised_hosts(machines)
    finally:
        machines.down()
        shutil.rmtree(home / "store", ignore_errors=True)
        (home / "backup.key").unlink(missing_ok=True)
        print("the guests were removed")


def require_the_promised_hosts(machines):
    """Each has cgroup v2, SELinux with the documented domains, pods in scopes of systemd, and none of etcd's tools."""
    for host in machines.hosts:
        server = "etcd" if host.etcd else "kube-apiserver"
        description = machines.exec(host.name, ["sh", "-c", DESCRIBE_HOST, server]).stdout
        assert description.split() == ["cgroup2fs", "Enforcing", "cri-containerd-", *SELINUX_DOMAINS]


def is_end_of_swap(line):
    return line["event"] == "step" and (line["step"], line["to"]) == ("SwapData", "DONE")


def cut_power_between_the_renames(machines, host, run_has_ended):
    """Wait until the swap on this host has moved the old data aside, and cut the power before the new data moves in."""
    while machines.exec(host, ["test", "-e", "/run/swap-is-paused"]).returncode != 0:
        assert not run_has_ended.wait(3), "the run has ended before the swap"
    machines.crash(host)


def require_no_recovery(report):
    """Triage must find all data intact, and advise no change. On such busy hosts, it may still report slow services."""
    causes = sorted({problem["id"] for problem in report["problems"]})
    print(f"triage recommends `{report['recommended']}`, and has found {causes}")
    assert "peer-unreachable" not in causes, "the guests have no firewall"
    assert report["recommended"] in ("nothing", "investigate")
    assert [member["data"] for member in report["members"]] == ["intact", "intact", "intact"]


@pytest.mark.parametrize("responder", [make_hosts(nodes=1, workers=0)], ids=["stacked"], indirect=True)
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


@pytest.mark.parametrize("responder", [make_hosts(nodes=3, workers=0, api_hosts=1)], ids=["external"], indirect=True)
def test_three_members(responder):
    """One member loses its power in the middle of the swap. After the restore, all machines lose it at once."""
    machines = responder.lab
    labels, files = responder.labels(), responder.left()
    responder.back_up_and_plan_restore()

    install_mv = "cat > /usr/local/bin/mv; chmod 755 /usr/local/bin/mv; touch /run/pause-swap"
    machines.exec("m2", ["sh", "-ec", install_mv], PAUSING_MV, check=True)
    run_has_ended = threading.Event()
    with ThreadPoolExecutor() as pool:
        power_cut = pool.submit(cut_power_between_the_renames, machines, "m2", run_has_ended)
        try:
            responder.runbook("run", responder.plan, "--yes", code=HALTED)
        finally:
            run_has_ended.set()
        power_cut.result()
    machines.boot("m2")
    assert machines.exec("m2", ["test", "-e", "/var/lib/etcd/member"]).returncode == 1
    assert "Verified:" in responder.runbook("resume").stdout
    responder.judge("restore")
    assert responder.era() == "kept"
    assert responder.deployments() == {"kept"}
    responder.runbook("finish", "--yes")
    assert responder.left() == files
    assert responder.labels() == labels

    with Writer(machines) as writer:
        wait("100 writes are acknowledged", lambda: len(writer.acknowledged) >= 100, PATIENCE)
        with ThreadPoolExecutor() as pool:
            list(pool.map(machines.crash, [host.name for host in machines.hosts]))
    machines.boot_all(machines.hosts)
    report_after_boot = responder.triage_report()
    eventually("the API server is ready", lambda: servers_not_ready(machines), PATIENCE, 5)
    responder.judge("power cut")
    assert not writer.lost()
    print(f"all {len(writer.acknowledged)} acknowledged writes are still there")

    require_no_recovery(report_after_boot)
    last_report = responder.triage_report()
    require_no_recovery(last_report)
    assert last_report["quorum"]
    assert [member["serves"] for member in last_report["members"]] == [True, True, True]
