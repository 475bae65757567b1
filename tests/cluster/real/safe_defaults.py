"""The team's plan is run with `--yes`, and without triage. Its guards alone must prevent each loss."""

import json
from pathlib import Path
from typing import Any

import pytest

from runbook.snapshots.etcd_files import usage
from tests.cluster.real import members
from tests.cluster.real.recoveries import assert_nothing_lost
from tests.cluster.real.team import write_team_plan
from tests.cluster.real.writer import Writer
from tests.support import cluster_data
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real
FURNISHED = ("secrets/default/known", "configmaps/default/era", "deployments/default/kept")


def test_safe_defaults(responder: RealDriver) -> None:
    """Another cluster's snapshot is refused, a newer disk is kept, and the revision rises after a total loss."""
    responder.store.mkdir(mode=0o700)
    responder.write_backup(tools={"upload": str(responder.tools())})
    responder.saved()
    write_team_plan(responder)
    assert_installation_is_not_use(responder)
    assert_another_cluster_is_refused(responder)
    assert_newer_disk_is_kept(responder)
    assert_revision_rises_after_a_total_loss(responder)


def assert_installation_is_not_use(responder: RealDriver) -> None:
    """All that was created before the first object of a scenario is from kubeadm, Kubernetes or the pod network."""
    created = members.created(responder.lab)
    first_use = min(created[f"/registry/{name}"] for name in FURNISHED)
    installed = [key.encode() for key, revision in created.items() if revision < first_use]
    assert b"/registry/configmaps/default/kube-root-ca.crt" in installed
    assert usage.find_objects_of_users(installed) == []


def assert_another_cluster_is_refused(responder: RealDriver) -> None:
    foreign = responder.home / "staging.db"
    foreign.touch(mode=0o600)
    foreign.write_bytes(cluster_data.snapshot_of(cluster_data.real_cluster_keys()))
    run_until_refused(responder, "--snapshot", foreign)
    responder.blocker("ClusterInUse", "is in use")
    assert responder.api.get("/api/v1/namespaces/default/secrets/known")


def assert_newer_disk_is_kept(responder: RealDriver) -> None:
    *others, survivor = responder.lab.nodes
    with Writer(responder.lab, survivor) as writer:
        writer.wait_for(10)
    responder.seen = responder.revision_shown()
    for host in others:
        members.kill(responder.lab, host, members.RUIN_DATABASE)
    from_disk, *_ = run_until_refused(responder)["next"]
    with responder.outage("the disk"):
        responder.paste(f"{from_disk} --yes")
    assert_nothing_lost(writer)
    responder.judge("the disk")
    responder.runbook("finish", "--yes")


def assert_revision_rises_after_a_total_loss(responder: RealDriver) -> None:
    """The backup is from before the last restore, and no journal shows that restore's bump."""
    responder.forget_runs()
    responder.seen = responder.revision_shown()
    responder.destroy()
    with responder.outage("the backup"):
        responder.runbook("run", responder.plan, "--yes")
    assert responder.revision_shown() > responder.seen
    responder.judge("the backup")
    responder.runbook("finish", "--yes")


def run_until_refused(responder: RealDriver, *options: str | Path) -> dict[str, Any]:
    """Return the result of a run that a check refuses."""
    refusal = responder.runbook("run", responder.plan, "--yes", "--output=json", *options, code=3)
    result: dict[str, Any] = json.loads(refusal.stdout.splitlines()[-1])
    return result
