"""Count the writes that a rollback discards, for its question."""

from __future__ import annotations

import sys
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from runbook.base.errors import RunbookError
from runbook.checks.preflight.running_keys import listing, living, written
from runbook.etcd_files.changes import Changes, by_kind
from runbook.hosts.commands import is_member
from runbook.hosts.connecting import hosts_of, targets
from runbook.model.transport import Claim
from runbook.procedures.kept_data import restored_revision
from runbook.view.progress import waiting

if TYPE_CHECKING:
    from runbook.model.plan import Plan
    from runbook.model.step import RunInputs
    from runbook.runs.run_state import RunState


@dataclass(frozen=True)
class Writes:
    """The writes since the current data was put in place. None: could not be counted."""

    revisions: int | None = None
    objects: Changes | None = None

    def words(self) -> str:
        """Return the sentences for the question."""
        if self.revisions is None:
            return "runbook could not count these writes."
        if not self.revisions:
            return "Nothing was written so far."
        said = f"Revisions written so far: {self.revisions}."
        if self.objects is None:
            return f"{said} runbook could not count the objects."
        kinds = by_kind(self.objects.summary()) or "none created or changed"
        rest = "Leases, events and deletions are not counted as objects. Deletions are discarded too."
        return f"{said} Objects: {kinds}.\n{rest}"


def counted(plan: Plan, bound: RunInputs, past: RunState) -> Writes:
    """Return what clients wrote to the current data. Reads only. No answer is no reason to refuse the question."""
    there = [n for n in targets(plan, bound) if n.name not in past.absent and is_member(n)]
    waiting.say(sys.stderr, "counting the writes that would be discarded")
    with (
        suppress(RunbookError),
        waiting.busy(sys.stderr, "waiting for etcd's list of keys"),
        closing(hosts_of(plan, Claim(0))(bound)) as hosts,
    ):
        if began := restored_revision(hosts, there, past.back, plan.restore.cluster.bump_revision):
            answers = hosts.ask({n.name: [listing(n)] for n in there}).values()
            lists = (one for (answer,) in answers if answer.ok and (one := living(answer)))
            now = max(lists, key=lambda one: one.revision, default=None)
            if now and now.revision >= began:
                return Writes(now.revision - began, written(now, began) if now.whole else None)
    return Writes()
