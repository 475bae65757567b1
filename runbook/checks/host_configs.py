"""The hosts' configuration, for the checks that judge it. They all ask the same command, which runs only once."""

from __future__ import annotations

from collections.abc import Mapping

from runbook.base.untrusted import ParseError
from runbook.cluster.host_config import HostConfig, MemberConfig
from runbook.model.check import Answers, heard
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.supervisors.kubeadm import control_plane
from runbook.supervisors.kubeadm.control_plane import ControlPlane
from runbook.supervisors.registry import supervisor


def read_config(n: Target) -> Command:
    """Return the question for the host's configuration."""
    return supervisor(n).read_config()


def config_of(plan: Plan, node: Node, result: Result) -> HostConfig:
    """Parse a host's answer to :func:`read_config`."""
    return supervisor(Target(plan, RunInputs(), node)).parse_config(result)


def plane_of(plan: Plan) -> ControlPlane | None:
    """Return what the bundle says; None if it was not fetched or is unusable, which other findings report."""
    try:
        return control_plane.of(bundle) if (bundle := plan.restore.snapshot.bundle) else None
    except ParseError:
        return None


def member_configs(plan: Plan, answers: Answers, index: int = 0) -> Mapping[str, MemberConfig]:
    """Return each member's settings, if readable. ``index`` is the place of :func:`read_config` in ``asks``."""
    found = {node.name: config_of(plan, node, results[index]).member for node, results in heard(answers, plan.members)}
    return {name: member for name, member in found.items() if member}
