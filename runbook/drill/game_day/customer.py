"""A client that writes to the lab's cluster, and knows what must be there. Use it in the lab's network only."""

import base64
import contextlib
import itertools
from collections.abc import Iterator

from runbook.drill.level_data import REGISTRY
from runbook.drill.record import Json
from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.lab.guest.etcdkv import b64, range_end
from runbook.lab.health import api_client
from runbook.lab.layout import Host

NAMESPACE = "game-day"
TIMEOUT = 3.0
"""Seconds for one request."""
PAGE_SIZE = 5000
MIRROR_PODS_PREFIX = b"/registry/pods/kube-system/"
"""Kubelets delete and create the static pods' mirrors here."""


class Customer:
    """``objects`` are the lasting keys of the snapshot. ``written`` are the keys of acknowledged writes."""

    def __init__(self, lab: Lab, revision: int) -> None:
        """Note which lasting objects existed at the snapshot's ``revision``, and write the customer's namespace.

        Raises OSError.
        """
        self.lab = lab
        self._numbers = itertools.count(1)
        self.written: set[bytes] = set()
        self.objects = {
            key
            for key, key_value in self._list_keys(lab.nodes[0])
            if int(key_value["create_revision"]) <= revision
            and not key_value.get("lease")
            and not key.startswith(MIRROR_PODS_PREFIX)
        }
        self._accepts(lab.nodes[0], "PUT", f"/api/v1/namespaces/{NAMESPACE}")

    def is_served(self) -> bool:
        """Write an object through any API server. Return True if all API servers then have it."""
        name = f"order-{next(self._numbers):05}"
        path = f"/api/v1/namespaces/{NAMESPACE}/configmaps/{name}"
        if not any(self._accepts(host, "PUT", path) for host in self.lab.nodes):
            return False
        self.written.add(f"/registry/configmaps/{NAMESPACE}/{name}".encode())
        return all(self._accepts(host, "GET", path) for host in self.lab.nodes)

    def count_losses(self) -> Json:
        """Count the keys that are gone. The counts of lost keys are None if no member has a quorum."""
        totals = {"objects": len(self.objects), "writes": len(self.written)}
        for host in self.lab.nodes:
            with contextlib.suppress(OSError):
                keys = {key for key, _ in self._list_keys(host)}
                return {**totals, "objects_lost": len(self.objects - keys), "writes_lost": len(self.written - keys)}
        return {**totals, "objects_lost": None, "writes_lost": None}

    def _accepts(self, host: Host, method: str, path: str) -> bool:
        with contextlib.suppress(OSError), contextlib.closing(api_client(self.lab, host, TIMEOUT)) as client:
            status, _ = client.request(method, path, {"metadata": {}} if method == "PUT" else None)
            return status in (200, 201)
        return False

    def _list_keys(self, host: Host) -> Iterator[tuple[bytes, Json]]:
        key = REGISTRY
        page = {"range_end": b64(range_end(REGISTRY)), "limit": PAGE_SIZE, "keys_only": True}
        with contextlib.closing(connect_etcd(self.lab, host, TIMEOUT)) as etcd:
            while key_values := etcd.call("/v3/kv/range", {"key": b64(key + b"\0"), **page}).get("kvs"):
                for key_value in key_values:
                    key = base64.b64decode(key_value["key"])
                    yield key, key_value
