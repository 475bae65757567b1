"""Each edit in words: what it is and why it is made, and the task that undoes it or runs the Job again."""

import json
from typing import NamedTuple

from runbook.base.text import plural
from runbook.plan.edits import CRON_JOBS, JOBS, VOLUMES, Edit, EditReason

_WHY_RETAINED = {
    EditReason.RETAINED_SINCE: "its policy was changed to Retain {since}",
    EditReason.CLAIM_MISSING: "{source} lacks its claim",
    EditReason.CLAIM_REPLACED: "{source} has another claim under the name of its own",
    EditReason.CLAIM_TERMINATING: "its claim is being deleted in {source}",
    EditReason.NAMESPACE_TERMINATING: "its claim's namespace is being deleted in {source}",
    EditReason.OWNERS_GONE: "its claim's owners are gone or being deleted in {source}",
}
_GENERATED_LABELS = ("controller-uid", "job-name", "batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name")
"""What the API server adds to a Job and its template, in ``generateSelector`` of pkg/registry/batch/job."""


class Task(NamedTuple):
    """Work by hand. ``kubectl`` has the arguments of each command of a pipeline."""

    when: str
    why: str
    kubectl: tuple[tuple[str, ...], ...]


def describe_edit(edit: Edit, *, is_rollback: bool = False) -> str:
    """Return the edit in a sentence that is true before and after the run."""
    if edit.kind == VOLUMES:
        why = _WHY_RETAINED.get(edit.reason, "Kubernetes would erase it").format(
            source="the data that comes back" if is_rollback else "the snapshot",
            since="in the data that is replaced" if is_rollback else "after the snapshot",
        )
        return f"{edit.object_name} gets the reclaim policy Retain in place of {edit.was}, because {why}"
    if edit.kind == JOBS:
        pods = f", and {plural(edit.pods, 'pod of it is', 'pods of it are')} marked as ended" if edit.pods else ""
        return f"{edit.object_name} keeps its final status {edit.becomes}{pods}"
    return f"{edit.object_name} keeps its last schedule time {edit.becomes}"


def task_after_edit(edit: Edit, *, is_rollback: bool = False) -> Task:
    """Return how to undo an edit that was written, or how to run its Job again."""
    actor = "rollback" if is_rollback else "restore"
    if edit.kind == VOLUMES:
        why = f"give {edit.object_name} its reclaim policy {edit.was} back; the {actor} has set Retain"
        return Task("only if you want Kubernetes to erase its data", why, (_set_policy(edit, edit.was),))
    if edit.kind == CRON_JOBS:
        create = ("-n", edit.namespace, "create", "job", f"{edit.name}-again", f"--from=cronjob/{edit.name}")
        if edit.cuts_off_run:
            why = f"run {edit.object_name} once now; the {actor} has cut off a run that Kubernetes does not start again"
            return Task("", why, (create,))
        why = f"run {edit.object_name} once now; the {actor} has kept it from repeating its run of {edit.becomes}"
        return Task(f"only if the {actor} has undone its work", why, (create,))
    why = f"run a copy of {edit.object_name}; the {actor} has kept its final status {edit.becomes}"
    return Task(f"only if the {actor} has undone its work", why, _copy_job(edit))


def task_after_failure(edit: Edit) -> Task:
    """Return what to do about an edit that was not written."""
    if edit.kind == VOLUMES:
        why = f"set the reclaim policy Retain on {edit.object_name} at once, before Kubernetes erases the volume"
        return Task("", why, (_set_policy(edit, "Retain"),))
    why = f"check whether {edit.object_name} is running a second time, and delete the running Job if it must not"
    return Task("", why, (("-n", edit.namespace, "get", "jobs"),))


def _set_policy(edit: Edit, policy: str) -> tuple[str, ...]:
    return ("patch", "persistentvolume", edit.name, "-p", _as_json({"spec": {"persistentVolumeReclaimPolicy": policy}}))


def _copy_job(edit: Edit) -> tuple[tuple[str, ...], ...]:
    """A finished Job cannot be started again, and kubectl has no command that copies one."""
    metadata = dict.fromkeys(("name", "uid", "resourceVersion", "labels", "annotations", "ownerReferences"))
    template = {"metadata": {"labels": dict.fromkeys(_GENERATED_LABELS)}}
    patch = {
        "metadata": {**metadata, "generateName": f"{edit.name}-"},
        "spec": {"selector": None, "manualSelector": None, "template": template},
    }
    return (
        ("-n", edit.namespace, "get", "job", edit.name, "-o", "json"),
        ("patch", "--local", "-f", "-", "--type=merge", "-o", "json", "-p", _as_json(patch)),
        ("create", "-f", "-"),
    )


def _as_json(patch: object) -> str:
    return json.dumps(patch, separators=(",", ":"))
