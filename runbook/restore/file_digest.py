"""The script that prints a file's SHA-256 on a host."""

from __future__ import annotations

from runbook.base.shell import load

DIGEST = load(__file__, "DIGEST")
