"""Tests of ``runbook.diagnose``."""
