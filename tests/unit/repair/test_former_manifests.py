"""The rules about former manifests, as the check and triage's search apply them. The host's files are real ones."""

import json
import os

import pytest

from runbook.control_plane.supervisors.kubeadm.reverting import exchange
from runbook.operate.registry import procedure_for_plan
from runbook.plan.file.problems import PlanErrors
from runbook.plan.finding import Severity
from runbook.plan.ignoring import apply_ignored_checks
from runbook.plan.repairs import is_repair_list, repairs_for_journal, repairs_in_header
from runbook.plan.step import Result, RunInputs
from tests.support import repair_plans
from tests.support.former_manifests import SMALL_QUOTA, TYPO, EditedHost, flag
from tests.support.member_listings import listing
from tests.support.repair_quorum import status

API, MANAGER, SCHEDULER = "kube-apiserver", "kube-controller-manager", "kube-scheduler"
NEWER = ("v1.30.14", "v1.31.2")


KEYS = flag("--encryption-provider-config=/etc/kubernetes/pki/keys.yaml")


@pytest.fixture
def machine(tmp_path):
    return EditedHost(tmp_path)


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
def test_a_former_manifest_is_accepted_or_blocked_by_how_it_differs_from_the_current_manifest(
    machine, name, now, former, reference
):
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


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    ["authorization-mode", "service-account-issuer", "service-cluster-ip-range", "oidc-issuer-url", "anonymous-auth"],
)
def test_another_setting_for_access_warns(machine, name):
    machine.edit("former", API, flag(f"--{name}=other"))
    assert [finding.severity for finding in machine.findings() if name in finding.saw] == [Severity.WARNS]


@pytest.mark.slow
def test_a_finished_upgrade_goes_back_whole_by_one_version_and_after_its_kubelet(machine):
    for name in (API, MANAGER, SCHEDULER):
        machine.edit("now", name, NEWER)
    assert [finding.code for finding in machine.findings() if finding.do] == ["revert-version-skew"]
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
def test_reverting_to_another_data_directory_blocks_until_the_plan_names_that_directory(machine, lost):
    os.utime(machine.root / "etcd/member/snap/db", (0, 0))
    machine.data("etcd-restored", 912)
    machine.edit("now", "etcd", (f"{machine.root}/etcd", f"{machine.root}/etcd-restored"))
    if lost:
        (machine.root / "now/etcd.yaml").unlink()
    verdict = machine.blocking()["revert-other-data"]
    assert ("revision 700" in verdict, "revision 912" in verdict) == (True, True)
    assert machine.blocking(f", dataDir: {machine.root}/etcd-restored")
    assert not machine.blocking(f", dataDir: {machine.root}/etcd")


@pytest.mark.parametrize("name", ["etcd", API])
def test_no_empty_cluster_is_started(machine, name):
    machine.edit("now", name, TYPO)
    (machine.root / "etcd/member/wal/0.wal").unlink()
    assert list(machine.blocking()) == ["revert-destroys-data"]


@pytest.mark.parametrize("reference", ["revert-image-missing", "former-manifests"])
def test_ignoring_a_prediction_does_not_disable_the_guard_against_destroying_data(machine, reference):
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
def test_a_member_of_three_may_only_revert_from_a_data_directory_that_its_peers_never_saw(
    machine, former, present, allowed
):
    machine.nodes = 3
    machine.data("etcd", 700, members=former)
    machine.data("new", 912, members=present)
    machine.edit("now", "etcd", (f"{machine.root}/etcd", f"{machine.root}/new"))
    assert list(machine.blocking(f", dataDir: {machine.root}/etcd")) == ([] if allowed else ["revert-other-data"])


@pytest.mark.parametrize(("serving", "safe"), [((1, 2, 3), True), ((1, 2), False), ((), True)])
def test_a_resume_and_a_rollback_count_the_members_again(machine, serving, safe):
    host_target = machine.target()
    lines = (status(1).out, listing(1, 2, 3), status(*serving).out) if serving else ()
    step = procedure_for_plan(host_target.plan).step
    for guard in (
        step("StopForRevert-1").probe_other_hosts_ready(host_target),
        step("StartFormer-1").may_undo(host_target),
    ):
        assert (not guard.questions[-1].judge(Result(1, "\n".join(lines)))) == safe


def test_the_component_to_revert_is_taken_from_the_name_of_the_file(machine):
    (machine.root / f"former/{API}.yaml").rename(machine.root / f"former/{API}.bak")
    assert not machine.blocking(f"/{API}.bak")


@pytest.mark.parametrize("more", ["/copy", f"/copy, components: [{API}]", "/none"])
def test_a_wrong_source_is_one_finding(machine, more):
    (machine.root / "former/etcd.yaml").rename(machine.root / "former/copy")
    assert [finding.severity for finding in machine.findings(more) if finding.do] == [Severity.BLOCKS]


@pytest.mark.parametrize(("place", "warnings"), [("now", []), ("former", ["revert-other-data"])])
def test_only_an_etcd_outside_the_plan_may_have_other_data(machine, place, warnings):
    machine.edit(place, API, ("127.0.0.1:2379", "127.0.0.1:2479"))
    assert [finding.code for finding in machine.findings() if finding.do] == warnings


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
    (lines,) = (finding.lines for finding in machine.findings() if finding.lines)
    assert [line.partition(":")[0] for line in lines if "image:" in line] == ["-     image", "+    image"]
    assert "hunter2" not in str(lines)


def test_the_revert_step_checks_the_staged_manifest_again(machine):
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
def test_invalid_revert_manifests_entries_are_rejected(more):
    with pytest.raises(PlanErrors):
        repair_plans.plan(f"revertManifests: m1{more}")


def test_a_journal_keeps_two_sources_of_one_host():
    entries = f"revertManifests: m1, from: /a/, components: [{API}]; revertManifests: m1, from: /b/etcd.yaml.bak"
    repairs = repair_plans.plan(entries).repair
    assert is_repair_list(stored := repairs_for_journal(repairs))
    assert repairs_in_header({"repair": stored}) == repairs
