"""What can be wrong with a snapshot, and which uses each flaw rules out.

A rule in :func:`find_file_flaws` or :func:`find_content_flaws` reaches every command. The command refuses the snapshot
if the flaw stops its use, and otherwise warns. The readers raise the flaws that leave nothing to read: see
:func:`flaw_from_error`.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path

from runbook.base.errors import NextStep, Refused
from runbook.base.pasting import format_command
from runbook.base.references import references
from runbook.base.text import plural
from runbook.hosts.programs.identity import ClusterProfile, SetupStage
from runbook.plan.repairs import CORRUPT
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.content import Content, FileChanged
from runbook.snapshots.etcd_files.format.file_kind import ENCRYPTED, PACKED
from runbook.snapshots.etcd_files.format.integrity import SnapshotDamaged
from runbook.snapshots.etcd_files.format.trailer import SnapshotFacts
from runbook.snapshots.sources.foreign.unpacking import BadArchive, NoSnapshot, Unopened
from runbook.snapshots.stores.sealing import Unsealable
from runbook.snapshots.stores.sidecar import Sidecar


class Use(IntEnum):
    """What a command wants of a snapshot. Each use asks for more than the one before."""

    IDENTIFY = 1
    """To know which file it is. This does not wait for the content."""
    READ = 2
    """To look at it, or to take objects out."""
    RESTORE = 3
    """To restore it, because a person has named it."""
    TRUST = 4
    """To call it intact, to store it as a backup, or to choose it unasked."""
    DRILL = 5
    """To prove that it brings a Kubernetes cluster back."""


NO_SNAPSHOT, NO_TRAILER, CHANGED, BAD_PAGE = "no-snapshot", "no-trailer", "changed", "bad-page"
NO_KEYS, NO_OBJECTS, EMPTY_CLUSTER, GAP = "no-keys", "no-objects", "empty-cluster", "missing-revisions"
WORLD_READABLE, STORED_DIFFERS = "world-readable", "stored-differs"
ALARM = "alarm"
USE_OLDER_SNAPSHOT = "use an older snapshot, from before the cluster lost its data"
UNOPENED = (ENCRYPTED, PACKED, "zip-unsupported")
"""The flaws of a file that another tool must decrypt or unpack first."""
_CIRCUMSTANCES = ("missing", "unreadable", "kind", "part", *UNOPENED, CHANGED)


@dataclass(frozen=True)
class Flaw:
    """``saw`` says what is wrong, without the file's name. ``stops`` is the first use that it rules out, if any."""

    id: str
    saw: str
    do: str = ""
    stops: Use | None = None
    reference: str = "snapshot-invalid"

    def rules_out(self, use: Use) -> bool:
        """Return True if a command with that use must refuse the snapshot."""
        return self.stops is not None and use >= self.stops

    @property
    def is_damage(self) -> bool:
        """True if no later attempt, on any machine, would find the file intact."""
        return self.rules_out(Use.TRUST) and self.id not in _CIRCUMSTANCES

    def describe(self, name: str) -> str:
        """Return the message for the snapshot of that name."""
        if not self.do:
            return f"{name}: {self.saw}"
        return f"{name}: {self.saw}{'.' if self.do[0].isupper() else ';'} {self.do}"


class Flawed(Refused):
    """A ``flaw`` rules out what the command wanted to do with a snapshot."""

    def __init__(self, name: str, flaw: Flaw) -> None:
        self.flaw = flaw
        others = format_command(t"ls -l {Path(name).parent}")
        if "://" in name:
            others = format_command(t"runbook snapshot list {name.rpartition('/')[0]}")
        super().__init__(
            flaw.describe(name),
            reference=flaw.reference,
            facts="nothing was sent to any host",
            meaning="this command has not changed the cluster",
            next=(NextStep(others, "look for another snapshot"),),
        )


def find_file_flaws(facts: SnapshotFacts) -> Iterator[Flaw]:
    """Yield the flaws that show before the keys are read."""
    if facts.world_readable:
        saw = "it holds every Secret of the cluster, and every user on that machine can read it"
        yield Flaw(WORLD_READABLE, saw, format_command(t"chmod 600 {facts.path}"))
    if not facts.has_trailer:
        do = "a restore needs spec.snapshot.allowMissingTrailer: true, and only the plan's sha256 can verify it"
        yield Flaw(NO_TRAILER, "it has no checksum at its end, so damage may go unnoticed", do, Use.TRUST)
    if facts.asks_for_a_login:
        do = "a restore needs spec.paths.etcdCert to be the certificate of a user with the role root"
        yield Flaw("auth", "it has etcd authentication enabled", do)
    if facts.has_alarms:
        do = "a restore clears the alarm during the outage; for NOSPACE, it compacts and defragments etcd first"
        yield Flaw(ALARM, "it has an active alarm", do)


def find_content_flaws(content: Content, *, is_raw: bool) -> Iterator[Flaw]:
    """Yield the flaws of the keys. ``is_raw``: the file is a copy of ``member/snap/db``."""
    if content.lacks:
        saw = f"it lacks {content.lacks}, so writes are missing"
        if is_raw:
            do = "copy the database again while etcd is stopped, or use another member's"
            yield Flaw(GAP, saw, do, Use.RESTORE)
        else:
            do = "use a snapshot of another member, if you can"
            yield Flaw(GAP, f"{saw}: its member was damaged", do, Use.TRUST)
    if CORRUPT in content.alarms:
        saw = (
            "it was taken while etcd had the alarm CORRUPT: the members had different data, and this member's data "
            "may be wrong"
        )
        yield Flaw("corrupt-alarm", saw, "prefer a snapshot from before the alarm")
    if not content.keys:
        yield Flaw(NO_KEYS, "it contains no keys, so there is nothing to restore", "use another snapshot", Use.RESTORE)
    elif not content.objects:
        do = "check that the snapshot is from the main etcd of a Kubernetes cluster"
        yield Flaw(
            NO_OBJECTS, f"it contains no Kubernetes objects, only {plural(content.keys, 'other key')}", do, Use.DRILL
        )
    elif is_empty(content):
        yield Flaw(
            EMPTY_CLUSTER,
            "it is from an empty cluster, without kubeadm's ConfigMap, a Secret or a workload",
            USE_OLDER_SNAPSHOT,
        )


def is_empty(content: Content) -> bool:
    """Return True if nothing shows that a snapshot's cluster was ever set up."""
    return ClusterProfile(content.identity, content.kinds).stage is not SetupStage.SET_UP


def find_sidecar_flaws(sidecar: Sidecar, facts: SnapshotFacts, content: Content) -> Iterator[Flaw]:
    """Yield the differences from the metadata file.

    The checksum already identifies the file. Object counts may differ, because the sidecar's come from a key listing
    that omits some keys that are not Kubernetes objects.
    """
    is_compacted_away = facts.revision < content.compacted == sidecar.revision  # the last entry was a deletion
    revision = content.compacted if is_compacted_away else facts.revision
    for figure, actual, declared in (("size", facts.size, sidecar.size), ("revision", revision, sidecar.revision)):
        if actual != declared:
            yield Flaw(
                "metadata-differs", f"its {figure} is {actual}, but its metadata file says {declared}", stops=Use.TRUST
            )
    for kind in sorted({*content.kinds, *sidecar.kinds} - {"other"}) if sidecar.kinds else ():
        actual, declared = content.kinds.get(kind, 0), sidecar.kinds.get(kind, 0)
        if actual != declared:
            yield Flaw("counts-differ", f"it has {actual} {kind}, but its metadata file says {declared}")


def flaw_from_error(error: Refused | Unsealable | NotBolt | FileChanged, name: str = "") -> Flaw:
    """Return the flaw at which a reader has given up on the file of that name."""
    if isinstance(error, SnapshotDamaged):
        return Flaw(error.reason, error.saw, error.do, Use.IDENTIFY)
    if isinstance(error, Unopened):
        return Flaw(error.kind.reason, error.saw, error.kind.do, Use.IDENTIFY)
    if isinstance(error, NoSnapshot):
        return Flaw(NO_SNAPSHOT, error.saw, "", Use.IDENTIFY)
    if isinstance(error, BadArchive):
        return Flaw(error.reference, error.saw, references()[error.reference].remedy, Use.IDENTIFY, error.reference)
    if isinstance(error, Refused):
        return Flaw(error.reference, error.message.removeprefix(f"{name}: "), "", Use.IDENTIFY, error.reference)
    if isinstance(error, Unsealable):
        do = "the file or its metadata file was changed: use another snapshot"
        return Flaw(STORED_DIFFERS, str(error), do, Use.IDENTIFY, "snapshot-altered")
    if isinstance(error, FileChanged):
        return Flaw(CHANGED, f"it {error}", "wait until nothing writes to the file, then try again", Use.IDENTIFY)
    do = "use another snapshot: with this one, etcd would fail or lose keys"
    return Flaw(BAD_PAGE, f"its database {error}", do, Use.READ)
