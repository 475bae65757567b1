"""Tests of ``runbook.operate.view``."""
