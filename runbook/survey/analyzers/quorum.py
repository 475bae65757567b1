"""Who is a member, who serves, and what etcd refuses."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.base.errors import NextStep
from runbook.base.text import listed
from runbook.cluster.etcd_config import FORCE
from runbook.hosts.commands import ssh_command
from runbook.model.repairs import NOSPACE
from runbook.model.services import ETCD
from runbook.survey import logs
from runbook.survey.analyzing import Analyzer
from runbook.survey.cause import Look, Problem, Severity
from runbook.survey.causes import quorum as causes
from runbook.survey.facts import Facts, NotChecked
from runbook.survey.facts.etcd import NOT_NAMED, Cluster, Member, names
from runbook.survey.members import process_of


@Analyzer
def silent_hosts(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield the hosts that were not read. One whose etcd serves only lacks a login."""
    if not (c := facts.etcd):
        return
    for m in (*c.members, *c.clients):
        if not (m.silent and m.started):
            continue
        remedy = f"bring {m.name} back: check the power, the network and sshd"
        why = m.why or "no answer"
        if login := c.failed_login(m):
            remedy = login.remedy
            why = login.says
        elif m.why == NOT_NAMED:
            remedy = f"let triage log in to {m.name} too, with --host"
        if not m.node.is_member:
            says = f"the API server's host {m.name} could not be read: {why}"
            yield causes.API_HOST_SILENT.seen(m.name, says, remedy=remedy)
        elif m.serves or m.broken:
            yield NotChecked("host", m.name, f"the host of {m.name}: {why}" + (f"; {remedy}" if login else ""))
        elif login:
            says = f"triage could not log in to {m.name}, where etcd and its data may be well: {why}"
            steps = (Look(login.command, login.does),) if login.command else ()
            yield causes.LOGIN_REFUSED.seen(m.name, says, remedy=remedy, steps=steps)
        else:
            says = f"the data of {m.name} could not be read, and may be intact: {why}"
            yield causes.HOST_SILENT.seen(m.name, says, remedy=remedy)


@Analyzer
def members(facts: Facts) -> Iterator[Problem]:
    """Yield the members that do not serve or vote, although their data may be usable."""
    if not (c := facts.etcd):
        return
    for m in (*c.members, *c.clients):
        if m.silent:
            continue
        if process_of(facts, m.name).is_fenced:
            can_join = m.node.is_member and (c.quorum or m.broken)
            says = f"{m.name} is fenced, so nothing starts there"
            yield causes.FENCED.seen(m.name, says, service=ETCD, cured_by=None if can_join else ())
        elif m.broken or not m.node.is_member:
            continue
        elif not m.serves:
            yield _without_leader(facts, c, m)
        elif m.learner:
            says = f"{m.name} is a learner: it has no vote, and refuses its API server's requests"
            yield causes.LEARNER.seen(m.name, says, service=ETCD)


def _without_leader(facts: Facts, c: Cluster, m: Member) -> Problem:
    """Return a member that does not serve. If enough others run, those that are stopped do not account for that."""
    awaited = _find_awaited(facts, c)
    host = facts.host(m.name)
    service = host.services.of(ETCD) if host and host.services else None
    if service and service.running is False:
        says = f"etcd does not run on {m.name}"
        awaited = []
    else:
        says = f"etcd on {m.name} {'has no leader' if m.answers else 'does not answer'}"
        said = logs.decisive(service.log if service else ()) or (host.member.said if host and host.member else "")
        says += f": {said}" if said else ""
    log = ssh_command(m.node, *service.show_log) if service and service.show_log else ""
    peers = f"that the other members can reach {listed(m.node.peer_urls)}, and " if c.voters > 1 else ""
    return causes.NO_LEADER.seen(
        m.name,
        says,
        service=ETCD,
        remedy=f"read etcd's log; check {peers}that its disk is not slow",
        steps=(Look(log, f"shows the log of etcd on {m.name}"),) if log else (),
        details={causes.WAITS_FOR: " ".join(one.name for one in awaited)},
        explains=None if c.stacked else (),  # otherwise its API server uses the other members too
    )


def _find_awaited(facts: Facts, cluster: Cluster) -> Sequence[Member]:
    """Return the members whose faults would account for the lack of a leader."""
    if cluster.quorum:
        return []
    usable = [member for member in cluster.voting if not (member.silent or member.broken)]
    running = [member for member in usable if not process_of(facts, member.name).is_stopped]
    return running if len(running) >= cluster.majority else cluster.members


@Analyzer
def quorum(facts: Facts) -> Iterator[Problem]:
    """Yield what is wrong with the cluster as a whole."""
    c = facts.etcd
    if not c or not c.members:
        return
    if c.runs_elsewhere:
        yield causes.NOT_NAMED.seen("", "; ".join(one.says for one in c.runs_elsewhere))
    if c.awaits_removed and not c.viable:
        left = names([m for m in c.voting if not m.broken])
        says = f"{left} stopped before the removal of a member was on record, so a quorum needs {c.majority} votes"
        yield causes.REMOVAL_UNRECORDED.seen("", says)
    has_read_all = c.roster and not (c.runs_elsewhere or any(m.silent and m.started for m in c.voting))
    if not (c.quorum or has_read_all):
        yield causes.NO_QUORUM.seen("", "no member serves on the hosts that were read")
    elif not c.quorum:
        yield causes.NO_QUORUM.seen("", f"no member serves; a quorum needs {c.majority} of {c.voters}")
    elif c.voters == 2:
        yield causes.TWO_VOTERS.seen("", "the cluster has two voters, and stops if either fails")


@Analyzer
def alarms(facts: Facts) -> Iterator[Problem]:
    """Yield etcd's alarms."""
    for alarm in facts.etcd.alarms if facts.etcd else ():
        says = f"etcd refuses writes because of the alarm {alarm}"
        if alarm == NOSPACE:
            yield causes.QUOTA_EXCEEDED.seen("", f"{says}: its database has reached the quota{_content(facts)}")
        else:
            yield causes.CORRUPT_ALARM.seen("", says)


def _content(facts: Facts) -> str:
    """Return the end of a sentence that says what fills the database; "" if that is unknown."""
    for host in facts.hosts:
        if host.usage and host.member and host.member.status:
            return f"; {host.usage.described(host.member.status.db_size)}"
    return ""


@Analyzer
def destructive_settings(facts: Facts) -> Iterator[Problem]:
    """Yield the settings that destroy data. They are no reason to start a member that is down."""
    for m in facts.etcd.members if facts.etcd else ():
        host = facts.host(m.name)
        process = process_of(facts, m.name)
        dangers = host.services.dangers if host and host.services else ()
        if process.forces_new_cluster:
            dangers = dangers[1:]  # that flag comes first
            yield causes.FORCES_NEW_CLUSTER.seen(
                m.name,
                f"etcd on {m.name} has {process.place_of(FORCE)}, so its next start drops all others",
                remedy=process.advise_against_force(m.name),
                severity=Severity.FAULT if m.serves and not m.broken else Severity.RISK,
            )
        for danger in dangers:
            # Only a pod has further dangers, such as its mounts.
            files = listed(process.place_of("proxy").files) if process.unit else process.settings_file
            where = f"{files} on {m.name}"
            yield causes.FLAG_DESTROYS_DATA.seen(m.name, f"{where}: {danger}", remedy=f"correct {where}")


@Analyzer
def without_plan(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield why the hosts make no plan. That is only a risk while an API server works."""
    refusal = facts.etcd.no_plan if facts.etcd else None
    if refusal and refusal.id == causes.NO_ROOM.id:
        yield causes.NO_ROOM.seen("", refusal.says)
    elif refusal:
        works = any(host.api and host.api.ready for host in facts.hosts)
        yield causes.NO_PLAN.seen(
            "",
            f"{refusal.says} [{refusal.id}]",
            remedy=refusal.remedy,
            severity=Severity.RISK if works else Severity.FAULT,
            steps=(NextStep(refusal.command, refusal.does),) if refusal.command else (),
        )
        yield NotChecked("data", "", "etcd's data and member list, because the hosts' settings do not show the cluster")
