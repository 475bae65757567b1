"""A plan's ``newerCopies`` as plain data for the journal, and in the words that every screen has for them."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any

from runbook.base.text import list_first_few, listed
from runbook.plan.plan import RestorePlan

_MAX_NAMED = 3
_DOUBT = "perhaps of another cluster"


def list_for_plan(plan: RestorePlan) -> list[dict[str, Any]]:
    """Return the copies, except one that has since been made the plan's source."""
    return [asdict(copy) for copy in plan.newer_copies if copy.source != plan.snapshot.source]


def list_older_for_plan(plan: RestorePlan) -> list[dict[str, Any]]:
    """Return the same for the plan's ``olderCopies``."""
    return [asdict(copy) for copy in plan.older_copies if copy.source != plan.snapshot.source]


def name_copy(source: str, *, other_cluster: bool) -> str:
    """Name one copy."""
    return f"{source} ({_DOUBT})" if other_cluster else source


def advise(copies: Sequence[Mapping[str, Any]]) -> str:
    """Say how to keep their writes."""
    if any(map(_is_doubtful, copies)):
        return "if you need them, and that copy is of this cluster, restore it instead"
    return "if you need them, restore that copy instead"


def name_copies(copies: Sequence[Mapping[str, Any]], limit: int = 1) -> str:
    """Name the best copies, and count the others."""
    names = [name_copy(copy["source"], other_cluster=_is_doubtful(copy)) for copy in copies]
    return list_first_few(names, limit, total=len(copies))


def describe_writes(copies: Sequence[Mapping[str, Any]]) -> str:
    """Return the part of the loss that no count has; "" without a copy."""
    return f"the newer writes in {name_copies(copies, _MAX_NAMED)}" if copies else ""


def describe(copies: Sequence[Mapping[str, Any]]) -> str:
    """Name the first copies with their figures."""
    return list_first_few(list(map(_with_figures, copies)), _MAX_NAMED, total=len(copies))


def _with_figures(copy: Mapping[str, Any]) -> str:
    figures = {"revision": copy["revision"], "last write": copy["last_write"]}
    known = [f"{name} {value}" for name, value in figures.items() if value]
    if _is_doubtful(copy):
        known.append(_DOUBT)
    return f"{copy['source']} ({listed(known)})" if known else str(copy["source"])


def _is_doubtful(copy: Mapping[str, Any]) -> bool:
    return bool(copy.get("other_cluster"))  # older journals lack the key
