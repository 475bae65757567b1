"""The level *cluster*: `runbook run` restores the snapshot on a lab, is killed in the outage, and is resumed.

The lab has real sshd and etcd. Its kubelets and API servers are stand-ins, which cannot decode real objects.
So the level *api* checks the objects, and this level checks the procedure and the data of each member.
"""

import contextlib
import json
import time
from pathlib import Path

import yaml

from runbook.base.clock import seconds_between
from runbook.base.errors import Refused, Unavailable
from runbook.base.text import duration, plural
from runbook.drill.level_data import QUOTA, RESTORE_TIMEOUT, count_by_kind, describe_differences
from runbook.drill.record import DrillRecord, Json
from runbook.drill.sandbox import RUNBOOK, Sandbox
from runbook.engine.runs import journal
from runbook.engine.runs.entries import StepChange
from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.lab.fill import connect_etcd
from runbook.operate.registry import procedure_for_plan
from runbook.operate.replay import replay
from runbook.plan.drill_plan import Drill
from runbook.plan.events import Event
from runbook.plan.file.load import load
from runbook.plan.plan import Cluster
from runbook.plan.step import Effect
from runbook.snapshots.sources.opening.opener import OpenedSnapshot

LARGE_SNAPSHOT_BYTES = 1 << 30
"""Bytes: half of etcd's default quota."""
ENCRYPTION_CONFIG_PATH = "/etc/kubernetes/pki/encryption.yaml"
REPLACE_LAB = ("--ignore-check", "cluster-in-use")
"""The option with which `run` replaces a new lab's own cluster with the snapshot's cluster."""


def run_level(sandbox: Sandbox, drill: Drill, programs: Path, snapshot: OpenedSnapshot, record: DrillRecord) -> None:
    """Boot a lab with the etcd in the directory ``programs``, and restore. Raises Refused and Unavailable."""
    nodes = drill.nodes or len(snapshot.content.members) or 1
    try:
        with record.phase("lab"):
            lab = Lab.up(sandbox.lab_name(), nodes=nodes, etcd=str(programs), disk=disk_size_for(snapshot), wait=180)
            configure(lab, drill.encryption_config, snapshot.path.stat().st_size)
    except LabError as error:
        raise Unavailable(str(error), reference="drill-machine-failed") from error
    plan = sandbox.directory / "plan.yaml"
    plan.write_text(json.dumps(restore_plan(lab, "drill", snapshot.path, lab.dir)))
    with record.phase("procedure"):
        _kill_and_resume(sandbox, plan)
    journal_file = next(sandbox.directory.glob("state/runs/*/journal.jsonl"))
    record.run = {"nodes": nodes, **_measure_run(journal_file)}
    outage = duration(record.run["outage_seconds"])
    times = f"outage {outage}; controllers stopped {duration(record.run['controllers_stopped_seconds'])}"
    record.note("procedure", "passed", f"the restore was killed and resumed on a {nodes}-node lab; {times}")
    lab.in_operator(lambda: _compare(lab, snapshot, record))


def disk_size_for(snapshot: OpenedSnapshot) -> str:
    """Return the size of each host's disk, in bytes."""
    return str((6 << 30) + 3 * snapshot.path.stat().st_size)


def restore_plan(lab: Lab, name: str, snapshot: Path, ssh: Path) -> Json:
    """Return a plan for the lab. ``ssh`` is a directory with the lab's key and known hosts."""
    spec = {
        "snapshot": {"from": snapshot.as_uri()},
        "nodes": [{"name": node.name, "host": node.ip, "peerURLs": [node.url(2380)]} for node in lab.nodes],
        "ssh": {"identityFile": str(ssh / lab.identity.name), "knownHostsFile": str(ssh / lab.known_hosts.name)},
        "cluster": {"bumpRevision": Cluster.bump_revision},  # the comparison must know the restored revision
        "verify": {"nodesReady": False, "pods": False},
    }
    return {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": name}, "spec": spec}


def configure(lab: Lab, keys: Path | None, size: int) -> None:
    """Give the lab's hosts the encryption keys and, for a large snapshot, a larger quota.

    The restore refuses a snapshot that the hosts have no keys for, or that exceeds etcd's quota.
    """
    for host in lab.nodes:
        if keys:
            install(lab, host.name, ENCRYPTION_CONFIG_PATH, keys.read_text("utf-8"))
            _add_flag(lab, host.name, "kube-apiserver", f"--encryption-provider-config={ENCRYPTION_CONFIG_PATH}")
        if size > LARGE_SNAPSHOT_BYTES:
            _add_flag(lab, host.name, "etcd", f"--quota-backend-bytes={QUOTA}")
    lab.wait_healthy(180)


def _add_flag(lab: Lab, host: str, component: str, flag: str) -> None:
    manifest = f"/etc/kubernetes/manifests/{component}.yaml"
    pod = yaml.safe_load(lab.exec(host, ["cat", manifest], check=True).stdout)
    pod["spec"]["containers"][0]["command"].append(flag)
    old = lab.exec(host, ["crictl", "ps", "-q", "--name", component], check=True).stdout.split()
    install(lab, host, manifest, json.dumps(pod))
    lab.exec(host, ["crictl", "stop", *old])  # open watches would keep it for 30 s


def install(lab: Lab, host: str, path: str, text: str, mode: str = "600") -> None:
    """Write a file on a host of the lab. Raises LabError."""
    lab.exec(host, ["install", "-D", "-m", mode, "/dev/stdin", path], text, check=True)


def _kill_and_resume(sandbox: Sandbox, plan: Path) -> None:
    """Kill `run` once the first host has the restored data in place."""
    env = {"RUNBOOK_STATE_DIR": str(sandbox.directory / "state")}
    swap_step = procedure_for_plan(load(plan)).effects[Effect.REPLACES_DATA]
    swapped = {"event": Event.END, "step": swap_step}.items()
    process = sandbox.start("runbook", [*RUNBOOK, "run", plan, "--yes", "--output=json", *REPLACE_LAB], env)
    limit = time.monotonic() + RESTORE_TIMEOUT
    while not any(swapped <= event.items() for event in _read_events(sandbox)):
        if sandbox.wait(process, 0.1) is not None or time.monotonic() > limit:
            raise _failure(sandbox)
    if process.poll() is not None:
        raise _failure(sandbox)
    process.kill()
    process.wait()
    resume = sandbox.start("runbook", [*RUNBOOK, "resume", "--output=json"], env)
    if sandbox.wait(resume, RESTORE_TIMEOUT) != 0:
        raise _failure(sandbox)


def _read_events(sandbox: Sandbox) -> list[Json]:
    events = []
    for line in sandbox.log_path("runbook").read_bytes().splitlines():
        with contextlib.suppress(ValueError):  # a message for people, or a line that is still being written
            if line.startswith(b"{"):
                events.append(json.loads(line))
    return events


def _failure(sandbox: Sandbox) -> Refused:
    events = _read_events(sandbox)
    last = events[-1] if events else {}
    reason = last.get("error") or last.get("message") or "no output"
    return Refused(f"the restore on the lab failed: {reason}", reference="drill-procedure-failed")


def _measure_run(file: Path) -> Json:
    """Return the outage and each step in seconds, and the head of the journal's chain."""
    history = replay(journal.read(file)[0])
    changes = history.entries(StepChange)
    began = {entry.step: entry.time for entry in reversed(changes)}
    return {
        "id": history.run_id,
        "outage_seconds": round(sum(seconds_between(down, up) for down, up in history.outages if up), 3),
        "controllers_stopped_seconds": history.controllers_stopped_seconds(),
        "steps": {entry.step: round(seconds_between(began[entry.step], entry.time), 3) for entry in changes},
        "journal_head": journal.head_sha256(history.lines),
    }


def _compare(lab: Lab, snapshot: OpenedSnapshot, record: DrillRecord) -> None:
    """Ask each member itself, at the revision that the restore gave the snapshot."""
    revision = snapshot.content.revision + Cluster().bump_revision
    for host in lab.nodes:
        with contextlib.closing(connect_etcd(lab, host)) as etcd:
            mismatch = describe_differences(snapshot.content.kinds, count_by_kind(etcd, revision))
        saw = mismatch or f"{host.name} serves all {plural(snapshot.content.keys, 'key')}"
        record.judge(f"member/{host.name}", not mismatch, saw)
