"""Which objects a revert updates, which it creates, and which it must leave alone."""

import contextlib
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.plan import note_ids
from runbook.plan.object_name import ObjectName
from runbook.plan.repairs import ALL_OBJECTS
from runbook.revert.apply.new_objects import Stay
from runbook.revert.deletions import selection
from runbook.revert.merge import authorship, content, erasure
from runbook.revert.merge.content import Circumstances, KeptField
from runbook.revert.merge.merging import ValuePath
from runbook.revert.mistakes.lost_work import Lineage
from runbook.revert.parcel import roles
from runbook.revert.parcel.item import CRON_JOB, ObjectId, ReadObject, controller_of, kind_with_group
from runbook.snapshots.comparison.changes import compare
from runbook.snapshots.comparison.stamps import Stamp, is_written_by_cluster
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of, matches, parts_of
from runbook.snapshots.etcd_files.objects import controlled
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index
from runbook.snapshots.etcd_files.objects.order import Wave, wave_of

_KINDS_OF_THE_CLUSTER = (
    *("other", "ipaddresses", "volumeattachments", "csinodes", "csistoragecapacities", "resourceslices"),
    *("certificatesigningrequests", "peerserverleases"),
)
"""These record what the cluster is doing now, such as which pod has an address. An earlier version would be wrong."""
_AUTOSCALERS = (b"/registry/horizontalpodautoscalers/", b"/registry/keda.sh/scaledobjects/")


@dataclass(frozen=True)
class States:
    """The sets of data that a revert compares. ``wanted`` and ``expected`` may have each key at its own revision."""

    wanted: Index
    expected: Index
    """The end of the mistake, or what a restore has served. The change from ``wanted`` to this is taken back."""
    now: Index
    unwanted: Index | None = None
    """For the work that a restore has lost: the end of the mistake. What has not changed since does not come back."""
    has_job_ended: Callable[[bytes], bool] = lambda _: False
    """Returns True for a deleted Job that is known to have ended before its deletion."""
    was_created_again: Callable[[bytes], bool] = lambda _: False
    """Returns True if somebody has created this object since ``expected``."""
    lineage: Lineage | None = None
    """It is set for the work that a restore has lost."""
    within: Collection[bytes] | None = None
    """The only keys that can be selected, if the indexes lack the others."""
    is_change: bool = False
    """The user has chosen these very writes, and not a window of time."""
    replacements: Collection[bytes] = ()
    """The objects that a change has created after somebody else had deleted one of the same name."""
    edited_between: Collection[bytes] = ()
    """The objects that a change has created, and that somebody else has edited before the change's last write."""

    @property
    def is_after_restore(self) -> bool:
        """True if the revert brings back the work that a restore has lost."""
        return self.lineage is not None

    @property
    def has_end(self) -> bool:
        """True if the end of the mistake is known."""
        return bool(self.unwanted) if self.is_after_restore else self.expected is not self.now


class Versions(NamedTuple):
    """An object as it was and as it is, and the request that gives the fields in ``changed`` their earlier values."""

    wanted: Json
    now: Json
    request: Json
    changed: Sequence[ValuePath]


class _Compared(NamedTuple):
    """An object in each of the states; {} where it does not exist."""

    wanted: Json
    earlier: Json
    """It is from the end of the mistake, and differs from ``expected`` only for the work that a restore has lost."""
    expected: Json
    now: Json


class Conflict(NamedTuple):
    """An object that is left alone. ``request`` is what it would be if the revert overwrote the later change."""

    request: Json
    changed: Sequence[ValuePath] = ()
    fields: Sequence[ValuePath] = ()
    """The fields that have a third value. There are none if the whole object was deleted or created since."""


@dataclass
class Reversal:
    """The selected objects by their keys."""

    updates: dict[bytes, Versions] = field(default_factory=dict)
    deleted: dict[bytes, Json] = field(default_factory=dict)
    conflicts: dict[bytes, Conflict] = field(default_factory=dict)
    kept: dict[bytes, list[KeptField]] = field(default_factory=dict)
    """The fields that keep their present values. Such an object need not have an update."""
    new: dict[bytes, Json] = field(default_factory=dict)
    removed: dict[bytes, Json] = field(default_factory=dict)
    """Those of the new objects that the revert deletes."""
    staying: Mapping[ObjectId, Stay] = field(default_factory=dict)
    """Why the other new objects stay, if the revert was asked to delete them."""
    already_back: list[bytes] = field(default_factory=list)
    left_out: dict[str, set[bytes]] = field(default_factory=lambda: defaultdict(set))
    """By the reason."""
    unattributed: list[bytes] = field(default_factory=list)
    """The custom resources that no known deployment tool has written."""
    older: list[bytes] = field(default_factory=list)
    """The objects of which the restore has served a later state than the replaced data has."""
    unwanted: set[bytes] = field(default_factory=set)
    """These do not come back, not even with their namespace or their owner."""
    emptied: list[bytes] = field(default_factory=list)
    """The volumes that do not come back, because their data was deleted with them."""
    named: set[bytes] = field(default_factory=set)
    """The objects that were asked for by their own names."""
    judged: set[bytes] = field(default_factory=set)
    """All of the above that a later command may select, so without what is left to a controller."""

    @property
    def is_empty(self) -> bool:
        """True if no object is selected."""
        return not (self.updates or self.deleted or self.conflicts or self.already_back or self.kept or self.removed)


def is_kept_by_cluster(key: bytes) -> bool:
    """Return True for a key that no revert touches, such as a Node or a Lease."""
    return (
        key.startswith(CONSTANTLY_WRITTEN_KEYS) or is_written_by_cluster(key) or kind_of(key) in _KINDS_OF_THE_CLUSTER
    )


class ReversalFinder:
    """Compares the states. ``partial``: an object that cannot be read is left out, and not refused."""

    def __init__(self, states: States, read: ReadObject, *, partial: bool) -> None:
        self._states = states
        self._read = read
        self._partial = partial
        self._reversal = Reversal()
        self._is_dying: dict[tuple[int, bytes], bool] = {}
        self._named_groups: list[ObjectName] = []

    def find(self, names: Sequence[ObjectName]) -> Reversal:
        """Return what becomes of these objects. A namespace or a definition includes its content. Raises Refused."""
        states = self._states
        single_names = [name for name in names if name.is_single]
        self._reversal.named = {*states.wanted.find_keys(*single_names), *states.expected.find_keys(*single_names)}
        is_content = selection.content_filter([*self._reversal.named, *selection.list_namespace_keys(names)])
        groups = [name for name in names if not name.is_single]
        self._named_groups = [name for name in groups if name.key != ALL_OBJECTS]

        def is_selected(key: bytes) -> bool:
            if states.within is not None and key not in states.within:
                return False
            return key in self._reversal.named or is_content(key) or any(matches(name, key) for name in groups)

        expected, wanted = (_stamps_of(index, is_selected) for index in (states.expected, states.wanted))
        changes = compare(replaced=expected, served=wanted)
        for key in sorted(set(chain(changes.created, changes.changed, changes.deleted))):
            if is_kept_by_cluster(key):
                continue
            revisions = (stamps[key].changed if key in stamps else 0 for stamps in (wanted, expected))
            if states.lineage and not states.lineage.is_lost(*revisions):
                self._reversal.older.append(key)
                self._reversal.unwanted.add(key)
                continue
            try:
                self._judge(key)
            except Refused as error:
                if not self._partial:
                    raise selection.refuse_unreadable(key, error) from None
                self._reversal.left_out[roles.UNREADABLE].add(key)
        if states.is_after_restore:
            self._add_prerequisites()
        return self._reversal

    def _judge(self, key: bytes) -> None:
        states = self._states
        reversal = self._reversal
        wanted = self._read_lasting(states.wanted, key)
        expected = self._read_lasting(states.expected, key)
        if _have_same_content(wanted, expected) and _owners_of(wanted) == _owners_of(expected):
            return
        earlier = expected
        if states.unwanted:
            earlier = self._read_lasting(states.unwanted, key)
            if _have_same_content(wanted, earlier):
                reversal.unwanted.add(key)
                return
        now = self._read_present(key, expected)
        if not wanted:
            self._note_if_new(key, now)
        elif reason := self._find_reason_to_leave_out(key, wanted, now):
            reversal.left_out[reason].add(key)
        else:
            self._select(key, _Compared(wanted, earlier, expected, now))

    def _read_present(self, key: bytes, expected: Json) -> Json:
        """Return an object as it is now. It is not decoded again if nobody has written it since ``expected``."""
        states = self._states
        if states.is_change:  # its expected object may be made of several versions
            return self._read_lasting(states.now, key)
        is_unchanged = states.now is states.expected or _stamp_of(states.now, key) == _stamp_of(states.expected, key)
        return expected if is_unchanged else self._read_lasting(states.now, key)

    def _note_if_new(self, key: bytes, now: Json) -> None:
        """Note an object that the earlier state lacks, if it still exists and somebody has deployed it."""
        if not now:
            return
        is_chosen = self._states.is_change and not controller_of(now["metadata"].get("ownerReferences"))
        role = roles.role_of(key, now, self._states.now)
        if role != roles.CREATED and not (role == controlled.FINISHED and is_chosen):
            return
        if self._may_be_deployed(key, now):
            self._reversal.new[key] = now
            self._reversal.judged.add(key)
        elif is_chosen:
            self._reversal.unattributed.append(key)
            self._reversal.judged.add(key)

    def _select(self, key: bytes, compared: _Compared) -> None:
        """Decide about an object that the earlier state has, and that is not left to a controller."""
        wanted, earlier, expected, now = compared
        self._reversal.judged.add(key)
        is_deployed, records = self._find_authorship(key, compared)
        if not is_deployed:
            self._reversal.unattributed.append(key)
        elif expected and now:
            if self._states.unwanted and earlier:
                wanted = _only_later_work(wanted, earlier, expected)
            self._merge(key, wanted, expected, now, records)
        elif now and _have_same_content(wanted, now):
            self._reversal.already_back.append(key)
        elif self._was_created_or_deleted_since(key, compared):
            self._reversal.conflicts[key] = Conflict(wanted)
        else:
            self._add_deleted(key, wanted)

    def _find_authorship(self, key: bytes, compared: _Compared) -> tuple[bool, Sequence[ValuePath]]:
        """Return whether a person or a tool has made the change, and which fields are a controller's records."""
        wanted, earlier, expected, _ = compared
        if not (expected and self._needs_evidence(key)):
            return self._may_be_deployed(key, wanted) or self._was_deleted_with_container(key), ()
        if self._states.is_after_restore:
            return authorship.find_authorship(earlier or expected, wanted)
        return authorship.find_authorship(wanted, expected)

    def _was_created_or_deleted_since(self, key: bytes, compared: _Compared) -> bool:
        return bool(compared.now) != bool(compared.expected) or self._states.was_created_again(key)

    def _merge(self, key: bytes, wanted: Json, expected: Json, now: Json, records: Sequence[ValuePath]) -> None:
        states = self._states
        reversal = self._reversal
        is_autoscaled = (now["kind"], *parts_of(key)[1:]) in self._autoscaled
        reverted = content.revert_fields(wanted, expected, now, Circumstances(states.has_end, is_autoscaled, records))
        conflicts = reverted.conflicts
        if states.lineage and states.lineage.is_unknown(states.expected.read_stored(key)[0]):
            conflicts = reverted.changed  # any of these may be older than what the restore has served
        if conflicts:
            reversal.conflicts[key] = Conflict(reverted.request, reverted.changed, conflicts)
            return
        if reverted.kept:
            reversal.kept[key] = reverted.kept
        if reverted.changed:
            reversal.updates[key] = Versions(wanted, now, reverted.request, reverted.changed)
        elif not (reverted.kept or _have_same_content(expected, now)):
            reversal.already_back.append(key)

    def _add_deleted(self, key: bytes, wanted: Json) -> None:
        policy = field_at(wanted, erasure.POLICY)
        if kind_of(key) == "persistentvolumes" and policy == erasure.DELETE:
            # A restore only forgets a volume. In a working cluster, the disk is deleted with it.
            if not (self._states.is_after_restore or key in self._reversal.named):
                self._reversal.emptied.append(key)
                return
            self._reversal.kept[key] = [KeptField(erasure.POLICY, note_ids.POLICY_KEPT, erasure.RETAIN, policy)]
        self._reversal.deleted[key] = wanted

    def _needs_evidence(self, key: bytes) -> bool:
        """Return True for a custom resource, unless the user has named it or its kind."""
        kind = kind_of(key)
        named = self._reversal.named
        if wave_of(kind) is not Wave.CUSTOM or key in named or selection.definition_key(kind) in named:
            return False
        return not any(matches(name, key) for name in self._named_groups)

    def _may_be_deployed(self, key: bytes, body: Json) -> bool:
        return not self._needs_evidence(key) or authorship.was_deployed(body)

    def _was_deleted_with_container(self, key: bytes) -> bool:
        """Return True if the mistake has also deleted the object's namespace or its definition."""
        expected = self._states.expected
        return any(
            container in self._states.wanted.live
            and (container not in expected.live or self._is_being_deleted(expected, container))
            for container in selection.container_keys(key)
        )

    @cached_property
    def _autoscaled(self) -> set[tuple[str, str, str]]:
        """The kind, the namespace and the name of each autoscaler's target."""
        now = self._states.now
        targets = set()
        for key in now.live:
            if key.startswith(_AUTOSCALERS):
                target = field_at(selection.read_or_empty(self._read, now, key), ("spec", "scaleTargetRef")) or {}
                targets.add((target.get("kind", "Deployment"), parts_of(key)[1], target.get("name", "")))
        return targets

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


def _only_later_work(replaced: Json, end_of_mistake: Json, restored: Json) -> Json:
    """Return the restored object with the changes that were made after the mistake, and with their managers."""
    wanted = content.overlay_change(end_of_mistake, replaced, restored)
    wanted["metadata"]["managedFields"] = replaced["metadata"].get("managedFields")
    return wanted


def _owners_of(body: Json) -> set[tuple[str, str]]:
    return {(owner["kind"], owner["name"]) for owner in field_at(body, ("metadata", "ownerReferences")) or ()}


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
