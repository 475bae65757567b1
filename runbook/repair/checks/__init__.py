"""The checks before and after a repair. Those that a restore needs too are in ``runbook.restore.checks``."""
