"""``runbook drill fetch-apiserver``: copy the program out of a host's running container. The host is only read."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

from runbook.base.errors import Unavailable
from runbook.base.shell import load
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.connecting import enter_lab
from runbook.hosts.connection import Link
from runbook.hosts.upload import NodeFile, SourceTrouble
from runbook.model.step import Command, Target

PROCESS = load(__file__, "apiserver_process", "drill.PROCESS")


def fetch(host: Target, out: Path) -> None:
    """Write the executable to ``out``, whole or not at all. Raises Unavailable."""
    enter_lab(host.plan)
    link = Link(Address.of(host))
    try:
        (found,) = remote_command.ask(link, [Command(("sh", "-c", PROCESS), changes=False)])
        if not (found.ok and found.out.strip().isdecimal()):
            raise SourceTrouble(found.tail(1))
        _copy(NodeFile(link, f"/proc/{found.out.strip()}/exe"), out)
    except (SourceTrouble, OSError) as error:
        said = f"cannot copy kube-apiserver from {host.name}: {error}"
        raise Unavailable(said, reference="drill-apiserver-missing") from error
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
        os.replace(part, out)
