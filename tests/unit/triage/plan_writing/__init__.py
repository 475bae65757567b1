"""Tests of ``runbook.discovery``."""
