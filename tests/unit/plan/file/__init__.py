"""Tests of ``runbook.plan.file``."""
