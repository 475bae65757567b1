"""Choose from saved deletions what a run creates, and turn that into a parcel."""

import copy
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

from runbook.base.errors import Refused
from runbook.base.text import list_briefly
from runbook.revert.deletions import selection
from runbook.revert.deletions.deletion import Deletion, DeletionMetadata
from runbook.revert.merge import marks
from runbook.revert.merge.single_write import MAX_BATCHES, find_creator
from runbook.revert.parcel import helm, roles, rollouts
from runbook.revert.parcel.item import (
    CLAIM,
    CLUSTER_IPS,
    DEFINITION,
    POD,
    SERVICE,
    SERVICE_ACCOUNT,
    STATEFUL_SET,
    VOLUME,
    ObjectId,
    ParcelItem,
    ReadObject,
    addresses_of,
    annotations_digest,
    clean,
    controller_of,
    count_available,
    count_outdated,
    digests,
    id_of,
    last_applied,
)
from runbook.revert.parcel.parcel import ObjectForm, Packer, ParcelNote
from runbook.revert.parcel.roles import UNREADABLE
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of, namespace_of, parts_of
from runbook.snapshots.etcd_files.objects import cleaning, controlled
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.etcd_files.objects.index import Index, label
from runbook.snapshots.etcd_files.objects.order import Wave, wave_of

_LABELS = ("metadata", "labels")
_MADE_ANEW = (controlled.CONTROLLED, roles.OPERATED, roles.EPHEMERAL)
_BRIEF = (controlled.TRANSIENT, "copied-annotation")
_NOTES = {
    **{reason: (f"left out ({why})", "") for reason, why in controlled.REASONS.items()},
    roles.OPERATED: (
        "left out, because an operator created them, and may run their work again",
        "let the operators run afterwards",
    ),
    roles.EPHEMERAL: ("left out (their pods get new, empty volumes)", ""),
    "copied-annotation": (
        "these lose their last-applied-configuration annotation, which was copied from another object",
        "",
    ),
    "spared": (
        "these still exist although their owner was deleted, and the run does not link them to that owner again",
        "set their ownerReferences, unless a controller adopts them",
    ),
    UNREADABLE: ("left out, because they cannot be read", "create them by hand; an operator may make new ones"),
    "unsearched": (
        "these cannot be read, so they are left out even if they were deleted together with their owner",
        "check that they exist",
    ),
    "unknown-fields": (
        "these lose fields that this version of runbook does not know",
        "use a later version of runbook, or check these objects afterwards",
    ),
    "half-gone": (
        "these were already being deleted at the time of the source, so some of their objects may be missing",
        "use an earlier source if you have one",
    ),
    "earlier": ("these were deleted earlier, and do not come back", "if that was part of the accident, name them too"),
}


class ParcelBuilder:
    """Collects the objects of all entries. ``partial``: one that cannot be read is left out, and not refused.

    ``change_volume`` may edit each PersistentVolume before it is packed.
    """

    def __init__(
        self,
        read: ReadObject,
        keys: Sequence[EncryptionKey] = (),
        *,
        partial: bool,
        change_volume: Callable[[Json], None] = lambda _: None,
    ) -> None:
        self._change_volume = change_volume
        self.packer = Packer()
        self._read = read
        self._encryption_keys = keys
        self._partial = partial
        self._packed: dict[bytes, ParcelItem] = {}
        self._noted: dict[str, set[str]] = defaultdict(set)
        self._limited: dict[bytes, Index] = {}
        self._batches: set[tuple[int, str]] = set()

    def foresee(self, entries: Iterable[tuple[Deletion, Collection[bytes]]]) -> None:
        """Take note of all that will be added: one entry's LimitRange may refuse the claims and pods of another."""
        all_entries = list(entries)
        if len(all_entries) > 1 and any(
            kind_of(key) == "limitranges" for candidate, _ in all_entries for key in candidate.objects
        ):
            for deletion, roots in all_entries:
                index = deletion.index(self._encryption_keys)
                keys = (key for key in self._choose_keys(deletion, index, roots) if kind_of(key) in rollouts.LIMITED)
                self._limited |= dict.fromkeys(keys, index)

    def add(self, deletion: Deletion, roots: Collection[bytes], *, named: bool) -> list[ParcelItem]:
        """Add these keys and what belongs to them, and return those items. Raises Refused.

        ``named``: each was asked for by its name.
        """
        index = deletion.index(self._encryption_keys)
        chosen = self._choose_keys(deletion, index, roots)
        rollout_sources = self._limited | {key: index for key in chosen if kind_of(key) in rollouts.KINDS}
        pods = rollouts.Rollouts(
            (key, selection.read_or_empty(self._read, source, key)) for key, source in rollout_sources.items()
        )
        bodies = ((key, selection.read_or_empty(self._read, index, key)) for key in roots if named)
        half_gone = {label(key) for key, body in bodies if body["metadata"].get("deletionTimestamp")}
        self._noted["half-gone"] |= half_gone
        wanted = [roles.CREATED, roles.PART]
        if half_gone:
            wanted.append(controlled.TERMINATING)
        items = []
        for key in chosen:
            is_named = named and key in roots
            earlier = self._packed.get(key)
            if earlier and not (is_named and earlier.left_out):
                if is_named:
                    earlier.part = False
                if earlier.uid == deletion.objects[key].uid:
                    items.append(earlier)
            elif key.startswith(CONSTANTLY_WRITTEN_KEYS) and not is_named:
                self._noted[controlled.TRANSIENT].add(label(key))
            elif item := self._add_object(deletion.metadata, index, key, pods, wanted, is_named=is_named):
                items.append(item)
        for key in sorted(pods.built.keys() - self._packed.keys()):
            self._pack(deletion.metadata, key, pods.built[key], pods, part=True)
        return items

    def add_new(self, key: bytes, body: Json) -> ParcelItem:
        """Add an object that no source has."""
        return self._pack(DeletionMetadata([]), key, body, rollouts.Rollouts(()), part=False)

    def note_left_out(self, reason: str, keys: Iterable[bytes]) -> None:
        """Name further objects in the note for this reason."""
        self._noted[reason].update(map(label, keys))

    def list_created_keys(self) -> list[bytes]:
        """Return the keys of the objects that the run creates if they are missing, without the parts of workloads."""
        return [key for key, item in self._packed.items() if not (item.left_out or item.part)]

    def build(self) -> bytes:
        """Return the parcel."""
        created = {label(key) for key, item in self._packed.items() if not item.left_out}
        for reason, (saw, do) in _NOTES.items():
            is_of_created = reason in ("unknown-fields", "half-gone", "spared", "copied-annotation")
            noted = self._noted[reason] if is_of_created else self._noted[reason] - created
            if names := controlled.rare_first(noted):
                limit = 2 if reason in _BRIEF else 20
                self.packer.add_note(ParcelNote(reason, f"{saw}: {list_briefly(names, limit)}", do, names))
        return self.packer.finish()

    def _choose_keys(self, deletion: Deletion, index: Index, roots: Collection[bytes]) -> list[bytes]:
        if set(deletion.roots) <= set(roots):
            keys = {*roots, *(key for key, saved in deletion.objects.items() if saved.is_taken)}
            for reason, names in deletion.metadata.beside.items():
                self._noted[reason].update(names)
        else:
            selected = selection.Selection(index, roots, self._read)
            keys = selected.keys
            self._noted["unsearched"].update(map(label, selected.unsearched))
        return sorted(keys, key=lambda key: (wave_of(kind_of(key)).place, key))

    def _add_object(
        self,
        metadata: DeletionMetadata,
        index: Index,
        key: bytes,
        pods: rollouts.Rollouts,
        wanted: Collection[str],
        *,
        is_named: bool,
    ) -> ParcelItem | None:
        """Pack an object that has a ``wanted`` role. Return None if it is not even expected to exist in the end."""
        body = self._read_body(index, key)
        if not body:
            return self._expect(key, ParcelItem(ObjectId(*parts_of(key)), "v1", Wave.DATA), UNREADABLE)
        role = self._role_of(index, key, body, pods, is_named=is_named)
        if role in wanted:
            return self._pack(metadata, key, body, pods, part=role == roles.PART)
        self._noted[role].add(label(key))
        if role in _MADE_ANEW and not body["metadata"].get("deletionTimestamp"):
            return self._expect(key, _new_item(key, body), role)
        return None

    def _role_of(self, index: Index, key: bytes, body: Json, pods: rollouts.Rollouts, *, is_named: bool) -> str:
        if not is_named:
            return roles.PART if key in pods.held else roles.role_of(key, body, index)
        return controlled.FINISHED if controlled.is_finished(key, body) else roles.CREATED

    def _expect(self, key: bytes, item: ParcelItem, why: str) -> ParcelItem:
        item.left_out = why
        self.packer.add(item, {}, None, {})
        self._packed[key] = item
        return item

    def _read_body(self, index: Index, key: bytes) -> Json | None:
        try:
            decoded = self._read(index, key)
            names = (decoded.body.get("apiVersion"), decoded.body.get("kind"), decoded.body["metadata"].get("name"))
            if not all(name and isinstance(name, str) and name.isprintable() for name in names):
                raise Refused("the value has no valid apiVersion, kind and name", reference="object-undecodable")
        except Refused as error:
            if not self._partial:
                remark = f"; the API server cannot show revision {index.revision} of it"
                raise selection.refuse_unreadable(key, error, remark) from None
            self._noted[UNREADABLE].add(label(key))
            return None
        if decoded.unknown:
            self._noted["unknown-fields"].add(label(key))
        return decoded.body

    def _pack(
        self, metadata: DeletionMetadata, key: bytes, body: Json, pods: rollouts.Rollouts, *, part: bool
    ) -> ParcelItem:
        item = _new_item(key, body)
        kind = kind_of(key)
        item.part = part
        if note := helm.rollback_note(body):
            self.packer.add_note(note)
        _note_rollout(item, body, pods)
        if key in pods.limit_conflicts and item.id.kind == CLAIM:
            item.over_limit = True
        elif key in pods.limit_conflicts:
            item.wave = Wave.CLAIM_LIMITS
        if (entries := marks.managers_of(body)) and not part:
            item.managers = self.packer.add_managers(entries)
        inherits_labels = kind == "jobs" and field_at(body, _LABELS) == field_at(body, ("spec", "template", *_LABELS))
        clean(kind, body)
        _note_fields_of_kind(item, body, metadata)
        if item.id.kind == VOLUME:
            self._change_volume(body)
        item.digests = digests(body)
        item.annotations = annotations_digest(body)
        applied = last_applied(body)
        if cleaning.strip(body, [cleaning.LAST_APPLIED]) and not applied:  # kubectl can only set an object's own
            self._noted["copied-annotation"].add(label(key))
        if inherits_labels:  # only a Job without labels gets those of its pods, with its new UID
            cleaning.strip(body, [_LABELS])
        versions = metadata.status_apart.get(kind, {})
        has_status_subresource = versions.get(item.api_version.rpartition("/")[2], any(versions.values()))
        status = body.get("status") if has_status_subresource else None
        if item.managers and not (item.owners or item.additions or applied or status):  # each needs a further write
            item.creator = self._choose_creator(item, find_creator(body, entries))
        self.packer.add(item, dict(_forms(item, body)), status, applied)
        self._packed[key] = item
        return item

    def _choose_creator(self, item: ParcelItem, creator: str) -> str:
        """Return the creator, unless that would start one kubectl too many."""
        batch = (item.wave, creator)
        if creator and len(self._batches) < MAX_BATCHES:
            self._batches.add(batch)
        return creator if batch in self._batches else ""


def _new_item(key: bytes, body: Json) -> ParcelItem:
    meta = body["metadata"]
    if namespace := namespace_of(key):  # kubectl would choose `default` for an object that names none
        meta["namespace"] = namespace.decode()
    owners = meta.get("ownerReferences") or []
    created = meta.get("creationTimestamp") or ""
    return ParcelItem(
        id_of(body), body["apiVersion"], wave_of(kind_of(key)), meta.get("uid", ""), owners, created=created
    )


def _note_fields_of_kind(item: ParcelItem, body: Json, metadata: DeletionMetadata) -> None:
    """Set the fields of an item that only one kind has."""
    if item.id.kind == CLAIM and (volume := field_at(body, ("spec", "volumeName"))):
        item.volume = volume
        item.reclaim_policy = metadata.policies.get(volume, "")
    elif item.id.kind == VOLUME:
        item.reclaim_policy = field_at(body, ("spec", "persistentVolumeReclaimPolicy")) or ""
        if claim := field_at(body, ("spec", "claimRef")):
            item.claim = [claim.get("namespace", ""), claim.get("name", "")]
    elif item.id.kind == SERVICE:
        item.addresses = addresses_of(body)
        item.balanced = field_at(body, ("spec", "type")) == "LoadBalancer"
    elif item.id.kind == DEFINITION:
        item.defines = f"{body['spec']['names']['kind']}.{body['spec']['group']}"
    elif (item.id.kind, item.id.name) == (SERVICE_ACCOUNT, "default"):
        item.additions = copy.deepcopy(body)


def _note_rollout(item: ParcelItem, body: Json, pods: rollouts.Rollouts) -> None:
    """Note what has served, and give the item the wave in which it serves again."""
    kind = item.id.kind
    if kind == POD and item.part:
        item.wave = Wave.ADOPTED
        if count_available(POD, body) and (owner := controller_of(item.owners)["uid"]) in pods.min_ready:
            item.ready_for = pods.min_ready[owner] + 1
        return
    item.available = count_available(kind, body)
    item.outdated = count_outdated(kind, body)
    if kind == STATEFUL_SET:
        item.current_revision = rollouts.held_revision(body)
    elif item.uid in pods.min_ready:
        item.wave = Wave.DAEMONS
    elif item.wave == Wave.LIMITS and pods.is_later_than_a_pod(body):
        item.wave = Wave.LATER_LIMITS


def _forms(item: ParcelItem, body: Json) -> Iterator[tuple[ObjectForm, Json]]:
    yield ObjectForm.EXACT, body
    if item.volume:
        selected_node = (*cleaning.ANNOTATIONS, "volume.kubernetes.io/selected-node")
        yield ObjectForm.NEW_VOLUME, _without(body, ("spec", "volumeName"), selected_node)
    if item.addresses:
        any_ports = _without(body, ("spec", "healthCheckNodePort"))
        for port in any_ports["spec"].get("ports", ()):
            port.pop("nodePort", None)
        yield ObjectForm.NEW_IP, _without(body, *CLUSTER_IPS)
        yield ObjectForm.NEW_PORTS, any_ports
        yield ObjectForm.NEW_BOTH, _without(any_ports, *CLUSTER_IPS)


def _without(body: Json, *paths: cleaning.FieldPath) -> Json:
    other = copy.deepcopy(body)
    cleaning.strip(other, paths)
    return other
