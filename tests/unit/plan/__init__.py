"""Tests of ``runbook.model``."""
