"""What a restore or a rollback puts at stake, and how that can get worse while a person waits.

Each part can be unknown. What has become unknown is not worse, because a cluster that stops answering has gained
nothing.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from enum import StrEnum
from typing import Any

from runbook.base.plain_data import Form, Forms, from_plain, to_plain
from runbook.base.text import listed, plural
from runbook.base.untrusted import ParseError


class ServiceLevel(StrEnum):
    """How much of the cluster works, from the least to the most. One that has started again empty is down."""

    DOWN = "down"
    ETCD = "etcd"
    NO_API = "no-api"
    """No API server answers. etcd may serve, but no host has an etcdctl to ask it."""
    API = "api"


class DataState(StrEnum):
    """What a member's data directory has, from the least to the most."""

    NONE = "none"
    DAMAGED = "damaged"
    READABLE = "readable"


class RollbackProspect(StrEnum):
    """Whether the old data can come back once the restored API servers have started."""

    POSSIBLE = "possible"
    DOUBTFUL = "doubtful"
    DATA_DAMAGED = "data-damaged"
    NO_DATA = "no-data"


def _rank(value: StrEnum) -> int:
    return list(type(value)).index(value)


@dataclass(frozen=True)
class OldData:
    """A member's data. ``directory`` changes if another directory is put in its place; "" if it is unknown."""

    state: DataState
    directory: str = ""
    files: str = ""
    """Changes if other files are put into the directory. It is known only while etcd is stopped."""
    written: str = ""
    """Likewise if the files are written in place, as also by each start of a crashing etcd. So it proves nothing."""

    def has_same_files_as(self, earlier: OldData) -> bool:
        """Return True if nothing suggests that the data has changed, apart from what a running etcd writes."""
        return (self.directory, self.files, self.written) == (earlier.directory, earlier.files, earlier.written)

    def is_new_since(self, earlier: OldData) -> bool:
        """Return True if data was put back, mended or exchanged."""
        if (
            self.directory
            and earlier.directory
            and self.state is not DataState.NONE
            and self.directory != earlier.directory
        ):
            return True
        if self.files and earlier.files and self.state is earlier.state and self.state is not DataState.NONE:
            return self.files != earlier.files
        return _rank(self.state) > _rank(earlier.state)


CHANGED_NODES = "changed_nodes"
"""The optional figure that says how many of the changed objects are Nodes."""


@dataclass(frozen=True)
class Loss:
    """The objects whose creation, change or deletion is undone, without Leases and events.

    These are the objects that a comparison has found. :mod:`runbook.snapshots.comparison.amount` says whether they are
    all. Kubelets keep writing their Nodes, and a list of keys cannot tell a heartbeat from an edit. So existing Nodes
    are counted in ``changed_nodes``, and not in ``changed``. Only the figures for programs add the two together.
    """

    created: int = 0
    changed: int = 0
    deleted: int = 0
    changed_nodes: int = 0

    @classmethod
    def from_figures(cls, figures: Mapping[str, Any]) -> Loss | None:
        """Return the counts of a finding or a journal's line; None if it has none."""
        counts: list[Any] = [figures.get("created"), figures.get("changed", 0), figures.get("deleted", 0)]
        if not all(isinstance(count, int) for count in counts):
            return None
        created, changed, deleted = counts
        nodes = figures.get(CHANGED_NODES)
        if not (isinstance(nodes, int) and 0 < nodes <= changed):
            nodes = 0
        return cls(created, changed - nodes, deleted, nodes)

    def to_figures(self) -> dict[str, int]:
        """Return the counts for the journal and for programs, where ``changed`` includes the Nodes."""
        figures = {"created": self.created, "changed": self.changed + self.changed_nodes, "deleted": self.deleted}
        if self.changed_nodes:
            figures[CHANGED_NODES] = self.changed_nodes
        return figures

    @property
    def total(self) -> int:
        """The sum of the counts, without the changes to existing Nodes."""
        return self.created + self.changed + self.deleted

    @property
    def has_objects(self) -> bool:
        """True if any count is above zero."""
        return bool(self.total)

    def exceeds(self, other: Loss | None) -> bool:
        """Return True if any count is higher. Without other counts, each object is news."""
        other = other or Loss()
        return self.created > other.created or self.changed > other.changed or self.deleted > other.deleted

    def __str__(self) -> str:
        """Describe what is lost, as the object of a sentence.

        The result is "" if no lost object was found, which does not prove that none is lost.
        """
        parts = []
        if self.created:
            parts.append(plural(self.created, "object that was created", "objects that were created"))
        if self.changed:
            parts.append(f"the changes to {plural(self.changed, 'object')}")
        if self.deleted:
            parts.append(f"the deletion of {plural(self.deleted, 'object')}")
        if len(parts) > 1:
            return f"{listed(parts[:-1])}, and {parts[-1]}"
        return parts[0] if parts else ""


COPY_OUTDATED = "copy-outdated"


@dataclass(frozen=True)
class Worsening:
    """One way in which more is at stake."""

    id: str
    text: str
    short_text: str = ""
    """A shorter text for a prompt, whose summary has the new figures."""


@dataclass(frozen=True)
class Stakes:
    """None and "" mean unknown, and so does a member that ``old_data`` lacks."""

    hosts: tuple[str, ...] = ()
    """The members whose data is replaced."""
    source: str = ""
    """The SHA-256 of the snapshot."""
    service: ServiceLevel | None = None
    old_data: Mapping[str, OldData] = field(default_factory=dict)
    loss: Loss | None = None
    uncompared: int | None = None
    """The objects in a running etcd that cannot be compared with the snapshot, such as another cluster's."""
    outdated_by: str = ""
    """The member that has taken writes since its data was copied to make the snapshot."""
    newer_copies: tuple[str, ...] = ()
    rollback: RollbackProspect | None = None
    revision: int | None = None
    """Of the etcd that was compared with the snapshot. If none was, the highest of those that answer."""
    checksums: tuple[str, ...] = ()
    """Of the objects' keys and revisions, for each etcd that has listed them all. etcd's own revision would not do:
    Leases raise it all the time, and another history can have the same one."""
    revivals: int = 0
    """How often somebody else has let clients use the data that is to be replaced, after the run had stopped it."""

    @property
    def is_final(self) -> bool:
        """True if it is known that no rollback can bring old data back."""
        return self.rollback in (RollbackProspect.DATA_DAMAGED, RollbackProspect.NO_DATA)

    def hosts_with_data(self, state: DataState) -> list[str]:
        """Return the members whose old data is known to be in this state."""
        return sorted(host for host, data in self.old_data.items() if data.state is state)

    @property
    def damaged_beside_readable(self) -> list[str]:
        """The members with damaged old data, if a late rollback can use the old data of another member instead."""
        if self.is_final or not self.hosts_with_data(DataState.READABLE):
            return []
        return self.hosts_with_data(DataState.DAMAGED)

    def find_appeared(self, accepted: Stakes) -> list[Worsening]:
        """Return the serving cluster and the data that were not there."""
        worsenings = []
        proven_service = None if self.service is ServiceLevel.NO_API else self.service
        if self.revivals > accepted.revivals:
            text = "Somebody else has started the cluster since this run stopped it, and the run replaces its data."
            if self.service is not ServiceLevel.API:
                text = (
                    "Somebody else has started the cluster since this run stopped it, or a member that was behind has "
                    "caught up. The cluster may also have recovered by itself for a while. The run replaces that data."
                )
            worsenings.append(Worsening("revived", text))
        elif proven_service and accepted.service and _rank(proven_service) > _rank(accepted.service):
            text = "The cluster serves again." if self.service is ServiceLevel.API else "etcd serves again."
            worsenings.append(Worsening("serves-again", text))
        if hosts := self._hosts_with_new_data(accepted):
            text = f"Data has appeared in etcd's directory on {listed(hosts)}, and the run replaces it."
            worsenings.append(Worsening("data-appeared", text))
        return worsenings

    def _hosts_with_new_data(self, accepted: Stakes) -> list[str]:
        hosts = []
        for host, accepted_data in accepted.old_data.items():
            if host in self.old_data and self.old_data[host].is_new_since(accepted_data):
                hosts.append(host)
        return hosts

    def find_lost_rollback(self, accepted: Stakes) -> list[Worsening]:
        """Return the rollback that has become impossible."""
        if self.is_final and accepted.rollback and not accepted.is_final:
            text = "No host has readable old data any more, so a rollback will be impossible."
            return [Worsening("rollback-lost", text)]
        return []

    def find_newer_data(self, accepted: Stakes) -> list[Worsening]:
        """Return the writes since the accepted revision, and the newer copies that were not known."""
        worsenings = []
        if self.has_writes_since(accepted):
            change = "You have not yet agreed to lose the data that etcd has now."
            if accepted.revision and not accepted.checksums:
                change = f"Objects may have changed since you accepted revision {accepted.revision}."
            elif accepted.revision:
                change = f"Objects were created, changed or deleted since you accepted revision {accepted.revision}."
            text = f"{change} Now you lose {self.loss}." if self.loss and self.loss.has_objects else change
            worsenings.append(Worsening("loss-grown", text, short_text=change))
            if self.outdated_by:
                text = f"The run's copy of the data is outdated, because etcd on {self.outdated_by} went on serving."
                worsenings.append(Worsening(COPY_OUTDATED, text))
        if copies := [copy for copy in self.newer_copies if copy not in accepted.newer_copies]:
            worsenings.append(Worsening("newer-copy", f"There is newer data in {listed(copies)}."))
        return worsenings

    def has_writes_since(self, accepted: Stakes) -> bool:
        """Return True if etcd answers, and may have objects that were not there when ``accepted`` was seen."""
        if self.revision and not accepted.revision:
            return True
        if self.revision and accepted.revision and not (self.checksums or accepted.checksums):
            return self.revision > accepted.revision  # no listing was whole, so Leases cannot be told from objects
        return not set(self.checksums) <= set(accepted.checksums)

    def merged_with(self, accepted: Stakes) -> Stakes:
        """Return what a person has accepted who has seen both. So a cluster that flaps causes only one question."""
        old_data = dict(accepted.old_data)
        for host, data in self.old_data.items():
            if host not in old_data or data.is_new_since(old_data[host]):
                old_data[host] = data
        services = [service for service in (self.service, accepted.service) if service]
        earlier_revision = None if self._hosts_with_new_data(accepted) else accepted.revision
        return Stakes(
            hosts=self.hosts or accepted.hosts,
            source=self.source or accepted.source,
            service=max(services, key=_rank, default=None),
            old_data=old_data,
            loss=self.loss or accepted.loss,
            uncompared=self.uncompared or accepted.uncompared,
            outdated_by=self.outdated_by or accepted.outdated_by,
            newer_copies=tuple(dict.fromkeys((*accepted.newer_copies, *self.newer_copies))),
            rollback=self.rollback or accepted.rollback,
            revision=self.revision or earlier_revision,
            checksums=tuple(dict.fromkeys((*accepted.checksums, *self.checksums))),
            revivals=max(self.revivals, accepted.revivals),
        )

    def to_stored(self) -> dict[str, Any]:
        """Return the form for the journal and for programs."""
        stored = dict(to_plain(self, forms=FORMS))
        if self.loss:
            stored["loss"] = self.loss.to_figures()
        return stored

    @classmethod
    def from_stored(cls, stored: object) -> Stakes | None:
        """Parse the form that :meth:`to_stored` writes; return None if it is invalid.

        It may be invalid because an adopted journal comes from a host.
        """
        try:
            stakes: Stakes = from_plain(cls, stored, [], forms=FORMS)
        except ParseError:
            return None
        if stakes.loss:  # as it is stored, ``changed`` includes the Nodes
            return replace(stakes, loss=Loss.from_figures(asdict(stakes.loss)))
        return stakes


FORMS: Forms = {
    Stakes: Form(
        "hosts source service old_data loss uncompared outdated_by newer_copies rollback",
        when_set="revision checksums revivals",
    ),
    OldData: Form("state directory", when_set="files written"),
    Loss: Form("created changed deleted", when_set=CHANGED_NODES),
}
