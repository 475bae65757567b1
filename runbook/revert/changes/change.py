"""A change: the writes that one tool has made at about one time."""

from dataclasses import dataclass, field

from runbook.snapshots.etcd_files.format.object_names import namespace_of
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent
from runbook.snapshots.members.recovery.moment import NAMESPACES

type Application = tuple[str, str]
"""A tool, and its name for a release, an application or an ApplySet."""

DEFINITIONS = b"/registry/apiextensions.k8s.io/customresourcedefinitions/"
CREATED, UPDATED, DELETED = "created", "updated", "deleted"
RECREATED = "recreated"
"""The object was deleted, and then created again."""
WRITTEN = "written"
"""The log does not show whether the object had existed."""
_EFFECTS = {"create": CREATED, "update": UPDATED, "put": WRITTEN}


@dataclass(eq=False)
class Change:
    """``manager`` is "" if nothing shows who has made the change. ``subject`` is its release or application."""

    manager: str = ""
    subject: str = ""
    writes: list[LogEvent] = field(default_factory=list)
    applications: set[Application] = field(default_factory=set)
    """What its tool has deployed. If the writer is unknown, these are the applications that its objects belong to."""
    api_times: set[int] = field(default_factory=set)
    """The times of its writes by the API server's clock, which is finer than that of the log."""

    @property
    def number(self) -> int:
        """The first revision; 0 if it is unknown."""
        return self.writes[0].revision

    @property
    def is_exact(self) -> bool:
        """False if a revision is only an estimate."""
        return all(write.exact for write in self.writes)

    @property
    def began_at(self) -> int:
        """The time of the first write, in seconds since 1970."""
        return self.writes[0].time

    @property
    def ended_at(self) -> int:
        """The latest time of a write. The nodes' clocks can differ, so that need not be the last write."""
        return max(write.time for write in self.writes)

    def list_effects(self) -> dict[bytes, str]:
        """Return what has become of each object. One that was created and deleted again counts as created."""
        effects: dict[bytes, str] = {}
        for write in self.writes:
            earlier = effects.get(write.key)
            if write.end or earlier == CREATED:
                continue
            if write.verb in DELETION_VERBS:
                effects[write.key] = DELETED
            else:
                effects[write.key] = RECREATED if earlier == DELETED else earlier or _EFFECTS[write.verb]
        return effects


def find_namespace(key: bytes) -> bytes:
    """Return an object's namespace. A Namespace counts as one of its own objects."""
    return key.removeprefix(NAMESPACES) if key.startswith(NAMESPACES) else namespace_of(key)
