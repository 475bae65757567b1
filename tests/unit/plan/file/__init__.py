"""Tests of ``runbook.planfile``."""
