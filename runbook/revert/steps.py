"""The steps that create deleted objects and revert changed ones. Each looks, gets a list of work, and does it."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from hashlib import sha256
from itertools import chain
from typing import ClassVar

from runbook.base.text import list_briefly
from runbook.base.untrusted import ParseError
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.plan.note_ids import LEFT_ALONE_FILE
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.reason import NOT_DONE, Reason
from runbook.plan.step import Action, Command, Effect, Phase, Probe, Result, Target, Upload, probe
from runbook.repair.steps.base import RepairStep
from runbook.revert.apply import cluster_objects, managers, undoing, updates, volumes, work, workloads
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.apply.updates import Update
from runbook.revert.parcel import parcel
from runbook.revert.parcel.scopes import Purpose

ChangeFinder = Callable[[ClusterObjects], Iterator[work.ScriptChange]]


def probe_objects(
    target: Target, purpose: Purpose, description: str, objection: Callable[[ClusterObjects], str | Reason]
) -> Probe:
    """Return a probe that looks at the cluster, and passes if there is no objection."""

    def judge(result: Result) -> str | Reason:
        try:
            return objection(cluster_objects.parse_objects(cluster_objects.require_output(result)))
        except ParseError as error:
            return f"cannot list the objects: {error}"

    return probe(description, cluster_objects.look(target, purpose), judge, slow=True)


def upload_work_list(
    target: Target, purpose: Purpose, format_work: Callable[[ClusterObjects], str], name: str = ""
) -> Upload:
    """Return the upload of a list of work, which is made from a look at the cluster."""
    query = cluster_objects.look(target, purpose)
    return Upload(
        path_in_run_dir(target, f"{name or purpose}.work"),
        "",
        "the list of work",
        source_command=query,
        transform=lambda text: format_work(cluster_objects.parse_objects(text)),
    )


def apply_changes(
    target: Target, purpose: Purpose, find_changes: ChangeFinder, *, optional: bool = False, name: str = ""
) -> tuple[Upload, Command]:
    """Return the actions that look at the cluster, and send the changes that are still needed."""
    work_list = upload_work_list(
        target, purpose, lambda cluster_state: "".join(change.line for change in find_changes(cluster_state)), name
    )
    return work_list, change_objects(target, work_list.dest, optional=optional)


def change_objects(target: Target, work_list: str, *, optional: bool) -> Command:
    """Return the command that patches or deletes the objects in a list."""
    kubectl = cluster_objects.kubectl_in_lanes(target)
    return script(cluster_objects.CHANGE, work_list, *kubectl, timeout=target.plan.timeouts.restore, optional=optional)


class StageObjects(RepairStep, id="StageObjects"):
    """Copy the objects into the run's directory, which only root can read."""

    phase = Phase.PREPARE
    effects = (Effect.STAGES_OBJECTS,)
    label = "Copy the objects to {it}"
    changes_short = "a file in run's directory"
    state_when_done = f"the objects are in the run's directory, as {parcel.FILE}"

    def do(self, target: Target) -> Sequence[Action]:
        upload = Upload(
            path_in_run_dir(target, parcel.FILE),
            "",
            "the objects",
            timeout=target.plan.timeouts.restore,
            secret=True,
        )
        packed = target.plan.deleted_objects
        return [replace(upload, sha256=sha256(packed).hexdigest(), content=packed) if packed else upload]

    def done(self, target: Target) -> Probe:
        return probe_parcel(target)


def probe_parcel(target: Target) -> Probe:
    """Return a probe that passes if the host has the run's objects."""
    query = Command(("test", "-s", path_in_run_dir(target, parcel.FILE)), target.plan.timeouts.command)
    return probe("the host has the objects", query, lambda answer: "" if answer.ok else "they are missing")


class ObjectStep(RepairStep, base=True):
    """A step that works on the objects which the looks for its ``purpose`` concern."""

    purpose: ClassVar[Purpose]

    def has_work(self, plan: Plan) -> bool:
        return concerns_objects(plan, self.purpose)


def concerns_objects(plan: Plan, purpose: Purpose) -> bool:
    """Return False if the looks for this purpose are known to concern no object of the plan."""
    return not plan.deleted_objects or purpose in parcel.read_purposes(plan.deleted_objects)


class _PatchStep(ObjectStep, base=True):
    patches: ClassVar[ChangeFinder]

    def do(self, target: Target) -> Sequence[Action]:
        return apply_changes(target, self.purpose, type(self).patches)

    def done(self, target: Target) -> Probe:
        def objection(cluster_state: ClusterObjects) -> str:
            remaining = list_briefly(change.first_object for change in type(self).patches(cluster_state))
            return f"not changed yet: {remaining}" if remaining else ""

        return probe_objects(target, self.purpose, self.state_when_done, objection)


class RetainVolumes(_PatchStep, id="RetainVolumes"):
    """Set the endangered volumes to `Retain`. That comes first, because their loss has no undo."""

    label = "Keep the volumes of deleted claims"
    changes_short = "their policy is Retain"
    state_when_done = "the remaining volumes have the policy Retain"
    purpose = Purpose.VOLUMES
    patches = work.retain_changes


class AwaitDeletion(ObjectStep, id="AwaitDeletion"):
    """Wait until the old objects are gone. A deletion cannot be cancelled, and runbook removes no finalizer."""

    label = "Wait for the end of the deletion"
    changes_short = "nothing"
    state_when_done = "the deletion is over; no object was created"
    purpose = Purpose.DELETION

    def do(self, target: Target) -> Sequence[Action]:
        return []

    def done(self, target: Target) -> Probe:
        def objection(cluster_state: ClusterObjects) -> str | Reason:
            pending = work.describe_pending_deletions(cluster_state)
            advice = work.advise_on_pending_deletions(cluster_state, target.node.paths.kubeconfig)
            text = "; ".join(filter(None, (pending, advice)))
            return Reason(NOT_DONE, text, final=True) if volumes.find_held(cluster_state) else text

        return probe_objects(target, Purpose.DELETION, "the deletion is over", objection).within(
            target.plan.timeouts.stop
        )


class FreeVolumes(_PatchStep, id="FreeVolumes"):
    """Remove the old claim's UID from each Released volume, which stays reserved for that claim's name."""

    label = "Let the volumes bind again"
    changes_short = "Released volumes"
    state_when_done = "the volumes are free for their claims"
    purpose = Purpose.VOLUMES
    patches = work.free_changes


class CreateBase(ObjectStep, id="CreateBase"):
    """Create what workloads need: namespaces, definitions, policies, Secrets, claims and Services."""

    label = "Create what the workloads need"
    changes_short = "new objects"
    undo_short = "delete them, if safe"
    state_when_done = "the objects that workloads need were created"
    state_when_undone = "the objects that this run has created were deleted"
    doing_text = "runbook was creating objects"
    undoing_text = "runbook was deleting the objects that it has created"
    purpose = Purpose.BASE

    def do(self, target: Target) -> Sequence[Action]:
        work_list = upload_work_list(
            target, self.purpose, partial(work.creation_list, partial=cluster_objects.is_partial(target.plan))
        )
        create = create_objects(target, work_list.dest)
        return [
            work_list,
            replace(create, count_files=(path_in_run_dir(target, "wanted"), path_in_run_dir(target, "created"))),
            self.create_marker(target),
        ]

    def may_undo(self, target: Target) -> Probe:
        return probe_objects(
            target, Purpose.UNDO, "deleting this run's objects harms nothing else", undoing.describe_objection
        )

    def undo(self, target: Target) -> Sequence[Action]:
        return apply_changes(target, Purpose.UNDO, undoing.delete_changes, optional=True)  # `undone` judges the outcome

    def undone(self, target: Target) -> Probe:
        def objection(cluster_state: ClusterObjects) -> str:
            remaining = list_briefly(item.id for item in undoing.remaining(cluster_state))
            return (
                (work.describe_pending_deletions(cluster_state) or f"these still exist: {remaining}")
                if remaining
                else ""
            )

        return probe_objects(target, Purpose.DELETION, "this run's objects are gone", objection).within(
            target.plan.timeouts.stop
        )


def create_objects(target: Target, work_list: str) -> Command:
    """Return the command that creates the objects in a list."""
    wait_seconds = str(int(target.plan.timeouts.command))
    words = (target.run_dir, work_list, wait_seconds, *cluster_objects.kubectl_in_lanes(target))
    return script(cluster_objects.CREATE, *words, timeout=target.plan.timeouts.restore)


class CompleteAccounts(_PatchStep, id="CompleteAccounts"):
    """Add to a new default ServiceAccount what the old one had. A pod gets its pull secrets only when it is created."""

    label = "Complete default ServiceAccounts"
    changes_short = "missing fields are added"
    state_when_done = "the default ServiceAccounts have their old settings"
    purpose = Purpose.ACCOUNTS
    patches = work.service_account_changes


class UpdateObjects(ObjectStep, id="UpdateObjects"):
    """Give the changed objects their earlier content, unless somebody has changed one since the question.

    Any write makes a request stale, also one to the status. So what is left is read again, and gets a new request.
    A Helm release gets its new revision only after all its objects, and the last turn supersedes the bad revision.
    """

    label = "Update the changed objects"
    changes_short = "their content"
    undo_short = "put replaced ones back"
    state_when_done = "the changed objects were updated"
    state_when_undone = "the replaced versions were put back, except where an object has changed since"
    doing_text = "runbook was updating objects"
    undoing_text = "runbook was putting the replaced versions back"
    purpose = Purpose.UPDATED

    def do(self, target: Target) -> Sequence[Action]:
        retry = _update_again(target, parcel.REVERT, updates.format_work)
        revisions = Upload(
            path_in_run_dir(target, "helm.work"),
            "",
            "the list of Helm revisions",
            source_command=cluster_objects.look_at_updates(target, parcel.REVERT),
            transform=partial(updates.format_helm_work, partial=cluster_objects.is_partial(target.plan)),
        )
        work_list, update = retry
        rest: list[Action] = [update, *retry, revisions, create_objects(target, revisions.dest), *retry]
        first_list = replace(work_list, transform=updates.format_first_work, needless_if_empty=1 + len(rest))
        return [_update(target, parcel.REVERT, ""), first_list, *rest, self.create_marker(target)]

    def done(self, target: Target) -> Probe:
        if cluster_objects.is_partial(target.plan):
            return self.probe_marker(target)
        return self.probe_marker(target) & _probe_updates(target, parcel.REVERT, updates.select_pending)

    def may_undo(self, target: Target) -> Probe:
        return probe_parcel(target)

    def undo(self, target: Target) -> Sequence[Action]:
        attempt = _update_again(target, parcel.PUT_BACK, updates.format_undo_work)
        left_alone = Upload(
            path_in_run_dir(target, LEFT_ALONE_FILE),
            "",
            "the list of objects that have changed since the revert",
            source_command=cluster_objects.look_at_updates(target, parcel.PUT_BACK),
            transform=updates.format_left_alone,
        )
        return [
            *attempt,
            *attempt,
            *attempt,
            left_alone,
            Command(("head", "-n", "1", "--", left_alone.dest)),
            *apply_changes(target, Purpose.MANAGERS, managers.undo_changes, optional=True),
            Command(("rm", "-f", "--", self.marker_path(target))),
        ]

    def undone(self, target: Target) -> Probe:
        return self.probe_marker(target, exists=False) & _probe_updates(
            target, parcel.PUT_BACK, updates.select_for_undo
        )


def _update(target: Target, tag: str, work_list: str) -> Command:
    words = (target.run_dir, tag, work_list, *cluster_objects.kubectl_in_lanes(target))
    return script(cluster_objects.UPDATE, *words, timeout=target.plan.timeouts.restore)


def _update_again(target: Target, tag: str, format_work: Callable[[str], str]) -> tuple[Upload, Command]:
    work_list = Upload(
        path_in_run_dir(target, f"{tag}.work"),
        "",
        "the list of work",
        source_command=cluster_objects.look_at_updates(target, tag),
        transform=format_work,
        secret=True,
    )
    return work_list, _update(target, tag, work_list.dest)


def _probe_updates(target: Target, tag: str, select_pending: Callable[[Sequence[Update]], Iterator[Update]]) -> Probe:
    def judge(result: Result) -> str:
        try:
            open_updates = updates.parse_updates(cluster_objects.require_output(result).split("\n"))
        except ParseError as error:
            return f"cannot read the objects: {error}"
        names = list_briefly(update.id for update in select_pending(open_updates))
        reasons = path_in_run_dir(target, "update.refusals")
        return f"the API server refuses to update {names}; its reasons are in {reasons} on this host" if names else ""

    return probe("no object is left to update", cluster_objects.look_at_updates(target, tag), judge, slow=True)


class CreateWorkloads(CreateBase, id="CreateWorkloads"):
    """Create the custom resources with their status, then the workloads, and last the quotas and webhooks."""

    label = "Create custom resources and workloads"
    state_when_done = "the objects were created, without their owners"
    purpose = Purpose.REST


class LinkOwners(_PatchStep, id="LinkOwners"):
    """Point the objects to the new UIDs of their owners, and each new volume to its surviving claim."""

    label = "Point the objects to their owners"
    changes_short = "their references"
    state_when_done = "the new objects point to their owners"
    purpose = Purpose.OWNERS
    patches = work.link_changes


class RemindControllers(_PatchStep, id="RemindControllers"):
    """Tell each StatefulSet which revision it had held back, and each CronJob which of its Jobs run."""

    label = "Restore the state of rollouts"
    changes_short = "the new objects' status"
    state_when_done = "the controllers know their revisions and their Jobs"
    purpose = Purpose.STATUS
    patches = work.status_changes


class RestoreManagers(ObjectStep, id="RestoreManagers"):
    """Give the new objects their old field managers. A refusal stops nothing, and the verification names it."""

    label = "Restore the field managers"
    changes_short = "the new objects"
    state_when_done = "the old field managers were sent to the API server"
    purpose = Purpose.MANAGERS

    def do(self, target: Target) -> Sequence[Action]:
        work_list, change = apply_changes(target, Purpose.MANAGERS, managers.restore_changes, optional=True)
        return [replace(work_list, needless_if_empty=2), change, self.create_marker(target)]


class CreateLimits(CreateBase, id="CreateLimits"):
    """Create each LimitRange that an older claim exceeds, once that claim is bound and needs no further change."""

    label = "Create the remaining LimitRanges"
    state_when_done = "all objects were created"
    purpose = Purpose.LIMITS

    def do(self, target: Target) -> Sequence[Action]:
        def find_follow_up_changes(cluster_state: ClusterObjects) -> Iterator[work.ScriptChange]:
            return chain(work.owner_changes(cluster_state), managers.restore_changes(cluster_state))

        *create, mark = super().do(target)
        return [
            *create,
            *apply_changes(target, self.purpose, find_follow_up_changes, optional=True, name="new-limits"),
            mark,
        ]


class DeleteStuckPods(ObjectStep, id="DeleteStuckPods"):
    """Delete each unready pod that has the mistake's template, and that its StatefulSet would wait for forever."""

    label = "Delete the stuck pods of StatefulSets"
    changes_short = "unready pods"
    state_when_done = "the objects were reverted, and any stuck pods of StatefulSets were deleted"
    purpose = Purpose.STUCK_PODS

    def do(self, target: Target) -> Sequence[Action]:
        """Return the actions. A refused deletion stops nothing, because the verification names the pod."""
        return [
            *apply_changes(target, self.purpose, workloads.observation_changes, optional=True, name="observe"),
            *apply_changes(target, self.purpose, workloads.stuck_pod_changes, optional=True),
            self.create_marker(target),
        ]


def without_pod_deletion(procedure: Procedure) -> Procedure:
    """Return the procedure of a revert whose question did not say that it deletes pods."""
    return replace(procedure, steps=tuple(step for step in procedure.steps if not isinstance(step, DeleteStuckPods)))
