"""The etcd server binary that a run keeps on each host for a rollback: its path and its version."""

from runbook.base.shell import load
from runbook.base.untrusted import ParseError
from runbook.hosts.programs import etcd
from runbook.plan.step import Command, Result, Target

SERVER = "etcd-server"
"""The kept server, in the run's directory; the file with its version has the suffix ``.version``."""
KEPT_FILES = (SERVER, f"{SERVER}.version")
"""The files of a kept server."""
ASK_SCRIPT = load(__file__, "kept_server", "SERVER")


def server_path(target: Target) -> str:
    """Return the path of the run's etcd server on the host."""
    return f"{target.run_dir}/{SERVER}"


def version_question(target: Target) -> Command:
    """Return a read-only command that prints the version of the kept etcd server; see :func:`parse_kept_version`."""
    return Command(
        ("sh", "-c", ASK_SCRIPT, "runbook", server_path(target)), target.plan.timeouts.command, changes=False
    )


def parse_kept_version(result: Result) -> tuple[int, int, int] | None:
    """Parse a host's answer to :func:`version_question`: the kept server's version, or None if it keeps none."""
    try:
        return etcd.parse_version(result.out) if result.ok else None
    except ParseError:
        return None
