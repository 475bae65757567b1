"""What a restore to an earlier revision of a replayed log undoes."""

from __future__ import annotations

from runbook.etcd_files.changes import JOBS, VERBS, Changes, mirroring_node
from runbook.etcd_files.format.protobuf import job_ended
from runbook.members.recovery import moment
from runbook.members.recovery.keyspace import Keyspace


def undone(keyspace: Keyspace, revision: int) -> Changes:
    """Return the changes after this revision. Older entries are read only to find a Job or a Node."""
    verbs = {key: verb for verb, key in moment.changes_between(keyspace, revision, keyspace.revision)}
    changed = {key for key, verb in verbs.items() if verb == "changed"}
    jobs = {key for key, verb in verbs.items() if verb != "created" and key.startswith(JOBS)}
    replaced, ended = set[bytes](), set[bytes]()
    nodes = set(map(mirroring_node, verbs)) - {b""}
    unseen = set(nodes)
    for change in keyspace.newest_first():
        unseen.discard(change.key)
        if change.revision > revision:
            if change.deletes and change.key in changed:
                replaced.add(change.key)
        elif not (jobs or unseen):
            break
        elif change.key in jobs:
            jobs.remove(change.key)
            if job_ended(change.parsed().value):
                ended.add(change.key)
    created, _, deleted = ({key for key, verb in verbs.items() if verb == one} for one in VERBS)
    return Changes.of(
        created | replaced, changed - replaced, deleted | replaced, lambda key: key not in ended, nodes - unseen
    )
