"""A lab as an object: remove it, crash and boot hosts, pull cables, run commands on hosts or as the operator."""

import contextlib
import fcntl
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from runbook.base import lab_network
from runbook.base.background import await_result, run_in_thread
from runbook.base.lab_network import ROOT
from runbook.base.pasting import format_command
from runbook.lab.errors import LabError, LabUsageError
from runbook.lab.layout import Host, Layout, address_on_link, chosen_name, make_hosts
from runbook.lab.privileges import require_root_on_linux
from runbook.lab.process import kill_by_pid_file, running_pid, start_guest_script

OPERATOR = "operator"
HOST_ENV = [
    "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME=/root",
    "LANG=C.UTF-8",
    "USER=root",
]
WAL_DIR = "/var/lib/etcd-wal/wal"


class LabHandle:
    """One lab, by name; the constructor changes nothing."""

    def __init__(self, name: str | None = None) -> None:
        try:
            self.layout = Layout(chosen_name(name))
        except ValueError as error:
            raise LabUsageError(str(error)) from error
        self.name = self.layout.name

    # --- properties ---------------------------------------------------------------------------------------------

    @property
    def dir(self) -> Path:
        """The directory with everything that the lab keeps on this machine."""
        return self.layout.dir

    @property
    def identity(self) -> Path:
        """The private key for ssh."""
        return self.layout.identity

    @property
    def known_hosts(self) -> Path:
        """The hosts' keys, by name, alias and address."""
        return self.layout.known_hosts

    @property
    def ssh_config(self) -> Path:
        """The configuration file with which `ssh -F` reaches the lab's hosts."""
        return self.layout.ssh_config

    @property
    def kubeconfig(self) -> Path:
        """The first API server's admin.conf, for kubectl in the operator's network."""
        return self.layout.pki / "admin.conf"

    @property
    def spec(self) -> dict[str, Any]:
        """The parameters of `up`."""
        try:
            spec: dict[str, Any] = json.loads(self.layout.spec.read_text())
        except FileNotFoundError:
            raise LabUsageError(
                f"lab {self.name} is not running; to start it: `runbook lab --name {self.name} up`"
            ) from None
        return spec

    @property
    def hosts(self) -> tuple[Host, ...]:
        """All hosts, workers last. One that is named in the parameter `addresses` boots with that address."""
        spec = self.spec
        hosts = make_hosts(
            spec["nodes"],
            spec["workers"],
            spec.get("names", ()),
            spec.get("api_hosts", 0),
            ipv6=spec.get("ipv6", False),
        )
        return tuple(replace(host, ip=spec.get("addresses", {}).get(host.name, host.ip)) for host in hosts)

    @property
    def nodes(self) -> tuple[Host, ...]:
        """The hosts of etcd's members."""
        return tuple(host for host in self.hosts if host.etcd and not host.worker)

    @property
    def api_hosts(self) -> tuple[Host, ...]:
        """The hosts of the API servers: the nodes, unless etcd is external."""
        return tuple(host for host in self.hosts if host.api and not host.worker)

    @property
    def kube_nodes(self) -> tuple[Host, ...]:
        """The hosts that Kubernetes knows as Nodes: all but those of an external etcd."""
        return tuple(host for host in self.hosts if host.api)

    def host(self, name: str) -> Host:
        """Return a host by name, alias or address."""
        for host in self.hosts:
            if name in (host.name, host.alias, host.ip):
                return host
        raise LabUsageError(
            f"lab {self.name} has no host {name!r}, only {', '.join(host.name for host in self.hosts)}, {OPERATOR}"
        )

    @property
    def is_up(self) -> bool:
        """Whether its holder is running."""
        return running_pid(self.layout.holder) is not None

    def holder(self) -> int:
        """Return the holder's pid; raises LabUsageError if the lab is not up."""
        pid = running_pid(self.layout.holder)
        if pid is None:
            raise LabUsageError(f"lab {self.name} is not running; to start it: `runbook lab --name {self.name} up`")
        return pid

    def host_pid(self, name: str) -> int | None:
        """Return the pid of the host's first process; None while the host is down."""
        return running_pid(self.layout.host_pid(self.host(name).name))

    # --- commands -----------------------------------------------------------------------------------------------

    def argv(self, host: str, argv: Sequence[str]) -> list[str]:
        """Return the command that runs `argv` on a host as root, or here, in the operator's network, as the caller."""
        if not argv:
            raise LabUsageError("no command given; usage: `runbook lab exec HOST -- CMD…`")
        if host == OPERATOR:
            names = str(self.dir / "hosts" / "names")
            script = 'mount --bind "$0" /etc/hosts && exec "$@"'
            return [
                "nsenter",
                f"--net=/proc/{self.holder()}/ns/net",
                "--",
                "unshare",
                "-m",
                "sh",
                "-c",
                script,
                names,
                *argv,
            ]
        self.holder()
        pid = self.host_pid(host)
        if pid is None:
            name = self.host(host).name
            raise LabUsageError(
                f"host {name} of lab {self.name} is down; to boot it: `runbook lab --name {self.name} boot {name}`"
            )
        enter = ["nsenter", "-t", str(pid), "-m", "-u", "-i", "-n", "-p", "--", "/usr/bin/env", "-i", *HOST_ENV]
        return [*enter, f"TERM={os.environ.get('TERM', 'dumb')}", *argv]

    def exec(
        self,
        host: str,
        argv: Sequence[str],
        input: bytes | str | None = None,
        timeout: float | None = 60.0,
        check: bool = False,
    ) -> subprocess.CompletedProcess[str]:
        """Run a command on a host (or as "operator"), and return its output as text.

        Raises subprocess.TimeoutExpired after the command was killed; with `check`, LabError if it failed.
        """
        data = input.encode() if isinstance(input, str) else input
        result = self.exec_bytes(host, argv, data, timeout)
        out = result.stdout.decode(errors="replace")
        err = result.stderr.decode(errors="replace")
        if check and result.returncode != 0:
            command = format_command(t"{list(argv)}")
            raise LabError(f"{host}: `{command}` exited with {result.returncode}: {(err or out).strip()[-500:]}")
        return subprocess.CompletedProcess(list(argv), result.returncode, out, err)

    def exec_bytes(
        self, host: str, argv: Sequence[str], input: bytes | None = None, timeout: float | None = 60.0
    ) -> subprocess.CompletedProcess[bytes]:
        """Run a command on a host as `exec` does, with bytes as its input and output."""
        stdin = subprocess.DEVNULL if input is None else subprocess.PIPE
        with self.popen(host, argv, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            try:
                out, err = process.communicate(input, timeout)
            except BaseException:
                # Kill the whole group: nsenter waits for a child in the host, which would keep the pipes open.
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, 9)
                raise
        return subprocess.CompletedProcess(list(argv), process.returncode, out, err)

    def popen(self, host: str, argv: Sequence[str], **options: Any) -> subprocess.Popen[bytes]:
        """Start a command on a host, in a new process group; options as for subprocess.Popen."""
        env = None
        if host == OPERATOR:
            env = self.operator_env(options.pop("env", None))
        return subprocess.Popen(self.argv(host, argv), env=env, start_new_session=True, **options)

    def operator_env(self, env: Mapping[str, str] | None = None) -> dict[str, str]:
        """Return an environment (by default this process's) that selects this lab and has its tools on PATH."""
        variables = dict(os.environ if env is None else env)
        for name, value in self.spec.get("extra_env", {}).items():
            variables[name] = os.pathsep.join(part for part in (variables.get(name, ""), value) if part)
        return {**variables, lab_network.NAME_VARIABLE: self.name}

    def popen_operator(self, argv: Sequence[str], **options: Any) -> subprocess.Popen[bytes]:
        """Start a command on this machine, in the operator's network."""
        return self.popen(OPERATOR, argv, **options)

    def enter_operator(self) -> None:
        """Move the calling thread, and threads and processes that it starts later, into the operator's network."""
        lab_network.enter(self.holder())

    def in_operator[T](self, function: Callable[[], T]) -> T:
        """Call a function in a thread that is in the operator's network, and return its result."""

        def work() -> T:
            self.enter_operator()
            return function()

        return await_result(run_in_thread(work))

    # --- power and cables ---------------------------------------------------------------------------------------

    def crash(self, host: str) -> None:
        """Cut a host's power. Its disk stays; its peers get no message, not even a closed connection."""
        name = self.host(host).name
        self.holder()
        self._net(f"link set {self.host(host).link} down", check=False)
        path = self.layout.host_pid(name)
        kill_by_pid_file(path)
        self._net(f"link del {self.host(host).link}", check=False)
        path.unlink(missing_ok=True)

    def boot(self, host: str) -> None:
        """Restore a host's power; return once its first process runs, before etcd does."""
        name = self.host(host).name
        if self.host_pid(name) is not None:
            raise LabUsageError(f"host {name} of lab {self.name} is already running")
        self._net(f"link del {self.host(host).link}", check=False)  # of a host that ended without `crash`
        self.boot_all([self.host(name)])

    def boot_all(self, hosts: Sequence[Host]) -> None:
        """Boot several hosts in parallel."""
        processes = [
            (host, start_guest_script("boot", json.dumps(self._boot_spec(host)), stderr=subprocess.PIPE))
            for host in hosts
        ]
        for host, process in processes:
            _, error = process.communicate()
            if process.returncode != 0:
                raise LabError(f"host {host.name} failed to boot: {error.decode(errors='replace').strip()}")

    def _boot_spec(self, host: Host) -> dict[str, Any]:
        return {
            "holder": self.holder(),
            "name": host.name,
            "link": host.link,
            "ip": host.ip,
            "on_link": address_on_link(host.ip),
            "plugged": not self.layout.unplugged(host.name).exists(),
            "layer": self.spec.get("layers", {}).get(host.name, ""),
            "disk": self.layout.disk(host.name),
            "base": self.layout.base,
            "binds": self.spec["binds"],
            "pid_file": str(self.layout.host_pid(host.name)),
            "init": ["/opt/runbook-lab/bin/init"],
            "ip_program": self.spec["ip_program"],
        }

    def unplug(self, host: str) -> None:
        """Unplug a host's network cable; it stays unplugged after a boot."""
        name = self.host(host).name
        self.layout.unplugged(name).touch()
        if self.host_pid(name) is not None:
            self._net(f"link set {self.host(host).link} down")

    def plug(self, host: str) -> None:
        """Plug a host's network cable in again."""
        name = self.host(host).name
        self.layout.unplugged(name).unlink(missing_ok=True)
        if self.host_pid(name) is not None:
            self._net(f"link set {self.host(host).link} up")

    def _net(self, commands: str, *, check: bool = True) -> None:
        program = self.spec["ip_program"]
        enter = ["nsenter", f"--net=/proc/{self.holder()}/ns/net", program, "-batch", "-"]
        result = subprocess.run(enter, input=commands + "\n", text=True, capture_output=True, check=False)
        if check and result.returncode != 0:
            raise LabError(f"lab {self.name}: ip {commands}: {result.stderr.strip()}")

    # --- content and end ----------------------------------------------------------------------------------------

    def down(self) -> bool:
        """Remove the lab; return False if there was none. May be called at any time, and again."""
        with self.locked():
            existed = self.dir.exists()
            self.remove()
        return existed

    def remove(self) -> None:
        """Remove the lab as `down` does, for a caller that already holds the lock."""
        kill_by_pid_file(self.layout.holder)
        if self.dir.exists():
            shutil.rmtree(self.dir)

    @contextlib.contextmanager
    def locked(self) -> Iterator[int]:
        """Hold the lock of this lab's name. At the end, remove the lock's file if there is no lab."""
        require_root_on_linux()
        ROOT.mkdir(mode=0o700, parents=True, exist_ok=True)
        while True:
            fd = os.open(self.layout.lock, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
            fcntl.flock(fd, fcntl.LOCK_EX)
            with contextlib.suppress(FileNotFoundError):
                if os.stat(self.layout.lock).st_ino == os.fstat(fd).st_ino:
                    break
            os.close(fd)  # its last holder has removed it meanwhile
        try:
            yield fd
        finally:
            if not self.dir.exists():
                self.layout.lock.unlink(missing_ok=True)
                with contextlib.suppress(OSError):  # other labs exist
                    ROOT.rmdir()
            os.close(fd)
