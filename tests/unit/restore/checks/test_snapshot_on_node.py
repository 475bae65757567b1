"""The checks of a snapshot on a host's disk: they say of its content what they say of a file's of this machine."""

import hashlib
import os
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan, Snapshot, Verify
from runbook.plan.step import Result
from runbook.restore.checks.preflight import snapshot_integrity
from runbook.restore.checks.preflight.snapshot_integrity import snapshot_sha256_from
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.content import FileChanged
from runbook.snapshots.sources.opening import flaws
from runbook.snapshots.sources.opening.flaws import Flaw, Flawed
from tests.support.broken_clusters import THERE, with_lock
from tests.support.golden import golden
from tests.support.healthy_cluster import (
    NODES,
    PLAN,
    RUN_INPUTS,
    Change,
    Fetching,
    change_answer,
    findings,
    fixed_answer,
    not_ok,
)
from tests.support.snapshot_file import History, keyspace, snapshot

OK, WARNS, BLOCKS = Severity.OK, Severity.WARNS, Severity.BLOCKS
POD = b"/registry/pods/a/b"
SECRET = b"/registry/secrets/default/known"
KNOWN = Verify(secrets=("default/known",))
NO_ETCDUTL = change_answer(
    lambda words: "status" in words and "snapshot" in words, fixed_answer("", 127, "etcdutl: not found")
)
"""As stock kubeadm leaves its hosts: what the snapshot is, only the copy can tell."""


def alike(reported_findings: Sequence[Finding], *names: str) -> set[tuple[str, str, str, str]]:
    """What is not ok, with one name for the snapshot, and one place for what is told of the file itself."""

    def said(text: str) -> str:
        for name in names:
            text = text.replace(name, "FILE")
        return text

    return {
        (
            finding.check,
            "" if finding.check == "SnapshotWhole" else finding.host,
            finding.severity.value,
            said(finding.saw),
        )
        for finding in not_ok(reported_findings)
    }


def of(reported_findings: Sequence[Finding], *checks: str) -> list[tuple[str, str, Severity]]:
    return [
        (finding.check, finding.host, finding.severity)
        for finding in not_ok(reported_findings)
        if not checks or finding.check in checks
    ]


def summed(sha256: str) -> Change:
    """The host finds this sum of its file."""
    return change_answer(
        snapshot_integrity.CHECKSUMS_SCRIPT, lambda _n, result: Result(0, result.out.replace("a" * 64, sha256))
    )


Buckets = Mapping[str, Mapping[bytes, bytes]]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize(
    ("history", "buckets", "verify", "speaks"),
    [
        ([(2, POD, b"v"), (3, POD, None)], {}, Verify(), {("SnapshotContent", BLOCKS)}),
        ([(i, b"/calico/%d" % i, b"v") for i in range(2, 20)], {}, Verify(), {("SnapshotContent", WARNS)}),
        ([(2, POD, b"v")], {}, KNOWN, {("KnownObjects", BLOCKS)}),
        ([(2, POD, b"v"), (3, SECRET, b"v")], {}, KNOWN, set()),
        ([(2, SECRET, b"k8s:enc:aescbc:v1:key1:zzzz")], {}, Verify(), {("Encryption", BLOCKS)}),
        ([(2, POD, b"v")], {"auth": {b"authEnabled": b"\x01"}}, Verify(), {("SnapshotWhole", WARNS)}),
        ([(2, POD, b"v")], {"alarm": {b"\x08\x01": b""}}, Verify(), {("SnapshotWhole", WARNS)}),
        ([(2, POD, b"v")], {"cluster": {b"clusterVersion": b"3.6.0"}}, Verify(), {("SnapshotContent", WARNS)}),
        ([(9_000_000_000, POD, b"v")], {}, Verify(), set()),
        ([], {}, Verify(), {("SnapshotWhole", BLOCKS), ("SnapshotContent", BLOCKS)}),
    ],
    ids=["no key", "calico", "no Secret", "its Secret", "encrypted", "auth", "alarm", "3.6", "revision", "empty"],
)
def test_a_snapshot_on_a_host_gets_the_same_findings_as_a_local_snapshot(
    tmp_path: Path, history: History, buckets: Buckets, verify: Verify, speaks: set[tuple[str, Severity]]
) -> None:
    path = tmp_path / "s.db"
    path.touch(0o600)
    path.write_bytes(snapshot(keyspace(history, **buckets)))  # type: ignore[arg-type]
    os.utime(path, (0, time.time() - 7200))  # its age, in minutes, is the same for both
    digest = hashlib.sha256(path.read_bytes()).hexdigest()
    here = findings(NO_ETCDUTL, plan=replace(PLAN, snapshot=Snapshot(str(path), path), verify=verify))
    changes = (NO_ETCDUTL, summed(digest))
    there = findings(*changes, plan=replace(THERE, verify=verify), fetching=Fetching(path, digest))
    assert {(check, severity) for check, _, severity in of(here) if check != "WhatIsLost"} >= speaks
    assert alike(there, "/opt/etcd.db on m2", "/opt/etcd.db", str(path)) == alike(here, str(path))


@pytest.mark.slow
def test_the_snapshot_is_fetched_from_its_host_with_the_settings_of_the_plan() -> None:
    source = replace(THERE.snapshot, sha256="a" * 64)
    fetching = Fetching()
    assert not_ok(findings(plan=replace(THERE, snapshot=source), fetching=fetching)) == []
    assert fetching.hosts == {"cp2.internal"}
    assert {(t.path, t.sha256, t.allow_missing_trailer) for t in fetching.asked} == {("/opt/etcd.db", "a" * 64, False)}
    assert {len(t.wanted) for t in fetching.asked} == {3}
    assert len(set(fetching.asked)) == 1  # so that all share one


@pytest.mark.slow
def test_the_revision_of_the_snapshot_is_known_even_if_its_host_has_no_etcdutl() -> None:
    reported_findings = findings(NO_ETCDUTL, plan=THERE)
    assert [finding.saw for finding in reported_findings if finding.check == "Bump" and finding.severity is OK]
    assert of(findings(NO_ETCDUTL, plan=THERE, fetching=Fetching(fails=OSError("no room"))), "Bump") == [
        ("Bump", "", WARNS)
    ]


@pytest.mark.slow
def test_a_fetched_copy_whose_checksum_differs_from_the_file_on_the_host_blocks() -> None:
    reported_findings = findings(plan=THERE, fetching=Fetching(sha256="c" * 64))
    assert of(reported_findings) == [("SnapshotWhole", "m2", BLOCKS)]
    (finding,) = not_ok(reported_findings)
    assert all(datum in finding.saw for datum in ("/opt/etcd.db", "aaaa", "cccc"))
    golden(finding.saw)


def test_a_damaged_database_blocks_even_if_its_checksum_on_the_host_is_right() -> None:
    """Its database may be, which a host without etcdutl cannot tell."""
    damage = Flawed(
        "/opt/etcd.db", Flaw("trailer", "its database is damaged: it has an invalid header. Use another snapshot.")
    )
    reported_findings = findings(NO_ETCDUTL, plan=THERE, fetching=Fetching(fails=damage))
    assert of(reported_findings, "SnapshotWhole", "SnapshotContent") == [("SnapshotWhole", "m2", BLOCKS)]
    assert "its database is damaged" in not_ok(reported_findings)[0].saw


@pytest.mark.slow
@pytest.mark.parametrize(
    ("error", "severity", "text"),
    [
        (OSError("m2 (cp2.internal:22): no answer for 15 s"), WARNS, "m2 (cp2.internal:22): no answer for 15 s"),
        (TimeoutError("no progress"), BLOCKS, "no progress"),
        (
            Flawed(
                "/opt/etcd.db", flaws.flaw_from_error(FileChanged("was changed or replaced while it was being fetched"))
            ),
            BLOCKS,
            "m2: it was changed or replaced while",
        ),
        (
            Flawed("/opt/etcd.db", flaws.flaw_from_error(NotBolt("has at byte 7 what is no key"))),
            BLOCKS,
            "has at byte 7",
        ),
    ],
    ids=["lost", "late", "changed", "damaged"],
)
def test_a_failed_fetch_of_the_snapshot_is_reported_once(error: Exception, severity: Severity, text: str) -> None:
    reported_findings = findings(plan=THERE, fetching=Fetching(fails=error))
    assert of(reported_findings) == [("SnapshotContent", "", severity)]
    (finding,) = not_ok(reported_findings)
    assert finding.saw.startswith("/opt/etcd.db on m2")
    assert text in finding.saw
    assert finding.do


def test_a_copy_that_is_cut_short_is_no_raw_copy() -> None:
    """The host tells only that there is no checksum; the file's own head, which came over, how long it was."""
    cut = change_answer(
        snapshot_integrity.CHECKSUMS_SCRIPT, lambda _n, _r: Result(0, f"size 24576\nmagic edda0ced\nwhole {'a' * 64}\n")
    )
    reported_findings = findings(
        cut,
        plan=THERE,
        fetching=Fetching(fails=Flawed("/opt/etcd.db", Flaw("trailer", "it is cut short: it has 24576"))),
    )
    (finding,) = [each_finding for each_finding in not_ok(reported_findings) if each_finding.check == "SnapshotWhole"]
    assert "it is cut short" in finding.saw
    assert "allowMissingTrailer" not in finding.saw + finding.do


def test_a_damaged_snapshot_on_a_host_is_reported_by_one_check_only() -> None:
    damaged = change_answer(
        snapshot_integrity.CHECKSUMS_SCRIPT,
        lambda _n, result: Result(0, result.out.replace("trailer bb", "trailer bc")),
    )
    reported_findings = findings(
        damaged, plan=THERE, fetching=Fetching(fails=Flawed("/opt/etcd.db", Flaw("trailer", "its checksum is wrong")))
    )
    assert of(reported_findings, "SnapshotWhole", "SnapshotContent", "Encryption") == [("SnapshotWhole", "m2", BLOCKS)]


@pytest.mark.parametrize(
    ("silent", "changes", "absent"),
    [(("m2",), (), ()), ((), (), ("m2",)), ((), (with_lock('{"run": "other-20260401t000000z-ffff"}'),), ())],
    ids=["silent", "left out", "held"],
)
def test_from_a_host_that_is_not_asked_nothing_is_fetched(
    silent: tuple[str, ...], changes: tuple[Change, ...], absent: tuple[str, ...]
) -> None:
    """It would only cost its time once more; and where another run holds a host, nothing else is done there."""
    fetching = Fetching()
    reported_findings = findings(
        *changes, plan=THERE, inputs=replace(RUN_INPUTS, absent=absent), silent=silent, fetching=fetching
    )
    assert not fetching.asked
    told = [(finding.host, finding.severity) for finding in reported_findings if finding.check == "SnapshotContent"]
    assert told == [("", WARNS) for _ in absent]


@pytest.mark.slow
def test_the_snapshot_is_fetched_with_the_ssh_user_port_and_key_of_its_node(tmp_path: Path) -> None:
    ssh = replace(NODES[1].ssh, user="ops", port=2222, jump="bastion", identity_file=tmp_path / "key")
    plan: Plan = replace(THERE, nodes=(NODES[0], replace(NODES[1], ssh=ssh), NODES[2]))
    fetching = Fetching()
    findings(plan=plan, fetching=fetching)
    address = fetching.asked[0].address
    assert all(word in address for word in ('"ops"', "2222", '"bastion"', str(tmp_path / "key")))


@pytest.mark.slow
def test_the_checksum_of_the_snapshot_is_reported_unless_the_host_and_the_copy_disagree() -> None:
    """The preview's head says it."""
    assert snapshot_sha256_from(findings(plan=THERE)) == "a" * 64
    assert snapshot_sha256_from(findings(plan=THERE, fetching=Fetching(fails=OSError("no room")))) == "a" * 64
    assert snapshot_sha256_from(findings(plan=THERE, fetching=Fetching(sha256="c" * 64))) == ""
