"""The rules about former manifests, as the check and triage's search apply them. The host's files are real ones."""

from __future__ import annotations

import json
import os
import subprocess
from dataclasses import replace
from functools import cache

import pytest

from runbook.checks.facts.cluster import CLUSTER_VIEW, parse_cluster_view
from runbook.checks.facts.host import CONFIG
from runbook.checks.repair.former_manifests import FormerManifests
from runbook.cluster.etcd import answering_endpoints
from runbook.lab.layout import make_hosts
from runbook.lab.manifests import manifests
from runbook.model.finding import Severity
from runbook.model.ignoring import apply_ignored_checks
from runbook.model.repairs import is_repair_list, repairs_for_journal, repairs_in_header
from runbook.model.step import Result, RunInputs, Target
from runbook.planfile.problems import PlanErrors
from runbook.procedures.registry import procedure_for_plan
from runbook.supervisors.kubeadm.reverting import exchange
from runbook.supervisors.kubeadm.reverting import host as questions
from runbook.supervisors.kubeadm.reverting.search import ManifestSearch
from runbook.supervisors.observing import FILE_KINDS
from tests.support import repair_plans
from tests.support.check_facts import surveyed
from tests.support.snapshot_file import keyspace
from tests.unit.checks.test_repair_quorum import status
from tests.unit.procedures.test_looking_again import listing

API, MANAGER, SCHEDULER = "kube-apiserver", "kube-controller-manager", "kube-scheduler"
TYPO = ("\nspec:", "\n spec: [")
NEWER = ("v1.30.14", "v1.31.2")


def flag(text):
    return "    image:", f"    - {text}\n    image:"


KEYS = flag("--encryption-provider-config=/etc/kubernetes/pki/keys.yaml")
SMALL_QUOTA = flag("--quota-backend-bytes=8192")


@cache
def sound():
    hosts = make_hosts(1, 0)
    return manifests(hosts[0], hosts, etcd="3.6.4")


class Machine:
    """Scripts that only read files run here. What they would ask of services is answered from the attributes."""

    kubelet, encrypted, keys_differ, api_ready = "v1.30.14", False, False, False
    nodes, statuses = 1, Result(1)

    def __init__(self, root):
        self.root = root
        for place in ("now", "former"):
            (root / place).mkdir()
            for name, text in sound().items():
                (root / place / name).write_text(text.replace("  path: /var/lib/etcd", f"  path: {root}/etcd"))
                (root / place / name).chmod(0o600)
        self.data("etcd", 700)

    def data(self, name, revision, version=b"3.6.0", members=1):
        listed = ({"id": n + 1, "peerURLs": [f"https://10.0.1.1{n}:2380"]} for n in range(members))
        buckets = {"members": {b"%x" % one["id"]: json.dumps(one).encode() for one in listed}}
        buckets["meta"] = {b"consistent_index": revision.to_bytes(8)}
        content = keyspace([(revision, b"key", b"value")], cluster={b"clusterVersion": version}, **buckets)
        for path in ("snap/db", "wal/0.wal"):
            (file := self.root / name / "member" / path).parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)

    def edit(self, place, name, *changes):
        file = self.root / place / f"{name}.yaml"
        for old, new in changes:
            assert old in file.read_text()
            file.write_text(file.read_text().replace(old, new))
        return file.read_text()

    def answer(self, command):
        words = command.unmasked_argv()
        if questions.IDENTITY in words:
            return Result(0, f"name m1\naddress 10.0.1.10\nkubelet Kubernetes {self.kubelet}\ncrictl\n")
        if FILE_KINDS in words and not words[-1].startswith(str(self.root)):
            return Result(0, "\n".join("none" if "gone" in path else "file" for path in words[4:]))
        if "inspecti" in words:
            return Result(1, err="no such image") if words[-1].endswith(".99") else Result(0)
        facts = {questions.IS_ENCRYPTED: self.encrypted, "cmp": not self.keys_differ, "/readyz": self.api_ready}
        if asked := facts.keys() & set(words):
            return Result(0 if facts[asked.pop()] else 1)
        done = subprocess.run(words, capture_output=True, text=True, check=False)
        return Result(done.returncode, done.stdout, done.stderr)

    def ask(self, asks):
        return {name: [self.answer(one) for one in commands] for name, commands in asks.items()}

    def target(self, more=""):
        plan = repair_plans.plan(f"revertManifests: m1, from: {self.root}/former{more}", self.nodes)
        own = {"manifests": f"{self.root}/now", "data_dir": f"{self.root}/etcd", "workspace": str(self.root.parent)}
        node = replace(plan.nodes[0], paths=replace(plan.nodes[0].paths, **own))
        return Target(replace(plan, nodes=(node, *plan.nodes[1:])), RunInputs(run=self.root.name), node)

    def findings(self, more=""):
        n, check = self.target(more), FormerManifests()
        seen = surveyed(n.plan, {"m1": (Result(1),)}, CONFIG)
        seen.facts[CLUSTER_VIEW.field] = {n.node: parse_cluster_view(None, Result(1), self.statuses)}
        seen.examine_result = check.examine(n.plan, n.inputs, seen, self)
        return list(check.judge(n.plan, n.inputs, seen))

    def blocking(self, more=""):
        return {one.reference: f"{one.saw} {one.do}" for one in self.findings(more) if one.severity is Severity.BLOCKS}

    def chosen(self, failing, *texts):
        copies = [questions.ManifestCopy(str(age), text, age, age) for age, text in enumerate(texts)]
        search = ManifestSearch(
            questions.ManifestHost(self.target(), self.answer, answering_endpoints(self.statuses)), copies, failing
        )
        return {change.name: copy.current_ago for change, copy in search.choose().items()}


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


BY_VARIABLE = ("    image:", "    env: [{name: ETCD_FORCE_NEW_CLUSTER, value: 'true'}]\n    image:")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "now", "former", "reference"),
    [
        ("etcd", [TYPO], [], ""),
        ("etcd", [("--name=m1", "--name=mm1")], [], ""),
        ("etcd", [("3.6.4", "3.7.1")], [], ""),
        ("etcd", [], [("3.6.4", "3.6.1")], ""),
        ("etcd", [], [("3.6.4", "3.5.21")], "etcd-version"),
        ("etcd", [], [("3.6.4", "3.7.1")], "etcd-version"),
        ("etcd", [], [("3.6.4-0", "old")], "etcd-version"),
        ("etcd", [], [flag("--force-new-cluster")], "destroys-data"),
        ("etcd", [TYPO], [SMALL_QUOTA], "quota"),
        ("etcd", [], [BY_VARIABLE, ("FORCE_NEW_CLUSTER, value: 'true'", "QUOTA_BACKEND_BYTES, value: '9'")], "quota"),
        ("etcd", [SMALL_QUOTA, TYPO], [SMALL_QUOTA], ""),
        ("etcd", [], [flag("--quota-backend-bytes=-1")], ""),
        ("etcd", [], [flag("--quota-backend-bytes=8000000")], ""),
        ("etcd", [], [BY_VARIABLE], "destroys-data"),
        ("etcd", [], [("--data-dir=/var/lib/etcd", "--data-dir=/data")], "destroys-data"),
        ("etcd", [], [("10.0.1.10", "10.0.1.11")], "other-host"),
        ("etcd", [], [("--name=m1", "--name=m2")], "other-host"),
        (API, [], [("10.0.1.10", "10.0.1.11")], "other-host"),
        (API, [("10.0.1.10", "192.0.2.7"), TYPO], [("10.0.1.10", "192.0.2.7")], ""),
        (API, [KEYS], [], "drops-encryption"),
        (API, [KEYS, TYPO], [], "drops-encryption"),
        (API, [KEYS, ("- --encr", "# - --encr")], [], ""),
        (API, [], [KEYS], ""),
        (API, [], [flag("--audit-policy-file=/etc/kubernetes/pki/gone.yaml")], "unusable"),
        (API, [], [TYPO], "unusable"),
        (SCHEDULER, [], [(SCHEDULER, MANAGER)], "unusable"),
        (API, [], [("1.30.14", "1.30.99")], "image-missing"),
        (API, [NEWER], [], ""),
        (API, [("1.30.14", "1.300.14")], [], ""),
        (API, [], [NEWER], "version-skew"),
        (SCHEDULER, [], [("1.30.14", "1.28.1")], "version-skew"),
    ],
)
def test_one_manifest(machine, name, now, former, reference):
    machine.edit("now", name, *now)
    machine.edit("former", name, *former)
    assert list(machine.blocking())[:1] == ([f"revert-{reference}"] if reference else [])


def test_the_default_quota_is_too_small_beside_peers_that_have_outgrown_it(machine):
    machine.edit("now", "etcd", TYPO)
    peer = {"header": {"cluster_id": 1, "member_id": 2}, "leader": 2, "dbSize": 3 << 30}
    machine.statuses = Result(0, json.dumps([{"Endpoint": "m2", "Status": peer}]))
    assert list(machine.blocking()) == ["revert-quota"]
    small, raised = (
        machine.edit("former", "etcd"),
        machine.edit("former", "etcd", flag(f"--quota-backend-bytes={8 << 30}")),
    )
    assert not machine.blocking()
    assert machine.chosen({"etcd": ""}, small, raised) == {"etcd": 1}


@pytest.mark.parametrize(
    "name",
    ["authorization-mode", "service-account-issuer", "service-cluster-ip-range", "oidc-issuer-url", "anonymous-auth"],
)
def test_another_setting_for_access_warns(machine, name):
    machine.edit("former", API, flag(f"--{name}=other"))
    assert [one.severity for one in machine.findings() if name in one.saw] == [Severity.WARNS]


def test_a_finished_upgrade_goes_back_whole_by_one_version_and_after_its_kubelet(machine):
    for name in (API, MANAGER, SCHEDULER):
        machine.edit("now", name, NEWER)
    assert [one.code for one in machine.findings() if one.do] == ["revert-version-skew"]
    assert not machine.blocking()
    assert "revert-version-skew" in machine.blocking(f", components: [{API}]")
    machine.kubelet = "v1.31.2"
    assert "revert-version-skew" in machine.blocking()
    machine.kubelet = "v1.30.14"
    for name in (API, MANAGER, SCHEDULER):
        machine.edit("now", name, ("v1.31", "v1.32"))
    assert "revert-version-skew" in machine.blocking()


@pytest.mark.slow
def test_both_ways_around_a_lower_etcd_pass(machine):
    machine.edit("former", "etcd", ("3.6.4", "3.5.21"))
    machine.edit("now", API, NEWER)
    assert "etcdctl downgrade enable 3.5" in machine.blocking()["revert-etcd-version"]
    assert not machine.blocking(f", components: [{API}]")
    machine.data("etcd", 700, b"3.5.0")
    assert not machine.blocking()


@pytest.mark.slow
@pytest.mark.parametrize("lost", [False, True])
def test_another_data_directory_needs_a_choice(machine, lost):
    os.utime(machine.root / "etcd/member/snap/db", (0, 0))
    machine.data("etcd-restored", 912)
    machine.edit("now", "etcd", (f"{machine.root}/etcd", f"{machine.root}/etcd-restored"))
    if lost:
        (machine.root / "now/etcd.yaml").unlink()
    said = machine.blocking()["revert-other-data"]
    assert ("revision 700" in said, "revision 912" in said) == (True, True)
    assert machine.blocking(f", dataDir: {machine.root}/etcd-restored")
    assert not machine.blocking(f", dataDir: {machine.root}/etcd")


@pytest.mark.parametrize("name", ["etcd", API])
def test_no_empty_cluster_is_started(machine, name):
    machine.edit("now", name, TYPO)
    (machine.root / "etcd/member/wal/0.wal").unlink()
    assert list(machine.blocking()) == ["revert-destroys-data"]


@pytest.mark.parametrize("reference", ["revert-image-missing", "former-manifests"])
def test_an_ignored_prediction_leaves_the_guard_of_the_data(machine, reference):
    machine.edit("former", API, ("1.30.14", "1.30.99"))
    (machine.root / "etcd/member/wal/0.wal").unlink()
    findings = apply_ignored_checks(machine.findings(), machine.target().plan, RunInputs().ignoring([reference]))
    assert [finding.reference for finding in findings if finding.ignored] == ["revert-image-missing"]
    assert [finding.reference for finding in findings if finding.is_blocking] == ["revert-destroys-data"]


def test_the_data_shows_the_encryption_of_a_lost_manifest(machine):
    (machine.root / f"now/{API}.yaml").unlink()
    assert not machine.blocking()
    machine.encrypted = True
    assert list(machine.blocking()) == ["revert-drops-encryption"]


def test_a_copy_needs_the_keys_that_an_upgrade_has_dropped(machine):
    machine.edit("now", API, NEWER)
    machine.encrypted = True
    assert list(machine.blocking()) == ["revert-drops-encryption"]


@pytest.mark.slow
@pytest.mark.parametrize(("former", "present", "allowed"), [(3, 3, False), (1, 1, False), (3, 1, True)])
def test_a_member_of_three_only_leaves_a_directory_that_its_peers_never_saw(machine, former, present, allowed):
    machine.nodes = 3
    machine.data("etcd", 700, members=former)
    machine.data("new", 912, members=present)
    machine.edit("now", "etcd", (f"{machine.root}/etcd", f"{machine.root}/new"))
    assert list(machine.blocking(f", dataDir: {machine.root}/etcd")) == ([] if allowed else ["revert-other-data"])


@pytest.mark.parametrize(("serving", "safe"), [((1, 2, 3), True), ((1, 2), False), ((), True)])
def test_a_resume_and_a_rollback_count_the_members_again(machine, serving, safe):
    n = machine.target()
    lines = (status(1).out, listing(1, 2, 3), status(*serving).out) if serving else ()
    step = procedure_for_plan(n.plan).step
    for guard in (step("StopForRevert-1").probe_other_hosts_ready(n), step("StartFormer-1").may_undo(n)):
        assert (not guard.questions[-1].judge(Result(1, "\n".join(lines)))) == safe


def test_the_name_of_a_file_says_what_it_reverts(machine):
    (machine.root / f"former/{API}.yaml").rename(machine.root / f"former/{API}.bak")
    assert not machine.blocking(f"/{API}.bak")


@pytest.mark.parametrize("more", ["/copy", f"/copy, components: [{API}]", "/none"])
def test_a_wrong_source_is_one_finding(machine, more):
    (machine.root / "former/etcd.yaml").rename(machine.root / "former/copy")
    assert [one.severity for one in machine.findings(more) if one.do] == [Severity.BLOCKS]


@pytest.mark.parametrize(("place", "warnings"), [("now", []), ("former", ["revert-other-data"])])
def test_only_an_etcd_outside_the_plan_may_have_other_data(machine, place, warnings):
    machine.edit(place, API, ("127.0.0.1:2379", "127.0.0.1:2479"))
    assert [one.code for one in machine.findings() if one.do] == warnings


def test_an_older_file_of_keys_is_refused(machine):
    machine.edit("now", API, KEYS, ("keys.yaml", "rotated.yaml"))
    machine.edit("former", API, KEYS)
    assert not machine.blocking()
    machine.keys_differ = True
    assert list(machine.blocking()) == ["revert-drops-encryption"]


def test_a_backup_may_lack_what_the_plan_does_not_name(machine):
    (machine.root / "former/etcd.yaml").unlink()
    assert not machine.blocking()
    assert machine.blocking(", components: [etcd]")
    assert machine.blocking("-misspelt")


def test_the_difference_keeps_indentation_and_hides_variables(machine):
    machine.edit("now", API, ("    image:", "    env:\n    - name: A\n      value: hunter2\n     image:"))
    (lines,) = (one.lines for one in machine.findings() if one.lines)
    assert [line.partition(":")[0] for line in lines if "image:" in line] == ["-     image", "+    image"]
    assert "hunter2" not in str(lines)


def test_the_step_looks_again_at_what_was_staged(machine):
    (question,) = exchange.harmless_probe(machine.target()).questions
    assert not question.judge(machine.answer(question.command))
    machine.edit("now", API, KEYS)
    assert question.judge(machine.answer(question.command))


def test_an_undo_does_not_force_a_new_cluster(machine):
    _, edit, *_ = exchange.start_replaced(machine.target())
    sound = machine.edit("now", "etcd")
    assert edit.transform(sound.replace(*flag("--force-new-cluster"))) == sound


def test_the_search_takes_the_newest_copy_that_can_have_worked(machine):
    good, present = machine.edit("now", "etcd"), machine.edit("now", "etcd", flag("--oops=1"))
    unfit = (f"# a comment\n{present}", present.replace("100m", "200m"), good.replace(*flag("--force-new-cluster")))
    failing = {"etcd": "flag provided but not defined: -oops"}
    assert machine.chosen(failing, *unfit) == {}
    assert machine.chosen(failing, *unfit, good, good.replace("100m", "50m")) == {"etcd": 3}


def test_the_search_takes_kubernetes_back_to_one_version_and_leaves_etcd(machine):
    old = [machine.edit("now", name) for name in (MANAGER, API, "etcd")]
    machine.edit("now", "etcd", ("3.6.4", "3.6.5"))
    machine.edit("now", MANAGER, NEWER)
    second_try = machine.edit("now", API, NEWER).replace("250m", "300m")
    assert machine.chosen({MANAGER: ""}, second_try, *old) == {MANAGER: 1, API: 2}


@pytest.mark.parametrize(
    "more",
    [
        "",
        ", from: backup",
        ", from: /root/../etc",
        ", from: 's3://bucket/x'",
        ", from: 'file:///home/etcd.yaml'",
        ", from: /a, components: [kube-proxy]",
        ", from: /a, components: [[etcd]]",
        ", from: /a, partial: true",
        ", from: /a; revertManifests: m1, from: /b/etcd.yaml.bak",
        ", from: /a; restart: m2",
    ],
)
def test_invalid_entries(more):
    with pytest.raises(PlanErrors):
        repair_plans.plan(f"revertManifests: m1{more}")


def test_a_journal_keeps_two_sources_of_one_host():
    entries = f"revertManifests: m1, from: /a/, components: [{API}]; revertManifests: m1, from: /b/etcd.yaml.bak"
    repairs = repair_plans.plan(entries).repair
    assert is_repair_list(stored := repairs_for_journal(repairs))
    assert repairs_in_header({"repair": stored}) == repairs
