"""New machines from a bucket, against `kubeadm init` and two joins: `python -m benchmarks.realfresh`.

It boots the real cluster, which gives kubeadm's time, and takes it away afterwards. This machine has to be idle. The
control planes are turned off, and three others are built. Exits with 1 if that takes more than twice kubeadm's time.
"""

import contextlib
import io
import os
import sys
import tempfile
import time
from dataclasses import replace
from pathlib import Path

from runbook.lab import Lab
from tests.cluster.real.cluster import TOOK, not_ready, up
from tests.cluster.real.fresh_hosts import write_plan
from tests.cluster.real.judge import eventually
from tests.cluster.real.lab import Part, down
from tests.cluster.real.schedules import LabS3
from tests.support.driver.real import RealDriver

GOAL = 2.0


def rebuilt(responder: RealDriver, s3: LabS3) -> float:
    """Return the seconds from `init --fresh-hosts` until the run has ended, and all nodes are Ready."""
    whole = Lab(responder.lab.name)
    os.environ.update(s3.variables, AWS_ENDPOINT_URL=s3.endpoint, RUNBOOK_AGE_IDENTITY=str(responder.identity))
    responder.furnish()
    responder.write_backup(store=s3.store("etcd"), bundle=True)
    responder.save()
    for host in responder.lab.nodes:
        whole.crash(host.name)
    new, begun = replace(responder, lab=Part(whole, whole.nodes[3:])), time.monotonic()
    write_plan(new, f"{s3.store('etcd')['url']}?latest")
    new.runbook("run", new.plan, "--yes")
    eventually("all nodes are Ready", lambda: not_ready(new.lab))
    took = time.monotonic() - begun
    assert new.era() == "kept"
    return took


def main() -> int:
    """Measure; print both times, and their ratio."""
    lab = up(spares=3)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as home, contextlib.ExitStack() as held:
        held.callback(down)
        s3 = LabS3(Path(home))
        lab.in_operator(s3.start)
        held.callback(s3.kill)
        lab.in_operator(s3.make_bucket)
        with contextlib.redirect_stdout(io.StringIO()):
            ours = rebuilt(RealDriver(lab, Path(home)), s3)
        theirs = float((lab.dir / TOOK).read_text())
        print(f"runbook takes {ours:.1f} s: {ours / theirs:.2f} of kubeadm's {theirs:.1f} s (goal {GOAL})", flush=True)
    return int(ours > GOAL * theirs)


if __name__ == "__main__":
    sys.exit(main())
