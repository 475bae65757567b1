"""An outage as data, and how it is caused and ended on the real cluster."""

import contextlib
import re
import subprocess
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import yaml

from runbook.lab import Lab
from tests.cluster.real.judge import eventually, servers_not_ready
from tests.cluster.real.lab import start_beside

HERE = Path(__file__).parent
WORDS = (HERE / "words.sh").read_text()
PODS_RUN = """
for port in 10257 10259; do curl -fsk -m 5 https://127.0.0.1:$port/healthz; done
curl -fs -m 5 http://127.0.0.1:10248/healthz
"""


@dataclass(frozen=True, kw_only=True)
class Outage:
    """The scripts are written in the words of words.sh. The hosts' settings are put back without an ``undo``."""

    name: str
    nodes: int = 1
    """With three control planes, there is also the worker w1."""
    hosts: Sequence[str] = ("m1",)
    do: str = ""
    balancer: bool = True
    until: str
    """Succeeds on ``seen_on``, or else on the first of the hosts, once the fault has taken effect."""
    seen_on: str = ""
    undo: str = ""
    names: Sequence[str]
    """Regular expressions. A screen names the cause if it matches them all."""
    data_is_sound: bool = True
    kubectl_works: bool = False
    """Whether the tested versions get by, so that the cause is only a risk. The scenario proves that with a write."""
    source: str = ""

    def missed_in(self, screen: str) -> list[str]:
        """Return what the last 24 lines do not say."""
        rows = [line[at : at + 80] for line in screen.splitlines() for at in range(0, len(line) or 1, 80)]
        text = " ".join(" ".join(rows[-24:]).split())
        return [pattern for pattern in self.names if not re.search(pattern, text, re.IGNORECASE)]


def outages() -> list[Outage]:
    """Return all of them, by the size of their cluster."""
    rows = (row for file in sorted(HERE.glob("*.yaml")) for row in yaml.safe_load(file.read_text()).items())
    return sorted((Outage(name=name, **keys) for name, keys in rows), key=lambda outage: outage.nodes)


@contextlib.contextmanager
def caused(lab: Lab, outage: Outage) -> Iterator[None]:
    """The fault is in effect while the block runs. Afterwards, the control plane works again."""
    begun = int(time.time())

    def on(host: str, script: str) -> subprocess.CompletedProcess[str]:
        variables = (f"IP={lab.host(host).ip}", f"BEGUN={begun}")
        return lab.exec(host, ["env", *variables, "sh", "-ec", f"{WORDS}\n{script}"], timeout=240)

    def failures(hosts: Sequence[str], script: str) -> str:
        with ThreadPoolExecutor(len(hosts)) as pool:
            ended = dict(zip(hosts, pool.map(lambda host: on(host, script), hosts), strict=True))
        return "; ".join(f"{host}: {done.stderr[-600:]}" for host, done in ended.items() if done.returncode)

    assert not (said := failures([host.name for host in lab.hosts], "keep")), said
    try:
        if not outage.balancer:
            lab.exec("operator", ["sh", "-c", r"kill $(ss -Hltnp 'sport = 6443' | grep -Po 'pid=\K\d+')"], check=True)
        assert not (said := failures(outage.hosts, outage.do)), said
        eventually("the fault shows", lambda: failures([outage.seen_on or outage.hosts[0]], outage.until), 120, 2)
        yield
    finally:
        if not outage.balancer:
            start_beside(lab, "tests.cluster.real.balancer", "6443", *(host.ip for host in lab.api_hosts))
        assert not (said := failures(outage.hosts, outage.undo) + failures(outage.hosts, "put_back")), said
        eventually("the API servers are ready", lambda: servers_not_ready(lab), 180, 2)
        planes = [host.name for host in lab.nodes]
        if failures(planes, PODS_RUN):
            failures(planes, "crictl ps -a -q --state exited | xargs -r crictl rm")
        eventually("the controllers run", lambda: failures(planes, PODS_RUN), 120, 2)
        eventually("the Nodes are Ready", lambda: failures(planes[:1], "! k get nodes | grep NotReady"), 120, 2)
