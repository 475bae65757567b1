"""Prepare a restore: which snapshot, its checksum, the nodes that take part, and the digest of all it would do."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Sequence
from dataclasses import dataclass

from runbook.base.errors import NextStep, UsageError
from runbook.model.command_lines import again, typed
from runbook.model.plan import Plan, RestorePlan
from runbook.model.procedure import Procedure
from runbook.model.snapshot_url import parse_reference
from runbook.model.step import RunInputs
from runbook.operate import snapshot_supply as supply
from runbook.operate.binding import binding_for_checks, bound_meanwhile, leaving_out, preview_binding
from runbook.procedures.registry import for_plan
from runbook.view.preview import document as preview
from runbook.view.progress import waiting

HASHING = "verifying the snapshot"


@dataclass(frozen=True)
class Restore:
    """A restore or a repair as it would run now.

    ``plan`` names the snapshot that was found in its store. ``note`` describes the snapshot. ``agreed``: the responder
    was not asked, and no digest was approved; then the first checks may still complete the binding.
    """

    plan: Plan
    bound: RunInputs
    note: str
    agreed: bool = False

    @property
    def typed(self) -> str:
        """The plan and the options, as typed after the verb."""
        return typed(self.plan, self.bound)

    @property
    def procedure(self) -> Procedure:
        """The steps of the plan's operation."""
        return for_plan(self.plan, self.bound.absent)

    @property
    def digest(self) -> str:
        """The digest of everything that the restore would do, as `preview` prints it."""
        return preview.digest(self.plan, self.bound, self.procedure)


def prepare(plan: Plan, without: Sequence[str] = (), approve: str | None = None, *, agreed: bool = False) -> Restore:
    """Return the restore that `run` would carry out now. Nothing is changed, and only a store may be asked.

    Raises UsageError if ``approve`` is not the digest of this restore, or if too many nodes are left out. Raises
    Refused if the snapshot cannot be found, or is damaged.
    """
    plan = supply.located(plan, again("run", str(plan.file), without), sys.stderr)
    with waiting.busy(sys.stderr, HASHING):
        bound, note = bound_meanwhile(plan, agreed=agreed)
    made = Restore(plan, leaving_out(plan, bound, without) if without else bound, note, agreed)
    if approve is not None:
        _approved(made, approve)
    return made


def for_preview(plan: Plan, without: Sequence[str] = (), *, check: bool = False) -> Restore:
    """Return the restore as known without a connection. With ``check``, the checks report a damaged snapshot."""
    with waiting.busy(sys.stderr, HASHING):
        bound, note = binding_for_checks(plan) if check else preview_binding(plan)
    return Restore(plan, leaving_out(plan, bound, without) if without else bound, note)


def _approved(made: Restore, approve: str) -> None:
    """Raise UsageError if the approved digest is another, or does not specify the snapshot."""
    source = made.plan.snapshot if isinstance(made.plan, RestorePlan) else None
    if source and source.is_salvaged:
        raise UsageError(
            f"--approve {approve}: a digest cannot approve a salvage: it does not cover what the disk has lost",
            reference="snapshot-not-pinned",
            true="nothing was changed",
            means="a person must read what is missing",
            next=(NextStep(f"runbook run {made.typed}", "shows that, and asks"),),
        )
    if source and source.recovery and not source.recovery.until.isdecimal():
        raise UsageError(
            f"--approve {approve}: a digest cannot approve this snapshot: the log may give another revision later",
            reference="snapshot-not-pinned",
            true="nothing was changed",
            means="spec.snapshot.from needs until=REVISION",
            next=(NextStep(f"runbook preview --check {made.typed}", "shows the revision"),),
        )
    if source and source.store and not source.sha256 and not parse_reference(source.source).name:
        plan = shlex.quote(str(made.plan.file))
        raise UsageError(
            f"--approve {approve}: a digest cannot approve this snapshot: spec.snapshot.from may select another later",
            reference="snapshot-not-pinned",
            true="nothing was changed",
            means="the run might restore another snapshot than the one in the preview",
            next=(
                NextStep(
                    f"runbook validate {plan}",
                    f"after setting spec.snapshot.from to {source.shown}, or spec.snapshot.sha256",
                ),
                NextStep(
                    f"runbook run {made.typed} --yes", "restores the snapshot that spec.snapshot.from selects now"
                ),
            ),
        )
    if approve != made.digest:
        raise UsageError(
            f"--approve {approve}: this is not the current digest, which is {made.digest}",
            reference="digest-differs",
            true="nothing was changed",
            means="the plan, snapshot, runbook version or excluded nodes changed since the preview",
            next=(NextStep(f"runbook preview {made.typed}", "read the new preview, then approve its digest"),),
        )
