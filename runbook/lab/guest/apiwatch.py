"""Watches of the API server stand-in: each is one etcd watch, converted to events of the Kubernetes API.

Revisions are treated as observed in a real cluster:

- A watch from a future revision is accepted, and nothing is sent until the store has passed that revision. etcd does so
  itself, and so does the real kube-apiserver's watch cache: it drops all events that are not newer than the requested
  revision. (Only a LIST with a future revision is refused there: 504 "Too large resource version".)
- A watch from a compacted revision is accepted with 200, and its only event is an ERROR: the Status 410 Gone. The real
  API server never refuses a watch for its revision with the HTTP status itself.

The real one has one etcd watch for each resource and a cache of events; here the history is etcd's own.
"""

from __future__ import annotations

import contextlib
import json
import time
from typing import Any

from runbook.lab.guest import kubeobjects
from runbook.lab.guest.etcdkv import Compacted, Etcd, Watch, WatchEvent
from runbook.lab.guest.jsonhttp import Parts, Request

Json = dict[str, Any]


class Selector:
    """A field selector: name and namespace, and a pod's Node and phase; each with `=` or `==`."""

    FIELDS = ("metadata.name", "metadata.namespace", "spec.nodeName", "status.phase")

    def __init__(self, wanted: dict[str, str]) -> None:
        self.wanted = wanted

    @classmethod
    def from_request(cls, target: kubeobjects.Target, request: Request) -> Selector:
        """Parse the request's selector; raises Refusal for one that the stand-in does not support."""
        text = request.options.get("fieldSelector", "")
        wanted = {}
        for term in filter(None, text.split(",")):
            field, equals, value = term.replace("==", "=").partition("=")
            allowed = cls.FIELDS if target.resource.kind == "Pod" else cls.FIELDS[:2]
            if not equals or field not in allowed:
                raise bad_request(f'Unable to find "{target.resource.plural}" that match field selector "{text}"')
            wanted[field] = value
        if target.name:
            wanted["metadata.name"] = target.name
        return cls(wanted)

    def matches(self, item: Json) -> bool:
        """Return True if the selector matches the object."""
        for field, value in self.wanted.items():
            section, _, name = field.partition(".")
            if str((item.get(section) or {}).get(name, "")) != value:
                return False
        return True


def bad_request(message: str) -> kubeobjects.Refusal:
    """Return a refusal with code 400."""
    return kubeobjects.Refusal(400, kubeobjects.status_object(400, "BadRequest", message))


def number_option(request: Request, option: str) -> int:
    """Return an option that is a number; 0 if it is missing."""
    text = request.options.get(option) or "0"
    if not text.isdecimal():
        raise bad_request(f"Invalid value: {text!r}: {option} must be a whole number")
    return int(text)


def watch(etcd: Etcd, target: kubeobjects.Target, request: Request, as_table: bool) -> Parts:
    """Open the watch and return its events. Raises Refusal, and OSError if etcd does not answer."""
    selector = Selector.from_request(target, request)
    since = number_option(request, "resourceVersion")
    seconds = number_option(request, "timeoutSeconds")
    prefix = target.resource.key(target.namespace, "")
    present: list[Json] = []
    if since == 0:  # like the real one: first all present objects, then their changes
        pairs, since = etcd.range(prefix, prefix=True)
        objects = (kubeobjects.decode(*pair) for pair in pairs)
        present = [item for item in objects if selector.matches(item)]
    events = Events(target, selector, as_table, since, bookmarks=request.flag("allowWatchBookmarks"))
    return stream_events(etcd.watch(prefix, since + 1, prefix=True), events, present, request, seconds)


def stream_events(changes: Watch, events: Events, present: list[Json], request: Request, seconds: int) -> Parts:
    """Yield the lines of the answer. It ends at the time limit, with the client, with etcd, and after an error.

    If the watch in etcd breaks, the client's ends too, like those of the real API server's watch cache.
    """
    with contextlib.closing(changes), contextlib.suppress(OSError):
        for item in present:
            yield events.line("ADDED", item)
        deadline = time.monotonic() + (seconds or 3600)  # the real one: 30 to 60 minutes if the client names no time
        while (seconds_left := deadline - time.monotonic()) > 0:
            try:
                batch = changes.next(seconds_left, request.sock)
                if batch is None:
                    return
                lines = events.lines_for(*batch)
            except Compacted:
                message = f"too old resource version: {events.since}"
                yield events.line("ERROR", kubeobjects.status_object(410, "Expired", message))
                return
            except kubeobjects.Refusal as refusal:
                yield events.line("ERROR", refusal.body)
                return
            yield from lines


class Events:
    """Converts changes to events: those of one resource that match the selector and are newer than revision `since`."""

    def __init__(
        self, target: kubeobjects.Target, selector: Selector, as_table: bool, since: int, *, bookmarks: bool
    ) -> None:
        self.resource = target.resource
        self.selector = selector
        self.as_table = as_table
        self.bookmarks = bookmarks
        self.since = since
        self.sent = since

    def lines_for(self, changes: list[WatchEvent], revision: int) -> list[bytes]:
        """Return the lines for some changes; for none, a bookmark if the client wants one and the revision is new.

        A bookmark, like any other event, is never older than the revision at which the watch began.
        """
        if changes:
            self.sent = changes[-1].revision
            return [line for change in changes if (line := self.event(change))]
        if not self.bookmarks or revision <= self.sent:
            return []
        self.sent = revision
        head = {"kind": self.resource.kind, "apiVersion": self.resource.api_version}
        return [self.line("BOOKMARK", {**head, "metadata": {"resourceVersion": str(revision)}})]

    def event(self, change: WatchEvent) -> bytes | None:
        """Return the change as the selector shows it: an object may begin or cease to match."""
        revision = str(change.revision)
        now = change.now and kubeobjects.decode(change.key, change.now.value, change.now.revision)
        before = change.before and kubeobjects.decode(change.key, change.before.value, change.before.revision)
        matches = now and self.selector.matches(now)
        has_matched = before and self.selector.matches(before)
        if now and matches:
            return self.line("MODIFIED" if has_matched else "ADDED", now)
        if before and has_matched:
            before["metadata"]["resourceVersion"] = revision  # the last state, at the revision of the deletion
            return self.line("DELETED", before)
        return None

    def line(self, kind: str, item: Json) -> bytes:
        """Return one event as a line of the answer."""
        if self.as_table and kind not in ("ERROR", "BOOKMARK"):
            item = kubeobjects.table(self.resource, [item], int(item["metadata"]["resourceVersion"]))
        return json.dumps({"type": kind, "object": item}).encode() + b"\n"
