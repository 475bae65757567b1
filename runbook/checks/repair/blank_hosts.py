"""Check that a newcomer without kubeadm's files can get them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError
from runbook.checks.commands import ask, script
from runbook.checks.static_pods import manifests
from runbook.cluster import clients
from runbook.model import repair_order
from runbook.model.check import Answers, Check, heard
from runbook.model.finding import Finding
from runbook.model.network_address import url_address
from runbook.model.plan import Node, Plan
from runbook.model.repair import Verb
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.supervisors.static_pods import blank_host, pod_manifest

BY_HAND = "remove the member if etcd still lists it, and use `kubeadm join --control-plane`"
SKEW = {"kubeadm": range(2), "kubelet": range(-3, 1)}
"""By how many minor versions each may be newer than the API server, in Kubernetes' version skew policy."""
PROGRAMS = (
    ask("kubeadm", "version", "-o", "short"),
    ask("systemctl", "show", "kubelet", "-p", "LoadState"),
    ask("ip", "-o", "addr"),
    ask("kubelet", "--version"),
)
"""The questions to a host that kubeadm is to set up."""


class BlankHosts(Check, id="BlankHosts"):
    """A newcomer without kubeadm's files can get them from a serving member."""

    advice = "Install kubeadm on the host, or join it with `kubeadm join --control-plane`."

    def applies(self, plan: Plan) -> bool:
        """Only if a node joins kubeadm's stacked etcd."""
        return plan.is_stacked and bool(repair_order.newcomers(plan.repair))

    def asks(self, n: Target) -> Sequence[Command]:
        """The donor shows what it would give to each newcomer. A newcomer says whether it needs that."""
        newcomers, places = repair_order.newcomers(n.plan.repair), blank_host.places(n.node)
        if n.name == blank_host.donor(n.plan, n.bound.absent):
            kubectl = clients.kubectl_words(n, 10)
            each = (blank_host.adapting(n.plan, n.node, at) for at in newcomers.values())
            return [script(blank_host.DONOR_LACKS, *places, *words, *kubectl) for words in each]
        if n.name in newcomers:
            return [script(blank_host.IS_BLANK, *places), *PROGRAMS]
        return ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The keys of the CAs leave their host, so the responder is told before the question."""
        asked = {node.name: results for node, results in heard(answers, plan.nodes)}
        donor = blank_host.donor(plan, bound.absent)
        for index, name in enumerate(repair_order.newcomers(plan.repair)):
            if name == donor or not {name, donor} <= asked.keys():
                continue
            blank, kubeadm, unit, addresses, kubelet = asked[name]
            if not blank.ok:
                yield self.ok(name, "the host needs no files from another one")
                continue
            node, given = plan.node(name), asked[donor][index]
            faults = [*_of_newcomer(node, kubeadm, unit, addresses)] or [*_of_donor(plan, donor, node, given)]
            if not faults:
                version = pod_manifest.manifest(_parts(given)[3]).version
                faults = [*_of_versions(version, SKEW, kubeadm=kubeadm, kubelet=kubelet)]
            yield from (self.blocks(name, f"the host has none of kubeadm's files, and {saw}", do) for saw, do in faults)
            if not faults:
                more = "".join(f", {printable(file)}" for file in _parts(given)[1].splitlines())
                saw = f"the host has none of kubeadm's files: it gets the CAs with their keys{more} and the manifests"
                yield self.warns(name, f"{saw} from {donor}", "if you give the repair up, remove those keys there")


def unfit(node: Node, answers: Sequence[Result], version: str) -> list[tuple[str, str]]:
    """Judge the answers to :data:`PROGRAMS` for a new cluster of this version. A newer kubeadm may need other roles."""
    kubeadm, unit, addresses, kubelet = answers
    versions = _of_versions(version, SKEW | {"kubeadm": range(1)}, kubeadm=kubeadm, kubelet=kubelet)
    return [*_of_newcomer(node, kubeadm, unit, addresses), *versions]


def _parts(result: Result) -> list[str]:
    return [part.strip("\n") for part in result.out.split("\n#runbook\n")]


def _of_newcomer(node: Node, kubeadm: Result, kubelet: Result, addresses: Result) -> Iterator[tuple[str, str]]:
    if not kubeadm.ok:
        yield (
            f"kubeadm does not run there: {kubeadm.tail(1)}",
            "install kubeadm and the kubelet in the cluster's version",
        )
    if "not-found" in kubelet.out:
        yield "it has no kubelet", "install the kubelet in the cluster's version"
    if blank_host.places(node)[-1] != blank_host.KUBEADMS_OWN:
        yield f"the cluster's certificates are not below {blank_host.KUBEADMS_OWN}", BY_HAND
    wanted = url_address(blank_host.address(node))
    if wanted is None:
        yield "kubeadm needs an IP address", "write the host's address into peerURLs"
    elif addresses.ok and wanted not in (url_address(word.partition("/")[0]) for word in addresses.out.split()):
        yield f"it does not have the address {wanted}", "correct peerURLs, or the host's network"


def _minor(version: str) -> int | None:
    return int(found[1]) if (found := re.search(r"(?<![\d.])1\.(\d{1,3})\.\d", version)) else None


def _of_versions(version: str, skew: Mapping[str, range], **programs: Result) -> Iterator[tuple[str, str]]:
    """A version that does not show is not judged: an image may have only a digest."""
    cluster = _minor(version)
    for name, said in programs.items():
        own = _minor(said.out)
        if cluster is not None and own is not None and own - cluster not in skew[name]:
            yield f"its {name} is 1.{own}, but the cluster has Kubernetes 1.{cluster}", f"install {name} 1.{cluster}"


def _of_donor(plan: Plan, donor: str, node: Node, given: Result) -> Iterator[tuple[str, str]]:
    if len(parts := _parts(given)) != 5:
        yield f"{donor} does not show its own: {given.tail(1)}", "check that host"
        return
    mended = any(repair.target == donor and repair.verb in (Verb.RESTART, Verb.RENEW) for repair in plan.repair)
    if lacks := [line for line in parts[0].splitlines() if line.startswith("/") or not mended]:
        yield f"{donor} lacks {printable(listed(lacks))}", f"list another member first in spec.nodes, or {BY_HAND}"
        return
    try:
        etcd, api = pod_manifest.manifest(parts[2]), pod_manifest.manifest(parts[3])
    except ParseError as error:
        yield f"the manifests of {donor} cannot be copied: {error}", BY_HAND
        return
    wrong = (
        ["its etcd has a configuration file"] if etcd.config_file else [*manifests.differences(node, etcd, alone=False)]
    )
    if etcd.flag("initial-cluster-state") != "existing" and not etcd.config_file:
        wrong.append("its etcd.yaml cannot be edited")
    if api.flag("advertise-address") not in ("", blank_host.address(node)):
        wrong.append("its API server has another address than its etcd")
    if wrong:
        yield f"those of {donor} do not fit: {'; '.join(wrong)}", f"correct the plan, or {BY_HAND}"
