"""Tests of runbook.supervisors."""
