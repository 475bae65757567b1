"""Whether ``reissueCertificates`` can help a host. Triage and the repair's check ask the same. Pure."""

import posixpath
from collections.abc import Iterator, Mapping

from runbook.base.text import listed
from runbook.control_plane.facts.certificate_flaws import (
    REISSUE_WITH_INSTALLER,
    describe_remedy,
    find_disagreeing_hosts,
    find_premature_ca,
    find_shared_files,
)
from runbook.control_plane.facts.records import certificates as roles
from runbook.control_plane.facts.records.certificates import Certificates, Credential, CredentialKind
from runbook.hosts.programs import kubeadm_certificates
from runbook.hosts.programs.repair_files import describe_reset
from runbook.plan.plan import Node

_MEMBER_ROLES = (roles.ETCD_SERVER, roles.ETCD_PEER)
KEY_PAIR_ROLES = (
    *_MEMBER_ROLES,
    roles.API_SERVING,
    roles.API_ETCD_CLIENT,
    roles.API_KUBELET_CLIENT,
    roles.FRONT_PROXY_CLIENT,
)
"""The roles of the pairs that the services use."""


def ca_roles(node: Node) -> tuple[str, ...]:
    """Return the roles of the CAs that sign for a host."""
    return (roles.ETCD_CA, roles.CA, roles.FRONT_PROXY_CA) if node.is_api_host else (roles.ETCD_CA,)


def _has_kubeadm_layout(node: Node, file: Credential) -> bool:
    """Return True if certificate and key are where the repair writes them, and etcd has one CA."""
    if file.role in _MEMBER_ROLES:
        usual_pairs = kubeadm_certificates.member_certificates(posixpath.dirname(node.paths.etcd_ca))
        is_usual = any((pair.path, pair.ca) == (file.path, file.ca) for pair in usual_pairs)
    else:
        is_usual = bool(file.renew)
    return is_usual and file.key == f"{file.path.removesuffix('.crt')}.key"


def find_replaced_cas(name: str, donors: Mapping[str, str], hosts: Mapping[str, Certificates]) -> list[str]:
    """Return the paths of the host's CAs that are not the donors'."""
    paths = []
    for role, donor in donors.items():
        files = find_shared_files(hosts, role)
        host_ca = files.get(name)
        donor_ca = files.get(donor)
        if host_ca and donor_ca and set(host_ca.public_keys).isdisjoint(donor_ca.public_keys):
            paths.append(host_ca.path)
    return paths


def find_obstacles(
    node: Node, donors: Mapping[str, str], hosts: Mapping[str, Certificates]
) -> Iterator[tuple[str, str]]:
    """Yield what is in the way, each with its remedy. ``donors`` names the host that gives each CA, by role."""
    certificates = hosts[node.name]
    pairs = [file for file in certificates.files if file.role in KEY_PAIR_ROLES]
    if foreign := [file.path for file in pairs if not _has_kubeadm_layout(node, file)]:
        yield f"runbook issues only kubeadm's files, but the services use {listed(foreign)}", REISSUE_WITH_INSTALLER
        return
    provide_ca = "list a host with the cluster's CAs and their keys first in spec.nodes, or put them back from a bundle"
    for role, donor in donors.items():
        files = find_shared_files(hosts, role)
        if not (donor_ca := files.get(donor)):
            yield f"{donor} has no readable certificate of the CA `{role}`", provide_ca
            continue
        judges = [name for name in files if name != node.name] if donor != node.name else []
        signing_keys = (files[name].own_key for name in (donor, node.name) if name in files and files[name].own_key)
        if donor in find_disagreeing_hosts(hosts, role, judges):
            yield f"most hosts do not share {donor_ca.path} of {donor}, so it may not be the cluster's CA", provide_ca
        elif next(signing_keys, "") != donor_ca.public_keys[0]:
            yield f"{donor_ca.key} on {donor} is missing, or is not the key of that CA", provide_ca
        elif donor_ca.not_after <= certificates.now:
            yield f"{donor_ca.path} on {donor} has expired itself", "replace the CA; kubeadm does not renew CAs"
        elif flaw := find_premature_ca(hosts[donor], donor_ca.path):
            yield f"{flaw.path} on {donor} {flaw.description}", describe_remedy(node, flaw)
        elif role == roles.CA and (others := _find_kubeconfigs_with_other_ca(certificates, donor_ca)):
            saw = f"{listed(others)} on {node.name} trust another CA than {donor_ca.path} on {donor}"
            yield (
                saw,
                f"put the right CA back; if the host was set up for another cluster, replace it after "
                f"{describe_reset(node.paths.data_dir)}",
            )


def _find_kubeconfigs_with_other_ca(certificates: Certificates, authority: Credential) -> list[str]:
    configs = (
        file for file in certificates.files if file.kind is CredentialKind.KUBECONFIG and file.role != roles.PERSONAL
    )
    return [
        file.path for file in configs if file.public_keys and set(file.public_keys).isdisjoint(authority.public_keys)
    ]


def choose_donors(node: Node, hosts: Mapping[str, Certificates]) -> dict[str, str]:
    """Return a host for each CA that agrees with the majority, if possible one with the key."""
    donors = {}
    for role in ca_roles(node):
        files = find_shared_files(hosts, role)
        agreeing = [name for name in files if name not in find_disagreeing_hosts(hosts, role)]
        donors[role] = next((name for name in agreeing if files[name].key_fits), node.name)
    return donors
