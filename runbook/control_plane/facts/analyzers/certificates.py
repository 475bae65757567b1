"""Weigh the flaws of certificates. A service that works has read its files earlier, so their flaws are risks."""

import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.base.pasting import format_command
from runbook.base.text import listed
from runbook.control_plane.facts import reissuing
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import COMMAND_DETAIL, Cause, Cure, Need, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import certificates as causes
from runbook.control_plane.facts.causes.certificates import EXPIRES_SOON, KUBECONFIG_STALE
from runbook.control_plane.facts.causes.kubelet import CANNOT_ROTATE
from runbook.control_plane.facts.certificate_flaws import (
    SHARED_ROLES,
    VALIDITY_CAUSES,
    CertificateFlaw,
    describe_remedy,
    find_disagreeing_hosts,
    find_flaws,
    find_shared_files,
    stops_kubelet,
)
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records import certificates as roles
from runbook.control_plane.facts.records.certificates import ADMIN, PERSONAL, Certificates, Credential, CredentialKind
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.control_plane.facts.records.nodes import LeaseState
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.identity import BY_KUBEADM
from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import Node
from runbook.plan.services import API_SERVER, CONTROLLERS, ETCD

_LOG_EFFECTS = ("certificate-unusable", "dependency-was-down")
_CLIENT_EFFECTS = ("credentials-rejected", "endpoint-certificate", "kubeconfig-stale")
_NO_SERVER = "kubeconfig-server-unreachable"
_NODE_EFFECTS = ("node-not-ready", "workers-not-ready")
_API_EFFECTS = (
    *_LOG_EFFECTS,
    *_CLIENT_EFFECTS,
    *_NODE_EFFECTS,
    "api-not-ready",
    "api-cannot-reach-etcd",
    "etcd-unreachable",
)
_EFFECTS_BY_SERVICE = {
    ETCD: (*_LOG_EFFECTS, "api-not-ready", "api-cannot-reach-etcd", "etcd-unreachable", "no-leader", "no-quorum"),
    API_SERVER: (*_API_EFFECTS, "leases-stale"),
    KUBELET: ("kubelet-fails", "kubelet-credentials", "certificate-unusable", _NO_SERVER, *_NODE_EFFECTS),
    **dict.fromkeys(CONTROLLERS, (*_LOG_EFFECTS, "leases-stale")),
    "": _CLIENT_EFFECTS,
}
_KEY_PAIR_CAUSES = (causes.WRONG_NAMES, causes.WRONG_ISSUER, causes.KEY_MISMATCH, causes.UNREADABLE, causes.MISSING)
_REISSUED_ROLES = (*reissuing.KEY_PAIR_ROLES, roles.ETCD_CLIENT, "etcd-healthcheck-client")
_ALWAYS_FAULTS = (causes.EXPIRED, causes.KUBELET_EXPIRED, causes.PREMATURE, causes.TOKEN_KEY_DIFFERS)
"""With these, something fails even if the service looks well."""


@Analyzer
def own_files(facts: Facts) -> Iterator[Problem]:
    """Yield one problem for each cause on a host, whatever the number of its files."""
    for host in facts.hosts:
        if not (certificates := host.certificates):
            continue
        groups: dict[Cause, list[CertificateFlaw]] = {}
        for flaw in find_flaws(certificates):
            if flaw.file.role != roles.PERSONAL:
                groups.setdefault(_cause_of(flaw), []).append(flaw)
        for cause, group in groups.items():
            problem = _report_flaws(facts, host, cause, group)
            if cause.cured_by:
                yield _with_renewal(facts, problem, host, certificates, group)
            else:
                yield _with_reissue(facts, problem, host, group)


def _cause_of(flaw: CertificateFlaw) -> Cause:
    file = flaw.file
    if flaw.cause is causes.EXPIRED and file.role in (roles.KUBELET_CONFIG, roles.KUBELET_CLIENT):
        return causes.KUBELET_EXPIRED
    is_usual_key = file.renew and file.lost == (f"{file.path.removesuffix('.crt')}.key",)
    if flaw.cause is causes.MISSING and file.service == ETCD and is_usual_key:
        return causes.KEY_LOST
    return flaw.cause


def _can_stop_service(flaw: CertificateFlaw) -> bool:
    """Return False for a flaw that explains no outage. An API server serves although its backends reject it."""
    if flaw.cause in (causes.OTHER_CA, causes.WRONG_ISSUER):
        return flaw.file.role not in (roles.FRONT_PROXY_CA, roles.FRONT_PROXY_CLIENT, roles.API_KUBELET_CLIENT)
    return flaw.cause is not causes.EXPIRES_SOON


def _report_flaws(facts: Facts, host: HostFacts, cause: Cause, group: Sequence[CertificateFlaw]) -> Problem:
    failing = [flaw for flaw in group if _can_stop_service(flaw) and _is_user_failing(facts, host, flaw.file)]
    first = (failing or group)[0]
    if first.cause in VALIDITY_CAUSES:
        first = min(group, key=lambda flaw: (flaw.file.kind is not CredentialKind.AUTHORITY, flaw.file.not_after))
    paths = dict.fromkeys(flaw.path for flaw in (first, *group))
    evidence = f"{first.path} on {host.name} {first.description}"
    if first.cause in VALIDITY_CAUSES:
        evidence = f"the certificate in {evidence}"
    if others := [posixpath.basename(path) for path in paths][1:]:
        evidence += f"; likewise {listed(others)}"
    node_name = next((node.name for node in facts.nodes.nodes if node.host == host.name), "")
    do = describe_remedy(host.place, first, node_name)
    if others and not first.wait_until:
        do = f"mend {listed(others)} in the same way as {posixpath.basename(first.path)}: {do}"
    if (
        cause is causes.EXPIRES_SOON
        and first.file.kind is not CredentialKind.AUTHORITY
        and isinstance(host.place, Node)
    ):
        do = cause.remedy
    effects = (effect for flaw in failing for effect in _EFFECTS_BY_SERVICE[flaw.file.service])
    return cause.report(
        host.name,
        evidence,
        service=first.file.service,
        remedy=do,
        severity=ProblemSeverity.FAULT if failing or cause in _ALWAYS_FAULTS else ProblemSeverity.RISK,
        prevents=frozenset(
            need for flaw in group for need in _find_prevented_needs(cause, flaw, fails=flaw in failing)
        ),
        explains=tuple(dict.fromkeys((*cause.explains, *effects))),
        details={"paths": listed(paths)},
        margin=first.file.not_after if first.cause in VALIDITY_CAUSES else 0,
    )


def _with_renewal(
    facts: Facts, problem: Problem, host: HostFacts, certificates: Certificates, group: Sequence[CertificateFlaw]
) -> Problem:
    """Return the problem with the cure that a repair has for it. None renews a worker's certificate."""
    if not isinstance(host.place, Node):
        return replace(problem, cured_by=())
    units = {service.name for service in host.services.services if service.is_unit} if host.services else set()
    # With its key, an etcd starts at once. So one with wrong data is left to a person.
    is_left_to_person = _has_wrong_data(facts, host) or units or not host.place.is_api_host
    if problem.cause is causes.KEY_LOST and is_left_to_person:
        return replace(problem, cured_by=(), prevents=frozenset({Need.START_ETCD}))
    lacks_kubeadm = API_SERVER in units or (facts.etcd and facts.etcd.setup != BY_KUBEADM)
    if certificates.not_renewable or lacks_kubeadm or any(flaw.file.kind is CredentialKind.AUTHORITY for flaw in group):
        why = f" ({'; '.join(certificates.not_renewable)})" if certificates.not_renewable else ""
        return replace(problem, remedy=problem.remedy + why, details={**problem.details, causes.BY_HAND: "true"})
    return replace(problem, remedy=problem.cause.remedy)


def _with_reissue(facts: Facts, problem: Problem, host: HostFacts, group: Sequence[CertificateFlaw]) -> Problem:
    """Mark a problem that new pairs would end. They are its cure only where no right file can have been mislaid."""
    node = host.place
    hosts = {other.name: other.certificates for other in facts.hosts if other.certificates}
    concerns_key_pairs = problem.cause in _KEY_PAIR_CAUSES and all(flaw.file.role in _REISSUED_ROLES for flaw in group)
    if not (isinstance(node, Node) and (concerns_key_pairs or problem.cause is causes.OTHER_CA)):
        return problem
    api = host.services.named(API_SERVER) if host.services else None
    if (api and api.is_unit) or any(reissuing.find_obstacles(node, reissuing.choose_donors(node, hosts), hosts)):
        return problem
    # With valid certificates, an etcd with wrong data could mislead an API server.
    if _has_wrong_data(facts, host) and not (host.services and host.services.fenced):
        return problem
    problem = replace(problem, details={**problem.details, causes.REISSUABLE: "true"})
    # Names also look wrong if the settings have an address that is not the host's.
    has_its_address = host.machine and (node.address in host.machine.addresses or not parse_ip_address(node.address))
    if problem.is_fault and problem.cause in (causes.WRONG_NAMES, causes.OTHER_CA) and has_its_address:
        remedy = f"give {host.name} new certificates from the cluster's CAs, with the repair `reissueCertificates`"
        return replace(problem, cured_by=(Cure.REISSUE,), remedy=remedy)
    return problem


def _has_wrong_data(facts: Facts, host: HostFacts) -> bool:
    members = facts.etcd.members if facts.etcd else ()
    return any(member.name == host.name and member.has_wrong_data for member in members)


def _find_prevented_needs(cause: Cause, flaw: CertificateFlaw, *, fails: bool) -> Iterator[Need]:
    """Yield what a flaw prevents. One that a renewal cures only has to come first."""
    file = flaw.file
    if cause.cured_by or not _can_stop_service(flaw):
        return
    if cause is causes.WRONG_ISSUER and file.role == roles.KUBELET_CLIENT and not (file.needed or fails):
        return  # a kubelet without rotation does not read it
    if stops_kubelet(flaw):
        yield Need.RESTART_KUBELET
    if file.kind is CredentialKind.AUTHORITY or cause is causes.WRONG_ISSUER:
        yield Need.SIGN
    if file.kind is CredentialKind.AUTHORITY and cause is causes.KEY_MISMATCH:
        return
    if file.service == ETCD or cause is causes.PREMATURE:
        yield Need.START_ETCD if fails else Need.REACH_PEERS
    elif (file.service == API_SERVER or file.role == roles.ADMIN) and cause is not causes.WRONG_ISSUER:
        yield Need.START_API
    if cause in (causes.OTHER_CA, causes.TOKEN_KEY_DIFFERS):
        yield Need.REACH_PEERS


def _is_user_failing(facts: Facts, host: HostFacts, file: Credential) -> bool:
    """Return True if what uses the file does not work."""
    routes = host.routes.direct if host.routes else ()
    if file.service == ETCD:
        return not (host.member and host.member.has_leader)
    if file.service == KUBELET:
        is_down = any(node.is_down for node in facts.nodes.nodes if node.host == host.name)
        has_ended = host.kubelet and (host.kubelet.daemon.failure or not host.kubelet.daemon.is_active)
        return bool(is_down or has_ended)
    if file.service in CONTROLLERS:
        is_stale = any(
            leader.lease is LeaseState.STALE for leader in facts.nodes.leaders if leader.service == file.service
        )
        return is_stale or bool(host.services and file.service in host.services.stopped)
    is_refused = bool(host.api and host.api.admin_error)
    if file.service == API_SERVER:
        return is_refused or not (host.api and host.api.ready)
    is_unusable = bool(file.lost or file.unreadable) or any(route.error for route in routes if route.path == file.path)
    return (file.needed and is_unusable) or (file.role == roles.ADMIN and is_refused)


@Analyzer
def shared_files(facts: Facts) -> Iterator[Problem]:
    """Compare the CAs and the key for tokens across the hosts. A host that serves other data is no judge."""
    certificates = {host.name: host.certificates for host in facts.hosts if host.certificates}
    members = [member for member in facts.etcd.members if not member.is_broken] if facts.etcd else []
    etcd_judges = [member.name for member in members if member.serves] or [member.name for member in members]
    broken = {member.name for member in facts.etcd.broken_members} if facts.etcd else set()
    api_judges = [host.name for host in facts.hosts if host.api and host.name not in broken]
    for host in facts.hosts:
        groups: dict[Cause, list[CertificateFlaw]] = {}
        for role in SHARED_ROLES:
            file = find_shared_files(certificates, role).get(host.name)
            judges = etcd_judges if role in (roles.PEER_CA, roles.ETCD_CA) else api_judges
            if not file or host.name not in find_disagreeing_hosts(certificates, role, judges):
                continue
            flaw = CertificateFlaw(causes.OTHER_CA, file, file.path, "is another CA than the other hosts have")
            if role == roles.TOKEN_KEY:
                description = f"and {file.path} differ from the other hosts', so the tokens of service accounts fail"
                flaw = CertificateFlaw(causes.TOKEN_KEY_DIFFERS, file, file.key, description)
            groups.setdefault(flaw.cause, []).append(flaw)
        for cause, group in groups.items():
            yield _with_reissue(facts, _report_flaws(facts, host, cause, group), host, group)


@Analyzer
def own_kubeconfig(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Report the personal kubeconfigs on the hosts that are stale.

    A stale file is a fault if it belongs to the login itself, and otherwise a risk. A stock control plane has no such
    file, so a missing file is only mentioned.
    """
    hosts = [
        (host, host.certificates) for host in facts.hosts if host.certificates and host.certificates.with_role(PERSONAL)
    ]
    for host, certificates in hosts:
        admin = certificates.with_role(ADMIN)
        login_file = certificates.with_role(PERSONAL)
        for file in (candidate for candidate in certificates.files if candidate.role == PERSONAL and candidate.exists):
            if admin and (description := _explain_staleness(host, certificates, file, admin)):
                yield KUBECONFIG_STALE.report(
                    host.name,
                    f"{file.path} on {host.name} {description}, so kubectl fails with it",
                    remedy=f"on {host.name}, move {file.path} aside, and copy {admin.path} there for the same owner",
                    severity=ProblemSeverity.FAULT if file == login_file else ProblemSeverity.RISK,
                )
    login_files = (certificates.with_role(PERSONAL) for _, certificates in hosts)
    if hosts and not any(file and file.exists for file in login_files):
        why = "your own kubeconfig: the login has no ~/.kube/config, so a plain kubectl there asks localhost:8080"
        yield NotChecked("own-kubeconfig", "", why)


def _explain_staleness(host: HostFacts, certificates: Certificates, file: Credential, admin: Credential) -> str:
    """Return what is wrong with the file; "" if it works, is for another cluster, or is just like the admin's."""
    same_ca = not set(file.public_keys).isdisjoint(admin.public_keys)
    if not (file.unreadable or same_ca or (file.server and file.server == admin.server)):
        return ""
    if (file.fingerprint, file.server, file.public_keys) == (admin.fingerprint, admin.server, admin.public_keys):
        return ""
    reasons = [
        flaw.description for flaw in find_flaws(certificates) if flaw.file == file and flaw.cause is not EXPIRES_SOON
    ]
    if host.routes and host.api and host.api.ready and not host.api.admin_error:
        failed = (route for route in host.routes.direct if route.path == file.path and route.error)
        reasons += [f"names the server {route.server} ({route.error})" for route in failed]
    return next(iter(reasons), "")


@Analyzer
def kubelet_rotation(facts: Facts) -> Iterator[Problem]:
    """Report the kubelet's certificates that are plain files instead of symbolic links.

    The kubelet reads such a file, but refuses to replace it (``updateSymlink`` in client-go's certificate store).
    """
    for host in facts.hosts:
        for path in host.certificates.not_links if host.certificates else ():
            directory, name = posixpath.split(path)
            script = format_command(t"cd {directory} && cp -p {name} kept.pem && ln -sf kept.pem {name}")
            command = ssh_command(host.place, "sh", "-c", script)
            yield CANNOT_ROTATE.report(
                host.name,
                f"{name} on {host.name} is a plain file, so the kubelet cannot rotate it",
                remedy=f"make it a symbolic link again: {command}",
                steps=(NextStep(command),),
                details={COMMAND_DETAIL: command},
            )
