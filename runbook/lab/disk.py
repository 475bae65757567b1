"""The content of the disks: the layer that all hosts of a lab share, and each host's own files."""

import itertools
import os
import secrets
import shutil
import stat
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

import yaml

from runbook.lab import stand_ins, units
from runbook.lab.guest.wire import STANDALONE, UNITS
from runbook.lab.layout import GUEST, Host
from runbook.lab.manifests import manifests
from runbook.lab.pki import ClusterPki, Files
from runbook.lab.toolchain import ETCD, Toolchain

KUBEADM_TEMPLATES = f"{GUEST}/etc/kubeadm"
"""The host's first manifests, from which the lab's kubeadm writes those of a dry run."""
USER_ID = 2000
PROGRAMS_ON_PATH = ("etcdctl", "etcdutl", "kubectl")  # a kubeadm host has no etcd program: it is in the container
# Empty on every host: this machine's own data, which a host must not see, and directories that a host fills itself.
EMPTY_DIRECTORIES = {
    "root": 0o700,
    "home": 0o755,
    "srv": 0o755,
    "mnt": 0o755,
    "media": 0o755,
    "etc/ssh": 0o755,
    "etc/kubernetes": 0o755,
    "etc/etcd": 0o755,
    "etc/ssl/private": 0o700,
    "etc/sudoers.d": 0o750,
    "boot": 0o755,
    "var/backups": 0o755,
    "var/lib": 0o755,
    "var/lib/etcd": 0o700,
    "var/lib/kubelet": 0o750,
    "var/log": 0o755,
    "var/spool": 0o755,
    "var/tmp": 0o1777,
}
# The usual directories in `/`; all others on this machine are hidden too.
TOP_DIRECTORIES = frozenset(
    [
        "bin",
        "boot",
        "dev",
        "etc",
        "home",
        "lib",
        "lib32",
        "lib64",
        "libx32",
        "media",
        "mnt",
        "opt",
        "proc",
        "root",
        "run",
        "sbin",
        "srv",
        "sys",
        "tmp",
        "usr",
        "var",
    ]
)
SSHD_CONFIG = """\
Port 22
HostKey /etc/ssh/ssh_host_ed25519_key
AuthorizedKeysFile /etc/ssh/lab_authorized_keys
PermitRootLogin prohibit-password
PasswordAuthentication no
KbdInteractiveAuthentication no
UsePAM no
UseDNS no
PrintMotd no
PrintLastLog no
AcceptEnv LANG LC_*
Subsystem sftp internal-sftp
"""
PAM_SUDO = "auth required pam_unix.so\naccount required pam_unix.so\nsession required pam_permit.so\n"


def guest_python() -> tuple[str, list[tuple[str, str]]]:
    """Return the stand-ins' interpreter, and the paths that the hosts need for it (from, to).

    Prefer the system's own: it is on every host already, and every user there can reach it.
    """
    system = "/usr/bin/python3"
    check = [system, "-I", "-S", "-c", stand_ins.PYTHON_CHECK]
    if os.path.exists(system) and subprocess.run(check, check=False, capture_output=True).returncode == 0:
        return system, []
    prefix = os.path.realpath(sys.base_prefix)
    real = os.path.realpath(getattr(sys, "_base_executable", sys.executable))
    return f"{GUEST}/python/{os.path.relpath(real, prefix)}", [(prefix, f"{GUEST}/python")]


def write_base(base: Path, tools: Toolchain) -> list[tuple[str, str]]:
    """Fill the shared layer; return the paths to bind read-only on each host (from, to)."""
    if tools.layer is not None:
        subprocess.run(["cp", "-a", f"{tools.layer}/.", str(base)], check=True)
    guest = base / GUEST.lstrip("/")
    python, binds = guest_python()
    for folder in ("bin", "tools", "etc"):
        (guest / folder).mkdir(parents=True)
    if binds:
        (guest / "python").mkdir()
    _write_stand_ins(guest, python)
    for programs in (base / "usr/local/bin", base / "usr/bin"):
        programs.mkdir(parents=True, exist_ok=True)
    for name in (*ETCD, "kubectl"):
        _link_program(name, tools.programs[name], base, guest, binds)
    bin_directory = Path(__file__).parent / "bin"
    for name in ("crictl", "kubeadm"):
        shutil.copy2(bin_directory / name, base / "usr/local/bin" / name)
        os.chmod(base / "usr/local/bin" / name, 0o755)  # noqa: S103 - a program
    # In both directories: this machine may have a real one, which would find no systemd.
    for directory, name in itertools.product(("usr/local/bin", "usr/bin"), ("systemctl", "journalctl")):
        (base / directory / name).symlink_to(f"{GUEST}/bin/{name}")
    (base / ".stamp.json").unlink(missing_ok=True)
    make_opaque(base / "opt")
    return binds


def _link_program(name: str, program: Path, base: Path, guest: Path, binds: list[tuple[str, str]]) -> None:
    """Make a program of this machine available on each host, without a copy."""
    link = guest / "bin" / name
    if str(program).startswith(("/usr/bin/", "/bin/")):
        link.symlink_to(program)  # on every host too, below the overlay
        return
    (guest / "tools" / name).touch(0o755)
    binds.append((os.path.realpath(program), f"{GUEST}/tools/{name}"))
    link.symlink_to(f"../tools/{name}")
    if name in PROGRAMS_ON_PATH:
        (base / "usr/local/bin" / name).symlink_to(f"{GUEST}/bin/{name}")


def _write_stand_ins(guest: Path, python: str) -> None:
    library = guest / "lib"
    stand_ins.write_library(library)
    if python.startswith(GUEST):  # an interpreter that was moved does not find its libraries
        wrapper = guest / "bin/python"
        library_path = f"{GUEST}/python/lib"
        wrapper.write_text(f'#!/bin/sh\nLD_LIBRARY_PATH={library_path} exec {python} "$@"\n')
        wrapper.chmod(0o755)
        python = f"{GUEST}/bin/python"
    stand_ins.write_programs(guest / "bin", python, f"{GUEST}/lib")
    if python == "/usr/bin/python3":  # compiled now, because the layer is read-only on the hosts
        subprocess.run([python, "-IS", "-m", "compileall", "-q", "-j1", str(library)], check=True)


def make_opaque(folder: Path) -> None:
    """Make a directory in an overlay's layer hide the same directory in the layers below."""
    os.setxattr(folder, "trusted.overlay.opaque", b"y")


class HostDisk:
    """Writes one host's files into the upper directory of its overlay, before the host's first boot."""

    def __init__(self, disk: str, host: Host, everyone: Sequence[Host]) -> None:
        self.upper = Path(disk, "upper")
        self.host = host
        self.everyone = everyone
        for folder in ("upper", "work", "root"):
            Path(disk, folder).mkdir()
        for path, mode in EMPTY_DIRECTORIES.items():
            self.folder(path, mode)
        for entry in sorted(os.listdir("/")):
            if entry not in TOP_DIRECTORIES:
                self.hide(entry)
        for name in ("shadow-", "gshadow", "gshadow-", "passwd-", "group-", "subuid", "subgid"):
            if os.path.lexists(f"/etc/{name}"):
                self.hide(f"etc/{name}")

    def folder(self, path: str, mode: int) -> None:
        """Create a directory that hides the one on this machine."""
        target = self.upper / path
        target.mkdir(parents=True, exist_ok=True)
        os.chmod(target, mode)
        make_opaque(target)

    def hide(self, path: str) -> None:
        """Hide this machine's file at this path from the host, with an overlayfs whiteout."""
        target = self.upper / path
        target.parent.mkdir(parents=True, exist_ok=True)
        os.mknod(target, stat.S_IFCHR, os.makedev(0, 0))

    def write(self, path: str, content: bytes | str, mode: int = 0o644, owner: int = 0) -> None:
        """Write one file, by its absolute path on the host."""
        target = self.upper / path.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(content.encode() if isinstance(content, str) else content)
        os.chmod(target, mode)
        os.chown(target, owner, owner)

    def system(self, user: str, host_key: tuple[bytes, bytes], authorized: bytes) -> None:
        """Write names, users, and the configuration of sshd and sudo."""
        name = self.host.name
        ip = self.host.ip
        private_key, public_key = host_key
        self.write("/etc/hostname", f"{name}\n")
        self.write("/etc/machine-id", f"{secrets.token_hex(16)}\n")
        self.write("/etc/hosts", hosts_file(self.everyone))
        self.write("/etc/resolv.conf", "# no name server: the lab has no internet access\n")
        self.users(user)
        self.write("/etc/ssh/sshd_config", f"{SSHD_CONFIG}ListenAddress {ip}\nListenAddress 127.0.0.1\n")
        self.write("/etc/ssh/ssh_host_ed25519_key", private_key, 0o600)
        self.write("/etc/ssh/ssh_host_ed25519_key.pub", public_key)
        self.write("/etc/ssh/lab_authorized_keys", authorized)
        path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        sudoers = (
            f'Defaults env_reset\nDefaults secure_path="{path}"\nroot ALL=(ALL:ALL) ALL\n@includedir /etc/sudoers.d\n'
        )
        self.write("/etc/sudoers", sudoers, 0o440)
        self.write("/etc/sudoers.d/lab", f"{user} ALL=(ALL:ALL) NOPASSWD: ALL\n", 0o440)
        self.write("/etc/pam.d/sudo", PAM_SUDO)

    def users(self, user: str) -> None:
        """Write this machine's system users, without its people and without any password, and the lab's own user."""
        passwd = [line for line in _account_lines("/etc/passwd") if _id_of(line) < 1000 or line.startswith("nobody:")]
        group = [line for line in _account_lines("/etc/group") if _id_of(line) < 1000 or line.startswith("nogroup:")]
        names = {line.split(":")[0] for line in passwd}
        if "sshd" not in names:
            passwd.append("sshd:x:199:65534::/run/sshd:/usr/sbin/nologin")
        passwd = [line for line in passwd if not line.startswith(f"{user}:")]
        passwd.append(f"{user}:x:{USER_ID}:{USER_ID}:lab user:/home/{user}:/bin/sh")
        group.append(f"{user}:x:{USER_ID}:")
        self.write("/etc/passwd", "\n".join(passwd) + "\n")
        self.write("/etc/group", "\n".join(group) + "\n")
        shadow = "".join(f"{line.split(':')[0]}:*:19000:0:99999:7:::\n" for line in passwd)
        self.write("/etc/shadow", shadow, 0o640)
        self.folder(f"home/{user}", 0o755)
        os.chown(self.upper / "home" / user, USER_ID, USER_ID)

    def kubernetes(self, pki: ClusterPki, wal_dir: str, etcd: str, as_units: str) -> None:
        """Write the control plane's and the kubelet's files; `etcd` is its version."""
        control_plane = [host for host in self.everyone if not host.worker]
        files: Files = {}
        for folder in ("etc/kubernetes/manifests", UNITS.lstrip("/")):
            self.folder(folder, 0o755)
        if self.host.api:
            servers = [host for host in control_plane if host.api] if self.host.worker else [self.host]
            files["kubelet.conf"], pem = pki.kubelet(self.host, [host.url(6443) for host in servers])
            self.write("/var/lib/kubelet/pki/kubelet-client-first.pem", pem, 0o600)
            (self.upper / "var/lib/kubelet/pki/kubelet-client-current.pem").symlink_to("kubelet-client-first.pem")
        else:
            self.write(STANDALONE, "[Service]\n")
        if self.host.worker:
            files["pki/ca.crt"] = pki.ca.crt
        else:
            files |= pki.control_plane(self.host)
            self.write(f"{KUBEADM_TEMPLATES}/host", f"{self.host.name} {self.host.ip}\n")
            for name, text in manifests(self.host, control_plane, wal_dir, etcd, external=bool(as_units)).items():
                service = name.removesuffix(".yaml")
                self.write(f"{KUBEADM_TEMPLATES}/{name}", text)
                if units.is_unit(service, as_units):
                    self.unit(service, units.files(yaml.safe_load(text)))
                else:
                    self.write(f"/etc/kubernetes/manifests/{name}", text, 0o600)
        for path, content in files.items():
            self.write(f"/etc/kubernetes/{path}", content, 0o644 if path.endswith((".crt", ".pub")) else 0o600)

    def unit(self, name: str, files: Mapping[str, str]) -> None:
        """Write a unit's files, and install its program."""
        for path, text in files.items():
            self.write(path, text)
        program = f"{units.PROGRAMS}/{name}"
        if name in stand_ins.STAND_INS:
            self.write(program, units.program(name), 0o755)
        else:
            link = self.upper / program.lstrip("/")
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(f"{GUEST}/bin/{name}")

    def bootstrap(self) -> None:
        """Let all etcd members of the new lab start at once; see `runtime.bootstrap_args`."""
        members = ",".join(f"{host.name}={host.url(2380)}" for host in self.everyone if host.etcd and not host.worker)
        args = f"--initial-cluster={members} --initial-cluster-state=new"
        self.write(f"{GUEST}/etc/bootstrap-etcd", args)


def hosts_file(everyone: Sequence[Host]) -> str:
    """Return /etc/hosts for the hosts and for the operator."""
    lines = [
        "127.0.0.1 localhost",
        "::1 localhost ip6-localhost",
        *(f"{host.ip} {host.name} {host.alias}" for host in everyone),
    ]
    return "\n".join(lines) + "\n"


def known_hosts_file(keys: Mapping[Host, bytes]) -> bytes:
    """Return one line per host: all its names, and its key."""
    return b"".join(
        f"{host.name},{host.alias},{host.ip} ".encode() + b" ".join(key.split()[:2]) + b"\n"
        for host, key in keys.items()
    )


def _account_lines(path: str) -> list[str]:
    return [line for line in Path(path).read_text().splitlines() if line.count(":") >= 2]


def _id_of(line: str) -> int:
    try:
        return int(line.split(":")[2])
    except ValueError:
        return 1 << 30
