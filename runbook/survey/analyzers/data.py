"""What the members' disks, their hashes, their logs and the store of backups show."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from itertools import permutations

from runbook.base.errors import NextStep
from runbook.base.text import duration, listed, size, some, utc
from runbook.cluster.identity import BY_KUBEADM
from runbook.hosts.commands import ssh_command
from runbook.model.services import ETCD
from runbook.survey.analyzing import Analyzer
from runbook.survey.cause import Cause, Cure, Problem, Severity
from runbook.survey.causes import data as causes
from runbook.survey.causes.data import BACKUP_FAILED, BACKUP_OLD, REPLACE_IT
from runbook.survey.causes.services import DATA_DIRECTORY_CHANGED
from runbook.survey.facts import Facts, NotChecked
from runbook.survey.facts.etcd import COPIED, EMPTIED, Cluster, Data, Member
from runbook.survey.facts.kubelet import KUBELET
from runbook.survey.members import Process, process_of
from runbook.survey.service_view import services

_STATES = {
    Data.MISSING: (causes.MISSING, "has lost its data"),
    Data.DAMAGED: (causes.DAMAGED, "has damaged data"),
    Data.EMPTY: (causes.EMPTY, "has started a new, empty cluster"),
    Data.FOREIGN: (causes.FOREIGN, "has the data of another cluster"),
    Data.REMOVED: (causes.FORMER, "was removed from the cluster"),
}
_DAY = 86_400
OLD = timedelta(days=2)
"""A nightly backup has then failed at least once, whatever the time zone of the date in its name."""


@Analyzer
def unusable_data(facts: Facts) -> Iterator[Problem]:
    """Yield the members whose data must not be used again."""
    if not (c := facts.etcd):
        return
    remedy = causes.REPLACE_IT if c.viable else "restore the best data that is left"
    if c.viable and not c.quorum:
        remedy = "replace that member once the others serve; restore only if their data is lost too"
    elif not c.viable and any(m.silent and not m.broken for m in c.members):
        remedy = "first let triage read the other hosts; then restore the best data that is left"
    for m in c.broken:
        cause, says = _unusable(m, process_of(facts, m.name))
        yield cause.seen(m.name, says, service=ETCD, remedy=remedy)


def _unusable(m: Member, process: Process) -> tuple[Cause, str]:
    """Return why a broken member's data must not be used again, with a sentence."""
    if not m.started:
        says = f"the member {m.name} ({listed(m.node.peer_urls)}) was added, but has never started"
        return causes.NEVER_STARTED, says
    if process.lacks_settings and m.data is Data.MISSING:
        if process.unit:
            lost = "a systemd service that can start,"
        elif process.was_reset:
            lost = "all files of kubeadm, as after `kubeadm reset`,"
        else:
            lost = "its manifests"
        return causes.HOST_RESET, f"{m.name} answers, but has lost {lost} and its data"
    if m.fault == COPIED:
        return causes.COPY, f"etcd on {m.name} can only start under another member's ID: {m.why}"
    cause, state = _STATES.get(m.data, (causes.DIFFERS, "has other data than the majority"))
    if m.fault == EMPTIED:
        state += ": its database is empty"
    elif m.data is Data.DAMAGED and m.why:
        state += f" ({m.why})"
    return cause, f"{m.name} {state}"


@Analyzer
def renamed_members(facts: Facts) -> Iterator[Problem]:
    """Yield the hosts whose name is in the member list twice. A repair could not tell which of the two to remove."""
    if not (c := facts.etcd):
        return
    called = {entry.id: entry.name for entry in c.roster}
    for m, copy in permutations(c.members, 2):
        if m.serves and copy.broken and called.get(m.id) == called.get(copy.id) == copy.name:
            remedy = f"keep etcd on {copy.name} stopped; then restart it on {m.name}, which lists its own name again"
            if len([one for one in c.voting if one.serves]) <= c.majority:
                remedy += "; that interrupts the API for up to a minute"
            says = f"etcd lists the member on {m.name} as {copy.name}, as after a start of {copy.name} on its data"
            yield causes.RENAMED.seen(copy.name, says, remedy=remedy, steps=_stop_and_restart(facts, copy, m))


def _stop_and_restart(facts: Facts, copy: Member, original: Member) -> tuple[NextStep, ...]:
    stop = process_of(facts, copy.name).halt
    own = process_of(facts, original.name)
    restart = (*own.halt, f"systemctl start {shlex.quote(own.unit or KUBELET)}")
    steps = ((copy, stop, "stops"), (original, restart, "restarts"))
    return tuple(
        NextStep(ssh_command(m.node, "sh", "-c", "; ".join(lines)), f"{does} etcd on {m.name}")
        for m, lines, does in steps
        if lines
    )


@Analyzer
def data_at_stake(facts: Facts) -> Iterator[Problem]:
    """Yield the data that a repair or a restore would pass over: it is elsewhere, or only a former member has it."""
    for m in facts.etcd.members if facts.etcd else ():
        if one := m.unexamined:
            steps = (NextStep(one.command, one.does),) if one.command else ()
            remedy = f"begin with the command that {one.does}; {one.remedy}" if steps else one.remedy
            yield causes.ELSEWHERE.get(one.id, causes.UNEXAMINED).seen(m.name, one.says, remedy=remedy, steps=steps)
        if m.misplaced:
            yield causes.MISPLACED.seen(m.name, m.misplaced)
        if m.own_writes:
            yield causes.OWN_WRITES.seen(m.name, m.own_writes.says, remedy=m.own_writes.remedy)


@Analyzer
def lacking_writes(facts: Facts) -> Iterator[Problem]:
    """Yield what the data or the log of a viable cluster lacks."""
    if not (c := facts.etcd):
        return
    if c.unexplained and not c.needs_restore:
        yield causes.WENT_BACK.seen("", f"the members lack writes that are in {some(c.unexplained, 1)}")
    if c.log_lacks_writes and c.sound and not c.cannot_grow:
        saw = "etcd's log lacks writes of its database, as after --force-new-cluster, so a new member would lack them"
        yield causes.LOG_LACKS_WRITES.seen("", saw)


@Analyzer
def doubts(facts: Facts) -> Iterator[Problem]:
    """Yield why it is unknown which data is the cluster's."""
    if not (c := facts.etcd):
        return
    if c.disputed:
        hashes = listed(f"{m.name} has {m.hash}" for m in c.members if m.hash is not None)
        says = f"the members' hashes differ at revision {c.compared}, and no majority agrees: {hashes}"
        yield causes.HASHES_DIFFER.seen("", says)
    if c.last_history:
        says = (
            f"the disks have several histories, and only that of {listed(c.last_history.hosts)} has a usable database"
        )
        yield causes.OTHER_HISTORIES_LOST.seen("", says)
    elif c.dispute:
        rivals = " or that of ".join(listed(history) for history in c.histories)
        remedy = f"do not start or replace any member; decide which data is right: that of {rivals}"
        yield causes.HISTORIES_COMPETE.seen(
            "", f"split brain: {c.dispute}; nothing shows which data is right", remedy=remedy
        )
    elif why := _may_be_empty(c):
        compare = "add --snapshot with any backup of this cluster: it shows whether this is the same cluster"
        says = f"the cluster may have started empty: {why}"
        yield causes.MAY_BE_EMPTY.seen("", says, remedy="" if c.snapshot.url else compare)


def _may_be_empty(c: Cluster) -> str:
    """Return why the cluster that serves may have started empty; "" if nothing suggests that."""
    behind = (c.snapshot.revision or 0) > max((m.revision for m in c.members), default=0)
    if behind and c.unconfigured:
        return f"it has no {c.setup.name}, and is behind the snapshot"
    if behind and c.quorum and c.setup != BY_KUBEADM:
        return "it is behind the snapshot"
    return f"it has never had a {c.setup.name}" if c.quorum and c.began_empty else ""


@Analyzer
def needed_objects(facts: Facts) -> Iterator[Problem]:
    """Yield the deletions that are faults."""
    for one in facts.etcd.deletions if facts.etcd else ():
        if one.is_fault:
            what = "the ConfigMap kubeadm-config" if one.key else f"the namespace {one.namespace}"
            when = one.time or f"revision {one.revision}"
            yield causes.NEEDED_OBJECT_DELETED.seen("", f"{what} was deleted at about {when}")


def _is_left_over(cluster: Cluster, rested: float) -> bool:
    """Return True if a database that has rested for so many seconds is probably from before a restore.

    An outage can last for days. So during the first month, newer data must be known.
    """
    store = cluster.snapshot.store
    has_later_backup = bool(store and store.newest and (store.listed - store.newest).total_seconds() < rested)
    has_data = not cluster.began_empty and any(m.data is Data.INTACT for m in cluster.members)
    return rested > (_DAY if has_later_backup or has_data else 30 * _DAY)


@Analyzer
def data_directory(facts: Facts) -> Iterator[Problem]:
    """Yield the members without the cluster's data, whose former directory still has a database."""
    if not (cluster := facts.etcd):
        return
    lacking = {
        m.name: m.node.paths.data_dir
        for m in cluster.members
        if not m.unexamined and (m.data in (Data.MISSING, Data.EMPTY) or cluster.began_empty)
    }
    for view in services(facts):
        own = view.service
        host = view.host
        former = host.disks.former if host.disks else None
        if own.name != ETCD or host.name not in lacking or not former:
            continue
        setting = f"the hostPath of etcd's data in {own.origin}"
        if own.is_unit:
            setting = str(process_of(facts, host.name).place_of("data-dir"))
        says = (
            f"{setting} on {host.name} is {lacking[host.name]}, which lacks the cluster's data; "
            f"{former.directory} has a database of {size(former.size)}, last written {duration(former.ago)} ago"
        )
        remedy = (
            f"set {setting} on {host.name} back to {former.directory}, and then restart the API "
            "server; if that data is outdated, rename its directory instead"
        )
        found = replace(view.fault(DATA_DIRECTORY_CHANGED, says, remedy), steps=())
        members_with_data = [m for m in cluster.sound if m.name not in lacking]
        if len(members_with_data) >= cluster.majority:
            if not any(m.name == host.name and m.id and m.started for m in cluster.members):
                continue  # that database is of a member that was removed
            found = replace(found, cured_by=(Cure.REPLACE,), prevents=frozenset(), remedy=REPLACE_IT)
        if _is_left_over(cluster, former.ago):
            found = replace(found, severity=Severity.RISK, prevents=frozenset(), cured_by=())
        yield found


@Analyzer
def newest_backup(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Report a backup that is unusable, old or missing. A store that does not answer may still have one."""
    store = facts.etcd.snapshot.store if facts.etcd else None
    if not store:
        return
    if store.failed:
        yield BACKUP_FAILED.seen("", f"the newest backup in {store.url} cannot be used: {store.failed}")
    if store.trouble:
        yield NotChecked("backups", "", store.trouble)
    elif store.newest is None:
        yield BACKUP_OLD.seen("", f"{store.url} has no usable backup")
    elif (age := store.listed - store.newest) > OLD:
        yield BACKUP_OLD.seen("", f"the newest backup in {store.url} is {age.days} days old, from {utc(store.newest)}")
