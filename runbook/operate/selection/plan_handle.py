"""A plan's file in the place of a run's ID: how it is read, and which runs are its own."""

import contextlib
import os
from dataclasses import replace
from pathlib import Path

from runbook.plan.file import load as planfile
from runbook.plan.file.problems import PlanErrors
from runbook.plan.plan import Plan

_UNUSED_SOURCE = "s3://bucket/snapshot.db"
"""Goes with every other key of ``spec.snapshot``. Nothing reads it."""


def is_plan_file(argument: str) -> bool:
    """Return True for an existing file, or a name like a plan's."""
    return argument.endswith((".yaml", ".yml")) or os.path.isfile(argument)


def load_handle(file: Path) -> Plan:
    """Load a plan for its name and its hosts. It may leave its source to ``--snapshot``. Raises PlanErrors."""
    try:
        return planfile.load_with_warnings(file, started=True)[0]
    except PlanErrors:
        with contextlib.suppress(PlanErrors):
            plan, _ = planfile.load_with_warnings(file, started=True, snapshot=_UNUSED_SOURCE)
            return replace(plan, is_from_own_file=False)  # no command may get the unused source
        raise


def start_time_in(run_id: str) -> str:
    """Return the time in a run's ID, as a text that sorts like the time."""
    return run_id.rpartition("-")[0].rpartition("-")[2]


def with_nodes_of(plan: Plan, other: Plan) -> Plan:
    """Return the plan with the other's addresses and logins, if that has the same nodes."""
    has_same_nodes = {node.name for node in plan.nodes} == {node.name for node in other.nodes}
    return replace(plan, nodes=other.nodes) if has_same_nodes else plan


def is_same_operation(plan: Plan, run_plan: Plan) -> bool:
    """Return True if both restore the same members, or make the same repairs on them.

    A name is not enough: kubeadm calls every cluster `kubernetes`, and triage gives all its plans one name. The whole
    text is too much, because a run may have ``--snapshot``, and the file may have been edited since.
    """
    if _list_repairs(plan) != _list_repairs(run_plan):
        return False
    return not _peer_urls(plan).isdisjoint(_peer_urls(run_plan))


def shares_a_host(plan: Plan, run_plan: Plan) -> bool:
    """Return True if both reach a node by the same route. Clusters in separate networks may have equal peer URLs."""
    routes = {(node.host, node.ssh.port, node.ssh.jump) for node in plan.nodes}
    return any((node.host, node.ssh.port, node.ssh.jump) in routes for node in run_plan.nodes)


def _list_repairs(plan: Plan) -> list[str]:
    return [f"{repair.verb} {repair.target}" for repair in plan.repair]


def _peer_urls(plan: Plan) -> set[str]:
    return {url for node in plan.nodes for url in node.peer_urls}
