"""The log that `runbook snapshot follow` keeps in a store: its format, and restores from it."""
