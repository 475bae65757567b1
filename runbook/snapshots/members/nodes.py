"""Read the Nodes in a snapshot or a member's database."""

from typing import IO

from runbook.base.untrusted import Untrusted
from runbook.hosts.programs import kubernetes
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.members.recovery.rebuild import open_database


def read_nodes(file: IO[bytes], prefix: str = ETCD_PREFIX) -> tuple[kubernetes.KubeNode, ...]:
    """Return the Nodes in an etcd database file, sorted by key. Raises Refused and NotBolt."""
    index = Index("the database", open_database(file), WantedKeys(prefix=f"{prefix}/minions/".encode()), ())
    return tuple(kubernetes.parse_node(Untrusted(index.object(key).body, "Node")) for key in sorted(index.live))
