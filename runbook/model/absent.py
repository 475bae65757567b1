"""The limit on absent nodes."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence

from runbook.base.errors import NextStep, UsageError
from runbook.base.text import plural
from runbook.model.command_lines import on_survivors
from runbook.model.plan import Node, Plan


def may_be_absent(plan: Plan, names: Collection[str]) -> bool:
    """Return True if a restore can do without these nodes: they are members, and the others have a quorum.

    An API server on a host of its own uses the other members too, so a restore must be able to stop it.
    """
    members = {node.name for node in plan.members}
    return members >= set(names) and 2 * len(names) < len(members)


def most_absent(
    plan: Plan, names: Sequence[str], way_out: Callable[[Plan, Sequence[Node]], Sequence[NextStep]] = on_survivors
) -> None:
    """Raise UsageError if the plan lacks one of these nodes, or if they are not a minority of its nodes.

    ``way_out`` returns the commands for the nodes that are left.
    """
    known = [n.name for n in plan.members]
    unknown = [name for name in names if name not in known]
    if unknown:
        raise UsageError(
            f"--without {unknown[0]}: the plan has no node of that name, only {', '.join(known)}",
            reference="node-unknown",
            true="nothing was changed",
            means="--without takes the name of a node, as in spec.nodes",
            next=(f"the same command with one of {', '.join(known)}",),
        )
    absent = list(dict.fromkeys(names))
    most = len(known) - 1 if plan.repair else (len(known) - 1) // 2  # a repair forms no new cluster
    if len(absent) > most:
        rest = [node for node in plan.members if node.name not in absent]
        raise UsageError(
            f"--without {', '.join(absent)}: at most {most} of {plural(len(known), 'node')} may be left out, "
            f"not {len(absent)}",
            reference="too-many-absent",
            true="nothing was changed",
            means="the other nodes would have no quorum, and the nodes left out could form a second cluster",
            next=(
                NextStep("boot one of these hosts, then type the same command with fewer --without"),
                *(way_out(plan, rest) if rest else ()),
            ),
        )
