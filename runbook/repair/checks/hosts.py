"""Check that each host has what its repair needs."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.shell import Script
from runbook.base.text import listed, size
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts import host as host_facts
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CONFIG, DISKS, MACHINE
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_nodes
from runbook.control_plane.facts import credentials
from runbook.control_plane.facts.certificate_flaws import describe_remedy, find_premature_ca
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.facts.records.certificates import CredentialKind
from runbook.control_plane.facts.records.machine import room_for_member
from runbook.control_plane.supervisors.kubeadm import addresses
from runbook.control_plane.supervisors.static_pods import blank_host, etcd_pod, manifest_files, pod_manifest
from runbook.control_plane.supervisors.static_pods.manifest_edits import mend_etcd
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.control_plane.supervisors.static_pods.repair_scripts import SOURCE_OF
from runbook.hosts.commands import is_api_host, read_only_command, read_only_script
from runbook.hosts.programs import clients, repair_files, tools
from runbook.hosts.programs.repair_files import CERTIFICATES, RENEWAL_LACKS_SCRIPT
from runbook.plan import repair_order
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.services import ETCD
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.repair.checks.walk import CHOOSE_A_TIME, EDITED_FLAGS, describe_force_removal, describe_last_api_server
from runbook.restore.checks.moving.addresses import SET_THE_CLOCK
from runbook.restore.checks.static_pods import manifests

SETTINGS_SCRIPT = Script("repair.SETTINGS", SOURCE_OF + shell("etcd_settings", ""))
LACKS_SCRIPT = Script("repair.LACKS", SOURCE_OF + CERTIFICATES + shell("repair_lacks", ""))

NO_MANIFEST_EXIT_CODE = 3


class RepairFiles(Check, id="RepairFiles"):
    """Each host under repair has its manifests, and its data or its certificates."""

    advice = "Put the files back, or choose the repair that the message names."
    if_ignored = "a step fails on that host, and the repair may halt with one member fewer"
    guards = "etcd could start an empty cluster, or delete data that an earlier run has kept"

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask what the host lacks, and whether it has none of kubeadm's files."""
        plan = target.plan
        if not concerns.repairs_on(plan, target.name):
            return ()
        node = target.node
        paths = node.paths
        places = (
            paths.manifests,
            repair_files.moved_manifest(plan, node.name),
            repair_files.wal_directory(node),
            paths.wal_dir,
        )
        pods = " ".join(
            f"{name}.yaml" for name in plan.pod_services(node) if plan.is_stacked or _is_started(target, name)
        )
        etcd_pki, pki, _ = repair_files.certificate_directories(node)
        certificates = [paths.etcd_ca, paths.etcd_cert] if node.has_tls else []
        if not plan.runs_as.etcd_unit:
            certificates.append(f"{etcd_pki}/peer.crt")
        blank = read_only_command("false")
        if plan.is_stacked:
            certificates.append(f"{pki}/apiserver-etcd-client.crt")
            blank = read_only_script(blank_host.IS_BLANK_SCRIPT, *blank_host.script_directories(node))
        return [read_only_script(LACKS_SCRIPT, *places, pods, *certificates), blank]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the files that a host lacks.

        An etcd without a log must never be started as it is: the first node would serve an empty cluster.
        """
        for node, (result, blank) in hosts_that_answered(answers, plan.nodes):
            lacks: dict[str, list[str]] = {}
            issued = ("manifest", "certificate") if blank.ok and repair_files.members_joined_by(plan, node.name) else ()
            for kind, _, name in (line.partition(" ") for line in result.out.splitlines()):
                is_uploaded = (kind, name) == ("program", "crictl") and "crictl" in tools.uploaded_tools(plan, inputs)
                if kind not in issued and not is_uploaded:
                    lacks.setdefault(kind, []).append(name)
            findings = [self.blocks(node.name, saw, do) for saw, do in _find_obstacles(plan, node, lacks)]
            findings += [self.predicts(node.name, saw, do) for saw, do in _predict_failures(plan, node, lacks)]
            if parked := lacks.get("parked"):
                saw = f"the repair does not put back these other files beside the moved etcd.yaml: {listed(parked)}"
                do = f"afterwards, move those that were static pods, such as kube-vip, to {node.paths.manifests}"
                findings.append(self.warns(node.name, saw, do))
            if not result.ok:
                findings = [self.blocks(node.name, f"cannot look at the files: {result.tail()}", "check the host")]
            yield from findings or [self.ok(node.name, "the files that the repair needs are there")]


def _is_started(target: Target, service: str) -> bool:
    """Return True if the repair starts this service.

    Beside a unit, only a restart and a renewal concern the static pods.
    """
    return service == ETCD or concerns.is_whole_host_repaired(target.plan, target.node)


def _find_obstacles(plan: Plan, node: Node, lacks: dict[str, list[str]]) -> Iterator[tuple[str, str]]:
    joins = node.name in repair_order.newcomers(plan.repair)
    retired = [] if joins else lacks.get("retired", [])
    if files := lacks.get("manifest", []) + retired:
        do = "put them back"
        if not plan.runs_as.etcd_unit:
            do += "; if they were moved together with etcd.yaml, name that file as manifestFrom"
        if concerns.is_only_removed(plan, node):
            do = "to remove only the member, take the node out of spec.nodes"
        elif joins and plan.is_stacked:
            reset = repair_files.describe_reset(node.paths.data_dir)
            do += f"; if they are lost, the repair issues all files again after {reset}"
        yield f"{node.paths.manifests} lacks {listed(files)}", do
    if "log" in lacks and concerns.needs_etcd(plan, node) and not joins:
        saw = f"{repair_files.wal_directory(node)} has no write-ahead log, so etcd might start an empty cluster"
        yield saw, f"use `replace: {node.name}` in spec.repair instead"
    if joins and (hidden := lacks.get("hidden")):
        yield f"a new member would delete {listed(hidden)}", "type `runbook finish` for the run that has left them"


def _predict_failures(plan: Plan, node: Node, lacks: dict[str, list[str]]) -> Iterator[tuple[str, str]]:
    joins = node.name in repair_order.newcomers(plan.repair)
    if programs := lacks.get("program"):
        yield (
            f"these programs are missing: {listed(programs)}",
            "install them; runbook can upload crictl from the directory in spec.tools.upload",
        )
    gets_files = concerns.is_renewed(plan, node) or concerns.is_reissued(plan, node)
    if joins and not gets_files and (files := lacks.get("certificate", [])):
        do = f"if they have expired, put `renewCertificates: {node.name}` first in spec.repair"
        if not plan.is_stacked:
            do += "; or issue them again, with the cluster's installer"
        yield f"a new member would fail, because these are missing or have expired: {listed(files)}", do


class RepairSettings(Surveyed, id="RepairSettings"):
    """Etcd's settings match the plan, and the repair can edit them.

    A copy is edited, and the result is read as the kubelet and etcd would read it.
    """

    advice = "Correct the plan, or etcd's settings on the host."
    if_ignored = "etcd does not start, and the repair halts with that member down"
    guards = "the repair could move the wrong data, or start a separate cluster on that host"
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Apply only if etcd is a static pod."""
        return not plan.runs_as.etcd_unit

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the members under repair."""
        return host in plan.members and bool(concerns.repairs_on(plan, host.name))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Read the files that the repair edits."""
        if not self.concerns(target.plan, target.host):
            return ()
        files = (
            repair_files.moved_manifest(target.plan, target.name),
            repair_files.config_file(target.plan, target.name),
        )
        return [read_only_script(SETTINGS_SCRIPT, target.node.paths.manifests, *files)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report settings that differ from the plan, or cannot be edited.

        ``RepairFiles`` reports a missing manifest.
        """
        for node, (result,) in hosts_that_answered(answers, plan.nodes):
            if result.code == NO_MANIFEST_EXIT_CODE:
                continue
            try:
                before, after = _parse_before_and_after(
                    plan, node, result, manifest_files.find_etcd_pod(CONFIG.of(answers)[node].answer)
                )
            except ParseError as error:
                yield self.blocks(node.name, f"cannot read etcd's settings: {error}", "correct them on the host")
                continue
            findings = [self.blocks(node.name, saw, do) for saw, do in _find_setting_faults(plan, node, before, after)]
            if not findings and (force := etcd_pod.find_force_new_cluster(before)):
                saw = describe_force_removal(force.spelling, STATUS.of(answers)[node].has_leader)
                findings.append(self.warns(node.name, saw, "the old file is kept in the run's directory"))
            if repair_files.members_joined_by(plan, node.name) and (refusals := after.main.settings.refusals):
                do = f"correct this setting in {before.config_file or 'the manifest of etcd'} on the host"
                findings.insert(0, self.predicts(node.name, "; ".join(refusals), do))
            yield from findings or [self.ok(node.name, f"member {node.name} at {listed(node.peer_urls)}")]


def _parse_before_and_after(
    plan: Plan, node: Node, result: Result, in_place: StaticPod | None
) -> tuple[StaticPod, StaticPod]:
    """Return etcd's pod as it is, and as it would be. Raises ParseError."""
    parts = result.out.split("\n#runbook\n")
    if not result.ok or len(parts) != 3:
        raise ParseError(result.tail(1) if not result.ok else "the answer is incomplete")
    manifest, config, _ = parts
    config_file = repair_files.config_file(plan, node.name)
    members = repair_files.members_joined_by(plan, node.name)
    edited = mend_etcd(config if config_file else manifest, members, is_config=bool(config_file))
    known = in_place.main.referenced if in_place else pod_manifest.NOT_READ
    if config_file:
        before = pod_manifest.parse_manifest(manifest, replace(known, config=config))
        after = pod_manifest.parse_manifest(manifest, replace(known, config=edited))
    else:
        before = addresses.etcd_pod_after_move(plan, node, manifest, pod_manifest.parse_manifest(manifest, known))
        after = addresses.etcd_pod_after_move(plan, node, edited, pod_manifest.parse_manifest(edited, known))
    return before, after


def _unedited_settings(pod: StaticPod) -> dict[str, str]:
    return {flag: setting.value for flag, setting in pod.settings.items() if flag not in EDITED_FLAGS}


def _find_setting_faults(plan: Plan, node: Node, before: StaticPod, after: StaticPod) -> Iterator[tuple[str, str]]:
    planned_file = repair_files.config_file(plan, node.name)
    members = repair_files.members_joined_by(plan, node.name)
    actual_file = before.config_file or "etcd's manifest"
    needs_edit = bool(members or etcd_pod.find_force_new_cluster(before))
    if (before.config_file or "") != planned_file and (planned_file or needs_edit):
        do = f"add `configFile: {before.config_file}` to the repair" if before.config_file else "remove configFile"
        yield (
            f"etcd reads its settings from {actual_file}, but the repair would edit {planned_file or 'the manifest'}",
            do,
        )
        return
    if differences := list(manifests.find_pod_differences(node, before, plan.members)):
        yield "; ".join(differences), f"correct the plan, or {actual_file} on the host"
    is_edited = any(repair.target == node.name for repair in plan.repair)  # thenStart starts a node as it is
    if not concerns.is_only_removed(plan, node) and (
        dangers := list(etcd_pod.describe_destructive_settings(after if is_edited else before))
    ):
        yield "; ".join(dangers), f"correct {actual_file} on the host"
    wanted = {"initial-cluster": members, "initial-cluster-state": "existing"} if members else {}
    changes_others = _unedited_settings(before) != _unedited_settings(after)
    unknown = [
        why for why in etcd_pod.describe_unclear_settings(after) if members and why not in after.main.settings.refusals
    ]
    if changes_others or unknown or any(after.flag(name) != value for name, value in wanted.items()):
        flags = listed(f"--{name}={value}" for name, value in wanted.items()) or "no --force-new-cluster"
        saw = f"runbook cannot edit {actual_file} so that it has {flags}{''.join(f'; {why}' for why in unknown)}"
        yield saw, "change the manifest so that it starts etcd directly and with plain values, as kubeadm does"


def _renewal_question(target: Target, *certificates: str) -> Command:
    places = repair_files.renewal_directories(target)
    return read_only_script(RENEWAL_LACKS_SCRIPT, *places, *certificates, timeout=repair_files.SIGNING_TIMEOUT)


def _find_renewal_obstacles(visit: Visit) -> Collecting[list[str]]:
    """Return what keeps the host from renewing its certificates.

    Outside stacked etcd, also look at the certificates that the services' settings name.
    """
    target = visit.target
    paths: list[str] = []
    if not target.plan.is_stacked:
        config = yield from CONFIG.collect(visit)
        for file in credentials.list_expected_files(target.plan, target.node, config):
            if file.needed and file.path and file.kind in (CredentialKind.AUTHORITY, CredentialKind.CERTIFICATE):
                paths.append(file.path)
    answer = (yield {"obstacles": _renewal_question(target, *dict.fromkeys(paths))})["obstacles"]
    if answer.out.splitlines() or answer.ok:
        return answer.out.splitlines()
    return [answer.tail()]


RENEWAL_OBSTACLES = Fact(
    "renewal_obstacles",
    "the CAs",
    Cost.LOCAL,
    _find_renewal_obstacles,
    on_nodes,
    lambda target: [] if target.plan.is_stacked else [_renewal_question(target, "$CERTIFICATES")],
    keeps_failures=True,
)


class Renewal(Surveyed, id="Renewal"):
    """The hosts can sign their certificates again, and their clocks are right."""

    advice = "Correct the clock, wait until the CA is valid, or have the owner of the CA issue the certificates."
    if_ignored = "the signing fails, or the other hosts reject the dates of the new certificates"
    round = 1
    collectors = (CONFIG, MACHINE, host_facts.CERTIFICATES, RENEWAL_OBSTACLES)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan renews certificates."""
        return any(repair.renews_certificates for repair in plan.repair)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts that sign."""
        return isinstance(host, Node) and concerns.is_renewed(plan, host)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask whether the API server is ready, unless etcd is stacked."""
        if target.plan.is_stacked or not is_api_host(target):
            return ()
        return [clients.kubectl(target, "get", "--raw", "/readyz", timeout=5)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a wrong clock, or on a CA that cannot sign.

        A new certificate gets its dates from the host's clock.
        """
        ready = [node.name for node, (readyz,) in hosts_that_answered(answers, plan.api_hosts) if readyz.ok]
        if saw := describe_last_api_server(ready, [repair.target for repair in plan.repair if repair.restarts_api]):
            yield self.warns("", saw, CHOOSE_A_TIME)
        for node, machine in MACHINE.of(answers).items():
            obstacles = RENEWAL_OBSTACLES.of(answers)[node]
            if not machine.may_sign:
                yield self.blocks(node.name, f"the host's clock is {machine.clock_difference}", SET_THE_CLOCK)
            elif obstacles:
                flaw = find_premature_ca(host_facts.CERTIFICATES.of(answers)[node])
                do = describe_remedy(node, flaw) if flaw else "renew these certificates by hand, as kubeadm documents"
                yield self.blocks(node.name, "; ".join(obstacles), do)
            else:
                yield self.ok(node.name, "the host has the CAs of its certificates, with their keys")


class RepairRoom(Surveyed, id="RepairRoom"):
    """The disks have room for the snapshot, a defragmentation, and a new member's copy of the database."""

    advice = "Free disk space on the host, but do not delete etcd's files."
    if_ignored = "the repair fails, and a disk that fills up can stop a working member"
    collectors = (DISKS, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the repair talks to etcd."""
        return bool(repair_order.witnesses(plan))

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the members."""
        return host in plan.members

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask whether etcdutl can verify the snapshot."""
        if target.name != _node_taking_snapshot(target.plan, target.inputs):
            return ()
        return [read_only_command(*tools.early_argv(target, "etcdutl"), "version")]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if a disk has too little room. Each copy is taken to be as large as the largest database."""
        copy_bytes = max((status.db_size for status in member_statuses(answers).values()), default=0)
        defragments = any(repair.defragments for repair in plan.repair)
        etcdutl_versions = {node: version for node, (version,) in hosts_that_answered(answers, plan.members)}
        for node, disks in DISKS.of(answers).items():
            takes_snapshot = node in etcdutl_versions
            workspace_bytes = copy_bytes if takes_snapshot else 0
            data_bytes = copy_bytes if defragments else 0
            if repair_files.members_joined_by(
                plan, node.name
            ):  # it receives a snapshot next to its own, nearly empty database
                data_bytes = room_for_member(copy_bytes)
            workspace_disk = disks[node.paths.workspace]
            data_disk = disks[node.paths.data_dir]
            needs = {workspace_disk: workspace_bytes, data_disk: data_bytes}
            if workspace_disk.number == data_disk.number:
                needs = {data_disk: workspace_bytes + data_bytes}
            findings = []
            for disk, need in needs.items():
                if need > disk.free:
                    saw = f"{disk.directory} has {size(disk.free)} free, and needs {size(need)}"
                    findings.append(self.blocks(node.name, saw, "free disk space there, but do not delete etcd's data"))
            if takes_snapshot and not etcdutl_versions[node].ok:
                saw = etcdutl_versions[node].tail(1)
                findings.append(self.blocks(node.name, saw, "install etcdutl, to verify the snapshot"))
            yield from findings or [self.ok(node.name, "there is enough room")]


def _node_taking_snapshot(plan: Plan, inputs: RunInputs) -> str:
    """Return the node that takes the snapshot; "" if the plan needs none."""
    first = next((index for index, repair in enumerate(plan.repair) if repair.needs_snapshot), None)
    return "" if first is None else repair_order.witness_of(plan, first, inputs.absent)
