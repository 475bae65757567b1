"""Write the plan of a way that repairs, and give the way its steps."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

from runbook import __version__
from runbook.base.errors import NextStep, RunbookError
from runbook.base.files import replace_file
from runbook.base.pasting import format_command
from runbook.base.text import listed
from runbook.control_plane.facts import saved
from runbook.control_plane.facts.cause import Layer
from runbook.control_plane.facts.causes.nodes import NETWORK_NOT_READY, NODE_NOT_READY
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberFacts
from runbook.engine.runs.directory import state_dir
from runbook.plan import repair_order
from runbook.plan.repair import Repair
from runbook.triage.decision import WAYS
from runbook.triage.history_keeper import choose_history_keeper
from runbook.triage.plan_checks import PlanChecks, has_unignorable
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.output_file import find_free_name, write
from runbook.triage.situation import Situation
from runbook.triage.way import Way, Work, by_hand
lazy from runbook.triage.plan_writing import repair_writer

DigestFunction = Callable[[Path], str]
"""Returns the digest that `preview` prints for a plan file."""


@dataclass(frozen=True)
class PlanWriter:
    """Writes plans into ``out``, or else into the state directory."""

    situation: Situation
    draft: Draft
    out: Path | None
    digest: DigestFunction
    checks: PlanChecks | None = None
    writes_restores: bool = False
    """Also without ``out``, because no `init` could write them."""

    def with_plan(self, way: Way) -> Way:
        """Give a way that repairs its plan and its steps. Without anything to run, there is no plan."""
        return self.with_work(way, WAYS[way.id].plan_work(self.situation), way.id)

    def with_work(self, way: Way, work: Work, name: str) -> Way:
        """Give the way the plan and the steps for this work. ``name`` is the name of the plan's file."""
        way = self.with_run(way, work.repairs, name, "checks the hosts, and asks before it changes anything")
        if way.blocked_by:  # the work is for after the run
            return way
        return replace(way, steps=(*way.steps, *map(by_hand, work.by_hand)))

    def with_run(self, way: Way, repairs: Sequence[Repair], name: str, note: str) -> Way:
        """Write these repairs, make them the way's plan, and add the step that runs it."""
        if not repairs:
            return way
        repairs = with_history_kept(self.situation, repairs)
        now = datetime.now(UTC)
        try:
            file = (
                self.out / f"{name}.yaml" if self.out else make_plans_directory() / f"{name}-{now:%Y%m%dt%H%M%S}z.yaml"
            )
            file = find_free_name(file)
            text = render_plan(
                repairs, self.situation.cluster, self.draft, way.why, now, _causes_keeping_nodes_down(self.situation)
            )
            if self.checks and has_unignorable(blockers := self.checks.find_blockers(text, file)):
                return _save_refused_plan(replace(way, blocked_by=tuple(blockers)), text, file)
            write(file, text, False)
            digest = self.digest(file)
        except (OSError, RunbookError) as error:  # the findings are worth showing without a plan
            failed = by_hand(f"no plan could be written ({describe_write_error(error)}): name a directory with -o")
            return replace(way, steps=(*way.steps, failed))
        run = NextStep(format_command(t"runbook run {file}"), note)
        return replace(way, plan=str(file), digest=digest, steps=(*way.steps, run))

    def save_facts(self, *, keeps_older: bool) -> Path:
        """Write the facts beside the plans. Raises OSError and RunbookError."""
        file = (self.out or make_plans_directory()) / saved.FILE_NAME
        file = file.with_name(find_free_name(file).name) if keeps_older else file
        replace_file(file, saved.serialize(self.situation.facts).encode())
        return file


def _save_refused_plan(way: Way, text: str, file: Path) -> Way:
    """Keep the text under another name. A check may ask for a change in it, and no `init` writes a repair."""
    file = find_free_name(file.with_suffix(".refused"))
    write(file, text, False)
    return replace(way, steps=(*way.steps, by_hand(f"if the plan itself must change, edit and run {file}")))


def describe_write_error(error: OSError | RunbookError) -> str:
    """Return why a file could not be written."""
    return error.message if isinstance(error, RunbookError) else error.strerror or str(error)


def _causes_keeping_nodes_down(situation: Situation) -> str:
    """Return the IDs of the causes outside the hosts for which a repair would wait for its Node in vain."""
    outside = (
        problem for problem in situation.analysis.roots if not problem.host and problem.cause.layer >= Layer.CLIENT
    )
    return listed(
        problem.id
        for problem in outside
        if NODE_NOT_READY.id in problem.consequences or problem.cause is NETWORK_NOT_READY
    )


def with_history_kept(situation: Situation, repairs: Sequence[Repair]) -> Sequence[Repair]:
    """Return the repairs so that they first save what undoes a recent deletion: an API server that runs compacts.

    A fence starts nothing, and the other entries begin with a snapshot anyway.
    """
    first = next((repair for repair in repairs if not repair.fences_host), None)
    return [
        replace(repair, keep_history=choose_history_keeper(situation))
        if repair is first and "keepHistory" in repair.options
        else repair
        for repair in repairs
    ]


def make_plans_directory() -> Path:
    """Return the place for plans without ``-o``."""
    (directory := state_dir() / "plans").mkdir(mode=0o700, exist_ok=True)
    return directory


def render_plan(
    repairs: Sequence[Repair], cluster: ClusterFacts, draft: Draft, why: str, written_at: datetime, nodes_down: str = ""
) -> str:
    """Return the plan's text. The first node is the one through which the repair talks to etcd."""
    known = {node.name: node for node in draft.nodes}
    members = sorted(_select_plan_members(repairs, cluster), key=lambda member: member not in cluster.healthy_voters)
    silent = {member.node.host for member in (*cluster.members, *cluster.clients) if member.is_silent}
    api_hosts = [node for node in draft.api_hosts if node.host not in silent]  # a repair need not stop an API server
    repair_draft = replace(
        draft, nodes=[known.get(member.name, member.node) for member in members], api_hosts=api_hosts, comments={}
    )
    comment = (
        f"Repairs etcd. Written by `runbook triage` {__version__}, {written_at:%Y-%m-%d %H:%M} UTC, because {why}."
    )
    return repair_writer.render(repairs, repair_draft, comment, stacked=cluster.stacked, nodes_down=nodes_down)


def _select_plan_members(repairs: Sequence[Repair], cluster: ClusterFacts) -> list[MemberFacts]:
    """Return the members that the plan for these repairs must list.

    A newcomer must know every member, also one whose host was not read. In other plans, a member that the repairs do
    not need is listed only if its host has a login.
    """
    targets = {repair.target for repair in repairs}
    adds_member = any(repair.adds_member for repair in repairs)
    targets |= set(repair_order.required_nodes(repairs))
    with_login = [member for member in cluster.members if not (member.is_silent or member.bare)]
    if repairs[0].fences_host:  # its check looks for the real data, which may be on a damaged disk
        targets |= {member.name for member in with_login}

    def is_needed(member: MemberFacts) -> bool:
        member_id = f"{member.id:x}"
        if member.name in targets and member.name != member_id:
            return True
        stays = member_id not in targets and not (member.bare or member.is_broken)
        return stays and (adds_member or not member.is_silent)

    return list(filter(is_needed, cluster.members)) or with_login  # no plan is valid without a member
