"""After a revert, see that the objects which the change has created are gone."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import list_briefly, plural
from runbook.base.untrusted import ParseError
from runbook.plan import check_ids, note_ids
from runbook.plan.check import UNVERIFIED_RESULT, Answers, Check, hosts_that_answered
from runbook.plan.finding import TASK, Finding
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.revert.apply import cluster_objects, deletion_advice, new_objects, removals
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.apply.new_objects import Stay
from runbook.revert.checks.afterwards import CHECK_AND_RESUME, with_names
from runbook.revert.checks.beforehand import MAX_JOURNALLED_NAMES
from runbook.revert.parcel.item import ObjectId
from runbook.revert.parcel.parcel import ParcelNote
from runbook.revert.parcel.scopes import Purpose


class NewObjectsGone(Check, id=check_ids.NEW_OBJECTS_GONE):
    """Each object that a revert has selected for deletion is gone.

    An object that somebody has changed or begun to use since the question stays, and becomes a task.
    """

    advice = "Find out what holds or creates the objects. Then check again with `runbook resume`."
    guards = UNVERIFIED_RESULT

    def applies(self, plan: Plan) -> bool:
        """Return True for a revert that deletes new objects."""
        return any(entry.delete_new for entry in cluster_objects.revert_entries(plan))

    def retry_seconds(self, plan: Plan) -> float:
        """Return the timeout for stopping, because a deleted Pod has a grace period."""
        return plan.timeouts.stop

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the objects of both steps that delete."""
        if not cluster_objects.is_asked(target):
            return ()
        return [cluster_objects.look(target, purpose) for purpose in (Purpose.GATES, Purpose.NEW)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Count the deleted objects, and name all that still exist."""
        for node, looks in hosts_that_answered(answers, plan.nodes):
            try:
                cluster = cluster_objects.parse_objects("\n".join(map(cluster_objects.require_output, looks)))
            except ParseError as error:
                yield self.blocks(node.name, f"cannot list the objects: {error}", CHECK_AND_RESUME)
                continue
            yield from self._judge_removed(plan, cluster)
            yield from self._judge_remaining(plan, cluster)

    def _judge_removed(self, plan: Plan, cluster: ClusterObjects) -> Iterator[Finding]:
        removed = list(removals.select_removed(cluster))
        gone = [item.id for item in removed if item.id not in cluster.live]
        data = {"about": note_ids.REMOVED, "names": [*map(str, gone[:MAX_JOURNALLED_NAMES])]}
        if cluster.items:
            yield self.ok("", f"this run has deleted {plural(len(gone), 'new object')}", data)
        if again := [item.id for item in removed if cluster.find_lasting(item.id)]:
            saw = f"these objects were deleted, but somebody has created them again: {list_briefly(again)}"
            do = "correct Git, or stop the controller that creates them; then delete them, and type `runbook resume`"
            yield with_names(self.blocks("", saw, do), again)
        if dying := [
            item.id for item in cluster.items if item.id in cluster.live and not cluster.find_lasting(item.id)
        ]:
            saw = f"the deletion of these objects has not finished: {list_briefly(dying)}"
            do = "see their finalizers and events, and then type `runbook resume`"
            yield with_names(self.blocks("", saw, do), dying)

    def _judge_remaining(self, plan: Plan, cluster: ClusterObjects) -> Iterator[Finding]:
        removed = {item.id for item in removals.select_removed(cluster)}
        remaining = [item for item in cluster.items if item.id not in removed and cluster.find_lasting(item.id)]
        refused = [item.id for item in removals.select_pending(cluster)]
        if refused:
            report = self.warns if cluster_objects.is_partial(plan) else self.blocks
            saw = f"the API server has refused to delete these objects: {list_briefly(refused)}"
            finding = report("", saw, "fix what the API server objects to, and delete them yourself")
            yield replace(finding, data={TASK: [f"{saw}; {finding.do}", deletion_advice.format_deletion(refused)]})
        reasons = removals.find_reasons_to_stay(cluster)
        reasons |= {item.id: Stay[cluster.staying[item.uid]] for item in remaining if item.uid in cluster.staying}
        staying = {item.id: reasons[item.id] for item in remaining if item.id in reasons}
        yield from map(self._as_task, new_objects.describe_staying(staying))
        if waiting := [item.id for item in remaining if item.id not in staying and item.id not in refused]:
            yield self._report_waiting(waiting)

    def _as_task(self, note: ParcelNote) -> Finding:
        data = {"about": note.id, "names": note.names[:MAX_JOURNALLED_NAMES]}
        return self.warns("", note.saw, note.do, {**data, TASK: [f"{note.saw}; {note.do}", note.command]})

    def _report_waiting(self, names: Sequence[ObjectId]) -> Finding:
        """Return the finding before the last deletion. It becomes a task only if the run ends there."""
        saw = "these new objects are deleted only after all other parts of the revert are verified"
        note = deletion_advice.offer_deletion(names, saw, "`runbook resume` does that, or else delete them yourself")
        return self.ok("", note.saw, self._as_task(note).data)
