"""Where a custom step runs."""

from collections.abc import Collection

from runbook.plan.custom_step import ALL, ANY, WORKERS, CustomStep
from runbook.plan.plan import Plan


def is_on(step: CustomStep, keyword: str, plan: Plan) -> bool:
    """Return True if ``on`` is this keyword, and not a node of the same name."""
    return step.on == keyword and all(node.name != keyword for node in plan.nodes)


def places_of(step: CustomStep, plan: Plan, absent: Collection[str] = ()) -> list[str]:
    """Return the names of the hosts that run the step, or ``local`` for the responder's machine."""
    if is_on(step, WORKERS, plan):
        return [worker.name for worker in plan.workers]
    if is_on(step, ANY, plan):
        return [node.name for node in plan.api_hosts if node.name not in absent][:1]
    named = [node.name for node in plan.nodes] if step.on == ALL else [step.on]
    return [name for name in named if name not in absent]
