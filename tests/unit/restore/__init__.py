"""Tests of ``runbook.restore``."""
