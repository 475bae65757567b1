"""Tests of ``runbook.procedures``."""
