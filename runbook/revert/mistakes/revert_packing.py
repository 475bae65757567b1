"""Turn what a revert has selected into a parcel, with the notes that the responder must read."""

import copy
from collections.abc import Iterator, Sequence

from runbook.base.text import list_briefly, listed
from runbook.hosts.programs import add_ons
from runbook.plan import note_ids
from runbook.revert.apply import workloads
from runbook.revert.apply.cluster_objects import Resource
from runbook.revert.apply.new_objects import has_finished
from runbook.revert.deletions.deletion import capture
from runbook.revert.deletions.packing import ParcelBuilder
from runbook.revert.deletions.selection import read_or_empty
from runbook.revert.merge import content, erasure, marks
from runbook.revert.merge.kept_fields import describe_kept_fields
from runbook.revert.merge.merging import format_path
from runbook.revert.merge.single_write import MAX_BATCHES, RAW, SingleWrite, find_single_write
from runbook.revert.mistakes.created_objects import describe_new_objects
from runbook.revert.mistakes.helm_revert import revert_releases
from runbook.revert.mistakes.mistaken_revisions import MistakenRevisions
from runbook.revert.mistakes.restarts import plan_restarts
from runbook.revert.mistakes.reversal import Conflict, Reversal, States, Versions, is_kept_by_cluster
from runbook.revert.parcel.helm import release_of_record
from runbook.revert.parcel.item import CLAIM, CONFLICT, REMOVE, UPDATE, ParcelItem, ReadObject, digests, id_of
from runbook.revert.parcel.parcel import SELECTED_AT, Packer, ParcelNote
from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.hazards import CRON_JOBS
from runbook.snapshots.comparison.summary import summarize
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.etcd_files.objects.index import label
from runbook.snapshots.etcd_files.objects.order import wave_of


def build_parcel(
    reversal: Reversal, states: States, read: ReadObject, keys: Sequence[EncryptionKey], *, partial: bool
) -> bytes:
    """Return the parcel. The deleted objects are packed as for an undelete. Raises Refused."""
    builder = ParcelBuilder(read, keys, partial=partial, change_volume=erasure.retain_volume)
    helm_work = revert_releases(reversal, states, read)
    created = _pack_deleted(builder, reversal, states, read)
    successors: dict[bytes, str] = {}
    tasks: dict[bytes, Sequence[str]] = {}
    for record, superseded_keys, task in helm_work.revisions:
        item = builder.add_new(record.key, record.body)
        item.is_helm_revision = True
        created.append(record.key)
        successors |= dict.fromkeys(superseded_keys, item.script_name)
        tasks |= dict.fromkeys(superseded_keys, task)
    for reason, left_out in reversal.left_out.items():
        builder.note_left_out(reason, left_out)
    mistaken_revisions = MistakenRevisions(states, read)
    restarts = plan_restarts(reversal, states, read)
    successors |= restarts.waits
    all_updates = reversal.updates | restarts.updates
    batches: set[object] = set()
    for key in sorted(all_updates, key=lambda key: wave_of(kind_of(key)).place):
        single_write = None if key in successors else _choose_single_write(key, all_updates[key], batches)
        item = _pack_update(builder.packer, key, all_updates[key], successors.get(key, ""), single_write)
        item.is_restarted = key in restarts.updates
        item.task_without_revision = list(tasks.get(key, ()))
        if item.may_have_stuck_pods:
            item.mistaken_revisions = mistaken_revisions.find(key)
    for key, conflict in reversal.conflicts.items():
        item = _pack_conflict(builder.packer, key, conflict)
        if item.id.kind == CLAIM:
            _note_lost_volume(item, conflict.request, read_or_empty(read, states.now, key), states)
    for key, body in reversal.removed.items():
        _pack_removal(builder, key, body)
    summary = _summarize(list(reversal.updates), created, list(reversal.removed))
    builder.packer.add_summary({**summary, SELECTED_AT: states.now.revision})
    for note in (*helm_work.notes, *restarts.notes, *_find_notes(reversal, states, read)):
        builder.packer.add_note(note)
    return builder.build()


def _pack_deleted(builder: ParcelBuilder, reversal: Reversal, states: States, read: ReadObject) -> list[bytes]:
    """Add the deleted objects with all that belongs to them, and return the keys of those that the run creates."""
    if not reversal.deleted:
        return []
    deletion = capture(states.wanted, reversal.deleted, read)
    deletion.metadata.beside.pop("earlier", None)
    decided = {*reversal.updates, *reversal.conflicts, *reversal.unwanted}
    for key in [key for key in deletion.objects if key in decided or is_kept_by_cluster(key)]:
        del deletion.objects[key]
    if named := reversal.named.intersection(reversal.deleted):
        builder.add(deletion, named, named=True)
    builder.add(deletion, reversal.deleted, named=False)
    return [key for key in builder.list_created_keys() if key in reversal.deleted or key not in states.now.live]


def _choose_single_write(key: bytes, versions: Versions, batches: set[object]) -> SingleWrite | None:
    """Return an object's single write, unless that would start one kubectl too many. This adds to ``batches``."""
    write = find_single_write(versions.wanted, versions.request, versions.now)
    if not write:
        return None
    batch = key if write.verb == RAW else (wave_of(kind_of(key)), write.verb, write.manager)
    if len(batches) < MAX_BATCHES:
        batches.add(batch)
    return write if batch in batches else None


def _pack_update(
    packer: Packer, key: bytes, versions: Versions, successor: str, single_write: SingleWrite | None
) -> ParcelItem:
    wanted = versions.wanted
    now = versions.now
    request = versions.request
    item = ParcelItem(id_of(wanted), request["apiVersion"], wave_of(kind_of(key)), now["metadata"].get("uid", ""))
    item.change = UPDATE
    item.paths = list(versions.changed)
    if versions.changed:  # a restart alone has no content to verify
        item.content = content.content_digest(request, versions.changed)
        item.replaced_content = content.content_digest(now, versions.changed)
    workloads.note_update(item, before=wanted, request=request, now=now)
    item.digests = digests({"metadata": wanted["metadata"], "apiVersion": wanted["apiVersion"], "kind": wanted["kind"]})
    item.owners = wanted["metadata"].get("ownerReferences") or []
    if marks.is_pending(request):
        item.managers = packer.add_managers(marks.managers_of(wanted))
        item.replaced_managers = packer.add_managers(marks.managers_of(now))
    packer.add_update(item, (request, _path_of(key, request)), (now, _path_of(key, now)), successor, single_write)
    return item


def _pack_removal(builder: ParcelBuilder, key: bytes, body: Json) -> None:
    """Add a new object that the run deletes, with all that a rollback needs to create it again."""
    item = builder.add_new(key, copy.deepcopy(body))
    item.change = REMOVE
    item.version = body["metadata"].get("resourceVersion", "")
    item.has_finished = has_finished(body)


def _pack_conflict(packer: Packer, key: bytes, conflict: Conflict) -> ParcelItem:
    item = ParcelItem(id_of(conflict.request), conflict.request["apiVersion"], wave_of(kind_of(key)))
    item.change = CONFLICT
    item.paths = list(conflict.changed)
    item.content = content.content_digest(conflict.request, conflict.changed)
    item.conflicting_fields = [format_path(path) for path in conflict.fields]
    packer.add(item, {}, None, {})
    return item


def _note_lost_volume(item: ParcelItem, earlier: Json, now: Json, states: States) -> None:
    """Note the old volume of a claim that was created again, and whether that volume was deleted."""
    volume = field_at(earlier, content.VOLUME_NAME)
    if volume and "kind" in now and field_at(now, content.VOLUME_NAME) != volume:
        item.volume = volume
        is_gone = f"/registry/persistentvolumes/{volume}".encode() not in states.now.live
        item.reclaim_policy = erasure.DELETE if is_gone else ""


def _path_of(key: bytes, body: Json) -> str:
    _, namespace, name = id_of(body)
    return Resource(kind_of(key), body["apiVersion"]).path(namespace, name)


def _summarize(updated: Sequence[bytes], created: Sequence[bytes], removed: Sequence[bytes]) -> Json:
    """Count the objects, and find the hazards. An update keeps the status, so it starts no Job again."""
    deleted = sorted(created)
    jobs = [key for key in deleted if kind_of(key) == "jobs"]
    summary = summarize(Changes(created=removed, changed=updated, deleted=deleted))
    # Helm's records are Secrets, but grant no access.
    risky_updates = [key for key in updated if not (key.startswith(CRON_JOBS) or release_of_record(key))]
    risky_creations = [key for key in deleted if not (key.startswith(CRON_JOBS) or release_of_record(key))]
    summary["named"] = summarize(Changes(changed=risky_updates, deleted=risky_creations, unfinished_jobs=jobs))["named"]
    return summary


def _find_notes(reversal: Reversal, states: States, read: ReadObject) -> Iterator[ParcelNote]:
    if names := [label(key) for key in reversal.already_back]:
        yield ParcelNote("already-back", f"these have their earlier content already: {list_briefly(names)}", "", names)
    if names := [label(key) for key in reversal.older]:
        saw = f"left out, because the restored data is newer than the replaced data here: {list_briefly(names)}"
        yield ParcelNote(note_ids.OLDER, saw, "", names)
    yield from describe_kept_fields(reversal.kept)
    if lasting := [
        f"{label(key)} ({format_path(path)})"
        for key, versions in reversal.updates.items()
        for path, _ in erasure.find_protected_fields(versions.now, versions.request)
        if field_at(versions.now, path) != field_at(versions.request, path)
    ]:
        saw = f"a rollback does not undo these fields, so that no data is erased: {list_briefly(lasting)}"
        yield ParcelNote("lasting", saw)
    if names := [label(key) for key in reversal.emptied]:
        saw = f"these deleted volumes had the reclaim policy Delete, and do not come back: {list_briefly(names)}"
        yield ParcelNote("volumes-left-out", saw, "if their disks still exist, name the volumes too", names)
    yield from describe_new_objects(reversal, states, read)
    bodies = [body for versions in reversal.updates.values() for body in (versions.wanted, versions.now)]
    bodies += [*reversal.deleted.values(), *reversal.removed.values()]
    if tools := add_ons.find_managing_tools(name for body in bodies for name in _list_marks(body)):
        saw = (
            f"some of the objects are managed by {listed(tools)}, which will repeat the mistake unless Git is corrected"
        )
        yield ParcelNote(note_ids.GITOPS, saw, "correct Git first, or suspend the synchronisation of these objects")


def _list_marks(body: Json) -> list[str]:
    """Return the names of an object's labels, annotations and field managers."""
    metadata = body["metadata"]
    manager_names = [str(entry.get("manager")) for entry in metadata.get("managedFields") or ()]
    return [*(metadata.get("labels") or ()), *(metadata.get("annotations") or ()), *manager_names]
