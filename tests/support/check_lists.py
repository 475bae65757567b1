"""The operations' lists of checks, by their names."""

from runbook.operate.registry import sample_procedures
from runbook.plan.check import Check

LISTS = {checks.name: checks for one in sample_procedures() for checks in one.check_lists}


def all_checks(name: str) -> tuple[Check, ...]:
    return LISTS[name].checks
