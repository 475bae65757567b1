"""The steps that delete the objects which a change has created. Their undo creates those objects again."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import chain

from runbook.base.text import list_briefly
from runbook.hosts.programs.commands import path_in_run_dir
from runbook.plan.step import Action, Command, Phase, Probe, Target, Upload
from runbook.revert import steps
from runbook.revert.apply import cluster_objects, managers, removals, work
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.parcel import parcel
from runbook.revert.parcel.scopes import Purpose

_RETRIES = 3


class _RemovalStep(steps.ObjectStep, base=True):
    changes_short = "they are deleted"
    undo_short = "create them again"
    doing_text = "runbook was deleting objects that the change has created"
    undoing_text = "runbook was creating the objects that it has deleted"

    def _delete(self, target: Target, first_look: Purpose, *, gates: bool) -> list[Action]:
        """Return the actions that decide after ``first_look``, and try again if an object is busy."""

        def attempt(look: Purpose, format_work: Callable[[ClusterObjects], str]) -> list[Action]:
            work_list = steps.upload_work_list(target, look, format_work, self.purpose)
            return [work_list, steps.change_objects(target, work_list.dest, optional=True)]

        first = attempt(first_look, partial(removals.format_first_work, gates=gates))
        return [*first, *attempt(self.purpose, removals.format_next_work) * _RETRIES]

    def done(self, target: Target) -> Probe:
        def objection(cluster_state: ClusterObjects) -> str:
            if undecided := list_briefly(item.id for item in removals.select_undecided(cluster_state)):
                return f"these objects still exist: {undecided}"
            names = list_briefly(item.id for item in removals.select_pending(cluster_state))
            reasons = path_in_run_dir(target, f"{self.purpose}.work.refusals")
            return names and f"the API server refuses to delete {names}; its reasons are in {reasons} on this host"

        if cluster_objects.is_partial(target.plan):
            return self.probe_marker(target)
        return steps.probe_objects(target, self.purpose, "no object is left to delete", objection)

    def may_undo(self, target: Target) -> Probe:
        return steps.probe_parcel(target)

    def undo(self, target: Target) -> Sequence[Action]:
        def format_creations(cluster_state: ClusterObjects) -> str:
            return work.creation_list(removals.narrow_to_undo(cluster_state), partial=False)

        def find_links(cluster_state: ClusterObjects) -> Iterator[work.ScriptChange]:
            return work.owner_changes(removals.narrow_to_undo(cluster_state))

        def find_managers(cluster_state: ClusterObjects) -> Iterator[work.ScriptChange]:
            return managers.restore_changes(removals.narrow_to_undo(cluster_state))

        name = f"{self.purpose}-undo"
        work_list = steps.upload_work_list(target, self.purpose, format_creations, name)
        changes: Iterator[Sequence[Action]] = (
            steps.apply_changes(target, self.purpose, find_changes, optional=True, name=name)
            for find_changes in (find_links, find_managers)
        )
        return [
            work_list,
            steps.create_objects(target, work_list.dest),
            *chain.from_iterable(changes),
            Command(("rm", "-f", "--", self.marker_path(target))),
        ]

    def undone(self, target: Target) -> Probe:
        def objection(cluster_state: ClusterObjects) -> str:
            names = list_briefly(removals.list_not_back(cluster_state))
            return names and f"these objects are not back: {names}"

        is_back = steps.probe_objects(target, self.purpose, "the deleted objects are back", objection)
        return self.probe_marker(target, exists=False) & is_back


class DeleteNewGates(_RemovalStep, id="DeleteNewGates"):
    """Delete the webhooks, policies, quotas and LimitRanges that the change has created. They can block the rest."""

    label = "Delete new webhooks and policies"
    state_when_done = "the new webhooks, policies and limits were deleted"
    state_when_undone = "the deleted webhooks, policies and limits were created again"
    purpose = Purpose.GATES

    def do(self, target: Target) -> Sequence[Action]:
        # Admission works from a cache, which the API server fills in the background.
        wait = Command(("sleep", "2"))
        return [*self._delete(target, self.purpose, gates=True), wait, self.create_marker(target)]


class DeleteNewObjects(_RemovalStep, id="DeleteNewObjects"):
    """Delete the other objects that the change has created, unless somebody has changed or used one since the question.

    It follows a verification of all other parts, so that no pod still needs these objects.
    """

    phase = Phase.VERIFY
    label = "Delete the other new objects"
    state_when_done = "the objects that the change has created were deleted"
    state_when_undone = "the deleted objects were created again"
    purpose = Purpose.NEW

    def do(self, target: Target) -> Sequence[Action]:
        unfinished: list[Action] = []
        if cluster_objects.is_partial(target.plan):  # that verification has only warned of what is left
            unfinished = [
                Upload(
                    path_in_run_dir(target, removals.UNFINISHED_UPDATES),
                    "",
                    "the list of objects that are not updated",
                    source_command=cluster_objects.look_at_updates(target, parcel.REVERT),
                    transform=removals.format_unfinished_updates,
                ),
                Upload(
                    path_in_run_dir(target, removals.UNFINISHED_CREATIONS),
                    "",
                    "the list of objects that are missing",
                    source_command=cluster_objects.look(target, Purpose.DELETION),
                    transform=lambda look: removals.format_unfinished_creations(cluster_objects.parse_objects(look)),
                ),
            ]
        return [*unfinished, *self._delete(target, Purpose.NEIGHBOURS, gates=False), self.create_marker(target)]
