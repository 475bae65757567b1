"""Why a service has ended, and whether that still counts. Pure."""

from runbook.control_plane.facts import logs
from runbook.control_plane.facts.cause import LogKind
from runbook.control_plane.facts.causes.exits import CONTROLLER_FAILS, DEPENDENCY_WAS_DOWN, UNKNOWN
from runbook.control_plane.facts.causes.machine import OUT_OF_MEMORY as LACKS_MEMORY
from runbook.control_plane.facts.logs import LogMatch
from runbook.control_plane.supervisors.observation import OUT_OF_MEMORY, Exit, Service

_STARTS_WITHIN = 60
"""Seconds. A process that has ended later did not fail at its start."""


def find_exit_cause(last_exit: Exit) -> LogMatch | None:
    """Return the cause of an exit; None if the process was ended from outside."""
    if last_exit.reason == OUT_OF_MEMORY:
        return LogMatch(LACKS_MEMORY, "the kernel killed it for lack of memory (OOMKilled)")
    farewell = logs.find_innermost((*last_exit.log, *last_exit.fatal), LogKind.FAREWELL)
    if farewell or last_exit.is_from_outside:
        return farewell
    if last_exit.fatal:
        return logs.find_innermost(last_exit.fatal, LogKind.SERVICE, LogKind.FATAL) or LogMatch(
            UNKNOWN, logs.shorten(last_exit.fatal[-1])
        )
    last_line = (
        logs.shorten(last_exit.telling[-1]) if last_exit.telling else f"{last_exit.status}, and its log shows no error"
    )
    match = logs.find_innermost(last_exit.telling[-1:], LogKind.SERVICE)
    if match and match.cause is DEPENDENCY_WAS_DOWN:  # a leader reports the loss of its Lease at any end
        earlier = logs.find_innermost(last_exit.telling[-2:-1], LogKind.SERVICE)
        return earlier if earlier and earlier.cause is CONTROLLER_FAILS else match
    return match or logs.find_innermost(last_exit.telling, LogKind.SERVICE) or LogMatch(UNKNOWN, last_line)


def find_failure(service: Service, works: bool | None) -> LogMatch | None:
    """Return why a service fails, if its last exit shows that. ``works`` is None if no request can tell.

    A service in a crash loop runs for moments. The exit is history once the new process works, or has outlived the old.
    """
    last_exit = service.exit
    if not last_exit:
        return None
    match = find_exit_cause(last_exit)
    if not match:
        return None
    if not service.running:
        return match
    if works or service.age is None or last_exit.lasted is None or last_exit.lasted > _STARTS_WITHIN:
        return None
    if match.cause is DEPENDENCY_WAS_DOWN or is_manifest_corrected(service):
        return None
    if works is None:
        return match if service.restarts > 1 and service.age <= last_exit.lasted + 1 else None
    return match if service.age <= 2 * last_exit.lasted + 3 else None


def is_manifest_unchanged(service: Service) -> bool:
    """Return True if the service's manifest is known to be that of the start that has last ended."""
    if not service.exit or service.exit.ago is None or service.changed_ago is None or service.copies:
        return False
    return not is_manifest_corrected(service)


def is_manifest_corrected(service: Service) -> bool:
    """Return True if the service's manifest has changed since the start that has last ended."""
    last_exit = service.exit
    if not last_exit or last_exit.ago is None or service.changed_ago is None or service.copies:
        return False
    return service.changed_ago < last_exit.ago + (last_exit.lasted or 0)
