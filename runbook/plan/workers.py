"""What a run knows about the workers before it changes anything. It answers only for those that worked then."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from runbook.plan.plan import Plan

MAX_PARALLEL_WORKERS = 32
"""The most workers that runbook works on at the same time. Only the plan's first so many are asked by checks, and have
each command in the journal. The further ones must neither delay a restore nor swell its journal."""
FURTHER_WORKERS_KEY = "workers"
"""The key in a finding's ``data`` for the further workers whose step is left to a person."""
UNFIT: Mapping[str, Any] = frozendict({"unfit": True})
"""The ``data`` of a finding about a worker that does not work before the run."""
WORKING, NOT_READY = "working", "not_ready"
"""Keys in a finding's ``data``, each with names of Nodes."""
PLANNED = "planned"
"""The key in a finding's ``data`` for :attr:`WorkersBefore.planned`."""


def workers_beyond_limit(plan: Plan) -> frozenset[str]:
    """Return the names of the workers after the first :data:`MAX_PARALLEL_WORKERS`."""
    return frozenset(worker.name for worker in plan.workers[MAX_PARALLEL_WORKERS:])


@dataclass(frozen=True)
class WorkersBefore:
    """The workers before a restore or a rollback. If no API server answered, the lists of Nodes are empty."""

    unfit: tuple[str, ...] = ()
    """The plan's workers that did not answer, or failed a check."""
    working: tuple[str, ...] = ()
    """The Nodes that were Ready. Those outside the plan were also seen to renew their Lease."""
    not_ready: tuple[str, ...] = ()
    """The Nodes that were not Ready."""
    began_at: str = ""
    """When the restore or rollback began, in RFC 3339 and UTC."""
    required: bool = False
    """True in the final checks. Until then, no worker blocks."""
    planned: Mapping[str, str] = field(default_factory=dict, hash=False)
    """The plan's worker for each Node that is one."""
