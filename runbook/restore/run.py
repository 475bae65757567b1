"""``runbook run``: carry out a new run from start to end."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from runbook import __version__
from runbook.base.clock import uptime
from runbook.hosts.connecting import hosts_of
from runbook.model.plan import Plan
from runbook.model.transport import Claim
from runbook.restore import snapshot_supply as supply
from runbook.restore.binding import full_binding
from runbook.restore.prefetch import is_late
from runbook.restore.preflight import checked, require_files
from runbook.restore.session import EngineSession, carry_out
from runbook.runs import directory as runs
from runbook.runs import program_source
from runbook.runs.run_state import FOUND, Replay
from runbook.view.preview import consent as consent_view

if TYPE_CHECKING:
    from runbook.model.finding import Finding
    from runbook.restore.prepare import Restore
    from runbook.view.progress.listener import Progress

FRESH = 60.0
"""Seconds for which the evidence at the question counts as current. The run itself always repeats the checks."""


def start(restore: Restore, progress: Progress, consent: Callable[[str], None] | None = None) -> Replay:
    """Carry out a new run from start to end. The binding's absent nodes catch up later.

    A snapshot in a store is downloaded first. With ``consent``, all checks run before it gets a summary of their
    results and of the restore; it raises if the responder declines. The run repeats the checks when it has locked the
    hosts. If its first checks complete the binding, the journal's first line has "" for unknown values.
    """
    with supply.at_hand(restore.plan, f"runbook run {restore.typed}", sys.stderr) as here:
        if consent:
            _ask(restore, here, consent)
        return _begin(restore, here, progress)


def _ask(restore: Restore, plan: Plan, consent: Callable[[str], None]) -> None:
    """Show the evidence and ask. After a late answer, check again, and ask again if more would be lost by now."""
    findings = _evidence(restore, plan)
    while True:
        began = uptime()  # a laptop may have been closed during the question
        consent(consent_view.render(plan, restore.bound, restore.note, findings))
        if uptime() - began < FRESH:
            return
        newer = _evidence(restore, plan)
        if _lost(newer) <= _lost(findings):
            return
        sys.stderr.write("\nThe cluster has changed while you were reading: you would lose more now.\n\n")
        findings = newer


def _evidence(restore: Restore, plan: Plan) -> list[Finding]:
    """Run all read-only checks. Raises Refused or HostLocked with the findings that block."""
    verdict = checked(plan, restore.bound)
    if refusal := verdict.refusal():
        raise refusal
    return verdict.findings


def _lost(findings: Sequence[Finding]) -> int:
    """Return the number of objects that were created, changed or deleted since the snapshot."""
    counts = (f.data.get(what, 0) for f in findings for what in ("created", "changed", "deleted"))
    return sum(count for count in counts if isinstance(count, int))


def _begin(restore: Restore, plan: Plan, progress: Progress) -> Replay:
    """``plan`` is the restore's, with the snapshot on this machine."""
    bound = restore.bound
    connect = hosts_of(plan, Claim(0))
    require_files(plan, bound)
    late = restore.agreed and is_late(plan, bound)
    bound = bound if late else full_binding(plan, bound, connect)
    bound = replace(bound, run=runs.new_id(plan.name), holder=runs.holder())
    header = {
        "plan": plan.name,
        "plan_file": str(plan.file.absolute()),
        "plan_base": str(plan.file.absolute().parent),
        "procedure": restore.procedure.name,
        "plan_digest": plan.digest(),
        "plan_sha256": plan.text_sha256,
        "ticket": plan.ticket,
        "snapshot": plan.snapshot.source,
        **({FOUND: plan.snapshot.shown} if plan.snapshot.store else {}),
        "snapshot_sha256": "" if late else bound.sha256,
        "etcdctl_sha256": bound.etcdctl_sha256,
        "etcdutl_sha256": bound.etcdutl_sha256,
        "preview_digest": "" if late else restore.digest,
        "version": __version__,
        "installed": program_source.origin(),
        "holder": bound.holder,
        "nodes": [n.name for n in plan.nodes],
        "workers": [w.name for w in plan.workers],
    }
    run = runs.create(bound.run, plan.text, header)
    with run.locked() as journal:
        on = EngineSession("run", run, journal, plan, bound, progress, bound.absent)
        return carry_out(on, lambda engine, _: engine.forward())
