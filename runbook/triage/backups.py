"""Read other tools' backups once the decision needs one: those that were given, or those in the usual directories.

The plan names the chosen file and its checksum, so a backup that cron writes in the meantime cannot take its place.
"""

from __future__ import annotations

import contextlib
import posixpath
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial

from runbook.base.errors import Refused
from runbook.checks.preflight.backups_cluster import ca_question
from runbook.cluster.identity import BY_KUBEADM
from runbook.discovery import stored_snapshot
from runbook.discovery.missed_backups import missed_backups
from runbook.discovery.observations import HostSurvey
from runbook.model.step import Target
from runbook.model.transport import Hosts
from runbook.snapshots.foreign import belonging, choice, names
from runbook.snapshots.foreign.choice import Choice, Intact
from runbook.snapshots.format.content import Content
from runbook.snapshots.opening.stored import Backup
from runbook.snapshots.recovery.disks import Disk
from runbook.snapshots.selection import newest_good
from runbook.snapshots.stores.base import NUMBERED, Store, StoreTrouble
from runbook.survey.facts.etcd import Cluster
from runbook.survey.facts.snapshot import Source

_Described = Callable[[Intact, Choice], Source]


def are_needed(c: Cluster) -> bool:
    """Return True if the members' own data may not be enough. A cluster that serves its data costs no copy."""
    if c.snapshot.url:
        return c.snapshot.unread and bool(c.deletions or c.unconfigured or not (c.quorum and c.viable))
    return not (c.dispute or c.snapshot.searched) and (c.began_empty or not (c.survivor or (c.quorum and c.viable)))


def chosen(
    c: Cluster, seen: Sequence[HostSurvey], hosts: Hosts, nodes: Sequence[Target], disks: Sequence[Disk]
) -> Source:
    """Return the newest good backup. Its ``damage`` names the skipped files."""
    source = c.snapshot
    if not (source.unread or any(s.backups for s in seen) or any(missed_backups(seen))):
        return source
    cas = [answer.out for (answer,) in hosts.ask({n.name: [ca_question(n)] for n in nodes}).values()]
    # Only kubeadm's ConfigMap proves that a disk does not hold an empty cluster, which has a UID of its own.
    uids = {disk.marks.uid for disk in disks if disk.marks and disk.marks.set_up and c.setup == BY_KUBEADM} - {""}
    objection = partial(belonging.objection, members=[m.node for m in c.members], cas=cas, uids=uids)
    described = partial(_described, cas=cas, uids=uids)
    if source.unread:
        source = _given(source, seen, objection, described)
    if not source.url and are_needed(replace(c, snapshot=source)):
        bare = {m.name for m in c.members if m.bare}  # no plan has such a host
        searched = [s for s in seen if s.name and s.name not in bare]
        found = _found(searched, objection, described)
        doubts = (source.damage, found.damage, *missed_backups(searched))
        source = replace(found, damage="; ".join(filter(None, doubts)), searched=True)
    return replace(source, store=c.snapshot.store)


def _described(intact: Intact, found: Choice, cas: Sequence[str], uids: set[str]) -> Source:
    source = stored_snapshot.source_of(intact, found)
    if belonging.is_certain(intact.content, cas, uids):
        return source
    doubt = f"nothing proves that {intact.opened.url} is of this cluster: {belonging.UNPROVEN}"
    return replace(source, damage="; ".join(filter(None, (source.damage, doubt))))


def _given(
    source: Source, seen: Sequence[HostSurvey], objection: Callable[[Content], str], described: _Described
) -> Source:
    reference = stored_snapshot.reference_of(source.url)
    try:
        if reference.name:
            return replace(stored_snapshot.read(source, seen), unread=False)
        with stored_snapshot.store_at(reference.place_url, seen) as store:
            good = newest_good(store, choice.listed(store), reference.moment, objection=objection)
            return described(*good)
    except Refused as error:
        return Source(damage=f"--snapshot is not used: {error.message}")
    except StoreTrouble as error:
        return Source(damage=f"--snapshot is not used: {error}")


def _found(seen: Sequence[HostSurvey], objection: Callable[[Content], str], described: _Described) -> Source:
    try:
        with contextlib.ExitStack() as held:
            backups = list(_lying(seen, held))
            order = names.order_among(one.entry for one in backups)
            backups.sort(key=lambda one: order(one.entry), reverse=True)
            found = choice.choose(backups, objection)
    except (StoreTrouble, OSError) as error:
        return Source(damage=f"the backups on the hosts could not be read: {error}")
    if found.chosen:
        return described(found.chosen, found)
    return Source(damage=f"no backup on the hosts can be used: {found.passed_over()}" if found.skipped else "")


def _lying(seen: Sequence[HostSurvey], held: contextlib.ExitStack) -> Iterator[Backup]:
    for s in seen:
        stores: dict[str, Store] = {}
        for one in s.backups:
            directory = store_directory(one.path)
            if directory not in stores:
                stores[directory] = held.enter_context(stored_snapshot.store_at(f"host://{s.name}{directory}", seen))
            yield Backup(stores[directory], replace(one.entry, name=posixpath.relpath(one.path, directory)))


def store_directory(path: str) -> str:
    """Return the directory that lists this file as a store: that sees only into three levels of numbered folders."""
    directory = posixpath.dirname(path)
    for _ in range(3):
        if NUMBERED.search(posixpath.basename(directory)):
            directory = posixpath.dirname(directory)
    return directory
