"""The limit on absent nodes."""

from collections.abc import Collection, Sequence

from runbook.base.errors import NextStep, RepeatCommand, UsageError
from runbook.base.pasting import Prose
from runbook.base.text import plural
from runbook.plan.command_lines import advise_after_lost_quorum
from runbook.plan.plan import Plan


def may_be_absent(plan: Plan, names: Collection[str]) -> bool:
    """Return True if a restore can do without these nodes: they are members, and the others have a quorum.

    An API server on a host of its own uses the other members too, so a restore must be able to stop it.
    """
    members = {node.name for node in plan.members}
    return members >= set(names) and 2 * len(names) < len(members)


def require_all_fresh_hosts(names: Sequence[str]) -> None:
    """Raise UsageError if a restore on new machines is to go on without some of them."""
    if names:
        raise UsageError(
            f"--without {names[0]}: a restore on new machines needs all of them",
            reference="node-needed",
            facts="nothing was changed",
            meaning="a machine that fails has no data yet, so another one can take its place in a new plan",
            next=(
                NextStep(
                    Prose("if a run has begun, roll it back with that option; then write a plan for other machines")
                ),
            ),
        )


def require_absent_minority(plan: Plan, names: Sequence[str], run_id: str = "") -> None:
    """Raise UsageError if the plan lacks one of these nodes, or if they are not a minority of its nodes.

    ``run_id`` is the ID of a run that has begun. Triage does not examine the hosts of such a run.
    """
    if plan.repair:  # it needs an API server's host only for a step there
        api_only_names = {node.name for node in plan.api_only_hosts}
        names = [name for name in names if name not in api_only_names]
    _require_api_hosts_present(plan, names)
    _require_known_members(plan, names)
    _require_enough_members(plan, names, run_id)


def _require_api_hosts_present(plan: Plan, names: Sequence[str]) -> None:
    needed_nodes = plan.api_only_hosts
    if not (plan.is_stacked or plan.repair) and all(node.name in names for node in plan.api_hosts):
        needed_nodes = plan.api_hosts
    needed_api_hosts = [node.name for node in needed_nodes if node.name in names]
    if needed_api_hosts:
        raise UsageError(
            f"--without {needed_api_hosts[0]}: that host has an API server, which the run must be able to stop",
            reference="node-needed",
            facts="nothing was changed",
            meaning="that API server would use the restored etcd before its data is verified",
            next=(
                NextStep(Prose(f"boot {needed_api_hosts[0]}, then type the same command without that option")),
                NextStep(Prose("if it is gone for good, and no run has begun: remove it from spec.controlPlane.hosts")),
            ),
        )


def _require_known_members(plan: Plan, names: Sequence[str]) -> None:
    member_names = [node.name for node in plan.members]
    unknown_names = [name for name in names if name not in member_names]
    if unknown_names:
        corrected = [*(name for name in names if name in member_names), "NODE"]
        raise UsageError(
            f"--without {unknown_names[0]}: the plan has no node of that name, only {', '.join(member_names)}",
            reference="node-unknown",
            facts="nothing was changed",
            meaning="--without takes the name of a node, as in spec.nodes",
            next=(RepeatCommand.changing({"--without": corrected}, f"NODE: one of {', '.join(member_names)}"),),
        )


def _require_enough_members(plan: Plan, names: Sequence[str], run_id: str) -> None:
    member_count = len(plan.members)
    absent = list(dict.fromkeys(names))
    max_absent = member_count - 1 if plan.repair else (member_count - 1) // 2  # a repair forms no new cluster
    if len(absent) > max_absent:
        present_members = [node for node in plan.members if node.name not in absent]
        way_out = advise_after_lost_quorum(plan)
        if run_id:
            advice = "if they are gone for good, ask for help with this; do not restore over the survivors' disks"
            way_out = NextStep(f"runbook diagnose {run_id}", advice)
        limit = f"at most {max_absent} of {plural(member_count, 'node')} may be left out"
        raise UsageError(
            f"--without {', '.join(absent)}: {limit}, not {len(absent)}",
            reference="too-many-absent",
            facts="nothing was changed",
            meaning="the other nodes would have no quorum, and the nodes left out could form a second cluster",
            next=(
                NextStep(Prose("boot one of these hosts, then type the same command with fewer --without")),
                *([way_out] if present_members else []),
            ),
        )
