"""Tests of ``runbook.triage.bug_report``."""
