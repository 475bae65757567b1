"""The part of :mod:`runbook.base.references` for drills and their evidence."""

from __future__ import annotations

from collections.abc import Mapping

DRILL: Mapping[str, tuple[str, str]] = {
    "drill-apiserver-failed": (
        "kube-apiserver did not become ready on the restored data.",
        "Use the cluster's own version of kube-apiserver, and its EncryptionConfiguration.",
    ),
    "drill-apiserver-missing": (
        "The levels api and cluster need a real kube-apiserver.",
        "Give `--apiserver PATH`, or type `runbook drill fetch-apiserver --host HOST` once.",
    ),
    "drill-check-failed": (
        "The snapshot was restored, but its data failed a check.",
        "Read the failed checks. Do not rely on this snapshot until you know the cause.",
    ),
    "drill-etcd-missing": (
        "A drill needs etcd, etcdctl and etcdutl of the snapshot's own series.",
        "Copy the cluster's own with `runbook drill fetch-etcd --host HOST`, or give a directory with `--etcd DIR`.",
    ),
    "drill-machine-failed": (
        "This machine could not run the drill. The snapshot may be good.",
        "Fix the problem in the message. TMPDIR needs room for twice the snapshot.",
    ),
    "drill-needs-root": (
        "The level cluster and a game day create namespaces and mounts.",
        "Run the drill as root on Linux, or use `--level api`.",
    ),
    "drill-no-snapshot": (
        "The store has no snapshot that fits the drill.",
        "Check that backups still run: `runbook snapshot list STORE`.",
    ),
    "drill-port-taken": (
        "Another program took a loopback port that the drill had chosen.",
        "Run the drill again. It chooses other ports.",
    ),
    "drill-procedure-failed": (
        "`runbook run` could not restore this snapshot on a lab.",
        "Fix the problem in the message. Encrypted Secrets need `--encryption-config`.",
    ),
    "drill-restore-failed": (
        "The snapshot's checksum is right, but etcd could not restore or serve it.",
        "Take a new snapshot, and run a drill on it.",
    ),
    "drill-target-missed": (
        "The snapshot was restored, but the data is too old or the restore too slow.",
        "Take snapshots more often, read the time of each phase in the evidence, or change `spec.targets`.",
    ),
    "evidence-invalid": (
        "The file is not the statement of a drill.",
        "Give a file with a name that ends in .drill.json. For a store, use `runbook evidence list`.",
    ),
    "evidence-level-too-low": (
        "The drill did not go as far as `--level` requires.",
        "Run a drill at that level.",
    ),
    "evidence-not-signed": (
        "The statement was changed, its .sig file is missing, or its key is not allowed.",
        "Check the file of `--allowed-signers`. If the key is there, do not trust the statement.",
    ),
    "evidence-not-stored": (
        "The store did not accept the evidence.",
        "Allow the drill to write to the store, or give another place with `--evidence STORE`.",
    ),
    "evidence-of-failure": (
        "The statement is genuine, and says that the drill failed.",
        "Read the reason in the .md file next to the statement.",
    ),
    "evidence-other-cluster": (
        "The statement is about another cluster.",
        "Find the right statement with `runbook evidence list STORE`.",
    ),
    "evidence-replayed": (
        "The statement was copied or renamed, so its name does not show the real drill.",
        "Verify it under its own name. Find out who wrote the copy.",
    ),
    "evidence-stale": (
        "The drill is older than `--max-age`, or dated in the future.",
        "Run a new drill, or give a longer `--max-age`.",
    ),
    "fleet-no-cluster": (
        "No cluster of the inventory has that index or those labels.",
        "Compare the option with `spec.clusters`. The first cluster has the index 0.",
    ),
    "fleet-not-proven": (
        "Not every cluster has recent, signed evidence of a drill that passed.",
        "Read the first rows of the report. Without `--allowed-signers`, nothing is proven.",
    ),
    "fleet-timeout": (
        "The work on a cluster was stopped at its time limit. The snapshot may be good.",
        "Check the cluster's store, use fewer `--jobs`, or raise `spec.timeout`.",
    ),
    "game-day-not-recovered": (
        "The game day ended before the lab's cluster had recovered from a fault.",
        "Read the score sheet. The same `--seed` gives the same fault again.",
    ),
    "signing-key-invalid": (
        "Evidence and sidecars are signed with an Ed25519 key without a passphrase.",
        "Create one: `ssh-keygen -t ed25519 -N '' -f FILE`.",
    ),
    "snapshot-empty": (
        "The snapshot contains no Kubernetes objects.",
        "Check which etcd the backup reads, and take a new snapshot.",
    ),
    "snapshot-foreign": (
        "The snapshot belongs to another cluster than the plan names.",
        "Correct `metadata.name` or the store in the plan.",
    ),
    "snapshot-from-future": (
        "The snapshot is dated in the future, so its age is unknown.",
        "Compare `date -u` on this machine and where snapshots are taken.",
    ),
    "snapshot-not-signed": (
        "The plan requires a signature, and the sidecar has no valid one. The snapshot may be forged.",
        "Check `spec.sign` in the backup plan, and find out who wrote the snapshot.",
    ),
    "snapshot-too-old": (
        "The newest snapshot is older than `targets.rpo`.",
        "Check that backups still run: `runbook snapshot list STORE`.",
    ),
    "snapshot-truncated": (
        "The snapshot is missing from the store, or only a part of it is there.",
        "Take a new snapshot, and find out what cut this one short.",
    ),
    "ssh-keygen-missing": (
        "OpenSSH's ssh-keygen verifies the signatures of evidence.",
        "Install the OpenSSH client, version 8.2 or newer. It works only for a user who is in /etc/passwd.",
    ),
}
