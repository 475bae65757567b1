"""Read-only checks, one class each, in ``preflight`` and ``verify``."""
