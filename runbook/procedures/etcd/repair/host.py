"""Commands and probes for the services, manifests and data of a host under repair."""

from __future__ import annotations

from dataclasses import replace

from runbook.cluster import repair_files
from runbook.cluster.commands import COMPONENTS, in_run, look, script
from runbook.cluster.tools import with_crictl
from runbook.model.step import Command, Probe, Target
from runbook.procedures.etcd import scripts as restore_scripts
from runbook.procedures.etcd.repair import scripts
from runbook.supervisors.static_pods import pods, repair_scripts
from runbook.supervisors.static_pods import scripts as pod_scripts

CLIENTS = COMPONENTS[1:]
"""The API server, and the controllers that use it."""


def _places(n: Target) -> tuple[str, str]:
    return n.node.paths.manifests, in_run(n, "manifests")


def runtime(n: Target) -> Command:
    """Start the container runtime if it is stopped."""
    return with_crictl(n, script(repair_scripts.RUNTIME, timeout=n.plan.timeouts.command))


def stop(n: Target, *names: str) -> list[Command]:
    """Save the manifests as they are now, so that a correction during a halt is kept, and stop their pods."""
    words = (*_places(n), repair_files.moved_manifest(n.plan, n.name), *(f"{name}.yaml" for name in names))
    return [runtime(n), script(repair_scripts.KEEP, *words, timeout=n.plan.timeouts.command), pods.stop(n, *names)]


def edit(n: Target, members: str = "") -> Command:
    """Remove force-new-cluster from the stopped etcd's settings, and make it join these members, if any."""
    words = (_places(n)[1], repair_files.config_file(n.plan, n.name), members)
    return script(repair_scripts.EDIT, *words, timeout=n.plan.timeouts.command)


def mended(n: Target, members: str = "") -> Probe:
    """etcd.yaml is in place, and etcd will not force a new cluster. Without data, it joins these members, if any."""
    words = (f"{n.node.paths.manifests}/etcd.yaml", repair_files.config_file(n.plan, n.name), repair_files.wal(n.node))
    says = "etcd.yaml is in place, without force-new-cluster"
    return look(says, repair_scripts.MENDED, *words, members, timeout=n.plan.timeouts.command)


def put_back(n: Target, *names: str) -> list[Command]:
    """Undo :func:`stop`. force-new-cluster never comes back: at etcd's start, it would drop all other members."""
    words = (pod_scripts.START, *_places(n), n.bound.run, *names)
    return [
        *([edit(n)] if "etcd" in names else []),
        script(repair_scripts.PUT_BACK, *words, timeout=n.plan.timeouts.command),
    ]


def are_back(n: Target, *names: str) -> Probe:
    """The manifests that this run has parked are in place again."""
    says = "the parked manifests are back"
    return look(says, repair_scripts.ARE_BACK, *_places(n), *names, timeout=n.plan.timeouts.command)


def retire(n: Target) -> Command:
    """Leave the parked manifests where a later repair finds them."""
    return script(repair_scripts.RETIRE, *_places(n), timeout=n.plan.timeouts.command)


def forget_retired(n: Target) -> Command:
    """Remove what :func:`retire` has left."""
    files = (f"{n.node.paths.manifests}/.{name}.yaml.removed" for name in COMPONENTS)
    return script(restore_scripts.REMOVE, *files, timeout=n.plan.timeouts.command)


def kubelet_renewed(n: Target) -> str:
    """Return the file that exists while the kubelet has not read its new certificate."""
    return in_run(n, "kubelet-renewed")


def kubelet_started(n: Target) -> str:
    """Return the file that exists if this run has found the kubelet stopped."""
    return in_run(n, "kubelet-started")


def services(n: Target, *names: str) -> Command:
    """Start the kubelet, or restart it if one of these components does not run."""
    words = (kubelet_renewed(n), kubelet_started(n), *names)
    return with_crictl(n, script(repair_scripts.SERVICES, *words, timeout=n.plan.timeouts.command))


def stop_kubelet(n: Target) -> Command:
    """Stop the kubelet if :func:`services` has found it stopped."""
    return script(repair_scripts.STOP_KUBELET, kubelet_started(n), timeout=n.plan.timeouts.command)


def with_data(n: Target, command: Command, *, otherwise: str = "fail") -> Command:
    """Return the command so that it runs only if the member has a write-ahead log."""
    guard = ("sh", "-c", scripts.WITH_DATA, "runbook", repair_files.wal(n.node), otherwise)
    return replace(command, argv=(*guard, *command.argv))


def without_data(n: Target, command: Command) -> Command:
    """Return the command so that it runs only if the member has no write-ahead log."""
    return replace(command, argv=("sh", "-c", scripts.WITHOUT_DATA, "runbook", repair_files.wal(n.node), *command.argv))


def aside(n: Target, at: int) -> str:
    """Return the hidden directory for the data that this repair sets aside. `finish` removes it."""
    return f"{n.node.paths.data_dir}/.{n.bound.run}.{at + 1}.old"


def move_data(n: Target, text: str, at: int, marker: str) -> Command:
    """Return one of the two scripts that move the member's data."""
    paths = n.node.paths
    return script(text, paths.data_dir, paths.wal_dir, aside(n, at), marker, timeout=n.plan.timeouts.restore)
