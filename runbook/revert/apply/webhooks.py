"""The admission webhooks that somebody has suspended on the advice of an undelete or a revert. Pure.

The advised command leaves an annotation. So a later run finds the webhook too, as after a declined question.
"""

from collections.abc import Sequence

from runbook.hosts.programs.admission import format_policy_patch
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.parcel.item import WEBHOOKS

_SUSPENDED = "runbook/suspended-webhooks"
"""The annotation has the names of the webhooks, separated by commas."""


def suspend_command(kubeconfig: str, configuration: str, names: Sequence[str]) -> str:
    """Return the command that lets requests pass these webhooks, and notes that in their configuration."""
    return format_policy_patch(kubeconfig, configuration, names, "Ignore", {_SUSPENDED: ",".join(names)})


def enforce_command(kubeconfig: str, configuration: str, names: Sequence[str]) -> str:
    """Return the command that undoes :func:`suspend_command`."""
    return format_policy_patch(kubeconfig, configuration, names, "Fail", {_SUSPENDED: None})


def find_suspended(cluster: ClusterObjects) -> dict[str, list[str]]:
    """Return the names of the webhooks that are still suspended, by their configuration's KIND/NAME."""
    suspended = {}
    for live in cluster.of_kind(*WEBHOOKS):
        noted = (live.get("metadata.annotations") or {}).get(_SUSPENDED, "").split(",")
        ignored = (hook.get("name") for hook in live.get("webhooks") or () if hook.get("failurePolicy") == "Ignore")
        if names := [name for name in ignored if name in noted]:
            suspended[f"{live.get('kind').lower()}/{live.id.name}"] = names
    return suspended
