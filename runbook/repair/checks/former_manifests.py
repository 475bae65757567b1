"""Check the manifests that a plan puts back, and show how they differ from the present ones."""

import hashlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.facts.cluster import CLUSTER_VIEW, ClusterView
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import ExaminingCheck, Surveyed
from runbook.control_plane.supervisors.kubeadm.reverting import exchange, rules
from runbook.control_plane.supervisors.kubeadm.reverting.change import ManifestChange, RevertObjection
from runbook.control_plane.supervisors.kubeadm.reverting.host import FileText, ManifestHost, preview_questions
from runbook.hosts.programs import tools
from runbook.hosts.programs.host_config import ApiServerConfig
from runbook.hosts.programs.tested_versions import parse_series
from runbook.plan import check_ids, repair_order
from runbook.plan.check import Answers
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.repairs import RevertManifests
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.repair.checks.walk import API_IS_INTERRUPTED, CHOOSE_A_TIME
from runbook.restore.checks.static_pods.manifests import find_pod_differences


class FormerManifests(Surveyed, ExaminingCheck[list[Finding]], id=check_ids.FORMER_MANIFESTS):
    """The former manifests fit the host, its data and its versions."""

    advice = "Correct the copy, or name another one."
    if_ignored = "the pod does not work with the former manifest, or etcd refuses all writes"
    codes = tuple(rules.MEANINGS)
    predicting_codes = (rules.NO_IMAGE, rules.QUOTA, rules.SKEW)
    guards = "etcd could start on the wrong data, or with a version or a setting that damages it"
    collectors = (CONFIG, CLUSTER_VIEW)

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the questions for the former manifests, and for what they refer to."""
        return preview_questions(target) if exchange.revertible_pods(target) else ()

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> list[Finding]:
        """Apply the rules, each of which asks the host what it needs."""
        configs = CONFIG.of(answers)
        views = CLUSTER_VIEW.of(answers)
        targets = repair_order.required_nodes(plan.repair)
        other_apis = {
            node.name: config.api for node, config in configs.items() if config.api and node.name not in targets
        }
        statuses = [status for view in views.values() for status in (view.status, *view.all_statuses) if status]
        findings: list[Finding] = []
        for index, name in enumerate(targets):
            if plan.node(name) not in configs:
                continue
            host = ManifestHost.from_hosts(hosts, Target(plan, inputs, plan.node(name)), statuses)
            try:
                changes, objections = _apply_rules(host, other_apis)
            except ParseError as error:
                findings.append(self.blocks(name, str(error), "correct the entry in spec.repair, or the files"))
                continue
            if any(change.name == ETCD for change in changes):
                objections += find_restart_objections(views[plan.node(name)], repaired=targets[:index])
            findings += [self._to_finding(name, objection) for objection in objections]
            findings += [
                replace(self.ok(name, f"the plan takes {change}"), lines=tuple(change.diff_lines()))
                for change in changes
            ]
        return findings

    def _to_finding(self, host: str, objection: RevertObjection) -> Finding:
        report: Callable[[str, str, str], Finding] = self.warns
        if objection.blocks:
            report = self.blocks if _is_guard(objection) else self.predicts
        return replace(report(host, objection.saw, objection.do), code=objection.id)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Yield what the rules have found."""
        yield from self.examine_result(answers)


def _is_guard(objection: RevertObjection) -> bool:
    """Return True if the objection blocks and cannot be ignored.

    Only such an objection makes further rules needless.
    """
    return objection.blocks and objection.id not in FormerManifests.predicting_codes


def _apply_rules(
    host: ManifestHost, other_apis: dict[str, ApiServerConfig]
) -> tuple[list[ManifestChange], list[RevertObjection]]:
    target = host.target
    changes = []
    objections = []
    if not (host.identity_lines("crictl") or "crictl" in tools.uploaded_tools(target.plan, target.inputs)):
        objections.append(
            RevertObjection("", "the host has no crictl", "install it, or bring it with spec.tools.upload")
        )
    for entry in (
        repair for repair in target.plan.repair if isinstance(repair, RevertManifests) and repair.target == target.name
    ):
        for name, file in _read_former_manifests(host, entry).items():
            if file.text == host.present[name].text and file.text:
                continue
            change = ManifestChange(name, entry.source, host.present[name], host.former_manifest(name, file.text))
            changes.append(change)
            change_objections = [*rules.check_change(host, change), *_compare_with_other_apis(change, other_apis)]
            objections += change_objections
            if not any(map(_is_guard, change_objections)):
                objections += _compare_with_plan(host, entry, change)
            if file.is_shared:
                saw = f"users other than root can write to {change}, and its pod runs as root"
                objections.append(
                    RevertObjection("", saw, "read the differences carefully before you continue", blocks=False)
                )
    if not changes:
        saw = "the former manifests are the same as the present ones, so nothing changes"
        objections.append(
            RevertObjection("", saw, "if the upgrade was tried twice, use kubeadm's earlier backup", blocks=False)
        )
    if not any(map(_is_guard, objections)):
        objections += rules.check_together(host, changes)
    return changes, objections


def _read_former_manifests(host: ManifestHost, entry: RevertManifests) -> dict[str, FileText]:
    """Return an entry's manifests. kubeadm's backup may have only some. Raises ParseError."""
    names = [name for repair, name in exchange.revertible_pods(host.target) if repair is entry]
    kind = "file" if entry.local_file else host.kind_of(entry.source)
    if kind == "none":
        raise ParseError(f"{entry.source} does not exist on the host")
    if kind != "directory" and len(names) > 1:
        raise ParseError(
            f"{entry.source} is one file, so the entry must name its pod, as in `components: [{API_SERVER}]`"
        )
    files = [_read_local_file(entry)] if entry.local_file else host.read([(entry.source, name) for name in names])
    file_by_name = {name: file for name, file in zip(names, files, strict=False) if file}
    lacking = [name for name in entry.revertible_components if name not in file_by_name]
    if lacking and (entry.components or not file_by_name):
        wanted = listed(f"{name}.yaml" for name in lacking)
        raise ParseError(f"{entry.source} lacks {wanted}; if your copy has another name, set `from` to that file")
    return file_by_name


def _read_local_file(entry: RevertManifests) -> FileText:
    try:
        content = Path(entry.local_file).read_bytes()
    except OSError as error:
        raise ParseError(f"{entry.local_file} on this machine: {error.strerror}") from None
    if (digest := hashlib.sha256(content).hexdigest()) != entry.sha256:
        raise ParseError(f"{entry.local_file} has the SHA-256 {digest}, and the plan has {entry.sha256}")
    return FileText(content.decode(errors="replace"))


def _compare_with_other_apis(
    change: ManifestChange, other_apis: dict[str, ApiServerConfig]
) -> Iterator[RevertObjection]:
    """Compare an API server with those that the plan leaves alone."""
    if change.name != API_SERVER or not (change.former.pod and change.former.pod.name == API_SERVER):
        return
    encrypting = [name for name, api in other_apis.items() if api.flag(rules.ENCRYPTION_FLAG)]
    if encrypting and not (change.former.flag(rules.ENCRYPTION_FLAG) or change.present.flag(rules.ENCRYPTION_FLAG)):
        yield rules.encryption_objection(change, f"the API server on {encrypting[0]} has")
    for name, api in other_apis.items():
        former_series = change.former.series
        other_series = parse_series(api.version)
        if former_series and other_series and abs(former_series[1] - other_series[1]) > 1:
            saw = f"{change} has {change.former.version}, more than one minor version from {api.version} on {name}"
            yield RevertObjection(rules.SKEW, saw, "use a copy that has the cluster's version")


def _compare_with_plan(host: ManifestHost, entry: RevertManifests, change: ManifestChange) -> Iterator[RevertObjection]:
    """Compare the former etcd manifest with the plan.

    The plan must describe the former etcd, because the run waits for that one, and must name a changed directory.
    """
    pod = change.former.pod
    node = host.target.node
    if change.name != ETCD or not (pod and pod.data_dir):
        return
    saw = rules.describe_other_data(host, change)
    if saw and entry.data_dir != pod.data_dir:
        do = f"to serve that data, add `dataDir: {pod.data_dir}` to the entry; otherwise correct the copy"
        yield RevertObjection(rules.OTHER_DATA, saw, do)
    elif saw:
        do = (
            "the cluster loses the writes that only the other directory has, "
            "and a rollback loses writes again in the same way; no directory on the host is deleted. Afterwards, "
            "restart the kubelets and other programs that watch the API"
        )
        yield RevertObjection(rules.OTHER_DATA, saw, do, blocks=False)
    elif entry.data_dir not in ("", pod.data_dir):
        yield RevertObjection(
            rules.OTHER_DATA, f"{change} has etcd's data in {pod.data_dir}", "correct or remove `dataDir`"
        )
    if saw:
        node = replace(node, paths=replace(node.paths, data_dir=pod.data_dir, wal_dir=pod.wal_dir or ""))
    if mismatches := "; ".join(find_pod_differences(node, pod, host.target.plan.members)):
        yield RevertObjection(
            "", f"{change} does not match the plan: {mismatches}", "correct the plan, or name another copy"
        )


def find_restart_objections(view: ClusterView, *, repaired: Sequence[str] = ()) -> list[RevertObjection]:
    """Judge the restart of a member that serves. The hosts before it in the plan are ``repaired`` by then."""
    if not (view.status and view.status.leader):
        return []
    if not view.members:
        return [
            RevertObjection("", f"etcd serves here, but does not list its members: {view.why_no_list}", "try again")
        ]
    voters = [member for member in view.members if not member.is_learner]
    serving = {status.member_id for status in view.all_statuses if status.leader}
    remaining = [
        member
        for member in voters
        if member.id != view.status.member_id and (member.id in serving or member.name in repaired)
    ]
    if 2 * len(remaining) > len(voters):
        return []
    if len(voters) < 3:
        return [RevertObjection("", f"{API_IS_INTERRUPTED} while etcd restarts here", CHOOSE_A_TIME, blocks=False)]
    saw = "etcd would have no quorum while this member restarts, because another member is not working"
    return [RevertObjection("", saw, "repair that member first, or leave etcd out with `components`")]
