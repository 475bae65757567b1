"""Tests of ``runbook.stores``."""
