"""Gauges with the label ``cluster``, in a file for node_exporter's textfile collector."""

from __future__ import annotations

import contextlib
import os
import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Textfile:
    """A family of metrics. ``known`` has the help text of each, by its name without the prefix."""

    prefix: str
    known: Mapping[str, str]

    def file(self, directory: Path, cluster: str) -> Path:
        """Return the cluster's own file; node_exporter reads every ``*.prom``."""
        return directory / f"{self.prefix}{cluster}.prom"

    def read(self, path: Path) -> dict[str, float]:
        """Return the values of the last write; {} if the file is missing or unreadable."""
        try:
            text = path.read_text("utf-8")
        except (OSError, UnicodeDecodeError):
            return {}
        found = {}
        for name, value in re.findall(rf'(?m)^{self.prefix}(\w+){{cluster="[a-z0-9-]+"}} (\S+)$', text):
            with contextlib.suppress(ValueError):
                found[name] = float(value)
        return {name: value for name, value in found.items() if name in self.known}

    def write(self, path: Path, cluster: str, values: Mapping[str, float]) -> None:
        """Replace the file atomically. It is readable for all: node_exporter runs as another user. Raises OSError."""
        lines = []
        for name, help_ in self.known.items():
            if name in values:
                lines += [f"# HELP {self.prefix}{name} {help_}", f"# TYPE {self.prefix}{name} gauge"]
                lines.append(f'{self.prefix}{name}{{cluster="{cluster}"}} {values[name]:.17g}')
        part = path.with_name(f".{path.name}.{secrets.token_hex(4)}")
        try:
            fd = os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW, 0o644)
            os.fchmod(fd, 0o644)  # regardless of the umask
            with os.fdopen(fd, "w", encoding="utf-8") as out:
                out.write("\n".join([*lines, ""]))
            os.replace(part, path)
        finally:
            part.unlink(missing_ok=True)
