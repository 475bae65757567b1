"""Triage a case twice, skimmed and deep, and compare the two answers.

The hosts' own scripts read the disks, in this machine's shell. Every disk counts as large, and every etcd is stopped.
"""

import contextlib
import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from enum import StrEnum
from pathlib import Path
from types import SimpleNamespace

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import member_data
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState
from runbook.hosts.programs import identity
from runbook.snapshots.etcd_files.wal import log_end
from runbook.triage import depth, disk_reading, membership
from tests.integration.damage.cases import Case
from tests.integration.damage.corpus import DATABASE
from tests.support.shell_host import ShellHost, target
from tests.unit.triage.sketches import cluster, decide, facts_of


class Skim(StrEnum):
    READS_ON = "reads on"
    SAME = "the same option"
    SAYS_SO = "misses damage, and says that it may"
    WORSE = "loses or promises more"


class _ByPods(identity.Setup):
    """The writer has no kubeadm-config, and a skim reads on in any cluster that may never have been set up."""

    @property
    def parts(self) -> set[bytes]:
        return {self.key.encode()}

    def is_shown_by(self, key: bytes) -> bool:
        return self.key.encode() in key


class _Host(ShellHost):
    """Each question is answered once, because no file changes."""

    def __init__(self, patch: pytest.MonkeyPatch, work: Path) -> None:
        super().__init__(patch, work)
        self.answers = {}

    def _run(self, argv, given=b""):
        key = " ".join([*argv, given.decode()])
        if key not in self.answers:
            self.answers[key] = super()._run(argv, given)
        return self.answers[key]

    def forget(self, place: Path) -> None:
        self.answers = {key: answer for key, answer in self.answers.items() if f"{place}/" not in key}


def _with_the_hosts_urls(c: ClusterFacts, *_: object) -> ClusterFacts:
    """The disks are from members on one machine's loopback, with which hosts apart could form no quorum."""
    urls = {m.id: m.node.peer_urls for m in c.members}
    roster = tuple(replace(entry, peer_urls=urls.get(entry.id, entry.peer_urls)) for entry in c.roster)
    return replace(c, voters=c.voters or len(c.members), roster=roster)


@contextlib.contextmanager
def only_disks(work: Path) -> Iterator[_Host]:
    """Leave out the backups and the search for other hosts. A skim begins with so little that it has only an end."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(identity, "setup_of", lambda _: _ByPods("Pod", "/pods/"))
        patch.setattr(depth, "SMALL_DISKS_BYTES", 0)
        patch.setattr(log_end, "FIRST_READ_BYTES", 48 * 1024)
        patch.setattr(disk_reading, "_with_other_data", lambda c, *_: c)
        patch.setattr(membership, "match_member_list", _with_the_hosts_urls)
        host = _Host(patch, work)
        yield host
        shutil.rmtree(host.bin)


def _judge_without_backups(unjudged, disks, configured, since, prefix) -> ClusterFacts:
    return member_data.judge_disks(unjudged, disks, configured, since, prefix=prefix)


def triaged(disks: Mapping[str, Path], *, deep: bool) -> ClusterFacts:
    c = cluster(" ".join("stopped" for _ in disks), voters=0, roster=())
    unread = {"data": MemberDataState.UNKNOWN, "unverified": True}
    members = tuple(replace(m, has_database=(disks[m.name] / DATABASE).exists(), **unread) for m in c.members)
    c = replace(c, members=members)
    visit = SimpleNamespace(
        nodes=[target(disks[m.name], m.name) for m in members],
        data_locations=dict.fromkeys(disks, SimpleNamespace(running_on="")),
        facts=facts_of(c),
        search=SimpleNamespace(judge_members=_judge_without_backups),
        tell=lambda _: None,
        deep=deep,
        monitor=False,
        since=0,
        prefix="/registry",
        has_setup_object={},
        facts_by_member=disks,
        plan=None,
        draft=None,
        hosts=None,
        seen=(),
    )
    return disk_reading.with_disks(c, visit)


def compared(skimmed: ClusterFacts, deep: ClusterFacts) -> tuple[Skim, str]:
    """A skim may miss damage only if it says so, and if the undamaged members are a majority that keeps every write."""
    quick, thorough = decide(skimmed)[0], decide(deep)[0]
    said = f"skimmed: {quick.id}, loses {quick.loses}; deep: {thorough.id}, loses {thorough.loses}"
    pairs = list(zip(skimmed.members, deep.members, strict=True))
    is_same_way = (quick.id, quick.source, quick.losses) == (thorough.id, thorough.source, thorough.losses)
    if not is_same_way or skimmed.deletions != deep.deletions:
        return Skim.WORSE, said
    if any(own.data != true.data for own, true in pairs if not own.unread):
        return Skim.WORSE, f"{said}; {[(own.data, true.data) for own, true in pairs]}"
    if not (unread := {m.name for m in skimmed.members if m.unread}):
        return Skim.READS_ON if quick.loses == thorough.loses else Skim.WORSE, said
    admitted = {gap.host for gap in skimmed.not_checked if gap.id == "large-disk"}
    if admitted != unread or quick.id is not Cure.RESTART or not all(name in quick.loses for name in unread):
        return Skim.WORSE, said
    if not deep.broken_members:
        return Skim.SAME, said
    return Skim.SAYS_SO if deep.is_viable and deep.complete else Skim.WORSE, said


def sweep(found: Sequence[Case], work: Path) -> Iterator[tuple[Case, Skim, str]]:
    """The members that a case leaves out have lost their disks."""
    with only_disks(work) as host:
        for case in found:
            shutil.rmtree(work / "disk", ignore_errors=True)
            host.forget(work / "disk")
            disks = {disk.name: work / "wiped" for disk in case.corpus.disks} | case.lay_out(work / "disk")
            yield case, *compared(triaged(disks, deep=False), triaged(disks, deep=True))
