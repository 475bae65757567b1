"""What a rollback that restores puts at stake: the writes since the data in place was put there."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base.errors import RunbookError
from runbook.base.layout import Screen
from runbook.base.text import format_timestamp, listed, plural
from runbook.checks.preflight.running_keys import (
    find_writes_since,
    key_listing_question,
    parse_live_keys,
    revisions_at_stake,
)
from runbook.etcd_files.changes import Changes, describe_by_kind
from runbook.guidance.stakes import latest_stakes
from runbook.model.generation import OLD_DATA
from runbook.model.plan import Plan
from runbook.model.stakes import Loss, ServiceLevel, Stakes
from runbook.model.step import RunInputs, Target
from runbook.model.transport import Hosts
from runbook.operate.consent.prompt import Assessment, name_cluster_and_run
from runbook.procedures.kept_data import read_restored_revision
from runbook.runs.run_history import RunHistory


@dataclass(frozen=True)
class DiscardedWrites:
    """The writes since the current data was put in place. None: could not be counted."""

    revisions: int | None = None
    objects: Changes | None = None
    service: ServiceLevel | None = None
    revisions_at_stake: Stakes = field(default_factory=Stakes, compare=False)

    @property
    def loss(self) -> Loss | None:
        """The counts. A list of keys does not show deletions."""
        return Loss.from_figures(self.objects.summary()) if self.objects else None

    def describe(self) -> str:
        """Return the sentences for the question."""
        if self.revisions is None:
            return "runbook could not count these writes."
        if not self.revisions:
            return "Nothing was written so far."
        revisions_sentence = f"etcd has recorded {plural(self.revisions, 'write')} since then."
        if self.objects is None:
            return f"{revisions_sentence} runbook could not count the objects."
        kinds = describe_by_kind(self.objects.summary())
        objects_sentence = f"Objects, by kind: {kinds}." if kinds else "No object was created or changed."
        not_counted = (
            "The writes may also include deletions, Leases, events and changes to existing Nodes, "
            "which are not counted as objects."
        )
        return f"{revisions_sentence} {objects_sentence}\n{not_counted}"


def assess_rollback(plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> Assessment:
    """Return the stakes of replacing the data of the newest generation in ``history``."""
    writes = count_discarded(plan, inputs, history, hosts)
    members = tuple(node.name for node in plan.members if node.name not in inputs.absent)
    stakes = replace(writes.revisions_at_stake, hosts=members, service=writes.service, loss=writes.loss)
    return Assessment(stakes, (), partial(_rollback_question, history, writes))


def count_discarded(plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> DiscardedWrites:
    """Return what clients wrote to the current data. Reads only. No answer is no reason to refuse the rollback."""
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
        objects = find_writes_since(newest, start_revision) if newest.is_complete else None
        return replace(uncounted, revisions=newest.revision - start_revision, objects=objects)
    return DiscardedWrites()


def _describe_damaged_old_data(history: RunHistory) -> list[str]:
    """Return the sentence about the hosts whose old data the checks found damaged; nothing if there are none."""
    damaged = latest_stakes(history).damaged_beside_readable
    if not damaged:
        return []
    return [f"The old data on {listed(damaged)} is damaged, so every member is rebuilt from another host's old data."]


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
        "The API is down while the data is swapped.",
        f"The {history.generation.incoming_data} data is kept on each host until `runbook finish`.",
    ]
    return "\n".join(Screen.current().wrap("\n".join(lines)))
