"""Tests of ``runbook.engine.runs``."""
