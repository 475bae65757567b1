"""What a rollback that restores puts at stake: the difference between the data in place and the data that returns."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base.errors import RunbookError
from runbook.base.layout import Screen
from runbook.base.text import format_timestamp, listed, plural
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.consent.prompt import Assessment, name_cluster_and_run
from runbook.operate.journalled_stakes import latest_stakes
from runbook.operate.late_rollback.rollback_source import read_set_aside_keys
from runbook.operate.view.preview.changed_objects import format_counts, list_hazard_rows, list_urgent_advice
from runbook.operate.view.preview.summary_rows import OBJECTS_LABEL_WIDTH, SummaryRow, format_hazards, format_rows
from runbook.plan.generation import OLD_DATA, Generation
from runbook.plan.plan import Plan
from runbook.plan.stakes import Loss, ServiceLevel, Stakes
from runbook.plan.step import Effect, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight.running_keys import key_listing_question, parse_live_keys, revisions_at_stake
from runbook.restore.set_aside_data import read_restored_revision
from runbook.snapshots.comparison.changes import Changes, compare
from runbook.snapshots.comparison.count import LossCount
from runbook.snapshots.comparison.protection.remaining import REDUCED_BY_EDITS
from runbook.snapshots.comparison.stamps import Stamps
from runbook.snapshots.comparison.summary import describe_effects, first_names, summarize


@dataclass(frozen=True)
class DiscardedWrites:
    """The ``revisions`` since the current data was put in place, and the ``objects`` that differ. None: unknown."""

    revisions: int | None = None
    objects: Changes | None = None
    service: ServiceLevel | None = None
    revisions_at_stake: Stakes = field(default_factory=Stakes, compare=False)

    @property
    def loss(self) -> Loss | None:
        """The counts."""
        return Loss.from_figures(summarize(self.objects)) if self.objects else None

    def list_changes(self) -> dict[str, object]:
        """Return the fields that show the objects in the journal, also if nobody is asked; none if they are unknown."""
        summary = summarize(self.objects or Changes())
        if not (effects := describe_effects(summary)):
            return {}
        return {"changes": f"{effects} ({first_names(summary)})", "namespaces": summary["namespaces"]}

    def describe(self) -> str:
        """Return the sentences for the question."""
        if self.revisions is None:
            written = "runbook could not count these writes."
        elif self.revisions:
            written = f"etcd has recorded {plural(self.revisions, 'write')} since then."
        else:
            written = "Nothing was written so far."
        if self.loss is None:
            return written if self.revisions is None else f"{written} runbook could not compare the objects."
        if self.objects and self.objects.unfinished_jobs:  # only the keys of the returning data are read
            unknown = "It is unknown which Jobs have finished in the data that returns; those do not run again."
            return f"{written} {unknown}"
        return written if self.loss.has_objects else f"{written} The rollback changes no object so far."

    def format_objects(self, screen: Screen, below: Sequence[str]) -> list[str]:
        """Return the lines about the objects and the hazards, which stand above the lines ``below``."""
        summary = summarize(self.objects or Changes())
        hazards = LossCount.from_stored(summary).hazards
        advice = [SummaryRow("Do first", text) for text in list_urgent_advice(hazards)]
        lines = [
            *format_counts(screen, summary),
            *format_rows(screen, advice, OBJECTS_LABEL_WIDTH),
            *format_hazards(screen, list_hazard_rows(hazards, is_counted=bool(self.objects)), ["", *below]),
        ]
        return ["What the rollback does to your objects:", *lines, ""] if lines else []


def assess_rollback(
    plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts, source_host: str = ""
) -> Assessment:
    """Return the stakes of replacing the data of the newest generation in ``history``.

    ``source_host`` is the member whose data returns, if that is decided.
    """
    writes = count_discarded(plan, inputs, history, hosts, source_host)
    members = tuple(node.name for node in plan.members if node.name not in inputs.absent)
    stakes = replace(writes.revisions_at_stake, hosts=members, service=writes.service, loss=writes.loss)
    return Assessment(stakes, (), partial(_rollback_question, history, writes), writes.list_changes())


def assess_begun_rollback(plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> Assessment:
    """Return the stakes of the rollback that is the newest generation in ``history``."""
    source_host = history.generation.source_host or history.generation.requested_source
    return assess_rollback(plan, inputs, history.before_generation, hosts, source_host)


def count_discarded(
    plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts, source_host: str = ""
) -> DiscardedWrites:
    """Return what a rollback would change. Reads only. No answer is no reason to refuse the rollback."""
    members = [Target(plan, inputs, node) for node in plan.members if node.name not in inputs.absent]
    with suppress(RunbookError):
        start_revision = read_restored_revision(
            hosts, members, history.generation, plan.as_restore.cluster.bump_revision
        )
        running_members = []
        answers = [
            answer
            for (answer,) in hosts.ask({target.name: [key_listing_question(target)] for target in members}).values()
        ]
        if all(answer.unknown for answer in answers):  # silence does not show that etcd is down
            return DiscardedWrites()
        for answer in answers:
            member = parse_live_keys(answer) if answer.ok else None
            if member and member.revision:
                running_members.append(member)
        service = ServiceLevel.ETCD if any(member.has_leader for member in running_members) else ServiceLevel.DOWN
        newest = max(running_members, key=lambda member: member.revision, default=None)
        uncounted = DiscardedWrites(service=service, revisions_at_stake=revisions_at_stake(running_members))
        if not (start_revision and newest and newest.revision >= start_revision):
            return uncounted
        if not newest.has_leader and len(running_members) < len(members):  # a silent member may have later writes
            return uncounted
        returning = _read_returning_keys(members, history, hosts, source_host) if newest.is_complete else None
        objects = None if returning is None else compare(replaced=newest.keys, served=returning)
        return replace(uncounted, revisions=newest.revision - start_revision, objects=objects)
    return DiscardedWrites()


def _read_returning_keys(
    members: Sequence[Target], history: RunHistory, hosts: Hosts, source_host: str
) -> Stamps | None:
    """Return the keys of the data that the newest generation has set aside; None if they cannot be read."""
    number = history.generation.number
    rollback = Generation(number + 1, base_number=number)
    sources = [
        replace(target, inputs=replace(target.inputs, generation=rollback))
        for target in members
        if source_host in ("", target.name)
    ]
    return read_set_aside_keys(hosts, sources)


def _describe_damaged_old_data(history: RunHistory) -> list[str]:
    """Return the sentence about the hosts whose old data the checks found damaged; nothing if there are none."""
    damaged = latest_stakes(history).damaged_beside_readable
    if not damaged:
        return []
    return [f"The old data on {listed(damaged)} is damaged, so every member is rebuilt from another host's old data."]


def _describe_protection(history: RunHistory, writes: DiscardedWrites) -> list[str]:
    """Return the sentence about the edits, if a hazard names objects that they may protect."""
    may_be_edited = writes.objects and any(hazard.find and hazard.find(writes.objects) for hazard in REDUCED_BY_EDITS)
    if not (may_be_edited and history.step_with_effect(Effect.WRITES_EDITS)):
        return []
    return [
        "Finished Jobs keep their final status, CronJobs their last schedule time, and volumes the reclaim policy "
        "Retain. The result lists these edits."
    ]


def _rollback_question(history: RunHistory, writes: DiscardedWrites) -> str:
    data_label = history.generation.outgoing_data
    since = "the API servers were started"
    if history.outage_end and not history.was_revived:  # nobody knows when somebody else has started them
        since = format_timestamp(history.outage_end.isoformat())
    lines = [
        name_cluster_and_run(history),
        f"{'Roll back' if data_label == OLD_DATA else 'Return'} to the {data_label} data?",
        *_describe_damaged_old_data(history),
        f"All writes to the cluster since {since} will be discarded. So will anything that is written between now "
        "and when the API stops.",
        writes.describe(),
        *_describe_protection(history, writes),
        "The API is down while the data is swapped.",
        f"The {history.generation.incoming_data} data is kept on each host until `runbook finish`.",
    ]
    screen = Screen.current()
    question = screen.wrap("\n".join(lines))
    return "\n".join([*writes.format_objects(screen, question), *question])
