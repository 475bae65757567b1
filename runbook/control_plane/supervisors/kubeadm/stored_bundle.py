"""Read a stored snapshot's bundle: to build new machines from it, or to judge it."""

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from pathlib import Path
from typing import IO, Any

from runbook.base.text import listed, plural
from runbook.control_plane.supervisors.kubeadm import comparison, control_plane, fit, needs
from runbook.plan.bundle import Bundle, File
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.sources.opening.opener import OpenedSnapshot
from runbook.snapshots.sources.selection import SelectedSnapshot
from runbook.snapshots.stores import bundles
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.sealing import Locked, Unsealable
from runbook.snapshots.stores.sidecar import Sidecar, StoredBundle
lazy from runbook.control_plane.supervisors.kubeadm import archived_bundle


def read_for_new_machines(
    store: Store,
    selected: SelectedSnapshot,
    snapshot: IO[bytes],
    packed_with_it: Sequence[File],
    keys_for: Callable[[str], Sequence[Any]],
    planned: Sequence[str] = (),
) -> Bundle:
    """Return a stored bundle, or else one from another tool's files, which nobody has signed.

    ``keys_for`` gets the bundle's name. If the result has a ``lost_host``, :mod:`new_manifests` must complete it.
    """
    try:
        stored = bundles.find_nearest(store, selected.sidecar)
    except bundles.NoBundle:
        if store.signed_by:
            raise
        return archived_bundle.read_bundle(store, selected, packed_with_it, snapshot)
    return read_completed(store, selected.sidecar, stored, keys_for(stored.name), planned)


def read_completed(
    store: Store,
    sidecar: Sidecar | None,
    stored: StoredBundle,
    keys: Sequence[Any],
    planned: Sequence[str] = (),
) -> Bundle:
    """Read the bundle. If it is known to be incomplete, the nearest complete one gives what it lacks.

    Its own files stay, because they may have a newer key. If a plan lists the files as ``planned``, no other one is
    added: the plan may be older than the complete bundle. Raises as ``bundles.read`` does.
    """
    bundle = bundles.read(store, stored, keys)
    if not (sidecar and stored.is_incomplete):
        return bundle
    with contextlib.suppress(bundles.NoBundle, Unsealable):
        other = bundles.read(store, bundles.find_nearest(store, replace(sidecar, bundle=None)), keys)
        if not needs.has_components(bundle):  # manifests have their host's address, so they do not mix
            return other
        is_same_cluster = comparison.is_same_cluster(bundle, other)
        if planned:
            other = replace(other, files=tuple(file for file in other.files if file.path in planned))
        completed = comparison.complete_from(bundle, other) if is_same_cluster else bundle
        if completed != bundle:
            return replace(completed, name=f"{bundle.name} (completed from {other.name})")
    return bundle


def find_first_that_fits(
    store: Store,
    candidates: Sequence[Sidecar],
    keys: Sequence[Any],
    snapshot: OpenedSnapshot,
    planned: Sequence[str] = (),
) -> tuple[Sidecar, Bundle] | None:
    """Return the first of these snapshots whose bundle has the CAs and keys for other data, with that bundle.

    One with exactly the ``planned`` files is preferred: a plan or a run may be older than the newest bundle.
    Raises StoreTrouble, NotBolt and OSError.
    """
    unplanned = None
    for sidecar in candidates:
        try:
            bundle = read_completed(store, sidecar, bundles.find_nearest(store, sidecar), keys, planned)
        except Unsealable:
            continue
        if fit.compare_with_snapshot(bundle, snapshot.path, snapshot.content, needs.external_keys(bundle)).faults:
            continue
        if not planned or set(planned) == set(control_plane.parse_control_plane(bundle).files):
            return sidecar, bundle
        unplanned = unplanned or (sidecar, bundle)
    return unplanned


class BundleState(StrEnum):
    """What a stored bundle is worth. The values are public."""

    COMPLETE = "complete"
    INCOMPLETE = "incomplete"
    UNFIT = "unfit"
    DAMAGED = "damaged"
    UNREAD = "unread"


@dataclass(frozen=True)
class BundleVerdict:
    """``saw`` is a sentence about the bundle; the others are as in :class:`fit.BundleFit`."""

    state: BundleState
    saw: str
    lacks: tuple[str, ...] = ()
    unproven: tuple[str, ...] = ()


def judge_bundle(
    store: Store, stored: StoredBundle, keys: Sequence[Any], snapshot: Path, content: Content
) -> BundleVerdict:
    """Read the bundle, and compare it with its snapshot. Raises StoreTrouble, NotBolt and OSError."""
    try:
        bundle = bundles.read(store, stored, keys)
    except Unsealable as error:
        return BundleVerdict(BundleState.UNREAD if isinstance(error, Locked) else BundleState.DAMAGED, str(error))
    external_keys = needs.external_keys(bundle)
    bundle_fit = fit.compare_with_snapshot(bundle, snapshot, content, external_keys)
    if bundle_fit.lacks:
        return BundleVerdict(
            BundleState.INCOMPLETE, f"the bundle is incomplete: it lacks {listed(bundle_fit.lacks)}", bundle_fit.lacks
        )
    if bundle_fit.faults:
        return BundleVerdict(BundleState.UNFIT, f"the bundle does not fit the snapshot: {'; '.join(bundle_fit.faults)}")
    if external_keys:
        saw = f"the bundle has all files except {listed(external_keys)} of the external CA: {needs.WITH_EXTERNAL_CA}"
        return BundleVerdict(BundleState.COMPLETE, "; ".join((saw, *bundle_fit.unproven)), (), bundle_fit.unproven)
    if bundle_fit.unproven:
        return BundleVerdict(
            BundleState.COMPLETE,
            f"the bundle is complete, but {'; '.join(bundle_fit.unproven)}",
            (),
            bundle_fit.unproven,
        )
    files = plural(len(bundle.files), "file")
    return BundleVerdict(
        BundleState.COMPLETE, f"the bundle is complete: {files}, with the CAs and keys of the snapshot's cluster"
    )
