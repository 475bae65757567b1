"""Tests of ``runbook.guidance``."""
