"""Which ``paths`` of triage's PLAN a restore keeps.

The hosts show where etcd and the kubelet have their files. The kubeconfig and etcd's client certificate are a choice.
"""

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from runbook.control_plane.facts.causes.certificates import EXPIRES_SOON
from runbook.control_plane.facts.certificate_flaws import find_flaws
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.collectors import certificates
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.certificates import ADMIN, CA, Credential, CredentialKind
from runbook.control_plane.facts.records.setup import HostSetup
from runbook.hosts.parallel import connect
from runbook.hosts.programs.kubeadm_certificates import kubeconfig_directory, kubernetes_pki_directory
from runbook.plan.network_address import normalize_host
from runbook.plan.plan import Node, Paths, Plan
from runbook.plan.plan_keys import values_by_key
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.triage.plan_writing import surveying
from runbook.triage.plan_writing.draft import Draft


def find_planned_node(plan: Plan, host: str, port: int) -> Node | None:
    """Return the plan's node at this address. The port only tells several of them apart."""
    nodes = [node for node in plan.nodes if normalize_host(node.host) == normalize_host(host)]
    return min(nodes, key=lambda node: node.ssh.port != port, default=None)


def with_planned_credentials(plan: Plan, hosts: Sequence[HostFacts]) -> list[HostFacts]:
    """Return the hosts with the plan's kubeconfig and client certificate, where these are sound."""
    to_ask = [host for host in hosts if _other_kubeconfig(plan, host) or _other_pair(plan, host)]
    if not to_ask:
        return list(hosts)
    collector = Collector("setup", "the plan's credentials", Cost.REQUEST, partial(_try_credentials, plan))
    with contextlib.closing(connect([surveying.target_of(host) for host in to_ask], READ_ONLY_CLAIM)) as connections:
        asked = {host.name: host for host in surveying.add_facts(connections, to_ask, collector)}
    return [asked.get(host.name, host) for host in hosts]


def _planned_paths(plan: Plan, host: HostFacts) -> Paths:
    node = find_planned_node(plan, host.place.host, host.place.ssh.port)
    return node.paths if node and not host.why_silent else Paths()


def _other_kubeconfig(plan: Plan, host: HostFacts) -> str:
    """Return the plan's kubeconfig, unless it is the default or the host's own."""
    planned = _planned_paths(plan, host).kubeconfig
    is_usual = planned in (Paths().kubeconfig, host.setup.paths.kubeconfig)
    return "" if is_usual or host.setup.is_etcd_only else planned


def _other_pair(plan: Plan, host: HostFacts) -> surveying.KeyPair | None:
    """Return the plan's certificate and key, unless they are the default or the host's own."""
    planned = _pair_of(_planned_paths(plan, host))
    is_usual = planned in (_pair_of(Paths()), _pair_of(host.setup.paths))
    return planned if host.setup.member and not is_usual else None


def _pair_of(paths: Paths) -> surveying.KeyPair:
    return paths.etcd_cert, paths.etcd_key


def _try_credentials(plan: Plan, visit: Visit) -> Collecting[HostSetup]:
    host = visit.host_facts
    setup = host.setup
    if (kubeconfig := _other_kubeconfig(plan, host)) and (yield from _is_sound_kubeconfig(visit, kubeconfig)):
        setup = replace(setup, paths=replace(setup.paths, kubeconfig=kubeconfig), kubeconfig=kubeconfig)
    if (pair := _other_pair(plan, host)) and visit.target.node.has_tls:
        accepted, _ = yield from surveying.try_pairs(visit, [pair])
        if accepted:
            certificate, key = accepted
            paths = replace(setup.paths, etcd_cert=certificate, etcd_key=key)
            setup = replace(setup, paths=paths, has_other_pair=False, rejection="")
    return setup


def _is_sound_kubeconfig(visit: Visit, path: str) -> Collecting[bool]:
    """Ask the host whether the kubeconfig at this path can be used in the plan.

    The kubeconfig must be of the cluster's CA, and the checks must still find kubeadm's kubeconfigs.
    """
    node, api = visit.target.node, visit.host_facts.setup.api
    pki = kubernetes_pki_directory(visit.target.plan, node)
    planned_node = replace(node, paths=replace(node.paths, kubeconfig=path))
    if kubeconfig_directory(planned_node, pki) != kubeconfig_directory(node, pki):
        return False
    ca = (api and api.file("client-ca-file")) or f"{pki}/ca.crt"
    files = [
        Credential(role=CA, path=ca, kind=CredentialKind.AUTHORITY),
        Credential(role=ADMIN, path=path, kind=CredentialKind.KUBECONFIG, ca=ca, needed=True),
    ]
    answers = yield {"kubeconfig": certificates.question(files)}
    flaws = find_flaws(certificates.parse_answer(files, answers["kubeconfig"]))
    return all(flaw.cause is EXPIRES_SOON for flaw in flaws if flaw.file.role == ADMIN)


def note_replaced_paths(draft: Draft, plan: Plan) -> None:
    """Say at each key what the plan has chosen, if the draft has something else."""
    defaults = values_by_key(Paths())
    for node in (*draft.nodes, *draft.api_hosts):
        if not (planned := find_planned_node(plan, node.host, node.ssh.port)):
            continue
        written = values_by_key(node.paths)
        for key, path in values_by_key(planned.paths).items():
            if path not in (defaults[key], written[key]):
                draft.note(key, f"{plan.file.name} has {path}, which was not confirmed on the host", node.name)
