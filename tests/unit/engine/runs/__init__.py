"""Tests of ``runbook.runs``."""
