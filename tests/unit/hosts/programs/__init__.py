"""Tests of ``runbook.hosts.programs``."""
