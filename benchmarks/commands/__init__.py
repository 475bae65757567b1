"""Time and memory of runbook's commands, each against its floor or peer: `python -m benchmarks.commands --help`."""
