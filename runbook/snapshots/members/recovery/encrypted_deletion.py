"""Find where the deletion of an encrypted object began, although its ``deletionTimestamp`` cannot be read.

Kubernetes marks an object that has finalizers, lets controllers remove what belongs to it, and deletes its key last.
Any update may have been that mark. Only the creation cannot: the API server clears the field then.
"""

import itertools

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.plan.object_name import ObjectName
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, namespace_of
from runbook.snapshots.members.recovery.keyspace import KeyChange, Keyspace

NAMESPACES, _SECRETS = b"/registry/namespaces/", b"/registry/secrets/"
_ADMISSION_LAG = 1000
"""Revisions after a namespace's mark within which an API server with a stale cache may still create an object in it."""
_MAX_SHOWN = 5


def find_first_step(
    keyspace: Keyspace, known: KeyChange, first_revision: int, name: ObjectName, report: RecoveryReport
) -> KeyChange:
    """Return a change before which the object was not being deleted. Raises Refused if none can be shown.

    ``known`` is the earliest change known to belong to the deletion. The window begins at ``first_revision``.
    """
    earlier = (change for change in keyspace.newest_first() if change.key == known.key and change.name < known.name)
    versions = list(itertools.takewhile(lambda change: not change.deletes, earlier))
    if versions[0].parse().version == 1:
        return known
    if known.revision <= first_revision:  # the caller refuses a moment outside the window
        return known
    if known.key.startswith(_SECRETS):  # nothing belongs to a Secret, and a marked one still has its data
        saw = f"{name} is encrypted, so it may already be marked for deletion at this revision"
        report.add_note("encrypted", saw, "if it had finalizers, take an earlier revision from `runbook history`")
        return known
    start = _find_first_step_of_namespace(keyspace, known, versions) if known.key.startswith(NAMESPACES) else None
    if not start:
        raise Refused(_describe_choices(known, versions, first_revision, name), reference="deletion-encrypted")
    if start is not known:
        saw = f"{name} is encrypted, so this is the moment before its first update that can have begun the deletion"
        report.add_note("encrypted", saw, "if that is too early, take a later revision from `runbook history`")
    return start


def _find_first_step_of_namespace(keyspace: Keyspace, known: KeyChange, versions: list[KeyChange]) -> KeyChange | None:
    """Return the first update after the last creation in a namespace; None if the mark may be still earlier.

    The admission plugin NamespaceLifecycle lets nothing be created in a namespace that is marked.
    """
    namespace, created, deletions = known.key.removeprefix(NAMESPACES), versions[0].parse().created, []
    for change in keyspace.newest_first():
        if change.revision < known.revision and namespace in change.key and namespace_of(change.key) == namespace:
            if not change.deletes:
                created = max(created, change.parse().created)
            elif not change.key.startswith(CONSTANTLY_WRITTEN_KEYS):
                deletions.append(change.revision)
    for start, before in itertools.pairwise([known, *versions]):
        if before.revision <= created:
            emptied = any(before.revision < revision < start.revision for revision in deletions)
            may_be_marked = before.parse().version > 1 and created - before.revision < _ADMISSION_LAG
            return None if may_be_marked and emptied else start
    return None


def _describe_choices(known: KeyChange, versions: list[KeyChange], first_revision: int, name: ObjectName) -> str:
    message = f"{name} is encrypted, so runbook cannot see which of its updates began the deletion"
    if not known.key.startswith(NAMESPACES):
        message += f"; if it had no finalizers, use until={known.revision - 1}"
    updates = [
        f"until={change.revision - 1}"
        for change in versions
        if change.parse().version > 1 and change.revision > first_revision
    ]
    if not updates:
        return f"{message}; the moment before its last update needs an older snapshot"
    return f"{message}; the moments before its last updates are {listed(updates[:_MAX_SHOWN])}"
