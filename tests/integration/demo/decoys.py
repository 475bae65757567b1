"""A machine full of things that the demo must not touch. It exists only in the namespaces of `in_private`."""

import contextlib
import functools
import os
import select
import shutil
import socket
import stat
import subprocess
import sys
from pathlib import Path

from runbook.lab import toolchain
from runbook.lab.demo import machine, programs
from runbook.lab.guest import kernel

LAYERS = Path("/dev/shm/layers")
PROGRAMS = ("systemctl", "journalctl", "crictl", "sudo", "ctr", "docker", "podman", "kubeadm", "kubelet", "ip", "ss")
PORTS = (22, 2379, 2380, 2381, 6443, 8080, 10248, 10250, 10257, 10259)
FILES = {
    "/var/lib/etcd/member/snap/db": "the only copy",
    "/etc/kubernetes/manifests/etcd.yaml": "kind: Pod",
    "/etc/kubernetes/admin.conf": "clusters: [{name: real, cluster: {server: 'https://127.0.0.1:6443'}}]",
    "/var/log/pods/kube-system_etcd-m1_0/etcd/0.log": "panic: the decoy's last words",
    "/etc/fstab": "/dev/decoy /var/lib/etcd ext4 defaults 0 0\n",
    "/var/home/.ssh/config": "ProxyJump 127.0.0.1\n",
    "/etc/ssh/ssh_config": "Hostname 127.0.0.1\nProxyJump 127.0.0.1\nIdentityFile /x\nUserKnownHostsFile /dev/null\n",
}
SETTINGS = {
    "HOME": "/var/home",
    "RUNBOOK_STATE_DIR": "/var/home/state",
    "KUBECONFIG": "/etc/kubernetes/admin.conf",
    "ETCDCTL_ENDPOINTS": "127.0.0.1:2379",
    "HTTPS_PROXY": "http://127.0.0.1:8080",
    "SSH_AUTH_SOCK": "/run/agent.sock",
}
CALLS = Path("/var/tmp/calls")


def in_private(test):
    """Run the test as the first process of new mount, network and process namespaces."""

    @functools.wraps(test)
    def outside(**parameters):
        programs.provide(spare=toolchain.cache_dir())  # there is no network inside
        ip = str(toolchain.ensure().programs["ip"])
        code = (
            f"import {test.__module__} as it; it.decoys.enter({ip!r}); it.{test.__name__}.__wrapped__(**{parameters})"
        )
        unshare = ["unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc"]
        top = Path(__file__).parents[3]
        done = subprocess.run([*unshare, sys.executable, "-c", code], cwd=top, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr

    return outside


def enter(ip):
    """Lay overlays over the machine's directories. They hide what a node has, and collect all that is written."""
    assert os.getpid() == 1
    subprocess.run([ip, "link", "set", "lo", "up"], check=True)
    kernel.mount("tmpfs", "/dev/shm", "tmpfs", 0, "size=8g")
    for path in filter(os.path.lexists, machine.NODE_PATHS):
        whiteout = Path(f"{LAYERS}/upper{path}")
        whiteout.parent.mkdir(parents=True, exist_ok=True)
        os.mknod(whiteout, stat.S_IFCHR)
    for top in ("/etc", "/var", "/run", "/tmp", "/usr"):
        upper, work = Path(f"{LAYERS}/upper{top}"), Path(f"{LAYERS}/work{top}")
        upper.mkdir(parents=True, exist_ok=True)
        work.mkdir(parents=True)
        shutil.copymode(top, upper)
        kernel.mount("overlay", top, "overlay", 0, f"lowerdir={top},upperdir={upper},workdir={work}")
    plant(CALLS, "")
    plant("/tmp/decoy", "")


def plant(path, text, mode=0o644):
    """Write a file that the demo's user could change or remove."""
    path = Path(path)
    if not path.parent.exists():
        path.parent.mkdir(parents=True)
        os.chown(path.parent, machine.NOBODY, -1)
    path.unlink(missing_ok=True)
    path.write_text(text)
    path.chmod(mode)
    os.chown(path, machine.NOBODY, -1)


def plant_files():
    for name in PROGRAMS:
        plant(f"/usr/local/sbin/{name}", f'#!/bin/sh\necho "$0 $*" >> {CALLS}\n', 0o755)
    for path, text in FILES.items():
        plant(path, text)


def listen():
    """Return sockets at the usual places. A connection makes one readable."""
    listeners = [socket.create_server(("", port)) for port in PORTS]
    for path in map(Path, ("/run/containerd/containerd.sock", SETTINGS["SSH_AUTH_SOCK"])):
        path.parent.mkdir(exist_ok=True)
        listeners.append(socket.create_server(str(path), family=socket.AF_UNIX))
        path.chmod(0o777)
    return listeners


def dialled(listeners):
    return [one.getsockname() for one in select.select(listeners, [], [], 0)[0]]


def process_named(name, words=""):
    """Start a process that the demo's user could kill."""
    program = shutil.copy(shutil.which("sleep"), f"/var/tmp/{name}")
    return subprocess.Popen([f"{name} {words}", "900"], executable=program, **machine.as_user(machine.NOBODY))


def is_compiled(path):
    """A compiled module, or a directory that is there only for them, as with a checkout below /tmp."""
    children = list(path.iterdir()) if path.is_dir() and not path.is_symlink() else []
    return "__pycache__" in path.parts or (bool(children) and all(map(is_compiled, children)))


def written():
    """Return what was written on this machine, but for Python's compiled modules."""
    found = set()
    for path in Path("/dev/shm").rglob("*"):
        if not path.is_relative_to(LAYERS / "work") and (not is_compiled(path) or "runbook-demo-" in path.name):
            facts = path.lstat()
            found.add((str(path), facts.st_mode, facts.st_uid, 0 if path.is_dir() else facts.st_mtime_ns))
    return found


def processes():
    """Return the status of each living process but this one, by its ID."""
    found = {}
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            status = dict(line.split(":\t", 1) for line in (path / "status").read_text().splitlines() if ":\t" in line)
            if path.name != "1" and not status["State"].startswith("Z"):
                found[int(path.name)] = status
    return found


def listening():
    """Return the address and port of each listener but the decoys."""
    rows = [line.split() for table in Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()]
    ends = [local.split(":") for _, local, _, state, *_ in rows if state == "0A"]
    found = [(".".join(map(str, bytes.fromhex(address)[::-1])), int(port, 16)) for address, port in ends]
    return [(address, port) for address, port in found if port not in PORTS]
