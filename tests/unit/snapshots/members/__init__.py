"""Tests of ``runbook.snapshots.members``."""
