"""Replacing a member of the real cluster, against `kubeadm reset` and `join`: `python -m benchmarks.realrepair`.

The cluster has to be up (`make real-up`), and this machine idle. Each time is from the first command until that has
returned, and the host's API server is ready. Who goes first alternates. Exits with 1 if runbook takes longer.
"""

import argparse
import contextlib
import io
import secrets
import sys
import tempfile
import time
from pathlib import Path
from statistics import median

from runbook.lab import Lab
from tests.cluster.real import members
from tests.cluster.real.api import Api
from tests.cluster.real.cluster import is_serving, join_config, kubeadm, not_ready
from tests.cluster.real.judge import eventually
from tests.cluster.real.lab import NAME
from tests.lab.repair_runs import plan
from tests.support.driver.real import RealDriver


def with_runbook(responder: RealDriver) -> float:
    file, begun = plan(responder, {"replace": responder.lab.nodes[2].name}), time.monotonic()
    responder.runbook("run", file, "--yes")
    took = until_serving(responder.lab, begun)
    responder.runbook("finish", "--yes")
    return took


def with_kubeadm(responder: RealDriver) -> float:
    lab, first, host = responder.lab, responder.lab.nodes[0], responder.lab.nodes[2]
    key, token, begun = secrets.token_hex(32), f"{secrets.token_hex(3)}.{secrets.token_hex(8)}", time.monotonic()
    members.reset(lab, host)
    Api(lab, first).delete("node", host.name)  # kubeadm refuses the name of a Node that is still Ready
    version = f"kind: ClusterConfiguration\nkubernetesVersion: {lab.spec['kubernetes']}\n"
    api = "apiVersion: kubeadm.k8s.io/v1beta4\n"
    config = f"{api}kind: InitConfiguration\ncertificateKey: '{key}'\n---\n{api}{version}"
    upload = "cat > /root/upload.yaml; kubeadm init phase upload-certs --upload-certs --config /root/upload.yaml"
    lab.exec(first.name, ["sh", "-ec", f"umask 077; {upload}; kubeadm token create {token}"], config, check=True)
    kubeadm(lab, host, "join", join_config(host, token, key))
    return until_serving(lab, begun)


def until_serving(lab: Lab, begun: float) -> float:
    eventually("the API server is ready", lambda: "" if is_serving(lab, lab.nodes[2]) else "not yet")
    return time.monotonic() - begun


def main(argv: list[str]) -> int:
    """Measure; print each figure, then the ratio."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.realrepair", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="default: %(default)s")
    rounds, lab = parser.parse_args(argv).rounds, Lab(NAME)
    if not lab.is_up:
        raise SystemExit("the real cluster is not up: `make real-up` boots it")
    seen: dict[object, list[float]] = {with_runbook: [], with_kubeadm: []}
    with tempfile.TemporaryDirectory(dir="/var/tmp") as home:
        for number in range(rounds):
            for way in (with_runbook, with_kubeadm)[:: -1 if number % 2 else 1]:
                eventually("all nodes are Ready", lambda: not_ready(lab))
                with contextlib.redirect_stdout(io.StringIO()):
                    seen[way].append(way(RealDriver(lab, Path(home))))
                print(f"{way.__name__}: {seen[way][-1]:.1f} s", flush=True)
    ratio = median(seen[with_runbook]) / median(seen[with_kubeadm])
    print(f"runbook takes {ratio:.2f} of kubeadm's time")
    return int(ratio > 1)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
