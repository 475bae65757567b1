"""The commands that suspend an admission webhook which has halted a restore on new machines."""

from __future__ import annotations

import contextlib

from runbook.base.errors import NextStep
from runbook.base.untrusted import ParseError, Untrusted
from runbook.checks.preflight.admission_webhooks import UNTIL, AdmissionWebhooks
from runbook.cluster import admission
from runbook.model.plan import Paths
from runbook.runs.run_state import RunState


def suspensions(past: RunState) -> list[NextStep]:
    """Return the command for the webhook that the API server has named, or else for those that the checks have.

    A kubelet that may not register shows the webhook's error only in its own log.
    """
    if not (past.fresh_hosts and past.served and past.state == "halted"):
        return []
    on, kubeconfig, failed = f"on {past.members[0]}", Paths().kubeconfig, admission.FAILED.search(past.why)
    note = f"{on}: suspends the webhook; {UNTIL}" if failed else f"{on}, only if this webhook is the cause; {UNTIL}"
    commands = []
    for result in (result for result in past.results if result.check == AdmissionWebhooks.id()):
        with contextlib.suppress(ParseError):
            data = Untrusted(result.data, "finding")
            if not failed or failed[1] in data.texts("webhooks"):
                commands.append(
                    admission.suspend_command(kubeconfig, data.text("configuration"), data.texts("webhooks"))
                )
    if failed and not commands:
        edit = f"kubectl edit {','.join(admission.KINDS).lower()} --kubeconfig {kubeconfig}"
        return [NextStep(edit, f"{on}: give the webhook {failed[1]} `failurePolicy: Ignore`; {UNTIL}")]
    return [NextStep(command, note) for command in dict.fromkeys(commands)]
