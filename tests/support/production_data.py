"""Fill a lab's etcd like a large cluster's: many keys of a few KiB, with history. `gzip -1` leaves 0.40 to 0.45."""

import base64
import contextlib
import json
import random

from runbook.lab.fill import connect_etcd, db_size

PREFIX = "/registry/example.com/releases/"
"""A kind that nothing lists, because the lab's API server is too slow for that."""
AT_ONCE = 16
"""Keys in one request. One for each would take an hour for 2 GB."""
_RANDOM = 0.71
"""The share of a value that is random text."""


def value(name: str, rng: random.Random) -> bytes:
    size = rng.randrange(1500, 5000)
    settings = [{"name": f"SETTING_{n}", "value": "enabled"} for n in range(int(size * (1 - _RANDOM)) // 46)]
    packed = base64.b64encode(rng.randbytes(int(size * _RANDOM * 0.75))).decode()
    return json.dumps({"kind": "Release", "metadata": {"name": name}, "env": settings, "chart": packed}).encode()


def fill(lab, mb: float, seed: int = 0) -> int:
    """Write until the database has this size, and return its bytes. Every fourth request changes older keys.

    etcd's quota is 2 GiB, so 2,000 MB fit.
    """
    rng, host = random.Random(seed), lab.nodes[0]  # noqa: S311

    def put(number: int) -> dict:
        name = f"release-{seed}-{number:07d}"
        pair = {"key": f"{PREFIX}team-{number % 200:03d}/{name}".encode(), "value": value(name, rng)}
        return {"request_put": {field: base64.b64encode(data).decode() for field, data in pair.items()}}

    def work() -> int:
        keys = 0
        with contextlib.closing(connect_etcd(lab, host)) as etcd:
            while int(etcd.call("/v3/maintenance/status", {})["dbSize"]) < mb * 1e6:
                for _ in range(3):
                    etcd.call("/v3/kv/txn", {"success": [put(keys + n) for n in range(AT_ONCE)]})
                    keys += AT_ONCE
                etcd.call("/v3/kv/txn", {"success": [put(n) for n in rng.sample(range(keys), AT_ONCE)]})
        return db_size(lab, host)

    return lab.in_operator(work)


def gzipped(lab, size: int, host: str = "m1") -> int:
    """Bytes of a member's database after `gzip -1`. The floor of a restore is this for each download and upload."""
    script = f"head -c {size} /var/lib/etcd/member/snap/db | gzip -1 | wc -c"
    return int(lab.exec(host, ["sh", "-c", script], timeout=1800, check=True).stdout)
