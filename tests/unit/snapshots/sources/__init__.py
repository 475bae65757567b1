"""Tests of ``runbook.snapshots.sources``."""
