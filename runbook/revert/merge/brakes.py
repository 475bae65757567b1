"""Recognise the settings with which a responder stops a controller from repeating a mistake. Pure."""

from collections.abc import Iterator

from runbook.hosts.programs import add_ons
from runbook.revert.merge.erasure import REPLICAS
from runbook.revert.parcel.item import kind_with_group
from runbook.snapshots.etcd_files.objects.cleaning import ANNOTATIONS, FieldPath, field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

_LABELS = ("metadata", "labels")
_MARKS = {
    "kustomize.toolkit.fluxcd.io/reconcile": "disabled",
    "kustomize.toolkit.fluxcd.io/ssa": "ignore",
    "kustomize.toolkit.fluxcd.io/prune": "disabled",
    "helm.toolkit.fluxcd.io/driftDetection": "disabled",
    "fluxcd.controlplane.io/reconcile": "disabled",
    "argocd.argoproj.io/skip-reconcile": "true",
}
"""Each may be a label or an annotation."""
_AUTOMATED_SYNC = {
    "Application.argoproj.io": ("spec", "syncPolicy", "automated"),
    "ApplicationSet.argoproj.io": ("spec", "template", "spec", "syncPolicy", "automated"),
}
_SYNC_WINDOWS = ("spec", "syncWindows")


def find_brakes(earlier: Json, now: Json) -> Iterator[FieldPath]:
    """Yield the fields that hold a controller back now, and did not in the earlier version."""
    for path in (("spec", "suspend"), ("spec", "paused")):
        if field_at(now, path) is True and field_at(earlier, path) is not True:
            yield path
    for name, value in _MARKS.items():
        for mark in ((*_LABELS, name), (*ANNOTATIONS, name)):
            if str(field_at(now, mark)).lower() == value != str(field_at(earlier, mark)).lower():
                yield mark
    kind = kind_with_group(now)
    if automated := _AUTOMATED_SYNC.get(kind):
        yield from _find_argo_brakes(automated, field_at(earlier, automated), field_at(now, automated))
    elif kind == "AppProject.argoproj.io":
        windows = field_at(now, _SYNC_WINDOWS) or ()
        earlier_windows = field_at(earlier, _SYNC_WINDOWS) or ()
        if any(window.get("kind") == "deny" and window not in earlier_windows for window in windows):
            yield _SYNC_WINDOWS
    elif field_at(now, REPLICAS) == 0 and field_at(earlier, REPLICAS) and _is_gitops_controller(now):
        yield REPLICAS


def _find_argo_brakes(path: FieldPath, earlier: Json | None, now: Json | None) -> Iterator[FieldPath]:
    if earlier is None:
        return
    if now is None:
        yield path
        return
    if now.get("enabled") is False and earlier.get("enabled") is not False:
        yield (*path, "enabled")
    yield from ((*path, name) for name in ("selfHeal", "prune") if earlier.get(name) and not now.get(name))


def _is_gitops_controller(workload: Json) -> bool:
    """Return True for the parts of Argo CD and Flux that apply objects."""
    name = workload["metadata"]["name"]
    tool = add_ons.identify_controller(name, field_at(workload, _LABELS) or {}, ())
    return tool in add_ons.GITOPS.values() and "controller" in name
