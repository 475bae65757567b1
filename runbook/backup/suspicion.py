"""Decide whether a new snapshot is suspect: not of the cluster whose good snapshots the store has."""

from dataclasses import dataclass, replace
from datetime import UTC, datetime

from runbook.hosts.programs import identity
from runbook.hosts.programs.identity import ClusterProfile, SetupStage
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.cluster_names import has_bare_name_of
from runbook.snapshots.stores.sidecar import Sidecar
from runbook.snapshots.stores.upload import SnapshotMetadata


@dataclass(frozen=True)
class Baseline:
    """A cluster's good snapshots, newest first. Suspect ones are not among them, so none can vouch for the next."""

    snapshots: tuple[Sidecar, ...] = ()
    unreadable: bool = False
    """The cluster has snapshots whose sidecars cannot be read here. They may be good ones."""
    new_cluster: bool = False
    """A person has said that the next snapshot is of the right cluster."""

    @staticmethod
    def read(store: Store, cluster: str) -> Baseline:
        """Read the cluster's baseline from the newest snapshots in the store. Raises StoreTrouble."""
        return Baseline.from_catalogue(catalogue.read_newest(store, datetime.now(UTC)), cluster)

    @staticmethod
    def from_catalogue(contents: catalogue.Catalogue, cluster: str) -> Baseline:
        """Build the baseline from the cluster's trusted snapshots in the catalogue, newest first.

        Snapshots that are dated in the future count too, because a wrong clock must not leave the store unprotected.
        """
        dated = [item for item in contents.items if not item.is_misdated]
        faultless = [item.sidecar for item in dated if item.is_good or item.is_future_dated]
        trusted = [sidecar for sidecar in faultless if sidecar and not sidecar.suspect]
        trusted.sort(key=lambda sidecar: (sidecar.taken_at, sidecar.revision, sidecar.name), reverse=True)
        unreadable = bool(contents.unreadable(cluster) or contents.from_later_release(cluster))
        # A new name must not make the first snapshot of a wiped cluster a good one.
        named = [sidecar for sidecar in trusted if sidecar.cluster == cluster]
        if not named:
            named = [sidecar for sidecar in trusted if has_bare_name_of(sidecar, cluster)]
        return Baseline(tuple(named), unreadable)

    @property
    def reference(self) -> Sidecar | None:
        """The snapshot to compare with. One without an identity was never compared, and may itself be empty."""
        trusted = (
            sidecar for sidecar in self.snapshots if sidecar.identity or profile_of(sidecar).stage is SetupStage.SET_UP
        )
        return next(trusted, self.snapshots[0] if self.snapshots else None)

    def mark_if_suspect(self, metadata: SnapshotMetadata, *, counted: bool = True) -> SnapshotMetadata:
        """Return the facts, marked if the snapshot is suspect. ``counted``: their ``kinds`` are known."""
        if self.new_cluster:
            return replace(metadata, new_cluster=True)
        new = ClusterProfile(
            metadata.identity, metadata.kinds if counted else None, metadata.fingerprints, revision=metadata.revision
        )
        reference = self.reference
        if reference is None:
            return (
                replace(metadata, suspect=identity.EMPTY)
                if self.unreadable and new.stage is SetupStage.EMPTY
                else metadata
            )
        # An old snapshot may be of the cluster that the store had before --new-cluster. It cannot become the newest.
        if metadata.at < reference.taken_at and any(
            identity.is_same_cluster(metadata.identity, sidecar.identity) for sidecar in self.snapshots
        ):
            return metadata
        return replace(metadata, suspect=identity.find_mismatch(new, profile_of(reference)))

    def warning(self, sidecar: Sidecar) -> str:
        """Return what a person must know about a suspect snapshot that was stored."""
        newest = next(iter(self.snapshots), None)
        latest = f"remains {newest.name}, from {newest.at}" if newest else "does not choose it"
        return (
            f"{sidecar.name} is suspect: it is a snapshot of {identity.describe_mismatch(sidecar.suspect)}. "
            "It is stored, but "
            f"?latest {latest}. If the cluster has lost its data, run `runbook triage`. "
            "If this is the cluster that you mean to back up from now on, repeat the command once with --new-cluster"
        )


def profile_of(sidecar: Sidecar) -> ClusterProfile:
    """Return what the metadata says of a snapshot's cluster."""
    return ClusterProfile(
        sidecar.identity, sidecar.kinds or None, sidecar.fingerprints, sidecar.taken_at.timestamp(), sidecar.revision
    )
