"""Tests of runbook.drill.fleet."""
