"""What is wrong with a host's certificates, and how to mend it. Triage, ``init`` and the checks weigh it. Pure."""

import posixpath
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from runbook.base.pasting import format_command
from runbook.base.text import listed, plural, utc
from runbook.control_plane.facts.cause import Cause
from runbook.control_plane.facts.causes import certificates as causes
from runbook.control_plane.facts.records import certificates as roles
from runbook.control_plane.facts.records.certificates import (
    KUBELET_CLIENT,
    TOKEN_KEY,
    Certificates,
    Credential,
    CredentialKind,
)
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.certificates import covers
from runbook.hosts.programs.kubeadm_certificates import advise_reissue
from runbook.plan.plan import Node, Worker
from runbook.plan.services import COMPONENTS

DAY = 86_400
EXPIRY_WARNING_SECONDS = 30 * DAY
VALIDITY_CAUSES = (causes.EXPIRED, causes.PREMATURE, causes.EXPIRES_SOON)
SHARED_ROLES = (roles.PEER_CA, roles.ETCD_CA, roles.CA, roles.FRONT_PROXY_CA, TOKEN_KEY)
REISSUE_WITH_INSTALLER = "issue the certificate again, with the tool that installed the cluster"


@dataclass(frozen=True)
class CertificateFlaw:
    """``path`` is the file's own or its key's, and ``description`` continues a sentence that begins with it."""

    cause: Cause
    file: Credential
    path: str
    description: str
    wait_until: int = 0
    """If its CA is not valid yet, the time from which all of the host's certificates are; else 0."""

    def __str__(self) -> str:
        return f"{self.path} {self.description}"


def find_flaws(certificates: Certificates) -> Iterator[CertificateFlaw]:
    """Yield the flaws of all files. A file with several roles has them for each."""
    for file in certificates.files:
        yield from _find_content_flaws(file)
        if file.not_after:
            yield from _find_validity_flaws(file, certificates)
        yield from _find_issuer_flaws(file, certificates)


def stops_kubelet(flaw: CertificateFlaw) -> bool:
    """Return True if a kubelet keeps running with this flaw, but ends at its next start (``LoadClientConfig``).

    A missing kubelet.conf is not certain to do that, because the unit may name another file.
    """
    fatal = (causes.EXPIRED, causes.MISSING, causes.UNREADABLE, causes.KEY_MISMATCH, causes.KUBECONFIG_INVALID)
    return flaw.file.service == KUBELET and flaw.cause in fatal


def _find_content_flaws(file: Credential) -> Iterator[CertificateFlaw]:
    is_kubeconfig = file.kind is CredentialKind.KUBECONFIG
    for path in dict.fromkeys(file.lost if file.needed else ()):
        if path == file.path or file.kind is not CredentialKind.AUTHORITY:  # a CA's key may be kept elsewhere
            yield CertificateFlaw(
                causes.KUBECONFIG_MISSING if is_kubeconfig else causes.MISSING, file, path, "is missing"
            )
    if file.unreadable:
        yield CertificateFlaw(
            causes.KUBECONFIG_INVALID if is_kubeconfig else causes.UNREADABLE, file, file.path, file.unreadable
        )
    elif file.key_fits is False and file.own_key and file.role == TOKEN_KEY:
        if posixpath.splitext(file.path)[0] == posixpath.splitext(file.key)[0]:  # a rotation names further files
            description = f"does not match {file.path}, so the tokens of service accounts are rejected"
            yield CertificateFlaw(causes.TOKEN_KEY_DIFFERS, file, file.key, description)
    elif file.key_fits is False and file.own_key:
        yield CertificateFlaw(causes.KEY_MISMATCH, file, file.key, f"does not match the certificate {file.path}")
    elif file.key_fits is False and file.kind is not CredentialKind.AUTHORITY:  # a CA's key may have a passphrase
        yield CertificateFlaw(causes.UNREADABLE, file, file.key, "has no readable key")
    yield from find_name_flaws(file, file.hosts)


def find_name_flaws(file: Credential, hosts: Sequence[str]) -> Iterator[CertificateFlaw]:
    """Yield a flaw unless the certificate is valid for all these hosts."""
    if not file.not_after:
        return
    if uncovered := [host for host in hosts if not covers(file.names, host)]:
        covered = listed(file.names[:8]) or "no name at all"
        description = f"is not valid for {listed(uncovered)}: that certificate is for {covered}"
        yield CertificateFlaw(causes.WRONG_NAMES, file, file.path, description)


def _find_validity_flaws(file: Credential, certificates: Certificates) -> Iterator[CertificateFlaw]:
    now = certificates.now
    seconds_left = file.not_after - now
    warning_seconds = EXPIRY_WARNING_SECONDS
    if file.role == KUBELET_CLIENT:  # a kubelet renews its own before the last tenth of its time
        warning_seconds = min(EXPIRY_WARNING_SECONDS, (file.not_after - file.not_before) // 10)
    if seconds_left <= 0:
        yield CertificateFlaw(causes.EXPIRED, file, file.path, f"expired on {_format_date(file.not_after)}")
    elif file.not_before > now:
        description = f"is not valid before {_format_date(file.not_before)}; the host's clock shows {_format_date(now)}"
        has_premature_ca = file.kind is CredentialKind.AUTHORITY or file.ca in certificates.premature
        wait_until = certificates.valid_from if has_premature_ca else 0
        yield CertificateFlaw(causes.PREMATURE, file, file.path, description, wait_until)
    elif seconds_left < warning_seconds:
        description = f"expires in {plural(seconds_left // DAY, 'day')}, on {_format_date(file.not_after)}"
        yield CertificateFlaw(causes.EXPIRES_SOON, file, file.path, description)


def _find_issuer_flaws(file: Credential, certificates: Certificates) -> Iterator[CertificateFlaw]:
    authorities = [candidate for candidate in certificates.files if candidate.path == file.ca]
    keys = {key for authority in authorities for key in authority.public_keys}
    if file.signed is False:
        yield CertificateFlaw(causes.WRONG_ISSUER, file, file.path, f"was not signed by the CA in {file.ca}")
    elif file.trusts_server:
        return
    elif file.kind is CredentialKind.KUBECONFIG and keys and file.public_keys and keys.isdisjoint(file.public_keys):
        yield CertificateFlaw(causes.WRONG_ISSUER, file, file.path, f"trusts another CA than {file.ca}")


def _format_date(seconds: int) -> str:
    return utc(datetime.fromtimestamp(seconds, UTC))


def find_shared_files(hosts: Mapping[str, Certificates], role: str) -> dict[str, Credential]:
    """Return each host's readable file in a role of SHARED. Without a member, the API server has etcd's CA."""
    files = {name: certificates.with_role(role) for name, certificates in hosts.items()}
    if role == roles.ETCD_CA:
        files = {name: file or hosts[name].with_role(roles.API_ETCD_CA) for name, file in files.items()}
    return {name: file for name, file in files.items() if file and file.public_keys}


def find_disagreeing_hosts(hosts: Mapping[str, Certificates], role: str, serving: Collection[str] = ()) -> list[str]:
    """Return the hosts whose CA, or whose key for tokens, is not the cluster's.

    The cluster's is that of most ``serving`` hosts, or of most hosts if none serves. Without such a majority, all hosts
    are returned. Two files agree if they share a key, because a rotation leaves several in one file, and a renewed CA
    keeps its key. A host whose file cannot be read is not judged.
    """
    files = find_shared_files(hosts, role)
    judges = [file for name, file in files.items() if name in serving] or list(files.values())
    return [name for name, file in files.items() if not _agrees_with_most(file, judges)]


def _agrees_with_most(file: Credential, judges: Sequence[Credential]) -> bool:
    agreeing = [judge for judge in judges if _have_same_key(judge, file)]
    return 2 * len(agreeing) > len(judges)


def _have_same_key(first: Credential, second: Credential) -> bool:
    if first.key_sum and second.key_sum and first.key_sum != second.key_sum:
        return False
    if first.role == TOKEN_KEY and first.key_fits and second.key_fits:
        return first.own_key in second.public_keys and second.own_key in first.public_keys
    return not set(first.public_keys).isdisjoint(second.public_keys)


def describe_remedy(place: Node | Worker, flaw: CertificateFlaw, node_name: str = "") -> str:
    """Return how a person mends one file. ``node_name`` helps where a kubelet's certificate cannot be read."""
    file = flaw.file
    cause = flaw.cause
    if file.service == KUBELET and node_name and not file.subject:
        file = replace(file, subject=f"system:node:{node_name}")
    if cause is causes.PREMATURE:
        return _advise_waiting(place, flaw)
    if cause in VALIDITY_CAUSES:
        return _advise_renewal(place, file)
    if cause is causes.WRONG_NAMES:
        return advise_reissue(place, file.path) if file.renew and isinstance(place, Node) else REISSUE_WITH_INSTALLER
    if cause is causes.TOKEN_KEY_DIFFERS:
        return cause.remedy
    if cause is causes.OTHER_CA:
        return f"copy the cluster's CA to {flaw.path} on {place.name}, and issue that host's certificates from it"
    return _advise_putting_back(place, flaw, file)


def find_premature_ca(certificates: Certificates, path: str = "") -> CertificateFlaw | None:
    """Return the flaw of a CA that is not valid yet: that at ``path``, or any."""
    for flaw in find_flaws(certificates):
        is_authority = flaw.file.kind is CredentialKind.AUTHORITY
        if flaw.cause is causes.PREMATURE and is_authority and path in ("", flaw.path):
            return flaw
    return None


def _advise_waiting(place: Node | Worker, flaw: CertificateFlaw) -> str:
    check_clock = f"check the clock: {ssh_command(place, 'timedatectl')}; if it is right"
    if flaw.wait_until:
        return f"{check_clock}, wait until {_format_date(flaw.wait_until)}: no renewal helps before the CA is valid"
    return f"{check_clock}, wait until {_format_date(flaw.file.not_before)}, or renew the certificate"


def _advise_putting_back(place: Node | Worker, flaw: CertificateFlaw, file: Credential) -> str:
    """Return advice on putting the right file back.

    ``file`` is the flaw's file, with the kubelet's subject filled in.
    """
    cause = flaw.cause
    put_back = f"put the right {flaw.path} back on {place.name}"
    if cause is causes.KEY_MISMATCH and flaw.path != file.path:
        put_back += f", or the right {file.path} if that was replaced"
    if file.kind in (CredentialKind.AUTHORITY, CredentialKind.PUBLIC_KEY):
        return (
            f"{put_back}, from another control plane or a backup, or correct the flag that names it; create no new one"
        )
    if cause is causes.WRONG_ISSUER and file.role == KUBELET_CLIENT:
        next_step = _advise_renewal(place, file) if file.needed else "restart its kubelet"
        move_away = f"move {file.path} away on {place.name}, because a kubelet prefers it to its kubelet.conf"
        return f"if {file.ca} is the right CA, {move_away}; then {next_step}"
    if cause is causes.WRONG_ISSUER:
        put_back = f"if {file.ca} is the right CA for it, {put_back}"
    if file.service == KUBELET:
        return f"{put_back}, or {_advise_renewal(place, file)}"
    if not file.renew:
        return f"{put_back}, or correct the setting that names it"
    if file.kind is CredentialKind.KUBECONFIG:
        phase = f"kubeconfig {file.renew.removesuffix('.conf')}"
        return (
            f"{put_back}; without that file, `kubeadm init phase {phase}` with the cluster's --config writes a new one"
        )
    phase = f"certs {file.renew}"
    return (
        f"{put_back}; without certificate and key, `kubeadm init phase {phase}` with the cluster's --config makes both"
    )


def advise_new_kubelet_config(place: Node | Worker, subject: str) -> str:
    """Return how a person gives a kubelet a certificate for this subject."""
    issue = format_command(t"kubeadm kubeconfig user --org system:nodes --client-name {subject}")
    return f"make a new kubelet.conf for {place.name} with `{issue}` on a control plane, and restart its kubelet"


def _advise_renewal(place: Node | Worker, file: Credential) -> str:
    if file.kind is CredentialKind.AUTHORITY:
        return "replace the CA; kubeadm does not renew CAs"
    if file.service == KUBELET:
        return advise_new_kubelet_config(place, file.subject or "system:node:NAME")
    if not file.renew:
        return REISSUE_WITH_INSTALLER
    renew = ssh_command(place, "kubeadm", "certs", "renew", file.renew)
    if "etcd" in file.renew and isinstance(place, Node) and place.services != COMPONENTS:
        return f"copy etcd's ca.key next to its ca.crt on this host if it is not there, then: {renew}"
    return renew
