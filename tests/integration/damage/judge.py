"""Run the recovery on a case, and compare the snapshot with the writer's truth."""

import contextlib
import shutil
import traceback
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from runbook.base.errors import Refused
from runbook.drill import programs
from runbook.drill.sandbox import sandbox
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.members.recovery import sources
from runbook.snapshots.members.recovery.disks import CopiedDisk
from tests.integration.damage import formats
from tests.integration.damage.cases import Case
from tests.integration.damage.corpus import DATABASE, NEVER_ACKNOWLEDGED, Corpus, written
from tests.integration.damage.formats import Content, Entry, Malformed
from tests.integration.damage.writer import Truth, alive, served, without_sub
from tests.support.members import Member

BUILT = "built.db"
END_IS_LOST = {"damaged", "shortened", "no-log"}
"""The warnings that name the entry or revision after which writes are lost."""


class Outcome(StrEnum):
    EQUAL = "equal to the truth"
    REFUSED = "refused"
    NAMED = "loss named"
    UNDETECTABLE = "undetectable"
    SILENT = "silent loss"
    BROKEN = "crash or bad file"


@dataclass(frozen=True)
class Verdict:
    outcome: Outcome
    allowed: bool
    why: str = ""


def recover(disks: Mapping[str, Path], out: Path, member: str = "freshest") -> RecoveryReport:
    with contextlib.ExitStack() as held:
        found = [held.enter_context(contextlib.closing(CopiedDisk(path, name))) for name, path in disks.items()]
        for disk in found:
            disk.read_position()
        return sources.build_from_members(found, Recovery(member=member), held.enter_context(out.open("w+b")))


def preferred(corpus: Corpus, work: Path) -> str:
    """The member whose database the recovery takes if nothing is damaged."""
    with contextlib.suppress(Refused):  # the case "undamaged" reports that
        account = recover({disk.name: disk.path for disk in corpus.disks}, work / BUILT)
        return next((note["data"]["name"] for note in account.notes if note["id"] == "database"), account.member)
    return corpus.disks[0].name


def judge(case: Case, work: Path) -> Verdict:
    """Leaves the damaged disk and the snapshot in ``work``."""
    shutil.rmtree(work / "disk", ignore_errors=True)
    disks = case.lay_out(work / "disk")
    try:
        try:
            account = recover(disks, work / BUILT)
        except Refused as error:
            allowed = _may_refuse(case, error, disks, work)
            return Verdict(Outcome.REFUSED, allowed, f"{error.reference}: {error.message}")
        built = Content((work / BUILT).read_bytes())
    except Exception as error:
        place = traceback.extract_tb(error.__traceback__)[-1]
        return Verdict(Outcome.BROKEN, False, f"{error!r} at {place.filename}:{place.lineno}")
    truth = case.corpus.truth
    needed = truth.revision if len(case.others) == 2 else max(disk.revision for disk in (case.victim, *case.others))
    wrong = differences(built, truth)
    if not wrong and built.revision >= needed and account.revision == built.revision:
        return Verdict(Outcome.EQUAL, True)
    why = f"revision {built.revision} of {needed}, {len(wrong)} keys differ {sorted(wrong)[:3]}"
    why += f", notes {[note['id'] for note in account.notes if note['do']]}"
    if _named(account, built, truth, needed):
        return Verdict(Outcome.NAMED, len(case.others) < 2, why)
    if not case.others and (kind := undetectable(case, work / "disk", built, wrong)):
        return Verdict(Outcome.UNDETECTABLE, True, kind)
    return Verdict(Outcome.SILENT, False, why)


def _may_refuse(case: Case, error: Refused, disks: Mapping[str, Path], work: Path) -> bool:
    """Only a person knows whether a restore by hand was meant to last. Naming a restored member must then work."""
    if case.kind == "before a restore" and error.reference == "members-disagree":
        recover(disks, work / BUILT, next(d.name for d in (case.victim, *case.others) if d in case.corpus.disks))
        built = Content((work / BUILT).read_bytes())
        return built.revision == case.corpus.truth.revision and not differences(built, case.corpus.truth)
    return not case.others and case.kind != "undamaged"


def _visible(entries: Iterable[Entry], compacted: int, revision: int) -> set[Entry]:
    """What a client can read: the keys at the compaction, and each change since."""
    entries = [entry for entry in entries if entry.revision <= revision]
    old = alive(entry for entry in entries if entry.revision <= compacted)
    return {*old.values(), *(entry for entry in entries if entry.revision > compacted)}


def differences(built: Content, truth: Truth, last: int = 0) -> set[bytes]:
    """The keys whose history or lease is not the true one, up to the snapshot's revision or to ``last``."""
    last = last or built.revision
    real, found = (_visible(one.entries, built.compacted, last) for one in (truth, built))
    wrong = {entry.key for entry in real ^ found}
    leased = (entry for entry in alive(built.entries).values() if entry.lease)
    wrong |= {entry.key for entry in leased if built.leases.get(entry.lease) != truth.ttls.get(entry.lease)}
    return wrong or ({b"the revision"} if last > truth.revision else set())


def _named(account: RecoveryReport, built: Content, truth: Truth, needed: int) -> bool:
    """The warning that every lone disk gets names nothing. Another one counts only for what it says."""
    warnings = {note["id"]: note["data"] for note in account.notes if note["do"]}
    if built.revision < needed:
        return bool(END_IS_LOST & set(warnings)) and not differences(built, truth)
    # A deposed leader has writes that were never acknowledged, after all others.
    named = {key.encode() for key in warnings.get("uncertain", {}).get("keys", ())}
    extra = {entry.key for entry in built.entries if entry.revision > needed}
    never = all(key.startswith(NEVER_ACKNOWLEDGED) for key in extra)
    return bool(extra) and never and extra <= named and not differences(built, truth, needed)


def undetectable(case: Case, place: Path, built: Content, wrong: set[bytes]) -> str:
    """Name the damage if the damaged disk is one that an undamaged etcd could have left. Otherwise return ""."""
    if case.kind in ("log cut", "log, page zeroed"):
        return "the end of the log" if not wrong and _like_an_earlier_crash(case, place, built) else ""
    if case.kind.startswith("log") or not case.corpus.logged_after:
        return ""  # a log has checksums, and one that begins with the cluster has everything
    try:
        real, damaged = Content(case.victim.read(DATABASE)), Content((place / DATABASE).read_bytes())
        damaged.check_history()
    except Malformed, FileNotFoundError:
        return ""
    if (real.index, real.revision, real.compacted) != (damaged.index, damaged.revision, damaged.compacted):
        return ""
    log = b"".join(_unbroken(written(path)) for path in place.glob("member/wal/*.wal"))
    kinds = set(_changes(real, damaged, log))
    return "" if "" in kinds else min(kinds, default="")


def _unbroken(log: bytes) -> bytes:
    """The log since the leader last sent its database. As in etcd, the entries before that gap do not count."""
    start = index = 0
    for record in formats.records(log):
        start = record.start if record.index > index + 1 else start
        index = record.index or index
    return log[start:]


def _changes(real: Content, damaged: Content, log: bytes) -> Iterator[str]:
    """The kind of each difference; "" for one that the log contradicts."""
    before, after = ({entry[:2]: entry for entry in content.entries} for content in (real, damaged))
    # The log does not have revisions. Only an older put shows that it reaches back to a given one.
    oldest = next((entry for entry in real.entries if entry.version and entry.value in log), None)
    for place in before.keys() | after.keys():
        old, new = before.get(place), after.get(place)
        if old is None or new is None:
            yield "keys from before the compaction, gone or back"  # above it, check_history has found the gap
        elif (old.key, old.value, old.lease) != (new.key, new.value, new.lease):
            logged = old.version and old.key in log and old.value in log and old != oldest
            yield "" if logged else "a value" if old.value != new.value else "the name or lease of a key"
        elif old != new:
            yield "the version or creation of a key"  # no request has these numbers
    for lease in real.leases.keys() | damaged.leases.keys():
        if real.leases.get(lease) != damaged.leases.get(lease):
            grant = b"\x08" + formats.as_varint(real.leases.get(lease, 0)) + b"\x10" + formats.as_varint(lease)
            yield "" if grant in log else "the time to live of a lease"


def _like_an_earlier_crash(case: Case, place: Path, built: Content) -> bool:
    """Nothing follows the first damaged record, and the database is not ahead. All whole records must be restored."""
    disk, file = case.victim, case.victim.logs[-1]
    if set(case.files()) != {file}:
        return False
    if (place / file).stat().st_size != (disk.path / file).stat().st_size:
        return False  # etcd allocates the whole file at once
    real = disk.read(file)
    with (place / file).open("rb") as opened:
        left = opened.read(len(real))
    index = 0
    for record in formats.records(real):
        if left[record.start : record.end] != real[record.start : record.end]:
            whole = real[: record.start]
            kept = (entry for entry in case.corpus.truth.entries if entry.version and entry.value in whole)
            restored = all(entry.revision <= built.revision for entry in kept)
            return restored and not any(left[record.end :]) and index >= Content(disk.read(DATABASE)).index
        index = record.index or index
    return False


def opens_in_etcd(series: str, snapshot: Path) -> str:
    """Restore the snapshot with etcdutl, and ask etcd. Return what is wrong, or ""."""
    built = Content(snapshot.read_bytes())
    with sandbox() as box:
        shutil.copy(snapshot, box.directory / BUILT)
        try:
            with Member(box, programs.find_etcd(None, series).path, "m").restored() as member:
                revision, keys = served(member)
        except Exception as error:
            return f"etcd does not start from the snapshot: {str(error)[-600:]}"
    same = (revision, keys) == (built.revision, without_sub(alive(built.entries)))
    return "" if same else "etcd serves other data than the snapshot has"
