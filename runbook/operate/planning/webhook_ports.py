"""The dry run tries the port of each webhook. A run does not, because a webhook never delays it."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from runbook.operate.view.notify.posting import try_connection
from runbook.plan.file.webhooks import UnusableSecret, read_webhook_url
from runbook.plan.finding import Finding, Rank
from runbook.plan.plan import Plan
from runbook.plan.webhook import MEANINGS, Fault, Webhook
from runbook.restore.checks.preflight.notify_secrets import Webhooks


def find_unreachable_webhooks(plan: Plan) -> list[Finding]:
    """Return a warning for each webhook that takes no connection. Nothing is posted."""
    with ThreadPoolExecutor() as pool:
        faults = list(pool.map(_find_fault, plan.notify))
    warnings = []
    for index, fault in enumerate(faults):
        if fault:
            problem = f"spec.notify[{index}]: this machine cannot connect to the webhook"
            remedy = f"{MEANINGS[fault].advice.removesuffix('.')}; the restore works without it"
            warnings.append(replace(Webhooks().warns("", problem, remedy, rank=Rank.MINOR), code=str(fault)))
    return warnings


def _find_fault(webhook: Webhook) -> Fault | None:
    try:
        return try_connection(read_webhook_url(webhook.url_from)).fault
    except UnusableSecret:  # the check Webhooks has warned of that
        return None
