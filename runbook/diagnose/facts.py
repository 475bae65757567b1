"""The survey's facts for the archive, from which ``runbook triage --facts`` decides."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.base.background import Beside
from runbook.base.text import duration
from runbook.base.waits import WAITS
from runbook.diagnose.subject import Piece
from runbook.hosts.commands import is_node
from runbook.model.sequels import ask_whole
from runbook.model.step import Target
from runbook.model.transport import Hosts
from runbook.supervisors.registry import supervisor
from runbook.survey import saved
from runbook.survey.analyzing import analyze
from runbook.survey.collecting import Visit, collect
from runbook.survey.facts import Facts, NotChecked
from runbook.survey.facts.etcd import Member
from runbook.survey.members import cluster_of
from runbook.survey.subjects import analyzers, collectors

_ABOUT = "the facts for `runbook triage --facts`"


def as_piece(facts: Facts) -> Piece:
    """Return the file of these facts."""
    return Piece(saved.NAME, _ABOUT, saved.text_of(facts), is_masked=True)


def surveyed(hosts: Hosts, targets: Sequence[Target], silent: Mapping[str, str]) -> Piece:
    """Return the facts of a plan's hosts, or why the archive lacks them. ``silent``: why hosts are not asked."""
    if all(n.name in silent for n in targets if is_node(n)):
        return Piece(saved.NAME, _ABOUT, None, "no control plane has answered every question")
    survey = Beside(lambda: as_piece(_facts(hosts, targets, silent)))
    limit = 2 * WAITS.diagnosis  # it asks twice whatever does not answer
    if not survey.ended(limit):
        return Piece(saved.NAME, _ABOUT, None, f"no answer within {duration(limit)}")
    try:
        return survey.result()
    except Exception as error:  # the rest of the archive is needed all the same
        return Piece(saved.NAME, _ABOUT, None, f"{type(error).__name__}: {error}")


def _facts(hosts: Hosts, targets: Sequence[Target], silent: Mapping[str, str]) -> Facts:
    heard = [n for n in targets if n.name not in silent]
    configs = ask_whole(hosts.ask, {n.name: [supervisor(n).read_config()] for n in heard if is_node(n)})
    visits = [Visit(n, supervisor(n).parse_config(configs[n.name][0])) if is_node(n) else Visit(n) for n in heard]
    facts = collect(hosts, visits, collectors())
    cluster, plan = cluster_of(facts, analyze(facts, analyzers()).problems), targets[0].plan
    cluster = replace(
        cluster,
        members=(*cluster.members, *(Member(n, why=silent[n.name]) for n in plan.members if n.name in silent)),
        clients=(*cluster.clients, *(Member(n, why=silent[n.name]) for n in plan.api_only if n.name in silent)),
        voters=len(plan.members),
    )
    gap = NotChecked("data", "", "the members' data, which `diagnose` reads only with --host")
    return replace(facts, etcd=cluster, not_checked=(*facts.not_checked, gap))
