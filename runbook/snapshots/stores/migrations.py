"""What differs in the sidecars and bundles of earlier releases. Reading never rewrites them.

A sidecar of 0.3.0 does not say whether its bundle is complete. Up to 0.5.0, none records ``--new-cluster``.
"""

import posixpath
from collections.abc import Container, Iterable

from runbook.snapshots.stores.sidecar import Sidecar


def find_etcd_pki(paths: Iterable[str], default: str) -> str:
    """Return the directory of etcd's CA among a bundle's files. A bundle of 0.3.0 has that CA, but does not name it."""
    directories = [posixpath.dirname(path) for path in paths if path.endswith("/etcd/ca.key")]
    return min(directories, key=len, default=default)


def is_base(sidecar: Sidecar, snapshots_with_log: Container[str]) -> bool:
    """Return True if log shipping took this snapshot. Up to 0.5.0, only its log in the store showed that."""
    return sidecar.base or sidecar.name in snapshots_with_log
