"""Checks before a restore, one module per topic."""
