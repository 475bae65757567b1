"""etcd's key-value API through its JSON gateway: keys and values in base64, numbers as strings."""

from __future__ import annotations

import base64
import socket
from typing import Any

from runbook.lab.guest.jsonhttp import Client, Json, Stream


class EtcdError(OSError):
    """etcd answered with an error."""


def b64(data: bytes) -> str:
    """Encode bytes for the gateway."""
    return base64.b64encode(data).decode()


def range_end(prefix: bytes) -> bytes:
    """Return the first key after all that begin with `prefix`."""
    return prefix[:-1] + bytes([prefix[-1] + 1])


class Etcd:
    """Range, put, delete, compare-and-put and watch on one member; OSError if the member does not answer."""

    def __init__(self, client: Client) -> None:
        self.client = client

    def close(self) -> None:
        """Drop the connection."""
        self.client.close()

    def call(self, path: str, body: Json) -> Json:
        """Send one request."""
        status, answer = self.client.request("POST", path, body)
        if status != 200:
            raise EtcdError(f"etcd: {answer.get('message') or answer.get('error') or status}")
        return answer

    def range(
        self, key: bytes, *, prefix: bool = False, limit: int = 0, keys_only: bool = False
    ) -> tuple[list[Any], int]:
        """Return the key-value pairs (each with key, value, mod_revision), and the store's revision."""
        body: Json = {"key": b64(key), "limit": limit, "keys_only": keys_only}
        if prefix:
            body["range_end"] = b64(range_end(key))
        answer = self.call("/v3/kv/range", body)
        pairs = [
            (base64.b64decode(kv["key"]), base64.b64decode(kv.get("value", "")), int(kv["mod_revision"]))
            for kv in answer.get("kvs", [])
        ]
        return pairs, int(answer["header"]["revision"])

    def put(self, key: bytes, value: bytes) -> int:
        """Write a value; return the new revision."""
        return int(self.call("/v3/kv/put", {"key": b64(key), "value": b64(value)})["header"]["revision"])

    def put_if(self, key: bytes, value: bytes, mod_revision: int) -> int | None:
        """Write if the key was last changed at this revision (0: does not exist); return None if it was not."""
        body: Json = {
            "compare": [{"key": b64(key), "target": "MOD", "result": "EQUAL", "mod_revision": str(mod_revision)}],
            "success": [{"request_put": {"key": b64(key), "value": b64(value)}}],
        }
        answer = self.call("/v3/kv/txn", body)
        return int(answer["header"]["revision"]) if answer.get("succeeded") else None

    def delete(self, key: bytes) -> int:
        """Delete a key; return the number of deleted keys."""
        return int(self.call("/v3/kv/deleterange", {"key": b64(key)}).get("deleted", 0))

    def watch(self, key: bytes, start: int, *, prefix: bool = False) -> Watch:
        """Watch the changes from revision `start` on, which may be in the future."""
        create: Json = {"key": b64(key), "start_revision": str(start), "prev_kv": True, "progress_notify": True}
        if prefix:
            create["range_end"] = b64(range_end(key))
        return Watch(self.client.stream("POST", "/v3/watch", {"create_request": create}))


class KeyValue:
    """One version of a key."""

    def __init__(self, kv: Json) -> None:
        self.key = base64.b64decode(kv["key"])
        self.value = base64.b64decode(kv.get("value", ""))
        self.revision = int(kv["mod_revision"])
        self.created = int(kv.get("create_revision", 0))


class WatchEvent:
    """One event: the key's new value (None: deleted) and its old one (None: it did not exist, or is compacted)."""

    def __init__(self, event: Json) -> None:
        kv = event["kv"]
        before = event.get("prev_kv")
        self.key = base64.b64decode(kv["key"])
        self.revision = int(kv["mod_revision"])
        self.now = None if event.get("type") == "DELETE" else KeyValue(kv)
        self.before = KeyValue(before) if before else None


class Compacted(EtcdError):
    """The watch began at a compacted revision."""


class Watch:
    """An open watch. etcd reports its revision every few seconds (`--experimental-watch-progress-notify-interval`)."""

    def __init__(self, stream: Stream) -> None:
        self.stream = stream

    def next(self, timeout: float, beside: socket.socket) -> tuple[list[WatchEvent], int] | None:
        """Return some changes, and etcd's revision; None if nothing came in time, or `beside` became readable first.

        Raises Compacted, and OSError if the watch has ended for another reason.
        """
        line = self.stream.next(timeout, beside)
        if line is None:
            return None
        if "result" not in line:
            raise EtcdError(f"etcd: {line.get('error') or line}")
        result = line["result"]
        if int(result.get("compact_revision", 0)):
            raise Compacted(f"etcd: compacted up to {result['compact_revision']}")
        if result.get("canceled"):
            raise EtcdError(f"etcd: {result.get('cancel_reason') or 'the watch was cancelled'}")
        return [WatchEvent(event) for event in result.get("events", [])], int(result["header"]["revision"])

    def close(self) -> None:
        """End the watch."""
        self.stream.close()
