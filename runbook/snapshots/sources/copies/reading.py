"""Decide which of other tools' backups to read. Names and file times say what comes first, and when to stop.

The files of one script are a series. A few small files are all read. In a long or large series, a file stays unread if
its dates are before the last write of the best copy, or if the files before it have confirmed the order. Triage
then asks for the positions of such files, and names those of which a doubt remains.
"""

import bisect
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from runbook.base.text import plural
from runbook.plan.fork import NO_FORKS, Forks
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.format.encryption_tools import has_encrypted_suffix
from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import (
    CLOCK_TOLERANCE,
    Copy,
    CopyKind,
    CopyState,
    SetupEvidence,
    copy_from_content,
    with_misfits,
    without_kubeadm,
)
from runbook.snapshots.sources.copies.given_up import withhold_if_given_up
from runbook.snapshots.sources.copies.ranking import Ranking, rank
from runbook.snapshots.sources.foreign import encrypted, names
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.opening.flaws import NO_SNAPSHOT, NO_TRAILER, UNOPENED, Flaw, Use
from runbook.snapshots.sources.opening.opener import OpenedSnapshot, open_candidate
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores.base import StoreTrouble

FEW_FILES = 8
"""The most files of a series that is read whatever its dates say."""
SPARE_BYTES, SPARE_FILES = 128 << 20, 40
"""What is read in all without a reason."""
TINY_FILE_BYTES = 2 << 20
"""Bytes of a file that is read even if its position shows that another copy continues it."""
MAX_FILES_READ = 50
"""The most files of one series that are read after a usable copy is known."""
_COPIED_TOGETHER_SECONDS = 600
"""Seconds. More than a few files of a series within this time were copied, so their times show no order."""
_NAME_TOLERANCE_SECONDS = 38 * 3600
"""Seconds by which a right name may differ from its file's time: it may have only the day, and that in local time."""
PositionReader = Callable[[Backup], Copy | None]
"""Describes a file by its position alone, without a download; None if that is impossible."""


@dataclass(frozen=True)
class BackupLead:
    """A file that may hold a copy. One that is not ``likely`` is read only if that is cheap."""

    backup: Backup
    withheld: str = ""
    likely: bool = True
    is_needed: bool = False
    """Whether it may show the present history, so that it is read whatever its dates say, unless a member does."""


@dataclass(frozen=True)
class ReadBackup:
    """A file that was read. ``unrelated``: it holds something else, and its name promised no snapshot."""

    backup: Backup
    copy: Copy
    opened: OpenedSnapshot | None = None
    unrelated: bool = False
    unopened: Flaw | None = None
    """Says how to open a file that another tool must decrypt or unpack first. Its copy is unread, and not damaged."""

    @property
    def usable_snapshot(self) -> OpenedSnapshot:
        """The snapshot of a file that is known to be usable."""
        if not self.opened:
            raise AssertionError(f"{self.backup.place} was not opened")
        return self.opened


def read_backup(lead: BackupLead, identities: Sequence[Any] = ()) -> ReadBackup:
    """Open a file, and keep its plain copy. Raises Locked, StoreTrouble and OSError, which say nothing against it."""
    backup = lead.backup
    opened = open_candidate(backup, identities)
    if isinstance(opened, Flaw) and opened.id in UNOPENED:
        return _describe_unopened(backup, opened)
    if isinstance(opened, Flaw):
        is_promised = lead.likely and (not backup.entry.size or names.promises_snapshot(backup.entry.name))
        damaged = Copy(backup.place, state=CopyState.DAMAGED, unusable=opened.saw)
        return ReadBackup(backup, damaged, unrelated=not is_promised and (opened.id == NO_SNAPSHOT or not lead.likely))
    copy = replace(copy_from_content(opened.url, opened.content), withheld=lead.withheld)
    flaws = [flaw for flaw in opened.flaws if flaw.rules_out(Use.TRUST)]
    if damage := next((flaw for flaw in flaws if flaw.id != NO_TRAILER), None):
        copy = replace(copy, state=CopyState.DAMAGED, unusable=damage.saw)
    elif flaws:
        copy = replace(copy, withheld="it has no checksum at its end, so it is used only if you name it")
    return ReadBackup(backup, copy, opened)


def _describe_unopened(backup: Backup, flaw: Flaw) -> ReadBackup:
    entry = backup.entry
    if encrypted.is_too_small(entry.size):
        failed = Copy(backup.place, state=CopyState.DAMAGED, unusable=f"{flaw.saw}, and it is too small for a snapshot")
        return ReadBackup(backup, failed, unrelated=not names.promises_snapshot(entry.name))
    unread = Copy(backup.place, state=CopyState.UNREAD, unusable=flaw.saw)
    return ReadBackup(backup, unread, unrelated=not _may_hide_snapshot(backup), unopened=flaw)


def _may_hide_snapshot(backup: Backup) -> bool:
    """Return True if the name of a file that cannot be opened, or the name of its store, suggests a backup of etcd."""
    entry = backup.entry
    store_name = backup.store.url.rpartition("/")[2]
    is_suggested = names.suggests_cluster(f"/{store_name}/{entry.name}", entry.size)
    return is_suggested and not encrypted.is_named_like_keys(entry.name)


@dataclass
class _Series:
    """``claims`` has the date that each file's name or time suggests, in seconds since 1970."""

    claims: dict[BackupLead, float] = field(default_factory=dict)
    read: dict[BackupLead, ReadBackup] = field(default_factory=dict)
    judge: Callable[[Copy, Content], Copy] = field(init=False)
    is_cut: bool = False
    best: Copy | None = None
    """The best of its files that were read, even if only a person may choose it."""
    continued: list[ReadBackup] = field(default_factory=list)
    """Older files that were read, and have shown nothing new."""
    positions: dict[BackupLead, Copy | None] = field(default_factory=dict)

    @property
    def unread(self) -> list[BackupLead]:
        """The files that were not read, by their dates the newest first."""
        return [lead for lead in self.claims if lead not in self.read]

    def has_right_name(self, lead: BackupLead) -> bool:
        """Return True if the name of the file or of its folder has a date, and the file's time confirms that."""
        if names.has_date(lead.backup.entry.name):
            return abs(self.claims[lead] - _file_time(lead)) <= _NAME_TOLERANCE_SECONDS
        of_folder = names.parse_date(lead.backup.place)
        return bool(of_folder and abs(of_folder[0].timestamp() - _file_time(lead)) <= _NAME_TOLERANCE_SECONDS)

    def continues(self, copy: Copy) -> bool:
        """Return True if a file that was read has a later state of this usable copy, and may be chosen like it."""
        files = (file.copy for file in self.read.values() if not (copy.unusable or file.copy.unusable))
        alike = (other for other in files if other.evidence >= copy.evidence and (copy.withheld or not other.withheld))
        return any(other.is_ahead_of(copy) and lineage.continues(other, copy) for other in alike)

    def note(self, lead: BackupLead, file: ReadBackup) -> None:
        """Add a file that was read."""
        self.read[lead], copy = file, replace(file.copy, withheld="")
        if copy.abandoned:  # the search must go on to an earlier file
            return
        self.best = rank([self.best, copy] if self.best else [copy]).chosen

    @cached_property
    def _file_times(self) -> list[float]:
        return sorted(map(_file_time, self.claims))

    def may_have_better(self, lead: BackupLead, best: Copy) -> bool:
        """Return True unless the dates, or the files that were read, show that this file is older."""
        usable = {
            other: file.copy
            for other, file in self.read.items()
            if file.opened and not (file.copy.unusable or file.copy.abandoned)
        }
        dates = self.claims[lead], _file_time(lead)
        dates_lie = any(copy.last_write > _file_time(other) + CLOCK_TOLERANCE for other, copy in usable.items())
        if best.last_write and not dates_lie:
            if max(dates) < best.last_write:
                return False
            if min(dates) > best.last_write + CLOCK_TOLERANCE or not names.has_date(lead.backup.entry.name):
                return True
        # An empty cluster's files are in order too, but the best file is the one before them.
        copies = [copy for copy in usable.values() if copy.evidence >= best.evidence]
        if len(copies) < 2 or not lineage.continues(copies[-2], copies[-1]):
            return True
        return _file_time(lead) > _file_time(next(iter(usable))) and not self._was_copied(lead)

    def _was_copied(self, lead: BackupLead) -> bool:
        first, last = (
            bisect.bisect(self._file_times, _file_time(lead) + seconds)
            for seconds in (-_COPIED_TOGETHER_SECONDS, _COPIED_TOGETHER_SECONDS)
        )
        return last - first > FEW_FILES


def _file_time(lead: BackupLead) -> float:
    return lead.backup.entry.modified_at.timestamp()


def _seems_older(lead: BackupLead, series: _Series, best: Copy) -> bool:
    """Return True if an unread file's position shows that, or if its dates do and something confirms them."""
    if position := series.positions.get(lead):
        return lineage.continues_its_log(best, position) or bool(series.read)
    if not lead.likely:  # it was left out for its owner, and not for its dates
        return series.has_right_name(lead) and _file_time(lead) < best.last_write and not best.is_restored
    has_sample = any(series.positions.values()) or any(not file.copy.unusable for file in series.read.values())
    return series.has_right_name(lead) or has_sample or len(series.claims) > 2


@dataclass
class BackupReader:
    """The files that were looked at for one choice. Only the best of them keeps its plain copy.

    ``objection`` says why intact data does not fit. ``by_kubeadm``: whether kubeadm has made the hosts, if known.
    With ``goes_on``, a file that its store does not deliver stays unread, and is no error.
    """

    objection: Callable[[Content], str] = lambda _: ""
    by_kubeadm: bool | None = None
    goes_on: bool = False
    doubt: Callable[[Content], str] = lambda _: ""
    """Says why data that may fit is only named, and not chosen."""
    wanted: WantedCluster = field(default_factory=WantedCluster)
    position_reader: PositionReader = lambda _: None
    forks: Forks = NO_FORKS
    wants_only_later: bool = False
    """Whether a file stays unread whenever its position shows that the best copy continues it."""
    spare_files: int = SPARE_FILES
    """How many small files are read without a reason, in case their dates hide later data."""
    read: list[ReadBackup] = field(default_factory=list)
    deltas: list[Backup] = field(default_factory=list)
    """Another tool's files with the writes after a snapshot. runbook cannot apply them."""
    _series: dict[tuple[str, str], _Series] = field(default_factory=dict)
    _spent: list[int] = field(default_factory=list)

    def add(
        self,
        leads: Sequence[BackupLead],
        known: Sequence[Copy] = (),
        judge: Callable[[Copy, Content], Copy] = lambda copy, _: copy,
        *,
        on_their_own: bool = False,
    ) -> None:
        """Read those that may be the best: beside the ``known`` copies and the earlier files, or ``on_their_own``.

        Raises StoreTrouble and OSError if the first usable file may be one that cannot be fetched.
        """
        self.deltas += [lead.backup for lead in leads if names.delta_end(lead.backup.entry.name)]
        leads = [lead for lead in leads if not names.delta_end(lead.backup.entry.name)]
        order = names.make_sort_key(lead.backup.entry for lead in leads)
        dates = {lead: order(lead.backup.entry) for lead in leads}
        leads = sorted(dates, key=lambda lead: (lead.likely, dates[lead]), reverse=True)
        for lead in leads:
            series = self._series_of(lead)
            series.claims[lead], series.judge = dates[lead][0].timestamp(), judge
        best = None if on_their_own else self.rank(known).chosen
        for lead in leads:
            series = self._series_of(lead)
            if lead in series.read or not self._is_worth_reading(lead, series, best):
                continue
            copy = self._read_file(lead, series, is_needed=lead.likely and not (best or self.goes_on))
            best = rank([best, copy] if best else [copy]).chosen

    def look_for_restores(self, known: Sequence[Copy], *, samples: bool = False) -> None:
        """Read older files too, because those from before a restore have writes that all later ones lack.

        A restore without a bump may show in no other file, so a series is read whole if that is cheap. With
        ``samples``, the newest file of each series is read unless its position can be.
        """
        for series in self._series.values():
            before = len(self.read)
            unread = [lead for lead in series.claims if lead not in series.read and names.is_likely(lead.backup.entry)]
            sizes = [lead.backup.entry.size for lead in unread]
            if len(unread) <= SPARE_FILES and sum(self._spent) + sum(sizes) <= SPARE_BYTES:
                self._spent += sizes
                for lead in unread:
                    if not self._is_spared(lead, series, known):
                        self._read_file(lead, series)
            elif (ranking := self.rank(known)).chosen:
                newest = next(iter(series.claims))
                if samples and newest.likely and not (series.read or self._read_position(newest, series)):
                    self._read_file(newest, series)
                self._check_dates(series, ranking.chosen, known)
            series.continued += [file for file in self.read[before:] if series.continues(file.copy)]
            self.read[before:] = [file for file in self.read[before:] if file not in series.continued]

    def _check_dates(self, series: _Series, best: Copy, known: Sequence[Copy]) -> None:
        """Read the large files whose positions belie their dates, and the last one from before each restore."""
        leads = [lead for lead in series.claims if lead.likely]
        misnamed = [lead for lead in leads if not series.has_right_name(lead)]
        for lead in dict.fromkeys((*leads[:1], *misnamed[:FEW_FILES], *leads[-1:])):
            if lead not in series.read and self._has_uncovered_position(lead, series, known):
                self._read_file(lead, series)
        has_other_logs = any(not lineage.continues_its_log(best, copy) for copy in self._usable_copies(known))
        end = best if best.is_restored or has_other_logs else None
        while end and (lead_before := self._find_last_of_other_log(series, leads, end)):
            end = series.read[lead_before].copy
            leads = leads[leads.index(lead_before) + 1 :]
            if not (end.is_restored or lineage.has_more(end, best)):
                break

    def _has_uncovered_position(self, lead: BackupLead, series: _Series, known: Sequence[Copy]) -> bool:
        position = self._read_position(lead, series)
        return bool(position and not self._is_covered(position, known))

    def _find_last_of_other_log(
        self, series: _Series, newest_first: Sequence[BackupLead], end: Copy
    ) -> BackupLead | None:
        """Bisect for the newest file that is not of the log of ``end``, and read it."""
        leads = list(newest_first)
        outside = None
        index = len(leads) - 1  # the oldest first: most series begin after the restore
        while leads and len(series.read) < MAX_FILES_READ:
            lead = leads[index]
            copy = series.read[lead].copy if lead in series.read else self._read_position(lead, series)
            if not copy or (lead not in series.read and not lineage.continues_its_log(end, copy)):
                copy = self._read_file(lead, series)
            if copy.unusable or copy.evidence < min(end.evidence, SetupEvidence.WORKLOADS):
                del leads[index]
            elif lineage.continues_its_log(end, copy) or lineage.is_dated_before(end, copy):
                del leads[: index + 1]
            else:
                outside = lead
                del leads[index:]
            index = len(leads) // 2
        return outside

    def _read_position(self, lead: BackupLead, series: _Series) -> Copy | None:
        asked = sum(len(other.positions) for other in self._series.values())
        if lead not in series.positions and asked < MAX_FILES_READ:
            series.positions[lead] = self.position_reader(lead.backup)
        return series.positions.get(lead)

    def _is_spared(self, lead: BackupLead, series: _Series, known: Sequence[Copy]) -> bool:
        position = lead.likely and lead.backup.entry.size > TINY_FILE_BYTES and self._read_position(lead, series)
        return bool(position and self._is_covered(position, known))

    def _usable_copies(self, known: Sequence[Copy]) -> list[Copy]:
        return [copy for copy in self.rank(known).copies if not copy.unusable]

    def _is_covered(self, position: Copy, known: Sequence[Copy]) -> bool:
        return any(
            lineage.continues_its_log(copy, position) for copy in self._usable_copies(known) if not copy.withheld
        )

    def find_doubtful(self, ranking: Ranking) -> Iterator[Copy]:
        """Yield the entries of :meth:`unread` with a file that may have writes which the chosen copy lacks."""
        best = ranking.chosen
        is_one_history = bool(best) and not ranking.lacked
        with_unread = [series for series in self._series.values() if series.unread]
        for series, entry in zip(with_unread, self.unread(), strict=True):
            for lead in (lead for lead in series.unread if names.is_likely(lead.backup.entry)):
                if best and is_one_history and not series.is_cut and _seems_older(lead, series, best):
                    continue
                yield entry
                break

    def _read_file(self, lead: BackupLead, series: _Series, *, is_needed: bool = False) -> Copy:
        try:
            file = read_backup(lead)
        except (StoreTrouble, OSError) as error:
            if is_needed:
                raise
            why = error.what if isinstance(error, StoreTrouble) else str(error)
            file = ReadBackup(lead.backup, Copy(lead.backup.place, state=CopyState.UNREAD, unusable=why))
        if file.opened and not file.copy.unusable:
            content = file.opened.content
            copy = replace(
                file.copy, unusable=self.objection(content), withheld=file.copy.withheld or self.doubt(content)
            )
            copy = series.judge(with_misfits(copy, self.wanted), content)
            file = replace(file, copy=withhold_if_given_up(copy, self.forks))
        if self.by_kubeadm is False:
            file = replace(file, copy=without_kubeadm(file.copy))
        series.note(lead, file)
        self.read.append(file)
        self._release_all_but_the_best()
        return file.copy

    def rank(self, known: Sequence[Copy] = ()) -> Ranking:
        """Rank the files that were read together with other copies, which come first among equals."""
        return rank([*(withhold_if_given_up(copy, self.forks) for copy in known), *self.copies])

    @property
    def copies(self) -> list[Copy]:
        """What was read. An unrelated file that is called like a good backup is a backup that has failed."""
        good = [file.backup.entry.name for file in self.read if file.opened]
        patterns = set(map(names.name_pattern, good))
        stems = set(map(encrypted.without_suffixes, patterns))

        def is_named_alike(file: ReadBackup) -> bool:
            pattern = names.name_pattern(file.backup.entry.name)
            return encrypted.without_suffixes(pattern) in stems if file.unopened else pattern in patterns

        return [file.copy for file in self.read if not file.unrelated or is_named_alike(file)]

    def file_of(self, copy: Copy | None) -> ReadBackup | None:
        """Return the file behind a copy; None for a copy of another origin."""
        return next((file for file in self.read if copy and file.copy.source == copy.source), None)

    def find_skipped(self, ranking: Ranking) -> list[ReadBackup]:
        """Return the unusable files that are dated after the chosen copy. If none was chosen, return all files."""
        since = float(ranking.chosen.last_write) if ranking.chosen else 0.0
        if chosen_file := self.file_of(ranking.chosen):
            claimed = chosen_file.backup.taken.timestamp()
            since = min(since or claimed, claimed)
        judged = {copy.source: copy for copy in ranking.copies if copy.unusable or not ranking.chosen}

        def is_later(file: ReadBackup) -> bool:
            if file.unopened:
                return encrypted.is_newer(file.backup.entry, since, chosen_file.backup.entry if chosen_file else None)
            return file.backup.taken.timestamp() >= since

        later = (file for file in self.read if file.copy.source in judged and is_later(file))
        return [replace(file, copy=judged[file.copy.source]) for file in later]

    def find_newer_unread(self, ranking: Ranking) -> list[ReadBackup]:
        """Return the files that could not be fetched or opened, and may be newer than the chosen copy, newest first."""
        unread = [file for file in self.find_skipped(ranking) if file.copy.state is CopyState.UNREAD]
        return sorted(unread, key=lambda file: file.backup.taken, reverse=True)

    def unread(self) -> Iterator[Copy]:
        """Yield one entry for the unread files of each series."""
        for series in self._series.values():
            if unread_leads := series.unread:
                why = "its name or file time shows that it is older, and nothing that was read contradicts that"
                if series.is_cut:
                    why = f"at most {MAX_FILES_READ} files of one series are read"
                elif not unread_leads[0].likely:
                    why = unread_leads[0].withheld or "neither its name nor its size suggests a snapshot"
                yield Copy(unread_leads[0].backup.place, state=CopyState.UNREAD, unusable=why, count=len(unread_leads))

    def continued(self) -> Iterator[Copy]:
        """Yield one entry for the older files of each series that were read in vain."""
        for files in (series.continued for series in self._series.values() if series.continued):
            yield replace(
                files[0].copy,
                unusable="a later file in the same series has a later state of its data",
                count=len(files),
            )

    def describe_limits(self) -> Iterator[str]:
        """Yield a warning for each series whose unread files may be newer."""
        for series in (series for series in self._series.values() if series.is_cut):
            places = [lead.backup.place for lead in series.unread]
            files = plural(len(places), "file")
            yield (
                f"{files} like {places[0]} were not read, and may be newer, because their dates do not show their order"
            )

    def _series_of(self, lead: BackupLead) -> _Series:
        scheme, _, rest = lead.backup.place.partition("://")
        host, _, path = rest.partition("/")
        key = f"{scheme}://{host}/{names.name_pattern(path)}", "withheld" if lead.withheld else ""
        return self._series.setdefault(key, _Series())

    def _is_worth_reading(self, lead: BackupLead, series: _Series, best: Copy | None) -> bool:
        best = best or series.best
        if self.wants_only_later and best and self._is_spared(lead, series, [best]):
            return False
        if not series.read and has_encrypted_suffix(lead.backup.entry.name) and not lead.withheld:
            return True  # its first bytes are enough
        if lead.likely and (not best or (lead.is_needed and best.kind is not CopyKind.MEMBER)):
            return True
        if lead.likely and best and self._may_have_more(lead, series, best):
            if (
                best.kind is CopyKind.MEMBER
                and best.evidence is SetupEvidence.KUBEADM
                and self._is_spared(lead, series, [best])
            ):
                return False
            series.is_cut = len(series.read) >= MAX_FILES_READ
            return not series.is_cut
        if best and len(series.claims) <= FEW_FILES and self._is_spared(lead, series, [best]):
            return False
        return self._try_spare_read(lead, series)

    def _try_spare_read(self, lead: BackupLead, series: _Series) -> bool:
        """Return True if a file may be read without a reason, and count it as read so."""
        size = lead.backup.entry.size
        is_sample = not lead.likely and len(series.read) < 2
        is_cheap = len(self._spent) < self.spare_files and sum(self._spent) + size <= SPARE_BYTES
        if is_cheap and (is_sample or len(series.claims) <= FEW_FILES):
            self._spent.append(size)
            return True
        return False

    def _may_have_more(self, lead: BackupLead, series: _Series, best: Copy) -> bool:
        if self._may_be_of_the_former_cluster(lead, series, best):
            return True
        others = [file for file in series.read.values() if file.opened and file.copy.source != best.source]
        is_bisected_later = self.goes_on and (series.best or any(series.positions.values()))
        if (best.is_restored or best.misfits) and not (others or is_bisected_later):
            position = self._read_position(lead, series)
            if not (position and lineage.continues_its_log(best, position)):
                return True
        series_best = series.best if series.best and series.best.evidence >= best.evidence else best
        return series.may_have_better(lead, best) and series.may_have_better(lead, series_best)

    def _may_be_of_the_former_cluster(self, lead: BackupLead, series: _Series, best: Copy) -> bool:
        """True if this file is worth reading because it may be of a cluster that existed before the best copy's.

        A cluster that is empty or new may have replaced the real one. An earlier file would show that.
        """
        best_file = self.file_of(best)
        is_suspect = best.evidence < (SetupEvidence.KUBEADM if self.by_kubeadm else SetupEvidence.WORKLOADS)
        if not (created := best_file.opened.content.identity.created if best_file and best_file.opened else 0):
            return is_suspect
        earlier = [other for other, file in series.read.items() if series.claims[other] < created and file.opened]
        enough = 1 if best.evidence is SetupEvidence.KUBEADM else 2  # a name may have only the day
        return series.claims[lead] < created and (is_suspect or len(earlier) < enough)

    def _release_all_but_the_best(self) -> None:
        held = [file for file in self.read if held_copy.find(file.backup.place)]
        best = rank([file.copy for file in held]).chosen
        for file in held:
            if file.copy != best:
                held_copy.release(file.backup.place)
