"""The events that a webhook did not get, from the journal."""

from collections.abc import Iterable, Mapping
from typing import Any

from runbook.base.text import listed
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.events import Event
from runbook.plan.webhook import MEANINGS

FIELDS = ("at", "webhook", "about", "reason", "status", "tries")


def list_undelivered(history: RunHistory) -> list[dict[str, Any]]:
    """Return the failed posts, for programs."""
    lines = [line for line in history.lines if line["event"] == Event.UNDELIVERED]
    return [{key: line.get(key) for key in FIELDS} for line in lines]


def describe_undelivered(posts: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return a sentence for each webhook and reason, with all the events that it has missed."""
    missed: dict[tuple[str, str], list[str]] = {}
    for post in posts:
        missed.setdefault((str(post.get("webhook")), _explain(post)), []).append(str(post.get("about")))
    sentences = []
    for (webhook, explanation), events in missed.items():
        noun = "event" if len(set(events)) == 1 else "events"
        sentences.append(f"{webhook} did not get the {noun} {listed(dict.fromkeys(events))}. {explanation}")
    return sentences


def _explain(post: Mapping[str, Any]) -> str:
    reason = str(post.get("reason", ""))
    explanation = MEANINGS[reason].explanation if reason in MEANINGS else reason
    return f"{explanation} HTTP status: {post['status']}." if post.get("status") else explanation
