"""Which objects a revert updates, which it creates, and which it must leave alone."""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.comparison.changes import compare
from runbook.comparison.stamps import Stamp, is_written_by_cluster
from runbook.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of, matches
from runbook.etcd_files.objects import controlled
from runbook.etcd_files.objects.cleaning import field_at
from runbook.etcd_files.objects.decoding import Json
from runbook.etcd_files.objects.index import Index, label
from runbook.model.object_name import ObjectName
from runbook.undelete import content, roles, selection
from runbook.undelete.item import CRON_JOB, controller_of, kind_with_group

_KINDS_OF_THE_CLUSTER = (
    *("other", "ipaddresses", "volumeattachments", "csinodes", "csistoragecapacities", "resourceslices"),
    *("certificatesigningrequests", "peerserverleases"),
    *(f"{kind}.crd.projectcalico.org" for kind in ("ipamblocks", "ipamhandles", "blockaffinities")),
    *(f"cilium{kind}.cilium.io" for kind in ("endpoints", "endpointslices", "identities", "nodes")),
)
"""These record what the cluster is doing now, such as which pod has an address. An earlier version would be wrong."""


@dataclass(frozen=True)
class States:
    """The sets of data that a revert compares. Each index has all keys."""

    wanted: Index
    expected: Index
    """What the revert means to replace. An object with other content now is a conflict."""
    now: Index
    unwanted: Index | None = None
    """For the work that a restore has lost: the end of the mistake. What has not changed since does not come back."""
    has_job_ended: Callable[[bytes], bool] = lambda _: False
    """Returns True for a deleted Job that is known to have ended before its deletion."""

    is_after_restore: bool = False


class Versions(NamedTuple):
    """An object as it shall be and as it is, with the digests of its content after and before the update."""

    wanted: Json
    now: Json
    content: str
    replaced_content: str


@dataclass
class Reversal:
    """The selected objects by their keys."""

    updates: dict[bytes, Versions] = field(default_factory=dict)
    deleted: dict[bytes, Json] = field(default_factory=dict)
    conflicts: dict[bytes, Json] = field(default_factory=dict)
    """Each has the wanted version."""
    new: list[Json] = field(default_factory=list)
    already_back: list[bytes] = field(default_factory=list)
    left_out: dict[str, set[bytes]] = field(default_factory=lambda: defaultdict(set))
    """By the reason."""
    unwanted: set[bytes] = field(default_factory=set)
    """These do not come back, not even with their namespace or their owner."""
    retained: list[bytes] = field(default_factory=list)
    """The volumes that do not get the reclaim policy Delete back."""
    not_scaled_down: list[bytes] = field(default_factory=list)
    """The StatefulSets that keep their replicas, because Kubernetes would delete the claims of the surplus pods."""
    emptied: list[bytes] = field(default_factory=list)
    """The volumes that do not come back, because their data was deleted with them."""
    named: set[bytes] = field(default_factory=set)
    """The objects that were asked for by their own names."""

    @property
    def is_empty(self) -> bool:
        """True if no object is selected."""
        return not (self.updates or self.deleted or self.conflicts or self.already_back or self.not_scaled_down)


def is_kept_by_cluster(key: bytes) -> bool:
    """Return True for a key that no revert touches, such as a Node or a Lease."""
    return (
        key.startswith(CONSTANTLY_WRITTEN_KEYS) or is_written_by_cluster(key) or kind_of(key) in _KINDS_OF_THE_CLUSTER
    )


class ReversalFinder:
    """Compares the states. ``partial``: an object that cannot be read is left out, and not refused."""

    def __init__(self, states: States, read: selection.ReadObject, *, partial: bool) -> None:
        self._states = states
        self._read = read
        self._partial = partial
        self._reversal = Reversal()
        self._is_dying: dict[tuple[int, bytes], bool] = {}

    def find(self, names: Sequence[ObjectName]) -> Reversal:
        """Return what becomes of these objects. A namespace or a definition includes its content. Raises Refused."""
        states = self._states
        single_names = [name for name in names if name.is_single]
        self._reversal.named = {*states.wanted.find_keys(*single_names), *states.expected.find_keys(*single_names)}
        is_content = selection.content_filter(self._reversal.named)
        groups = [name for name in names if not name.is_single]

        def is_selected(key: bytes) -> bool:
            return key in self._reversal.named or is_content(key) or any(matches(name, key) for name in groups)

        changes = compare(
            replaced=_stamps_of(states.expected, is_selected), served=_stamps_of(states.wanted, is_selected)
        )
        for key in sorted(set(chain(changes.created, changes.changed, changes.deleted))):
            if is_kept_by_cluster(key):
                continue
            try:
                self._judge(key)
            except Refused as error:
                if not self._partial:
                    raise Refused(f"{label(key)}: {error.message}", reference="undelete-unreadable") from None
                self._reversal.left_out[roles.UNREADABLE].add(key)
        if states.is_after_restore:
            self._add_prerequisites()
        return self._reversal

    def _judge(self, key: bytes) -> None:
        states = self._states
        reversal = self._reversal
        wanted = self._read_lasting(states.wanted, key)
        expected = self._read_lasting(states.expected, key)
        if _have_same_content(wanted, expected):
            return
        if states.unwanted and _have_same_content(wanted, self._read_lasting(states.unwanted, key)):
            reversal.unwanted.add(key)
            return
        is_unchanged = states.now is states.expected or _stamp_of(states.now, key) == _stamp_of(states.expected, key)
        now = expected if is_unchanged else self._read_lasting(states.now, key)
        if not wanted:
            if now and roles.role_of(key, now, states.now) == roles.CREATED:
                reversal.new.append(now)
        elif reason := self._find_reason_to_leave_out(key, wanted, now):
            reversal.left_out[reason].add(key)
        elif not is_unchanged and _have_same_content(wanted, now):
            reversal.already_back.append(key)
        elif not (is_unchanged or _have_same_content(expected, now)):
            reversal.conflicts[key] = wanted
        elif now:
            self._add_update(key, wanted, now)
        else:
            self._add_deleted(key, wanted)

    def _add_update(self, key: bytes, wanted: Json, now: Json) -> None:
        if content.would_set_delete_policy(wanted, now):
            self._reversal.retained.append(key)
        if content.would_delete_claims(wanted, now):
            self._reversal.not_scaled_down.append(key)
        after = content.content_digest(content.build_request(wanted, now))
        before = content.content_digest(now)
        if after != before:
            self._reversal.updates[key] = Versions(wanted, now, after, before)

    def _add_deleted(self, key: bytes, wanted: Json) -> None:
        if kind_of(key) == "persistentvolumes" and field_at(wanted, content.POLICY) == content.DELETE:
            # A restore only forgets a volume. In a working cluster, the disk is deleted with it.
            if not (self._states.is_after_restore or key in self._reversal.named):
                self._reversal.emptied.append(key)
                return
            self._reversal.retained.append(key)
        self._reversal.deleted[key] = wanted

    def _find_reason_to_leave_out(self, key: bytes, wanted: Json, now: Json) -> str:
        """Return why a controller or the object's end decides what becomes of it; "" if the revert does."""
        states = self._states
        if not now and kind_of(key) == "jobs" and states.has_job_ended(key):
            self._reversal.unwanted.add(key)
            return controlled.FINISHED
        role = roles.role_of(key, wanted, states.wanted)
        if key in self._reversal.named and role != controlled.FINISHED:
            return ""
        if now and roles.role_of(key, now, states.now) == roles.CREATED and role == controlled.CONTROLLED:
            return ""  # somebody has edited a default ServiceAccount, for example
        controller = controller_of(wanted["metadata"].get("ownerReferences"))
        if not now and controller and kind_with_group(controller) == CRON_JOB:
            return role or controlled.CONTROLLED  # it comes back only together with its CronJob
        return controlled.CONTROLLED if role == roles.PART else role

    def _add_prerequisites(self) -> None:
        """Add the namespaces and the volumes that the restore has lost, and without which an object is useless."""
        reversal = self._reversal
        for key, body in list(reversal.deleted.items()):
            needed = [container for container in selection.container_keys(key) if container in reversal.unwanted]
            if kind_of(key) == "persistentvolumeclaims" and (volume := field_at(body, ("spec", "volumeName"))):
                needed.append(f"/registry/persistentvolumes/{volume}".encode())
            for other in needed:
                if other in reversal.deleted or other in self._states.now.live:
                    continue
                with contextlib.suppress(Refused):  # the checks name what is missing
                    if wanted := self._read_lasting(self._states.wanted, other):
                        reversal.unwanted.discard(other)
                        self._add_deleted(other, wanted)

    def _read_lasting(self, index: Index, key: bytes) -> Json:
        """Return an object; {} if it does not exist, or if it or its namespace is being deleted. Raises Refused."""
        if key not in index.live or any(
            self._is_being_deleted(index, other) for other in selection.container_keys(key)
        ):
            return {}
        decoded = self._read(index, key)
        if not (decoded.body.get("kind") and decoded.body.get("apiVersion") and decoded.body["metadata"].get("name")):
            raise Refused("the value has no valid apiVersion, kind and name", reference="object-undecodable")
        if decoded.unknown and key in self._states.now.live:
            raise Refused("it has fields that this version of runbook does not know", reference="object-undecodable")
        return {} if decoded.body["metadata"].get("deletionTimestamp") else decoded.body

    def _is_being_deleted(self, index: Index, key: bytes) -> bool:
        place = (id(index), key)
        if place not in self._is_dying:
            metadata = selection.read_or_empty(self._read, index, key)["metadata"]
            self._is_dying[place] = bool(metadata.get("deletionTimestamp"))
        return self._is_dying[place]


def _have_same_content(first: Json, second: Json) -> bool:
    if not (first and second):
        return not (first or second)
    return content.content_digest(first) == content.content_digest(second)


def _stamp_of(index: Index, key: bytes) -> Stamp | None:
    if not (place := index.live.locate(key)):
        return None
    revision, value = index.read_stored(key, place)
    return Stamp(revision, digest=hash(value))


def _stamps_of(index: Index, is_selected: Callable[[bytes], bool]) -> dict[bytes, Stamp]:
    stamps = {}
    for key, place in index.live.items():
        if not key.startswith(CONSTANTLY_WRITTEN_KEYS) and is_selected(key):
            revision, value = index.read_stored(key, place)
            stamps[key] = Stamp(revision, digest=hash(value))
    return stamps
