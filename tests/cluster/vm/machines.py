"""A lab whose hosts are qemu guests. It has the lab's network, addresses and operator, so the same judges work on it.

The lab's holder owns the network namespace, the guests' processes and their disks. They all end with the holder.
"""

import functools
import hashlib
import json
import os
import shlex
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.build import bridge_commands, ssh_config, start_holder, write_private
from runbook.lab.disk import hosts_file
from runbook.lab.errors import LabError, LabUsageError
from runbook.lab.guest.holder import write_pid_file
from runbook.lab.handle import OPERATOR
from runbook.lab.layout import Host, host_counts
from tests.cluster.real.building import Parts
from tests.cluster.real.lab import USER, route_pods, wait

NAME = "vm"
DISKS = ("root", "etcd")
BOOT_SECONDS = 900
KERNEL_OPTIONS = (
    *("root=/dev/vda", "ro", "console=ttyS0", "quiet", "security=selinux", "enforcing=1"),
    # These features cost much time under emulation, or mistake it for a fault.
    *("mitigations=off", "norandmaps", "nowatchdog", "tsc=reliable", "no_timer_check", "init_on_alloc=0"),
    *("randomize_kstack_offset=off", "hardened_usercopy=off", "systemd.ssh_auto=no"),
)


class Machines(Lab):
    """The virtual machines. `crash` kills a guest's qemu, so the guest loses its memory with its page cache."""

    def __init__(self) -> None:
        super().__init__(NAME)

    def create(self, parts: Parts, built: Path, hosts: tuple[Host, ...]) -> None:
        """Create the network, and boot these hosts from new copies of the disks in `built`."""
        with self.locked() as lock:
            if self.is_up:
                raise LabUsageError(f"the virtual machines are up already: `runbook lab --name {NAME} down` ends them")
            self.remove()
            for folder in (self.dir, self.dir / "hosts", self.layout.pki):
                folder.mkdir(mode=0o700)
            start_holder(self, lock, "4g", hosts)
        for key_file in (self.identity, self.known_hosts):
            shutil.copy(built / key_file.name, key_file)
        (self.dir / "hosts/names").write_text(hosts_file(hosts))
        write_private(self.ssh_config, ssh_config(self, hosts).encode())
        spec = {"name": NAME, **host_counts(hosts), "built": str(built), "ip_program": shutil.which("ip")}
        spec |= {"etcd": parts.etcd_version, "kubernetes": parts.version}
        write_private(self.layout.spec, json.dumps(spec, indent=2).encode())
        self._net(bridge_commands())
        route_pods(self, hosts)
        for host in hosts:
            for disk in DISKS:
                overlay = f"{self.layout.disk(host.name)}/{disk}.qcow2"
                create = ["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", f"{built}/{disk}.raw", overlay]
                subprocess.run(self._in_holder(create), check=True)
        self.boot_all(hosts)

    def argv(self, host: str, argv: Sequence[str]) -> list[str]:
        """Return the command that runs `argv` as the operator, or as root on a guest, which it reaches over SSH."""
        if host != OPERATOR:
            ssh = ["ssh", "-F", str(self.ssh_config), "-l", USER, "-o", "KexAlgorithms=curve25519-sha256"]
            argv = [*ssh, host, shlex.join(["sudo", *argv])]
        return super().argv(OPERATOR, argv)

    def exec(
        self,
        host: str,
        argv: Sequence[str],
        input: bytes | str | None = None,
        timeout: float | None = 600.0,
        check: bool = False,
    ) -> subprocess.CompletedProcess[str]:
        """Run a command as `Lab.exec` does, with a longer time limit."""
        if argv[0] == "crictl":
            argv = ["crictl", "--timeout", "2m", *argv[1:]]
        return super().exec(host, argv, input, timeout, check)

    def boot_all(self, hosts: Sequence[Host]) -> None:
        """Power these guests on, and wait until each accepts a login."""
        for host in hosts:
            self._net(f"tuntap add {host.link} mode tap\nlink set {host.link} master br0 up")
            subprocess.run(self._in_holder(self._qemu_command(host)), check=True)
            found = subprocess.run(
                ["pgrep", "--parent", str(self.holder()), "--full", f" -name {host.name} "],
                capture_output=True,
                check=True,
            )
            write_pid_file(str(self.layout.host_pid(host.name)), int(found.stdout))
        for host in hosts:
            try:
                wait(f"{host.name} accepts a login", functools.partial(self._accepts_login, host), BOOT_SECONDS, 2)
            except LabError as error:
                raise LabError(f"{error}. Its console:\n{self._console(host).read_text()[-2000:]}") from None

    def crash(self, host: str) -> None:
        """Kill the guest's qemu, and wait for its last thread. Until that has ended, the guest's disks stay locked."""
        pid = self.host_pid(host)
        super().crash(host)
        wait(f"the qemu of {host} has ended", lambda: not Path(f"/proc/{pid}").exists(), 60, 0.05)

    def _accepts_login(self, host: Host) -> bool:
        if self.host_pid(host.name) is None:
            raise LabError(f"the qemu of {host.name} has ended")
        return self.exec(host.name, ["true"]).returncode == 0

    def _console(self, host: Host) -> Path:
        return self.dir / f"console-{host.name}.log"

    def _in_holder(self, argv: Sequence[str]) -> list[str]:
        return ["nsenter", "--target", str(self.holder()), "--mount", "--net", "--pid", "--", *argv]

    def _qemu_command(self, host: Host) -> list[str]:
        built = self.spec["built"]
        machine_id = hashlib.sha256(host.name.encode()).hexdigest()[:32]
        kernel_options = [*KERNEL_OPTIONS, f"systemd.hostname={host.name}", f"systemd.machine_id={machine_id}"]
        mac_address = f"52:54:00:00:01:{host.ip.rpartition('.')[2]}"
        command = ["qemu-system-x86_64", "-name", host.name, "-nodefaults", "-display", "none", "-daemonize"]
        if accelerator := os.environ.get("VM_ACCELERATOR"):
            command += ["-accel", accelerator, "-cpu", "host"]
        else:
            command += ["-accel", "tcg,thread=multi,tb-size=1024", "-cpu", "Nehalem"]
        command += ["-smp", "2", "-m", "3072"]
        command += ["-kernel", f"{built}/kernel", "-initrd", f"{built}/initramfs", "-append", " ".join(kernel_options)]
        command += ["-serial", f"file:{self._console(host)}", "-device", "virtio-rng-pci"]
        command += ["-netdev", f"tap,id=cable,ifname={host.link},script=no,downscript=no"]
        command += ["-device", f"virtio-net-pci,netdev=cable,mac={mac_address},romfile="]
        for disk in DISKS:
            command += ["-drive", f"file={self.layout.disk(host.name)}/{disk}.qcow2,if=virtio"]
        return command
