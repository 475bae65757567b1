"""A distribution's procedure for the engine, the preview and the reports: steps, and related probes and commands."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from runbook.model.generation import Generation
from runbook.model.plan import Plan
from runbook.model.repair import Repair
from runbook.model.step import NOTHING, Command, Probe, Step, Target


@dataclass(frozen=True)
class Roles:
    """The ids of steps that other parts of the program need to know, by role. One step may have several roles.

    The journal's readers, the preview and the reports look up a role, never a step by its name. "" means that no step
    has the role: a repair neither swaps data nor stops the whole control plane.
    """

    lock: str
    """Locks the hosts: the first step that leaves anything on them."""
    save: str
    """Saves the manifests and stages the plan."""
    verify: str
    """Verifies the serving cluster."""
    stage: str = ""
    """Gives every host the snapshot."""
    restore: str = ""
    """Restores the snapshot next to the current data."""
    stop_api: str = ""
    """Stops the API servers: the outage begins. Once it is undone, the old cluster serves again."""
    stop_etcd: str = ""
    swap: str = ""
    """Puts the data in place."""
    start_etcd: str = ""
    """Starts etcd and waits until all members are verified to hold the same data."""
    start_api: str = ""
    """Starts the API servers: the outage ends, and clients may write to the data in place."""
    start_controllers: str = ""
    last_change: str = ""
    """The last step that changes a control-plane host; only checks follow there."""


@dataclass(frozen=True)
class Procedure:
    """A distribution's procedure: its steps, and related probes and commands."""

    name: str
    """The name in the journal's first line."""
    roles: Roles
    steps: tuple[Step, ...]
    back: tuple[Step, ...]
    """The steps of a generation, which is a rollback that restores. Those that are also in ``steps`` and come before
    the snapshot are done once per run."""
    may_roll_back: Callable[[Target], Probe]
    """Asked before anything is undone."""
    may_return: Callable[[Target], Probe]
    """Asked before a generation begins."""
    sweep: Callable[[Target], Sequence[Command]]
    """Removes the run's traces for ``finish``."""
    claims: Callable[[Plan], bool] = lambda _: False
    """True if the plan describes a cluster of this distribution. A plan that no procedure claims is kubeadm's."""
    by_hand: Callable[[Target], Sequence[str]] = lambda _: ()
    """Commands to type on a host if a rollback cannot continue."""
    kept: Callable[[Target], Probe] = lambda _: NOTHING
    """The part of ``may_roll_back`` that a person can correct: the old data is still where the run put it."""
    put_back: Callable[[Target], Sequence[str]] = lambda _: ()
    """Commands to type to correct ``kept``."""
    swept: Callable[[Target], Probe] = lambda _: NOTHING
    """Nothing of the run is left on the host."""
    emptied: Callable[[Target], Probe] = lambda _: NOTHING
    """No copy of the data is left on the host."""
    serves: Callable[[Target], Probe] = lambda _: NOTHING
    """Asked before ``sweep``: the cluster serves on the data that the run put in place."""
    serves_old: Callable[[Target], Probe] = lambda _: NOTHING
    """The same after a swap back: the cluster serves on the old data."""
    manifests: Callable[[Target], Command] = lambda _: Command(("true",), changes=False)
    """Reads every manifest, both in place and as saved."""
    accept: Callable[[Target, str, str], Command] = lambda *_: Command(("false",))
    """Saves the manifest that is in place."""
    give_back: Callable[[Target, Sequence[str]], Sequence[str]] = lambda *_: ()
    """Commands to type to put a saved manifest back."""
    etcd_status: Callable[[Target], Command] = lambda _: Command(("false",), changes=False)
    """Asks the host's own etcd for its status, as JSON."""
    figures: Callable[[Target], Command] = lambda _: Command(("false",), changes=False)
    """Asks the host that made a generation's snapshot for its SHA-256, its size and its status."""
    mine: Callable[[Target], Probe] = lambda _: NOTHING
    """No later run has put other data in place."""
    repairing: Callable[[Sequence[Repair], Sequence[str]], Procedure] | None = None
    """Returns the procedure of these repairs on the same distribution, given the nodes that take part."""
    achieved: str = "restored"
    """What a complete run has done to the cluster, for messages."""

    def steps_of(self, generation: Generation) -> tuple[Step, ...]:
        """Return the steps that put this generation's data in place."""
        return self.back if generation.number else self.steps

    @property
    def lock(self) -> Step:
        """The step that takes and releases the hosts' locks."""
        return self.step(self.roles.lock)

    def find(self, step: str) -> Step | None:
        """Return a step by its id, or None."""
        return next((found for found in (*self.steps, *self.back) if found.id() == step), None)

    def step(self, step: str) -> Step:
        """Return a step by its id. Raises KeyError."""
        found = self.find(step)
        if not found:
            raise KeyError(step)
        return found
