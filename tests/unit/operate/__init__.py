"""Tests of ``runbook.operate``."""
