"""Before the question: which objects are named, one count for one thing, the bump's advice, the room to go back."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.control_plane.checks.facts.host import DISKS
from runbook.control_plane.facts.collecting import Visit
from runbook.hosts.programs import key_listing
from runbook.operate.advice.findings import format_passed_findings
from runbook.plan import data_directories
from runbook.plan.finding import Severity
from runbook.plan.plan import Paths, Plan, Recovery, Snapshot, Verify
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.stakes import Loss
from runbook.plan.step import Result, Target
from runbook.restore.checks.preflight import running_keys
from runbook.restore.checks.runner import run_locally
from runbook.snapshots.comparison.amount import Counted, LossAmount, PartlyCounted, Uncounted, parse_amount
from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.summary import summarize
from runbook.snapshots.etcd_files.wal.summary import LogTail
from tests.support.broken_clusters import ends_with, no_etcd
from tests.support.check_facts import survey_answers
from tests.support.healthy_cluster import NODES, PLAN, RUN_INPUTS, Change, change_answer, fixed_answer, status_json
from tests.support.healthy_findings import findings_of_check
from tests.support.snapshot_file import keyspace, snapshot, text


def encode_job(*conditions: tuple[bytes, bytes]) -> bytes:
    """As an API server stores it. The status follows a specification that is longer than a page."""
    status = b"".join(text(1, text(1, kind) + text(2, holds)) for kind, holds in conditions)
    return b"k8s\0" + text(2, text(1, text(1, b"name")) + text(2, b"x" * 5000) + text(3, status))


STORED = {
    "jobs shop/running": encode_job(),
    "jobs shop/suspended": encode_job((b"Suspended", b"True"), (b"Complete", b"False")),
    "jobs shop/complete": encode_job((b"SuccessCriteriaMet", b"True"), (b"Complete", b"True")),
    "jobs shop/failed": b'{"status": {"conditions": [{"type": "Failed", "status": "True"}]}}',
    "jobs shop/encrypted": b"k8s:enc:aescbc:v1:key:...",
    "cronjobs shop/nightly": b"v",
    "namespaces old": b"v",
    "serviceaccounts old/default": b"v",
    "serviceaccounts shop/intruder": b"v",
    "clusterrolebindings intruder is admin": b"v",
    "secrets shop/token": b"v",
    "configmaps shop/settings": b"v",
}
UNCHANGED = {name: (at, at) for at, name in enumerate(STORED, 2)}
LAST = len(STORED) + 1


@pytest.fixture
def plan(tmp_path: Path) -> Plan:
    history = [(UNCHANGED[n][0], f"/registry/{n.replace(' ', '/', 1)}".encode(), v) for n, v in STORED.items()]
    (path := tmp_path / "s.db").touch(0o600)
    path.write_bytes(snapshot(keyspace(history)))
    return replace(PLAN, snapshot=Snapshot(str(path), path), verify=Verify())


def serve_keys(
    objects: dict[str, tuple[int, int]], revision: int = 99, *, host: str = "m1", member_id: int = 1
) -> Change:
    rows = [name.replace(" ", f" {create} {mod} ", 1) for name, (create, mod) in objects.items()]
    text = "\n".join(["plain", *rows, f"page {revision} {member_id} end 1 x"])
    return change_answer(key_listing.LIST_SCRIPT, fixed_answer(text), on=host)


def fail_listing(reason: str) -> Change:
    return change_answer(key_listing.LIST_SCRIPT, fixed_answer(f"plain\nfailed {reason}\n"), on="")


DEAD = fail_listing("no answer")


def list_named_objects(plan: Plan, *changes: Change) -> dict[str, list[str]]:
    return {
        finding.data["about"]: finding.data["names"]
        for finding in findings_of_check("WhatIsLost", plan, *changes)
        if "about" in finding.data
    }


def build_recovery_plan(plan: Plan, account: RecoveryReport, **how: Any) -> Plan:
    source = replace(plan.snapshot, recovery=Recovery(**how), recovery_report=account)
    return replace(plan, snapshot=source)


def test_nothing_is_named_if_nothing_has_changed(plan: Plan) -> None:
    assert list_named_objects(plan, serve_keys(UNCHANGED)) == {}


@pytest.mark.slow
@pytest.mark.parametrize(
    "now",
    [
        pytest.param({}, id="deleted"),
        pytest.param({name: (at, 50) for name, (at, _) in UNCHANGED.items()}, id="changed"),
    ],
)
def test_only_jobs_that_had_not_ended_may_run_again(plan: Plan, now: dict[str, tuple[int, int]]) -> None:
    jobs = ["jobs/shop/encrypted", "jobs/shop/running", "jobs/shop/suspended", "cronjobs/shop/nightly"]
    assert list_named_objects(plan, serve_keys(now))["jobs"] == jobs


def test_without_a_cluster_to_ask_every_unfinished_job_may_run_again(plan: Plan) -> None:
    assert list_named_objects(plan, DEAD) == {
        "jobs": ["jobs/shop/encrypted", "jobs/shop/running", "jobs/shop/suspended"]
    }


def test_access_that_comes_back_also_if_it_was_revoked_by_creating_it_anew(plan: Plan) -> None:
    now = {name: at for name, at in UNCHANGED.items() if "old" not in name and "admin" not in name}
    now |= {"serviceaccounts shop/intruder": (60, 60), "secrets shop/token": (now["secrets shop/token"][0], 70)}
    assert list_named_objects(plan, serve_keys(now)) == {
        "namespaces-back": ["old"],
        "access-back": [
            "serviceaccounts/shop/intruder",
            "clusterrolebindings/intruder is admin",
            "serviceaccounts/old/default",
        ],
        "access-changed": ["secrets/shop/token"],
    }


@pytest.mark.parametrize(
    ("kind", "topic"),
    [
        pytest.param("namespaces", "namespaces", id="a namespace"),
        pytest.param("persistentvolumes", "volumes", id="a PersistentVolume"),
    ],
)
def test_an_object_that_was_created_again_is_in_one_list_only(kind: str, topic: str) -> None:
    new, again, old = (f"/registry/{kind}/{name}".encode() for name in ("new", "again", "old"))
    lists = summarize(Changes(created=[again, new], deleted=[again, old]))["named"]
    assert {name: objects["names"] for name, objects in lists.items()} == {
        f"{topic}-gone": ["new"],
        f"{topic}-back": ["old"],
        f"{topic}-replaced": ["again"],
    }


def test_an_undeleted_namespace_gets_one_warning(plan: Plan) -> None:
    found = findings_of_check("WhatIsLost", plan, serve_keys(UNCHANGED | {"namespaces old": (60, 60)}))
    (warning,) = (finding for finding in found if finding.data.get("about", "").startswith("namespaces"))
    assert "created again" in warning.saw
    assert warning.saw.endswith(": old")


def test_keys_are_listed_as_etcdctl_quotes_them() -> None:
    live_keys = running_keys.parse_live_keys(Result(0, 'plain\nroles 2 3 a/b \\"c\\\\ é\\u00a0\\xff\npage 9 1 end'))
    assert live_keys
    assert list(live_keys.keys) == ['/registry/roles/a/b "c\\ é\u00a0'.encode() + b"\xff"]


def test_an_empty_cluster_that_has_passed_the_snapshot_does_not_show_the_loss(plan: Plan) -> None:
    figures, *_ = findings_of_check("WhatIsLost", plan, serve_keys({"namespaces default": (3, 3)}))
    assert figures.data["at_least"]


def test_the_revision_at_stake_is_not_that_of_another_cluster(plan: Plan) -> None:
    def is_foreign(member, _):
        return "empty" if member.revision == 5000 else ""

    other = serve_keys({"namespaces default": (3, 3)}, revision=5000, host="m2", member_id=2)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(running_keys, "find_mismatch", is_foreign)
        figures, *_ = findings_of_check("WhatIsLost", plan, serve_keys(UNCHANGED), other)
    assert figures.data["compared_with"] == "m1"
    assert figures.data["foreign"] == ["m2"]
    assert figures.stakes.revision == 99


def build_account_until(last: int) -> RecoveryReport:
    account, lost = RecoveryReport("m2", LAST), Changes([b"/registry/configmaps/shop/a"])
    account.add_note("window", "window", first=2, last=last)
    account.add_note("changes", "changes", **summarize(lost))
    account.add_note("created", "1 created", "save it", count=1)
    return account


@pytest.mark.slow
@pytest.mark.parametrize(
    ("revision", "created"),
    [
        pytest.param(20, 1, id="the member ends where the log ends"),
        pytest.param(21, 2, id="the member is ahead of the log"),
    ],
)
def test_a_lost_write_is_counted_once_if_both_the_log_and_a_running_member_have_it(
    plan: Plan, revision: int, created: int
) -> None:
    now = UNCHANGED | {"configmaps shop/a": (20, 20), "configmaps shop/b": (21, 21)}
    reported_findings = findings_of_check(
        "WhatIsLost",
        build_recovery_plan(plan, build_account_until(20), member="m2", until="13"),
        serve_keys(now, revision),
    )
    assert [finding.data["created"] for finding in reported_findings if "created" in finding.data] == [created]
    assert not [finding for finding in reported_findings if finding.data.get("note") == "created"]
    assert reported_findings[0].data["taken"] == "", "the date of a file that was just built says nothing"


@pytest.mark.slow
@pytest.mark.parametrize(
    "revision", [pytest.param(5, id="behind the snapshot"), pytest.param(500, id="ahead of the snapshot")]
)
def test_a_wiped_node_is_not_taken_for_the_chosen_history(plan: Plan, revision: int) -> None:
    now = serve_keys({"namespaces default": (3, 3)}, revision)
    reported_findings = findings_of_check(
        "WhatIsLost", build_recovery_plan(plan, build_account_until(20), member="m2", until="13"), now
    )
    assert reported_findings[0].data["created"] == 1
    assert reported_findings[0].data["deleted"] == 0
    assert [finding.data["beside"] for finding in reported_findings if "beside" in finding.data] == ["m1"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("how", "on_disk", "severity"),
    [
        pytest.param(
            {"member": "freshest", "until": "13"}, 900, Severity.OK, id="the freshest member until a revision"
        ),
        pytest.param({"member": "m3"}, 900, Severity.OK, id="a named member"),
        pytest.param({"member": "m3"}, 1_000_000_900, Severity.WARNS, id="another disk is beyond the bump"),
        pytest.param({"directory": "/a/copy"}, 900, Severity.WARNS, id="a copy of a data directory"),
    ],
)
@pytest.mark.parametrize(
    "wiped", [pytest.param(False, id="etcd is down"), pytest.param(True, id="etcd has started empty")]
)
def test_no_bump_is_advised_if_the_disks_show_the_revision(
    plan: Plan, how: dict[str, str], on_disk: int, severity: Severity, wiped: bool
) -> None:
    account = RecoveryReport("m3", LAST)
    account.add_note("disk", "a disk", name="m2", revision=on_disk)
    empty = change_answer(
        ends_with("endpoint", "status", "-w", "json"), fixed_answer(status_json(PLAN, revision=7)), on=""
    )
    (finding,) = findings_of_check("Bump", build_recovery_plan(plan, account, **how), empty if wiped else no_etcd())
    assert finding.severity is severity


@pytest.mark.slow
@pytest.mark.parametrize(
    ("strategy", "measured"),
    [
        pytest.param("swap", "/dev/pts", id="a swap copies into the data directory"),
        pytest.param("new-directory", "", id="a new directory copies beside it"),
    ],
)
def test_the_room_for_a_rollback_is_measured_where_its_copies_go(tmp_path: Path, strategy: Any, measured: str) -> None:
    """The data directory is another file system than its parent."""
    (tmp_path / "etcd").symlink_to("/dev/pts")
    node = replace(NODES[0], paths=Paths(data_dir=str(tmp_path / "etcd"), workspace=str(tmp_path)))
    target = Target(replace(PLAN, strategy=strategy, nodes=(node,)), RUN_INPUTS, node)
    (ask,) = next(DISKS.collect(Visit(target))).values()
    room = DISKS.of(survey_answers(target.plan, {"m1": [run_locally(ask)]}, DISKS))[node]
    assert room[data_directories.hidden_dirs_parent(target)].number == Path(measured or tmp_path).stat().st_dev
    assert room[node.paths.workspace].number == tmp_path.stat().st_dev


def test_only_a_usable_disk_gets_a_tick(plan: Plan) -> None:
    account, good = RecoveryReport("m3", LAST), {"revision": LAST, "standing": "same", "tail": LogTail.TORN}
    disks = {
        "usable": good,
        "unreadable": {"revision": 0, "standing": "no-log"},
        "no-log": {"revision": LAST, "standing": "no-log"},
        "no-database": good | {"revision": 0},
        "cut": good | {"tail": LogTail.CORRUPT},
        "foreign": good | {"standing": "other"},
    }
    for name, figures in disks.items():
        account.add_note("disk", name, name=name, **figures)
    rows = [
        row.split()
        for row in format_passed_findings(
            findings_of_check("WhatIsLost", build_recovery_plan(plan, account, member="freshest"), no_etcd())
        )
    ]
    assert {row[1]: row[0] for row in rows if row[1] in disks} == dict.fromkeys(disks, "-") | {"usable": "✓"}


@pytest.mark.slow
@pytest.mark.parametrize("standing", ["same", "other"])
def test_the_plan_of_a_history_says_what_has_become_of_the_others(plan: Plan, standing: str) -> None:
    account = RecoveryReport("m1", LAST)
    account.add_note("disk", "", name="m1", standing="same")
    account.add_note("disk", "", name="m2", standing=standing)
    reported_findings = findings_of_check(
        "WhatIsLost", build_recovery_plan(plan, account, member="m1", force=True), serve_keys(UNCHANGED, LAST)
    )
    assert reported_findings[0].data["at_least"] == (standing == "other")
    assert any(finding.data.get("united") for finding in reported_findings) == (standing == "same")


def measure_loss(plan: Plan, cluster: Change) -> LossAmount:
    return parse_amount(findings_of_check("WhatIsLost", plan, cluster)[0].data)


@pytest.mark.slow
@pytest.mark.parametrize(
    "copy",
    [
        pytest.param({"member": "m1", "member_dir": "/etc/kubernetes/tmp/etcd/member"}, id="on a host"),
        pytest.param({"directory": "/srv/etcd"}, id="on this machine"),
    ],
)
def test_a_copy_of_a_data_directory_is_complete_only_if_etcd_confirms_that(plan: Plan, copy: dict[str, str]) -> None:
    plan = build_recovery_plan(plan, RecoveryReport("m1", LAST), **copy)
    assert isinstance(measure_loss(plan, DEAD), Uncounted)
    assert measure_loss(plan, serve_keys(UNCHANGED, LAST)) == Counted(Loss())


@pytest.mark.slow
@pytest.mark.parametrize("note", ["log", "earlier-run"])
def test_the_log_of_one_member_or_of_an_earlier_run_does_not_show_the_whole_loss(plan: Plan, note: str) -> None:
    account = build_account_until(20)
    assert measure_loss(build_recovery_plan(plan, account, member="m2", until="13"), DEAD) == Counted(Loss(1))
    account.add_note(note, note)
    assert isinstance(measure_loss(build_recovery_plan(plan, account, member="m2", until="13"), DEAD), PartlyCounted)
