"""Tests of runbook.fleet."""
