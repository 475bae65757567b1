"""The way from an etcd that is too old to one that runbook restores."""

from __future__ import annotations

from runbook.cluster.etcd_versions import OLDEST, release
from runbook.cluster.host_config import MemberConfig
from runbook.hosts.commands import ssh_command
from runbook.model.plan import Node

_IMAGE_TAG = "3.5.21-0"
"""One that kubeadm uses, so its registry has it."""
_REPLACE = '[ -e "$0.old" ] || cp -a "$0" "$0.old" && tar -xo -C "${0%/*}" && systemctl try-restart --no-block "$1"'


def upgrade(node: Node, member: MemberConfig, machine: str) -> tuple[str, ...]:
    """Return the commands that give a member etcd 3.5. ``machine`` is as ``uname -m`` prints it."""
    if not member.unit:
        retag = f"s|(image: .*etcd[^:]*):v?3[.][0-9.-]+|\\1:{_IMAGE_TAG}|"
        return (ssh_command(node, "sed", "-E", "-i", "--follow-symlinks", retag, member.origin),)
    download, directory = release(OLDEST, machine)
    receive = ssh_command(node, "sh", "-c", _REPLACE, member.program, member.unit)
    send = f"tar -c -C {directory or 'DIRECTORY_OF_ETCD_3.5'} etcd etcdctl etcdutl | {receive}"
    return (download, send) if download else (send,)
