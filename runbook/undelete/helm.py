"""All that an undelete knows of Helm: the record of a release is marked before anything is deleted."""

from __future__ import annotations

import shlex

from runbook.etcd_files.objects.decoding import Json
from runbook.undelete.parcel import ParcelNote


def rollback_note(body: Json) -> ParcelNote | None:
    """Return the way on if this object is the record of a release that was being uninstalled."""
    metadata = body["metadata"]
    labels = metadata.get("labels") or {}
    if (labels.get("owner"), labels.get("status")) != ("helm", "uninstalling"):
        return None
    if not (labels.get("name") and labels.get("version") and metadata.get("namespace")):
        return None
    return ParcelNote(
        "helm-uninstalling",
        f"the Helm release {labels['name']} comes back with the status uninstalling, "
        "and Helm refuses to upgrade such a release",
        "once its objects are back, set its status to deployed again",
        command=shlex.join(("helm", "rollback", labels["name"], labels["version"], "-n", metadata["namespace"])),
    )
