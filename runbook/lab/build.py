"""The stages in which `Lab.up` builds and boots a lab."""

import json
import re
import subprocess
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from runbook.base.sshsig import new_key
from runbook.lab import toolchain
from runbook.lab.disk import HostDisk, hosts_file, known_hosts_file, write_base
from runbook.lab.errors import LabError, LabUsageError
from runbook.lab.fill import write_first_objects
from runbook.lab.handle import LabHandle
from runbook.lab.health import wait_healthy
from runbook.lab.layout import GUEST, MAX_NODES, MAX_WORKERS, OPERATOR_IP, OPERATOR_IPV6, SHARED, Host, address_on_link
from runbook.lab.pki import ClusterPki
from runbook.lab.privileges import WITHOUT_ROOT
from runbook.lab.process import start_guest_script
from runbook.lab.units import ETCD_SETTINGS


def bridge_commands(*, ipv6: bool = False) -> str:
    """Return the commands for `ip` that make the lab's network."""
    operator = address_on_link(OPERATOR_IPV6 if ipv6 else OPERATOR_IP)
    return f"link set lo up\nlink add br0 type bridge\naddr add {operator} dev br0\nlink set br0 up"


def require_valid_parameters(nodes: int, workers: int, wal_dir: str, user: str, disk: str, api_hosts: int = 0) -> None:
    """Refuse invalid parameters."""
    if not 1 <= nodes <= MAX_NODES or not 0 <= workers <= MAX_WORKERS:
        raise LabUsageError(
            f"{nodes} nodes and {workers} workers: a lab has 1 to {MAX_NODES} nodes and 0 to {MAX_WORKERS} workers"
        )
    if not 0 <= api_hosts <= MAX_NODES:
        raise LabUsageError(f"{api_hosts} API hosts: a lab has 0 to {MAX_NODES}")
    if wal_dir and not re.fullmatch(r"(/[\w.-]+){2,}", wal_dir):
        raise LabUsageError(f"WAL directory {wal_dir!r}: must be an absolute path with at least two directories")
    if not re.fullmatch(r"[a-z][a-z0-9_-]{0,30}", user) or user == "root":
        raise LabUsageError(f"user {user!r}: must be a plain user name other than root")
    if not re.fullmatch(r"[0-9]+[kmgKMG]?", disk):
        raise LabUsageError(f"disk {disk!r}: must be a size such as 512m or 6g")


def start_holder(lab: LabHandle, lock: int, disk: str, hosts: Sequence[Host]) -> None:
    """Start the holder. It keeps the lock until its pid file exists, so a killed `up` leaves no unknown process."""
    process = start_guest_script(
        "holder", str(lab.dir), str(lock), disk, *(host.name for host in hosts), stderr=subprocess.PIPE, pass_fds=[lock]
    )
    _, error = process.communicate()
    if process.returncode != 0:
        cause = error.decode(errors="replace").strip().rpartition("\n")[2]
        raise LabError(f"lab {lab.name} cannot create its namespaces: {cause}. {WITHOUT_ROOT}")


def write_lab_files(
    lab: LabHandle,
    tools: toolchain.Toolchain,
    hosts: Sequence[Host],
    spec: dict[str, object],
    shared: Mapping[str, str],
) -> None:
    """Write keys, certificates and disks."""
    inside = Path(f"/proc/{lab.holder()}/root")  # the disks are mounted only in the holder's mount namespace
    private, public = new_key("runbook-lab")
    with ThreadPoolExecutor(2) as pool:
        base = pool.submit(write_base, Path(f"{inside}{lab.layout.base}"), tools)
        pki = ClusterPki()
        keys = {host: new_key(f"root@{host.name}") for host in hosts}
        for host in hosts:
            disk = HostDisk(f"{inside}{lab.layout.disk(host.name)}", host, hosts)
            disk.system(str(spec["user"]), keys[host], public)
            disk.kubernetes(pki, str(spec["wal_dir"]), str(spec["etcd"]), str(spec["units"]))
            if host.etcd and not host.worker:
                disk.bootstrap()
        spec["binds"] = [*base.result(), *((source, f"{SHARED}/{name}") for name, source in shared.items())]
    for name in shared:
        Path(f"{inside}{lab.layout.base}{SHARED}/{name}").mkdir(parents=True)
    write_private(lab.identity, private)
    write_private(lab.dir / "id_ed25519.pub", public)
    write_private(lab.known_hosts, known_hosts_file({host: public_key for host, (_, public_key) in keys.items()}))
    write_private(lab.dir / "hosts" / "names", hosts_file(hosts).encode())
    (lab.dir / "hosts" / "names").chmod(0o644)
    write_private(lab.ssh_config, ssh_config(lab, hosts).encode())
    write_operator_pki(lab, pki, next(host for host in hosts if host.api))
    write_private(lab.layout.spec, json.dumps(spec, indent=2).encode())


def write_operator_pki(lab: LabHandle, pki: ClusterPki, api: Host) -> None:
    """Write the operator's credentials for etcd and the API servers."""
    crt, key = pki.etcd_ca.issue("lab-operator", pki.client_usage)
    servers = [api.url(6443)]
    files = {
        "etcd-ca.crt": pki.etcd_ca.crt,
        "etcd-client.crt": crt,
        "etcd-client.key": key,
        "ca.crt": pki.ca.crt,
        "admin.conf": pki.kubeconfig(servers, "kubernetes-admin", "kubeadm:cluster-admins"),
    }
    admin_crt, admin_key = pki.ca.issue("kubernetes-admin", pki.client_usage, group="kubeadm:cluster-admins")
    files |= {"admin.crt": admin_crt, "admin.key": admin_key}
    for name, content in files.items():
        write_private(lab.layout.pki / name, content)


def write_private(path: Path, content: bytes) -> None:
    """Write a file that has mode 0600 from the first byte."""
    path.touch(0o600)
    path.write_bytes(content)


def ssh_config(lab: LabHandle, hosts: Sequence[Host]) -> str:
    """Return a configuration for `ssh -F`, with all names of the hosts."""
    text = "".join(
        f"Host {host.name} {host.alias}\n  HostName {host.ip}\n  HostKeyAlias {host.name}\n" for host in hosts
    )
    return text + (
        f"Host *\n  User root\n  IdentityFile {lab.identity}\n  IdentitiesOnly yes\n"
        f"  UserKnownHostsFile {lab.known_hosts}\n"
        "  GlobalKnownHostsFile /dev/null\n  StrictHostKeyChecking yes\n  BatchMode yes\n"
    )


def settle(lab: LabHandle, wait: float) -> None:
    """Wait until the lab is healthy, then write a new cluster's objects. A lab that fails stays for inspection."""
    wait_healthy(lab, wait)
    for host in lab.nodes:
        lab.exec(host.name, ["rm", "-f", f"{GUEST}/etc/bootstrap-etcd"], check=True)
        if lab.spec["units"]:  # as Kubespray does after the installation
            lab.exec(host.name, ["sed", "-i", "$a ETCD_INITIAL_CLUSTER_STATE=existing", ETCD_SETTINGS], check=True)
    write_first_objects(lab)
