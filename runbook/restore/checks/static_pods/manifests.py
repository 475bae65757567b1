"""Check each host's static pod manifests: that they exist, agree with the plan, and do not harm restored data.

The steps stop a component by removing its manifest, then wait until the runtime has no container and no pod of that
name. They would not see a pod with another name, and not wait for it.
"""

from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence

from runbook.base.shell import load
from runbook.base.text import listed
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.supervisors.kubeadm import addresses
from runbook.control_plane.supervisors.mixed import without_unit_lines
from runbook.control_plane.supervisors.static_pods import etcd_pod, host_config, pod_manifest
from runbook.control_plane.supervisors.static_pods.manifest_files import (
    COMPONENTS_BY_FILE,
    ManifestFile,
    describe_other_program,
    find_copies,
    find_manifest,
    manifest_name,
    parse_if_readable,
    programs_by_name,
)
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.commands import has_pods, read_only_script, ssh_command
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Rank, Severity, TriageAdvice
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.services import ETCD, KUBE_SYSTEM
from runbook.plan.step import Command, RunInputs, Target
from runbook.restore.checks import member_settings

REPLACED_LINKS_SCRIPT = load(__file__, "replaced_links", "manifest_links.REPLACED")


class ManifestCheck(Surveyed):
    """A check that only needs the manifests."""

    collectors = (CONFIG,)
    reports_unreadable_directory = False
    """True for one of these checks, so that the fault is reported once."""

    def applies(self, plan: Plan) -> bool:
        """Apply unless every service is a unit."""
        return any(map(plan.pod_services, plan.nodes))

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts with static pods."""
        return isinstance(host, Node) and bool(plan.pod_services(host))

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge each host separately."""
        for node, config in CONFIG.of(answers).items():
            result = without_unit_lines(config.answer)
            files = parse_if_readable(result)
            if files is not None:
                yield from self.judge_host(plan, node, files)
            elif self.reports_unreadable_directory:
                saw = f"cannot read {node.paths.manifests}: {result.tail() or 'the listing is incomplete'}"
                do = "set spec.paths.manifests to the kubelet's staticPodPath; if it already has that value, "
                do += f"look at the files: {ssh_command(node, 'ls', '-la', node.paths.manifests)}"
                yield self.blocks(node.name, saw, _advise_unless_moved(do))

    @abstractmethod
    def judge_host(self, plan: Plan, node: Node, files: Mapping[str, ManifestFile]) -> Iterator[Finding]:
        """Yield findings from one host's files."""


def _advise_unless_moved(advice: str) -> TriageAdvice:
    """Advise triage first: if the data is gone, an etcd.yaml that is put back by hand starts an empty cluster."""
    moved = "if the manifests were moved away, type `runbook triage`, which writes a plan that puts them back safely"
    return TriageAdvice(f"{moved}. Otherwise {advice}", advice)


class Manifests(ManifestCheck, id="Manifests"):
    """The static pod manifests exist and are readable."""

    reports_unreadable_directory = True
    advice = "Put kubeadm's manifests back, or correct `spec.paths.manifests`."
    if_ignored = "the run cannot stop or start that pod, and halts, possibly with the cluster down"
    guards = (
        "the run might be unable to save a manifest, or etcd could start with settings that were not checked and "
        "that destroy its data"
    )

    def judge_host(self, plan: Plan, node: Node, files: Mapping[str, ManifestFile]) -> Iterator[Finding]:
        """Report manifests that are missing or do not run their program. The steps move these files away and back."""
        faults: dict[str, str] = {}
        programs = programs_by_name(files, plan.pod_services(node))
        for name, program in programs.items():
            file = files.get(name)
            if file is None:
                faults[name] = f"{name} is missing"
            elif file.pod is None:
                faults[name] = f"{name}: {file.why}"
            elif file.pod.main.program != program:
                faults[name] = f"{name} {describe_other_program(file.pod, program)}"
        if faults:
            yield self._report_faults(plan, node, files, faults)
        else:
            yield from self._report_sound_manifests(plan, node, files)

    def _report_faults(
        self, plan: Plan, node: Node, files: Mapping[str, ManifestFile], faults: Mapping[str, str]
    ) -> Finding:
        """Return one finding for the faulty manifests. ``faults`` says what is wrong, by the file's name."""
        etcd_name = manifest_name(files, ETCD)
        programs = programs_by_name(files, plan.pod_services(node))
        parsed = [name for name in programs if (file := files.get(name)) and file.pod]
        command = ssh_command(node, "ls", "-la", node.paths.manifests)
        do = f"put kubeadm's manifests back, or correct spec.paths.manifests; to see the directory: {command}"
        if len(parsed) == len(programs):  # all are present, but one starts its program in another way
            name = next(iter(faults))
            edit = ssh_command(node, "vi", f"{node.paths.manifests}/{name}")
            do = f"change {name} so that it starts {programs[name]} directly, without a shell: {edit}"
        elif parsed == [etcd_name] and node.is_api_host:
            do += "; if etcd is external, list the API servers in spec.controlPlane.hosts"
        elif etcd_name in programs and etcd_name not in files:
            do = _advise_unless_moved(do)
        # With only etcd's manifest here, the API servers may run on hosts that the plan does not stop.
        endangers_data = etcd_name in faults or parsed == [etcd_name]
        can_be_saved = all(name in files and files[name].kind in ("file", "link") for name in programs)
        report = self.predicts if can_be_saved and not endangers_data else self.blocks
        return report(node.name, f"{node.paths.manifests}: {'; '.join(faults.values())}", do)

    def _report_sound_manifests(self, plan: Plan, node: Node, files: Mapping[str, ManifestFile]) -> Iterator[Finding]:
        etcd_name = manifest_name(files, ETCD)
        programs = programs_by_name(files, plan.pod_services(node))
        which = (
            "all four manifests"
            if len(programs) == len(COMPONENTS_BY_FILE)
            else f"the host's manifests, {listed(programs)},"
        )
        yield self.ok(node.name, f"{which} are in {node.paths.manifests}")
        if plan.uses_new_directory and node.is_member and files[etcd_name].kind == "link":
            saw = f"{etcd_name} is a symbolic link; the strategy new-directory replaces it with an edited plain file"
            yield self.warns(node.name, saw, "to keep the link, set spec.restore.strategy to swap")


class OtherManifests(ManifestCheck, id="OtherManifests"):
    """No other manifest runs a part of the control plane."""

    advice = "Move the other manifest out of the directory."
    guards = "the kubelet could start a pod from the other manifest while etcd's data is being replaced"

    def judge_host(self, plan: Plan, node: Node, files: Mapping[str, ManifestFile]) -> Iterator[Finding]:
        """Check every file without a leading dot, even ``etcd.yaml.bak``, because the kubelet reads them all."""
        programs = programs_by_name(files, plan.pod_services(node))
        duplicates = find_copies(files, programs, or_similar=not plan.repair)
        unrelated: list[str] = []
        if not plan.repair:
            known = {*programs, *duplicates}
            others = (file for file in files.values() if file.name not in known and file.kind != "directory")
            unrelated = list(map(_describe_file, others))
        if duplicates:
            descriptions = listed(f"{name} ({files[name].why or component})" for name, component in duplicates.items())
            saw = f"{node.paths.manifests} has another manifest for the control plane, "
            saw += f"which the kubelet reads: {descriptions}"
            handled = concerns.stopped_services(plan, node) | ({ETCD} if concerns.handles_etcd(plan, node) else set())
            is_in_the_way = not plan.repair or not handled.isdisjoint(duplicates.values())
            report = self.blocks if is_in_the_way else self.warns
            yield report(node.name, saw, _advise_on_duplicates(plan, node, files, duplicates))
        if unrelated:
            saw = f"{node.paths.manifests} has other files, which the restore does not touch: {listed(unrelated)}"
            do = "expect these pods to fail during the restore if they need etcd or the API server; check them after it"
            yield self.warns(node.name, saw, do, rank=Rank.MINOR)
        if not duplicates and not unrelated:
            yield self.ok(
                node.name, "the directory has no second copy of a manifest" if plan.repair else "no other static pod"
            )


def _describe_file(file: ManifestFile) -> str:
    return f"{file.name} (pod {file.pod.name})" if file.pod else f"{file.name} ({file.why})"


def _advise_on_duplicates(
    plan: Plan, node: Node, files: Mapping[str, ManifestFile], duplicates: Mapping[str, str]
) -> str:
    """Return the advice for duplicate manifests.

    ``duplicates`` has the component that each one runs, by the file's name.
    """
    programs = programs_by_name(files, plan.pod_services(node))
    move = ssh_command(node, "mv", "-b", *(f"{node.paths.manifests}/{name}" for name in duplicates), "/root/")
    do = f"move each such file to another directory: {move}"
    if renamed_manifests := [
        name for name, program in programs.items() if name not in COMPONENTS_BY_FILE and program in duplicates.values()
    ]:
        do = f"keep one manifest for each program; to keep {listed(renamed_manifests)}, {do}"
    absent = programs.keys() - files.keys()
    if missing_manifests := [f"{component}.yaml" for component in duplicates.values() if f"{component}.yaml" in absent]:
        do = (
            f"the host has no {listed(dict.fromkeys(missing_manifests))}: rename the right file to that name, "
            "and keep no other copy in the directory"
        )
    if next(iter(duplicates)) not in programs_by_name(files):
        return do
    if plan.unit_services(node):
        return f"if this pod is the cluster's etcd, remove spec.etcd from the plan; otherwise {do}"
    return f"if etcd and the API server share their hosts, remove spec.controlPlane.hosts; otherwise {do}"


class EtcdManifest(ManifestCheck, id="EtcdManifest"):
    """Each etcd.yaml matches the plan."""

    advice = "Correct the plan, or `etcd.yaml` on the host."
    if_ignored = "runbook cannot see whether etcd works, now or later, and the run halts with the cluster down"
    guards = "the run could replace the data of another member, or put the data in a directory that etcd does not use"

    def judge_host(self, plan: Plan, node: Node, files: Mapping[str, ManifestFile]) -> Iterator[Finding]:
        """Report all differences at once: the steps use the plan's values, etcd those of its manifest."""
        file = find_manifest(files, ETCD)
        if ETCD not in plan.pod_services(node):
            return
        if file is None or file.pod is None or file.pod.main.program != "etcd":
            return  # reported by the check of the four manifests
        if list(file.pod.settings) == ["config-file"]:
            return  # the file could not be read; reported by the check of etcd's flags
        pod = addresses.etcd_pod_after_move(plan, node, file.text, file.pod)
        mismatches = list(find_pod_differences(node, pod, plan.members, file.name))
        if mismatches:
            member = host_config.member_config(pod, node.paths.manifests)
            report = self.predicts if member_settings.is_planned_member(node, member) else self.blocks
            yield report(
                node.name,
                "; ".join(mismatches),
                f"correct the plan, or {file.pod.config_file or file.name} on the host",
            )
        else:
            yield self.ok(node.name, f"member {node.name} at {listed(node.peer_urls)}, data in {node.paths.data_dir}")


def find_pod_differences(
    node: Node, pod: pod_manifest.StaticPod, members: Sequence[Node], file_name: str | None = None
) -> Iterator[str]:
    """Yield what etcd's pod says otherwise than the plan. ``members`` are all of the plan's."""
    member = host_config.member_config(pod, node.paths.manifests, file_name)
    return member_settings.find_differences(node, member, members, volume_at=pod.describe_volume_at)


class EtcdFlags(ManifestCheck, id="EtcdFlags"):
    """Etcd's settings are unambiguous, and none endangers the data."""

    advice = "Correct the setting in `etcd.yaml`, or in etcd's configuration file."
    if_ignored = "etcd does not start, and the run halts with the cluster down"
    guards = "etcd could start with a setting that destroys its data, or splits the cluster"

    def judge_host(self, plan: Plan, node: Node, files: Mapping[str, ManifestFile]) -> Iterator[Finding]:
        """Check flags, ETCD_… variables and the configuration file. A setting that cannot be read blocks."""
        file = find_manifest(files, ETCD)
        if file is None or file.pod is None or file.pod.main.program != "etcd":
            return  # reported by the check of the four manifests
        edit = ssh_command(node, "vi", file.pod.config_file or f"{node.paths.manifests}/{file.name}")
        settings_file = file.pod.config_file or file.name
        dangers = list(etcd_pod.describe_destructive_settings(file.pod))
        unclear_settings = list(etcd_pod.describe_unclear_settings(file.pod))
        weaknesses = list(etcd_pod.describe_risky_settings(file.pod))
        if dangers:
            yield self.blocks(node.name, "; ".join(dangers), f"remove this setting from {settings_file}: {edit}")
        if unclear_settings:
            do = f"in {settings_file}, give every setting once, with a plain value: {edit}"
            report = self.predicts if set(unclear_settings) <= set(file.pod.main.settings.refusals) else self.blocks
            yield report(node.name, f"{file.name}: {'; '.join(unclear_settings)}", do)
        if weaknesses:
            yield self.warns(
                node.name, "; ".join(weaknesses), f"remove this setting from {settings_file} unless you need it: {edit}"
            )
        if not dangers and not unclear_settings and not weaknesses:
            yield self.ok(node.name, f"etcd's settings in {settings_file} are unambiguous, and none endangers the data")


class PodNames(ManifestCheck, id="PodNames"):
    """The static pods have kubeadm's names, namespace and labels."""

    advice = "Use kubeadm's names in the manifest."
    if_ignored = "the run does not find that pod, and halts with the cluster down or ends unverified"
    guards = "the run could mistake a running etcd for a stopped one, and move its data"

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts whose pods are stopped."""
        return (
            isinstance(host, Node)
            and bool(plan.pod_services(host) and concerns.stopped_services(plan, host))
            and not concerns.is_only_fenced(plan, host)
        )

    def judge_host(self, plan: Plan, node: Node, files: Mapping[str, ManifestFile]) -> Iterator[Finding]:
        """Require kubeadm's names in the manifests of those pods."""
        differences_by_file: dict[str, str] = {}
        report = self.predicts
        for name, program in programs_by_name(files).items():
            file = files.get(name) if program in concerns.stopped_services(plan, node) else None
            if file is None or file.pod is None or file.pod.main.program != program:
                continue
            if odd_names := list(_find_odd_names(file.pod, program)):
                differences_by_file[name] = f"{name}: {', '.join(odd_names)}"
                if program == ETCD:
                    report = self.blocks
        if differences_by_file:
            first_file = next(iter(differences_by_file))
            edit = ssh_command(node, "vi", f"{node.paths.manifests}/{first_file}")
            saw = "; ".join(differences_by_file.values())
            yield report(node.name, saw, f"use kubeadm's names in the manifest: {edit}")
        else:
            yield self.ok(node.name, "the static pods have kubeadm's names, namespace and labels")


def _find_odd_names(pod: StaticPod, component: str) -> Iterator[str]:
    """Yield each name that differs from kubeadm's: the name found, and the one that the steps look for."""
    names = (
        ("the pod's name", pod.name, component),
        ("the namespace", pod.namespace, KUBE_SYSTEM),
        ("the container's name", pod.container_name, component),
        ("the label `component`", pod.labels.get("component", ""), component),
        ("the label `tier`", pod.labels.get("tier", ""), "control-plane"),
    )
    for subject, actual, expected in names:
        if actual != expected:
            yield f"{subject} is {actual or 'missing'}, but must be {expected}"


class ManifestLinks(Check, id="ManifestLinks"):
    """No manifest that was a link has become a plain file."""

    advice = "Copy the manifest's content to the link's target, then create the link again."
    severity = Severity.WARNS

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the links that the run has saved and not put back."""
        if not has_pods(target):
            return ()
        return [
            read_only_script(
                REPLACED_LINKS_SCRIPT, target.node.paths.manifests, f"{target.run_dir}/manifests", *COMPONENTS_BY_FILE
            )
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of links that have become files.

        A link is put back only if its target has the saved content. Otherwise, the saved content is put back as a file.
        """
        for node, (result,) in hosts_that_answered(answers, plan.nodes):
            rows = (line.partition("/") for line in result.out.splitlines())
            replaced = {name: target for name, _, target in rows if target}
            for name, target in replaced.items():
                path = f"{node.paths.manifests}/{name}"
                saw = f"{path} was a link to {target}, and is a plain file now, because their contents differ"
                link = ssh_command(node, "ln", "-sf", "--", target, path)
                do = f"copy the content of {path} to {target}, then create the link again: {link}"
                yield self.warns(node.name, saw, do, ADVICE_FOR_LATER, rank=Rank.MINOR)
            if result.ok and not replaced:
                yield self.ok(node.name, "no link was replaced by a file")
