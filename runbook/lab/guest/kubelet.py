"""A stand-in for the kubelet: static pods, the pods that the API assigns to its node, and the node's heartbeat.

It treats a manifests directory like the real one: every file that does not begin with a dot is a manifest; changes are
noticed by inotify and every 20 s; a changed or renamed file is another pod; containers are restarted with a back-off,
and stopped with SIGTERM and, after the grace period, SIGKILL; a pod's sandbox is ready as long as the pod is wanted,
even while nothing runs in it, and is stopped after its containers; `DirectoryOrCreate` creates; containers outlive the
kubelet, and a new one takes them over; an unwanted pod is kept running until the API server has listed the node's pods
once. It runs no probes. It knows the API's pods only from one list and the watch after it (see `podwatch`): while the
watch is silent, it is as stale as the real one. Sources: pkg/kubelet/config/file*.go, config/apiserver.go,
kubelet_pods.go (HandlePodCleanups), kuberuntime_manager.go (computePodActions, killPodWithSyncResult),
kuberuntime_sandbox.go.
"""

from __future__ import annotations

import copy
import functools
import hashlib
import json
import os
import select
import shutil
import sys
import threading
import time
from typing import Any

import yaml

from runbook.lab.guest import kernel
from runbook.lab.guest.node import NodeStatus
from runbook.lab.guest.podwatch import SOURCE, AssignedPods, log
from runbook.lab.guest.wire import READY, ROOT, RUNNING, STANDALONE, STATE, ask, hostname

MANIFESTS = f"{ROOT}/etc/kubernetes/manifests"
RELIST = 20.0  # seconds; --file-check-frequency
BACK_OFF_FIRST = 10.0
BACK_OFF_MOST = 300.0
BACK_OFF_RESET = 600.0  # a container that ran this long restarts without a back-off
DEAD_KEPT = 60.0  # seconds until the dead containers of a removed pod are deleted
MOUNT_RETRY = 2.0
Json = dict[str, Any]


class VolumeError(Exception):
    """A volume does not match the manifest."""


def prepare_volumes(pod: Json) -> None:
    """Check or create each hostPath by its type, like the real kubelet."""
    for volume in pod["spec"].get("volumes") or []:
        host_path = volume.get("hostPath")
        if not host_path:
            continue
        path = host_path["path"]
        kind = host_path.get("type") or ""
        if kind == "DirectoryOrCreate":
            os.makedirs(path, mode=0o755, exist_ok=True)
        elif kind == "FileOrCreate":
            open(path, "a").close()
        elif kind == "Directory" and not os.path.isdir(path):
            raise VolumeError(f"hostPath type check failed: {path} is not a directory")
        elif kind == "File" and not os.path.isfile(path):
            raise VolumeError(f"hostPath type check failed: {path} is not a file")
        elif not os.path.exists(path):
            raise VolumeError(f"hostPath {path} does not exist")


@functools.lru_cache(maxsize=32)
def parse(manifest: bytes) -> Any:
    """Parse a manifest once: every change of a container starts a round, and YAML in pure Python is slow."""
    return yaml.load(manifest, Loader=yaml.SafeLoader)


def static_uid(node: str, path: str, manifest: bytes) -> str:
    """Return a static pod's uid. Like the real one, it is a hash of the host, the file's path and the content."""
    return hashlib.md5(f"host:{node}file:{path}".encode() + manifest, usedforsecurity=False).hexdigest()


def read_manifests(node: str) -> dict[str, Json]:
    """Return the pods of all manifests by uid; log and skip files that are no pod.

    Of several files with the same pod, the last name wins. A real kubelet also prefers a file that has just changed,
    but only until it lists the directory again.
    """
    pods: dict[tuple[str, str], Json] = {}
    names = sorted(os.listdir(MANIFESTS)) if os.path.isdir(MANIFESTS) else []
    for name in names:
        path = os.path.join(MANIFESTS, name)
        if name.startswith(".") or not os.path.isfile(path):
            continue
        try:
            with open(path, "rb") as file:
                data = file.read()
            pod = copy.deepcopy(parse(data))
            meta = pod["metadata"]
            uid = static_uid(node, path, data)
            meta.update(uid=uid, namespace=meta.get("namespace") or "default", name=f"{meta['name']}-{node}")
            meta["annotations"] = {**(meta.get("annotations") or {}), SOURCE: "file"}
            if not pod["spec"]["containers"]:
                raise ValueError("no containers")
            pods[meta["namespace"], meta["name"]] = pod
        except (OSError, ValueError, KeyError, TypeError, yaml.YAMLError) as error:
            log(f"could not process manifest file {path}: {error}")
    return {pod["metadata"]["uid"]: pod for pod in pods.values()}


class Kubelet:
    """Makes the host's containers match the manifests and the API."""

    def __init__(self) -> None:
        self.node = hostname()
        self.back_off: dict[tuple[str, str], float] = {}  # (pod uid, container) → seconds
        self.retry_at: dict[str, float] = {}  # pod uid → monotonic, after a failed mount
        self.pods: dict[str, Json] = {}
        self.started: set[str] = set()  # the uids of the pods that this process has run
        self.due = RELIST
        self.ready = False  # whether pods without a manifest may be stopped
        self.standalone = os.path.exists(STANDALONE)
        self.status = NodeStatus(self.node, self.describe)
        self.assigned = AssignedPods(self.node)

    def read_runtime_state(self) -> tuple[list[Json], list[Json]]:
        """Return the runtime's containers and sandboxes, newest first."""
        with open(f"{STATE}/all.json") as file:
            state: Json = json.load(file)
        return state["containers"], state["sandboxes"]

    def describe(self) -> list[tuple[Json, list[Json]]]:
        """Return each pod with its containers, for the API."""
        containers, _ = self.read_runtime_state()
        return [
            (pod, [container for container in containers if uid_of(container) == uid]) for uid, pod in self.pods.items()
        ]

    def sync(self) -> None:
        """Run one round."""
        self.due = RELIST
        # Before the pods are read: a list may arrive in between.
        self.ready = self.standalone or self.assigned.listed
        self.pods = {**read_manifests(self.node), **self.assigned.pods}
        containers, sandboxes = self.read_runtime_state()
        self.stop_others(containers, sandboxes)
        # Of several pods with the same full name only one runs; the others wait until it is gone.
        alive = [container for container in containers if container["state"] == RUNNING]
        alive += [sandbox for sandbox in sandboxes if sandbox["state"] == READY]
        # A pod that an earlier kubelet has left holds no name (pod_workers.go, allowStaticPodStart).
        alive = [item for item in alive if uid_of(item) in self.started]
        uid_by_name = {full_name(item["labels"]): uid_of(item) for item in alive if uid_of(item) not in self.pods}
        for item in alive:
            uid_by_name.setdefault(full_name(item["labels"]), uid_of(item))
        for uid, pod in self.pods.items():
            name = (pod["metadata"]["namespace"], pod["metadata"]["name"])
            if uid_by_name.setdefault(name, uid) == uid:
                self.started.add(uid)
                pod_sandboxes = [sandbox for sandbox in sandboxes if uid_of(sandbox) == uid]
                self.run_pod(
                    uid, pod, [container for container in containers if uid_of(container) == uid], pod_sandboxes
                )
            else:
                log(f"pod {name[1]} waits: another pod of the same name exists")

    def stop_others(self, containers: list[Json], sandboxes: list[Json]) -> None:
        """Stop, then remove pods that neither a manifest nor the API names: containers first, then the sandbox.

        The pod's logs are removed with its last container; a real kubelet removes them then, or up to a minute later.
        The dead containers stay for a while, because a pod of the same manifest has the same uid and continues their
        back-off.
        """
        busy = {uid_of(container) for container in containers if container["state"] == RUNNING}
        kept: set[str] = set()
        for container in containers:
            if uid_of(container) in self.pods:
                continue
            if not self.ready:
                pod_name = container["labels"]["io.kubernetes.pod.name"]
                log(f"skipping delete of {pod_name} because sources aren't ready yet")
                self.due = min(self.due, 2.0)
            elif container["state"] == RUNNING:
                grace = float(container["annotations"]["io.kubernetes.pod.terminationGracePeriod"])
                ask({"op": "stop", "id": container["id"], "grace": grace})
            elif uid_of(container) not in busy:
                shutil.rmtree(os.path.dirname(os.path.dirname(container["logPath"])), ignore_errors=True)
                seconds_left = int(container["finishedAt"]) / 1e9 + DEAD_KEPT - time.time()
                if seconds_left <= 0:
                    ask({"op": "remove", "id": container["id"]})
                else:
                    self.due = min(self.due, seconds_left)
                    kept.add(uid_of(container))
        for sandbox in sandboxes:
            if uid_of(sandbox) in self.pods or uid_of(sandbox) in busy or not self.ready:
                continue
            if sandbox["state"] != READY and uid_of(sandbox) in kept:
                continue
            if sandbox["state"] == READY:
                ask({"op": "stopp", "id": sandbox["id"]})
            else:
                ask({"op": "rmp", "id": sandbox["id"]})

    def run_pod(self, uid: str, pod: Json, containers: list[Json], sandboxes: list[Json]) -> None:
        """Start the containers that should run, in a sandbox that is ready."""
        if time.monotonic() < self.retry_at.get(uid, 0.0):
            self.due = min(self.due, MOUNT_RETRY)
            return
        for container in pod["spec"]["containers"]:
            instances = [
                instance for instance in containers if instance["metadata"]["name"] == container["name"]
            ]  # newest first
            # Keep one dead container for its log (MaxPerPodContainer), next to the running one.
            is_running = bool(instances) and instances[0]["state"] == RUNNING
            kept_count = 2 if is_running else 1
            for old in instances[kept_count:]:
                if old["state"] != RUNNING:
                    ask({"op": "remove", "id": old["id"]})
            if is_running or (instances and not self.may_restart(uid, pod, instances[0])):
                continue
            attempt = instances[0]["metadata"]["attempt"] + 1 if instances else 0
            try:
                prepare_volumes(pod)
            except (VolumeError, OSError) as error:
                log(f"FailedMount: MountVolume.SetUp failed for pod {pod['metadata']['name']}: {error}")
                self.retry_at[uid] = time.monotonic() + MOUNT_RETRY
                self.due = min(self.due, MOUNT_RETRY)
                return
            sandbox_id = next((sandbox["id"] for sandbox in sandboxes if sandbox["state"] == READY), "")
            if not sandbox_id:
                sandbox_attempt = sandboxes[0]["metadata"]["attempt"] + 1 if sandboxes else 0
                sandbox_id = ask({"op": "sandbox", "pod": pod, "attempt": sandbox_attempt})["id"]
                sandboxes = [{"id": sandbox_id, "state": READY}, *sandboxes]
            wanted = {"pod": pod, "container": container, "attempt": attempt, "sandbox": sandbox_id}
            answer = ask({"op": "start", **wanted})
            log(f"started {container['name']} of {pod['metadata']['name']}, attempt {attempt}: {answer}")

    def may_restart(self, uid: str, pod: Json, last: Json) -> bool:
        """Apply the restart policy and the back-off: at once, then after 10 s, doubling to 5 minutes."""
        policy = pod["spec"].get("restartPolicy", "Always")
        if policy == "Never" or (policy == "OnFailure" and last["exitCode"] == 0):
            return False
        key = (uid, last["metadata"]["name"])
        finished = int(last["finishedAt"]) / 1e9
        wait = self.back_off.get(key, 0.0)
        if finished - int(last["createdAt"]) / 1e9 > BACK_OFF_RESET:
            wait = 0.0
        seconds_left = finished + wait - time.time()
        if seconds_left > 0:
            self.due = min(self.due, seconds_left + 0.05)
            return False
        self.back_off[key] = min(max(wait * 2, BACK_OFF_FIRST), BACK_OFF_MOST)
        return True

    def run(self) -> None:
        """Run forever."""
        if not self.standalone:
            self.status.start()
            self.assigned.start()
        state = kernel.DirectoryWatch(STATE)
        manifests = None
        while True:
            if manifests is None and os.path.isdir(MANIFESTS):
                manifests = kernel.DirectoryWatch(MANIFESTS)
            try:
                self.sync()
            except (OSError, ValueError) as error:
                log(f"sync failed: {error}")
                self.due = 1.0
            self.status.poke()
            due = self.due if manifests else min(self.due, 1.0)
            select.select([watch.fd for watch in (state, manifests, self.assigned) if watch], [], [], due)
            time.sleep(0.01)  # combines simultaneous changes
            state.drain()
            self.assigned.drain()
            if manifests and manifests.drain():
                manifests.close()
                manifests = None


def uid_of(container: Json) -> str:
    """Return the uid of a container's pod."""
    return str(container["labels"]["io.kubernetes.pod.uid"])


def full_name(labels: Json) -> tuple[str, str]:
    """Return the pod's namespace and name."""
    return labels["io.kubernetes.pod.namespace"], labels["io.kubernetes.pod.name"]


def main(argv: list[str]) -> int:
    """Run the kubelet."""
    kernel.set_process_name("kubelet")
    threading.current_thread().name = "kubelet"
    Kubelet().run()
    return len(argv)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
