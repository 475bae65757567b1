"""Which revisions of a StatefulSet came with a mistake. A revert deletes no pod of any other revision."""

from collections import defaultdict
from collections.abc import Mapping
from functools import cached_property

from runbook.revert.deletions import selection
from runbook.revert.mistakes.reversal import States
from runbook.revert.parcel.item import ReadObject, template_digest
from runbook.snapshots.etcd_files.format.object_names import parts_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at

_PREFIX = b"/registry/controllerrevisions/"


class MistakenRevisions:
    """Finds them for any number of StatefulSets, with one pass over the keys."""

    def __init__(self, states: States, read: ReadObject) -> None:
        self._states = states
        self._read = read

    def find(self, key: bytes) -> list[str]:
        """Return the revisions that were made during the mistake, or that have the template with which it ended.

        The mistake may end before the controller has seen it, so the StatefulSet's status alone is not enough.
        """
        states = self._states
        mistaken, now = (selection.read_or_empty(self._read, index, key) for index in (states.expected, states.now))
        template = template_digest(mistaken)
        with_template = (body for body in (mistaken, now) if template_digest(body) == template)
        names = {field_at(body, ("status", "updateRevision")) for body in with_template}
        for revision_key in self._keys_by_stateful_set.get(parts_of(key)[1:], ()):
            revision = selection.read_or_empty(self._read, states.now, revision_key)
            is_made_in_mistake = revision_key in states.expected.live and revision_key not in states.wanted.live
            if is_made_in_mistake or template_digest(revision.get("data") or {}) == template:
                names.add(parts_of(revision_key)[2])
        return sorted(filter(None, names))

    @cached_property
    def _keys_by_stateful_set(self) -> Mapping[tuple[str, str], list[bytes]]:
        """A revision is named after its StatefulSet, with a hash after the last hyphen."""
        keys = defaultdict(list)
        for key in self._states.now.live:
            if key.startswith(_PREFIX):
                _, namespace, name = parts_of(key)
                keys[namespace, name.rpartition("-")[0]].append(key)
        return keys
