"""The report about a crash of this program: what a developer needs to find the bug, without secrets."""

import platform
import secrets
import sys
import traceback
from datetime import UTC, datetime

from runbook import __version__
from runbook.base.pasting import format_command
from runbook.base.redaction import redact
from runbook.engine.runs.directory import open_private, state_dir


def write_report(error: BaseException) -> str:
    """Write the report into the state directory, readable only by the responder. Return its path, "" if that fails."""
    try:
        path = state_dir() / f"crash-{datetime.now(UTC):%Y%m%dt%H%M%Sz}-{secrets.token_hex(2)}.log"
        with open(path, "w", encoding="utf-8", errors="backslashreplace", opener=open_private) as file:
            file.write(_format_report(error))
    except Exception:  # a full disk, or a second bug: the first one is still shown
        return ""
    return str(path)


def _format_report(error: BaseException) -> str:
    system = f"runbook {__version__}, Python {platform.python_version()}, {platform.platform()}"
    command_line = format_command(t"runbook {sys.argv[1:]}")
    return redact("\n".join([system, command_line, "", *traceback.format_exception(error)]))
