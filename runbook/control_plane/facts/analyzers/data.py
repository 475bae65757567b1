"""What the members' disks, their hashes, their logs and the store of backups show."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from itertools import permutations

from runbook.base.errors import NextStep
from runbook.base.pasting import format_command
from runbook.base.text import duration, list_first_few, listed, size, utc
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import Cause, Cure, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import data as causes
from runbook.control_plane.facts.causes.data import BACKUP_FAILED, BACKUP_OLD, REPLACE_MEMBER_REMEDY
from runbook.control_plane.facts.causes.services import DATA_DIRECTORY_CHANGED
from runbook.control_plane.facts.copies.deletions import describe_deletions
from runbook.control_plane.facts.members import EtcdProcess, process_of
from runbook.control_plane.facts.records import Facts, NotChecked
from runbook.control_plane.facts.records.etcd import COPIED, EMPTIED, FORKED, ClusterFacts, MemberDataState, MemberFacts
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.control_plane.facts.service_view import list_service_views
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.identity import BY_KUBEADM
from runbook.plan.host_lock import plan_name_in
from runbook.plan.services import ETCD

_STATES = {
    MemberDataState.MISSING: (causes.MISSING, "has lost its data"),
    MemberDataState.DAMAGED: (causes.DAMAGED, "has damaged data"),
    MemberDataState.EMPTY: (causes.EMPTY, "has started a new, empty cluster"),
    MemberDataState.FOREIGN: (causes.FOREIGN, "has the data of another cluster"),
    MemberDataState.REMOVED: (causes.FORMER, "was removed from the cluster"),
}
_DAY = 86_400
MAX_BACKUP_AGE = timedelta(days=2)
"""A nightly backup has then failed at least once, whatever the time zone of the date in its name."""


@Analyzer
def unusable_data(facts: Facts) -> Iterator[Problem]:
    """Yield the members whose data must not be used again."""
    if not (cluster := facts.etcd):
        return
    remedy = causes.REPLACE_MEMBER_REMEDY if cluster.is_viable else "restore the best data that is left"
    if cluster.is_viable and not cluster.has_quorum:
        remedy = "replace that member once the others serve; restore only if their data is lost too"
    elif not cluster.is_viable and any(member.is_silent and not member.is_broken for member in cluster.members):
        remedy = "first let triage read the other hosts; then restore the best data that is left"
    for member in cluster.broken_members:
        cause, evidence = _explain_unusable(member, process_of(facts, member.name))
        yield cause.report(member.name, evidence, service=ETCD, remedy=remedy)


def _explain_unusable(member: MemberFacts, process: EtcdProcess) -> tuple[Cause, str]:
    """Return why a broken member's data must not be used again, with a sentence."""
    if not member.started:
        evidence = f"the member {member.name} ({listed(member.node.peer_urls)}) was added, but has never started"
        return causes.NEVER_STARTED, evidence
    if process.lacks_settings and member.data is MemberDataState.MISSING:
        if process.unit:
            lost = "a systemd service that can start,"
        elif process.was_reset:
            lost = "all files of kubeadm, as after `kubeadm reset`,"
        else:
            lost = "its manifests"
        return causes.HOST_RESET, f"{member.name} answers, but has lost {lost} and its data"
    if member.fault == COPIED:
        return causes.COPY, f"etcd on {member.name} can only start under another member's ID: {member.why}"
    if member.fault == FORKED:
        return causes.FORKED, f"{member.name} has forked from the cluster, but has no object that the cluster lacks"
    cause, state = _STATES.get(member.data, (causes.DIFFERS, "has different data than the majority"))
    if member.fault == EMPTIED:
        state += ": its database is empty"
    elif member.data is MemberDataState.DAMAGED and member.why:
        state += f" ({member.why})"
    return cause, f"{member.name} {state}"


@Analyzer
def renamed_members(facts: Facts) -> Iterator[Problem]:
    """Yield the hosts whose name is in the member list twice. A repair could not tell which of the two to remove."""
    if not (cluster := facts.etcd):
        return
    names_by_id = {entry.id: entry.name for entry in cluster.roster}
    for member, copy in permutations(cluster.members, 2):
        if member.serves and copy.is_broken and names_by_id.get(member.id) == names_by_id.get(copy.id) == copy.name:
            remedy = (
                f"keep etcd on {copy.name} stopped; then restart it on {member.name}, which lists its own name again"
            )
            if len([voter for voter in cluster.voting_members if voter.serves]) <= cluster.majority:
                remedy += "; that interrupts the API for up to a minute"
            evidence = (
                f"etcd lists the member on {member.name} as {copy.name}, as after a start of {copy.name} on its data"
            )
            yield causes.RENAMED.report(
                copy.name, evidence, remedy=remedy, steps=_steps_to_stop_and_restart(facts, copy, member)
            )


def _steps_to_stop_and_restart(facts: Facts, copy: MemberFacts, original: MemberFacts) -> tuple[NextStep, ...]:
    stop = process_of(facts, copy.name).stop_commands
    process = process_of(facts, original.name)
    restart = (*process.stop_commands, format_command(t"systemctl start {process.unit or KUBELET}"))
    steps = ((copy, stop, "stops"), (original, restart, "restarts"))
    return tuple(
        NextStep(ssh_command(member.node, "sh", "-c", "; ".join(lines)), f"{action} etcd on {member.name}")
        for member, lines, action in steps
        if lines
    )


@Analyzer
def data_at_stake(facts: Facts) -> Iterator[Problem]:
    """Yield the data that a repair or a restore would pass over: it is elsewhere, or only a former member has it."""
    for member in facts.etcd.members if facts.etcd else ():
        if advice := member.unexamined:
            steps = (NextStep(advice.command, advice.does),) if advice.command else ()
            remedy = f"begin with the command that {advice.does}; {advice.remedy}" if steps else advice.remedy
            yield causes.DATA_ELSEWHERE_CAUSES.get(advice.id, causes.UNEXAMINED).report(
                member.name, advice.says, remedy=remedy, steps=steps
            )
        if member.misplaced:
            yield causes.MISPLACED.report(member.name, member.misplaced)
        if member.own_writes:
            yield causes.OWN_WRITES.report(member.name, member.own_writes.says, remedy=member.own_writes.remedy)


@Analyzer
def lacking_writes(facts: Facts) -> Iterator[Problem]:
    """Yield what the data or the log of a viable cluster lacks."""
    if not (cluster := facts.etcd):
        return
    if cluster.unexplained and not cluster.needs_restore:
        yield causes.WENT_BACK.report(
            "", f"the members lack writes that are in {list_first_few(cluster.unexplained, 1)}"
        )
    if cluster.log_lacks_writes and cluster.healthy_voters and not cluster.cannot_replace_member:
        saw = (
            "a new member would miss writes that are in etcd's database but not in its log, as happens after "
            "--force-new-cluster"
        )
        yield causes.LOG_LACKS_WRITES.report("", saw)


@Analyzer
def doubts(facts: Facts) -> Iterator[Problem]:
    """Yield why it is unknown which data is the cluster's."""
    if not (cluster := facts.etcd):
        return
    if cluster.hashes_disagree:
        hashes = listed(f"{member.name} has {member.hash}" for member in cluster.members if member.hash is not None)
        evidence = f"the members' hashes differ at revision {cluster.compared}, and no majority agrees: {hashes}"
        yield causes.HASHES_DIFFER.report("", evidence)
    if cluster.last_history:
        hosts = listed(cluster.last_history.hosts)
        evidence = f"the disks have several histories, and only that of {hosts} has a usable database"
        yield causes.OTHER_HISTORIES_LOST.report("", evidence)
    elif cluster.dispute:
        rivals = " or that of ".join(listed(history) for history in cluster.histories)
        remedy = f"do not start or replace any member; decide which data is right: that of {rivals}"
        split_brain = f"split brain: {cluster.dispute}; nothing shows which data is right"
        yield causes.HISTORIES_COMPETE.report("", cluster.dispute if cluster.forked else split_brain, remedy=remedy)
    elif why := _explain_empty_start(cluster):
        compare = "add --snapshot with any backup of this cluster: it shows whether this is the same cluster"
        evidence = f"the cluster may have started empty: {why}"
        yield causes.MAY_BE_EMPTY.report("", evidence, remedy="" if cluster.snapshot.url else compare)


def _explain_empty_start(cluster: ClusterFacts) -> str:
    """Return why the cluster that serves may have started empty; "" if nothing suggests that."""
    is_behind = (cluster.snapshot.revision or 0) > max((member.revision for member in cluster.members), default=0)
    if is_behind and cluster.unconfigured:
        return f"it has no {cluster.setup.name}, and is behind the snapshot"
    if is_behind and cluster.has_quorum and cluster.setup != BY_KUBEADM:
        return "it is behind the snapshot"
    return f"it has never had a {cluster.setup.name}" if cluster.has_quorum and cluster.began_empty else ""


@Analyzer
def needed_objects(facts: Facts) -> Iterator[Problem]:
    """Yield the deletions that are faults."""
    for deletion in facts.etcd.deletions if facts.etcd else ():
        if deletion.in_wide_range:
            yield causes.NEEDED_OBJECT_DELETED.report(
                "",
                describe_deletions([deletion]),
                remedy="restore the cluster to the moment before that request",
                cured_by=(Cure.POINT, Cure.SNAPSHOT),
                explains=causes.EFFECTS_OF_DELETED_RANGE,
            )
        elif deletion.is_fault:
            yield causes.NEEDED_OBJECT_DELETED.report("", describe_deletions([deletion]))


def _is_left_over(cluster: ClusterFacts, idle_seconds: float) -> bool:
    """Return True if a database that has rested for so many seconds is probably from before a restore.

    An outage can last for days. So during the first month, newer data must be known.
    """
    store = cluster.snapshot.store
    has_later_backup = bool(store and store.newest and (store.listed - store.newest).total_seconds() < idle_seconds)
    has_data = not cluster.began_empty and any(member.data is MemberDataState.INTACT for member in cluster.members)
    return idle_seconds > (_DAY if has_later_backup or has_data else 30 * _DAY)


@Analyzer
def data_directory(facts: Facts) -> Iterator[Problem]:
    """Yield the members without the cluster's data, whose former directory still has a database."""
    if not (cluster := facts.etcd):
        return
    lacking = {
        member.name: member.node.paths.data_dir
        for member in cluster.members
        if not member.unexamined
        and (member.data in (MemberDataState.MISSING, MemberDataState.EMPTY) or cluster.began_empty)
    }
    for view in list_service_views(facts):
        service = view.service
        host = view.host
        former = host.disks.former if host.disks else None
        if service.name != ETCD or host.name not in lacking or not former:
            continue
        setting = f"the hostPath of etcd's data in {service.origin}"
        if service.is_unit:
            setting = str(process_of(facts, host.name).place_of("data-dir"))
        evidence = (
            f"{setting} on {host.name} is {lacking[host.name]}, which lacks the cluster's data; "
            f"{former.directory} has a database of {size(former.size)}, last written {duration(former.ago)} ago"
        )
        remedy = (
            f"set {setting} on {host.name} back to {former.directory}, and then restart the API "
            "server; if that data is outdated, rename its directory instead"
        )
        problem = replace(view.report_fault(DATA_DIRECTORY_CHANGED, evidence, remedy), steps=())
        members_with_data = [member for member in cluster.healthy_voters if member.name not in lacking]
        if len(members_with_data) >= cluster.majority:
            if not any(member.name == host.name and member.id and member.started for member in cluster.members):
                continue  # that database is of a member that was removed
            problem = replace(problem, cured_by=(Cure.REPLACE,), prevents=frozenset(), remedy=REPLACE_MEMBER_REMEDY)
        if _is_left_over(cluster, former.ago):
            problem = replace(problem, severity=ProblemSeverity.RISK, prevents=frozenset(), cured_by=())
        yield problem


@Analyzer
def kept_data(facts: Facts) -> Iterator[Problem]:
    """Yield the hosts on which `finish` has kept something for over a week."""
    for host in facts.hosts:
        old = [directory for directory in host.kept or () if directory.age > 7 * _DAY]
        if not old:
            continue
        days = max(directory.age for directory in old) // _DAY
        paths = list_first_few([directory.path for directory in old], 3)
        plan_names = listed(dict.fromkeys(plan_name_in(directory.run) for directory in old))
        evidence = f"`runbook finish` has kept {paths} on {host.name} for {days} days, with the Secrets of that time"
        remedy = f"{causes.KEPT_DATA_OLD.remedy}, where PLAN is a plan with the name {plan_names}"
        yield causes.KEPT_DATA_OLD.report(host.name, evidence, remedy=remedy, margin=-days)


@Analyzer
def named_backup(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Report a single backup that the user has named, if it cannot be used. One that is out of reach may be intact.

    If the cluster does not serve its data, the verdict deals with that backup.
    """
    cluster = facts.etcd
    if not cluster or cluster.snapshot.store or not cluster.serves_its_data:
        return
    unread = cluster.unread_source or cluster.snapshot.unreadable
    if not unread or unread.was_found:
        return
    if unread.is_damaged or not cluster.snapshot.url:
        remedy = "if you have named the right file, find out why it cannot be used, and take a new snapshot"
        yield BACKUP_FAILED.report("", f"the backup that you named cannot be used: {unread.why}", remedy=remedy)
    else:
        yield NotChecked("backups", "", unread.why)


@Analyzer
def newest_backup(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Report a backup that is unusable, old or missing. A store that does not answer may still have one."""
    store = facts.etcd.snapshot.store if facts.etcd else None
    if not store:
        return
    if store.failed:
        yield BACKUP_FAILED.report("", f"the newest backup in {store.url} cannot be used: {store.failed}")
    if store.trouble:
        yield NotChecked("backups", "", store.trouble)
    elif store.newest is None:
        yield BACKUP_OLD.report("", f"{store.url} has no usable backup")
    elif (age := store.listed - store.newest) > MAX_BACKUP_AGE:
        yield BACKUP_OLD.report(
            "", f"the newest backup in {store.url} is {age.days} days old, from {utc(store.newest)}"
        )
