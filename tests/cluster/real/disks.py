"""What is on the disks of the real cluster's hosts before they boot: Debian, kubeadm's packages, and no cluster."""

import json
import os
import shutil
import subprocess
from pathlib import Path

from runbook.lab.disk import HostDisk, make_opaque
from runbook.lab.layout import GUEST, OPERATOR_IP, Host
from tests.cluster.real.building import ON_HOSTS, Parts

FILES = Path(__file__).with_name("host")
POD_NETWORK_FILE = "/etc/cni/net.d/10-pods.conflist"
SERVICES = ("containerd", "kubelet", "ssh")
# They would change this machine, or look for what a host in namespaces does not have.
MASKED = (
    "console-getty.service", "dev-hugepages.mount", "dev-mqueue.mount", "getty.target", "sys-fs-fuse-connections.mount",
    "sys-kernel-config.mount", "sys-kernel-debug.mount", "sys-kernel-tracing.mount", "systemd-binfmt.service",
    "systemd-logind.service", "systemd-modules-load.service", "systemd-networkd.service", "systemd-remount-fs.service",
    "systemd-resolved.service", "systemd-sysctl.service", "systemd-timesyncd.service", "systemd-udevd.service",
    "systemd-udev-trigger.service",
)  # fmt: skip
# This machine's own services: no business of a host's.
HIDDEN = ("etc/systemd/system", "etc/init.d", *(f"etc/rc{level}.d" for level in "0123456S"), "opt")


def write_base(base: Path, parts: Parts, layer: Path | None) -> list[tuple[str, str]]:
    """Fill the layer that all hosts share; returns what is bound read-only on each of them (from, to)."""
    for tree in (parts.packages, layer):
        if tree is not None:
            subprocess.run(["cp", "-a", f"{tree}/.", str(base)], check=True)
    (base / ".stamp.json").unlink(missing_ok=True)
    guest = base / GUEST.lstrip("/")
    for folder in ("bin", "etc", "images", "disks"):
        (guest / folder).mkdir(parents=True)
    for folder in HIDDEN:
        (base / folder).mkdir(parents=True, exist_ok=True)
        make_opaque(base / folder)
    shutil.copy2(FILES / "init", guest / "bin/init")
    shutil.copy(FILES / "kernel-settings", guest / "etc")
    (guest / "etc/gateway").write_text(OPERATOR_IP)
    _write_units(base / "etc/systemd/system")
    (base / "etc/containerd").mkdir(exist_ok=True)
    shutil.copy(FILES / "containerd.toml", base / "etc/containerd/config.toml")
    (base / "etc/crictl.yaml").write_text("runtime-endpoint: unix:///run/containerd/containerd.sock\ntimeout: 10\n")
    built = [name for name in ON_HOSTS if name in parts.programs]
    for name in built:
        (base / "usr/bin" / name).touch(0o755)
    programs = [(str(parts.programs[name]), f"/usr/bin/{name}") for name in built]
    return [*programs, (str(parts.images), f"{GUEST}/images")]


def _write_units(folder: Path) -> None:
    wanted = folder / "multi-user.target.wants"
    wanted.mkdir()
    (folder / "default.target").symlink_to("/lib/systemd/system/multi-user.target")
    for name in SERVICES:
        shutil.copy(FILES / f"{name}.service", folder)
        (wanted / f"{name}.service").symlink_to(f"../{name}.service")
    (folder / "sshd.service").symlink_to("ssh.service")
    for unit in MASKED:
        (folder / unit).symlink_to("/dev/null")


def write_host(disk: HostDisk, host: Host, everyone: tuple[Host, ...]) -> None:
    """What differs from host to host beyond names and keys: the network of its pods."""
    disk.write("/etc/fstab", "")
    (disk.upper / "var/log/journal").mkdir()  # journald keeps its files over a boot where this is there
    disk.write(POD_NETWORK_FILE, pod_network(host, everyone))


def pod_network(host: Host, everyone: tuple[Host, ...]) -> str:
    """Return the CNI configuration of this host."""
    subnet = pod_subnet(host, everyone)
    bridge = {
        "type": "bridge",
        "bridge": "cni0",
        "isGateway": True,
        "ipam": {"type": "host-local", "ranges": [[{"subnet": subnet}]], "routes": [{"dst": "0.0.0.0/0"}]},
    }
    network = {"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}
    return json.dumps(network, indent=2)


def pod_subnet(host: Host, everyone: tuple[Host, ...]) -> str:
    """The addresses of this host's pods."""
    return f"10.244.{everyone.index(host) + 1}.0/24"


def remove_cgroups() -> None:
    """Take away the cgroups that the hosts' first programs made below this machine's, once no process is in them."""
    for line in Path("/proc/self/mountinfo").read_text().splitlines():
        fields, _, kind = line.partition(" - ")
        if kind.startswith("cgroup"):
            for folder, _, _ in os.walk(fields.split()[4], topdown=False):
                if "runbook-real" in Path(folder).parts:
                    os.rmdir(folder)
