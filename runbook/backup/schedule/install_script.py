"""The script that installs and starts the units of a backup plan. Anybody with sudo can run it."""

# ruff: noqa: TID251 - what is quoted here is executed, not printed

import os
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path

from runbook.backup.schedule import installed_units
from runbook.backup.schedule.templating import fill
from runbook.base.pasting import format_command
from runbook.plan.backup_plan import Backup
from runbook.plan.login_options import LoginOptions, as_options, format_destination

CREDENTIALS_DIRECTORY = Path("/etc/runbook")
_CREDENTIAL_PREFIXES = {"s3": "AWS_", "gs": "GOOGLE_", "az": "AZURE_"}
"""How the variables of each store begin."""


class _Quoted(str):
    """Words that are already quoted for a shell."""


def render(
    backup: Backup, program: Path, files: Sequence[Path], unit_values: Mapping[str, object], env: Mapping[str, str]
) -> str:
    """Return the script for these files, which have absolute paths. It has no credential."""
    units = [file for file in files if file.suffix in (".service", ".timer")]
    timed_services = {unit.with_suffix(".service") for unit in units if unit.suffix == ".timer"}
    check = [str(program), "snapshot", "schedule", str(backup.file.absolute()), "--check"]
    prefix = find_credential_prefix(backup, env)
    values = {
        **unit_values,
        "user_id": os.geteuid(),
        "user_for_sudo": f"#{os.geteuid()}",
        "check": _Quoted(shlex.join(check)),
        "credential_pattern": f"^{prefix}",
        "credentials_file": CREDENTIALS_DIRECTORY / f"{backup.name}.env",
        "directory": units[0].parent,
        "unit_directory": installed_units.SYSTEM_UNIT_DIRECTORY,
        "units": _Quoted(shlex.join(unit.name for unit in units)),
        "enabled": _Quoted(shlex.join(unit.name for unit in units if unit not in timed_services)),
        "follower": f"runbook-follow-{backup.name}.service" if backup.follow.wanted else None,
        "snapshot_service": f"runbook-snapshot-{backup.name}.service",
        "drill_service": f"etcd-drill-{backup.name}.service",
        "fetch_etcd": _Quoted(_format_fetch_etcd(backup, program)),
    }
    is_needed = {
        "install.txt": True,
        "install_credentials.txt": bool(prefix),
        "install_units.txt": True,
        "install_drill.txt": bool(backup.drill),
        "install_end.txt": True,
    }
    return "".join(fill(__package__, part, values, _quote) for part in is_needed if is_needed[part])


def find_credential_prefix(backup: Backup, env: Mapping[str, str]) -> str:
    """Return how the names of this shell's variables for the store begin; "" if it has none."""
    prefix = _CREDENTIAL_PREFIXES.get(backup.store.url.partition("://")[0])
    return prefix if prefix and any(name.startswith(prefix) for name in env) else ""


def _format_fetch_etcd(backup: Backup, program: Path) -> str:
    node = backup.hosts.members[0]
    words = [str(program), "drill", "fetch-etcd"]
    if node.ssh.is_local:
        return format_command(t"{words} --local")
    user = "" if node.ssh.user_is_default else node.ssh.user
    words += ["--host", format_destination(node.host, user, node.ssh.port)]
    return format_command(t"{words} {as_options(LoginOptions.from_ssh(node.ssh).as_plan_values())}")


def _quote(value: object, _line: str) -> str:
    return value if isinstance(value, _Quoted) else shlex.quote(str(value))
