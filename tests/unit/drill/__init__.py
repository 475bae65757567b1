"""Tests of ``runbook.drill``."""
