"""Nodes that a restore went on without. Their members have never started, but they need that run, and no repair.

A complete run has released its locks, so triage finds it among the runs on this machine.
"""

from collections.abc import Sequence
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.control_plane.facts.cause import Cure
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.run_commands import catch_up_command
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.selection.run_selection import list_runs_if_any
from runbook.plan.plan import Node
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way
from runbook.triage.ways.investigate import Investigate


def with_open_run_first(
    situation: Situation, ways: Sequence[Way], next_triage: NextStep
) -> tuple[Situation, list[Way]]:
    """Recommend an open run instead of a replacement, if that run waits for a node that answers again."""
    if ways[0].id is not Cure.REPLACE:
        return situation, list(ways)
    cluster = situation.cluster
    for member in cluster.members:
        if member.started or member.node.host in cluster.silent_hosts:
            continue
        if history := _find_waiting_run(member.node):
            why = f"the run {history.run_id} went on without {member.name}, and still has pending steps there"
            catch_up = NextStep(catch_up_command(history, history.run_id), f"lets {member.name} join the cluster")
            first = Investigate().offer(Rank.NEEDED_FIRST, why, outage="none for etcd")
            first = replace(first, why_not="", remark=why, steps=(catch_up, next_triage))
            replacement = replace(ways[0], why_not=f"an open run still waits for {member.name}")
            others = [way for way in ways[1:] if way.id is not Cure.INVESTIGATE]
            return _with_catch_up_remedy(situation, member.name, history.run_id), [first, replacement, *others]
    return situation, list(ways)


def _find_waiting_run(node: Node) -> RunHistory | None:
    """Return the latest restore of this node, if that run is open and the node is absent from it."""
    for run, history, _ in list_runs_if_any():
        if history is None or not history.header or history.repairs or history.was_refused:
            continue
        plan = try_load_plan(run, history)
        names = [other.name for other in plan.members if _is_same_host(node, other)] if plan else []
        if names:
            is_open = not (history.closed or history.finishing)
            return history if is_open and names[0] in history.awaited_nodes else None
    return None


def _is_same_host(one: Node, other: Node) -> bool:
    return (one.host, one.ssh.port, one.ssh.jump) == (other.host, other.ssh.port, other.ssh.jump)


def _with_catch_up_remedy(situation: Situation, name: str, run_id: str) -> Situation:
    remedy = (
        f"let the open run restore {name}; if it cannot, close it with `runbook finish {run_id} --accept`, "
        "and triage then recommends a repair"
    )
    problems = tuple(
        replace(problem, remedy=remedy) if problem.host == name and Cure.REPLACE in problem.cured_by else problem
        for problem in situation.analysis.problems
    )
    return replace(situation, analysis=replace(situation.analysis, problems=problems))
