"""How much a restore or a rollback loses, together with how much of that is known.

The three classes share no attribute. So code cannot read a number before it has asked which of them it holds, and an
unknown loss cannot be mistaken for zero.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from runbook.plan.stakes import Loss


@dataclass(frozen=True)
class Counted:
    """The source was compared with all of the data that it replaces. Only this result can mean "nothing"."""

    objects: Loss


@dataclass(frozen=True)
class PartlyCounted:
    """The comparison has a gap, so more may be lost. ``not_counted`` names the writes that it could not see."""

    found: Loss
    not_counted: str


@dataclass(frozen=True)
class Uncounted:
    """The source was not compared with the data that it replaces. ``why`` gives the reason, if one is known."""

    why: str = ""


LossAmount = Counted | PartlyCounted | Uncounted


def parse_amount(fields: Mapping[str, Any]) -> LossAmount:
    """Return the amount in a journal's line or in a finding's data. Each field may have any form."""
    objects = Loss.from_figures(fields)
    why = str(fields.get("why") or "")
    if objects is None:
        return Uncounted(why)
    if why or fields.get("at_least"):
        return PartlyCounted(objects, why or "changes that runbook could not see")
    return Counted(objects)


def objects_found(amount: LossAmount) -> Loss | None:
    """Return the objects that are known to be lost; None without a comparison. Zeros do not prove that none is."""
    if isinstance(amount, Uncounted):
        return None
    return amount.objects if isinstance(amount, Counted) else amount.found


def describe_gap(amount: LossAmount) -> str:
    """Return what the count lacks, or why there is no count; "" for a complete count."""
    if isinstance(amount, Counted):
        return ""
    return amount.why if isinstance(amount, Uncounted) else amount.not_counted


def add_gaps(amount: LossAmount, *not_counted: str) -> LossAmount:
    """Return the amount, given that it also lacks these writes. Empty texts are ignored."""
    objects = objects_found(amount)
    if objects is None or not any(not_counted):
        return amount
    return PartlyCounted(objects, "; ".join(filter(None, (describe_gap(amount), *not_counted))))
