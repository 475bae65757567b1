"""Tests of ``runbook.checks``."""
