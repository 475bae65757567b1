"""What is known of a snapshot, and of the other copies of the data that triage has found."""

from dataclasses import dataclass, field
from datetime import UTC, datetime

from runbook.hosts.programs.member_database import StoredMember
from runbook.plan.plan import NewerCopy
from runbook.snapshots.sources.copies.copy import CopyKind, CopyState, describe_copy
from runbook.snapshots.sources.copies.timing import Timing


@dataclass(frozen=True)
class StoreState:
    """A store or a directory that was given. ``newest``: when its newest usable backup was taken, if it has one."""

    url: str
    newest: datetime | None = None
    trouble: str = ""
    """Why it could not be listed."""
    failed: str = ""
    """Its last backup and the fault of it, if that is known to be unusable."""
    listed: datetime = field(default_factory=lambda: datetime.now(UTC), compare=False)
    option: str = field(default="latest", compare=False)
    """What the user wants of it, as after the question mark of its URL."""


@dataclass(frozen=True)
class UnreadSource:
    """A source that could not be read. ``why`` also says what to do about it."""

    url: str
    why: str
    is_damaged: bool = False
    was_found: bool = False
    """Whether triage has found it on a host. Otherwise the user has named it."""

    @property
    def title(self) -> str:
        """What it is called in a sentence."""
        return "an encrypted backup on a host" if self.was_found else "the source that you named"


def is_part_of(source: str, place: str) -> bool:
    """Return True if a source's URL means that file, or data in that store or directory."""
    place = place.rstrip("/")
    return source == place or source.startswith((f"{place}/", f"{place}?", f"{place}&"))


@dataclass(frozen=True)
class SnapshotCandidate:
    """The snapshot named on the command line. ``revision`` None: unknown."""

    url: str = ""
    sha256: str = ""
    revision: int | None = None
    raw: bool = False
    """Whether it has no checksum at its end."""
    members: tuple[StoredMember, ...] = ()
    """The cluster's members when it was taken."""
    damage: str = ""
    """Warnings for the responder."""
    hints: tuple[str, ...] = ()
    """Comments on it in the plan."""
    marked_empty: bool = False
    """Whether its sidecar says that it is of an empty cluster."""
    unread: bool = False
    """Whether no sidecar vouches for it, and it was not yet read and compared with the hosts."""
    absent: bool = False
    """Whether its store answered, and has no such snapshot."""
    searched: bool = False
    """Whether it is the result of triage's own search on the hosts."""
    store: StoreState | None = None
    size: int = field(default=0, compare=False)
    """In bytes; 0 if unknown."""
    recipients: tuple[str, ...] = ()
    """The public keys for which it is encrypted."""
    newer_copies: tuple[NewerCopy, ...] = ()
    """The copies that may have writes from after its last one, the best first."""
    cluster: str = ""
    """The hosts' name in a store that several clusters share. A plan must have that name to find the snapshot."""
    shared: bool = False
    """Whether several clusters share its store, and nothing has shown yet which of them is meant."""
    is_database: bool = False
    """Whether it is the database of a data directory that triage has verified. No such file has a checksum."""
    least_revision: int = 0
    """A revision that it has reached, if only the run can tell its last one."""
    older_copies: tuple[NewerCopy, ...] = ()
    """The copies of other histories that have ended earlier, unless a restore has given them up."""
    other_revisions: tuple[int, ...] = ()
    """The revisions of all copies with writes that it lacks, also older ones. Clients may have seen them."""
    unreadable: UnreadSource | None = None
    """Set if it was named, and the attempt to read it has failed."""


@dataclass(frozen=True)
class FoundCopy:
    """One entry of the ranking. ``last_write`` is in seconds since 1970, or 0 if unknown."""

    source: str
    kind: CopyKind
    state: CopyState
    reason: str
    revision: int | None = None
    last_write: int = 0
    chosen: bool = False
    count: int = 1
    lacks: tuple[str, ...] = ()
    """The sources of the usable copies with writes that this one may lack. Only known for those that get a plan."""
    snapshot: SnapshotCandidate | None = None
    """What a plan says of it; None if it is unusable."""
    unplanned_host: str = ""
    """The address of its host, if no plan can have that."""
    in_doubt: bool = False
    """Whether it is unread, and nothing confirms that the chosen copy has its writes."""
    strangers: tuple[str, ...] = ()
    """Those in ``lacks`` that may be of another cluster."""
    given_up: tuple[str, ...] = ()
    older: tuple[str, ...] = ()
    """Those in ``lacks`` that have these timings. All others may be newer."""

    def timing_of(self, other: FoundCopy) -> Timing:
        """Return the timing of a copy in ``lacks``."""
        if other.source in self.given_up:
            return Timing.GIVEN_UP
        return Timing.OLDER if other.source in self.older else Timing.NEWER

    def __str__(self) -> str:
        return describe_copy(self.source, self.revision, self.last_write)


@dataclass(frozen=True)
class SearchedPlace:
    """A place with what it has, or a ``limit`` that the search has reached there."""

    place: str
    saw: str = ""
    limit: str = ""
    slow_places: tuple[str, ...] = ()
    """The paths that the host's limits name because they did not answer."""
