"""Tests of ``runbook.view``."""
