"""The files below a run's ``steps/``: one for each attempt of a plan's own command on each host."""

import contextlib
import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from runbook.base.debug_log import logger
from runbook.base.files import replace_file
from runbook.plan.custom_step import ListedStep
from runbook.plan.step_output import make_safe

DIRECTORY = "steps"
_MAX_NAMED_FILES = 3
_latest_lines: dict[tuple[str, str], str] = {}
"""By host and command key, for this process's view."""


@dataclass(frozen=True)
class StepLogs:
    """The files of one step in one run's directory."""

    run_path: Path
    step: ListedStep

    def path_of(self, host: str, key: str) -> Path:
        """Return the file for the command with this key. Its number is the epoch, so later attempts are higher."""
        _, purpose, epoch, *_ = key.split(".")
        verb = "undo" if purpose == "undo" else "run"
        return self.run_path / DIRECTORY / f"{self._stem(host, verb)}.{int(epoch):02}.log"

    def write(self, host: str, key: str, output: str) -> str:
        """Replace the command's file, and return its masked text. A full disk must not stop the run."""
        text = make_safe(output)
        _latest_lines[host, key] = text.rstrip().rpartition("\n")[2]
        path = self.path_of(host, key)
        try:
            path.parent.mkdir(mode=0o700, exist_ok=True)
            replace_file(path, text.encode())
        except OSError as error:
            logger().warning("cannot keep a step's output", file=str(path), error=error.strerror)
        return text

    def list_files(self) -> list[Path]:
        """Return the files that this machine has."""
        with contextlib.suppress(OSError):
            return sorted((self.run_path / DIRECTORY).glob(f"{self._prefix}.*.log"))
        return []

    def describe_newest(self, hosts: Iterable[str], verb: str) -> list[str]:
        """Return lines for an error, with the newest file of ``run`` or ``undo`` on each of these hosts."""
        files = self.list_files()
        newest = []
        for host in hosts:
            attempts = [file for file in files if file.name.startswith(f"{self._stem(host, verb)}.")]
            newest += sorted(attempts, key=lambda file: len(file.name))[-1:]
        lines = [f"the output is in {file}" for file in newest[:_MAX_NAMED_FILES]]
        if len(newest) > _MAX_NAMED_FILES:
            lines.append("the output of the other hosts is in the same directory")
        return lines

    def _stem(self, host: str, verb: str) -> str:
        return f"{self._prefix}.{quote(host, safe='')[:150]}.{verb}"

    @property
    def _prefix(self) -> str:
        words = re.findall(r"[a-z0-9]+", self.step.name.lower())
        return "-".join([self.step.id.rpartition("-")[2], *words])[:40]


def latest_line(host: str, key: str) -> str | None:
    """Return the last line that this process has seen of a command, masked."""
    return _latest_lines.get((host, key))
