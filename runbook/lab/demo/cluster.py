"""Start the demo's three hosts, talk to them, and remove them."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TextIO

from runbook.base.sshsig import new_key
from runbook.lab import stand_ins
from runbook.lab.demo import hosts, machine, programs
from runbook.lab.demo.desk import DemoFailed, Workstation, python_environment
from runbook.lab.demo.hosts import API_PORT, CLIENT_PORT, SSH_PORT, PlainHost, write
from runbook.lab.demo.keeper import START_ERROR_FILE
from runbook.lab.errors import MissingProgram
from runbook.lab.fill import base_objects
from runbook.lab.guest.jsonhttp import Client, client_context
from runbook.lab.guest.kubeapi import Api
from runbook.lab.health import is_port_open
from runbook.lab.layout import GUEST
from runbook.lab.pki import ADMINS, ClusterPki
from runbook.lab.toolchain import Toolchain

BOOT_TIMEOUT = 120
"""Seconds for the hosts to start. An idle machine needs about five."""
SSH_SERVER = "runbook.lab.demo.ssh_server"


@dataclass(frozen=True)
class DemoCluster:
    """The running hosts, and the desk with their keys."""

    hosts: Sequence[PlainHost]
    desk: Workstation
    programs: Mapping[str, Path]
    etcd_version: str

    def etcdctl(self, host: PlainHost, *words: str) -> str:
        """Ask one member."""
        waits = ("--dial-timeout=60s", "--command-timeout=60s")
        return self.desk.output(*self.etcdctl_words(host), *waits, *words)

    def etcdctl_words(self, host: PlainHost) -> list[str]:
        """Return etcdctl with the options that log in to one member."""
        home = self.desk.home
        login = (f"--cacert={home}/etcd-ca.crt", f"--cert={home}/etcd.pem", f"--key={home}/etcd.pem")
        return [str(self.programs["etcdctl"]), *login, f"--endpoints={host.url(CLIENT_PORT)}"]

    def kubectl(self, *words: str) -> str:
        """Ask the first API server."""
        return self.desk.output(str(self.programs["kubectl"]), "--kubeconfig=admin.conf", *words)


@contextlib.contextmanager
def running_cluster() -> Iterator[DemoCluster]:
    """Yield a healthy cluster, of which nothing is left afterwards.

    Raises MissingProgram if this machine cannot have one.
    """
    this_machine = machine.examine()
    with _directory_with_keeper(this_machine.parent) as (top, keeper), hosts.reserve_hosts(top / "hosts") as reserved:
        tools = programs.provide(spare=top / "cache")
        with _private_files():
            (top / "desk").mkdir()
            # Its commands hold the keeper's input open, so none of them writes into a directory that is being removed.
            desk = Workstation(top / "desk", [keeper.fileno()])
            cluster = DemoCluster(reserved, desk, tools, Toolchain(tools, None).etcd_version())
            _write_files(cluster, top / "hosts", this_machine)
            ssh_server = _prepare_ssh(cluster, top / "ssh.json", this_machine.user)
        if this_machine.user is not None:
            for path in [*(top / "hosts").rglob("*"), top / "hosts"]:
                os.chown(path, this_machine.user, this_machine.user, follow_symlinks=False)
            top.chmod(0o711)
        for host in reserved:
            init = {
                "args": [str(host.path(f"{GUEST}/bin/init"))],
                **host.process(),
                **machine.as_user(this_machine.user),
            }
            print(json.dumps(init), file=keeper, flush=True)
        print(json.dumps(ssh_server), file=keeper, flush=True)
        _wait_and_fill(cluster, top)
        yield cluster


@contextlib.contextmanager
def _directory_with_keeper(parent: Path) -> Iterator[tuple[Path, TextIO]]:
    """Yield a new directory, and the input of its keeper."""
    with tempfile.TemporaryDirectory(prefix="runbook-demo-", dir=parent) as top:
        reading, writing = os.pipe()
        with open(reading) as orders, Path(top, "keeper.log").open("w") as log:
            argv = [sys.executable, "-m", "runbook.lab.demo.keeper", top]
            keeper = subprocess.Popen(
                argv, stdin=orders, stdout=log, stderr=log, env=python_environment(), cwd="/", start_new_session=True
            )
        try:
            with open(writing, "w") as orders:
                yield Path(top), orders
        finally:
            keeper.wait()


@contextlib.contextmanager
def _private_files() -> Iterator[None]:
    usual = os.umask(0o077)
    try:
        yield
    finally:
        os.umask(usual)


def _write_files(cluster: DemoCluster, folder: Path, this_machine: machine.DemoMachine) -> None:
    """Write the hosts' files, and the desk's keys for etcd and the API."""
    pki = ClusterPki()
    home = cluster.desk.home
    tools = cluster.programs
    stand_ins.write_library(folder / "lib")
    if this_machine.user is not None:  # who may not be able to enter root's cache
        tools = {name: Path(shutil.copy(path, folder / name)) for name, path in tools.items()}
    for host in cluster.hosts:
        hosts.install_programs(host, tools, this_machine.python, folder / "lib")
        hosts.install_kubernetes(host, cluster.hosts, pki, cluster.etcd_version)
    write(home / "etcd-ca.crt", pki.etcd_ca.crt)
    write(home / "etcd.pem", b"".join(pki.etcd_ca.issue("demo", pki.client_usage)))
    write(
        home / "admin.conf", pki.kubeconfig([host.url(API_PORT) for host in cluster.hosts], "kubernetes-admin", ADMINS)
    )


def _prepare_ssh(cluster: DemoCluster, file: Path, user: int | None) -> dict[str, object]:
    """Write the keys and the servers' settings, and return the options of their process.

    That runs as the hosts' user if the user can reach runbook's own Python. If not, only its commands do.
    """
    server_user = None
    command_user = user
    if user is not None and machine.works_as(user, [sys.executable, "-c", f"import {SSH_SERVER}"]):
        server_user = user
        command_user = None
    private, public = new_key("demo")
    settings = []
    known_hosts = b""
    for host in cluster.hosts:
        host_key, public_host_key = new_key(host.name)
        known_hosts += f"[{host.ip}]:{host.ports[SSH_PORT]} ".encode() + public_host_key.strip() + b"\n"
        keys = {"host_key": host_key.decode(), "authorized": public.split()[1].decode()}
        process = host.process() | machine.as_user(command_user)
        settings.append({"address": host.ip, "port": host.ports[SSH_PORT], **keys, "process": process})
    write(cluster.desk.home / ".ssh/id_ed25519", private)
    write(cluster.desk.home / ".ssh/known_hosts", known_hosts)
    write(file, json.dumps(settings))
    if server_user is not None:
        os.chown(file, server_user, server_user)
    return {"args": [sys.executable, "-m", SSH_SERVER, str(file)], **machine.as_user(server_user)}


def _wait_and_fill(cluster: DemoCluster, top: Path) -> None:
    """Wait until the hosts serve, then write a new cluster's objects."""
    home = cluster.desk.home
    deadline = time.monotonic() + BOOT_TIMEOUT
    api = Api(str(home / "admin.conf"), timeout=30)
    tls = client_context(str(home / "etcd-ca.crt"), str(home / "etcd.pem"), str(home / "etcd.pem"))
    etcd = Client(cluster.hosts[0].url(CLIENT_PORT), tls, 30)
    try:
        while not _is_serving(cluster.hosts, etcd, api):
            if (top / START_ERROR_FILE).exists():
                raise MissingProgram(
                    f"this machine does not let the hosts start: {(top / START_ERROR_FILE).read_text()}"
                )
            if time.monotonic() > deadline:
                logs = [top / "keeper.log", *cluster.hosts[0].path("/var/log").rglob("*.log")]
                last_lines = [line for log in logs for line in log.read_text(errors="replace").splitlines()[-2:]]
                raise DemoFailed(
                    "\n".join([f"the hosts did not start within {BOOT_TIMEOUT} s. Their logs end with:", *last_lines])
                )
            time.sleep(0.2)
        for path, body in base_objects():
            if not api.put(path, body):
                raise DemoFailed(f"the API server refused {path}")
    finally:
        for client in (etcd, *api.clients):
            client.close()


def _is_serving(all_hosts: Sequence[PlainHost], etcd: Client, api: Api) -> bool:
    try:
        # A snapshot has the cluster's version, which is 3.0.0 until the leader has heard from every member.
        if etcd.request("GET", "/version")[1].get("etcdcluster") in ("3.0.0", "not_decided"):
            return False
        nodes = [client.request("GET", "/api/v1/nodes")[1].get("items", []) for client in api.clients]
    except OSError:
        return False
    are_all_registered = all(len(listing) == len(all_hosts) for listing in nodes)
    return are_all_registered and all(is_port_open(host.ip, host.ports[SSH_PORT]) for host in all_hosts)
