"""The disks that compete for a restore: the members' own, and the directories that people or runs have set aside."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from urllib.parse import quote

from runbook.base.errors import Refused, RunbookError
from runbook.base.state_directory import state_path
from runbook.cluster.identity import Marks
from runbook.members.recovery import as_copy
from runbook.members.recovery import disks as verdicts
from runbook.members.recovery.candidate import Relation, relation, started_empty
from runbook.members.recovery.disks import Disk, in_parallel
from runbook.members.recovery.election import Standing, undisputed
from runbook.model.plan import Node
from runbook.model.recovery_url import FRESHEST
from runbook.planfile import load as planfile
from runbook.sources.copies import lineage
from runbook.sources.copies.copy import Copy, Evidence, Kind, Presence, State, on_hosts
from runbook.sources.foreign.belonging import OTHER_CA, Wanted
from runbook.survey.facts.etcd import Cluster, Data, Member, OtherSource, SetAside
from runbook.survey.facts.snapshot import Source
from runbook.triage.member_data import NO_LOG_LOSES, members_in
from runbook.triage.run_records import Records

VERIFIED = 9
"""The most directories that are copied and verified, those with the highest revisions."""
TOO_MANY = f"only the {VERIFIED} directories with the highest revisions are verified"
DISPUTED = "histories compete, so a person must choose"
_ON_PURPOSE = "somebody has restored the members' data on purpose"
_RUNS = 10
"""How many of this machine's newest runs are asked for their workspace."""
UNPLANNED = "its host has no settings of etcd, so it must be fetched first"


@dataclass(frozen=True)
class Aside:
    """A directory that the search has found. ``withheld`` says why only a person may choose it."""

    disk: Disk
    directory: str
    withheld: str = ""
    unplanned_host: str = ""

    @property
    def url(self) -> str:
        """The source of a restore from it."""
        return SetAside(self.disk.name, self.directory).url


def workspaces(node: Node) -> list[str]:
    """Return the usual workspace, and those that this machine's runs have used on that host."""
    found = [node.paths.workspace]
    with contextlib.suppress(OSError, RunbookError):
        for file in sorted(state_path().glob("runs/*/plan.yaml"), key=lambda file: file.stat().st_mtime)[-_RUNS:]:
            with contextlib.suppress(OSError, RunbookError):
                text = file.read_bytes()
                if b"workspace" in text:
                    plan, _ = planfile.read(text, file)
                    found += [plan_node.paths.workspace for plan_node in plan.nodes if plan_node.name == node.name]
    return list(dict.fromkeys(found))


def of_members(c: Cluster, disks: Sequence[Disk], prefix: str | None = None) -> Iterator[Offer]:
    """Yield the data that the election has chosen, and each other member's. With a ``prefix``, read the objects."""

    def described(url: str, disk: Disk, log: Disk) -> Copy:
        copy = replace(as_copy.at_a_glance(url, Kind.MEMBER, disk, log), presence=Presence.MEMBER)
        return copy if prefix is None else as_copy.with_writes(copy, disk, log, prefix)

    own = {m: disk for m in c.members for disk in disks if disk.name == m.name}
    elected = c.survivor or (c.other_source.url if c.other_source else "")
    ours = {m: disk for m, disk in own.items() if elected == f"member://{m.name}"}
    ours = ours or {m: disk for m, disk in own.items() if not m.has_own_cluster}
    sound = [disk for m, disk in ours.items() if m.fault not in ("database-damaged", "hash-differs")]
    if elected and sound:
        disk = max(sound, key=lambda one: one.applied)
        log = max(ours.values(), key=lambda one: one.candidate().log_end) if c.survivor else disk
        copy = replace(described(elected, disk, log), obeyed=_ON_PURPOSE if as_copy.is_just_restored(log) else "")
        yield Offer(copy, other=c.other_source, disk=log)
    for m, disk in own.items():
        url = f"member://{m.name}"
        if url == elected or m.data is Data.MISSING:
            continue
        if any(one.read_from == m.name for one in c.rivals):
            yield Offer(replace(described(url, disk, disk), withheld=DISPUTED))
        elif m.data is Data.INTACT and not (elected or c.dispute):  # the freshest log does not reach back to it
            copy = described(url, disk, disk)
            what = f"the data of {m.name}, which had fallen behind,"
            yield Offer(copy, other=OtherSource(url, copy.revision, what, f"every change since {m.name} fell behind"))
        else:
            if m.data is Data.INTACT:
                why = f"it is a part of {elected or 'a competing history'}"
            else:
                why = m.why or f"its data is {m.data}"
            yield Offer(replace(as_copy.at_a_glance(url, Kind.MEMBER, disk), state=_state(m), unusable=why))


def _state(m: Member) -> State:
    if m.data in (Data.DAMAGED, Data.CORRUPT):
        return State.DAMAGED
    return State.UNREAD if m.data is Data.UNKNOWN else State.VERIFIED


def of_set_aside(
    found: Sequence[Aside],
    wanted: Wanted,
    records: Records,
    survivor: Disk | None,
    known: Sequence[Copy] | None,
    prefix: str,
) -> dict[Aside, Offer]:
    """Verify the directories, except those that a ``known`` copy or another directory continues; all if that is None.

    Raises OSError for this machine's disk.
    """
    in_parallel([one.disk for one in found], Disk.read_position)
    offers: dict[Aside, Offer] = {}
    verified = 0
    for one in sorted(found, key=lambda one: (bool(one.withheld), -one.disk.revision)):
        copy = as_copy.at_a_glance(one.url, Kind.SET_ASIDE, one.disk)
        left_behind = records.left_behind(one.directory)
        others = [offer.copy for other, offer in offers.items() if other.directory != one.directory]
        if known is not None and not left_behind and (later := _continuing(copy, [*known, *others])):
            copy = replace(copy, state=State.UNREAD, unusable=f"by its position, {later.source} continues it")
        elif verified == VERIFIED:
            copy = replace(copy, state=State.UNREAD, unusable=TOO_MANY)
        else:
            verified += 1
            copy = _verified(one, wanted, prefix)
            copy = replace(copy, withheld=left_behind or _withheld(one, survivor), abandoned=bool(left_behind))
        offers[one] = Offer(copy, other=_other_source(one, copy), disk=one.disk, unplanned_host=one.unplanned_host)
    for directory in {one.directory for one in offers}:
        offers |= _elected({one: offer for one, offer in offers.items() if one.directory == directory}, directory)
    return offers


def _continuing(position: Copy, known: Sequence[Copy]) -> Copy | None:
    """Return a copy that is further in a directory's log. A cluster that has started empty has the old IDs too."""
    for copy in known:
        is_trusted = copy.evidence is Evidence.KUBEADM and not (copy.unusable or copy.withheld or copy.doubt)
        if is_trusted and 0 < position.raft.index < copy.raft.index and lineage.continues_its_log(copy, position):
            return copy
    return None


def _verified(place: Aside, wanted: Wanted, prefix: str) -> Copy:
    state, why = _verdict(place.disk, wanted)
    copy = replace(as_copy.at_a_glance(place.url, Kind.SET_ASIDE, place.disk), state=state, unusable=why)
    if why not in ("", OTHER_CA):
        return copy
    copy = on_hosts(as_copy.with_writes(copy, place.disk, place.disk, prefix), wanted)
    return as_copy.before_its_restore(copy) if as_copy.has_never_run(place.disk) else copy


def marks_of(found: Sequence[Aside], wanted: Wanted) -> Marks | None:
    """Return the marks of a directory that triage may choose, and whose cluster was set up. Raises OSError."""
    disks = [one.disk for one in found if not one.withheld]
    in_parallel(disks, Disk.read_position)
    for disk in sorted(disks, key=lambda disk: -disk.revision)[:VERIFIED]:
        _, objection = _verdict(disk, wanted)
        if not objection and disk.marks and disk.marks.set_up:
            return disk.marks
    return None


def _verdict(disk: Disk, wanted: Wanted) -> tuple[State, str]:
    """Return its state, and why it cannot restore this cluster; "" if it can."""
    if not disk.applied:
        return State.DAMAGED, disk.why or "it is not a member's database"
    peers = disk.position.members.values()
    lists_a_member = any(
        peer.name == node.name or peer.peer_urls & set(node.peer_urls) for peer in peers for node in wanted.members
    )
    if not lists_a_member:
        return State.UNREAD, "it is of another cluster"
    disk.read_log()
    if started_empty(disk.candidate()) and not (disk.marks and disk.marks.workloads):
        return State.VERIFIED, "it is of a cluster that started empty"
    verdict = disk.verify()
    if verdict.state is verdicts.State.UNKNOWN:
        return State.UNREAD, verdict.why
    if verdict.fault == "database-damaged":
        return State.DAMAGED, verdict.why
    if not disk.log and disk.marks and disk.marks.uid and not disk.marks.real_uid:
        return State.VERIFIED, "it is of a cluster that started empty"
    return State.VERIFIED, wanted.objection_to_disk(disk.marks) if disk.marks else ""


def _withheld(one: Aside, survivor: Disk | None) -> str:
    """A restore by hand leaves the unwanted data in member.bak, and a repair sets aside what has diverged."""
    if one.withheld or not (survivor and survivor.log):
        return one.withheld
    related = relation(one.disk.candidate(), survivor.candidate())
    if survivor.log.restored and related is not Relation.SAME:
        return _ON_PURPOSE
    return "its log is of another history than the members'" if related is Relation.DIFFERENT else ""


def _other_source(one: Aside, copy: Copy) -> OtherSource:
    what = f"the data in {one.directory} on {one.disk.name} (revision {copy.revision})"
    if one.directory.endswith(".old/member") and "/." in one.directory:
        what += ", which an earlier run has replaced,"
    loses = "every change since that data was set aside" if one.disk.log else NO_LOG_LOSES.format(copy.revision)
    return OtherSource(copy.source, copy.revision, what, loses, bool(one.disk.log), members_in(one.disk.position))


def _elected(alike: dict[Aside, Offer], directory: str) -> dict[Aside, Offer]:
    """Join the hosts' directories of one name, if they have one history. Only the election knows what was committed."""
    if len(alike) < 2 or any(one.copy.unusable or one.copy.withheld for one in alike.values()):
        return {}
    try:
        chosen = undisputed([one.disk.candidate() for one in alike])
    except Refused:
        return {}
    url = f"member://{FRESHEST}?dir={quote(directory)}"
    joined = {}
    for one, offer in alike.items():
        if one.disk.name == chosen.winner:
            copy = replace(offer.copy, source=url)
            joined[one] = replace(offer, copy=copy, other=_other_source(one, copy))
        elif chosen.standing[one.disk.name] is Standing.SAME:
            joined[one] = replace(offer, copy=replace(offer.copy, withheld=f"it is a part of {url}"))
    return joined


@dataclass(frozen=True)
class Offer:
    """A usable backup has a ``snapshot``. A disk has ``other``, and so has a backup that a log continues."""

    copy: Copy
    snapshot: Source | None = None
    other: OtherSource | None = None
    disk: Disk | None = None
    unplanned_host: str = ""
    is_kept: bool = False
    """Whether it is the snapshot of a run that is not finished."""
