"""Choose the member to take a snapshot from: one with the best data and a leader, preferably a follower.

All hosts are asked in parallel, and every unusable one is reported. Nothing is changed.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial

from runbook.backup import differing_members
from runbook.backup.arguments import advise_listing
from runbook.backup.capture import TIDY, capture_directory
from runbook.backup.etcd_tools import upload_names
from runbook.backup.unfinished_run import Ask, lock_question, locked_error, parse_holder, require_no_outage
from runbook.base import untrusted
from runbook.base.errors import HostLocked, Refused, RepeatCommand
from runbook.control_plane.facts.causes.certificates import EXPIRED, EXPIRES_SOON
from runbook.control_plane.facts.certificate_flaws import find_flaws
from runbook.control_plane.facts.collectors import certificates
from runbook.control_plane.facts.records.certificates import ETCD_CA, ETCD_CLIENT, Credential
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.requests import parse_member_state, parse_roster
from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.commands import read_only_script, runtime_command, ssh_command
from runbook.hosts.programs import etcd, kubeadm_certificates, open_database, tools
from runbook.hosts.programs.etcd import EndpointStatus
from runbook.hosts.programs.host_config import ETCD_PREFIX, ApiServerConfig
from runbook.hosts.programs.member_questions import member_list_question, status_question
from runbook.plan.backup_plan import Backup
from runbook.plan.host_lock import LockHolder
from runbook.plan.plan import Node
from runbook.plan.repairs import CORRUPT
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.timeouts import with_longer_timeout
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight import client_access, etcd_tools, workspace

MAX_CLOCK_SKEW = 60.0
"""Seconds by which a host's clock may differ from this machine's without a warning; the login counts too."""


@dataclass(frozen=True)
class ChosenMember:
    """The chosen member and its status. ``fingerprints`` as in a sidecar; ``warnings`` are for the responder."""

    target: Target
    status: EndpointStatus
    kubernetes: str
    fingerprints: Mapping[str, str]
    warnings: tuple[str, ...] = ()
    prefix: str = ETCD_PREFIX
    """The API server's ``--etcd-prefix``."""
    tools: Mapping[str, str] = field(default_factory=dict)
    """The paths of etcdctl and etcdutl on the host, which may be in etcd's image."""
    members_differ: bool = False
    is_current: bool = True
    """Whether the member has caught up with a leader."""
    spares: tuple[ChosenMember, ...] = ()
    """The other usable members with the same data, for the case that this one's snapshot is damaged."""
    members_agree: bool = False
    """Every member is in the plan, is usable, has a leader, and has the same data."""
    unusable: int = 0
    """How many members of the plan cannot give a current snapshot."""
    unplanned: int = 0
    """How many members of the cluster the plan lacks."""
    hosts_time: datetime | None = None
    """The latest of the hosts' clocks."""
    locked_by: str = ""
    """The run that has locked a host, if any."""

    @property
    def node(self) -> Node:
        """The member's node."""
        return self.target.node


@dataclass
class _HostReport:
    """One host's answers. ``why``: the reason it is unusable, ``do``: how to fix that; both "" if it is usable."""

    target: Target
    lock_holder: LockHolder | None = None
    status: EndpointStatus | None = None
    kubernetes: str = ""
    prefix: str = ""
    fingerprints: dict[str, str] = field(default_factory=dict)
    now: datetime | None = None
    why: str = ""
    do: str = ""
    warnings: list[str] = field(default_factory=list)
    certificate_fault: str = ""
    """Why a client cannot use its certificate."""
    tools: dict[str, str] = field(default_factory=dict)
    members: Sequence[etcd.Member] = ()

    @property
    def is_usable(self) -> bool:
        return bool(self.status and not self.why)

    @property
    def is_current(self) -> bool:
        """True if the member has a leader, and has answered with the member list.

        A member lists the others only once it has applied all that a leader has committed. That also holds during an
        alarm.
        """
        return bool(self.status and self.status.leader and self.members)

    @property
    def accused(self) -> set[int]:
        """The member IDs in the alarms CORRUPT. Each member reports those of the whole cluster."""
        alarms = self.status.alarms if self.status else ()
        return {member for member, kind in alarms if kind == CORRUPT}


def targets(backup: Backup) -> list[Target]:
    """Return every host of the plan."""
    return [Target(backup.hosts, RunInputs(run="snapshots"), node) for node in backup.hosts.nodes]


def choose(backup: Backup, hosts: Hosts, now: datetime) -> ChosenMember:
    """Ask all hosts and choose a member. Raises Refused if none is usable, HostLocked if a run is in the way."""
    all_targets = targets(backup)
    reports = _ask_all(hosts, all_targets)
    current = [host for host in reports if host.is_usable and host.is_current]
    candidates = current or [host for host in reports if host.is_usable]
    if not candidates:
        locks = (locked_error(host.target, host.lock_holder) for host in reports if host.lock_holder)
        raise next(locks, None) or _no_member_error(backup, reports)
    clusters = {host.status.cluster_id for host in candidates if host.status}
    if len(clusters) > 1:
        raise _several_clusters_error(backup, candidates)

    statuses = {host.target.name: host.status for host in reports if host.status}
    difference = differing_members.find(hosts, {target.name: target for target in all_targets}, statuses)
    candidates.sort(key=lambda host: (difference.rank_of(host.target.name), _preference(host)))
    best = candidates[0]
    members_differ = bool(difference.sides) or any(host.accused for host in reports)
    unplanned = _find_unplanned(best.members, reports)
    warnings = tuple(_warnings_about_choice(reports, best, difference, unplanned, now))
    prefix = next((host.prefix for host in (best, *reports) if host.prefix), ETCD_PREFIX)
    best_side = difference.rank_of(best.target.name)
    first, *spares = (
        ChosenMember(
            host.target,
            host.status,
            host.kubernetes,
            host.fingerprints,
            warnings,
            prefix,
            host.tools,
            members_differ,
            host.is_current,
        )
        for host in candidates
        if host.status and difference.rank_of(host.target.name) == best_side
    )
    return replace(
        first,
        spares=tuple(spares),
        members_agree=not members_differ and not unplanned and len(current) == len(reports),
        unusable=len(reports) - len(current),
        unplanned=len(unplanned),
        hosts_time=max((host.now for host in reports if host.now), default=None),
        locked_by=next((host.lock_holder.run for host in reports if host.lock_holder), ""),
    )


def _warnings_about_choice(
    reports: Sequence[_HostReport],
    best: _HostReport,
    difference: differing_members.DataDifference,
    unplanned: Sequence[str],
    now: datetime,
) -> Iterator[str]:
    yield from (f"{host.target.name}: {host.why}; to fix it: {host.do}" for host in reports if host.why)
    yield from (f"{host.target.name}: {text}" for host in reports for text in host.warnings)
    if difference.sides:
        differs = "differs" if difference.is_confirmed else "may differ, and not all have answered a second time"
        yield (
            f"the members' data {differs}: {difference.evidence}. {best.target.name} is chosen for the snapshot, and "
            "no old snapshot is removed until the members agree. Run `runbook triage` with all hosts"
        )
    elif any(host.accused for host in reports):
        yield (
            f"etcd has the alarm CORRUPT. It does not name {best.target.name}, which is chosen for the snapshot, but "
            "it may blame the wrong member. No old snapshot is removed. Run `runbook triage --deep` with all hosts"
        )
    skew = (best.now - now).total_seconds() if best.now else 0
    if abs(skew) > MAX_CLOCK_SKEW:
        direction = "ahead of" if skew > 0 else "behind"
        yield f"the clock of {best.target.name} is {abs(skew):.0f} s {direction} this machine's clock"
    if unplanned:
        yield (
            f"the plan lacks the members {', '.join(unplanned)}, so runbook does not compare their data, and cannot "
            "take a snapshot from them if the other members fail: add them to spec.nodes"
        )


def _ask_all(hosts: Hosts, all_targets: Sequence[Target]) -> list[_HostReport]:
    """Ask all hosts about their member and their lock, and return a report for each.

    Raises HostLocked during the outage of a run. A run locks a majority of the hosts. So if a majority serves without a
    lock, a locked host has only missed the end of its run, and is passed over.
    """
    questions = {target.name: _questions(target) for target in all_targets}
    results = hosts.ask(
        {
            target.name: [*questions[target.name].values(), *etcd_tools.inventory_questions(target)]
            for target in all_targets
        }
    )
    reports = []
    for target in all_targets:
        answers = dict(zip(questions[target.name], results[target.name], strict=False))
        inventory = results[target.name][len(answers) :]
        reports.append(_evaluate_answers(target, answers, inventory))
    serving_unlocked = [host for host in reports if host.is_current and not host.lock_holder]
    for host in reports:
        try:
            require_no_outage(host.target, host.lock_holder, partial(_ask_one, hosts, host.target))
        except HostLocked as error:
            if len(serving_unlocked) <= len(reports) // 2:
                raise
            host.status = None  # it may have the data from before that run
            host.why = f"it is skipped, because {error.message}"
            host.do = "see `runbook status` on the machine where that run began"
    return reports


def _ask_one(hosts: Hosts, target: Target, commands: Sequence[Command]) -> Sequence[Result]:
    return hosts.ask({target.name: commands})[target.name]


def _find_unplanned(members: Sequence[etcd.Member], reports: Sequence[_HostReport]) -> list[str]:
    """Return the names of the voters that are no node of the plan."""
    ids = {host.status.member_id for host in reports if host.status}
    names = {host.target.name for host in reports}
    voters = [member for member in members if member.name and not member.is_learner]
    return [member.name for member in voters if member.id not in ids and member.name not in names]


def describe_host(target: Target, ask: Ask) -> tuple[str, dict[str, str]]:
    """Return one host's Kubernetes version and CA fingerprints, as far as known."""
    questions = _questions(target)
    config, certs = ask([questions["config"], questions["certificates"]])
    report = _HostReport(target)
    _check_certificates(report, certs)
    return _kubernetes_version(supervisor(target).parse_config(config).api), report.fingerprints


def _preference(report: _HostReport) -> tuple[int, bool, bool]:
    """Sort key: errors last, and followers before the busier leader. Without a leader, the furthest first."""
    status = report.status
    if status is None:
        return 0, True, True
    furthest_first = 0 if report.is_current else -status.revision
    is_leader = status.leader == status.member_id
    return furthest_first, bool(status.errors), is_leader


def _questions(target: Target) -> dict[str, Command]:
    paths = target.node.paths
    return {
        "lock": lock_question(target),
        "config": supervisor(target).read_config(),
        "certificates": certificates.question(_certificate_files(target.node)),
        "status": with_longer_timeout(status_question(target)),
        "members": with_longer_timeout(member_list_question(target)),
        "tls": client_access.handshake_question(target, client_access.candidate_key_pairs(paths)),
        "database": open_database.can_send_question(target),
        "tidy": read_only_script(TIDY, capture_directory(target)),
        "workspace": read_only_script(workspace.OWNERS_SCRIPT, paths.workspace),
    }


def _certificate_files(node: Node) -> list[Credential]:
    """Return the client certificate and its CA, and the CAs that distinguish one cluster from another."""
    return [*certificates.list_authorities(node), Credential(role=ETCD_CLIENT, path=node.paths.etcd_cert)]


def _evaluate_answers(target: Target, answers: Mapping[str, Result], inventory: Sequence[Result]) -> _HostReport:
    """Evaluate one host's answers; report only the first reason why it is unusable."""
    report = _HostReport(target, parse_holder(answers["lock"]))
    needed = [answer for name, answer in answers.items() if name != "members"]
    unanswered = next((result for result in (*needed, *inventory) if result.unknown), None)
    if unanswered:
        report.why = unanswered.tail()
        report.do = ssh_command(target.node, "true")
        return report
    report.members = parse_roster(answers["members"]).members
    uploads = upload_names(target.plan)
    report.tools = {name: tool.path for name, tool in tools.parse_located(inventory[-1]).items() if tool.path}
    api = supervisor(target).parse_config(answers["config"]).api
    report.kubernetes = _kubernetes_version(api)
    report.prefix = api.etcd_prefix if api else ""
    path = target.node.paths.workspace
    open_places = workspace.find_writable_directories(answers["workspace"], path)
    if open_places is None:
        report.why = f"the owner of {path} cannot be read"
        report.do = ssh_command(target.node, "ls", "-ld", path)
    elif open_places:  # root runs etcdctl from there
        report.why = f"users other than root can change programs that run as root in {path}: {', '.join(open_places)}"
        report.do = workspace.MAKE_PRIVATE
    elif "etcdctl" not in (*report.tools, *uploads):
        where = " on the host" if target.plan.runs_as.etcd_unit else ", neither on the host nor in etcd's image"
        report.why = f"etcdctl not found{where}"
        report.do = "install the package etcd-client on the host, or set spec.tools.etcdctl or spec.tools.upload"
    else:
        report.why, report.do = _check_certificates(report, answers["certificates"])
        if not report.why:
            _check_etcd(report, parse_member_state(answers["status"]), client_access.parse_handshakes(answers["tls"]))
    if not report.why and answers["database"].code == open_database.CANNOT_SEND:
        report.why = open_database.WHY_NO_SNAPSHOT
        report.do = open_database.advise_on_deleted_database(target)
    optional_tools = ("crictl", "kubectl") if target.plan.runs_as.etcd_unit else ()  # the host may have no API server
    if lack := etcd_tools.find_missing_programs(inventory[:2], (*uploads, *optional_tools)):
        report.warnings.append(str(lack))
    return report


def _kubernetes_version(api: ApiServerConfig | None) -> str:
    """Return the Kubernetes version from the API server's image, "" if unknown."""
    if not api:
        return ""
    version = re.search(r":(v\d+\.\d+\.\d+[\w.-]*)(@.*)?$", api.image)
    return version[1] if version else ""


def _check_certificates(report: _HostReport, result: Result) -> tuple[str, str]:
    """Return why the certificates prevent access to etcd, and the fix. Records the fingerprints of readable CAs."""
    node = report.target.node
    try:
        host_certificates = certificates.parse_answer(_certificate_files(node), result)
    except untrusted.ParseError as error:
        list_files = ssh_command(node, "ls", "-laR", kubeadm_certificates.kubeadm_pki_directory(node))
        return f"the certificates cannot be read: {error}", list_files
    report.now = datetime.fromtimestamp(host_certificates.now, UTC)
    for file in host_certificates.files:
        if file.role == ETCD_CLIENT and not file.for_clients:
            report.certificate_fault = client_access.SERVER_ONLY
    report.fingerprints = certificates.fingerprints(node, host_certificates)
    for flaw in find_flaws(host_certificates):
        if flaw.file.role not in (ETCD_CA, ETCD_CLIENT):
            continue
        if flaw.cause is EXPIRED:
            return str(flaw), _renewal_advice(report.target, flaw.path)
        if flaw.cause is EXPIRES_SOON:
            report.warnings.append(f"{flaw}; to renew it: {_renewal_advice(report.target, flaw.path)}")
    return "", ""


def _renewal_advice(target: Target, path: str) -> str:
    node = target.node
    if target.plan.runs_as.etcd_unit:
        return "issue the certificate again, with the tool that installed the cluster"
    if path == node.paths.etcd_ca:
        return "kubeadm does not renew a CA: replace it by hand"
    restart = f"move its manifest out of {node.paths.manifests}, and back after 30 s"
    if path != f"{kubeadm_certificates.etcd_certificate_directory(node)}/server.crt":
        return ssh_command(node, "kubeadm", "certs", "renew", kubeadm_certificates.renewal_name(path))
    renew = ssh_command(node, "kubeadm", "certs", "renew", "etcd-server")
    return f"{renew}, then, on that host, restart etcd: {restart}"


def _check_etcd(report: _HostReport, state: MemberState, tried: Sequence[client_access.HandshakeResult]) -> None:
    inspect_command = runtime_command(report.target.node, "crictl", "ps", "-a", "--name", "etcd")
    if unit := report.target.plan.runs_as.etcd_unit:
        inspect_command = ssh_command(report.target.node, "systemctl", "status", unit)
    report.status = state.status
    is_refused = report.status is None and any(attempt.verdict in ("refused", "unusable") for attempt in tried[:1])
    if is_refused or client_access.is_denied(tried):
        path = report.target.node.paths.etcd_cert
        why = report.certificate_fault or tried[0].why
        report.why = f"etcd rejects {path}: {why}"
        report.do = client_access.advise_on_refused_certificate(report.target.node, tried)
    elif report.status is None:
        report.why = f"etcd does not answer: {state.said}"
        report.do = inspect_command
    elif report.status.is_learner:
        report.why = "the member is a learner, which has no vote and may lack data"
        report.do = inspect_command
    elif report.status.member_id in report.accused:
        report.why = "the member has the alarm CORRUPT: its data differs from that of the other members"
        report.do = "replace that member; its snapshot would have damaged data"
    elif report.accused - {member.id for member in report.members}:
        report.why = "etcd has the alarm CORRUPT, and nothing shows which member's data is damaged"
        report.do = "run `runbook triage --deep` with all hosts"
    elif not report.is_current:
        report.warnings.append(f"etcd has no leader, so its data may be old; to examine it: {inspect_command}")
    elif state.lacks_space:
        report.warnings.append(
            "etcd has the alarm NOSPACE, and refuses writes; `runbook triage` writes a plan for the repair"
        )
    else:
        report.warnings += [f"etcd says: {error}" for error in report.status.errors]


def _no_member_error(backup: Backup, reports: Sequence[_HostReport]) -> Refused:
    members = [
        f"  {host.target.name} ({host.target.node.host}): {host.why}\n    to fix it: {host.do}" for host in reports
    ]
    return Refused(
        "\n".join([f"no member of {backup.name} can provide a snapshot:", *members]),
        reference="no-member-fit",
        facts="no snapshot was taken, and nothing was changed",
        meaning="the previous snapshot is still the newest",
        next=(advise_listing(backup.file), RepeatCommand.unchanged("once one member is fixed")),
    )


def _several_clusters_error(backup: Backup, candidates: Sequence[_HostReport]) -> Refused:
    ids: Iterator[str] = (f"{host.target.name} in {host.status.cluster_id:x}" for host in candidates if host.status)
    return Refused(
        f"the members belong to different clusters: {', '.join(ids)}",
        reference="several-clusters",
        facts="no snapshot was taken, and nothing was changed",
        meaning="a member was restored or started alone; only you can say which cluster to save",
        next=(RepeatCommand.unchanged("with a plan that has only the nodes of one cluster"),),
    )
