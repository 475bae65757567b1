"""Post a run's events in the background. The run never waits for a webhook, only the end of the command does.

Each webhook has its own thread, so that a silent one does not delay the others. A thread only changes its own
deliveries. The engine's thread reads them at the end, and writes the failed ones to the journal.
"""

import contextlib
import json
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from queue import SimpleQueue
from typing import TYPE_CHECKING

from runbook.base.process import interrupt_on_signals
from runbook.base.waits import WAITS
from runbook.operate.view.notify.posting import PostResult, post
from runbook.operate.view.notify.webhook_events import EventDetector, Notification
from runbook.plan.events import Event
from runbook.plan.file.webhooks import UnusableSecret, read_webhook_secrets
from runbook.plan.webhook import Fault

if TYPE_CHECKING:
    from runbook.engine.runs.journal import Journal, Line
    from runbook.plan.plan import Plan
    from runbook.plan.procedure import Procedure
    from runbook.plan.webhook import Webhook

MAX_TRIES = 3
"""Maximum number of posts of one event to one webhook."""
LONGEST_PAUSE = 60.0
"""A webhook that asks for a longer pause gets no more tries, because later events wait behind this one."""


UNANSWERED = PostResult(Fault.SILENT)


@dataclass
class WebhookDelivery:
    """One notification for one webhook. Its answer is that of the last try, silence before the first."""

    notification: Notification
    answer: PostResult = UNANSWERED
    tries: int = 0
    is_settled: bool = False


class Mailbox:
    """One webhook, ``plan_key`` is its key in the plan."""

    def __init__(self, plan_key: str, webhook: Webhook) -> None:
        self.plan_key = plan_key
        self.webhook = webhook
        self.deliveries: list[WebhookDelivery] = []
        self._waiting: SimpleQueue[WebhookDelivery | None] = SimpleQueue()
        self._thread: threading.Thread | None = None
        self._closed = False

    def put(self, notification: Notification) -> None:
        """Deliver the notification in the background, if the webhook gets this event."""
        adapted = notification.adapt_to(self.webhook)
        if adapted is None:
            return
        delivery = WebhookDelivery(adapted)
        self.deliveries.append(delivery)
        self._waiting.put(delivery)
        if self._thread is None:
            thread = threading.Thread(target=self._work, name=self.plan_key, daemon=True)
            with contextlib.suppress(RuntimeError):  # no more threads: the event counts as undelivered
                thread.start()
                self._thread = thread

    def close(self) -> None:
        """Post nothing from now on, except for a post that has already started."""
        self._closed = True
        self._waiting.put(None)

    def _work(self) -> None:
        while True:
            delivery = self._waiting.get()
            if not delivery or self._closed:
                return
            with contextlib.suppress(Exception):
                self._deliver(delivery)
            delivery.is_settled = True

    def _deliver(self, delivery: WebhookDelivery) -> None:
        try:
            secrets = read_webhook_secrets(self.webhook)
        except UnusableSecret as error:
            delivery.answer = PostResult(error.fault)
            return
        body = json.dumps(delivery.notification.document(self.webhook.form, secrets.routing_key)).encode()
        while delivery.tries < MAX_TRIES and not self._closed:
            delivery.tries += 1
            delivery.answer = post(secrets.url, body, secrets.headers)
            if delivery.answer.is_final or delivery.answer.retry_after > LONGEST_PAUSE or delivery.tries == MAX_TRIES:
                return
            time.sleep(max(WAITS.post_pause, delivery.answer.retry_after))


class Notifier:
    """Listens to the journal of one engine, and posts its events to the webhooks of the plan. Nothing here can fail."""

    def __init__(self, plan: Plan, procedure: Procedure, run: str, earlier_lines: Sequence[Line]) -> None:
        self._mailboxes = [Mailbox(f"spec.notify[{index}]", webhook) for index, webhook in enumerate(plan.notify)]
        self._events: EventDetector | None = None
        with contextlib.suppress(Exception):
            self._events = EventDetector(plan.name, run, procedure.effects, earlier_lines) if self._mailboxes else None

    def __call__(self, line: Line) -> None:
        """Take one line of the journal, in microseconds."""
        with contextlib.suppress(Exception):
            if self._events and (notification := self._events.take(line)):
                for mailbox in self._mailboxes:
                    mailbox.put(notification)

    def close(self, journal: Journal) -> None:
        """Wait for the posts, at most ``WAITS.last_posts`` seconds, then write the failed ones to the journal.

        Call this in the engine's thread, which alone may write at the end of a run. Ctrl-C ends only the wait, also if
        an earlier Ctrl-C has ended the run: the command still has to print what to type next.
        """
        if not self._mailboxes:
            return
        for work in (self._wait_for_deliveries, lambda: self._record_failures(journal)):
            with contextlib.suppress(KeyboardInterrupt, Exception), interrupt_on_signals():
                work()

    def _wait_for_deliveries(self) -> None:
        until = time.monotonic() + WAITS.last_posts
        while time.monotonic() < until and any(not delivery.is_settled for _, delivery in self._deliveries()):
            time.sleep(0.01)

    def _record_failures(self, journal: Journal) -> None:
        for mailbox in self._mailboxes:
            mailbox.close()
        for plan_key, delivery in self._deliveries():
            fault, status, _ = delivery.answer
            if fault:
                fields = {"webhook": plan_key, "about": delivery.notification.event, "reason": str(fault)}
                journal.append(Event.UNDELIVERED, {**fields, "status": status, "tries": delivery.tries})

    def _deliveries(self) -> list[tuple[str, WebhookDelivery]]:
        return [(mailbox.plan_key, delivery) for mailbox in self._mailboxes for delivery in mailbox.deliveries]
