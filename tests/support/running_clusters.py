"""Healthy hosts whose etcd holds a given cluster, and plans that restore a given one."""

import base64
import json
import re
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.copies.better_copies import BetterCopy, Comparison
from runbook.hosts.programs.key_listing import LIST_SCRIPT
from runbook.plan.check import Check, CheckList
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan, Snapshot, StoreLocation
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.preflight.newer_disk import CopySearch
from runbook.restore.checks.runner import inspect
from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.summary import summarize
from runbook.snapshots.sources.copies.copy import Copy
from tests.support.cluster_data import Keys, snapshot_of
from tests.support.fake.clock import FakeClock
from tests.support.healthy_cluster import (
    LIVING,
    MEMBER,
    NAMES,
    PLAN,
    RUN_INPUTS,
    Change,
    HealthyHosts,
    change_answer,
    fixed_answer,
)

INSTALLED = (
    "minions m1",
    "namespaces default",
    "namespaces kube-system",
    "configmaps default/kube-root-ca.crt",
    "configmaps kube-node-lease/kube-root-ca.crt",
    "configmaps kube-public/cluster-info",
    "configmaps kube-system/kubeadm-config",
    "secrets kube-system/bootstrap-token-abcdef",
    "serviceaccounts default/default",
    "services/specs default/kubernetes",
    "daemonsets kube-system/kube-proxy",
    "pods kube-system/etcd-m1",
)
"""Objects that `kubeadm init` leaves, each as its place in etcd and its name."""
ORDERS = "configmaps default/orders"


def serve(keys: Keys, hosts: Sequence[str] = NAMES) -> Change:
    """Answer the questions for a cluster's identity from these keys."""

    def change(target: Target, command: Command, result: Result) -> Result:
        words = command.unmasked_argv()
        if target.name not in hosts or "get" not in words or "--rev=0" not in words:
            return result
        key = words[words.index("get") + 1].encode()
        pair = {"key": base64.b64encode(key).decode(), "value": base64.b64encode(keys.get(key, b"")).decode()}
        return Result(0, json.dumps({"header": {}} | ({"kvs": [pair]} if key in keys else {})))

    return change


def lose_leader(target: Target, command: Command, result: Result) -> Result:
    return replace(result, out=re.sub(r'"leader": \d+', '"leader": 0', result.out))


def serve_objects(objects: Sequence[str]) -> Change:
    """Let the first member list these objects for the cluster."""
    rows = [name.replace(" ", f" {revision} {revision} ") for revision, name in enumerate(objects, 2)]
    listing = "\n".join(["plain", *rows, f"page {LIVING} {MEMBER} end {len(rows)} /registry/z", ""])
    return change_answer(LIST_SCRIPT, fixed_answer(listing), on="m1")


def plan_restoring(keys: Keys, directory: Path) -> Plan:
    path = directory / "etcd.db"
    path.write_bytes(snapshot_of(keys))
    return replace(PLAN, snapshot=Snapshot(f"file://{path}", path))


def judge_alone(check: Check, plan: Plan, *changes: Change, inputs: RunInputs = RUN_INPUTS) -> list[Finding]:
    """Run only this check on the nodes."""
    targets = [Target(plan, inputs, node) for node in plan.nodes]
    return inspect(CheckList("alone", (check,)), plan, inputs, HealthyHosts(plan, changes), targets, FakeClock())


def choose_latest(plan: Plan) -> Plan:
    """Return the plan as if its snapshot had been chosen from a store, and fetched."""
    store = StoreLocation("s3://backups/prod")
    source = f"{store.url}?latest=verified"
    return plan.with_snapshot(replace(plan.as_restore.snapshot, source=source, store=store, name="a.db.zst"))


def find_newer_orders(*_: object) -> CopySearch:
    summary = summarize(Changes([b"/registry/configmaps/default/orders"]))
    return CopySearch(Comparison([BetterCopy(Copy("member://freshest", revision=LIVING), summary)]))


def find_on_disks(patch: pytest.MonkeyPatch, search: Callable[..., CopySearch] = find_newer_orders) -> None:
    """Let this function stand for the search of the hosts, which needs real ones."""
    patch.setattr("runbook.restore.checks.preflight.newer_disk.search_hosts", search)
