"""Give a bundle what the lost host's mirror pods record: edits to kubeadm's manifests, and the other static pods. Pure.

Anybody who could create pods in kube-system could forge a mirror pod, and a static pod runs as root. So `init` lists
what it finds in the plan, where people can review it, and a run takes only what is listed.
"""

import hmac
import json
import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import replace

import yaml

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm import control_plane, hand_edits, needs
from runbook.control_plane.supervisors.kubeadm.hand_edits import HandEdits
from runbook.control_plane.supervisors.kubeadm.manifest_parts import Manifest
from runbook.control_plane.supervisors.kubeadm.mirror_pods import Json
from runbook.plan.bundle import Bundle, File
from runbook.plan.file.writer import format_document
from runbook.plan.mirrored_pod import MirroredPod
from runbook.plan.services import COMPONENTS

PLAN_KEY = "spec.restore.freshHosts.fromMirrorPods"
SUPPLY_BY_HAND = (
    "if the cluster needs any of this, put that pod's whole manifest into the backup, as manifests/NAME.yaml beside "
    "pki/, and write the plan again; or add it on the new machines after the run"
)


class ListDiffers(Exception):
    """The plan's list does not describe the snapshot's mirror pods."""


def list_available(bundle: Bundle) -> list[MirroredPod]:
    """Return all that the mirror pods have and the bundle lacks. A manifest that is in the backup always wins."""
    entries = []
    for name, old in _old_manifests(bundle).items():
        path = _manifest_path(bundle, name)
        entry = _compare(bundle, name, old).find(path) if name in COMPONENTS else hand_edits.list_whole_pod(path, old)
        if entry.lists:
            entries.append(replace(entry, checksum=_checksum(bundle, old)))
    return entries


def add_all(bundle: Bundle) -> Bundle:
    """Return the bundle with everything that works on new machines, for a new plan."""
    for entry in list_available(bundle):
        changed = add_listed(bundle, [entry])
        if _count_obstacles(changed) <= _count_obstacles(bundle):
            bundle = changed
    return bundle


def add_listed(bundle: Bundle, entries: Sequence[MirroredPod]) -> Bundle:
    """Return the bundle with what these entries list, and nothing else. Raises ListDiffers."""
    old_manifests = _old_manifests(bundle)
    for entry in entries:
        name = entry.name
        if _is_in_backup(bundle, name):
            continue
        old = old_manifests.get(name)
        if not old or entry.manifest != _manifest_path(bundle, name):
            raise ListDiffers(f"{PLAN_KEY} lists {entry.manifest}, but the snapshot has no usable mirror pod for it")
        if entry.checksum != _checksum(bundle, old):
            raise ListDiffers(f"the snapshot's mirror pod of {name} is not the one for which the plan was written")
        if entry.is_component:
            manifest = _compare(bundle, name, old).apply(entry)
        elif unlisted := hand_edits.list_whole_pod(entry.manifest, old).without(entry).describe():
            raise ListDiffers(
                f"the static pod {name} can only be restored as a whole, but {PLAN_KEY} does not list its {unlisted}"
            )
        else:
            manifest = old
        file = File(entry.manifest, format_document(manifest).encode())
        others = (other for other in bundle.files if other.path != file.path)
        bundle = replace(bundle, files=(file, *others), mirrored=(*bundle.mirrored, entry))
    return bundle


def describe_left_out(bundle: Bundle) -> Iterator[str]:
    """Yield what the old control planes had and new machines do not get. A value may be secret, so none is shown."""
    if not bundle.lost_host:
        return
    old_manifests = _old_manifests(bundle)
    for entry in list_available(bundle):
        yield f"{entry.name}'s {entry.describe()}" if entry.is_component else f"the static pod {entry.name}"
    for name in bundle.new_manifests:
        if name not in old_manifests:
            yield f"any edits to {name}.yaml, because the snapshot has no usable mirror pod of {name}"
        elif remainder := listed(_compare(bundle, name, old_manifests[name]).describe_remainder()):
            yield f"these edits to {name}.yaml: {remainder}"
    for name, description in bundle.lost_host.passed_over:
        if not _is_in_backup(bundle, name):
            yield description


def _old_manifests(bundle: Bundle) -> dict[str, Json]:
    """Return the lost host's manifests, without those that the backup has, and the other pods already restored."""
    manifests = bundle.lost_host.manifests if bundle.lost_host else ()
    return {
        name: json.loads(text) for name, text in manifests if name in bundle.new_manifests or not _has_pod(bundle, name)
    }


def _has_pod(bundle: Bundle, name: str) -> bool:
    """Return True if the bundle has a manifest whose file or whose pod has this name. The two names may differ."""
    return name in bundle.pods or any(pod.name == name for pod in needs.parse_pods(bundle).values())


def _is_in_backup(bundle: Bundle, name: str) -> bool:
    is_new = name in bundle.new_manifests or any(entry.name == name for entry in bundle.mirrored)
    return _has_pod(bundle, name) and not is_new


def _manifest_path(bundle: Bundle, name: str) -> str:
    return posixpath.join(bundle.manifests, f"{name}.yaml")


def _compare(bundle: Bundle, name: str, old: Json) -> HandEdits:
    kubeadms = Manifest(yaml.safe_load(bundle.pods[name].text))
    return HandEdits(Manifest(old), kubeadms, bundle.lost_host.address if bundle.lost_host else "")


def _checksum(bundle: Bundle, manifest: Json) -> str:
    """Return a checksum of the manifest, keyed with the bundle's service account key.

    The checksum is written into a plan, which is not secret. Without the key, a short password in the manifest could be
    guessed from it.
    """
    key = bundle.content(f"{bundle.pki}/sa.key")
    return hmac.new(key, json.dumps(manifest, sort_keys=True).encode(), "sha256").hexdigest()


def _count_obstacles(bundle: Bundle) -> float:
    try:
        return len(list(control_plane.parse_control_plane(bundle).obstacles()))
    except ParseError:
        return float("inf")
