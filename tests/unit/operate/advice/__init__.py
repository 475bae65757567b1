"""Tests of ``runbook.operate.advice``."""
