"""The user's and the system's SSH configuration, for a machine on which ``ssh -G`` cannot read it.

Paramiko's parser gets the lines in a form that it understands: it would skip ``Include``, keep comments in values, and
refuse ``Match final all``. An included file applies only to hosts that match the block with the ``Include`` line, and a
block within the file ends with it (``man ssh_config``, "Include"). Paramiko does not support nested blocks, so each is
written as one ``Match`` with the conditions of both.
"""

from __future__ import annotations

import getpass
import glob
import io
import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

SYSTEM = Path("/etc/ssh/ssh_config")
DEEPEST = 16
"""Maximum depth of included files, as in OpenSSH. Deeper ones include each other in a circle."""
_SETTING = re.compile(r"\s*(\w+)(?:\s*=\s*|\s+)(.+?)\s*")
_COMMENT = re.compile(r'("[^"]*")|\s+#.*')
"""A quoted word, which stays, or a comment."""
_LISTS = ("host", "match", "include", "userknownhostsfile", "globalknownhostsfile")


class Unusable(Exception):
    """The configuration cannot be read. The message names the file, if it is known."""


def values(host: str, first: Mapping[str, str]) -> dict[str, list[str]]:
    """Return the host's values by keyword in lower case; those in ``first`` win. Raises :class:`Unusable`."""
    import paramiko

    config = paramiko.SSHConfig.from_text("".join(f"{keyword} {value}\n" for keyword, value in first.items()))
    tokens = {
        "%%": "%",
        "%d": str(Path.home()),
        "%h": host,
        "%n": host,
        "%u": getpass.getuser(),
        "%i": str(os.getuid()),
    }
    try:
        for file in (Path.home() / ".ssh/config", SYSTEM):
            if file.is_file():
                config.parse(io.StringIO("".join(f"{line}\n" for line in _lines(file, file.parent, tokens))))
        found: dict[str, Any] = dict(config.lookup(host))
    except (OSError, ValueError, paramiko.SSHException) as error:
        raise Unusable(str(error)) from error
    # the first of the two wins, as any keyword's first value does
    for later in [keyword for keyword in found if keyword in ("proxycommand", "proxyjump")][1:]:
        del found[later]
    return {key: list(value) if isinstance(value, list) else [value or "none"] for key, value in found.items()}


def _lines(file: Path, base: Path, tokens: Mapping[str, str], outer: str = "", depth: int = 0) -> Iterator[str]:
    """Yield the file's lines, with included files in their place, for hosts that match ``outer``."""
    import paramiko

    if depth > DEEPEST:
        raise Unusable(f"{file}: Include is nested more than {DEEPEST} levels deep")
    inner = outer
    for number, line in enumerate(file.read_text(encoding="utf-8", errors="replace").splitlines(), 1):
        setting = _SETTING.fullmatch(line)
        if not setting:
            continue
        key = setting[1].lower()
        try:
            value = setting[2] if key.endswith("command") else _COMMENT.sub(r"\1", setting[2])
            words = shlex.split(value) if key in _LISTS else [value]
            if key in ("host", "match"):
                own = ["originalhost", ",".join(words)] if key == "host" else [w for w in words if w.lower() != "all"]
                inner = " ".join(filter(None, (outer, shlex.join(own))))
                paramiko.SSHConfig.from_text(_block(inner))
                yield _block(inner) if outer or key == "match" else f"Host {shlex.join(words)}"
            elif key == "include":
                for path in _included(words, base, tokens):
                    yield from _lines(path, base, tokens, inner, depth + 1)
                    yield _block(inner)
            elif words:
                if key == "port" and not (value.isdecimal() and 0 < int(value) < 65536):
                    raise ValueError(f"{value} is not a port")
                yield f"{key} {' '.join(words)}"
        except (ValueError, paramiko.SSHException) as error:
            raise Unusable(f"{file}, line {number}: {error}") from error


def _block(conditions: str) -> str:
    return f"Match {conditions}" if conditions else "Host *"


def _included(patterns: Sequence[str], base: Path, tokens: Mapping[str, str]) -> Iterator[Path]:
    """Yield the files that an ``Include`` line names. A pattern without matches is not an error."""
    for pattern in patterns:
        if unknown := next((token for token in re.findall(r"%.?", pattern) if token not in tokens), ""):
            raise ValueError(f"Include {pattern}: runbook does not support {unknown}; write the path without it")
        whole = re.sub(r"%.", lambda m: tokens[m[0]], os.path.expandvars(pattern))
        for name in sorted(glob.glob(str(base / Path(whole).expanduser()))):
            if Path(name).is_file():
                yield Path(name)
