"""The events of a run's journal. ``schemas/events.schema.json`` describes each, with its fields."""

from __future__ import annotations

from enum import StrEnum


class Event(StrEnum):
    """The events that this release writes. A reader skips any other, because a later release may have written it."""

    ABSENT = "absent"
    ACCEPTED = "accepted"
    ADOPTED = "adopted"
    BEGIN = "begin"
    BEGUN = "begun"
    BOUND = "bound"
    BUILD = "build"
    CARD = "card"
    CLOSED = "closed"
    CONSENT = "consent"
    COPY = "copy"
    COUNTING = "counting"
    ELECTION = "election"
    END = "end"
    ENGINE = "engine"
    EVIDENCE = "evidence"
    FINDING = "finding"
    FINISHING = "finishing"
    GENERATION = "generation"
    LOCAL = "local"
    LOSS = "loss"
    LOST = "lost"
    MANIFEST = "manifest"
    PRESENT = "present"
    PROVEN = "proven"
    RUN = "run"
    SERVING = "serving"
    SETTINGS = "settings"
    SKIP = "skip"
    SOURCE = "source"
    STATE = "state"
    STEP = "step"
    SUPERSEDED = "superseded"
    UNDELIVERED = "undelivered"
