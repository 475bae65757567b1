"""Gauges with the label ``cluster``, in a file for node_exporter's textfile collector."""

import contextlib
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from runbook.base.files import replace_file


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
        except OSError, UnicodeDecodeError:
            return {}
        values = {}
        for name, value in re.findall(rf'(?m)^{self.prefix}(\w+){{cluster="[a-z0-9-]+"}} (\S+)$', text):
            with contextlib.suppress(ValueError):
                values[name] = float(value)
        return {name: value for name, value in values.items() if name in self.known}

    def write(self, path: Path, cluster: str, values: Mapping[str, float]) -> None:
        """Replace the file atomically. It is readable for all: node_exporter runs as another user. Raises OSError."""
        lines = []
        for name, help_text in self.known.items():
            if name in values:
                lines += [f"# HELP {self.prefix}{name} {help_text}", f"# TYPE {self.prefix}{name} gauge"]
                lines.append(f'{self.prefix}{name}{{cluster="{cluster}"}} {values[name]:.17g}')
        replace_file(path, "\n".join([*lines, ""]).encode(), 0o644)
