"""The commands that people copy and run: complete, and the same from every directory."""

from __future__ import annotations

import shlex
from dataclasses import replace
from pathlib import Path

from runbook.model.command_lines import keys_to_copy, on_survivors
from runbook.model.plan import Cluster, Plan, Snapshot, StoreLocation, Timeouts, Tools, Verify, Worker
from tests.fake.sessions import plan


def init_of(whole: Plan) -> dict[str, str]:
    words = shlex.split(on_survivors(whole, whole.nodes[:1])[0].command)
    return dict(zip(words[2::2], words[3::2], strict=True))


def test_a_snapshot_next_to_the_plan_is_found_from_any_directory() -> None:
    whole = replace(plan(), snapshot=Snapshot("backups/s.db", Path("/srv/plans/backups/s.db")))
    assert init_of(whole)["--snapshot"] == "/srv/plans/backups/s.db"


def test_the_survivors_get_the_same_tools() -> None:
    whole = replace(plan(), tools=Tools(upload=Path("/srv/etcd tools")))
    assert init_of(whole)["--tools"] == "/srv/etcd tools"
    assert "--tools" not in init_of(plan())


def test_settings_without_an_option_are_copied_by_hand() -> None:
    store = StoreLocation("s3://backups/etcd", endpoint="https://minio.example")
    whole = replace(plan(), snapshot=Snapshot("s3://backups/etcd/latest", Path("/"), store=store))
    assert [step.command.split()[0] for step in on_survivors(whole, whole.nodes[:1])] == [
        "runbook",
        "$EDITOR",
        "runbook",
        "kubeadm",
    ]
    assert len(on_survivors(plan(), plan().nodes[:1])) == 3


def test_the_keys_to_copy_are_named() -> None:
    whole = replace(
        plan(),
        snapshot=replace(plan().snapshot, sha256="ab" * 32),
        cluster=Cluster(bump_revision=5),
        workers=(Worker("w1"),),
        timeouts=Timeouts(stop=1),
        verify=Verify(pods=False),
    )
    keys = ["spec.snapshot.sha256", "spec.cluster.bumpRevision", "spec.workers", "spec.timeouts", "spec.verify"]
    assert keys_to_copy(whole) == keys
    assert all(key in on_survivors(whole, whole.nodes[:1])[1].note for key in keys)
