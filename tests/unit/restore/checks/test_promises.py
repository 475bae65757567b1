"""What the first checks promise beyond their one thing: local files, silent hosts, own locks, read-only questions."""

import json
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.control_plane.facts.records.machine import MachineFacts, clock_offset
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs.member_questions import member_list_question
from runbook.plan.check import CheckList
from runbook.plan.finding import Severity
from runbook.plan.generation import OLD_DATA, Generation
from runbook.plan.plan import Move, Plan, Snapshot, Tools
from runbook.plan.step import Result, Target
from runbook.plan.trouble import HostFailure, HostFailureCause
from runbook.restore.checks.moving.addresses import NAMING_FILES_SCRIPT
from runbook.restore.checks.preflight import disk_space, running_keys
from runbook.restore.checks.preflight.revision_bump import sufficient_bump
from runbook.restore.checks.runner import inspect
from tests.support.broken_clusters import no_etcd, with_data_directory, with_free_space, with_lock, with_manifests
from tests.support.check_lists import all_checks
from tests.support.encrypted_snapshots import encrypted
from tests.support.fake.clock import FakeClock
from tests.support.golden import golden
from tests.support.healthy_cluster import (
    DB,
    NODES,
    PLAN,
    RUN,
    RUN_INPUTS,
    SSH,
    HealthyHosts,
    change_answer,
    findings,
    fixed_answer,
    healthy_answer,
    manifest,
    manifests_output,
    not_ok,
    status_json,
)

BLOCKS, WARNS = Severity.BLOCKS, Severity.WARNS
GIB = 1 << 30

# --- the snapshot on the responder's machine ---


def local(path: Path, **changes: Any) -> Plan:
    return replace(PLAN, snapshot=replace(Snapshot(str(path), path), **changes))


@pytest.mark.slow
@pytest.mark.parametrize(
    "damage",
    [
        lambda b: b[:100] + bytes([b[100] ^ 1]) + b[101:],
        lambda b: b[:-32],
        lambda b: b[:-1],
        lambda b: b"",
        lambda b: b"hello\n" * 9000,
    ],
    ids=["flipped byte", "no trailer", "truncated", "empty", "text"],
)
def test_a_damaged_snapshot_is_refused(tmp_path: Path, damage: Callable[[bytes], bytes]) -> None:
    file = tmp_path / "s.db"
    file.write_bytes(damage(DB.read_bytes()))
    file.chmod(0o600)
    reported_findings = [finding for finding in not_ok(findings(plan=local(file))) if finding.check == "SnapshotWhole"]
    assert [(finding.severity, finding.host) for finding in reported_findings] == [(BLOCKS, "")]
    golden(reported_findings[0].saw)
    assert reported_findings[0].do


@pytest.mark.slow
def test_a_snapshot_with_a_wrong_checksum_or_a_missing_or_partial_file_is_reported(tmp_path: Path) -> None:
    assert "SHA-256" in not_ok(findings(plan=local(DB, sha256="0" * 64)))[0].saw
    golden(not_ok(findings(plan=local(tmp_path / "none.db")))[0].saw)
    inputs = replace(RUN_INPUTS, sha256="0" * 64)
    (changed,) = not_ok(findings(inputs=inputs))
    assert "0" * 64 in changed.saw
    golden(changed.saw)
    part = tmp_path / "s.db.part"
    part.write_bytes(DB.read_bytes())
    assert (
        ".part"
        in next(finding for finding in not_ok(findings(plan=local(part))) if finding.check == "SnapshotWhole").saw
    )


def test_a_world_readable_snapshot_is_warned_of(tmp_path: Path) -> None:
    file = tmp_path / "s.db"
    file.write_bytes(DB.read_bytes())
    file.chmod(0o644)
    (finding,) = not_ok(findings(plan=local(file)))
    assert (finding.check, finding.severity) == ("SnapshotWhole", WARNS)


# --- what else is promised ---


def test_only_the_connection_check_tells_of_a_host_that_does_not_answer() -> None:
    reported_findings = not_ok(findings(silent=["m3"]))
    assert [(finding.check, finding.host, finding.severity) for finding in reported_findings] == [
        ("Reachable", "m3", BLOCKS)
    ]
    assert "no route to host" in reported_findings[0].saw


def test_an_unknown_host_key_is_reported_with_the_command_that_adds_it() -> None:
    plan = replace(PLAN, nodes=(replace(NODES[0], ssh=SSH), *NODES[1:]))
    scan = "ssh-keyscan -p 2222 cp1.internal"
    unknown = Result(
        None, trouble=HostFailure("no entry", HostFailureCause.KEY_UNKNOWN, compare=scan, fix=f"{scan} >> known")
    )
    hosts = HealthyHosts(plan, [change_answer("id", lambda _n, _r: unknown, on="m1")])
    (finding,) = [
        each_finding for each_finding in not_ok(findings(plan=plan, hosts=hosts)) if each_finding.host == "m1"
    ]
    assert f"{scan} >> known" in finding.do


def test_a_slow_round_trip_is_no_wrong_clock() -> None:
    """A host that is asked late tells a late time: only what the waiting cannot explain is told."""
    (check,) = [check for check in all_checks("preflight") if check.id() == "Clocks"]

    def off(seconds: float, took: float) -> list[str]:
        answers = SurveyAnswers(
            {}, {"machine": {NODES[0]: MachineFacts(clock=clock_offset(1000 + seconds, 1000, 1000 + took))}}
        )
        return [finding.severity.value for finding in check.judge(PLAN, RUN_INPUTS, answers)]

    assert off(3, 3.5) == ["ok"]
    assert off(5, 3.5) == ["warns"]
    assert off(-1.5, 3.5) == ["warns"]


def test_the_member_check_passes_if_no_etcd_is_running() -> None:
    (finding,) = [each_finding for each_finding in findings(no_etcd()) if each_finding.check == "Members"]
    assert (finding.severity, finding.host) == (Severity.OK, "")
    golden(finding.saw)


@pytest.mark.slow
def test_two_needs_on_one_file_system_are_added_up(tmp_path: Path) -> None:
    file = tmp_path / "big.db"
    with file.open("wb") as f:
        f.truncate(GIB)
    plan = local(file)
    wanted = 2 * GIB + 128 * (1 << 20) + 512 * (1 << 20)  # copy, data, WAL, a twentieth of 10 GiB
    free = -(-wanted // 4096)
    same, apart = "1 4096 2621440 {0} 9 9999\n" * 2, "1 4096 2621440 {0} 9 9999\n2 4096 2621440 {0} 9 9999\n"

    def short(text: str, blocks: int) -> bool:
        return any(
            finding.check == "DiskSpace"
            for finding in not_ok(findings(with_free_space(text.format(blocks)), plan=plan))
        )

    assert not short(same, free)
    assert short(same, free - 1)
    assert not short(apart, free - GIB // 4096)


@pytest.mark.slow
def test_a_rollback_needs_room_for_what_it_discards() -> None:
    """On the first host it saves that as a snapshot; with the disk full in the outage nothing could be started."""
    generation = Generation(1, OLD_DATA, previous_status="complete", token="t", source_host="m2", sha256="a" * 64)
    plan, inputs = generation.adapt_plan(PLAN, RUN), replace(RUN_INPUTS, generation=generation)
    staged = change_answer(lambda words: words[0] == "stat", fixed_answer(f"{GIB}\n"), on="m2")
    wanted = {"m1": 3 * GIB, "m2": GIB, "m3": 2 * GIB}  # the copy (m2 has made it), the data, what m1 discards

    def short(blocks: int, discarded: int) -> set[str]:
        free = with_free_space(f"1 4096 2621440 {blocks} 9 9999\n" * 2, on="")
        answers = (
            free,
            staged,
            change_answer(disk_space.DISCARDED_SIZE_SCRIPT, fixed_answer(f"{discarded}\n"), on="m1"),
        )
        reported_findings = findings(*answers, group="return", plan=plan, inputs=inputs)
        return {
            finding.host for finding in reported_findings if finding.check == "DiskSpace" and finding.severity is BLOCKS
        }

    for host, need in wanted.items():
        blocks = -(-(need + 128 * (1 << 20) + 512 * (1 << 20)) // 4096)
        assert host not in short(blocks, GIB)
        assert host in short(blocks - 1, GIB)
    assert short(blocks, 0) == set(), "where etcd does not run, nothing is saved"


TOOL = """#!/bin/sh
echo 'etcdutl version: 3.5.24'
echo --initial-cluster-token --initial-advertise-peer-urls --skip-hash-check --bump-revision --mark-compacted --rev
"""


@pytest.mark.slow
def test_missing_uploaded_tools_block_and_tools_that_cannot_run_here_warn(tmp_path: Path) -> None:
    plan = replace(PLAN, tools=Tools(upload=tmp_path))
    reported_findings = [finding for finding in not_ok(findings(plan=plan)) if finding.check == "EtcdTools"]
    assert [finding.severity for finding in reported_findings] == [BLOCKS]
    assert f"{tmp_path}/etcdctl" in reported_findings[0].saw
    for name in ("etcdctl", "etcdutl"):
        tool = tmp_path / name
        tool.write_text(TOOL)
        tool.chmod(0o755)
    assert not_ok(findings(plan=plan)) == []
    (tmp_path / "etcdutl").write_bytes(b"\x7fELF of another machine")
    (reported,) = [finding for finding in not_ok(findings(plan=plan)) if finding.check == "EtcdTools"]
    assert reported.severity is WARNS
    golden(reported.saw)


def test_hosts_without_etcdctl_are_warned_of_where_it_is_brought_along(tmp_path: Path) -> None:
    plan = replace(PLAN, tools=Tools(upload=tmp_path))
    gone = change_answer(lambda words: words[0] == "etcdctl", fixed_answer("", 127, "not found"), on="")
    severities = {
        finding.check: finding.severity
        for finding in not_ok(findings(gone, plan=plan))
        if finding.check in ("Members", "Bump")
    }
    assert severities == {"Members": WARNS, "Bump": WARNS}


def test_the_lock_and_leftovers_of_the_same_run_are_not_reported() -> None:
    mine = json.dumps({"run": RUN, "holder": "ada@desk", "since": "x"})
    assert not_ok(findings(with_lock(mine), with_data_directory(f"directory 1\nmember 1\nhidden .{RUN}.old\n"))) == []


def test_a_mount_point_and_a_link_as_data_directory_are_fine() -> None:
    reported_findings = findings(with_data_directory("link /data/etcd\ndirectory 1\nmounted\nmember 1\n"))
    assert not_ok(reported_findings) == []
    (finding,) = [
        each_finding
        for each_finding in reported_findings
        if each_finding.check == "DataDirectory" and each_finding.host == "m2"
    ]
    assert "/data/etcd" in finding.saw
    golden(finding.saw)


def test_the_suggested_bump_is_enough_and_round() -> None:
    for living, snapshot in ((4711, 51), (2_000_000_051, 51), (51, 51)):
        assert snapshot + sufficient_bump(living, snapshot) >= living + 1_000_000_000
        assert sufficient_bump(living, snapshot) % 1_000_000 == 0


def test_all_questions_are_read_only_and_each_is_asked_once() -> None:
    hosts = HealthyHosts(PLAN)
    findings(hosts=hosts)
    assert len(hosts.asked) == 5  # connections, clocks, everything else, and twice what follows from the answers
    for asks in hosts.asked:
        for commands in asks.values():
            assert len(set(commands)) == len(commands)


def test_the_preview_knows_every_further_question() -> None:
    """What the first answers lead to is shown before, with placeholders: the same shell texts."""
    etcd = manifest(NODES[1], "etcd").replace("--initial-cluster=", "--initial-cluster=m4=https://10.0.1.13:2380,")
    api = manifest(NODES[1], "kube-apiserver").replace("https://127.0.0.1:2379", "https://etcd2.internal:2379")
    found = {"etcd.yaml": etcd, "kube-apiserver.yaml": encrypted(api)}
    plan = replace(PLAN, readdress=(Move("m2", "10.0.1.21"),))
    target, followed = Target(plan, RUN_INPUTS, NODES[1]), set()
    changed = {
        manifest_files.read_all(target): Result(0, manifests_output(found)),
        member_list_question(target): Result(1),
    }
    changed[running_keys.key_listing_question(target)] = Result(0, "plain\npage {}\n")

    def ask(asks):
        trips.append(asks["m2"])
        return {
            "m2": [
                changed.get(command)
                or (Result(0) if NAMING_FILES_SCRIPT in command.argv else healthy_answer(target, command))
                for command in asks["m2"]
            ]
        }

    for check in (check for check in all_checks("preflight") if check.id() != "Signing"):
        trips = []
        inspect(CheckList("", (check,)), plan, RUN_INPUTS, SimpleNamespace(ask=ask), [target], FakeClock())
        assert {command.argv[:3] for trip in trips for command in trip} <= {
            command.argv[:3] for command in check.all_host_commands(target)
        }
        if trips[1:]:
            followed.add(check.id())
    assert followed >= {
        *("Members", "Peers", "Encryption", "ApiServerManifest", "RestoreNeeded", "WhatIsLost"),
        *("Certificates", "SameCertificates", "Chain", "ClientCertificate", "NewAddresses"),
    }


def test_no_plan_text_stands_in_a_shell_text() -> None:
    """Values reach scripts as positional words only; so every script must be the same for any plan."""
    odd = "/x$(touch owned)"
    paths = replace(NODES[0].paths, manifests=odd, data_dir=odd, wal_dir=odd, workspace=odd, etcd_ca=odd, etcd_cert=odd)
    node = replace(NODES[0], paths=paths, peer_urls=("https://$(touch owned):2380",))
    plan = replace(PLAN, nodes=(node,), owner="$(touch owned):x", verify=PLAN.verify)
    for group in ("preflight", "verify"):
        for check in all_checks(group):
            if check.id() == "OwnChecks":
                continue  # the one place where the plan's text is a shell command
            for command in check.all_host_commands(Target(plan, RUN_INPUTS, node)):
                words = command.unmasked_argv()
                if words[:2] == ("sh", "-c"):
                    assert "touch" not in words[2]


def test_a_separate_wal_directory_passes_unless_it_is_inside_the_member_directory() -> None:
    def edit(found: dict[str, str | None]) -> None:
        text = found["etcd.yaml"] or ""
        text = text.replace("--data-dir=/var/lib/etcd\n", "--data-dir=/var/lib/etcd\n    - --wal-dir=/wal/m\n")
        text = text.replace("    volumeMounts:\n", "    volumeMounts:\n    - {mountPath: /wal, name: wal}\n")
        found["etcd.yaml"] = text.replace(
            "  volumes:\n", "  volumes:\n  - {name: wal, hostPath: {path: /var/lib/etcd-wal/}}\n"
        )

    paths = replace(NODES[0].paths, wal_dir="/var/lib/etcd-wal/m")
    plan = replace(PLAN, nodes=tuple(replace(node, paths=paths) for node in NODES))
    assert not_ok(findings(with_manifests(edit, on=""), plan=plan)) == []
    inside = replace(
        plan, nodes=tuple(replace(node, paths=replace(paths, wal_dir="/var/lib/etcd/member/w")) for node in NODES)
    )
    reported_findings = [
        finding
        for finding in not_ok(findings(with_manifests(edit, on=""), plan=inside))
        if finding.check == "DataDirectory"
    ]
    assert len(reported_findings) == 3
    assert all("/var/lib/etcd/member/w " in finding.saw for finding in reported_findings)
    golden(*(finding.saw for finding in reported_findings))


def test_a_cluster_with_an_alarm_is_not_called_healthy() -> None:
    alarmed = json.loads(status_json(PLAN, ["m2"]))
    alarmed[0]["Status"]["errors"] = ["memberID:7 alarm:CORRUPT "]
    (finding,) = [
        each_finding
        for each_finding in findings(change_answer("status", fixed_answer(json.dumps(alarmed))))
        if each_finding.check == "RestoreNeeded"
    ]
    assert (finding.severity, "CORRUPT" in finding.saw) == (Severity.OK, True)
