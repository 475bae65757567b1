"""Tests of ``runbook.sources``."""
