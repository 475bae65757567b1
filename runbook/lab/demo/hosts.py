"""The demo's hosts: their addresses and ports, and the files in their directories."""

# ruff: noqa: TID251 - what is quoted here is executed, not printed

import contextlib
import os
import re
import secrets
import shlex
import shutil
import socket
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import yaml

from runbook.lab import stand_ins
from runbook.lab.demo.machine import SYSTEM_PATH
from runbook.lab.disk import hosts_file
from runbook.lab.errors import MissingProgram
from runbook.lab.layout import GUEST, Host
from runbook.lab.manifests import manifests
from runbook.lab.pki import ClusterPki
from runbook.lab.toolchain import ETCD

HOST_COUNT = 3
SSH_PORT = 22
CLIENT_PORT = 2379
PEER_PORT = 2380
METRICS_PORT = 2381
API_PORT = 6443
SERVICE_PORTS = (CLIENT_PORT, PEER_PORT, METRICS_PORT, API_PORT, 10257, 10259)
PORT_BLOCKS = range(20000, 30000, 20)
"""The first of each twenty ports that a demo may take. They are below those of NodePorts and of clients."""
SHIMS = Path(__file__).parent / "bin"
REFUSED_PROGRAMS = (
    *("ctr", "docker", "podman", "nerdctl", "kubeadm", "kubelet", "sudo", "mount", "umount", "systemd-run"),
    *("iptables", "nft", "dmesg", "timedatectl", "chronyc"),
)


@dataclass(frozen=True)
class PlainHost:
    """A host without namespaces."""

    name: str
    ip: str
    root: Path
    """Stands for ``/``."""
    ports: Mapping[int, int]
    """For each usual port, the one that this host has."""

    @property
    def as_in_lab(self) -> Host:
        """The host for the lab's certificates and manifests."""
        return Host(self.name, self.name, self.ip)

    def path(self, usual: str) -> Path:
        """Return the place of an absolute path."""
        return self.root / usual.lstrip("/")

    def url(self, usual_port: int) -> str:
        """Return the URL of a service."""
        return f"https://{self.ip}:{self.ports[usual_port]}"

    def variables(self) -> dict[str, str]:
        """Return the environment of its programs. All hosts share this machine's cores, and idle threads of Go spin."""
        variables = {"RUNBOOK_HOST_ROOT": str(self.root), "TMPDIR": str(self.root / "tmp"), "GOMAXPROCS": "1"}
        return variables | {name: os.environ[name] for name in ("LD_LIBRARY_PATH",) if name in os.environ}

    def process(self) -> dict[str, object]:
        """Return the options with which `subprocess` starts a program on this host."""
        home = str(self.path("/root"))
        return {"cwd": home, "env": self.variables() | {"HOME": home, "PATH": f"{self.root}/bin:{SYSTEM_PATH}"}}


@contextlib.contextmanager
def reserve_hosts(top: Path) -> Iterator[list[PlainHost]]:
    """Yield hosts with ports that nothing on this machine uses, at any address. Raises MissingProgram."""
    network = f"127.{64 + secrets.randbelow(128)}.{secrets.randbelow(256)}"
    if not _is_free(f"{network}.10", 0):
        raise MissingProgram("the hosts need addresses in 127.0.0.0/8, and this machine's loopback does not have them.")
    for first in secrets.SystemRandom().sample(PORT_BLOCKS, len(PORT_BLOCKS)):
        ssh, *free = range(first + 1, first + PORT_BLOCKS.step)
        with socket.socket() as claim:  # keeps another demo away from this block, also while our etcd is stopped
            if not _try_bind(claim, "127.0.0.1", first) or not all(_is_free("", port) for port in (ssh, *free)):
                continue
            hosts = []
            for index in range(HOST_COUNT):
                name = f"m{index + 1}"
                ip = f"{network}.{10 + index}"
                ports = {SSH_PORT: ssh} | {usual: free.pop(0) for usual in SERVICE_PORTS}
                if _is_free(ip, METRICS_PORT):  # the engine watches this port to start the next member sooner
                    ports[METRICS_PORT] = METRICS_PORT
                hosts.append(PlainHost(name, ip, top / name, ports))
            yield hosts
            return
    raise MissingProgram(
        f"the hosts need {PORT_BLOCKS.step} free ports in a row, between {PORT_BLOCKS.start} and {PORT_BLOCKS.stop}."
    )


def _try_bind(unused: socket.socket, address: str, port: int) -> bool:
    try:
        unused.bind((address, port))
    except OSError:
        return False
    return True


def _is_free(address: str, port: int) -> bool:
    with socket.socket() as probe:  # it never listens
        return _try_bind(probe, address, port)


def write(path: Path, content: str | bytes, mode: int = 0o600) -> None:
    """Write a file, with its directories."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch(mode)
    path.write_bytes(content.encode() if isinstance(content, str) else content)


def install_programs(host: PlainHost, programs: Mapping[str, Path], python: str, library: Path) -> None:
    """Give the host the stand-ins, etcd, and a directory for the front of its PATH."""
    inside = host.path(f"{GUEST}/bin")
    inside.mkdir(parents=True)
    (inside / "python").symlink_to(python)  # its own path may not fit into a `#!` line
    stand_ins.write_programs(inside, str(inside / "python"), str(library))
    for name, program in programs.items():
        (inside / name).symlink_to(program)
    scripts = {path.stem: path.read_text() for path in SHIMS.glob("*.sh")}
    scripts |= dict.fromkeys(REFUSED_PROGRAMS, scripts.pop("refuse"))
    scripts |= dict.fromkeys(("systemctl", "journalctl"), 'exec "$REAL" "$@"\n')
    scripts["crictl"] = (Path(stand_ins.__file__).parent / "bin/crictl").read_text()
    # The engine starts its commands with an empty environment, so each script sets the host's own.
    exports = shlex.join(f"{name}={value}" for name, value in host.variables().items())
    for name, script in scripts.items():
        real = shutil.which(name, path=f"{inside}:{SYSTEM_PATH}") or ""
        head = f"#!/bin/sh\nexport {exports}\nADDRESS={host.ip} REAL={shlex.quote(real)}\n"
        write(host.path(f"/bin/{name}"), head + script, 0o700)
    for name in ETCD:
        host.path(f"/bin/{name}").symlink_to(programs[name])


def install_kubernetes(host: PlainHost, all_hosts: Sequence[PlainHost], pki: ClusterPki, etcd_version: str) -> None:
    """Give the host the lab's certificates and manifests, with its own paths and ports."""
    for folder in ("root", "run", "tmp", "var/log", "var/lib/etcd", "var/lib/etcd-runbook"):
        (host.root / folder).mkdir(0o700, parents=True)
    # A closed run removes an empty workspace, and the checks accept none below /var/tmp that does not exist yet.
    write(host.path("/var/lib/etcd-runbook/.keep"), "")
    in_lab = [peer.as_in_lab for peer in all_hosts]
    write(host.path("/etc/hosts"), hosts_file(in_lab))
    files = pki.control_plane(host.as_in_lab)
    files["kubelet.conf"], pem = pki.kubelet(host.as_in_lab, [f"https://{host.ip}:{API_PORT}"])
    write(host.path("/var/lib/kubelet/pki/kubelet-client-first.pem"), pem)
    host.path("/var/lib/kubelet/pki/kubelet-client-current.pem").symlink_to("kubelet-client-first.pem")
    for name, content in files.items():
        write(host.path(f"/etc/kubernetes/{name}"), _relocate(content.decode(), host))
    for name, text in manifests(host.as_in_lab, in_lab, etcd=etcd_version).items():
        write(host.path(f"/etc/kubernetes/manifests/{name}"), _adapt_manifest(_relocate(text, host), host, all_hosts))


def _relocate(text: str, host: PlainHost) -> str:
    """Put the host's own directory, address and ports in place of the usual ones."""
    text = re.sub(r"(?<=[ =])(?=/(etc|var)/)", str(host.root), text).replace("127.0.0.1", host.ip)
    return re.sub(rf"({re.escape(host.ip)}:|port: )(\d+)", lambda match: f"{match[1]}{host.ports[int(match[2])]}", text)


def _adapt_manifest(text: str, host: PlainHost, all_hosts: Sequence[PlainHost]) -> str:
    """Let a pod listen only at the host's address, and all members start at once."""
    pod = yaml.safe_load(text)
    (container,) = pod["spec"]["containers"]
    program, *words = container["command"]
    flags = dict(word.split("=", 1) for word in words)
    if program == "etcd":
        flags["--listen-client-urls"] = host.url(CLIENT_PORT)
        flags["--initial-cluster"] = ",".join(f"{peer.name}={peer.url(PEER_PORT)}" for peer in all_hosts)
        flags["--initial-cluster-state"] = "new"
    else:
        flags["--bind-address"] = host.ip
        flags["--secure-port"] = container["livenessProbe"]["httpGet"]["port"]
    container["command"] = [program, *(f"{flag}={value}" for flag, value in flags.items())]
    return yaml.safe_dump(pod, width=4096)
