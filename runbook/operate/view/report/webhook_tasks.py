"""The way back from the advice to suspend an admission webhook during a restore."""

import contextlib
from collections.abc import Iterator

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, Untrusted
from runbook.engine.runs.entries import StateChange
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs import admission
from runbook.plan import check_ids
from runbook.plan.step import Target

ENFORCE_WEBHOOK = "enforce-webhook"
"""The ID of the task."""


def list_tasks(history: RunHistory, api_host: Target | None) -> Iterator[dict[str, str]]:
    """Yield a task for each webhook that a check or a halt has advised to suspend."""
    failed_calls = (admission.FAILED_CALL.search(change.why) for change in history.entries(StateChange))
    without_command = dict.fromkeys(call[1] for call in failed_calls if call)
    for configuration, names in dict.fromkeys(_list_checked_webhooks(history)):
        task = _build_task(names)
        if api_host:
            command = admission.enforce_command(api_host.node.paths.kubeconfig, configuration, names)
            task |= {"on": api_host.name, "command": printable(command)}
        without_command = {name: None for name in without_command if name not in names}
        yield task
    if without_command:
        yield _build_task(tuple(without_command))


def _list_checked_webhooks(history: RunHistory) -> Iterator[tuple[str, tuple[str, ...]]]:
    for result in history.check_results:
        if result.check == check_ids.ADMISSION_WEBHOOKS:
            with contextlib.suppress(ParseError):
                data = Untrusted(result.data, "finding")
                yield data.text("configuration"), tuple(data.texts("webhooks"))


def _build_task(names: tuple[str, ...]) -> dict[str, str]:
    when = f"if you have suspended the admission webhook {printable(listed(names))}"
    why = "once it answers, set its failurePolicy to Fail again"
    return {"id": ENFORCE_WEBHOOK, "why": why, "on": "", "command": "", "when": when}
