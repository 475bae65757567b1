"""Check that this machine has the secrets of the plan's webhooks. Nothing is posted to them here."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.model.check import Answers, Check
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Plan
from runbook.model.step import Result, RunInputs
from runbook.model.webhook import MEANINGS, Webhook
from runbook.planfile.webhooks import Unusable, secrets_of


class Webhooks(Check, id="Webhooks"):
    """This machine has the URLs of the webhooks."""

    advice = "Set the variable, or create the file, that `spec.notify` names. The restore works without it."
    severity = Severity.WARNS

    def applies(self, plan: Plan) -> bool:
        """Only if the plan has webhooks."""
        return bool(plan.notify)

    def look(self, plan: Plan, bound: RunInputs) -> Sequence[Result]:
        """The environment variables and files with the URLs, headers and routing keys."""
        return [_looked(webhook) for webhook in plan.notify]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A missing or wrong secret never stops a restore: the webhook gets no events."""
        for index, result in enumerate(answers[""]):
            where = f"spec.notify[{index}]"
            if result.ok:
                yield self.ok("", f"{where}: the URL is there")
            else:
                do = f"{MEANINGS[result.out][1].removesuffix('.')}; the restore works without it"
                yield replace(self.warns("", f"{where}: {result.err}", do), code=result.out)


def _looked(webhook: Webhook) -> Result:
    """Return the fault and its message, without the secret."""
    try:
        secrets_of(webhook)
    except Unusable as error:
        return Result(1, str(error.fault), str(error))
    return Result(0)
