"""Copy the cluster's own kube-apiserver, or its etcd with both tools, from a host. The host is only read."""

import tempfile
from pathlib import Path

from runbook.base.errors import Unavailable
from runbook.base.files import commit_file
from runbook.base.shell import load
from runbook.base.text import listed
from runbook.drill import programs
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.connecting import enter_lab
from runbook.hosts.connection import Link
from runbook.hosts.programs import tools
from runbook.hosts.upload import NodeFile, SourceError
from runbook.lab import toolchain
from runbook.plan.step import Command, Target

PROCESS = load(__file__, "apiserver_process", "drill.PROCESS")


def fetch_apiserver(host: Target, out: Path) -> None:
    """Write the executable to ``out``, whole or not at all. Raises Unavailable."""
    enter_lab(host.plan)
    link = Link(Address.from_target(host))
    try:
        (answer,) = remote_command.ask(link, [Command(("sh", "-c", PROCESS), changes=False)])
        if not (answer.ok and answer.out.strip().isdecimal()):
            raise SourceError(answer.tail(1))
        _copy(NodeFile(link, f"/proc/{answer.out.strip()}/exe"), out)
    except (SourceError, OSError) as error:
        message = f"cannot copy kube-apiserver from {host.name}: {error}"
        raise Unavailable(message, reference="drill-apiserver-missing") from error
    finally:
        link.drop()


def fetch_etcd(host: Target, out: Path | None) -> tuple[Path, str]:
    """Write etcd's three programs into ``out``, or else the cache. Return the directory and etcd's version.

    Raises Unavailable, also if the programs do not run on this machine.
    """
    enter_lab(host.plan)
    link = Link(Address.from_target(host))
    try:
        (answer,) = remote_command.ask(link, [tools.locate_question(host, toolchain.ETCD)])
        host_tools = {name: tool for name, tool in tools.parse_located(answer).items() if tool.path}
        if missing := [name for name in toolchain.ETCD if name not in host_tools]:
            why = f"the host has no etcd container with {listed(missing)} in its image"
            raise SourceError(why if answer.ok else answer.tail(1))
        parent = out or programs.cached_etcd("")
        parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=parent) as folder:
            for name in toolchain.ETCD:
                _copy(NodeFile(link, host_tools[name].path), Path(folder, name))
            version = programs.version_of(Path(folder, "etcd").absolute())
            if not version:
                raise SourceError(
                    "the host's etcd does not run on this machine, "
                    "which must be Linux with the same CPU architecture as the host"
                )
            out = out or programs.cached_etcd(programs.series_of(version))
            out.mkdir(exist_ok=True)
            for name in toolchain.ETCD:
                commit_file(Path(folder, name), out / name)
        return out, version
    except (SourceError, OSError) as error:
        raise Unavailable(f"cannot copy etcd from {host.name}: {error}", reference="drill-etcd-missing") from error
    finally:
        link.drop()


def _copy(file: NodeFile, out: Path) -> None:
    out.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=out.parent) as folder:
        part = Path(folder, out.name)
        try:
            file.open()
            with part.open("wb") as copy:
                copy.writelines(file.chunks(1 << 20))
        finally:
            file.close()
        part.chmod(0o755)
        commit_file(part, out)
