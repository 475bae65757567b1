"""The user of a unit's process, and the directories that systemd prepares for it; see systemd.exec(5)."""

import posixpath
import re

from runbook.control_plane.supervisors.systemd.unit import Unit
from runbook.hosts.programs.host_config import Account

_MANAGED = {"StateDirectory": "/var/lib", "LogsDirectory": "/var/log", "RuntimeDirectory": "/run"}


def account_of(unit: Unit) -> Account:
    """Return the account as which the unit's program runs.

    With the prefix ``+`` or ``!``, a command runs as root whatever ``User=`` says.
    """
    user = unit.properties.get("User") or "0"
    group = unit.properties.get("Group") or unit.login_group
    if re.match(r"[-@:]*(\+|!(?!!))", "".join(unit.setting("ExecStart"))):
        user = "0"
        group = ""
    overrides = any("CAP_DAC_" in value.upper() for value in unit.setting("AmbientCapabilities"))
    return Account(
        user=user,
        group=group,
        further_groups=_words(unit, "SupplementaryGroups"),
        is_limited=user not in ("0", "root") and not overrides,
        managed=_managed_directories(unit),
        chowned_paths=_paths_before_start(unit, r"\b(chown|setfacl)\b"),
        created_directories=_paths_before_start(unit, r"\b(mkdir|install)\b"),
    )


def _words(unit: Unit, key: str) -> tuple[str, ...]:
    return tuple(unit.resolve_specifiers(" ".join(unit.setting(key))).text.split())


def _managed_directories(unit: Unit) -> tuple[str, ...]:
    directories = []
    for key, parent in _MANAGED.items():
        for name in _words(unit, key):
            directories.append(posixpath.normpath(f"{parent}/{name.partition(':')[0]}"))
    return tuple(directories)


def _paths_before_start(unit: Unit, programs: str) -> tuple[str, ...]:
    """Return the paths in those ``ExecStartPre=`` lines that run one of the programs."""
    variables = {name: word.text for name, word in unit.start.variables.items()}
    paths = []
    for line in unit.setting("ExecStartPre"):
        if program := re.search(programs, line):
            arguments = unit.resolve_specifiers(line[program.end() :]).text
            arguments = re.sub(r"\$\{?(\w+)\}?", lambda variable: variables.get(variable[1], "$"), arguments)
            paths += re.findall(r"""(?<=[\s"'])/[^\s"';&|]+""", arguments)
    return tuple(map(posixpath.normpath, paths))
