"""Faults that make a check block, for the checks that need more than a file in ``cases/`` can say.

A fault changes the plan, the files and the hosts' answers. The runner and the check are the real ones.
"""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import pytest

from runbook.control_plane.facts.collectors import disks
from runbook.control_plane.facts.collectors import machine as machine_facts
from runbook.control_plane.supervisors.kubeadm import control_plane
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.control_plane.supervisors.systemd import scripts
from runbook.engine.runs.local_checks import WITHHELD
from runbook.hosts.programs import api_leases
from runbook.plan.check import Check, CheckList, plan_hosts
from runbook.plan.edits import ChosenEdits, Edit, EditReason
from runbook.plan.finding import Finding
from runbook.plan.plan import CustomCheck, FreshHosts, Plan, Snapshot, Tools, Verify
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.repair.checks.hosts import RENEWAL_LACKS_SCRIPT
from runbook.repair.checks.newcomers import BlankHosts
from runbook.restore.checks.moving.addresses import NAMING_FILES_SCRIPT
from runbook.restore.checks.runner import inspect
from runbook.revert.parcel import parcel
from tests.support import cluster_data, wal
from tests.support import deleted_shop as deleted
from tests.support import former_manifests as former
from tests.support import moved_nodes as moving
from tests.support import running_clusters as running
from tests.support import stored_bundles as bundles
from tests.support import unit_answers as units
from tests.support import unit_repairs as repair_unit
from tests.support.acting import run
from tests.support.broken_clusters import etcd_yaml, no_etcd
from tests.support.check_cases import CheckCase, read_case
from tests.support.discovered_hosts import IPS
from tests.support.encrypted_snapshots import HELD
from tests.support.fake.clock import FakeClock
from tests.support.foreign_programs import ARM64
from tests.support.healthy_cluster import (
    NODES,
    PLAN,
    RUN_INPUTS,
    Change,
    HealthyHosts,
    b64,
    certificate,
    change_answer,
    fixed_answer,
    four_manifests,
    manifest,
    manifests_output,
    member_json,
    plain_argv,
    status_json,
)
from tests.support.kubeadm_host import KubeadmHost
from tests.support.repair_faults import FAULTS as REPAIR_FAULTS
from tests.support.repair_plans import plan as repair
from tests.support.shell_host import ShellHost
from tests.support.snapshot_content import POD, plan_with_history
from tests.support.snapshot_file import keyspace
from tests.support.snapshot_roots import with_roots
from tests.support.units import kubespray
from tests.support.uploaded_crictl import UPLOADS

CASES = Path(__file__).parent / "cases"
YES, NO = Result(0), Result(1, err="connection refused")


class HurriedClock(FakeClock):
    """A check that waits is repeated only once."""

    def sleep(self, seconds: float) -> None:
        self.now += 86_400


@dataclass
class Fault:
    """A plan, and hosts that are healthy but for these answers."""

    plan: Plan = PLAN
    changes: Sequence[Change] = ()
    replies: Sequence[Result] = ()
    """What each host says to the first of the check's ``host_commands``, in their order."""
    answer: Callable[[Target, Command], Result | None] = lambda *_: None
    """Answers in the place of the healthy host, unless it returns None."""
    inputs: RunInputs = RUN_INPUTS
    override: Callable[[Target, Command], Result | None] = lambda *_: None
    """Like ``answer``, but it also wins over the ``replies``."""

    def findings(self, check: Check, plan: Plan = PLAN, inputs: RunInputs = RUN_INPUTS) -> list[Finding]:
        """Run the check alone, and ignore what this plan and these inputs name."""
        plan = replace(self.plan, ignore_checks=plan.ignore_checks)
        inputs = replace(self.inputs, absent=inputs.absent).ignoring(inputs.ignored_checks)
        targets = [Target(plan, inputs, host) for host in plan_hosts(plan) if host.name not in inputs.absent]
        hosts = FaultyHosts(plan, self.changes, answer=partial(self._answer, check))
        return inspect(CheckList("alone", (check,)), plan, inputs, hosts, targets, HurriedClock())

    def _answer(self, check: Check, target: Target, command: Command) -> Result | None:
        if result := self.override(target, command):
            return result
        for reply, question in zip(self.replies, check.host_commands(target), strict=False):
            if question.argv == command.argv:
                return reply
        return self.answer(target, command)


@dataclass(kw_only=True)
class FaultyHosts(HealthyHosts):
    answer: Callable[[Target, Command], Result | None]

    def _answer(self, target: Target, command: Command) -> Result:
        return self.answer(target, command) or super()._answer(target, command)


@dataclass
class FaultSetup:
    """Where a fault keeps its files and its patches."""

    directory: Path
    patch: pytest.MonkeyPatch


@dataclass
class Row:
    saw: str
    """Words of the finding, which show that this fault has caused it."""
    build: Callable[[FaultSetup], Fault]


def of_case(path: Path) -> Fault:
    case, plan = read_case(path)
    return Fault(plan, [case.change])


def on_m2(plan: Plan, **differences: Mapping) -> Fault:
    return Fault(plan, [CheckCase(hosts={"m2": differences}).change])


def edited_unit(edit: units.Edit, plan: Plan = units.PLAN) -> Fault:
    def answer(target: Target, command: Command) -> Result | None:
        if not {scripts.READ, scripts.AS_REPAIRED} & set(plain_argv(command)):
            return None
        etcd = kubespray(target.name, IPS[target.name])
        pods = {name: text for name, text in four_manifests(target.node).items() if name != "etcd.yaml"}
        return Result(0, (edit(etcd) if target.name == "m2" else etcd).answer() + manifests_output(pods))

    return Fault(plan, answer=answer)


def changed_unit(change: tuple[str, str], plan: Plan = units.PLAN) -> Fault:
    return edited_unit(lambda etcd: etcd.changed(*change), plan)


def unlisted_api_server(_: FaultSetup) -> Fault:
    lease = change_answer(api_leases.PREFIX, fixed_answer(f"{api_leases.PREFIX}10.0.1.99\n"), on="")
    return replace(edited_unit(lambda etcd: etcd), changes=[lease])


def snapshot_of_newer_etcd(bench: FaultSetup) -> Fault:
    plan = plan_with_history(bench.directory, [(2, cluster_data.CONFIG, b"v")], cluster={b"clusterVersion": b"3.7.0"})
    return Fault(plan, [no_etcd(), etcd_yaml("3.5.24-0", "3.6.5-0")])


def backup_of_another_cluster(bench: FaultSetup) -> Fault:
    plan = fresh_hosts(bench)
    plan = replace(PLAN, snapshot=replace(plan.snapshot, by_date="etcd.db", bundle=None))
    return Fault(plan, replies=[Result(0, bundles.OTHERS["pki/ca.crt"].decode())])


def backup_of_a_clone(bench: FaultSetup) -> Fault:
    plan = running.plan_restoring(cluster_data.real_cluster_keys(), bench.directory)
    plan = plan.with_snapshot(replace(plan.snapshot, by_date="etcd.db"))
    return Fault(plan, [running.serve(cluster_data.real_cluster_keys(cluster_data.OTHER_UID)), running.lose_leader])


def another_cluster_in_use(bench: FaultSetup) -> Fault:
    plan = running.plan_restoring(cluster_data.real_cluster_keys(), bench.directory)
    other_cluster = cluster_data.real_cluster_keys(cluster_data.OTHER_UID)
    return Fault(plan, [running.serve(other_cluster), running.serve_objects([*running.INSTALLED, running.ORDERS])])


def unwritten_edit(_: FaultSetup) -> Fault:
    edit = Edit("persistentvolumes", "", "pv-1", next(iter(EditReason)), "Delete", "Retain", transactions=(1,))
    return Fault(inputs=replace(RUN_INPUTS, edits=ChosenEdits((edit,)), unwritten_transactions=(1,)))


def disk_after_the_backup(bench: FaultSetup) -> Fault:
    running.find_on_disks(bench.patch)
    return Fault(running.choose_latest(PLAN), [no_etcd()])


def upload_for_arm(bench: FaultSetup) -> Fault:
    (bench.directory / "etcdctl").write_bytes(ARM64 + bytes(99))
    return Fault(replace(PLAN, tools=Tools(upload=bench.directory)))


def after_upload(change: Change, bench: FaultSetup) -> Fault:
    return Fault(replace(PLAN, tools=Tools(upload=bench.directory)), [change], inputs=UPLOADS)


def failing_check(on: str) -> Fault:
    return Fault(replace(PLAN, verify=Verify(checks=(CustomCheck("shop", on, "false"),))), replies=[NO])


def edited_settings(old: str, new: str) -> Fault:
    text = manifest(NODES[1], "etcd").replace(old, new)
    return Fault(repair("replace: m2"), replies=[Result(0, f"{text}\n#runbook\n\n#runbook\n")])


def changed_status(entries: str, edits: Mapping[str, object]) -> Fault:
    """All members have applied the same entry, and m2 says this of itself."""
    applied = {"answers": {STATUS: {"json": {"0/Status/raftAppliedIndex": 8}}}}
    case = CheckCase(hosts={"all": applied, "m2": {"answers": {STATUS: {"json": edits}}}})
    return Fault(repair(entries), [case.change])


def answering(words: Mapping[str, Result]) -> Callable[[Target, Command], Result | None]:
    """Answer each command that has one of these words, or runs one of these scripts."""
    return lambda _, command: next((words[word] for word in plain_argv(command) if word in words), None)


def move(addresses: str) -> Fault:
    """m1 moves to 10.0.2.10. It has these addresses, and an etcd answers at its old one."""
    old_manifests = change_answer(
        manifest_files.READ_SCRIPT, fixed_answer(manifests_output(four_manifests(NODES[0]))), on="m1"
    )
    machine = change_answer(machine_facts.READ_MACHINE_SCRIPT, lambda *_: moving.machine(addresses), on="m1")
    return Fault(moving.plan(), [old_manifests, machine], answer=answering({NAMING_FILES_SCRIPT: YES}))


def on_a_cluster_in_use(entries: str, *changes: Change) -> Fault:
    signs = {"find": Result(0, "0.wal"), "ss": Result(0, "LISTEN"), "false": NO, "get": Result(0, "key")}
    return Fault(repair(entries), changes, answer=answering(signs))


def unlisted_peer(_: FaultSetup) -> Fault:
    case, _plan = read_case(CASES / "peers/running-member.yaml")
    return Fault(moving.plan(nodes=1), [CheckCase(hosts={"m1": case.hosts["m2"]}).change])


def newcomer_without_its_address(bench: FaultSetup) -> Fault:
    hosts = {f"m{number}": KubeadmHost(bench.directory, number, blank=number == 3) for number in (1, 2, 3)}

    def answer(target: Target, command: Command) -> Result:
        if command.argv == BlankHosts().host_commands(target)[0].argv:
            return hosts[target.name].ask(command)
        return YES

    return Fault(repair("add: m3"), answer=answer)


def former_manifest(change: tuple[str, str], bench: FaultSetup) -> Fault:
    machine = former.EditedHost(bench.directory)
    machine.edit("now", "etcd", former.TYPO)
    machine.edit("former", "etcd", change)
    target = machine.target()

    def answer(_: Target, command: Command) -> Result:
        return NO if "etcdctl" in plain_argv(command) else machine.answer(command)

    return Fault(target.plan, answer=answer, inputs=target.inputs)


def with_data(bench: FaultSetup, plan: Plan, log: wal.LogFiles) -> Fault:
    """Every host has this log, and a database with a Secret. They are real files, which the real scripts read."""
    data = bench.directory / "etcd"
    for name in ("wal", "snap"):
        (data / "member" / name).mkdir(parents=True)
    (data / "member/wal" / log.name).write_bytes(log.files[log.name])
    history = [(2, cluster_data.CONFIG, b"{}"), (9000, b"/registry/secrets/shop/key", b"{}")]
    (data / "member/snap/db").write_bytes(keyspace(history, meta={b"consistent_index": (1).to_bytes(8)}))
    ShellHost(bench.patch, bench.directory, "bare")

    def answer(_: Target, command: Command) -> Result | None:
        return run(command) if any(word.startswith(f"{data}/member") for word in command.argv) else None

    nodes = tuple(replace(node, paths=replace(node.paths, data_dir=str(data))) for node in plan.nodes)
    return Fault(replace(plan, nodes=nodes), answer=answer)


def hole_in_the_log(bench: FaultSetup) -> Fault:
    log = wal.new_cluster_log()
    for index in range(2, 9):
        log.entry(index, 2, wal.put("/key", "v" * 1000)).state(2, 0, index)
    whole = log.files[log.name]
    log.files[log.name] = whole[:1024] + bytes(512) + whole[1536:]
    return replace(with_data(bench, repair("restart: m1", 1), log), changes=[no_etcd()])


def former_member_with_a_write(bench: FaultSetup) -> Fault:
    fault = with_data(bench, repair("add: m3"), wal.new_cluster_log().state(1, 0, 1))
    two_members = Result(0, member_json(repair("restart: m1", 2)))
    no_key = Result(0, json.dumps({"header": {"revision": 4711}}))
    return Fault(fault.plan, replies=[YES, YES], answer=answering({"member": two_members, "get": no_key}))


def fresh_hosts(bench: FaultSetup, endpoint: str = "10.0.1.10:6443", files: dict[str, bytes] | None = None) -> Plan:
    path = bench.directory / "etcd.db"
    path.touch(0o600)
    path.write_bytes(bundles.DATA)
    bundle = bundles.bundle(files)
    fresh = FreshHosts(endpoint, "10.0.0.1:6443", control_plane.parse_control_plane(bundle).files)
    return replace(PLAN, snapshot=Snapshot(str(path), path, bundle=bundle), fresh_hosts=fresh, workers=())


def undeleting(*replies: Result) -> Fault:
    """The last reply also answers the questions of the check's facts."""
    plan = replace(deleted.PLAN, deleted_objects=deleted.pack_parcel(deleted.BOOK))
    return Fault(plan, replies=replies, answer=lambda *_: replies[-1])


def reverting(*replies: Result) -> Fault:
    """The cluster has the namespace of a deleted object, and the API server refuses the object's dry run."""
    plan = replace(repair("revert: namespace/shop, from: /etcd.db"), deleted_objects=deleted.pack_revert(deleted.BOOK))
    listing = Result(0, f"served\tBook.example.com\tbooks\texample.com/v1\ttrue\nwhole\t{json.dumps(deleted.SHOP)}\n")
    refusal = Result(1, err="admission webhook denied the request")
    return Fault(plan, replies=replies, answer=lambda _, command: refusal if command.input else listing)


def revert_that_deletes(_: FaultSetup) -> Fault:
    """The API server does not answer after a revert that deletes new objects."""
    entry = "revert: /registry/, from: 'member://freshest?until=4', revisions: '5', through: '5', deleteNew: true"
    return Fault(repair(entry), answer=lambda *_: NO)


def workload_without_secret(_: FaultSetup) -> Fault:
    """A deleted Deployment needs a Secret that the cluster lacks."""
    pod = {"containers": [{"name": "web", "envFrom": [{"secretRef": {"name": "db"}}]}]}
    packed = deleted.pack_revert(deleted.make_object("Deployment", "web", spec={"template": {"spec": pod}}))
    plan = replace(repair("revert: namespace/shop, from: /etcd.db"), deleted_objects=packed)
    return Fault(plan, answer=lambda *_: Result(0))


def workload_without_pods(_: FaultSetup) -> Fault:
    (item,) = parcel.read_items(deleted.pack_parcel({**deleted.WEB, "status": {"availableReplicas": 2}}))
    now = {**deleted.WEB, "spec": {"replicas": 2}, "status": {"observedGeneration": 1, "availableReplicas": 0}}
    listing = f"item\t{json.dumps(vars(item))}\ncreated\t{item.script_name}\t{item.uid}\nwhole\t{json.dumps(now)}\n"
    return undeleting(Result(0, listing))


STATUS = "etcdctl endpoint status -w json"
BAD_VARIABLE = ("    image: ", "    env: [{name: ETCD_MAX_REQUEST_BYTES, value: 10k}]\n    image: ")
STRANGER_ON_A_PORT = CheckCase(hosts={"m2": REPAIR_FAULTS["port"][1]}).change
FULL_DISK = {disks.READ_DISKS_SCRIPT.name: {"replace": {"2000000": "1"}}}
FENCED = {manifest_files.READ_SCRIPT.name: {"append": f"fenced {b64('etcd.yaml')} \n"}}
NO_STATUS = "Failed to get the status of endpoint https://m3:2379 (context deadline exceeded)"
M3_IS_DOWN = (
    change_answer("--cluster", lambda target, _: Result(1, status_json(target.plan, ["m1", "m2"]), NO_STATUS), on=""),
    change_answer("etcdctl", lambda *_: NO, on="m3"),
)
ALARM = {"0/Status/errors": ["memberID:1 alarm:NOSPACE "]}

IGNORABLE = {
    "backups-cluster": Row("different CAs", backup_of_another_cluster),
    "revertible": Row("admission webhook denied", lambda _: reverting()),
    "references-exist": Row("secret/shop/db", workload_without_secret),
    "units": Row("does not print its version", lambda _: edited_unit(lambda etcd: replace(etcd, version=""))),
    "etcd-unit": Row("ETCD_PRE_VOTE", lambda _: changed_unit(repair_unit.REFUSED)),
    "snapshot-content": Row("does not start on that data", snapshot_of_newer_etcd),
    "snapshot-users": Row("no user m1", lambda bench: Fault(with_roots(bench.directory))),
    "encryption": Row("--encryption-provider-config", lambda bench: Fault(plan_with_history(bench.directory, HELD))),
    "named-certificates": Row("peer-key.pem", lambda _: edited_unit(units.EDITS["a lost peer key"][0])),
    "signing": Row("cannot sign", lambda _: Fault(moving.plan(), replies=[Result(1, err="no ca.key")])),
    "new-addresses": Row("does not have its new address", lambda _: move("10.0.1.10")),
    "tool-architecture": Row("is built for linux-arm64", upload_for_arm),
    "listeners-after-upload": Row("used by nc", partial(after_upload, STRANGER_ON_A_PORT)),
    "runtime-after-upload": Row(
        "no socket", partial(after_upload, change_answer("crictl", fixed_answer(code=1, err="no socket")))
    ),
    "member-certificates": Row("peer.crt", lambda _: on_m2(repair("replace: m2"), **REPAIR_FAULTS["expired"][1])),
    "newcomer-fits": Row("quota", lambda _: on_m2(repair("replace: m2"), **REPAIR_FAULTS["quota"][1])),
    "repair-files": Row(
        "missing: crictl", lambda _: Fault(repair("restart: m2"), replies=[Result(0, "program crictl")])
    ),
    "blank-hosts": Row("does not have the address", newcomer_without_its_address),
    "repair-settings": Row("10k", lambda _: edited_settings(*BAD_VARIABLE)),
    "repair-unit": Row("ETCD_PRE_VOTE", lambda _: changed_unit(repair_unit.REFUSED, repair_unit.PLAN)),
    "renewal": Row(
        "no ca.key",
        lambda _: Fault(
            repair("renewCertificates: m2"), answer=answering({RENEWAL_LACKS_SCRIPT: Result(0, "no ca.key")})
        ),
    ),
    "repair-room": Row("free, and needs", lambda _: on_m2(repair("replace: m2"), answers=FULL_DISK)),
    "new-machines": Row(
        "needs /srv/audit",
        lambda bench: Fault(
            fresh_hosts(bench, files=bundles.mounting("kube-apiserver", "/srv/audit", "File")),
            replies=[YES, YES, YES, Result(0, "/srv/audit")],
        ),
    ),
    "machine-programs": Row(
        "missing on the host: tar",
        lambda bench: Fault(fresh_hosts(bench), replies=[Result(0, "tar\n")], answer=lambda *_: YES),
    ),
    "endpoint-served": Row(
        "nothing will serve port 8443",
        lambda bench: Fault(fresh_hosts(bench, "10.0.1.10:8443"), replies=[YES, Result(0, "124 10.0.1.10 8443"), YES]),
    ),
    "cluster-in-use": Row("is in use", another_cluster_in_use),
    "undeletable": Row("shop", lambda _: undeleting(YES)),
    "former-manifests": Row("quota", partial(former_manifest, former.SMALL_QUOTA)),
}
GUARDED = {
    "units": Row("masked", lambda _: edited_unit(units.with_facts(LoadState="masked"))),
    "etcd-unit": Row("/srv/etcd", lambda _: changed_unit(repair_unit.OTHER_DATA)),
    "api-servers-listed": Row("10.0.1.99", unlisted_api_server),
    "snapshot-content": Row(
        "no keys", lambda bench: Fault(plan_with_history(bench.directory, [(2, POD, b"v"), (3, POD, None)]))
    ),
    "new-addresses": Row("may be a copy", lambda _: move("10.0.2.10")),
    "backups-cluster": Row("the newest good backup", backup_of_a_clone),
    "newer-disk": Row("has newer data", disk_after_the_backup),
    "edits-written": Row("persistentvolumes/pv-1", unwritten_edit),
    "still-reachable": Row("no route", lambda _: Fault(replies=[Result(None, err="no route to host")])),
    "moved": Row("10.0.1.10", lambda _: Fault(moving.plan())),
    "own-checks": Row("`shop` failed", lambda _: failing_check("m2")),
    "held-back": Row("needs your approval", lambda _: failing_check(WITHHELD)),
    "repair-files": Row("no write-ahead log", lambda _: Fault(repair("restart: m2"), replies=[Result(0, "log")])),
    "own-data": Row(
        "and so does the data on", lambda bench: with_data(bench, repair("restart: m2", 2), wal.new_cluster_log())
    ),
    "whole-log": Row("log is damaged", hole_in_the_log),
    "repair-settings": Row("stranger", lambda _: edited_settings("--name=m2", "--name=stranger")),
    "repair-unit": Row("/srv/etcd", lambda _: changed_unit(repair_unit.OTHER_DATA, repair_unit.PLAN)),
    "fence-safe": Row("quorum", lambda _: on_a_cluster_in_use("fence: m1; fence: m2")),
    "stays-fenced": Row("is fenced", lambda _: on_m2(repair("restart: m2"), answers=FENCED)),
    "quorum": Row("no quorum", lambda _: on_a_cluster_in_use("replace: m2", *M3_IS_DOWN)),
    "same-data": Row("differs", lambda _: changed_status("replace: m3", {"0/Status/header/revision": 40})),
    "newer-data": Row("secrets/shop/key", former_member_with_a_write),
    "reissuable": Row(
        "is not the key of that CA",
        lambda _: Fault(
            repair("reissueCertificates: m2"),
            [CheckCase(hosts={"all": {"certificates": {"ca.key": "missing\n"}}}).change],
        ),
    ),
    "moves-alone": Row("is not in the plan, but it is running", unlisted_peer),
    "repaired": Row("API server is not ready", lambda _: Fault(repair("restart: m2"), replies=[NO, NO, NO])),
    "no-new-alarm": Row("NOSPACE", lambda _: changed_status("clearAlarm: NOSPACE", ALARM)),
    "workers-follow": Row("w1", lambda _: Fault(moving.plan(more="workers: [w1]"))),
    "new-machines": Row(
        "has pods", lambda bench: Fault(fresh_hosts(bench), replies=[YES, Result(0, "f" * 64), YES, YES])
    ),
    "old-cluster-gone": Row(
        "still answers",
        lambda bench: Fault(
            fresh_hosts(bench, files={"pki/ca.crt": certificate().encode()}),
            replies=[Result(0, certificate("DNS:kubernetes"))],
        ),
    ),
    "bundle-fits": Row("does not fit", lambda bench: Fault(fresh_hosts(bench, files=bundles.OTHERS))),
    "undeletable": Row("cannot list the objects", lambda _: undeleting(YES, NO)),
    "undeleted": Row("cannot list the objects", lambda _: undeleting(NO)),
    "new-objects-gone": Row("cannot list the objects", revert_that_deletes),
    "reverted": Row("cannot list the objects", lambda _: reverting(NO, NO)),
    "undeleted-work": Row("fewer available pods", workload_without_pods),
    "former-manifests": Row("--force-new-cluster", partial(former_manifest, former.flag("--force-new-cluster"))),
}
