"""Ask all hosts in parallel. Each question has its own time limit on the host, and all of them share another."""

import queue
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from runbook.base.text import duration
from runbook.base.waits import WAITS
from runbook.plan.step import Result
from runbook.plan.transport import Hosts
from runbook.triage.bug_report.questions import Topic

BATCH_SECONDS = 12.0
"""Maximum seconds that the questions of one round trip may take together."""
POLL_SECONDS = 0.2
"""Seconds between two checks of the clock; Ctrl-C works in between."""


@dataclass(frozen=True)
class TopicAnswer:
    """A host's answer to one question. If none came, ``result.unknown`` is set and ``result.err`` has the reason."""

    host: str
    topic: Topic
    result: Result


@dataclass(frozen=True)
class HostFinished:
    """The end of a host's answers. ``why`` is the reason if some are missing, "" if it answered everything."""

    host: str
    why: str = ""
    error: BaseException | None = None


HostEvent = TopicAnswer | HostFinished


def gather(hosts: Hosts, topics_by_host: Mapping[str, Sequence[Topic]]) -> Iterator[HostEvent]:
    """Yield every answer as it arrives, and the end of each host. Each topic of each host is reported exactly once.

    A host is not asked any further if it does not answer the first question, or later two questions in a row. Changes
    nothing.
    """
    arrived: queue.SimpleQueue[HostEvent] = queue.SimpleQueue()
    stop = threading.Event()
    unanswered = {name: list(topics) for name, topics in topics_by_host.items()}
    deadline = time.monotonic() + WAITS.diagnosis
    for name, topics in topics_by_host.items():
        threading.Thread(
            target=_ask_host, args=(hosts, name, topics, arrived, stop), name=f"ask-{name}", daemon=True
        ).start()
    try:
        while unanswered:
            seconds_left = deadline - time.monotonic()
            try:
                event = arrived.get(
                    timeout=max(0.0, min(seconds_left, POLL_SECONDS))
                )  # takes answers that have arrived, however late
            except queue.Empty:
                if seconds_left > 0:
                    continue
                break
            if isinstance(event, TopicAnswer):
                unanswered[event.host].remove(event.topic)
            else:
                if event.error:
                    raise event.error
                del unanswered[event.host]
            yield event
    finally:
        stop.set()
    why = f"no answer within {duration(WAITS.diagnosis)}, the time limit for all hosts"
    for name, topics in unanswered.items():
        for topic in topics:
            yield TopicAnswer(name, topic, Result(None, err=why))
        yield HostFinished(name, why)


def _ask_host(
    hosts: Hosts, name: str, topics: Sequence[Topic], arrived: queue.SimpleQueue[HostEvent], stop: threading.Event
) -> None:
    """Ask one host its questions, a few per round trip."""
    try:
        why = ""
        remaining = list(topics)
        has_answered = False
        silences = 0
        while remaining and not stop.is_set():
            batch = _next_batch(remaining)
            results = hosts.ask({name: [topic.command for topic in batch]})[name]
            for topic, result in zip(batch, results, strict=True):
                refused = (
                    not has_answered and not result.ok and not result.out.strip()
                )  # no output: no shell, or no sudo
                arrived.put(TopicAnswer(name, topic, Result(None, err=result.tail()) if refused else result))
                remaining.remove(topic)
                if not result.unknown and not refused:
                    has_answered = True
                    silences = 0
                    continue
                silences += 1
                if not has_answered or silences > 1:
                    why = result.tail() or "no answer"
                    for unasked in remaining:
                        arrived.put(TopicAnswer(name, unasked, Result(None, err=f"not asked: {why}")))
                    remaining = []
                break  # the host may never have got the rest of this batch: ask it again
        arrived.put(HostFinished(name, why))
    except BaseException as error:  # raised in the caller's thread
        arrived.put(HostFinished(name, error=error))


def _next_batch(topics: Sequence[Topic]) -> list[Topic]:
    """Return as many topics as fit into one round trip, at least one."""
    batch = [topics[0]]
    seconds = topics[0].command.timeout
    for topic in topics[1:]:
        seconds += topic.command.timeout
        if seconds > BATCH_SECONDS:
            break
        batch.append(topic)
    return batch
