"""The disks that compete for a restore: the members' own, and the directories that people or runs have set aside."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from urllib.parse import quote

from runbook.base.errors import Refused, RunbookError
from runbook.base.state_directory import state_path
from runbook.control_plane.facts.copies.member_data import LOSS_WITHOUT_LOG, list_members
from runbook.control_plane.facts.copies.run_records import SwapRecord
from runbook.control_plane.facts.records.etcd import (
    ClusterFacts,
    MemberDataState,
    MemberFacts,
    OtherSource,
    SetAsideMemberData,
)
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.identity import ClusterMarks
from runbook.plan.file import load as planfile
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.plan import Node
from runbook.plan.recovery_url import FRESHEST
from runbook.snapshots.members.recovery import as_copy
from runbook.snapshots.members.recovery import disks as verdicts
from runbook.snapshots.members.recovery.candidate import LogRelation, relate_logs, started_empty
from runbook.snapshots.members.recovery.disks import Disk, in_parallel
from runbook.snapshots.members.recovery.election import elect_undisputed
from runbook.snapshots.members.recovery.raft_order import Standing
from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import (
    Copy,
    CopyKind,
    CopyState,
    Presence,
    SetupEvidence,
    raft_of,
    with_misfits,
)
from runbook.snapshots.sources.foreign.belonging import OTHER_CA, WantedCluster

MAX_VERIFIED = 9
"""The most directories that are copied and verified, those with the highest revisions."""
TOO_MANY_DIRECTORIES = f"only the {MAX_VERIFIED} directories with the highest revisions are verified"
DISPUTED = "the members have different histories, so you must choose"
_ON_PURPOSE = "somebody has restored the members' data on purpose"
_OTHER_LOG = "its log belongs to a different history than the members' logs"
RIVAL_HISTORY = (DISPUTED, _ON_PURPOSE, _OTHER_LOG)
"""The reasons to withhold a trusted copy only because the members have another history."""
_RECENT_RUNS = 10
"""How many of this machine's newest runs are asked for their workspace."""
HOST_NOT_IN_PLAN = "etcd is not configured on its host, so you must first fetch it from there"


@dataclass(frozen=True)
class SetAsideDirectory:
    """A directory that the search has found. ``withheld`` says why only a person may choose it."""

    disk: Disk
    directory: str
    withheld: str = ""
    unplanned_host: str = ""

    @property
    def url(self) -> str:
        """The source of a restore from it."""
        return SetAsideMemberData(self.disk.name, self.directory).url


def find_workspaces(node: Node) -> list[str]:
    """Return the usual workspace, and those that this machine's runs have used on that host."""
    paths = [node.paths.workspace]
    with contextlib.suppress(OSError, RunbookError):
        for file in sorted(state_path().glob("runs/*/plan.yaml"), key=lambda file: file.stat().st_mtime)[
            -_RECENT_RUNS:
        ]:
            with contextlib.suppress(OSError, RunbookError):
                text = file.read_bytes()
                if b"workspace" in text:
                    plan, _ = planfile.read(text, file)
                    paths += [plan_node.paths.workspace for plan_node in plan.nodes if plan_node.name == node.name]
    return list(dict.fromkeys(paths))


def offer_member_data(cluster: ClusterFacts, disks: Sequence[Disk], prefix: str | None = None) -> Iterator[CopyOffer]:
    """Yield the data that the election has chosen, and each other member's. With a ``prefix``, read the objects."""

    def make_copy(url: str, disk: Disk, log: Disk) -> Copy:
        copy = replace(as_copy.describe_disk(url, CopyKind.MEMBER, disk, log), presence=Presence.MEMBER)
        return copy if prefix is None else as_copy.with_writes(copy, disk, log, prefix)

    disk_by_member = {member: disk for member in cluster.members for disk in disks if disk.name == member.name}
    elected = cluster.survivor or (cluster.other_source.url if cluster.other_source else "")
    elected_disks = {member: disk for member, disk in disk_by_member.items() if elected == f"member://{member.name}"}
    elected_disks = elected_disks or {
        member: disk for member, disk in disk_by_member.items() if not member.has_own_cluster
    }
    sound = [disk for member, disk in elected_disks.items() if member.fault not in ("database-damaged", "hash-differs")]
    if elected and sound:
        disk = max(sound, key=lambda disk: disk.applied)
        log = max(elected_disks.values(), key=lambda disk: disk.candidate().log_end) if cluster.survivor else disk
        copy = replace(make_copy(elected, disk, log), obeyed=_ON_PURPOSE if as_copy.is_just_restored(log) else "")
        yield CopyOffer(copy, other_source=cluster.other_source, disk=log)
    for member, disk in disk_by_member.items():
        url = f"member://{member.name}"
        if url == elected or member.data is MemberDataState.MISSING:
            continue
        if any(history.read_from == member.name for history in cluster.rivals):
            yield CopyOffer(replace(make_copy(url, disk, disk), withheld=DISPUTED))
        elif member.data is MemberDataState.INTACT and not (
            elected or cluster.dispute
        ):  # the freshest log does not reach back to it
            copy = make_copy(url, disk, disk)
            what = f"the data of {member.name}, which had fallen behind,"
            loses = f"every change since {member.name} fell behind"
            yield CopyOffer(copy, other_source=OtherSource(url, copy.revision, what, loses))
        else:
            if member.data is MemberDataState.INTACT:
                why = f"it is a part of {elected or 'a competing history'}"
            else:
                why = member.why or f"its data is {member.data}"
            yield CopyOffer(
                replace(as_copy.describe_disk(url, CopyKind.MEMBER, disk), state=_copy_state(member), unusable=why)
            )


def _copy_state(member: MemberFacts) -> CopyState:
    if member.data in (MemberDataState.DAMAGED, MemberDataState.CORRUPT):
        return CopyState.DAMAGED
    return CopyState.UNREAD if member.data is MemberDataState.UNKNOWN else CopyState.VERIFIED


def offer_set_aside_data(
    set_asides: Sequence[SetAsideDirectory],
    wanted: WantedCluster,
    records: SwapRecord,
    survivor: Disk | None,
    known: Sequence[Copy] | None,
    prefix: str,
) -> dict[SetAsideDirectory, CopyOffer]:
    """Verify the directories, except those that a ``known`` copy or another directory continues; all if that is None.

    Raises OSError for this machine's disk.
    """
    in_parallel([set_aside.disk for set_aside in set_asides], Disk.read_position)
    offers: dict[SetAsideDirectory, CopyOffer] = {}
    verified = 0
    for set_aside in sorted(set_asides, key=lambda set_aside: (bool(set_aside.withheld), -set_aside.disk.revision)):
        copy = as_copy.describe_disk(set_aside.url, CopyKind.SET_ASIDE, set_aside.disk)
        left_behind = records.why_left_behind(set_aside.directory)
        others = [offer.copy for other, offer in offers.items() if other.directory != set_aside.directory]
        later = None if known is None or left_behind else _find_continuing_copy(copy, [*known, *others])
        if later:
            copy = replace(
                copy,
                state=CopyState.UNREAD,
                unusable=f"judging by the positions in their logs, {later.source} is a later state of the same data",
            )
        elif verified == MAX_VERIFIED:
            copy = replace(copy, state=CopyState.UNREAD, unusable=TOO_MANY_DIRECTORIES)
        else:
            verified += 1
            copy = verify_directory(set_aside.url, CopyKind.SET_ASIDE, set_aside.disk, wanted, prefix)
            copy = replace(
                copy, withheld=left_behind or _why_withheld(set_aside, survivor), abandoned=bool(left_behind)
            )
        offers[set_aside] = CopyOffer(
            copy,
            other_source=_make_other_source(set_aside, copy),
            disk=set_aside.disk,
            unplanned_host=set_aside.unplanned_host,
            is_continued=bool(later),
        )
    for directory in {set_aside.directory for set_aside in offers}:
        offers |= _elect_among_directories(
            {set_aside: offer for set_aside, offer in offers.items() if set_aside.directory == directory}, directory
        )
    return offers


def _find_continuing_copy(position: Copy, known: Sequence[Copy]) -> Copy | None:
    """Return a copy that is further in a directory's log. A cluster that has started empty has the old IDs too."""
    for copy in known:
        is_trusted = copy.evidence is SetupEvidence.KUBEADM and not (copy.unusable or copy.withheld or copy.doubt)
        if is_trusted and 0 < position.raft.index < copy.raft.index and lineage.continues_its_log(copy, position):
            return copy
    return None


def verify_directory(url: str, kind: CopyKind, disk: Disk, wanted: WantedCluster, prefix: str) -> Copy:
    """Read a copy of a data directory whose position was read, and apply its log. Raises OSError for this machine."""
    state, why = _judge_disk(disk, wanted, is_named=kind is CopyKind.BACKUP)
    copy = replace(as_copy.describe_disk(url, kind, disk), state=state, unusable=why)
    if why not in ("", OTHER_CA):
        return copy
    copy = with_misfits(as_copy.with_writes(copy, disk, disk, prefix), wanted)
    return as_copy.describe_restore_source(copy) if as_copy.has_never_run(disk) else copy


def find_cluster_marks(set_asides: Sequence[SetAsideDirectory], wanted: WantedCluster) -> ClusterMarks | None:
    """Return the marks of a directory that triage may choose, and whose cluster was set up. Raises OSError."""
    disks = [set_aside.disk for set_aside in set_asides if not set_aside.withheld]
    in_parallel(disks, Disk.read_position)
    for disk in sorted(disks, key=lambda disk: -disk.revision)[:MAX_VERIFIED]:
        _, objection = _judge_disk(disk, wanted)
        if not objection and disk.cluster_identity and disk.cluster_identity.set_up:
            return disk.cluster_identity
    return None


def _judge_disk(disk: Disk, wanted: WantedCluster, *, is_named: bool = False) -> tuple[CopyState, str]:
    """Return its state, and why it cannot restore this cluster; "" if it can. A named one may list other members."""
    if not disk.applied:
        is_unknown = disk.is_host_silent or disk.is_changing
        return CopyState.UNREAD if is_unknown else CopyState.DAMAGED, disk.read_error or "it is not a member's database"
    peers = disk.position.members.values()
    lists_a_member = any(
        peer.name == node.name or peer.peer_urls & set(node.peer_urls) for peer in peers for node in wanted.members
    )
    # Without flags, `etcdutl snapshot restore` lists one member at localhost. That says nothing about the cluster.
    has_default_member = bool(peers) and not raft_of(disk.position).addresses
    if not (lists_a_member or has_default_member or is_named):
        return CopyState.UNREAD, "it is from another cluster"
    disk.read_log()
    if started_empty(disk.candidate()) and not (disk.cluster_identity and disk.cluster_identity.workloads):
        return CopyState.VERIFIED, "it is from a cluster that started empty"
    verdict = disk.verify()
    if verdict.state is verdicts.DiskState.UNKNOWN:
        return CopyState.UNREAD, verdict.why
    if verdict.fault_id == "database-damaged":
        return CopyState.DAMAGED, verdict.why
    if not disk.log and disk.cluster_identity and disk.cluster_identity.uid and not disk.cluster_identity.real_uid:
        return CopyState.VERIFIED, "it is from a cluster that started empty"
    return CopyState.VERIFIED, wanted.find_objection_to_disk(disk.cluster_identity) if disk.cluster_identity else ""


def _why_withheld(set_aside: SetAsideDirectory, survivor: Disk | None) -> str:
    """Return why a directory that was set aside is withheld as a source; "" if it is not withheld.

    A restore by hand leaves the unwanted data in member.bak, and a repair sets aside data that has diverged.
    """
    if set_aside.withheld or not (survivor and survivor.log):
        return set_aside.withheld
    related = relate_logs(set_aside.disk.candidate(), survivor.candidate())
    if survivor.log.restored and related is not LogRelation.SAME:
        return _ON_PURPOSE
    return _OTHER_LOG if related is LogRelation.DIFFERENT else ""


def _make_other_source(set_aside: SetAsideDirectory, copy: Copy) -> OtherSource:
    what = f"the data in {set_aside.directory} on {set_aside.disk.name} (revision {copy.revision})"
    if set_aside.directory.endswith(f"{HiddenDirectory.OLD.value}/member") and "/." in set_aside.directory:
        what += ", which an earlier run has replaced,"
    loses = (
        "every change since that data was set aside" if set_aside.disk.log else LOSS_WITHOUT_LOG.format(copy.revision)
    )
    return OtherSource(
        copy.source, copy.revision, what, loses, bool(set_aside.disk.log), list_members(set_aside.disk.position)
    )


def _elect_among_directories(
    same_name_offers: dict[SetAsideDirectory, CopyOffer], directory: str
) -> dict[SetAsideDirectory, CopyOffer]:
    """Join the hosts' directories of one name, if they have one history. Only the election knows what was committed."""
    if len(same_name_offers) < 2 or any(
        offer.copy.unusable or offer.copy.withheld for offer in same_name_offers.values()
    ):
        return {}
    try:
        chosen = elect_undisputed([set_aside.disk.candidate() for set_aside in same_name_offers])
    except Refused:
        return {}
    url = f"member://{FRESHEST}?dir={quote(directory)}"
    joined = {}
    for set_aside, offer in same_name_offers.items():
        if set_aside.disk.name == chosen.winner:
            copy = replace(offer.copy, source=url)
            joined[set_aside] = replace(offer, copy=copy, other_source=_make_other_source(set_aside, copy))
        elif chosen.standing[set_aside.disk.name] is Standing.SAME:
            joined[set_aside] = replace(offer, copy=replace(offer.copy, withheld=f"it is a part of {url}"))
    return joined


@dataclass(frozen=True)
class CopyOffer:
    """A usable backup has a ``snapshot``. A disk has ``other_source``, and so has a backup that a log continues."""

    copy: Copy
    snapshot: SnapshotCandidate | None = None
    other_source: OtherSource | None = None
    disk: Disk | None = None
    unplanned_host: str = ""
    is_kept_by_run: bool = False
    """Whether it is the snapshot of a run that is not finished."""
    is_continued: bool = False
    """Whether it is a directory that stays unread, because its position shows that another copy continues it."""
    plain_file: Path | None = None
    """This machine's copy of the ``snapshot``, if the caller has fetched it."""
    is_unfetched: bool = False
    """Whether its store did not deliver it, so that only its metadata file is known."""
