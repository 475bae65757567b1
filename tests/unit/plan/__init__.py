"""Tests of ``runbook.plan``."""
