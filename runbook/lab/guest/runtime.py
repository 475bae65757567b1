"""A stand-in for containerd, part of a host's first process: starts, stops and records containers and sandboxes.

A container here is one process in its own mount namespace. Its root file system has the host's programs, and of the
host's data only the manifest's volumes. Its state is written to files for `crictl`. Container images do not exist: the
first word of the command is looked up among the lab's programs (real etcd, stand-ins for the rest), then among the
host's; a container without a command sleeps. A pod's sandbox is only a record: nothing here needs the process that
holds a real one's namespaces.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import sys
import time
import traceback
from typing import Any

from runbook.lab.guest import kernel
from runbook.lab.guest.wire import EXITED, NOTREADY, PROGRAMS, READY, ROOT, RUNNING, STATE, hostname

PATH = f"{PROGRAMS}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
Json = dict[str, Any]


class Runtime:
    """All containers and sandboxes of this host, by id."""

    def __init__(self) -> None:
        self.containers: dict[str, Json] = {}
        self.sandboxes: dict[str, Json] = {}
        self.kill_at: dict[str, float] = {}  # id → monotonic time of the SIGKILL
        os.makedirs(STATE, mode=0o700, exist_ok=True)  # like containerd's socket: only for root
        self.publish()

    def run_sandbox(self, pod: Json, attempt: int) -> str:
        """Create a sandbox for a pod, with the labels that the kubelet gives it: the pod's own, and its names."""
        meta = pod["metadata"]
        sandbox_id = os.urandom(32).hex()
        self.sandboxes[sandbox_id] = {
            "id": sandbox_id,
            "metadata": {"name": meta["name"], "uid": meta["uid"], "namespace": meta["namespace"], "attempt": attempt},
            "state": READY,
            "createdAt": str(time.time_ns()),
            "labels": {**(meta.get("labels") or {}), **pod_labels(meta)},
            "annotations": dict(meta.get("annotations") or {}),
            "runtimeHandler": "",
        }
        self.publish()
        return sandbox_id

    def kill_inside(self, sandbox: str) -> None:
        """Kill the containers in a sandbox without a grace period, as containerd does before it stops one."""
        for container_id, container in self.containers.items():
            if container["podSandboxId"] == sandbox:
                self.stop(container_id, 0.0)

    def stop_sandbox(self, sandbox_id: str) -> bool:
        """Mark a sandbox as not ready once nothing runs in it; return False until then."""
        if any(
            container["podSandboxId"] == sandbox_id and container["state"] == RUNNING
            for container in self.containers.values()
        ):
            return False
        if self.sandboxes[sandbox_id]["state"] == READY:
            self.sandboxes[sandbox_id]["state"] = NOTREADY
            self.publish()
        return True

    def remove_sandbox(self, sandbox_id: str) -> None:
        """Remove a stopped sandbox that has no containers any more."""
        if self.sandboxes[sandbox_id]["state"] == READY or any(
            container["podSandboxId"] == sandbox_id for container in self.containers.values()
        ):
            raise ValueError(f"sandbox {sandbox_id} is in use: stop it first")
        del self.sandboxes[sandbox_id]
        self.publish()

    def start(self, pod: Json, container: Json, attempt: int, sandbox: str) -> str:
        """Start one container of a pod (the manifest's, with metadata.uid); return its id."""
        if self.sandboxes[sandbox]["state"] != READY:
            raise ValueError(f"sandbox {sandbox} is not ready")
        meta = pod["metadata"]
        container_id = os.urandom(32).hex()
        folder = f"{ROOT}/var/log/pods/{meta['namespace']}_{meta['name']}_{meta['uid']}/{container['name']}"
        os.makedirs(folder, exist_ok=True)
        number = attempt
        while os.path.exists(log := f"{folder}/{number}.log"):  # as the real kubelet, after its containers were removed
            number += 1
        pid = os.fork()
        if pid == 0:
            become_container(pod, container, container_id, log)
        now = time.time_ns()
        self.containers[container_id] = {
            "id": container_id,
            "podSandboxId": sandbox,
            "metadata": {"name": container["name"], "attempt": attempt},
            "image": {
                "image": container.get("image", ""),
                "annotations": {},
                "userSpecifiedImage": container.get("image", ""),
            },
            "imageRef": container.get("image", ""),
            "state": RUNNING,
            "createdAt": str(now),
            "labels": {"io.kubernetes.container.name": container["name"], **pod_labels(meta)},
            "annotations": {
                "io.kubernetes.container.restartCount": str(attempt),
                "io.kubernetes.pod.terminationGracePeriod": str(grace_period(pod)),
            },
            "pid": pid,
            "logPath": log,
            "finishedAt": "0",
            "exitCode": 0,
        }
        self.publish()
        return container_id

    def stop(self, container_id: str, grace: float) -> None:
        """Ask a container to end, and kill it after `grace` seconds; a second call may only shorten the wait.

        Without a grace period it is killed at once (containerd, `container_stop.go`).
        """
        container = self.containers[container_id]
        if container["state"] != RUNNING:
            return
        deadline = time.monotonic() + grace
        if container_id not in self.kill_at or grace <= 0:
            self._signal(container, signal.SIGTERM if grace > 0 else signal.SIGKILL)
        self.kill_at[container_id] = min(deadline, self.kill_at.get(container_id, deadline))

    def kill_overdue(self) -> float | None:
        """Kill containers after their grace period; return the seconds until the next is due, None if none waits."""
        now = time.monotonic()
        for container_id, due in list(self.kill_at.items()):
            if due <= now:
                self._signal(self.containers[container_id], signal.SIGKILL)
                self.kill_at[container_id] = now + 5
        return max(0.0, min(self.kill_at.values()) - now) if self.kill_at else None

    def _signal(self, container: Json, number: int) -> None:
        """Send the signal once: a second SIGTERM ends an API server at once, without waiting for its watches."""
        for send in (os.killpg, os.kill):  # it may not be a process group yet: then only the process
            with contextlib.suppress(ProcessLookupError):
                send(container["pid"], number)
                return

    def ended(self, pid: int, status: int) -> Json | None:
        """Record that process `pid` has ended; return its container, if any."""
        for container_id, container in self.containers.items():
            if container["pid"] == pid and container["state"] == RUNNING:
                code = os.waitstatus_to_exitcode(status)
                container.update(
                    state=EXITED, finishedAt=str(time.time_ns()), exitCode=code if code >= 0 else 128 - code
                )
                self.kill_at.pop(container_id, None)
                self.publish()
                return container
        return None

    def remove(self, container_id: str) -> None:
        """Remove a container that has ended."""
        if self.containers[container_id]["state"] == RUNNING:
            raise ValueError(f"container {container_id} is running: stop it first")
        del self.containers[container_id]
        self.publish()

    def publish(self) -> None:
        """Write the state atomically, by rename: `all.json` with everything, and the prepared output of `crictl`.

        `ps.txt` and `pods.txt` have a line for each container or sandbox: id, state, labels, a tab, and its JSON.
        """
        containers = sorted(self.containers.values(), key=lambda container: int(container["createdAt"]), reverse=True)
        sandboxes = sorted(self.sandboxes.values(), key=lambda sandbox: int(sandbox["createdAt"]), reverse=True)
        shown = [{key: value for key, value in container.items() if key not in HIDDEN} for container in containers]
        texts = {
            "pods.txt": "".join(map(format_line, sandboxes)),
            "ps.txt": "".join(map(format_line, shown)),
            "pids.txt": "".join(f"{container['id']} {container['pid']}\n" for container in containers),
            "all.json": json.dumps({"containers": containers, "sandboxes": sandboxes}),
        }
        for name, text in texts.items():
            with open(f"{STATE}/.{name}", "w") as file:
                file.write(text)
            os.rename(f"{STATE}/.{name}", f"{STATE}/{name}")


HIDDEN = ("pid", "logPath", "finishedAt", "exitCode")
"""Fields of a container that `crictl ps` does not print."""


def pod_labels(meta: Json) -> dict[str, str]:
    """Return the labels by which the kubelet recognises a pod's containers and sandboxes."""
    return {f"io.kubernetes.pod.{key}": meta[key] for key in ("name", "namespace", "uid")}


def format_line(item: Json) -> str:
    """Return one line of `ps.txt` or `pods.txt`."""
    labels = " ".join(f"{key}={value}" for key, value in item["labels"].items())
    return f"{item['id']} {item['state']} {labels}\t{json.dumps(item)}\n"


def grace_period(pod: Json) -> int:
    """Return the pod's termination grace period in seconds; Kubernetes' default is 30."""
    value = pod["spec"].get("terminationGracePeriodSeconds")
    return 30 if value is None else int(value)


def expand_variables(text: str, variables: dict[str, str]) -> str:
    """Resolve ``$(NAME)`` and ``$$`` as a kubelet does; an unknown reference stays."""

    def resolve(reference: re.Match[str]) -> str:
        name = reference[1]
        return variables.get(name, reference[0]) if name else "$"

    return re.sub(r"\$\$|\$\(([^)]*)\)", resolve, text)


def become_container(pod: Json, container: Json, container_id: str, log: str) -> None:
    """Become the container's program; never returns."""
    try:
        os.setsid()
        out = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o640)
        os.dup2(out, 1)
        os.dup2(out, 2)
        if not ROOT:
            kernel.unshare(kernel.CLONE_NEWNS)
            kernel.make_private()
            enter_root(pod, container, container_id)
        signal.pthread_sigmask(signal.SIG_SETMASK, set())
        signal.set_wakeup_fd(-1)
        argv = [str(word) for word in (container.get("command") or []) + (container.get("args") or [])]
        # All hosts share this machine's cores, and idle threads of Go spin.
        env = {"PATH": PATH, "HOSTNAME": hostname(), "GOMAXPROCS": "1"}
        if ROOT:
            env = {**os.environ, **env}
        variables: dict[str, str] = {}
        for variable in container.get("env") or []:
            variables[variable["name"]] = expand_variables(str(variable.get("value", "")), variables)
        env.update(variables)
        argv = [expand_variables(word, variables) for word in argv] or ["sleep", "infinity"]
        if "heartbeat-interval" not in str(argv):  # halves the cost of an idle etcd; elections take as long as ever
            env.setdefault("ETCD_HEARTBEAT_INTERVAL", "200")
        argv += bootstrap_args(container["name"])
        give_up_root(pod, container)
        os.execvpe(argv[0], argv, env)  # noqa: S606 - no shell is needed
    except BaseException:
        traceback.print_exc()
        sys.stderr.flush()
    finally:
        os._exit(128)  # containerd's code for a container that could not be started


def enter_root(pod: Json, container: Json, container_id: str) -> None:
    """Enter a new root: the host's programs, otherwise empty directories, and the volumes."""
    root = f"/run/runbook-lab/roots/{container_id}"
    os.makedirs(root)
    kernel.mount("tmpfs", root, "tmpfs", 0, "mode=0755,size=1g")
    for name in ("usr", "opt/runbook-lab", "proc", "dev", "sys"):
        os.makedirs(f"{root}/{name}")
        kernel.bind(f"/{name}", f"{root}/{name}")
    for name in ("bin", "sbin", "lib", "lib32", "lib64"):
        if os.path.islink(f"/{name}"):
            os.symlink(os.readlink(f"/{name}"), f"{root}/{name}")
        elif os.path.isdir(f"/{name}"):
            os.mkdir(f"{root}/{name}")
            kernel.bind(f"/{name}", f"{root}/{name}")
    os.makedirs(f"{root}/tmp")  # noqa: S108 - the container's own
    os.chmod(f"{root}/tmp", 0o1777)  # noqa: S103, S108 - the mode of any /tmp
    os.makedirs(f"{root}/etc")
    for name in ("passwd", "group", "hosts", "nsswitch.conf", "resolv.conf"):
        if os.path.exists(f"/etc/{name}"):
            open(f"{root}/etc/{name}", "w").close()
            kernel.bind(f"/etc/{name}", f"{root}/etc/{name}", read_only=True)
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or []}
    for mount in container.get("volumeMounts") or []:
        volume = volumes[mount["name"]]
        source = (volume.get("hostPath") or {}).get("path")
        target = root + mount["mountPath"]
        if source is None:  # emptyDir and similar volumes
            os.makedirs(target, exist_ok=True)
        elif os.path.isdir(source):
            os.makedirs(target, exist_ok=True)
            kernel.bind(source, target, read_only=bool(mount.get("readOnly")))
        else:
            os.makedirs(os.path.dirname(target), exist_ok=True)
            open(target, "a").close()
            kernel.bind(source, target, read_only=bool(mount.get("readOnly")))
    kernel.pivot_root(root)


def bootstrap_args(name: str) -> list[str]:
    """Return extra arguments for etcd's first start, with which all members of a new lab start at once.

    kubeadm starts the first member alone and lets the others join one by one, and its manifests keep those flags. Go's
    flag parser takes the last of equal flags. The file is removed once the lab is up.
    """
    try:
        with open(f"{ROOT}/opt/runbook-lab/etc/bootstrap-{name}") as file:
            return file.read().split()
    except FileNotFoundError:
        return []


def give_up_root(pod: Json, container: Json) -> None:
    """Apply the user, the groups and the access to files in securityContext; the container's override the pod's."""
    context = {**(pod["spec"].get("securityContext") or {}), **(container.get("securityContext") or {})}
    group = context.get("runAsGroup")
    user = context.get("runAsUser")
    if "ALL" in context.get("capabilities", {}).get("drop", ()):
        kernel.prctl(kernel.PR_CAPBSET_DROP, kernel.CAP_DAC_OVERRIDE)
        kernel.prctl(kernel.PR_CAPBSET_DROP, kernel.CAP_DAC_READ_SEARCH)
    if user is not None or group is not None:
        os.setgroups([int(number) for number in context.get("supplementalGroups", ())])
        os.setgid(int(group or 0))
        os.setuid(int(user or 0))
