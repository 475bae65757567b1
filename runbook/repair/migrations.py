"""The steps of the repairs that earlier releases have begun, so that those runs can be resumed and rolled back."""

from dataclasses import replace
from itertools import groupby

from runbook.plan.procedure import Procedure
from runbook.plan.repairs import Renew
from runbook.plan.step import Step
from runbook.repair.steps.base import RepairStep
from runbook.repair.steps.renewal import MendBeforeKey, RenewCertificates, RenewIfDown, RestartClients, RestartOtherPods
from runbook.repair.steps.services import MendManifest


def with_restarts_last(procedure: Procedure) -> Procedure:
    """Return the procedure as the journals of 0.3.0 have it: all hosts' files, and then all restarts."""
    order: list[type[Step]] = [MendBeforeKey, RenewCertificates, MendManifest, RestartClients]
    known_steps = (step for step in procedure.steps if not isinstance(step, (RenewIfDown, RestartOtherPods)))
    ordered: list[Step] = []
    for is_renewal, group in groupby(known_steps, lambda step: type(step) in order and _is_renewal_step(step)):
        ordered += sorted(group, key=lambda step: order.index(type(step))) if is_renewal else list(group)  # noqa: B031
    return replace(procedure, steps=tuple(ordered))


def _is_renewal_step(step: Step) -> bool:
    return isinstance(step, RepairStep) and isinstance(step.repair, Renew)
