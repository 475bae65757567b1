"""What a restore does not bring back, for the preview and the report."""

NEVER_RESTORED = (
    "data on persistent volumes: it does not change, and deleted volumes stay deleted",
    "container images, and the files and logs of containers",
    "anything outside etcd: certificates, manifests, kubelet and CNI files, load balancers, DNS, cloud resources",
    "changes after the snapshot: newer objects are deleted, and deleted objects come back",
)
"""Things that a snapshot of etcd never contains."""

NEVER_RESTORED_ON_FRESH_HOSTS = (
    "data on persistent volumes and on the lost machines' disks, container images and logs",
    "load balancers, DNS, cloud resources, and the old endpoint in the settings of a network plugin or of a client",
    "changes after the snapshot: newer objects are deleted, and deleted objects come back",
)
"""What neither the snapshot nor its bundle has."""


def never_restored(*, fresh: bool) -> tuple[str, ...]:
    """Return what a restore does not bring back; ``fresh``: on new machines."""
    return NEVER_RESTORED_ON_FRESH_HOSTS if fresh else NEVER_RESTORED
