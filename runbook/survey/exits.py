"""Why a service has ended, and whether that still counts. Pure."""

from __future__ import annotations

from runbook.supervisors.observation import OUT_OF_MEMORY, Exit, Service
from runbook.survey import logs
from runbook.survey.cause import Log
from runbook.survey.causes.exits import CONTROLLER_FAILS, DEPENDENCY_WAS_DOWN, UNKNOWN
from runbook.survey.causes.machine import OUT_OF_MEMORY as LACKS_MEMORY
from runbook.survey.logs import Match

_STARTS_WITHIN = 60
"""Seconds. A process that has ended later did not fail at its start."""


def cause_of(ended: Exit) -> Match | None:
    """Return the cause of an exit; None if the process was ended from outside."""
    if ended.reason == OUT_OF_MEMORY:
        return Match(LACKS_MEMORY, "the kernel killed it for lack of memory (OOMKilled)")
    farewell = logs.first((*ended.log, *ended.fatal), Log.FAREWELL)
    if farewell or ended.is_from_outside:
        return farewell
    if ended.fatal:
        return logs.first(ended.fatal, Log.SERVICE, Log.FATAL) or Match(UNKNOWN, logs.quoted(ended.fatal[-1]))
    last = logs.quoted(ended.telling[-1]) if ended.telling else f"{ended.status}, and its log shows no error"
    found = logs.first(ended.telling[-1:], Log.SERVICE)
    if found and found.cause is DEPENDENCY_WAS_DOWN:  # a leader reports the loss of its Lease at any end
        earlier = logs.first(ended.telling[-2:-1], Log.SERVICE)
        return earlier if earlier and earlier.cause is CONTROLLER_FAILS else found
    return found or logs.first(ended.telling, Log.SERVICE) or Match(UNKNOWN, last)


def failure(service: Service, works: bool | None) -> Match | None:
    """Return why a service fails, if its last exit shows that. ``works`` is None if no request can tell.

    A service in a crash loop runs for moments. The exit is history once the new process works, or has outlived the old.
    """
    ended = service.exit
    if not ended:
        return None
    found = cause_of(ended)
    if not found:
        return None
    if not service.running:
        return found
    if works or service.age is None or ended.lasted is None or ended.lasted > _STARTS_WITHIN:
        return None
    if found.cause is DEPENDENCY_WAS_DOWN or is_corrected(service):
        return None
    if works is None:
        return found if service.restarts > 1 and service.age <= ended.lasted + 1 else None
    return found if service.age <= 2 * ended.lasted + 3 else None


def is_unchanged(service: Service) -> bool:
    """Return True if the service's manifest is known to be that of the start that has last ended."""
    if not service.exit or service.exit.ago is None or service.changed_ago is None or service.copies:
        return False
    return not is_corrected(service)


def is_corrected(service: Service) -> bool:
    """Return True if the service's manifest has changed since the start that has last ended."""
    ended = service.exit
    if not ended or ended.ago is None or service.changed_ago is None or service.copies:
        return False
    return service.changed_ago < ended.ago + (ended.lasted or 0)
