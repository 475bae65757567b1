"""Over real SSH, no kind of request is carried out on a host that the run has locked as another node."""

import hashlib
from dataclasses import replace

import pytest

from runbook.plan.step import RunInputs, Upload
from runbook.plan.transport import FileChunk
from runbook.plan.trouble import HostFailureCause
from runbook.restore.actions import host
from tests.lab.hosts import ssh_bench
from tests.lab.hosts.ssh_bench import RUN, RUN_DIR, ListRecorder, ask, do

pytestmark = pytest.mark.lab
bench = ssh_bench.bench
quiet_lab = ssh_bench.quiet_lab


def test_nothing_runs_on_an_address_that_leads_to_another_node(bench, tmp_path):
    run = RunInputs(run=RUN, user_at_machine="ops@desk")
    m1 = replace(bench.target("m1"), inputs=run)
    moved = replace(bench.target("m9", host=m1.node.host), inputs=run)
    hosts = bench.fleet(m1, moved)
    assert hosts.act({"m1": [host.lock(m1), host.unlock(m1)]}, bench.key(), ListRecorder())["m1"].ok
    trace = f"{RUN_DIR}/trace"
    content = bytes(5_000_000)
    (tmp_path / "file").write_bytes(content)
    upload = Upload(trace, hashlib.sha256(content).hexdigest(), str(tmp_path / "file"))

    results = [
        hosts.ask({"m9": [ask(f"touch {trace}")]})["m9"][0],
        hosts.write_copies({"m9": [FileChunk("trace", 0, b"x" * 300_000)]})["m9"],
        hosts.wait_idle_and_claim(["m9"], 1)["m9"],
    ]
    for action in (do(f"touch {trace}"), do(f"touch {trace}", skips_wrapper=True), upload):
        results.append(hosts.act({"m9": [action]}, bench.key(), ListRecorder())["m9"])

    assert "trace" not in bench.sh(f"ls {RUN_DIR}")
    assert [(result.code, result.trouble.cause) for result in results] == [(None, HostFailureCause.OTHER_NODE)] * 6
    assert hosts.act({"m1": [upload]}, bench.key(), ListRecorder())["m1"].ok
