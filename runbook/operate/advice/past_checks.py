"""The commands that lead past blocking checks: with another source that a check offers, or by ignoring the checks."""

from collections.abc import Iterator, Sequence

from runbook.base import typed_command
from runbook.base.errors import NextStep, RepeatCommand
from runbook.operate.advice.ignored_checks import advice_to_ignore
from runbook.plan.finding import OTHER_SOURCES, PARTIAL_PASSES, UNDELETE_FIRST, Finding
from runbook.plan.repairs import Revert


def add_ways_past_checks(
    steps: Sequence[NextStep], findings: Sequence[Finding], command: NextStep
) -> tuple[NextStep, ...]:
    """Return a refusal's next steps, with the forms of ``command`` that pass its blocking findings.

    Another source is a remedy, so it comes first, and replaces the commands that repeat the refused source. Ignoring
    a check comes last.
    """
    if other_sources := list(_advise_other_sources(findings, command)):
        steps = [step for step in steps if NextStep(step).verb not in ("run", "preview")]
    remedies = (*other_sources, *_advise_undelete(findings), *_advise_partial(findings))
    return (*remedies, *steps, *advice_to_ignore(findings, command))


def _advise_undelete(findings: Sequence[Finding]) -> Iterator[NextStep]:
    for finding in findings:
        if finding.is_blocking and (command := finding.data.get(UNDELETE_FIRST)):
            yield NextStep(command, "brings back the objects that the workloads need")


def _advise_partial(findings: Sequence[Finding]) -> Iterator[NextStep]:
    """Yield the revert without the refused objects. A plan that is run from its file needs `partial: true` instead."""
    if typed_command.current().verb == Revert.verb and any(finding.has_mark(PARTIAL_PASSES) for finding in findings):
        yield RepeatCommand.changing(
            {"--partial": True}, "reverts all other objects, and leaves the refused ones as they are"
        )


def _advise_other_sources(findings: Sequence[Finding], command: NextStep) -> Iterator[NextStep]:
    if command.verb in ("resume", "rollback"):  # a run cannot change its source
        return
    for finding in findings:
        if finding.is_blocking:
            for source, consequence in finding.data.get(OTHER_SOURCES, {}).items():
                yield command.replacing({"--snapshot": source}, consequence)
