"""The one ranking of copies. The caller gives the candidates, and their content decides. Pure.

The rule has three stages. The copies of the present history are picked, if anything shows it. Of those, only the ends
count, which no other copy continues. Between several ends, the hosts and the marks of a restore decide; if they do not,
the ends are ``rivals``. Equal copies keep the caller's order.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import Copy, Presence, SetupEvidence
from runbook.snapshots.sources.copies.lineage import Relation
from runbook.snapshots.sources.copies.timing import Timing, has_replaced, judge_timing

EMPTY = "it is from an empty cluster"
_GIVEN_UP = "a restore gave up its history, and none of its writes is newer than the chosen copy's last write"
_SEEMS_CONTINUED = (
    "judging by the revisions, the chosen copy seems to be a later state of the same data, but their objects were "
    "not compared"
)
_NOT_SET_UP = "it seems to be from an empty cluster: it has workloads, but a new UID and no kubeadm-config"
_WHY_UNRELATED = {
    Relation.FORKED: "it belongs to a different history than the chosen copy",
    Relation.OTHER_CLUSTER: "it is from a different cluster than the chosen copy",
    Relation.UNKNOWN: "it may contain writes that the chosen copy lacks",
}


@dataclass(frozen=True)
class Ranking:
    """All copies, the best first. Those of an empty cluster have become ``unusable``."""

    copies: tuple[Copy, ...] = ()
    chosen: Copy | None = None
    rivals: tuple[Copy, ...] = ()
    """The ends of several histories, if nothing shows which is present. ``chosen`` is then only the last by date."""

    @property
    def newer(self) -> list[Copy]:
        """Those of the ``lacked`` copies that may have writes from after the chosen copy's last one."""
        return self.lacked_with(Timing.NEWER)

    def lacked_with(self, timing: Timing) -> list[Copy]:
        """Return the ``lacked`` copies that have this timing. Without a chosen copy, each one may be the newest."""
        if not self.chosen:
            return self.lacked if timing is Timing.NEWER else []
        return [copy for copy in self.lacked if judge_timing(copy, self.chosen) is timing]

    @property
    def lacked(self) -> list[Copy]:
        """The usable copies with writes that the chosen one lacks; without one, the end of each history."""
        return (
            self.lacked_by(self.chosen)
            if self.chosen
            else find_history_ends([copy for copy in self.copies if not copy.unusable])
        )

    def lacked_by(self, reference: Copy) -> list[Copy]:
        """Return the usable copies with writes that this one lacks."""
        return [
            copy for copy in self.copies if copy != reference and not copy.unusable and self._has_more(copy, reference)
        ]

    def _has_more(self, copy: Copy, reference: Copy) -> bool:
        """True if ``copy`` may have writes that ``reference`` lacks.

        A restored copy may show only its relation to its source, and the source then shows the copies before it.
        """
        if not lineage.has_more(copy, reference):
            return False
        if not reference.is_restored or lineage.relate(copy, reference).relation is not Relation.UNKNOWN:
            return True
        for source in self.copies:
            is_between = source.is_ahead_of(copy) and reference.is_ahead_of(source)
            is_read = source.writes and not source.unusable
            if (
                is_between
                and is_read
                and lineage.continues(reference, source)
                and lineage.continues_its_log(source, copy)
            ):
                return False
        return True

    def explain(self, copy: Copy) -> str:
        """Say why a copy was chosen, or why not."""
        if copy == self.chosen:
            return copy.obeyed or "it is the newest eligible copy of the history that the cluster ran last"
        if copy.unusable or not self.chosen:
            return copy.unusable or copy.withheld
        if not self._has_more(copy, self.chosen):
            is_proven = (copy.writes and self.chosen.writes) or (copy.history and copy.history == self.chosen.history)
            return copy.withheld or ("the chosen copy has all of its writes" if is_proven else _SEEMS_CONTINUED)
        if judge_timing(copy, self.chosen) is Timing.GIVEN_UP and not copy.abandoned:
            return _GIVEN_UP
        if copy.withheld:
            return copy.withheld
        related = lineage.relate(copy, self.chosen)
        if related.relation is not Relation.OTHER_CLUSTER and lineage.have_other_addresses(copy, self.chosen):
            return (
                "its members have different addresses than the chosen copy's members, so one of the two copies may "
                "be from a cloned cluster"
            )
        if related.relation is Relation.CONTINUES:
            return (
                "it has later writes than the chosen copy, but "
                f"{self.chosen.obeyed or 'the cluster did not run that history last'}"
            )
        return f"{_WHY_UNRELATED[related.relation]}: {related.evidence}"


def rank(candidates: Sequence[Copy]) -> Ranking:
    """Order the copies, and choose one if any may be chosen. A copy that is withheld has no say in that."""
    if any(_is_beyond_doubt(copy) for copy in candidates):
        candidates = [replace(copy, withheld=copy.withheld or copy.doubt) for copy in candidates]
    judged = _rule_out_empty(candidates)
    usable = [copy for copy in judged if not copy.unusable]
    eligible = [copy for copy in usable if not copy.withheld]
    abandoned = [copy for copy in usable if copy.abandoned]
    best = _keep_undefeated(
        find_history_ends(
            [copy for copy in eligible if copy.obeyed]
            or _drop_from_other_hosts(_keep_present_history(eligible, abandoned))
        )
    )
    chosen = best[0] if best else None
    others = [
        *_sort_ends_first([copy for copy in usable if copy is not chosen]),
        *(copy for copy in judged if copy.unusable),
    ]
    return Ranking((chosen, *others) if chosen else tuple(others), chosen, tuple(best) if best[1:] else ())


def _is_beyond_doubt(copy: Copy) -> bool:
    return not (copy.unusable or copy.withheld or copy.doubt) and copy.evidence >= SetupEvidence.WORKLOADS


def _rule_out_empty(candidates: Sequence[Copy]) -> list[Copy]:
    """Return all copies. Those of an empty cluster have become ``unusable``."""
    trusted = [copy for copy in candidates if not (copy.unusable or copy.withheld)]
    best_evidence = max((copy.evidence for copy in trusted), default=SetupEvidence.NONE)
    real_uids = {copy.uid for copy in trusted if copy.evidence is best_evidence} - {""}
    return [_mark_empty(copy) if _is_empty(copy, best_evidence, real_uids) else copy for copy in candidates]


def _mark_empty(copy: Copy) -> Copy:
    return replace(copy, unusable=_NOT_SET_UP if copy.evidence is SetupEvidence.WORKLOADS else EMPTY)


def _is_empty(copy: Copy, best_evidence: SetupEvidence, real_uids: set[str]) -> bool:
    """True if the copy is of a cluster that has started empty.

    A cluster that has only lost kubeadm's ConfigMap keeps its UID. A cluster that has started empty has a new UID.
    """
    if copy.unusable:
        return False
    return copy.evidence is SetupEvidence.NONE or (copy.evidence < best_evidence and copy.uid not in real_uids)


def _keep_present_history(copies: Sequence[Copy], abandoned: Sequence[Copy]) -> list[Copy]:
    """Return the copies with the strongest sign of presence, and those that continue them."""
    sign = max((copy.presence for copy in copies), default=Presence.NONE)
    anchors = [copy for copy in copies if copy.presence is sign]
    if sign is Presence.NONE:
        return anchors
    if sign is not Presence.RESTORED:
        return [copy for copy in copies if copy in anchors or any(lineage.continues(copy, one) for one in anchors)]
    return [copy for copy in copies if copy in anchors or _may_follow_the_run(copy, anchors, abandoned)]


def _drop_from_other_hosts(copies: Sequence[Copy]) -> list[Copy]:
    """Leave out what ran on other hosts. A clone of the disks keeps all IDs, so it seems to continue the original."""
    fitting = [copy for copy in copies if copy.raft.addresses and not copy.misfits]

    def ran_elsewhere(copy: Copy) -> bool:
        if copy.presence is not Presence.NONE or not (copy.misfits and fitting):
            return False
        return all(lineage.have_other_addresses(copy, other) for other in fitting)

    return [copy for copy in copies if not ran_elsewhere(copy)]


def _may_follow_the_run(copy: Copy, sources: Sequence[Copy], abandoned: Sequence[Copy]) -> bool:
    """Return False for a copy from before a run's restore. The log of its source may have gone on, but was given up."""
    if any(lineage.relate(copy, source).relation is Relation.SAME for source in sources):
        return True
    if any(source.is_ahead_of(copy) for source in sources):
        return False
    return not any(lineage.fit_one_log(copy, old) for old in (*sources, *abandoned))


def _keep_undefeated(rivals: Sequence[Copy]) -> list[Copy]:
    """Return the ends that fit the hosts best, and that no restore has replaced."""
    fewest = min((copy.misfits for copy in rivals), default=0)
    fitting = [copy for copy in rivals if copy.misfits == fewest]
    return [copy for copy in fitting if not any(has_replaced(other, copy) for other in fitting)] or fitting


def find_history_ends(copies: Sequence[Copy]) -> list[Copy]:
    """Return the last copy of each history."""
    return [history[0] for history in _group_histories(copies)]


def _sort_ends_first(copies: Sequence[Copy]) -> list[Copy]:
    """Return the copies with the end of each history first, because only the first copies are shown in full."""
    histories = _group_histories(copies)
    ordered = [history[0] for history in histories]
    for history in histories:
        ordered += history[1:]
    return ordered


def _group_histories(copies: Sequence[Copy]) -> list[list[Copy]]:
    """Group the copies, each history from its end backwards. Dates only say which history is listed first."""
    is_one_log = len({copy.history for copy in copies}) == 1

    def position(copy: Copy) -> tuple[tuple[int, int], int]:
        place = -1 if copy.revision is None else copy.revision  # only for the order of the list
        return copy.log_end if is_one_log else (0, 0), place

    histories: list[list[Copy]] = []
    for copy in sorted(copies, key=position, reverse=True):
        for history in histories:
            if lineage.continues(history[0], copy):
                history.append(copy)
                break
            if lineage.continues(copy, history[0]):  # that one's last writes were never committed
                history.insert(0, copy)
                break
        else:
            histories.append([copy])
    if all(end.last_write for end, *_ in histories):
        histories.sort(key=lambda history: history[0].last_write, reverse=True)
    elif len({copy.uid for copy in copies} - {""}) > 1:  # the revisions of two clusters say nothing
        clusters = [copy.uid for copy in copies]
        histories.sort(key=lambda history: clusters.index(history[0].uid))
    return histories
