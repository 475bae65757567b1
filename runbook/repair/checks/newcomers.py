"""Check, before its old member is removed, that a newcomer can hold the cluster's data, and get kubeadm's files."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.text import listed, printable, size
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CONFIG, member_configs
from runbook.control_plane.checks.surveyed import Fact, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.supervisors.kubeadm import capture, comparison, donation, kernel, kubelet, needs
from runbook.control_plane.supervisors.kubeadm.newcomer import Newcomer
from runbook.control_plane.supervisors.static_pods import blank_host, pod_manifest
from runbook.hosts.commands import is_member, read_only_script
from runbook.hosts.programs.tested_versions import parse_series
from runbook.plan import repair_order
from runbook.plan.bundle import Bundle
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import ADVICE_FOR_LATER, Finding
from runbook.plan.plan import Node, Plan
from runbook.plan.services import API_SERVER, COMPONENTS, ETCD
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.preflight.kubeadm_hosts import (
    ALLOWED_SKEW,
    BY_HAND,
    KUBEADM_QUESTIONS,
    KubeadmAnswers,
    find_host_faults,
    find_version_faults,
)
from runbook.restore.checks.static_pods import manifests

BLANK = "the host has none of kubeadm's files"


class NewcomerFits(Surveyed, id="NewcomerFits"):
    """A new member's etcd is not older than the cluster's, and the database fits in its quota."""

    advice = "Give etcd on that host the version and the quota of the other members."
    if_ignored = "the member cannot join, or it raises NOSPACE and the whole cluster refuses writes"
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Apply only if a node joins."""
        return bool(repair_order.newcomers(plan.repair))

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on an old etcd, or on a quota that is too small.

        One member above its quota raises NOSPACE for all. A host without settings gets another member's.
        """
        configs = {node.name: member for node, member in member_configs(answers).items()}
        statuses = {node.name: status for node, status in member_statuses(answers).items()}
        staying = {name: status for name, status in statuses.items() if not concerns.moves_data(plan, plan.node(name))}
        oldest = min((parse_series(status.version) or (0, 0) for status in staying.values()), default=(0, 0))
        database_bytes = min((status.db_size for status in staying.values()), default=0)
        usual_quotas = {configs[name].quota for name in staying if name in configs}
        for name in (name for name in repair_order.newcomers(plan.repair) if name in configs):
            member = configs[name]
            version = statuses[name].version if name in statuses else member.version
            quota = member.quota
            if (parse_series(version) or oldest) < oldest:
                saw = f"etcd {version} cannot join members that run etcd 3.{oldest[1]}"
                yield self.blocks(name, saw, f"change {member.origin} so that it starts etcd 3.{oldest[1]}")
            elif quota and quota <= database_bytes and quota not in usual_quotas:
                saw = f"etcd's quota is {size(quota)} here, and the database has {size(database_bytes)}"
                saw += ": all writes would fail"
                yield self.blocks(name, saw, f"raise {member.locate_setting('quota-backend-bytes')}")
            else:
                yield self.ok(name, "etcd's version and quota on this host do not keep it from joining")


@dataclass(frozen=True)
class NewcomerAnswers(KubeadmAnswers):
    """``blank`` is ok if the host has none of kubeadm's files."""

    blank: Result


def _is_newcomer(visit: Visit) -> bool:
    target = visit.target
    is_donor = target.name == blank_host.find_donor(target.plan, target.inputs.absent)
    return not is_donor and target.name in repair_order.newcomers(target.plan.repair)


def _ask_newcomer(visit: Visit) -> Collecting[NewcomerAnswers]:
    blank = read_only_script(blank_host.IS_BLANK_SCRIPT, *blank_host.script_directories(visit.target.node))
    return NewcomerAnswers(**(yield {"blank": blank, **KUBEADM_QUESTIONS}))


NEWCOMER_ANSWERS = Fact(
    "newcomer_answers", "kubeadm's programs", Cost.LOCAL, _ask_newcomer, _is_newcomer, keeps_failures=True
)


class BlankHosts(Surveyed, id="BlankHosts"):
    """A joining host without kubeadm's files can get them from a working member."""

    advice = "Install kubeadm on the host, or join it with `kubeadm join --control-plane`."
    if_ignored = "the host gets no working control plane, and the repair may halt with one member fewer"
    collectors = (NEWCOMER_ANSWERS,)

    def applies(self, plan: Plan) -> bool:
        """Apply only if a node joins kubeadm's stacked etcd."""
        return plan.is_stacked and bool(repair_order.newcomers(plan.repair))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask the hosts for kubeadm's files.

        The donor shows what it would give, without its private keys. The others show an outline of their files.
        """
        if target.name == blank_host.find_donor(target.plan, target.inputs.absent):
            return [capture.bundle_question(target, with_keys=False)]
        if is_member(target) or target.name in repair_order.newcomers(target.plan.repair):
            return [capture.outline_question(target)]
        return ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report whether each blank host can get its files.

        The keys of the CAs leave their host, so the responder is told before the question.
        """
        files_by_host = {node.name: files for node, (files,) in hosts_that_answered(answers, plan.nodes)}
        donor = blank_host.find_donor(plan, inputs.absent)
        for name, index in repair_order.newcomers(plan.repair).items():
            if name == donor or not {name, donor} <= files_by_host.keys():
                continue
            host_answers = NEWCOMER_ANSWERS.of(answers)[plan.node(name)]
            if host_answers.blank.ok:
                yield from self._judge_blank_host(plan, index, plan.node(donor), host_answers, files_by_host)
            else:
                yield self.ok(name, "the host needs no files from another host")

    def _judge_blank_host(
        self, plan: Plan, index: int, donor: Node, host_answers: KubeadmAnswers, files_by_host: Mapping[str, Result]
    ) -> Iterator[Finding]:
        name = plan.repair[index].target
        try:
            donated = capture.parse(donor, files_by_host[donor.name])
        except ParseError as error:
            yield self.blocks(
                name, f"{BLANK}, and {donor.name} does not show its own files: {error}", "check that host"
            )
            return
        newcomer = donation.make_newcomer(plan, index, donor, donated)
        faults = [*find_host_faults(newcomer.node, host_answers)] or [
            *_find_donor_faults(plan, newcomer, donated.causes)
        ]
        if not faults:
            version = needs.parse_pods(newcomer.bundle)[API_SERVER].version
            faults = [*find_version_faults(version, ALLOWED_SKEW, host_answers)]
            faults += kernel.find_refusals(host_answers.kernel.out, host_answers.kubelet_version.out, newcomer.bundle)
        if faults:
            yield from (self.blocks(name, f"{BLANK}, and {saw}", do) for saw, do in faults)
            return
        saw = f"{BLANK}: it gets {listed(_list_donations(newcomer))} and the manifests from {donor.name}"
        do = "if you abandon the repair, remove those keys from this host"
        yield self.warns(name, "; ".join([saw, *donated.warnings]), do)
        if lacking := list(_list_withheld(newcomer, donor, _parse_outlines(plan, files_by_host))):
            do = f"if {name} needs any of these, set them up there yourself: {'; '.join(lacking)}"
            yield self.warns(name, f"the host does not get {'; '.join(lacking)}", do, ADVICE_FOR_LATER)


def _list_donations(newcomer: Newcomer) -> Iterator[str]:
    bundle = newcomer.bundle
    usual_paths = {need.path for need in needs.find_needs(bundle) if not need.pod} | {
        bundle.pods[name].path for name in COMPONENTS
    }
    yield "the CAs with their keys"
    yield from (file.path for file in bundle.files if file.path not in usual_paths)
    if address := kubelet.node_ip(bundle, newcomer.old_address, newcomer.node.address):
        yield f"the kubelet's --node-ip={address}"


def _parse_outlines(plan: Plan, files_by_host: Mapping[str, Result]) -> dict[str, Bundle]:
    bundles = {}
    for name, files in files_by_host.items():
        with contextlib.suppress(ParseError):
            bundles[name] = capture.parse(plan.node(name), files).bundle
    return bundles


def _list_withheld(newcomer: Newcomer, donor: Node, hosts: Mapping[str, Bundle]) -> Iterator[str]:
    """Yield the static pods and the kubelet's settings that another host has, and that the newcomer will lack."""
    present = hosts.get(newcomer.node.name, replace(newcomer.bundle, files=(), kubelet_flags=()))
    withheld = donation.withheld_pods(donor, hosts[donor.name])
    flags = {*kubelet.added_flags(present)}
    for name, why in withheld.items():
        if name not in present.pods:
            yield f"{hosts[donor.name].pods[name].path} of {donor.name}, because {why}"
    yield from (
        f"{setting} of {donor.name}"
        for setting in kubelet.settings_not_passed_on(newcomer.bundle, newcomer.old_address, flags)
    )
    pods = {*withheld, *present.pods}
    flags = flags | kubelet.added_flags(newcomer.bundle).keys()
    for other in hosts.values():
        lacking = [
            other.pods[name].path for name in comparison.pods_only_in(other, newcomer.bundle) if name not in pods
        ]
        lacking += [f"the kubelet's --{name}" for name in kubelet.added_flags(other) if name not in flags]
        if lacking:
            yield f"{listed(lacking)}, which {other.host} has and {donor.name} lacks"


def _find_donor_faults(plan: Plan, newcomer: Newcomer, causes: Sequence[str]) -> Iterator[tuple[str, str]]:
    bundle = newcomer.bundle
    donor = bundle.host
    node = newcomer.node
    lacks = needs.describe_lacks(bundle)
    if any(repair.target == donor and repair.concerns_whole_host for repair in plan.repair):
        lacks = needs.describe_lacks_on_disk(bundle)  # its API server may answer only after that repair
    if kubelet.read_setting(bundle.cluster_configuration, "certificatesDir") not in ("", bundle.pki):
        lacks.append(f"{bundle.pki} as the certificatesDir of the ConfigMap kubeadm-config")
    if lacks:
        saw = "; ".join([f"{donor} lacks {listed(lacks)}", *causes])
        yield printable(saw), f"list another member first in spec.nodes, or {BY_HAND}"
        return
    try:
        pods = {name: pod_manifest.parse_manifest(newcomer.manifest(name)) for name in COMPONENTS}
    except ParseError as error:
        yield f"the manifests of {donor} cannot be copied: {error}", BY_HAND
        return
    etcd = pods[ETCD]
    if etcd.config_file:
        mismatches = ["its etcd has a configuration file"]
    else:
        mismatches = list(manifests.find_pod_differences(node, etcd, plan.members))
        if etcd.flag("initial-cluster-state") != "existing":
            mismatches.append("its etcd.yaml cannot be edited")
    if pods[API_SERVER].flag("advertise-address") not in ("", node.address):
        mismatches.append("its API server has another address than its etcd")
    if mismatches:
        yield f"the files of {donor} do not fit: {'; '.join(mismatches)}", f"correct the plan, or {BY_HAND}"
