"""Tests of ``runbook.members``."""
