"""What a comparison knows of a key, which keys count, and how the keys of two databases are related."""

from collections.abc import Container, Mapping
from typing import NamedTuple

from runbook.hosts.programs.identity import PUBLISHED_CAS_KEY
from runbook.plan.services import COMPONENTS
from runbook.snapshots.etcd_files.format import inventory
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS

NODES = b"/registry/minions/"
NAMESPACES = b"/registry/namespaces/"
JOBS = b"/registry/jobs/"
_WRITTEN_BY_API_SERVERS = frozenset(
    [
        b"/registry/services/endpoints/default/kubernetes",
        b"/registry/endpointslices/default/kubernetes",
        b"/registry/ranges/serviceips",
        b"/registry/ranges/secondaryserviceips",
        b"/registry/ranges/servicenodeports",
        b"/registry/configmaps/kube-system/kube-apiserver-legacy-service-account-token-tracking",
        f"/registry{PUBLISHED_CAS_KEY}".encode(),
    ]
)
"""What API servers write again by themselves when they start."""
_MIRRORS = tuple(f"/registry/pods/kube-system/{service}-".encode() for service in COMPONENTS)


class Stamp(NamedTuple):
    """The revisions of a key's last change and of its creation, and a hash of its value. 0: unknown."""

    changed: int
    created: int = 0
    digest: int = 0

    def is_same_write(self, other: Stamp) -> bool:
        """Return True for the same revision, unless both values are known and differ."""
        if self.digest and other.digest and self.digest != other.digest:
            return False
        return self.changed == other.changed


Stamps = Mapping[bytes, Stamp]
"""The live keys of a database, without Leases and events."""


def stamps_of(content: Content) -> Stamps:
    """Return the keys of a snapshot."""
    return unpack_stamps(content.inventory, content.created)


def unpack_stamps(live: tuple[str, ...], creations: tuple[str, ...]) -> Stamps:
    """Return the keys from two packed inventories: of their last changes, and of their creations."""
    stamps = {
        key: Stamp(revision, revision)
        for key, revision in inventory.unpack(live)
        if not key.startswith(CONSTANTLY_WRITTEN_KEYS)
    }
    for key, created in inventory.unpack(creations):
        if key in stamps:
            stamps[key] = Stamp(stamps[key].changed, created)
    return stamps


def counts_as_loss(key: bytes, known: Container[bytes]) -> bool:
    """Return False for what the control plane keeps by itself, which is no loss. ``known`` has the Nodes' keys."""
    return key not in _WRITTEN_BY_API_SERVERS and not (key.startswith(_MIRRORS) and mirroring_node(key) in known)


def is_written_by_cluster(key: bytes) -> bool:
    """Return True for a Node, a static pod of the control plane, and what API servers write by themselves."""
    return key.startswith((NODES, *_MIRRORS)) or key in _WRITTEN_BY_API_SERVERS


def last_write(key: bytes, stamp: Stamp) -> int:
    """Return the revision of the object's last write that needs consent. Kubelets keep changing their Nodes."""
    return stamp.created if key.startswith(NODES) else stamp.changed


def mirroring_node(key: bytes) -> bytes:
    """Return the key of the Node whose kubelet would give this key to a static pod of the control plane; or b""."""
    return next((NODES + key.removeprefix(start) for start in _MIRRORS if key.startswith(start)), b"")


def continues(later: Stamps, earlier: Stamps, revision: int) -> bool:
    """Return True if ``later`` can follow from ``earlier``, which is at this revision: its older keys are all there."""
    older = ((key, stamp) for key, stamp in later.items() if stamp.changed <= revision)
    return all(key in earlier and stamp.is_same_write(earlier[key]) for key, stamp in older)


def share_a_write(first: Stamps, second: Stamps) -> bool:
    """Return True if both have the same version of any key, as two histories of one cluster do."""
    return any(key in second and stamp.is_same_write(second[key]) for key, stamp in first.items())
