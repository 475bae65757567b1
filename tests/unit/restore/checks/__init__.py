"""Tests of ``runbook.control_plane.checks``."""
