"""The one ranking of copies. The caller gives the candidates, and their content decides. Pure.

Within a history, the last state wins. Between histories, the one that was written last does, because somebody has
made that restore on purpose; the ends of the others are then ``newer``. Equal copies keep the caller's order.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from runbook.sources.copies import lineage
from runbook.sources.copies.copy import Copy, Evidence

EMPTY = "it is of an empty cluster"
_NOT_SET_UP = "it seems to be of an empty cluster: it has workloads, but a new UID and no kubeadm-config"


@dataclass(frozen=True)
class Ranking:
    """All copies, the best first. Those of an empty cluster have become ``unusable``."""

    copies: tuple[Copy, ...] = ()
    chosen: Copy | None = None

    @property
    def newer(self) -> list[Copy]:
        """The usable copies with writes that the chosen one lacks; all of them if none was chosen."""
        return self.newer_than(self.chosen) if self.chosen else [one for one in self.copies if not one.unusable]

    def newer_than(self, own: Copy) -> list[Copy]:
        """Return the usable copies with writes that this one lacks."""
        return [one for one in self.copies if one != own and not one.unusable and lineage.has_more(one, own)]

    def reason(self, one: Copy) -> str:
        """Say why a copy was chosen, or why not."""
        if one == self.chosen:
            return one.obeyed or "it has the latest writes of the copies that may be chosen"
        if one.unusable or one.withheld or not self.chosen:
            return one.unusable or one.withheld
        if not lineage.are_of_one_cluster(one, self.chosen):
            return "its namespace kube-system has another UID, and nothing shows which cluster is meant"
        if not lineage.has_more(one, self.chosen):
            return "the chosen copy has all of its writes"
        if lineage.continues(one, self.chosen):
            return f"another copy was chosen, because {self.chosen.obeyed or 'that was written last'}"
        return "it is of another history, as from before a restore"


def rank(candidates: Sequence[Copy]) -> Ranking:
    """Order the copies, and choose one if any may be chosen. A copy that is withheld has no say in that."""
    if any(
        not (one.unusable or one.withheld or one.doubt) and one.evidence >= Evidence.WORKLOADS for one in candidates
    ):
        candidates = [replace(one, withheld=one.withheld or one.doubt) for one in candidates]
    trusted = [one for one in candidates if not (one.unusable or one.withheld)]
    most = max((one.evidence for one in trusted), default=Evidence.NONE)
    real = {one.uid for one in trusted if one.evidence is most} - {""}
    judged = [
        replace(one, unusable=_NOT_SET_UP if one.evidence is Evidence.WORKLOADS else EMPTY)
        if _is_empty(one, most, real)
        else one
        for one in candidates
    ]
    usable = [one for one in judged if not one.unusable]
    eligible = [one for one in usable if not one.withheld]
    chosen = next(iter(_in_order([one for one in eligible if one.obeyed] or eligible)), None)
    others = [*_in_order([one for one in usable if one is not chosen]), *(one for one in judged if one.unusable)]
    return Ranking((chosen, *others) if chosen else tuple(others), chosen)


def _is_empty(one: Copy, most: Evidence, real: set[str]) -> bool:
    """A cluster that has lost kubeadm's ConfigMap keeps its UID. One that has started empty has a new one."""
    if one.unusable:
        return False
    return one.evidence is Evidence.NONE or (one.evidence < most and one.uid not in real)


def _in_order(copies: Sequence[Copy]) -> list[Copy]:
    """Return the copies history by history, each from its end backwards."""
    is_one_log = len({one.history for one in copies}) == 1

    def position(one: Copy) -> tuple[tuple[int, int], int]:
        return one.log_end if is_one_log else (0, 0), one.revision

    histories: list[list[Copy]] = []
    for one in sorted(copies, key=position, reverse=True):
        if own := next((history for history in histories if lineage.continues(history[0], one)), None):
            own.append(one)
        else:
            histories.append([one])
    if all(end.last_write for end, *_ in histories):
        histories.sort(key=lambda history: history[0].last_write, reverse=True)
    elif len({one.uid for one in copies} - {""}) > 1:  # the revisions of two clusters say nothing
        clusters = [one.uid for one in copies]
        histories.sort(key=lambda history: clusters.index(history[0].uid))
    return [one for history in histories for one in history]
