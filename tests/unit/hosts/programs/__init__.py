"""Tests of ``runbook.cluster``."""
