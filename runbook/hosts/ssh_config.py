"""The user's and the system's SSH configuration, for a machine on which ``ssh -G`` cannot read it.

Paramiko's parser gets the lines in a form that it understands: it would skip ``Include``, keep comments in values, and
refuse ``Match final all``. An included file applies only to hosts that match the block with the ``Include`` line, and a
block within the file ends with it (``man ssh_config``, "Include"). Paramiko does not support nested blocks, so each is
written as one ``Match`` with the conditions of both.
"""

# ruff: noqa: TID251 - what is quoted here is executed, not printed

import getpass
import glob
import io
import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

lazy import paramiko

SYSTEM_CONFIG = Path("/etc/ssh/ssh_config")
MAX_INCLUDE_DEPTH = 16
"""Maximum depth of included files, as in OpenSSH. Deeper ones include each other in a circle."""
_SETTING = re.compile(r"\s*(\w+)(?:\s*=\s*|\s+)(.+?)\s*")
_COMMENT = re.compile(r'("[^"]*")|\s+#.*')
"""A quoted word, which stays, or a comment."""
_LIST_KEYWORDS = ("host", "match", "include", "userknownhostsfile", "globalknownhostsfile")


class UnusableConfig(Exception):
    """The configuration cannot be read. The message names the file, if it is known."""


def read_values(host: str, overrides: Mapping[str, str]) -> dict[str, list[str]]:
    """Return the host's values by keyword in lower case; those in ``overrides`` win. Raises :class:`UnusableConfig`."""
    config = paramiko.SSHConfig.from_text("".join(f"{keyword} {value}\n" for keyword, value in overrides.items()))
    tokens = {
        "%%": "%",
        "%d": str(Path.home()),
        "%h": host,
        "%n": host,
        "%u": getpass.getuser(),
        "%i": str(os.getuid()),
    }
    try:
        for file in (Path.home() / ".ssh/config", SYSTEM_CONFIG):
            if file.is_file():
                config.parse(io.StringIO("".join(f"{line}\n" for line in _flatten_file(file, file.parent, tokens))))
        settings: dict[str, Any] = dict(config.lookup(host))
    except (OSError, ValueError, paramiko.SSHException) as error:
        raise UnusableConfig(str(error)) from error
    # the first of the two wins, as any keyword's first value does
    proxy_keywords = [keyword for keyword in settings if keyword in ("proxycommand", "proxyjump")]
    for overridden in proxy_keywords[1:]:
        del settings[overridden]
    return {key: list(value) if isinstance(value, list) else [value or "none"] for key, value in settings.items()}


def _flatten_file(
    file: Path, base: Path, tokens: Mapping[str, str], outer_match: str = "", depth: int = 0
) -> Iterator[str]:
    """Yield the file's lines, with included files in their place, for hosts that match ``outer_match``."""
    if depth > MAX_INCLUDE_DEPTH:
        raise UnusableConfig(f"{file}: Include is nested more than {MAX_INCLUDE_DEPTH} levels deep")
    current_match = outer_match
    for line_number, line in enumerate(file.read_text(encoding="utf-8", errors="replace").splitlines(), 1):
        setting = _SETTING.fullmatch(line)
        if not setting:
            continue
        key = setting[1].lower()
        try:
            value = setting[2] if key.endswith("command") else _COMMENT.sub(r"\1", setting[2])
            words = shlex.split(value) if key in _LIST_KEYWORDS else [value]
            if key in ("host", "match"):
                if key == "host":
                    conditions = ["originalhost", ",".join(words)]
                else:
                    conditions = [word for word in words if word.lower() != "all"]
                current_match = " ".join(filter(None, (outer_match, shlex.join(conditions))))
                paramiko.SSHConfig.from_text(_block_header(current_match))
                yield _block_header(current_match) if outer_match or key == "match" else f"Host {shlex.join(words)}"
            elif key == "include":
                for path in _included_files(words, base, tokens):
                    yield from _flatten_file(path, base, tokens, current_match, depth + 1)
                    yield _block_header(current_match)
            elif words:
                if key == "port" and not (value.isdecimal() and 0 < int(value) < 65536):
                    raise ValueError(f"{value} is not a port")
                yield f"{key} {' '.join(words)}"
        except (ValueError, paramiko.SSHException) as error:
            raise UnusableConfig(f"{file}, line {line_number}: {error}") from error


def _block_header(conditions: str) -> str:
    return f"Match {conditions}" if conditions else "Host *"


def _included_files(patterns: Sequence[str], base: Path, tokens: Mapping[str, str]) -> Iterator[Path]:
    """Yield the files that an ``Include`` line names. A pattern without matches is not an error."""
    for pattern in patterns:
        if unknown_token := next((token for token in re.findall(r"%.?", pattern) if token not in tokens), ""):
            raise ValueError(f"Include {pattern}: runbook does not support {unknown_token}; write the path without it")
        expanded = re.sub(r"%.", lambda match: tokens[match[0]], os.path.expandvars(pattern))
        for name in sorted(glob.glob(str(base / Path(expanded).expanduser()))):
            if Path(name).is_file():
                yield Path(name)
