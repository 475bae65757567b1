"""Decide whether a new snapshot is suspect: not of the cluster whose good snapshots the store has."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import UTC, datetime

from runbook.cluster import identity
from runbook.cluster.identity import Profile, Stage
from runbook.stores import catalogue
from runbook.stores.base import Store
from runbook.stores.cluster_names import becomes
from runbook.stores.sidecar import Sidecar
from runbook.stores.upload import Facts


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
        """Raises StoreTrouble."""
        return Baseline.of(catalogue.read_newest(store, datetime.now(UTC)), cluster)

    @staticmethod
    def of(listed: catalogue.Catalogue, cluster: str) -> Baseline:
        """Snapshots from the future count too: a wrong clock must not leave the store without protection."""
        dated = [item for item in listed.items if not item.misdated]
        faultless = [item.sidecar for item in dated if item.good or item.ahead]
        own = [sidecar for sidecar in faultless if sidecar and not sidecar.suspect]
        own.sort(key=lambda one: (one.taken, one.revision, one.name), reverse=True)
        unreadable = bool(listed.unreadable(cluster) or listed.unread(cluster))
        # A new name must not make the first snapshot of a wiped cluster a good one.
        named = [one for one in own if one.cluster == cluster]
        if not named:
            named = [one for one in own if becomes(one, cluster)]
        return Baseline(tuple(named), unreadable)

    @property
    def reference(self) -> Sidecar | None:
        """The snapshot to compare with. One without an identity was never compared, and may itself be empty."""
        trusted = (one for one in self.snapshots if one.identity or _profile(one).stage is Stage.SET_UP)
        return next(trusted, self.snapshots[0] if self.snapshots else None)

    def judged(self, facts: Facts, *, counted: bool = True) -> Facts:
        """Return the facts, marked if the snapshot is suspect. ``counted``: their ``kinds`` are known."""
        if self.new_cluster:
            return replace(facts, new_cluster=True)
        new = Profile(facts.identity, facts.kinds if counted else None, facts.fingerprints, revision=facts.revision)
        reference = self.reference
        if reference is None:
            return replace(facts, suspect=identity.EMPTY) if self.unreadable and new.stage is Stage.EMPTY else facts
        # An old snapshot may be of the cluster that the store had before --new-cluster. It cannot become the newest.
        if facts.at < reference.taken and any(identity.is_same(facts.identity, one.identity) for one in self.snapshots):
            return facts
        return replace(facts, suspect=identity.mismatch(new, _profile(reference)))

    def warning(self, made: Sidecar) -> str:
        """Return what a person must know about a suspect snapshot that was stored."""
        newest = next(iter(self.snapshots), None)
        latest = f"remains {newest.name}, from {newest.at}" if newest else "does not choose it"
        return (
            f"{made.name} is suspect: it is a snapshot of {identity.described(made.suspect)}. It is stored, but "
            f"?latest {latest}. If the cluster has lost its data, run `runbook triage`. "
            "If this is the cluster that you mean to back up from now on, repeat the command once with --new-cluster"
        )


def _profile(sidecar: Sidecar) -> Profile:
    return Profile(
        sidecar.identity, sidecar.kinds or None, sidecar.fingerprints, sidecar.taken.timestamp(), sidecar.revision
    )
