"""Decide from etcd's data which of a change's new objects its revert deletes, and describe those that stay."""

import contextlib
import re
from collections.abc import Collection, Iterator, Sequence
from itertools import groupby

from runbook.base.errors import Refused
from runbook.base.text import list_briefly
from runbook.plan import note_ids
from runbook.revert.apply import deletion_advice, new_objects
from runbook.revert.apply.new_objects import Stay
from runbook.revert.deletions import selection
from runbook.revert.merge import authorship
from runbook.revert.mistakes.reversal import Reversal, States
from runbook.revert.parcel import helm, roles
from runbook.revert.parcel.item import POD, REFERRING_KINDS, ObjectId, ReadObject, controller_of, id_of, kind_in_etcd
from runbook.revert.parcel.parcel import ParcelNote
from runbook.snapshots.etcd_files.format.object_names import kind_of, parts_of
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index

_SEARCHED_BYTES = 100
"""So much of a name is searched for. That limits the depth of the pattern."""


def choose_removals(reversal: Reversal, states: States, read: ReadObject) -> None:
    """Fill in which of the reversal's new objects are deleted, and why the others stay."""
    if not reversal.new:
        return
    new = list(reversal.new.values())
    unselected = dict(_read_unselected_new(reversal, states, read))
    of_change = [*new, *unselected.values()]
    owner_uids = deletion_advice.read_owner_uids(of_change, states.now, read)
    if reasons := new_objects.keep_all_for_data(of_change, owner_uids):
        reversal.staying = reasons
        reversal.judged.update(unselected)  # so that the saved copy leads to the same decision
        return
    dependents = selection.Selection(states.now, reversal.new, read)
    neighbours = [selection.read_or_empty(read, states.now, key) for key in dependents.keys - reversal.new.keys()]
    known = dict(_find_later_work(reversal, states, read))
    if for_webhooks := new_objects.keep_for_webhooks(map(id_of, new), map(id_of, unselected.values())):
        known |= for_webhooks
        reversal.judged.update(unselected)
    if reversal.left_out.get(roles.UNREADABLE):
        known |= dict.fromkeys(map(id_of, new), Stay.UNFINISHED)
    try:
        neighbours += _read_possible_users(reversal, states.now, read, skipped=dependents.keys)
        is_all_read = not dependents.unsearched
    except Refused:
        is_all_read = False
    if not is_all_read:
        known |= dict.fromkeys(map(id_of, new), Stay.UNREADABLE)
    reversal.staying = new_objects.find_reasons_to_stay(new, (body for body in neighbours if "kind" in body), known)
    reversal.removed = {key: body for key, body in reversal.new.items() if id_of(body) not in reversal.staying}


def _read_unselected_new(reversal: Reversal, states: States, read: ReadObject) -> Iterator[tuple[bytes, Json]]:
    """Yield the change's other new objects. They are not selected, but their data keeps the selected ones too."""
    for key in states.within or ():
        if not (key in reversal.new or key in states.wanted.live or helm.release_of_record(key)):
            body = selection.read_or_empty(read, states.now, key)
            if "kind" in body:
                yield key, body


def _find_later_work(reversal: Reversal, states: States, read: ReadObject) -> Iterator[tuple[ObjectId, Stay]]:
    """Yield the new objects that are not only the change's work."""
    for key, now in reversal.new.items():
        created = selection.read_or_empty(read, states.expected, key)
        if created["metadata"].get("uid") != now["metadata"].get("uid"):
            yield id_of(now), Stay.OTHER_UID
        elif key in states.replacements:
            yield id_of(now), Stay.REPLACEMENT
        elif key in states.edited_between or authorship.is_edited(created, now):
            yield id_of(now), Stay.EDITED


def _read_possible_users(
    reversal: Reversal, now: Index, read: ReadObject, skipped: Collection[bytes]
) -> Iterator[Json]:
    """Yield the workloads and bindings that may refer to a new object, as the revert leaves them. Raises Refused.

    A controller's pods are left out, because the revert may replace them. The run looks at them before it deletes.
    """
    yield from reversal.deleted.values()
    yield from (versions.request for versions in reversal.updates.values())
    names = re.compile(_format_search(sorted({parts_of(key)[2].encode()[:_SEARCHED_BYTES] for key in reversal.new})))
    kinds = set(map(kind_in_etcd, (*REFERRING_KINDS, new_objects.INGRESS)))
    for key, place in now.live.items():
        kind = kind_of(key)
        if (kind not in kinds and "." not in kind) or key in skipped or key in reversal.updates:
            continue
        with contextlib.suppress(Refused):  # a search is much faster than decoding
            if not names.search(now.read_plain(key, place)):
                continue
        body = read(now, key).body
        if not (id_of(body).kind == POD and controller_of(body["metadata"].get("ownerReferences"))):
            yield body


def _format_search(names: Sequence[bytes]) -> bytes:
    """Return a pattern that finds any of these sorted names. It is a tree, so more names hardly slow the search."""
    if not names[0]:
        return b""
    branches = [
        re.escape(first) + _format_search([name[1:] for name in group])
        for first, group in groupby(names, key=lambda name: name[:1])
    ]
    return b"(?:%s)" % b"|".join(branches) if branches[1:] else branches[0]


def describe_new_objects(reversal: Reversal, states: States, read: ReadObject) -> Iterator[ParcelNote]:
    """Yield the notes about the new objects that the revert does not delete. Only harmless ones get a command."""
    new = [body for key, body in reversal.new.items() if key not in reversal.removed]
    if not new:
        return
    owner_uids = deletion_advice.read_owner_uids(new, states.now, read)
    with_data = [id_of(body) for body in new if deletion_advice.takes_data_along(body, owner_uids)]
    harmless = [id_of(body) for body in new if not deletion_advice.takes_data_along(body, owner_uids)]
    saw = "these objects are new, and stay"
    do = "delete them yourself if they are part of the mistake"
    if states.is_after_restore:
        saw = "the restore has brought these objects back, although somebody had deleted them"
        do = "keep them if their deletion was the mistake, and delete only those that were deleted on purpose"
    if reversal.staying:
        yield from new_objects.describe_staying({name: reversal.staying[name] for name in harmless})
    elif harmless:
        yield deletion_advice.offer_deletion(harmless, saw, do)
    if with_data:
        do = "keep them until you know that nobody needs their data, because Kubernetes would erase it with them"
        yield ParcelNote(note_ids.NEW_WITH_DATA, f"{saw}: {list_briefly(with_data)}", do, [*map(str, with_data)])
