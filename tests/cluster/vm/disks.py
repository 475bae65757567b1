"""The disks that every guest starts from: Debian 13 with the programs and images of the real cluster, not set up."""

import hashlib
import shutil
import subprocess
from pathlib import Path

from runbook.base.sshsig import new_key
from runbook.lab import toolchain
from runbook.lab.build import write_private
from runbook.lab.disk import hosts_file, known_hosts_file
from runbook.lab.layout import OPERATOR_IP, make_hosts
from runbook.lab.programs import cache_dir, locked
from tests.cluster.real.building import COMPONENTS, PAUSE_IMAGE, Parts
from tests.cluster.real.cluster import said
from tests.cluster.real.disks import FILES as REAL_HOST_FILES

HOSTS = make_hosts(nodes=1, workers=0)
FURNISH = Path(__file__).with_name("furnish.sh")
KUBELET_UNIT = REAL_HOST_FILES / "kubelet.service"
PROGRAMS = ("kubeadm", "kubelet", "kubectl", "crictl")
PACKAGES = (
    *("linux-image-cloud-amd64", "initramfs-tools", "zstd", "systemd-sysv", "udev", "dbus", "libpam-systemd"),
    *("openssh-server", "sudo", "e2fsprogs", "xfsprogs", "iproute2", "iptables", "procps", "curl"),
    *("containerd", "runc", "containernetworking-plugins"),
    *("selinux-policy-default", "policycoreutils", "auditd"),
)
# The guests get only the modules that they need to find their root disk. A full initramfs is slow to unpack.
SMALL_INITRAMFS = (
    'mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"',
    'echo MODULES=list > "$1/etc/initramfs-tools/conf.d/small"',
    'printf "%s\\n" virtio_pci virtio_blk ext4 > "$1/usr/share/initramfs-tools/modules.d/small"',
)
# In namespaces of its own, a build that is interrupted leaves no process and no mount behind.
ISOLATED = ("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
ENTER_TREE = """
mount --bind "$1" "$1"
mount -t proc proc "$1/proc"
mount -t tmpfs tmpfs "$1/run"
mount --rbind /dev "$1/dev"
exec env -i PATH=/usr/sbin:/usr/bin chroot "$1" bash /staging/furnish.sh "$2"
"""


def ensure_disks(parts: Parts) -> Path:
    """Return the directory with the disks, the kernel and the SSH keys. Build them if their recipe has changed."""
    home = cache_dir() / "vm"
    recipe = "".join(path.read_text() for path in (Path(__file__), FURNISH, KUBELET_UNIT))
    recipe += f"{parts.version} {parts.etcd_version} {PAUSE_IMAGE}"
    checksum = hashlib.sha256(recipe.encode()).hexdigest()
    built = home / "built"
    stamp = built / "recipe.sha256"
    with locked(home):
        if not stamp.exists() or stamp.read_text() != checksum:
            shutil.rmtree(built, ignore_errors=True)
            built.mkdir(mode=0o700)
            _build(parts, built)
            stamp.write_text(checksum)
    return built


def _build(parts: Parts, built: Path) -> None:
    tree = built / "tree"
    with said("Debian 13 is installed"):
        _install_debian(tree, built / "apt")
    with said("the guests' disks are written"):
        _add_programs(tree, parts)
        _add_identities(tree, built)
        subprocess.run([*ISOLATED, "--net", "--uts", "sh", "-ec", ENTER_TREE, "sh", tree, PAUSE_IMAGE], check=True)
        (tree / "staging/etcd.raw").rename(built / "etcd.raw")
        shutil.rmtree(tree / "staging")
        shutil.copy(tree / "vmlinuz", built / "kernel")
        shutil.copy(tree / "initrd.img", built / "initramfs")
        subprocess.run(["mke2fs", "-q", "-t", "ext4", "-d", tree, built / "root.raw", "16G"], check=True)
    shutil.rmtree(tree)


def _install_debian(tree: Path, apt: Path) -> None:
    toolchain.Apt(apt, "trixie", "Debian 13")  # It writes a sources.list for this machine's own mirror.
    options = [
        *("--quiet", "--mode=root", "--variant=apt", f"--include={','.join(PACKAGES)}"),
        *("--dpkgopt=force-unsafe-io", "--dpkgopt=path-exclude=/usr/share/doc/*"),
        *(f"--essential-hook={command}" for command in SMALL_INITRAMFS),
    ]
    subprocess.run([*ISOLATED, "mmdebstrap", *options, "trixie", tree, apt / "sources.list"], check=True)
    shutil.rmtree(apt)


def _add_programs(tree: Path, parts: Parts) -> None:
    """The guests have no etcdctl and no etcdutl outside etcd's image, like the hosts that kubeadm sets up."""
    for name in PROGRAMS:
        shutil.copy(parts.programs[name], tree / "usr/bin")
    shutil.copy(KUBELET_UNIT, tree / "usr/lib/systemd/system")
    staging = tree / "staging"
    staging.mkdir()
    shutil.copy(FURNISH, staging)
    versioned = [f"{name}-{parts.version}" for name in (*COMPONENTS, "kube-proxy")]
    for image in ("pause", f"etcd-{parts.etcd_version}", *versioned):
        shutil.copy(parts.images / f"{image}.tar", staging)


def _add_identities(tree: Path, built: Path) -> None:
    """All guests share one disk, so it has the address and the SSH key of each. The host name selects them."""
    private_key, public_key = new_key("runbook-vm")
    write_private(built / "id_ed25519", private_key)
    (tree / "staging/authorized_keys").write_bytes(public_key)
    (tree / "etc/hosts").write_text(hosts_file(HOSTS))
    host_keys = {}
    for host in HOSTS:
        private_key, host_keys[host] = new_key(f"root@{host.name}")
        write_private(tree / f"etc/ssh/ssh_host_{host.name}_key", private_key)
        (tree / f"etc/systemd/network/10-{host.name}.network").write_text(
            f"[Match]\nName=en* eth*\nHost={host.name}\n"
            f"[Network]\nAddress={host.ip}/24\nGateway={OPERATOR_IP}\nLinkLocalAddressing=no\n"
        )
    write_private(built / "known_hosts", known_hosts_file(host_keys))
