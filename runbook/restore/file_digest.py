"""The script that prints a file's SHA-256 on a host."""

from runbook.base.shell import load

DIGEST = load(__file__, "DIGEST")
