"""Whether ``reissueCertificates`` can help a host. Triage and the repair's check ask the same. Pure."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator, Mapping

from runbook.base.text import listed
from runbook.cluster import kubeadm_certificates
from runbook.cluster.repair_files import RESET
from runbook.model.plan import Node
from runbook.survey.certificate_flaws import BY_INSTALLER, shared, strangers
from runbook.survey.facts import certificates as roles
from runbook.survey.facts.certificates import Certificates, Credential, Kind

_OF_MEMBER = (roles.ETCD_SERVER, roles.ETCD_PEER)
PAIRS = (*_OF_MEMBER, roles.API_SERVING, roles.API_ETCD_CLIENT, roles.API_KUBELET_CLIENT, roles.FRONT_PROXY_CLIENT)
"""The roles of the pairs that the services use."""


def authorities(node: Node) -> tuple[str, ...]:
    """Return the roles of the CAs that sign for a host."""
    return (roles.ETCD_CA, roles.CA, roles.FRONT_PROXY_CA) if node.is_api_host else (roles.ETCD_CA,)


def _is_kubeadms(node: Node, file: Credential) -> bool:
    """Return True if certificate and key are where the repair writes them, and etcd has one CA."""
    if file.role in _OF_MEMBER:
        usual_pairs = kubeadm_certificates.of_member(posixpath.dirname(node.paths.etcd_ca))
        is_usual = any((pair.path, pair.ca) == (file.path, file.ca) for pair in usual_pairs)
    else:
        is_usual = bool(file.renew)
    return is_usual and file.key == f"{file.path.removesuffix('.crt')}.key"


def replaced(name: str, donors: Mapping[str, str], hosts: Mapping[str, Certificates]) -> list[str]:
    """Return the paths of the host's CAs that are not the donors'."""
    paths = []
    for role, donor in donors.items():
        files = shared(hosts, role)
        host_ca = files.get(name)
        donor_ca = files.get(donor)
        if host_ca and donor_ca and set(host_ca.public_keys).isdisjoint(donor_ca.public_keys):
            paths.append(host_ca.path)
    return paths


def obstacles(node: Node, donors: Mapping[str, str], hosts: Mapping[str, Certificates]) -> Iterator[tuple[str, str]]:
    """Yield what is in the way, each with its remedy. ``donors`` names the host that gives each CA, by role."""
    own = hosts[node.name]
    if foreign := [one.path for one in own.files if one.role in PAIRS and not _is_kubeadms(node, one)]:
        yield f"runbook issues only kubeadm's files, but the services use {listed(foreign)}", BY_INSTALLER
        return
    bring = "list a host with the cluster's CAs and their keys first in spec.nodes, or put them back from a bundle"
    for role, donor in donors.items():
        files = shared(hosts, role)
        if not (given := files.get(donor)):
            yield f"{donor} has no readable certificate of the CA `{role}`", bring
            continue
        judges = [name for name in files if name != node.name] if donor != node.name else []
        signs = (files[name].own_key for name in (donor, node.name) if name in files and files[name].own_key)
        if donor in strangers(hosts, role, judges):
            yield f"most hosts do not share {given.path} of {donor}, so it may not be the cluster's CA", bring
        elif next(signs, "") != given.public_keys[0]:
            yield f"{given.key} on {donor} is missing, or is not the key of that CA", bring
        elif given.not_after <= own.now:
            yield f"{given.path} on {donor} has expired itself", "replace the CA; kubeadm does not renew CAs"
        elif role == roles.CA and (others := _trusting_another(own, given)):
            saw = f"{listed(others)} on {node.name} trust another CA than {given.path} on {donor}"
            yield saw, f"put the right CA back; if the host was set up for another cluster, replace it after {RESET}"


def _trusting_another(own: Certificates, authority: Credential) -> list[str]:
    configs = (one for one in own.files if one.kind is Kind.KUBECONFIG and one.role != roles.PERSONAL)
    return [one.path for one in configs if one.public_keys and set(one.public_keys).isdisjoint(authority.public_keys)]


def donors_for(node: Node, hosts: Mapping[str, Certificates]) -> dict[str, str]:
    """Return a host for each CA that agrees with the majority, if possible one with the key."""
    found = {}
    for role in authorities(node):
        files = shared(hosts, role)
        agreeing = [name for name in files if name not in strangers(hosts, role)]
        found[role] = next((name for name in agreeing if files[name].key_fits), node.name)
    return found
