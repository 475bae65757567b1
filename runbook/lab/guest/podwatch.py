"""The pods that the API assigns to the kubelet stand-in's node: listed, then watched, like client-go's reflector.

After the first list only the watch's events update the pods. When the watch ends or the connection breaks, another
watch begins at the last revision seen. The pods are listed again only after 410 Gone, and by a kubelet that has just
started. A watch from a revision that the store has not reached yet is silent, so this kubelet is stale until then.
"""

from __future__ import annotations

import os
import random
import threading
import time
from typing import Any

from runbook.lab.guest.jsonhttp import StreamEnded
from runbook.lab.guest.kubeapi import Api
from runbook.lab.guest.wire import ROOT

KUBECONFIG = f"{ROOT}/etc/kubernetes/kubelet.conf"
SOURCE = "kubernetes.io/config.source"
MIRROR = "kubernetes.io/config.mirror"
RETRY = 0.5  # seconds
SHORTEST = 300  # seconds that a watch lasts; client-go's minWatchTimeout
LONGEST = 600  # its double
ENDED = ("Succeeded", "Failed")
Json = dict[str, Any]


def log(text: str) -> None:
    """Print one line of the kubelet's log."""
    print(f"{time.strftime('%H:%M:%S')} {text}", flush=True)


class Gone(Exception):
    """The revision is too old: the pods must be listed again."""


class AssignedPods(threading.Thread):
    """Maintains `pods` (by uid, without mirror pods and ended ones); `fd` becomes readable when they have changed."""

    def __init__(self, node: str) -> None:
        super().__init__(daemon=True, name="assigned-pods")
        self.path = f"/api/v1/pods?fieldSelector=spec.nodeName={node}"
        self.pods: dict[str, Json] = {}
        self.listed = False
        self.last = ""  # the newest revision seen
        self.fd, self._wake = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)

    def drain(self) -> None:
        """Clear the notification that the pods have changed."""
        try:
            while os.read(self.fd, 4096):
                pass
        except BlockingIOError:
            return

    def run(self) -> None:
        """Run forever."""
        api: Api | None = None
        last_error = ""
        while True:
            try:
                api = api or Api(KUBECONFIG, timeout=10)
                if not self.last:
                    self.list(api)
                last_error = ""
                self.watch(api)
            except Gone:
                self.last = ""
            except (OSError, ValueError, KeyError, IndexError) as error:
                if last_error != str(error):  # once per outage, however many retries there are
                    last_error = str(error)
                    log(f"pods of the API: {error}")
                time.sleep(RETRY)

    def list(self, api: Api) -> None:
        """List all pods again."""
        status, answer = api.request("GET", self.path)
        if status != 200:
            raise OSError(f"list: {answer.get('message', status)}")
        self.last = answer["metadata"]["resourceVersion"]
        self.take({pod["metadata"]["uid"]: with_source_annotation(pod) for pod in answer["items"] if should_run(pod)})
        self.listed = True
        self.wake()
        log(f"listed the pods of the API at revision {self.last}: {len(self.pods)} to run")

    def watch(self, api: Api) -> None:
        """Follow the changes since the last revision seen, until the watch ends."""
        seconds = random.randint(SHORTEST, LONGEST)  # noqa: S311 - to spread the load
        options = f"watch=1&allowWatchBookmarks=true&timeoutSeconds={seconds}&resourceVersion={self.last}"
        stream = api.stream(f"{self.path}&{options}")
        try:
            while True:
                event = stream.next()
                if event is None:
                    continue
                if stream.status != 200 or event["type"] == "ERROR":
                    raise_for_status(event if stream.status != 200 else event["object"])
                self.follow(event["type"], event["object"])
        except StreamEnded:
            time.sleep(RETRY)
        finally:
            stream.close()

    def follow(self, kind: str, pod: Json) -> None:
        """Apply one event."""
        if kind != "BOOKMARK":
            pods = dict(self.pods)
            uid = pod["metadata"]["uid"]
            pods.pop(uid, None)
            if kind != "DELETED" and should_run(pod):
                pods[uid] = with_source_annotation(pod)
            self.take(pods)
        self.last = pod["metadata"]["resourceVersion"]

    def take(self, pods: dict[str, Json]) -> None:
        """Store the pods, and wake the kubelet if they have changed."""
        changed = pods != self.pods
        self.pods = pods
        if changed:
            self.wake()

    def wake(self) -> None:
        """Make `fd` readable."""
        try:
            os.write(self._wake, b".")
        except BlockingIOError:
            return  # the pipe is full, so it is readable


def should_run(pod: Json) -> bool:
    """Return True if the kubelet has to run the pod: it is not the mirror of a static pod, and has not ended."""
    if MIRROR in (pod["metadata"].get("annotations") or {}):
        return False
    return (pod.get("status") or {}).get("phase") not in ENDED


def with_source_annotation(pod: Json) -> Json:
    """Return the pod with the kubelet's annotation for its source."""
    meta = pod["metadata"]
    return {**pod, "metadata": {**meta, "annotations": {**(meta.get("annotations") or {}), SOURCE: "api"}}}


def raise_for_status(status: Json) -> None:
    """Raise the exception for an error of the API."""
    if status.get("code") == 410:
        raise Gone
    raise OSError(f"watch: {status.get('message', status)}")
