"""Tests of ``runbook.snapshots.stores``."""
