"""A power cut of all control planes, from which no member's data comes back whole."""

import time

from runbook.lab import Lab
from tests.cluster.real.members import RUIN_DATABASE

BOOTED_FOR = 60.0
"""Seconds from the boot until a responder types a command."""
RUIN_LOG = 'cd /var/lib/etcd/member/wal; for f in *.wal; do head -c 65536 /dev/urandom > noise; mv noise "$f"; done'
PLANT_CGROUPS = 'for pods in $(find /sys/fs/cgroup -maxdepth 2 -name kubepods); do mkdir "$pods/old"; done; [ "$pods" ]'
FIND_CGROUPS = "find /sys/fs/cgroup -maxdepth 3 -path '*/kubepods/old'"


def cut_power(lab: Lab, booted_for: float = BOOTED_FOR) -> None:
    """The files are replaced under the running etcd, which keeps the old ones open until the power is gone."""
    for host in lab.nodes:
        lab.exec(host.name, ["sh", "-ec", f"{RUIN_DATABASE}; {RUIN_LOG}"], check=True)
    for host in lab.nodes:
        lab.exec(host.name, ["sh", "-ec", PLANT_CGROUPS], check=True)
        lab.crash(host.name)
    for host in lab.nodes:
        lab.boot(host.name)
    time.sleep(booted_for)
    for host in lab.nodes:
        survivors = lab.exec(host.name, ["sh", "-c", FIND_CGROUPS], check=True).stdout
        assert not survivors, f"a kubelet waits for each old cgroup, and these have outlived the power cut: {survivors}"
