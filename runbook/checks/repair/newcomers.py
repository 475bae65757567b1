"""Check, before its old member is removed, that a newcomer can hold the cluster's data, and get kubeadm's files."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base.text import listed, printable, size
from runbook.base.untrusted import ParseError
from runbook.checks import concerns
from runbook.checks.facts.cluster import STATUS, answering
from runbook.checks.facts.host import CONFIG, member_configs
from runbook.checks.static_pods import manifests
from runbook.checks.surveyed import Surveyed
from runbook.cluster.tested_versions import series
from runbook.hosts.commands import is_member, read_only_command, read_only_script
from runbook.model import repair_order
from runbook.model.bundle import Bundle
from runbook.model.check import Answers, Check, hosts_that_answered
from runbook.model.finding import ADVICE_FOR_LATER, Finding
from runbook.model.network_address import parse_ip_address
from runbook.model.plan import Node, Plan
from runbook.model.services import API_SERVER, COMPONENTS, ETCD
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.supervisors.kubeadm import capture, comparison, donation, kernel, kubelet, needs
from runbook.supervisors.kubeadm.newcomer import Newcomer
from runbook.supervisors.static_pods import blank_host, pod_manifest

BLANK = "the host has none of kubeadm's files"
BY_HAND = "remove the member if etcd still lists it, and use `kubeadm join --control-plane`"
SKEW = {"kubeadm": range(2), "kubelet": range(-3, 1)}
"""By how many minor versions each may be newer than the API server, in Kubernetes' version skew policy."""
PROGRAMS = (
    read_only_command("kubeadm", "version", "-o", "short"),
    read_only_command("systemctl", "show", "kubelet", "-p", "LoadState"),
    read_only_command("ip", "-o", "addr"),
    read_only_command("kubelet", "--version"),
    read_only_script(kernel.READ),
)
"""The questions to a host that kubeadm is to set up."""


class NewcomerFits(Surveyed, id="NewcomerFits"):
    """A newcomer's etcd is not older than the cluster's, and its quota holds the database."""

    advice = "Give etcd on that host the version and the quota of the other members."
    if_ignored = "the member cannot join, or it raises NOSPACE and the whole cluster refuses writes"
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Only if a node joins."""
        return bool(repair_order.newcomers(plan.repair))

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """One member above its quota raises NOSPACE for all. A host without settings gets another member's."""
        configs = {node.name: member for node, member in member_configs(answers).items()}
        said = {node.name: one for node, one in answering(answers).items()}
        staying = {name: one for name, one in said.items() if not concerns.moves_data(plan, plan.node(name))}
        oldest = min((series(one.version) or (0, 0) for one in staying.values()), default=(0, 0))
        database = min((one.db_size for one in staying.values()), default=0)
        usual = {configs[name].quota for name in staying if name in configs}
        for name in (name for name in repair_order.newcomers(plan.repair) if name in configs):
            member = configs[name]
            version, quota = said[name].version if name in said else member.version, member.quota
            if (series(version) or oldest) < oldest:
                saw = f"etcd {version} cannot join members that run etcd 3.{oldest[1]}"
                yield self.blocks(name, saw, f"let {member.origin} start etcd 3.{oldest[1]}")
            elif quota and quota <= database and quota not in usual:
                saw = (
                    f"etcd's quota is {size(quota)} here, and the database has {size(database)}: all writes would fail"
                )
                yield self.blocks(name, saw, f"raise {member.place_of('quota-backend-bytes')}")
            else:
                yield self.ok(name, "nothing in etcd's version and quota keeps it from joining")


class BlankHosts(Check, id="BlankHosts"):
    """A newcomer without kubeadm's files can get them from a serving member."""

    advice = "Install kubeadm on the host, or join it with `kubeadm join --control-plane`."
    if_ignored = "the host gets no working control plane, and the repair may halt with one member fewer"

    def applies(self, plan: Plan) -> bool:
        """Only if a node joins kubeadm's stacked etcd."""
        return plan.is_stacked and bool(repair_order.newcomers(plan.repair))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """The donor shows what it would give, without its private keys. A newcomer says whether it needs that."""
        if target.name == blank_host.donor(target.plan, target.inputs.absent):
            return [capture.question(target, with_keys=False)]
        if target.name in repair_order.newcomers(target.plan.repair):
            return [
                capture.outline(target),
                read_only_script(blank_host.IS_BLANK, *blank_host.places(target.node)),
                *PROGRAMS,
            ]
        return [capture.outline(target)] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The keys of the CAs leave their host, so the responder is told before the question."""
        asked = {node.name: results for node, results in hosts_that_answered(answers, plan.nodes)}
        donor = blank_host.donor(plan, inputs.absent)
        for name, at in repair_order.newcomers(plan.repair).items():
            if name == donor or not {name, donor} <= asked.keys():
                continue
            _, blank, *_ = asked[name]
            if blank.ok:
                yield from self._of_blank(plan, at, plan.node(donor), asked)
            else:
                yield self.ok(name, "the host needs no files from another one")

    def _of_blank(self, plan: Plan, at: int, donor: Node, asked: Mapping[str, Sequence[Result]]) -> Iterator[Finding]:
        name = plan.repair[at].target
        *_, kubeadm, unit, addresses, kubelet_version, of_kernel = asked[name]
        try:
            given = capture.parse(donor, asked[donor.name][0])
        except ParseError as error:
            yield self.blocks(name, f"{BLANK}, and {donor.name} does not show its own: {error}", "check that host")
            return
        new = donation.newcomer(plan, at, donor, given)
        faults = [*_of_newcomer(new.node, kubeadm, unit, addresses)] or [*_of_donor(plan, new, given.causes)]
        if not faults:
            version = needs.pods(new.bundle)[API_SERVER].version
            faults = [*_of_versions(version, SKEW, kubeadm=kubeadm, kubelet=kubelet_version)]
            faults += kernel.refusals(of_kernel.out, kubelet_version.out, new.bundle)
        if faults:
            yield from (self.blocks(name, f"{BLANK}, and {saw}", do) for saw, do in faults)
            return
        saw = f"{BLANK}: it gets {listed(_gets(new))} and the manifests from {donor.name}"
        yield self.warns(name, "; ".join([saw, *given.warnings]), "if you give the repair up, remove those keys there")
        if lacking := list(_not_given(new, donor, _outlines(plan, asked))):
            do = f"give {name} its own version of what it needs of these: {'; '.join(lacking)}"
            yield self.warns(name, f"the host does not get {'; '.join(lacking)}", do, ADVICE_FOR_LATER)


def _gets(new: Newcomer) -> Iterator[str]:
    bundle = new.bundle
    usual = {need.path for need in needs.of(bundle) if not need.pod} | {bundle.pods[name].path for name in COMPONENTS}
    yield "the CAs with their keys"
    yield from (file.path for file in bundle.files if file.path not in usual)
    if address := kubelet.node_ip(bundle, new.old_address, new.node.address):
        yield f"the kubelet's --node-ip={address}"


def _outlines(plan: Plan, asked: Mapping[str, Sequence[Result]]) -> dict[str, Bundle]:
    found = {}
    for name, (outline, *_) in asked.items():
        with contextlib.suppress(ParseError):
            found[name] = capture.parse(plan.node(name), outline).bundle
    return found


def _not_given(new: Newcomer, donor: Node, hosts: Mapping[str, Bundle]) -> Iterator[str]:
    """Yield the static pods and the kubelet's settings that another host has, and that the newcomer will lack."""
    own = hosts.get(new.node.name, replace(new.bundle, files=(), kubelet_flags=()))
    withheld, flags = donation.withheld(donor, hosts[donor.name]), {*kubelet.added_flags(own)}
    for name, why in withheld.items():
        if name not in own.pods:
            yield f"{hosts[donor.name].pods[name].path} of {donor.name}, because {why}"
    yield from (f"{what} of {donor.name}" for what in kubelet.not_passed_on(new.bundle, new.old_address, flags))
    pods, flags = {*withheld, *own.pods}, flags | kubelet.added_flags(new.bundle).keys()
    for other in hosts.values():
        lacking = [other.pods[name].path for name in comparison.only_there(other, new.bundle) if name not in pods]
        lacking += [f"the kubelet's --{name}" for name in kubelet.added_flags(other) if name not in flags]
        if lacking:
            yield f"{listed(lacking)}, which {other.host} has and {donor.name} lacks"


def unfit(node: Node, answers: Sequence[Result], version: str, bundle: Bundle) -> list[tuple[str, str]]:
    """Judge the answers to :data:`PROGRAMS` for a new cluster of this version. A newer kubeadm may need other roles."""
    kubeadm, unit, addresses, kubelet, of_kernel = answers
    versions = _of_versions(version, SKEW | {"kubeadm": range(1)}, kubeadm=kubeadm, kubelet=kubelet)
    return [
        *_of_newcomer(node, kubeadm, unit, addresses),
        *versions,
        *kernel.refusals(of_kernel.out, kubelet.out, bundle),
    ]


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
    wanted = parse_ip_address(node.address)
    if wanted is None:
        yield "kubeadm needs an IP address", "write the host's address into peerURLs"
    elif addresses.ok and wanted not in (parse_ip_address(word.partition("/")[0]) for word in addresses.out.split()):
        yield f"it does not have the address {wanted}", "correct peerURLs, or the host's network"


def _of_versions(version: str, skew: Mapping[str, range], **programs: Result) -> Iterator[tuple[str, str]]:
    """A version that does not show is not judged: an image may have only a digest."""
    major, cluster = series(version) or (0, 0)
    for name, said in programs.items():
        own_major, own = series(said.out) or (0, 0)
        if major == own_major == 1 and own - cluster not in skew[name]:
            yield f"its {name} is 1.{own}, but the cluster has Kubernetes 1.{cluster}", f"install {name} 1.{cluster}"


def _of_donor(plan: Plan, new: Newcomer, causes: Sequence[str]) -> Iterator[tuple[str, str]]:
    bundle, donor, node = new.bundle, new.bundle.host, new.node
    lacks = needs.lacks(bundle)
    if any(repair.target == donor and repair.concerns_whole_host for repair in plan.repair):
        lacks = needs.lacks_on_disk(bundle)  # its API server may answer only after that repair
    if kubelet.setting(bundle.cluster_configuration, "certificatesDir") not in ("", bundle.pki):
        lacks.append(f"{bundle.pki} as the certificatesDir of the ConfigMap kubeadm-config")
    if lacks:
        saw = "; ".join([f"{donor} lacks {listed(lacks)}", *causes])
        yield printable(saw), f"list another member first in spec.nodes, or {BY_HAND}"
        return
    try:
        pods = {name: pod_manifest.manifest(new.manifest(name)) for name in COMPONENTS}
    except ParseError as error:
        yield f"the manifests of {donor} cannot be copied: {error}", BY_HAND
        return
    etcd, api = pods[ETCD], pods[API_SERVER]
    wrong = (
        ["its etcd has a configuration file"]
        if etcd.config_file
        else [*manifests.differences(node, etcd, plan.members)]
    )
    if etcd.flag("initial-cluster-state") != "existing" and not etcd.config_file:
        wrong.append("its etcd.yaml cannot be edited")
    if api.flag("advertise-address") not in ("", node.address):
        wrong.append("its API server has another address than its etcd")
    if wrong:
        yield f"those of {donor} do not fit: {'; '.join(wrong)}", f"correct the plan, or {BY_HAND}"
