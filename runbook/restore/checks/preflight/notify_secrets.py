"""Check that this machine has the secrets of the plan's webhooks. Nothing is posted to them here."""

from collections.abc import Iterator
from dataclasses import replace

from runbook.control_plane.checks.surveyed import LookingCheck
from runbook.plan.check import Answers
from runbook.plan.file.webhooks import UnusableSecret, read_webhook_secrets
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.plan.webhook import MEANINGS, Webhook


class Webhooks(LookingCheck[list[UnusableSecret | None]], id="Webhooks"):
    """This machine has the URLs of the webhooks."""

    advice = "Set the variable, or create the file, that `spec.notify` names. The restore works without it."
    severity = Severity.WARNS

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan has webhooks."""
        return bool(plan.notify)

    def look(self, plan: Plan, inputs: RunInputs) -> list[UnusableSecret | None]:
        """Check the environment variables and files with the URLs, headers and routing keys."""
        return [_find_secret_fault(webhook) for webhook in plan.notify]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of each missing or wrong secret. That never stops a restore: the webhook just gets no events."""
        for index, error in enumerate(self.look_result(answers) or ()):
            where = f"spec.notify[{index}]"
            if error is None:
                yield self.ok("", f"{where}: the URL is available")
            else:
                do = f"{MEANINGS[error.fault].advice.removesuffix('.')}; the restore works without it"
                yield replace(self.warns("", f"{where}: {error}", do, rank=Rank.MINOR), code=str(error.fault))


def _find_secret_fault(webhook: Webhook) -> UnusableSecret | None:
    """Return the fault and its message, without the secret."""
    try:
        read_webhook_secrets(webhook)
    except UnusableSecret as error:
        return error
    return None
