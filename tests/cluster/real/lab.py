"""The hosts of the real cluster: the lab's namespaces, disks, network, sshd and operator, with systemd as pid 1.

It is a lab like any other to `runbook lab --name real …` (exec, crash, boot, unplug, plug); only what is on the disks
differs, and how it comes up and goes away.
"""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from runbook.base.sshsig import new_key
from runbook.lab import Lab
from runbook.lab.build import bridge_commands, ssh_config, start_holder, write_private
from runbook.lab.disk import HostDisk, hosts_file, known_hosts_file
from runbook.lab.errors import LabError, LabUsageError, MissingProgram
from runbook.lab.layout import GUEST, Host, host_counts
from runbook.lab.toolchain import Toolchain
from tests.cluster.real.building import Parts
from tests.cluster.real.disks import pod_subnet, remove_cgroups, write_base, write_host

NAME = "real"
DISK = "12g"
USER = "ops"
TOP = Path(__file__).parents[3]


class Part(Lab):
    """The same lab, as if it had only these nodes and its workers."""

    def __init__(self, whole: Lab, nodes: Sequence[Host]) -> None:
        super().__init__(whole.name)
        self._nodes = nodes

    @property
    def hosts(self) -> tuple[Host, ...]:
        return tuple(host for host in super().hosts if host.worker or host in self._nodes)


def check_machine() -> None:
    """Say what this machine lacks. Raises MissingProgram."""
    if os.geteuid() != 0:
        raise MissingProgram("the real cluster needs root, for its namespaces, mounts and cgroups")
    if sys.platform != "linux":
        raise MissingProgram(f"the real cluster needs Linux; this is {sys.platform}")
    lines = Path("/proc/self/cgroup").read_text().splitlines()
    controllers = {name for line in lines for name in line.split(":")[1].split(",")}
    needed = {"cpu", "cpuset", "memory", "pids"}
    if controllers == {""}:  # cgroup v2 alone
        controllers = set(Path("/sys/fs/cgroup/cgroup.controllers").read_text().split())
    else:
        needed |= {"cpuacct", "devices", "freezer"}
    if lacking := needed - controllers:
        raise MissingProgram(
            f"the real cluster needs cgroups, and this machine has none for {', '.join(sorted(lacking))}"
        )


def boot(parts: Parts, tools: Toolchain, hosts: tuple[Host, ...]) -> Lab:
    """Boot the hosts; on failure, nothing is left."""
    lab = Lab(NAME)
    with lab.locked() as lock:
        if lab.is_up:
            raise LabUsageError("the real cluster is up already: `python -m tests.cluster.real down` takes it away")
        lab.remove()
        try:
            lab.dir.mkdir(mode=0o700)
            for folder in (lab.dir / "hosts", lab.layout.pki):
                folder.mkdir()
            start_holder(lab, lock, DISK, hosts)
            _furnish(lab, parts, tools, hosts)
            lab._net(bridge_commands())
            route_pods(lab, hosts)
            lab.boot_all(hosts)
        except BaseException:
            lab.remove()
            remove_cgroups()
            raise
    return lab


def require_running(lab: Lab, host: Host) -> None:
    """Raise LabError with the output of the host's first program, if that has ended."""
    if lab.host_pid(host.name) is None:
        log = Path(f"/proc/{lab.holder()}/root{lab.layout.disk(host.name)}/upper/var/log/init.log")
        raise LabError(f"the first program of {host.name} has ended: {log.read_text().strip()[-1000:]}")


def route_pods(lab: Lab, hosts: tuple[Host, ...]) -> None:
    """The operator's network is each host's gateway. It has routes to the pods, and none to the outside."""
    routes = [f"ip route add {pod_subnet(host, hosts)} via {host.ip}" for host in hosts]
    lab.exec("operator", ["sh", "-ec", "\n".join(["echo 1 > /proc/sys/net/ipv4/ip_forward", *routes])], check=True)


def _furnish(lab: Lab, parts: Parts, tools: Toolchain, hosts: tuple[Host, ...]) -> None:
    inside = f"/proc/{lab.holder()}/root"  # the disks are mounted in the holder's mount namespace alone
    private, public = new_key("runbook-lab")
    keys = {host: new_key(f"root@{host.name}") for host in hosts}
    for host in hosts:
        disk = HostDisk(f"{inside}{lab.layout.disk(host.name)}", host, hosts)
        disk.system(USER, keys[host], public)
        write_host(disk, host, hosts)
    binds = write_base(Path(f"{inside}{lab.layout.base}"), parts, tools.layer)
    binds.append((str(lab.dir / "disks"), f"{GUEST}/disks"))
    write_private(lab.identity, private)
    write_private(lab.known_hosts, known_hosts_file({host: key[1] for host, key in keys.items()}))
    write_private(lab.dir / "hosts/names", hosts_file(hosts).encode())
    (lab.dir / "hosts/names").chmod(0o644)
    write_private(lab.ssh_config, ssh_config(lab, hosts).encode())
    spec = {"name": lab.name, **host_counts(hosts), "user": USER, "disk": DISK, "binds": binds}
    spec |= {"etcd": parts.etcd_version, "kubernetes": parts.version}
    spec |= {"ip_program": str(tools.programs["ip"]), "extra_env": tools.extra_env()}
    write_private(lab.layout.spec, json.dumps(spec, indent=2).encode())


def down() -> bool:
    """Take everything away; False where there was nothing."""
    there = Lab(NAME).down()
    remove_cgroups()
    return there


def start_beside(lab: Lab, module: str, *argv: str) -> None:
    """Start a script of this package in the operator's network; it ends with the lab."""
    enter = ["setsid", "--fork", "nsenter", "-t", str(lab.holder()), "-n", "-p", "--"]
    with (lab.dir / f"{module.rpartition('.')[2]}.log").open("ab") as log:
        command = [*enter, sys.executable, "-m", module, *argv]
        subprocess.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=TOP, check=True)


def wait(what: str, holds: Callable[[], object], within: float, every: float = 0.5) -> None:
    """Wait until it holds; raises LabError, saying what does not."""
    limit = time.monotonic() + within
    while not holds():
        if time.monotonic() > limit:
            raise LabError(f"after {within:g} s still not: {what}")
        time.sleep(every)
