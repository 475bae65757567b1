"""Keys outside the API servers' prefix. Calico, Cilium or Vault keep them in a shared etcd."""

from collections.abc import Iterable

MAX_PREFIXES = 5
_OF_EVERY_CLUSTER = (b"compact_rev_key", b"health")
"""What API servers and health checks write there."""


def name_prefixes(keys: Iterable[bytes]) -> list[bytes]:
    """Return the first top directories of these keys, such as ``/calico/``. A key without one stands for itself."""
    prefixes = {key[: key.find(b"/", 1) + 1] or key for key in keys if key not in _OF_EVERY_CLUSTER}
    return sorted(prefixes)[:MAX_PREFIXES]
