"""Tests of runbook.control_plane.supervisors."""
