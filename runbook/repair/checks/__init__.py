"""The checks before and after a repair. Those that a restore needs too are in ``preflight`` and ``verify``."""
