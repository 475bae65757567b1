"""Commands and probes for the static pods: their manifests, containers, sandboxes and ports."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import replace

from runbook.base import untrusted
from runbook.base.text import printable
from runbook.base.untrusted import whole
from runbook.base.waits import WAITS
from runbook.cluster import clients
from runbook.cluster.commands import STATIC_PODS, in_run, look, script, silent
from runbook.cluster.tools import with_crictl
from runbook.model.step import Command, Probe, Result, Target, probe
from runbook.supervisors.static_pods import container_logs, crictl, scripts

KUBE_SYSTEM = "kube-system"
PORTS = {"kube-controller-manager": 10257, "kube-scheduler": 10259}
"""Ports of the components without data: once the port is closed, a short grace period loses nothing."""
BOOT = 90
"""Seconds after a boot in which a kubelet without an API server may still start its static pods."""
LISTENING = 10.0
"""Seconds for crictl to report on a container that has ended."""
BOOTED = 110.0
"""Seconds after a boot by which a host's static pods have started. A kubelet that finds no API server when it starts
runs no pods for about 78 s ("Skipping pod synchronization")."""
LATE_START = "without an API server, the kubelet starts static pods only after about 80 s"
CUT = "----\n"
"""The separator between two answers of one script."""
METRICS_PORT = 2381
"""The metrics port of kubeadm's etcd. It is opened last, so once it is open, the member serves its peers."""


def client_port(n: Target) -> int:
    """The port on which this host's member listens for clients."""
    return clients.client_port(n.node)


def peer_port(n: Target) -> int:
    """The port on which this host's member listens for peers."""
    return clients.peer_port(n.node)


def etcd_ports(n: Target) -> tuple[int, int]:
    """Both ports."""
    return client_port(n), peer_port(n)


def _manifests(n: Target) -> tuple[str, str]:
    """The kubelet's manifest directory, and the directory of this run's copies."""
    return n.node.paths.manifests, in_run(n, "manifests")


def save(n: Target) -> Command:
    """Save durable copies of the manifests in the run's directory."""
    return script(scripts.SAVE, *_manifests(n), *STATIC_PODS, timeout=n.plan.timeouts.command)


def unsave(n: Target) -> Command:
    """Remove the copies of all manifests that are in place."""
    return script(scripts.UNSAVE, *_manifests(n), *STATIC_PODS, timeout=n.plan.timeouts.command)


def stop(n: Target, *names: str) -> Command:
    """Compare manifests with their copies, remove them from the kubelet's directory, and wait until the pods are gone.

    If the kubelet does not stop the pods, the container runtime does. For etcd, the pod is then watched until the
    kubelet has reread its manifests: data never moves while etcd may start again.
    """
    limit = max(n.plan.timeouts.stop, WAITS.kubelet_relist + 8)
    relist = WAITS.kubelet_relist if "etcd" in names else 0
    api = n.node.api_server
    ports = {**PORTS, "kube-apiserver": api.socket if api.bind_address else api.secure_port}
    words = [f"{name}/{ports[name]}" if name in ports else name for name in names]
    asked = (*_manifests(n), str(int(limit)), str(relist), *words)
    stopped = "etcd" if "etcd" in names else "the pods"  # the others are only kept from restarting
    waits = f"{stopped} to stop (can take 30 s; do not restart the kubelet)"
    return with_crictl(n, replace(script(scripts.STOP, *asked, timeout=limit + BOOT + 60 * len(names)), waits=waits))


def start(n: Target, *names: str, unless: str = "") -> Command:
    """Put manifests back, each atomically; ``unless``: a manifest that must not be in place yet."""
    return script(scripts.START, *_manifests(n), n.bound.run, unless, *names, timeout=n.plan.timeouts.command)


def in_place(n: Target, *names: str) -> Probe:
    """The manifests are in the kubelet's directory, and identical to the saved copies."""
    files = [f"{name}.yaml" for name in names]
    says = f"{', '.join(files)} in the kubelet's directory, unchanged"
    return look(says, scripts.IN_PLACE, *_manifests(n), *files, timeout=n.plan.timeouts.command)


def unchanged(n: Target) -> Probe:
    """No manifest in place differs from its saved copy; missing ones are ignored."""
    says, wait = "the manifests are unchanged since they were saved", n.plan.timeouts.command
    return look(says, scripts.UNCHANGED, *_manifests(n), *STATIC_PODS, timeout=wait, judge=silent)


def both(n: Target) -> Command:
    """Print each manifest, in place and as saved."""
    return script(scripts.BOTH, *_manifests(n), *STATIC_PODS, timeout=n.plan.timeouts.command, changes=False)


def accept(n: Target, name: str, sha256: str) -> Command:
    """Save the manifest in place, which must have this SHA-256. The former copy is kept next to it."""
    return script(scripts.ACCEPT, *_manifests(n), sha256, name, timeout=n.plan.timeouts.command)


def there(n: Target) -> Probe:
    """All manifests are in the kubelet's directory, and none differs from a copy that this run still has."""
    says, wait = "all manifests are in the kubelet's directory", n.plan.timeouts.command
    return look(says, scripts.THERE, *_manifests(n), *STATIC_PODS, timeout=wait)


def stopped(n: Target, *names: str) -> Probe:
    """The manifests are parked, no container runs, and the kubelet does not want the pods any more."""

    def judge(result: Result) -> str:
        if result.code == 1:
            return silent(result)
        if not result.ok:
            return f"crictl failed: {result.tail()}"
        listed, _, boxes = result.out.partition(CUT)
        try:
            return _left(n, names, crictl.containers(listed), crictl.sandboxes(boxes))
        except untrusted.ParseError as error:
            return str(error)

    says = f"{', '.join(names)} stopped: manifest removed, no container, no pod"
    ask = script(scripts.STOPPED, *_manifests(n), *names, timeout=n.plan.timeouts.command)
    return probe(says, with_crictl(n, ask), judge)


def _left(
    n: Target, names: Sequence[str], containers: Sequence[crictl.Container], sandboxes: Sequence[crictl.Sandbox]
) -> str:
    """Describe the containers and pods of these components that are left on the host; "" if there are none."""
    found = []
    for name in names:
        alive = [c.id[:13] for c in containers if c.running and (c.name, c.namespace) == (name, KUBE_SYSTEM)]
        if alive:
            found.append(f"{name} still runs: {', '.join(alive)}")
        # Match by label or by kubeadm's pod name: the manifest may lack the label, or the node may have another name.
        ready = [s for s in sandboxes if s.ready and s.namespace == KUBE_SYSTEM]
        pods = [s for s in ready if s.component == name or s.pod == f"{name}-{n.node.name}"]
        if pods and not alive:
            shown = ", ".join(f"{s.pod} ({s.id[:13]})" for s in pods)
            found.append(f"the kubelet still keeps the pod of {name} ready: {shown}")
    return "; ".join(found)


def runs(n: Target, *names: str) -> Probe:
    """A container of each component runs. After a boot, this waits until the kubelet starts static pods."""

    def judge(result: Result) -> str:
        if not result.ok:
            return f"crictl failed: {result.tail()}"
        try:
            seen = [c for c in crictl.containers(result.out.partition(CUT)[0]) if c.namespace == KUBE_SYSTEM]
        except untrusted.ParseError as error:
            return str(error)
        missing = [name for name in names if name not in {c.name for c in seen if c.running}]
        if not missing:
            return ""
        said = f"{', '.join(missing)} {'is' if len(missing) == 1 else 'are'} not running"
        if _booting(result):
            return f"{said} yet: the host has just booted, and {LATE_START}"
        never = [name for name in missing if name not in {c.name for c in seen}]
        why = (
            f", and the kubelet has created no container for {', '.join(never)}: see the kubelet's log" if never else ""
        )
        return f"{said}{why}"

    says = f"{', '.join(names)} run{'s' if len(names) == 1 else ''}"
    ask = script(scripts.RUNNING, timeout=n.plan.timeouts.command)
    return probe(says, with_crictl(n, ask), judge, more=_booting)


def _booting(result: Result) -> float:
    """Seconds until static pods must have started on a host that has just booted; 0 on others."""
    up = whole(result.out.rpartition(CUT)[2].strip())
    return 0.0 if up is None else max(0.0, BOOTED - up)


def last_words(n: Target, name: str) -> Probe:
    """Report how the component's newest exited container ended, with the end of its log; nothing if none exited.

    Containers that exited before this run stopped the component are gone (``scripts.STOP``), and so are their logs. The
    saved end of such logs is reported if it shows the cause. If crictl fails, this reports nothing: another probe asks
    whether the component runs, and reports the failure.
    """
    ask = script(
        scripts.LAST_WORDS, name, in_run(n, "logs"), timeout=min(LISTENING, n.plan.timeouts.command), changes=False
    )
    return probe(f"the end of {name}'s log", with_crictl(n, ask), lambda result: container_logs.of(name, result.out))


def api_closed(n: Target) -> Probe:
    """Nothing listens where the API server does. A load balancer may have the same port on another address."""
    return closed(n, n.node.api_server.secure_port, at=n.node.api_server.collides)


def api_listens(n: Target) -> Probe:
    """Something listens where the API server does."""
    return listens(n, n.node.api_server.secure_port, at=n.node.api_server.collides)


def closed(n: Target, *ports: int, at: Callable[[str], bool] = bool) -> Probe:
    """Nothing listens on these ports of the host. ``at`` selects the addresses that count."""

    def judge(result: Result) -> str:
        held = _listening(result, at)
        if held is None:
            return f"ss failed: {result.tail()}"
        mine = [port for port in ports if port in held]
        who = ", ".join(dict.fromkeys(name for port in mine for name in held[port]))
        return f"something still listens on port {', '.join(map(str, mine))}{f': {who}' if who else ''}" if mine else ""

    says = f"port{'s' if len(ports) > 1 else ''} {', '.join(map(str, ports))} closed"
    return probe(says, Command(("ss", "-Hltnp"), n.plan.timeouts.command), judge)


def listens(n: Target, port: int, at: Callable[[str], bool] = bool) -> Probe:
    """Something listens on the port. This is quick, while a question to the server itself may take long to fail."""

    def judge(result: Result) -> str:
        held = _listening(result, at)
        if held is None:
            return f"ss failed: {result.tail()}"
        return "" if port in held else f"nothing listens on port {port}"

    return probe(f"port {port} open", Command(("ss", "-Hltn"), n.plan.timeouts.command), judge)


_PROCESS = re.compile(r'\("([^"]*)",pid=(\d+),')


def _listening(result: Result, at: Callable[[str], bool]) -> dict[int, list[str]] | None:
    """Return the ports in the output of ``ss -Hltn``, with the processes that ``-p`` adds; None if it failed."""
    if not result.ok:
        return None
    found: dict[int, list[str]] = {}
    for line in result.out.splitlines():
        words = line.split()
        port = whole(words[3].rsplit(":", 1)[-1], 5) if len(words) > 3 else None
        if port is not None and at(words[3].rpartition(":")[0]):
            found.setdefault(port, []).extend(
                f"{printable(name)} (process {pid})" for name, pid in _PROCESS.findall(line)
            )
    return found
