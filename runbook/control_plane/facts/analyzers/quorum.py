"""Who is a member, who serves, and what etcd refuses."""

from collections.abc import Iterator, Sequence

from runbook.base.errors import NextStep
from runbook.base.text import listed
from runbook.control_plane.facts import logs
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import InspectionStep, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import quorum as causes
from runbook.control_plane.facts.causes.machine import OVERLOADED
from runbook.control_plane.facts.members import is_quorum_unknown, is_status_unknown, process_of
from runbook.control_plane.facts.records import Facts, NotChecked
from runbook.control_plane.facts.records.etcd import NOT_NAMED, ClusterFacts, MemberFacts, list_names
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.etcd_config import FORCE_NEW_CLUSTER
from runbook.plan.repairs import NOSPACE
from runbook.plan.services import ETCD


@Analyzer
def silent_hosts(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield the hosts that were not read. One whose etcd serves only lacks a login."""
    if not (cluster := facts.etcd):
        return
    for member in (*cluster.members, *cluster.clients):
        if not (member.is_silent and member.started):
            continue
        remedy = f"bring {member.name} back: check the power, the network and sshd"
        why = member.why or "no answer"
        if login := cluster.failed_login(member):
            remedy = login.remedy
            why = login.says
        elif member.why == NOT_NAMED:
            remedy = f"let triage log in to {member.name} too, with --host"
        if not member.node.is_member:
            evidence = f"the API server's host {member.name} could not be read: {why}"
            yield causes.API_HOST_SILENT.report(member.name, evidence, remedy=remedy)
        elif member.serves or member.is_broken:
            yield NotChecked(
                "host", member.name, f"the host of {member.name}: {why}" + (f"; {remedy}" if login else "")
            )
        elif login:
            evidence = f"triage could not log in to {member.name}, where etcd and its data may be fine: {why}"
            steps = (InspectionStep(login.command, login.does),) if login.command else ()
            yield causes.LOGIN_REFUSED.report(member.name, evidence, remedy=remedy, steps=steps)
        else:
            evidence = f"the data of {member.name} could not be read, and may be intact: {why}"
            if any(overload.address == member.node.host for overload in facts.overloads):
                remedy = f"on {member.name}, {OVERLOADED.remedy}"
            yield causes.HOST_SILENT.report(member.name, evidence, remedy=remedy)


@Analyzer
def members(facts: Facts) -> Iterator[Problem]:
    """Yield the members that do not serve or vote, although their data may be usable."""
    if not (cluster := facts.etcd):
        return
    for member in (*cluster.members, *cluster.clients):
        if member.is_silent:
            continue
        if process_of(facts, member.name).is_fenced:
            can_join = member.node.is_member and (cluster.has_quorum or member.is_broken)
            evidence = f"{member.name} is fenced, so nothing starts there"
            yield causes.FENCED.report(member.name, evidence, service=ETCD, cured_by=None if can_join else ())
        elif member.is_broken or not member.node.is_member:
            continue
        elif not (member.serves or is_status_unknown(facts, member.name)):
            yield _report_no_leader(facts, cluster, member)
        elif member.learner:
            evidence = f"{member.name} is a learner: it has no vote, and refuses its API server's requests"
            yield causes.LEARNER.report(member.name, evidence, service=ETCD)


def _report_no_leader(facts: Facts, cluster: ClusterFacts, member: MemberFacts) -> Problem:
    """Return a member that does not serve. If enough others run, those that are stopped do not account for that."""
    awaited = _find_awaited(facts, cluster)
    host = facts.host(member.name)
    service = host.services.named(ETCD) if host and host.services else None
    overloaded_hosts = facts.find_overloaded((host, host.member.said)) if host and host.member else ()
    if service and service.running is False:
        evidence = f"etcd does not run on {member.name}"
        awaited = []
        overloaded_hosts = ()
    else:
        evidence = f"etcd on {member.name} {'has no leader' if member.answers else 'does not answer'}"
        error = logs.quote_decisive_line(service.log if service else ()) or (
            host.member.said if host and host.member else ""
        )
        evidence += f": {error}" if error else ""
    log = ssh_command(member.node, *service.show_log) if service and service.show_log else ""
    peers = f"that the other members can reach {listed(member.node.peer_urls)}, and " if cluster.voters > 1 else ""
    return causes.NO_LEADER.report(
        member.name,
        evidence,
        service=ETCD,
        remedy=f"read etcd's log; check {peers}that its disk is not slow",
        steps=(InspectionStep(log, f"shows the log of etcd on {member.name}"),) if log else (),
        details={causes.WAITS_FOR: " ".join(other.name for other in awaited)},
        explains=None if cluster.stacked else (),  # otherwise its API server uses the other members too
        overloaded_hosts=overloaded_hosts,
    )


def _find_awaited(facts: Facts, cluster: ClusterFacts) -> Sequence[MemberFacts]:
    """Return the members whose faults would account for the lack of a leader."""
    if cluster.has_quorum:
        return []
    usable = [member for member in cluster.voting_members if not (member.is_silent or member.is_broken)]
    running = [member for member in usable if not process_of(facts, member.name).is_stopped]
    return running if len(running) >= cluster.majority else cluster.members


@Analyzer
def quorum(facts: Facts) -> Iterator[Problem]:
    """Yield what is wrong with the cluster as a whole."""
    cluster = facts.etcd
    if not cluster or not cluster.members:
        return
    if cluster.unnamed_running_members:
        yield causes.NOT_NAMED.report("", "; ".join(unnamed.says for unnamed in cluster.unnamed_running_members))
    if cluster.awaits_removed_member and not cluster.is_viable:
        survivors = list_names([member for member in cluster.voting_members if not member.is_broken])
        votes = cluster.majority
        evidence = f"{survivors} stopped before the removal of a member was on record, so a quorum needs {votes} votes"
        yield causes.REMOVAL_UNRECORDED.report("", evidence)
    if is_quorum_unknown(facts, cluster):
        return
    has_silent_voter = any(member.is_silent and member.started for member in cluster.voting_members)
    has_read_all = cluster.roster and not (cluster.unnamed_running_members or has_silent_voter)
    if not (cluster.has_quorum or has_read_all):
        yield causes.NO_QUORUM.report("", "no member serves on the hosts that were read")
    elif not cluster.has_quorum:
        yield causes.NO_QUORUM.report("", f"no member serves; a quorum needs {cluster.majority} of {cluster.voters}")
    elif cluster.voters == 2:
        yield causes.TWO_VOTERS.report("", "the cluster has two voting members, and stops if either fails")


@Analyzer
def alarms(facts: Facts) -> Iterator[Problem]:
    """Yield etcd's alarms."""
    for alarm in facts.etcd.alarms if facts.etcd else ():
        evidence = f"etcd refuses writes because of the alarm {alarm}"
        if alarm == NOSPACE:
            yield causes.QUOTA_EXCEEDED.report(
                "", f"{evidence}: its database has reached the quota{_describe_usage(facts)}"
            )
        else:
            yield causes.CORRUPT_ALARM.report("", evidence)


def _describe_usage(facts: Facts) -> str:
    """Return the end of a sentence that says what fills the database; "" if that is unknown."""
    for host in facts.hosts:
        if host.usage and host.member and host.member.status:
            return f"; {host.usage.describe(host.member.status.db_size)}"
    return ""


@Analyzer
def destructive_settings(facts: Facts) -> Iterator[Problem]:
    """Yield the settings that destroy data. They are no reason to start a member that is down."""
    for member in facts.etcd.members if facts.etcd else ():
        host = facts.host(member.name)
        process = process_of(facts, member.name)
        dangers = host.services.dangers if host and host.services else ()
        if process.forces_new_cluster:
            dangers = dangers[1:]  # that flag comes first
            yield causes.FORCES_NEW_CLUSTER.report(
                member.name,
                f"etcd on {member.name} has {process.place_of(FORCE_NEW_CLUSTER)}, so its next start removes all "
                "other members",
                remedy=process.advise_against_force(member.name),
                severity=ProblemSeverity.FAULT if member.serves and not member.is_broken else ProblemSeverity.RISK,
            )
        for danger in dangers:
            # Only a pod has further dangers, such as its mounts.
            files = listed(process.place_of("proxy").files) if process.unit else process.settings_file
            where = f"{files} on {member.name}"
            yield causes.FLAG_DESTROYS_DATA.report(member.name, f"{where}: {danger}", remedy=f"correct {where}")


@Analyzer
def without_plan(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield why the hosts make no plan. That is only a risk while an API server works."""
    refusal = facts.etcd.no_plan if facts.etcd else None
    if refusal and refusal.id == causes.NO_ROOM.id:
        yield causes.NO_ROOM.report("", refusal.says)
    elif refusal and refusal.id == causes.HOSTS_EMPTY.id:
        steps = (NextStep(refusal.command, refusal.does),)
        yield causes.HOSTS_EMPTY.report("", refusal.says, remedy=refusal.remedy, steps=steps)
    elif refusal:
        works = any(host.api and host.api.ready for host in facts.hosts)
        yield causes.NO_PLAN.report(
            "",
            f"{refusal.says} [{refusal.id}]",
            remedy=refusal.remedy,
            severity=ProblemSeverity.RISK if works else ProblemSeverity.FAULT,
            steps=(NextStep(refusal.command, refusal.does),) if refusal.command else (),
        )
        yield NotChecked("data", "", "etcd's data and member list, because the hosts' settings do not show the cluster")
