"""Format commands for display: quoted for a shell, constant scripts by name, secrets masked."""

from collections.abc import Iterable, Mapping, Sequence
from typing import TypeGuard

from runbook.base.pasting import format_word
from runbook.base.redaction import Secret
from runbook.base.shell import Script
from runbook.plan.step import Action, Command, Upload

PLACEHOLDERS = ("$RUN", "$SHA256", "$HOLDER")
"""Values that a preview does not know yet. The real values need no quotes, so the placeholders get none."""


def quote(word: str | Secret) -> str:
    """Quote one word for a shell; ``shlex.split`` returns the original word. Secrets are masked."""
    if isinstance(word, Secret):
        return str(word)
    rest = word
    for placeholder in PLACEHOLDERS:
        rest = rest.replace(placeholder, "")
    harmless = word and (not rest or format_word(rest) == rest)
    return word if harmless else format_word(word)


class ScriptNames:
    """Names of long scripts. ``used`` has the scripts shown so far, by name, in the order of their use.

    A long script without a name comes from the plan, and gets a number.
    """

    def __init__(self) -> None:
        self.used: dict[str, str] = {}
        self.from_plan: dict[str, str] = {}

    def name(self, text: str) -> str:
        """Return the script's name, and mark the script as used."""
        next_plan_name = f"PLAN-{len(self.from_plan) + 1}"
        name = text.name if isinstance(text, Script) else self.from_plan.setdefault(text, next_plan_name)
        self.used[name] = text
        return name

    def argv(self, command: Command) -> list[str]:
        """Return the command's words for programs: scripts as ``<NAME>``, secrets masked."""
        return [f"<{self.name(word)}>" if _is_script(word) else str(word) for word in command.argv]

    def line(self, command: Command) -> str:
        """Return the command as a line for a shell, with scripts as ``<NAME>``."""
        return " ".join(f"<{self.name(word)}>" if _is_script(word) else quote(word) for word in command.argv)


def _is_script(word: str | Secret) -> TypeGuard[str]:
    return isinstance(word, str) and "\n" in word


def upload_source(upload: Upload) -> str:
    """Return the source of an upload, for people."""
    if upload.content is not None:
        return f"the plan's text, {len(upload.content)} bytes"
    where = f"{upload.source_node}:" if upload.source_node else ""
    return where + quote(upload.source)


def action_line(action: Action, scripts: ScriptNames) -> str:
    """Return one action as one line."""
    if isinstance(action, Upload) and action.source_command:
        host = action.source_node or "the host"
        printed = f"{action.source}, made of what {host} prints with {scripts.line(action.source_command)}"
        return f"upload {printed} → {quote(action.dest)} (mode {action.mode:04o})"
    if isinstance(action, Upload):
        sha256 = action.sha256 or "unknown"
        mode = f"{action.mode:04o}"
        return f"upload {upload_source(action)} → {quote(action.dest)} (sha256 {sha256}, mode {mode})"
    return scripts.line(action)


def group_by_line(lines: Iterable[tuple[str, str]]) -> list[tuple[tuple[str, ...], str]]:
    """Merge equal lines of several hosts into (hosts, line), in the order of their first appearance."""
    hosts_by_line: dict[str, list[str]] = {}
    for host, line in lines:
        hosts_by_line.setdefault(line, []).append(host)
    return [(tuple(hosts), line) for line, hosts in hosts_by_line.items()]


def merge_by_position(by_host: Mapping[str, Sequence[str]]) -> list[tuple[tuple[str, ...], str]]:
    """Return every host's lines in order. Equal lines at the same position are merged."""
    longest = max((len(lines) for lines in by_host.values()), default=0)
    merged = []
    for index in range(longest):
        merged += group_by_line((host, lines[index]) for host, lines in by_host.items() if index < len(lines))
    return merged
