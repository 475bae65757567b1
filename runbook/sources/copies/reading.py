"""Decide which of other tools' backups to read. Names and file times say what comes first, and when to stop.

The files of one script are a series. A few small files are all read. In a long or large series, a file stays unread if
its dates are before the last write of the best copy, or if the files before it have confirmed the order.
"""

from __future__ import annotations

import bisect
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from runbook.base.text import plural
from runbook.etcd_files.format.content import Content
from runbook.sources.copies import lineage
from runbook.sources.copies.copy import CLOCKS_DIFFER, Copy, Evidence, State, of_content, without_kubeadm
from runbook.sources.copies.ranking import Ranking, rank
from runbook.sources.foreign import names
from runbook.sources.opening import held_copy
from runbook.sources.opening.flaws import NO_SNAPSHOT, NO_TRAILER, Flaw, Use
from runbook.sources.opening.opener import Opened, open_candidate
from runbook.sources.opening.stored import Backup
from runbook.stores.base import StoreTrouble

FEW = 8
"""The most files of a series that is read whatever its dates say."""
SPARE_BYTES, SPARE_FILES = 128 << 20, 40
"""What is read in all without a reason."""
MOST = 50
"""The most files of one series that are read after a usable copy is known."""
_AT_ONCE = 600
"""Seconds. More than a few files of a series within this time were copied, so their times show no order."""


@dataclass(frozen=True)
class Lead:
    """A file that may hold a copy. One that is not ``likely`` is read only if that is cheap."""

    backup: Backup
    withheld: str = ""
    likely: bool = True


@dataclass(frozen=True)
class Read:
    """A file that was read. ``unrelated``: it holds something else, and its name promised no snapshot."""

    backup: Backup
    copy: Copy
    opened: Opened | None = None
    unrelated: bool = False

    @property
    def intact(self) -> Opened:
        """The snapshot of a file that is known to be usable."""
        if not self.opened:
            raise AssertionError(f"{self.backup.place} was not opened")
        return self.opened


def read(lead: Lead, identities: Sequence[Any] = ()) -> Read:
    """Open a file, and keep its plain copy. Raises Locked, StoreTrouble and OSError, which say nothing against it."""
    backup = lead.backup
    opened = open_candidate(backup, identities)
    if isinstance(opened, Flaw):
        is_promised = lead.likely and (not backup.entry.size or names.promises_snapshot(backup.entry.name))
        damaged = Copy(backup.place, state=State.DAMAGED, unusable=opened.found)
        return Read(backup, damaged, unrelated=not is_promised and (opened.id == NO_SNAPSHOT or not lead.likely))
    copy = replace(of_content(opened.url, opened.content), withheld=lead.withheld)
    flaws = [flaw for flaw in opened.flaws if flaw.rules_out(Use.TRUST)]
    if damage := next((flaw for flaw in flaws if flaw.id != NO_TRAILER), None):
        copy = replace(copy, state=State.DAMAGED, unusable=damage.found)
    elif flaws:
        copy = replace(copy, withheld="it has no checksum at its end, so it is used only if you name it")
    return Read(backup, copy, opened)


@dataclass
class _Series:
    """``claims`` has the date that each file's name or time suggests, in seconds since 1970."""

    claims: dict[Lead, float] = field(default_factory=dict)
    read: dict[Lead, Read] = field(default_factory=dict)
    judged: Callable[[Copy, Content], Copy] = field(init=False)
    is_cut: bool = False
    best: Copy | None = None
    """The best of its files that were read, even if only a person may choose it."""
    continued: list[Read] = field(default_factory=list)
    """Older files that were read, and have shown nothing new."""

    def continues(self, copy: Copy) -> bool:
        """Return True if a file that was read has a later state of this usable copy, and may be chosen like it."""
        files = (one.copy for one in self.read.values() if not (copy.unusable or one.copy.unusable))
        alike = (one for one in files if one.evidence >= copy.evidence and (copy.withheld or not one.withheld))
        return any(one.revision > copy.revision and lineage.continues(one, copy) for one in alike)

    def note(self, lead: Lead, found: Read) -> None:
        """Add a file that was read."""
        self.read[lead], own = found, replace(found.copy, withheld="")
        self.best = rank([self.best, own] if self.best else [own]).chosen

    @cached_property
    def _written(self) -> list[float]:
        return sorted(map(_written, self.claims))

    def may_have_better(self, lead: Lead, best: Copy) -> bool:
        """Return True unless the dates, or the files that were read, show that this file is older."""
        own = {one: found.copy for one, found in self.read.items() if found.opened and not found.copy.unusable}
        dates = self.claims[lead], _written(lead)
        dates_lie = any(copy.last_write > _written(one) + CLOCKS_DIFFER for one, copy in own.items())
        if best.last_write and not dates_lie:
            if max(dates) < best.last_write:
                return False
            if min(dates) > best.last_write + CLOCKS_DIFFER or not names.has_date(lead.backup.entry.name):
                return True
        copies = list(own.values())
        if len(copies) < 2 or not lineage.continues(copies[-2], copies[-1]):
            return True
        return _written(lead) > _written(next(iter(own))) and not self._was_copied(lead)

    def _was_copied(self, lead: Lead) -> bool:
        first, last = (bisect.bisect(self._written, _written(lead) + seconds) for seconds in (-_AT_ONCE, _AT_ONCE))
        return last - first > FEW


def _written(lead: Lead) -> float:
    return lead.backup.entry.at.timestamp()


@dataclass
class Reading:
    """The files that were looked at for one choice. Only the best of them keeps its plain copy.

    ``objection`` says why intact data does not fit. ``by_kubeadm``: whether kubeadm has made the hosts, if known.
    With ``goes_on``, a file that its store does not deliver stays unread, and is no error.
    """

    objection: Callable[[Content], str] = lambda _: ""
    by_kubeadm: bool | None = None
    goes_on: bool = False
    doubt: Callable[[Content], str] = lambda _: ""
    """Says why data that may fit is only named, and not chosen."""
    read: list[Read] = field(default_factory=list)
    _series: dict[tuple[str, str], _Series] = field(default_factory=dict)
    _spent: list[int] = field(default_factory=list)

    def add(
        self,
        leads: Sequence[Lead],
        known: Sequence[Copy] = (),
        judged: Callable[[Copy, Content], Copy] = lambda copy, _: copy,
        *,
        on_their_own: bool = False,
    ) -> None:
        """Read those that may be the best: beside the ``known`` copies and the earlier files, or ``on_their_own``.

        Raises StoreTrouble and OSError if the first usable file may be one that cannot be fetched.
        """
        order = names.order_among(lead.backup.entry for lead in leads)
        dates = {lead: order(lead.backup.entry) for lead in leads}
        leads = sorted(dates, key=lambda lead: (lead.likely, dates[lead]), reverse=True)
        for lead in leads:
            series = self._series_of(lead)
            series.claims[lead], series.judged = dates[lead][0].timestamp(), judged
        best = None if on_their_own else self.ranked(known).chosen
        for lead in leads:
            series = self._series_of(lead)
            if lead in series.read or not self._is_worth_it(lead, series, best):
                continue
            copy = self._take(lead, series, is_needed=lead.likely and not (best or self.goes_on))
            best = rank([best, copy] if best else [copy]).chosen

    def look_for_restores(self, known: Sequence[Copy]) -> None:
        """Read older files too, because those from before a restore have writes that all later ones lack.

        A restore without a bump may show in no other file, so a series is read whole if that is cheap.
        """
        for series in self._series.values():
            before = len(self.read)
            left = [lead for lead in series.claims if lead not in series.read and names.is_likely(lead.backup.entry)]
            sizes = [lead.backup.entry.size for lead in left]
            if len(left) <= SPARE_FILES and sum(self._spent) + sum(sizes) <= SPARE_BYTES:
                self._spent += sizes
                for lead in left:
                    self._take(lead, series)
            elif (ranking := self.ranked(known)).chosen:
                self._bisect(series, ranking.chosen, ranking.newer)
            series.continued = [one for one in self.read[before:] if series.continues(one.copy)]
            self.read[before:] = [one for one in self.read[before:] if one not in series.continued]

    def _bisect(self, series: _Series, best: Copy, newer: Sequence[Copy]) -> None:
        """Find the last file from before the restore that has led to the best copy, if one is known."""
        parted = [one.last_write for one in newer if not lineage.continues(one, best)]
        if not (parted or lineage.was_restored(best)):
            return
        leads = [one for one in series.claims if one.likely and _written(one) >= max(parted, default=0)]
        at = len(leads) - 1  # the oldest first: most series begin after the restore
        while leads and len(series.read) < MOST:
            copy = series.read[leads[at]].copy if leads[at] in series.read else self._take(leads[at], series)
            if copy.state is not State.VERIFIED:
                del leads[at]
            elif copy.last_write < best.last_write and (lineage.is_bumped(best, copy) or lineage.has_more(copy, best)):
                del leads[at:]
            else:
                del leads[: at + 1]
            at = len(leads) // 2

    def _take(self, lead: Lead, series: _Series, *, is_needed: bool = False) -> Copy:
        try:
            found = read(lead)
        except (StoreTrouble, OSError) as error:
            if is_needed:
                raise
            why = error.what if isinstance(error, StoreTrouble) else str(error)
            found = Read(lead.backup, Copy(lead.backup.place, state=State.UNREAD, unusable=why))
        if found.opened and not found.copy.unusable:
            content = found.opened.content
            copy = replace(
                found.copy, unusable=self.objection(content), withheld=found.copy.withheld or self.doubt(content)
            )
            found = replace(found, copy=series.judged(copy, content))
        if self.by_kubeadm is False:
            found = replace(found, copy=without_kubeadm(found.copy))
        series.note(lead, found)
        self.read.append(found)
        self._release_all_but_the_best()
        return found.copy

    def ranked(self, known: Sequence[Copy] = ()) -> Ranking:
        """Rank the files that were read together with other copies, which come first among equals."""
        return rank([*known, *self.copies])

    @property
    def copies(self) -> list[Copy]:
        """What was read. An unrelated file that is called like a good backup is a backup that has failed."""
        good = {names.shape(one.backup.entry.name) for one in self.read if one.opened}
        return [one.copy for one in self.read if not one.unrelated or names.shape(one.backup.entry.name) in good]

    def of(self, copy: Copy | None) -> Read | None:
        """Return the file behind a copy; None for a copy of another origin."""
        return next((one for one in self.read if copy and one.copy.source == copy.source), None)

    def skipped(self, ranking: Ranking) -> list[Read]:
        """Return the unusable files that are dated after the chosen copy. If none was chosen, return all files."""
        since = float(ranking.chosen.last_write) if ranking.chosen else 0.0
        if own := self.of(ranking.chosen):
            claimed = own.backup.taken.timestamp()
            since = min(since or claimed, claimed)
        judged = {one.source: one for one in ranking.copies if one.unusable or not ranking.chosen}
        later = (one for one in self.read if one.copy.source in judged and one.backup.taken.timestamp() >= since)
        return [replace(one, copy=judged[one.copy.source]) for one in later]

    def unread(self) -> Iterator[Copy]:
        """Yield one entry for the unread files of each series."""
        for series in self._series.values():
            if left := [lead for lead in series.claims if lead not in series.read]:
                why = "it is older by its name or time, and no content contradicts that"
                if series.is_cut:
                    why = f"at most {MOST} files of one series are read"
                elif not left[0].likely:
                    why = left[0].withheld or "neither its name nor its size suggests a snapshot"
                yield Copy(left[0].backup.place, state=State.UNREAD, unusable=why, count=len(left))

    def continued(self) -> Iterator[Copy]:
        """Yield one entry for the older files of each series that were read in vain."""
        for files in (series.continued for series in self._series.values() if series.continued):
            yield replace(files[0].copy, unusable="a later file of its series continues it", count=len(files))

    def limits(self) -> Iterator[str]:
        """Yield a warning for each series whose unread files may be newer."""
        for series in (one for one in self._series.values() if one.is_cut):
            left = [lead.backup.place for lead in series.claims if lead not in series.read]
            yield f"{plural(len(left), 'file')} like {left[0]} stay unread, and may be newer: their dates show no order"

    def _series_of(self, lead: Lead) -> _Series:
        scheme, _, rest = lead.backup.place.partition("://")
        host, _, path = rest.partition("/")
        key = f"{scheme}://{host}/{names.shape(path)}", "withheld" if lead.withheld else ""
        return self._series.setdefault(key, _Series())

    def _is_worth_it(self, lead: Lead, series: _Series, best: Copy | None) -> bool:
        best = best or series.best
        if lead.likely and not best:
            return True
        if lead.likely and best and self._may_have_more(lead, series, best):
            series.is_cut = len(series.read) >= MOST
            return not series.is_cut
        size = lead.backup.entry.size
        is_sample = not lead.likely and len(series.read) < 2
        is_cheap = len(self._spent) < SPARE_FILES and sum(self._spent) + size <= SPARE_BYTES
        if is_cheap and (is_sample or len(series.claims) <= FEW):
            self._spent.append(size)
            return True
        return False

    def _may_have_more(self, lead: Lead, series: _Series, best: Copy) -> bool:
        if self._may_be_of_the_former_cluster(lead, series, best):
            return True
        others = [one for one in series.read.values() if one.opened and one.copy.source != best.source]
        is_bisected_later = self.goes_on and series.best
        if lineage.was_restored(best) and not (others or is_bisected_later):
            return True
        own = series.best if series.best and series.best.evidence >= best.evidence else best
        return series.may_have_better(lead, best) and series.may_have_better(lead, own)

    def _may_be_of_the_former_cluster(self, lead: Lead, series: _Series, best: Copy) -> bool:
        """A cluster that is empty or new may have replaced the real one. An earlier file shows that."""
        found = self.of(best)
        is_suspect = best.evidence < (Evidence.KUBEADM if self.by_kubeadm else Evidence.WORKLOADS)
        if not (born := found.opened.content.identity.created if found and found.opened else 0):
            return is_suspect
        earlier = [one for one, file in series.read.items() if series.claims[one] < born and file.opened]
        enough = 1 if best.evidence is Evidence.KUBEADM else 2  # a name may have only the day
        return series.claims[lead] < born and (is_suspect or len(earlier) < enough)

    def _release_all_but_the_best(self) -> None:
        held = [one for one in self.read if held_copy.named(one.backup.place)]
        best = rank([one.copy for one in held]).chosen
        for one in held:
            if one.copy != best:
                held_copy.release(one.backup.place)
