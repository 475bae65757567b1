"""The objects of a copy, given by their names and revisions."""

from runbook.snapshots.etcd_files.format import inventory


def packed(objects):
    return (inventory.pack([at.to_bytes(8) + f"/registry/secrets/a/{name}".encode() for name, at in objects.items()]),)
