"""The part of :mod:`runbook.base.references` for `runbook snapshot follow`."""

from __future__ import annotations

from collections.abc import Mapping

FOLLOW: Mapping[str, tuple[str, str]] = {
    "follow-needs-recipients": (
        "The log has every Secret that is written, so it is only shipped encrypted.",
        "Create a key with `age-keygen`, and add its public key to `spec.encrypt.recipients`.",
    ),
    "snapshot-suspect": (
        "The snapshot was stored, but it is of an empty cluster, of another cluster, or of an etcd without Kubernetes.",
        "If the cluster has lost its data, run `runbook triage`. If it was replaced, push once with `--new-cluster`.",
    ),
    "follow-other-history": (
        "The cluster is empty, is another one, or has lost revisions. A new base would hide the data in the store.",
        "Restore from `STORE?latest`. If the cluster is as it should be, run `snapshot follow --once --new-base`.",
    ),
    "follow-store-on-host": (
        "`snapshot follow` never writes on a host, and a log there would be lost with the cluster.",
        "Use a store at `file://`, `s3://`, `gs://` or `az://`.",
    ),
    "follow-unavailable": (
        "No member could be read, or this machine has no room for a base snapshot.",
        "Fix one of the problems in the message. The next start continues where the store ends.",
    ),
    "followed-log-broken": (
        "A segment of the followed log is missing, damaged, out of place or forged. Nothing after it can be used.",
        "Put the segment back, or restore the intact part with `until=`. `follow --new-base` starts a new log.",
    ),
    "followed-log-missing": (
        "The store has snapshots of this cluster, but no followed log.",
        "Check that `runbook snapshot follow` runs.",
    ),
}
