"""Find the data directories that a former manifest of etcd names, if the cluster may have fallen back from one.

`kubeadm upgrade` writes etcd's manifest anew. If somebody had moved the data by editing only that manifest, etcd then
serves whatever was left in the usual directory, and looks healthy.
"""

import contextlib
import posixpath
from collections.abc import Iterator, Mapping, Sequence

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm.reverting.change import Manifest
from runbook.control_plane.supervisors.kubeadm.reverting.host import ManifestHost, copies_question
from runbook.plan.file.locations import check_host_path
from runbook.plan.services import ETCD
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import Hosts
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.members.recovery.disks import Disk


def find_former_directories(hosts: Hosts, nodes: Sequence[Target], disks: Sequence[Disk]) -> dict[str, list[str]]:
    """Return such ``member`` directories by host. Only their positions are read."""
    questions = {target.name: copies_question(target) for target in nodes}
    answers = hosts.ask({name: [question] for name, question in questions.items()})
    positions = {disk.name: disk.position for disk in disks}
    directories = {}
    for target in nodes:
        host = _connect(hosts, target, {questions[target.name]: answers[target.name][0]})
        with contextlib.suppress(ParseError):  # other collectors report a host that stops answering
            if found := list(_find_on_host(host, positions[target.name])):
                directories[target.name] = found
    return directories


def _connect(hosts: Hosts, target: Target, answered: Mapping[Command, Result]) -> ManifestHost:
    def send(command: Command) -> Result:
        return answered[command] if command in answered else hosts.ask({target.name: [command]})[target.name][0]

    return ManifestHost(target, send)


def _find_on_host(host: ManifestHost, present: Position) -> Iterator[str]:
    pods = (Manifest(copy.text).pod for copy in host.find_copies(()) if ETCD in posixpath.basename(copy.path))
    for data_dir in dict.fromkeys(pod.data_dir for pod in pods if pod):
        if not data_dir or data_dir == host.target.node.paths.data_dir or check_host_path(data_dir):
            continue
        former = host.position(data_dir)
        if former and _may_be_newer(former, present):
            yield f"{data_dir}/member"


def _may_be_newer(former: Position, present: Position) -> bool:
    """Return False for what a move or a restore by hand has left behind, which is not worth a copy."""
    return former.revision > present.revision or (_is_restored(former) and not _is_restored(present))


def _is_restored(position: Position) -> bool:
    """A restore keeps the revision, and resets the index of the log. Otherwise, an entry adds at most one revision."""
    return position.revision > position.applied
