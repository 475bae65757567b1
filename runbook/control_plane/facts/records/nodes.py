"""The Nodes, and the Leases of the kubelets and the controllers."""

from dataclasses import dataclass
from enum import StrEnum


class LeaseState(StrEnum):
    """Whether a Lease is renewed. No clock makes one STALE: it was watched, and did not change."""

    FRESH = "fresh"
    STALE = "stale"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class NodeState:
    """``ready`` is the condition's status. ``since`` and ``why`` are only kept unless that is ``True``."""

    name: str
    host: str = ""
    """Its name in the survey; "" if its host was not looked at."""
    control_plane: bool = False
    ready: str = "True"
    since: str = ""
    why: str = ""
    pressures: tuple[str, ...] = ()
    lease: LeaseState = LeaseState.FRESH
    addresses: tuple[str, ...] = ()
    """They are only kept for a control plane."""
    placeholder: bool = False
    """A salvage has put it in the place of the lost one."""
    ignored_pod: str = ""
    """A pod that has long been bound to it, and has no status from its kubelet."""

    @property
    def is_idle(self) -> bool:
        """Whether its kubelet takes no new pods, although it can write to the API."""
        return bool(self.ignored_pod) and self.ready == "True" and self.lease is LeaseState.FRESH

    @property
    def is_down(self) -> bool:
        """Whether it does not work. The Lease shows a kubelet's end and its return before the condition does."""
        if self.ready == "Unknown":
            return self.lease is not LeaseState.FRESH
        return self.ready != "True" or self.lease is LeaseState.STALE


@dataclass(frozen=True)
class LeaderLease:
    """The Lease of the scheduler or the controller manager."""

    service: str
    lease: LeaseState = LeaseState.FRESH
    renewed: str = ""


@dataclass(frozen=True)
class Nodes:
    """What one API server says. ``watched`` is for how many seconds the Leases were watched."""

    nodes: tuple[NodeState, ...] = ()
    leaders: tuple[LeaderLease, ...] = ()
    watched: int = 0
    pods_error: str = ""
    """Why the pending pods could not be listed."""

    @property
    def workers(self) -> list[NodeState]:
        """The Nodes that are no control planes."""
        return [node for node in self.nodes if not node.control_plane]

    @property
    def most_workers_are_down(self) -> bool:
        """Whether more than half of them are."""
        return 2 * len([node for node in self.workers if node.is_down]) > len(self.workers)

    @property
    def workers_renew_leases(self) -> bool:
        """Whether there are workers, and at least half of them renew their Leases."""
        fresh = [node for node in self.workers if node.lease is LeaseState.FRESH]
        return bool(fresh) and 2 * len(fresh) >= len(self.workers)
