"""A plan's ``newerCopies`` as plain data for the journal, and in the words that every screen has for them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any

from runbook.base.text import listed
from runbook.etcd_files.changes import FIRST, some
from runbook.model.plan import RestorePlan


def of_plan(plan: RestorePlan) -> list[dict[str, Any]]:
    """Return the copies, except one that has since been made the plan's source."""
    return [asdict(one) for one in plan.newer_copies if one.source != plan.snapshot.source]


def places(copies: Sequence[Mapping[str, Any]]) -> str:
    """Name the best copy, and count the others."""
    return some({"count": len(copies), "names": [one["source"] for one in copies]}, 1)


def writes_in(copies: Sequence[Mapping[str, Any]]) -> str:
    """Return the part of the loss that no count has; "" without a copy."""
    return f"the newer writes in {places(copies)}" if copies else ""


def described(copies: Sequence[Mapping[str, Any]]) -> str:
    """Name the first copies with their figures."""
    return some({"count": len(copies), "names": list(map(_with_figures, copies))}, FIRST)


def _with_figures(copy: Mapping[str, Any]) -> str:
    figures = {"revision": copy["revision"], "last write": copy["last_write"]}
    known = listed(f"{name} {value}" for name, value in figures.items() if value)
    return f"{copy['source']} ({known})" if known else str(copy["source"])
