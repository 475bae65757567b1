"""Choose the listener for the output."""

from __future__ import annotations

import json
from typing import TextIO

from runbook.base.terminal import is_terminal
from runbook.view.progress.json_lines import Json, Summary
from runbook.view.progress.listener import Progress, dropped, not_shown
from runbook.view.progress.live import Live
from runbook.view.progress.plain import Plain
from runbook.view.progress.relay import Outlet


def make(
    output: str, stream_err: TextIO, stream_out: TextIO, *, redraws: bool = True, summary: Summary | None = None
) -> Progress:
    """Return a listener: JSON lines on ``stream_out``, else a live view or (no terminal) text on ``stream_err``.

    ``redraws``: False if other lines appear on the terminal, too.
    """
    if output == "json":
        return Json(Outlet(stream_out, lambda count: json.dumps(dropped(count)) + "\n"), summary)
    if redraws and is_terminal(stream_err):
        return Live(stream_err, terminal=0)
    return Plain(Outlet(stream_err, lambda count: f"{not_shown(count)}\n"))
