"""Before a revert, test its requests in a dry run. Afterwards, compare the updated objects with their source."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from runbook.base.text import list_briefly, plural
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.surveyed import ExaminingCheck, Surveyed
from runbook.plan import check_ids, note_ids
from runbook.plan.check import UNVERIFIED_RESULT, Answers
from runbook.plan.finding import PARTIAL_PASSES, TASK, Finding, Rank
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.revert.apply import cluster_objects, rehearsal, source_comparison, updates, work, workloads
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.apply.refusals import Refusal, advise_on_refused, describe_reasons
from runbook.revert.apply.rehearsal import Rehearsal
from runbook.revert.apply.volumes import VolumeFate
from runbook.revert.checks.afterwards import CHECK_AND_RESUME, with_names
from runbook.revert.checks.beforehand import (
    ADVICE_BY_VOLUME_FATE,
    LIVE_OBJECTS,
    MAX_JOURNALLED_NAMES,
    NOTHING_TO_UNDELETE,
)
from runbook.revert.merge import erasure, marks
from runbook.revert.merge.content import content_digest
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import CONFLICT, ObjectId, ParcelItem, id_of, is_gate
from runbook.revert.parcel.scopes import Purpose
from runbook.snapshots.etcd_files.objects.decoding import Json

_MAX_NAMES = 2000
"""Of each finding, in the journal."""
_MAX_REMOVED = 100
"""The question names so many of the objects that the run deletes."""
_PARTIAL_FIRST = "to revert all other objects, add --partial, or set `partial: true` in the plan"
_RESOLVE_CONFLICT = (
    "correct these objects by hand; to overwrite one instead, close this run, and then revert the object by its name, "
    "with --to and without --through or --change"
)


def _describe_conflict(item: ParcelItem) -> str:
    return f"{item.id} ({list_briefly(item.conflicting_fields, 3) or 'it was deleted or created since'})"


def _explain_conflicts(items: Sequence[ParcelItem], saw: str) -> Iterator[tuple[str, str, list[ObjectId]]]:
    """Yield what was seen, what to do, and the objects. A claim with another volume cannot be overwritten."""
    if others := [item for item in items if not item.volume]:
        yield f"{saw}: {list_briefly(map(_describe_conflict, others))}", _RESOLVE_CONFLICT, [item.id for item in others]
    claims_by_fate = defaultdict(list)
    for item in (item for item in items if item.volume):
        is_gone = item.reclaim_policy == erasure.DELETE
        claims_by_fate[VolumeFate.DELETED if is_gone else VolumeFate.PASSED_OVER].append(item)
    for fate, claims in claims_by_fate.items():
        what, do = ADVICE_BY_VOLUME_FATE[fate]
        listing = list_briefly(f"pv/{item.volume} of {item.id}" for item in claims)
        yield f"{what}: {listing}", do, [item.id for item in claims]


def _list_names(about: str, names: Sequence[ObjectId]) -> dict[str, object]:
    return {"about": about, "names": [str(name) for name in names[:_MAX_NAMES]]}


class Revertible(Surveyed, ExaminingCheck[Rehearsal | ParseError | None], id=check_ids.REVERTIBLE):
    """The API server accepts the requests of a revert in a dry run."""

    rank = Rank.DATA
    needs_download = True
    advice = "Leave the refused objects as they are with `--partial`, or fix what the API server objects to."
    if_ignored = "the API server refuses those objects, and the run stops before all are reverted"
    why_unchanging = "Each update names the version that it replaces, so the API server refuses it after a change."
    collectors = (LIVE_OBJECTS,)

    def applies(self, plan: Plan) -> bool:
        """Return True for a revert."""
        return bool(cluster_objects.revert_entries(plan))

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the dry runs, and the question for the objects whose dry run has failed."""
        if not cluster_objects.is_asked(target):
            return ()
        return [
            *(rehearsal.build_dry_run(target, verb) for verb in ("replace", "create")),
            rehearsal.build_reading(target),
        ]

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> Rehearsal | ParseError | None:
        """Send the dry runs. Return None if the objects cannot be listed, which another check reports."""
        target = cluster_objects.host_of(plan, inputs)
        if not (cluster := self._parse_cluster(plan, answers)):
            return None
        try:
            return rehearsal.rehearse(plan.deleted_objects, cluster, cluster_objects.asker_for(hosts, target), target)
        except ParseError as error:
            return error

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the objects by namespace, the conflicts, and what the API server refuses."""
        result = self.examine_result(answers)
        if isinstance(result, ParseError):
            yield self.blocks(
                "", f"the API server's dry run has failed: {result}", "check the API server, and try again"
            )
            return
        if not (result and (cluster := self._parse_cluster(plan, answers))):
            return
        changed = parcel.read_changed_items(plan.deleted_objects)
        conflicts = [item for item in changed if item.change == CONFLICT]
        conflicts += [
            replace(item, conflicting_fields=result.conflicts[item.id])
            for item in changed
            if item.id in result.conflicts
        ]
        removed = parcel.read_removed_items(plan.deleted_objects)
        if not (result.update_count or conflicts or removed or work.to_create(cluster)):
            yield self.ok("", "all selected objects have their earlier content", NOTHING_TO_UNDELETE)
            return
        summary = parcel.read_summary(plan.deleted_objects)
        summary.pop(parcel.SELECTED_AT, None)
        yield self.ok("", f"{plural(result.update_count, 'object')} to update", {"about": note_ids.CHANGES, **summary})
        if rolling := list_briefly(item.id for item in changed if item.replaces_pods and not item.is_restarted):
            yield self.ok("", f"these workloads roll their pods out again: {rolling}")
        if restarted := [item.id for item in changed if item.is_restarted]:
            saw = f"the run restarts these Deployments, whose pods keep a reverted value: {list_briefly(restarted)}"
            yield self.ok("", saw, _list_names("restarts", restarted))
        if stateful := list_briefly(item.id for item in changed if item.may_have_stuck_pods):
            yield self.ok("", f"the run deletes the unready pods of {stateful} that have the mistake's template")
        yield from self._describe_removals(removed)
        heading = "these conflicts are left alone, because they have changed again"
        for saw, do, names in _explain_conflicts(conflicts, heading):
            yield self.warns("", saw, do, _list_names("conflicts", names))
        if result.refused:
            yield self._report_refusals(plan, result.refused)

    def _describe_removals(self, removed: Sequence[ParcelItem]) -> Iterator[Finding]:
        """Name the new objects that the run deletes."""
        gates = [item.id for item in removed if is_gate(item.id.kind)]
        others = [item.id for item in removed if not is_gate(item.id.kind)]
        for names, when in ((gates, "first, because they can block the rest"), (others, "last, if all else succeeds")):
            if names:
                saw = f"these objects are new, and are saved and deleted {when}: {list_briefly(names, _MAX_REMOVED)}"
                yield self.ok("", saw, _list_names(note_ids.TO_REMOVE, names))
        if finished := list_briefly(item.id for item in removed if item.has_finished):
            yield self.ok("", f"a rollback does not create these again, because they would run again: {finished}")

    def _report_refusals(self, plan: Plan, refused: Mapping[ObjectId, Refusal]) -> Finding:
        saw = f"the API server refuses the earlier version of {list_briefly(refused)}{describe_reasons(refused)}"
        do = advise_on_refused(refused)
        data = _list_names("refused", list(refused))
        if cluster_objects.is_partial(plan):
            return self.warns("", f"{saw}; these objects are left as they are", do, data)
        return replace(
            self.blocks("", saw, f"{_PARTIAL_FIRST}. To revert these objects too, {do}"),
            data={**data, **PARTIAL_PASSES},
        )

    def _parse_cluster(self, plan: Plan, answers: Answers) -> ClusterObjects | None:
        for live in LIVE_OBJECTS.of(answers).values():
            try:
                cluster = cluster_objects.parse_objects(cluster_objects.require_output(live.listing))
            except ParseError:
                return None
            return replace(cluster, items=parcel.read_items(plan.deleted_objects))
        return None


class _Outcome(Enum):
    REVERTED = auto()
    UNMANAGED = auto()
    """It is reverted, but lacks its old field managers."""
    REFUSED = auto()
    CONFLICT = auto()
    REPEATED = auto()
    """It was reverted, and has the replaced content again."""
    DIFFERS = auto()
    NOT_SUPERSEDED = auto()
    """It is a Helm record, and its release has not got a new revision."""
    RESTARTED = auto()
    NOT_RESTARTED = auto()
    """These two are for a Deployment that has no field to revert."""


@dataclass(frozen=True)
class _Outcomes:
    items: Mapping[_Outcome, Sequence[ParcelItem]]
    deleted_pods: Sequence[ObjectId]

    def of(self, *outcomes: _Outcome) -> list[ParcelItem]:
        return [item for outcome in outcomes for item in self.items.get(outcome, ())]


class Reverted(ExaminingCheck[_Outcomes | ParseError], id=check_ids.REVERTED):
    """Each object that a revert has selected for an update has its earlier content.

    A conflict fails the check until the object has that content. A change after the update only warns.
    """

    advice = "Correct the objects by hand, and type `runbook resume`. Or keep them as they are, and close the run."
    guards = UNVERIFIED_RESULT

    def applies(self, plan: Plan) -> bool:
        """Return True for a revert."""
        return bool(cluster_objects.revert_entries(plan))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the items, for the updates that the run has not made, and for the pods that it has deleted."""
        if not cluster_objects.is_asked(target):
            return ()
        return [
            cluster_objects.look_at_run(target, Purpose.UPDATED),
            cluster_objects.look_at_updates(target, parcel.REVERT),
            workloads.look_at_deleted_pods(target),
        ]

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> _Outcomes | ParseError:
        """Read the objects page by page."""
        target = cluster_objects.host_of(plan, inputs)
        listing, open_updates, deleted_pods = answers[target.name]
        outcomes: dict[_Outcome, list[ParcelItem]] = defaultdict(list)

        def note_outcome(item: ParcelItem, live: Json) -> None:
            update = unwritten.get(item.id)
            outcomes[_find_outcome(item, live, update)].append(_with_conflicting_fields(item, update))

        try:
            cluster = cluster_objects.parse_objects(cluster_objects.require_output(listing))
            lines = cluster_objects.require_output(open_updates).split("\n")
            unwritten = {update.id: update for update in updates.parse_updates(lines)}
            unseen = {item.id: item for item in cluster.items}
            for _, path in source_comparison.find_lists(cluster, cluster.items):
                for body in cluster_objects.list_objects(cluster_objects.asker_for(hosts, target), target, path):
                    if item := unseen.pop(id_of(body), None):
                        note_outcome(item, body)
        except ParseError as error:
            return error
        for item in unseen.values():
            note_outcome(item, {})
        return _Outcomes(outcomes, workloads.parse_deleted_pods(deleted_pods.out))

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Count the reverted objects, and name all others."""
        outcomes = self.examine_result(answers)
        if isinstance(outcomes, ParseError):
            yield self.blocks("", f"cannot list the objects: {outcomes}", CHECK_AND_RESUME)
            return
        reverted = outcomes.of(_Outcome.REVERTED, _Outcome.UNMANAGED)
        data = {"reverted": len(reverted), "names": [str(item.id) for item in reverted[:MAX_JOURNALLED_NAMES]]}
        yield self.ok("", f"this run has reverted {plural(len(reverted), 'object')}", data)
        heading = "these objects have changed again since, and were left alone"
        for saw, do, names in _explain_conflicts(outcomes.of(_Outcome.CONFLICT), heading):
            yield with_names(self.blocks("", saw, do), names)
        reports = {
            _Outcome.REFUSED: (
                self.warns if cluster_objects.is_partial(plan) else self.blocks,
                "the API server has refused the earlier version of these objects",
                advise_on_refused({item.id: Refusal() for item in outcomes.of(_Outcome.REFUSED)}),
            ),
            _Outcome.REPEATED: (
                self.blocks,
                "these objects were reverted, but somebody has repeated the change",
                "correct Git, or stop the controller that writes them; then close this run, and revert them again",
            ),
            _Outcome.DIFFERS: (
                self.warns,
                "these objects were reverted, but differ from the source now",
                "a webhook, a controller or a person has changed them, so check them",
            ),
            _Outcome.UNMANAGED: (
                self.warns,
                "these objects lack their old field managers",
                "the next server-side apply needs --force-conflicts, and removes no field",
            ),
        }
        for outcome, (report, saw, do) in reports.items():
            if items := outcomes.of(outcome):
                names = [item.id for item in items]
                yield with_names(report("", f"{saw}: {list_briefly(names)}", do), names)
        for saw, do, command in (item.task_without_revision for item in outcomes.of(_Outcome.NOT_SUPERSEDED)):
            yield self.warns("", saw, f"{do}: {command}", {TASK: [f"{saw}; {do}", command]})
        yield from self._report_restarts(outcomes)
        if pods := outcomes.deleted_pods:
            saw = f"this run has deleted these unready pods, which had the mistake's template: {list_briefly(pods)}"
            yield self.ok("", saw, _list_names(note_ids.DELETED_PODS, pods))

    def _report_restarts(self, outcomes: _Outcomes) -> Iterator[Finding]:
        written = outcomes.of(_Outcome.REVERTED, _Outcome.UNMANAGED, _Outcome.RESTARTED)
        if names := [item.id for item in written if item.is_restarted]:
            yield self.ok("", f"this run has restarted {list_briefly(names)}", _list_names(note_ids.RESTARTED, names))
        if names := [item.id for item in outcomes.of(_Outcome.NOT_RESTARTED)]:
            saw = f"the run could not restart {list_briefly(names)}, whose pods may keep values of the mistake"
            do = "restart them once their ConfigMaps and Secrets are right"
            command = workloads.format_restart(names)
            yield self.warns("", saw, f"{do}: {command}", {TASK: [f"{saw}; {do}", command]})


def _with_conflicting_fields(item: ParcelItem, unwritten: updates.Update | None) -> ParcelItem:
    """Add the fields in which an object has become a conflict after the question."""
    if not (unwritten and unwritten.live):
        return item
    return replace(item, conflicting_fields=unwritten.conflicting_fields)


def _find_outcome(item: ParcelItem, live: Json, unwritten: updates.Update | None) -> _Outcome:
    if item.is_only_restarted:
        is_open = unwritten and unwritten.find_state() is not updates.UpdateState.DONE
        return _Outcome.NOT_RESTARTED if is_open else _Outcome.RESTARTED
    content = content_digest(live, item.paths) if live else ""
    if content == item.content:
        return _Outcome.UNMANAGED if item.managers and marks.is_pending(live) else _Outcome.REVERTED
    if item.change == CONFLICT:
        return _Outcome.CONFLICT
    if content != item.replaced_content:
        return _Outcome.CONFLICT if unwritten else _Outcome.DIFFERS
    if not unwritten:
        return _Outcome.REPEATED
    return _Outcome.NOT_SUPERSEDED if unwritten.awaited else _Outcome.REFUSED
