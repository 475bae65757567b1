"""Restores with much data and many workers: what travels, and that the run ends well."""

import json
import os
import zlib
from pathlib import Path

import pytest

from runbook.hosts.programs import node_listing
from runbook.plan.file import load
from runbook.plan.step import RunInputs, Target
from tests.support import production_data, slow_line
from tests.support.driver.lab import LabDriver
from tests.support.ssh_bytes import SshBytes

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(1800)]
MB = int(os.environ.get("RUNBOOK_LINE_MB", "200"))


def test_a_hosts_snapshot_travels_once_although_500_workers_are_gone(fresh_lab, tmp_path: Path) -> None:
    responder = LabDriver(lab := fresh_lab(nodes=3), tmp_path)
    production_data.fill(lab, MB)
    responder.etcdctl("m2", "snapshot", "save", "/root/etcd.db")
    floor = 3 * len(zlib.compress(Path(f"/proc/{lab.host_pid('m2')}/root/root/etcd.db").read_bytes(), 1))
    responder.etcdctl("m1", "put", "/registry/widgets/default/late", "lost")
    no_route = [{"host": f"10.0.{100 + number // 250}.{1 + number % 250}"} for number in range(500)]
    plan = responder.write_plan(snapshot={"from": "host://m2/root/etcd.db"}, workers=no_route, verify={})
    with SshBytes(lab) as moved:
        responder.runbook("preview", "--check", plan)
        said = responder.runbook("run", plan, "--yes")
    print(said.stdout, f"{moved.total} bytes; the floor is {floor}")
    assert not responder.get("m3", "/registry/widgets/default/late")
    (loss,) = (line for line in responder.lines() if line["event"] == "loss")
    assert (loss["created"], loss["why"]) == (1, "")
    lost = [line.split()[-1] for line in Path(loss["list"]).read_text().splitlines()]
    assert [name for name in lost if not name.startswith(("pods/kube-system/", "nodes/"))] == ["widgets/default/late"]
    assert floor / 2 < moved.total < 3e6 + 1.2 * floor
    assert len(json.dumps(responder.lines())) < 500_000

    loaded = load.read(plan.read_bytes(), plan)[0]
    leases = lab.exec(
        "m1",
        node_listing.all_heartbeats_question(Target(loaded, RunInputs(), loaded.nodes[0])).unmasked_argv(),
        check=True,
    )
    assert sorted(node_listing.parse_heartbeats(leases.stdout)) == ["m1", "m2", "m3"]
    first = node_listing.nodes_question(Target(loaded, RunInputs(), loaded.nodes[0]), 30)
    whole, short = (lab.exec("m1", one.unmasked_argv(), check=True).stdout for one in (first, first.sequel.command))
    assert node_listing.parse_nodes(short) == node_listing.parse_nodes(whole)

    with SshBytes(lab) as moved:
        responder.runbook("rollback", "--discard-writes")
    print(f"the rollback: {moved.total} bytes")
    assert moved.total < 6e6 + 1.5 * floor, "two databases come, and two snapshots go"
    assert responder.get("m3", "/registry/widgets/default/late") == "lost"
    responder.runbook("finish", "--yes")
    assert not (tmp_path / "state/copies").exists()


def test_a_backup_over_a_slow_line_is_compressed(fresh_lab, tmp_path: Path) -> None:
    responder = LabDriver(lab := fresh_lab(nodes=1), tmp_path)
    responder.store.mkdir()
    size, plan = production_data.fill(lab, 20), responder.write_backup()
    with slow_line.slow_line(lab):
        before = slow_line.bytes_moved(lab)
        responder.runbook("snapshot", "save", plan)
        assert slow_line.bytes_moved(lab) - before < 4e6 + size / 2
