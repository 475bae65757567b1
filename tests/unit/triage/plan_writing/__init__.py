"""Tests of ``runbook.triage.plan_writing``."""
