"""Checks before a restore on new machines."""
