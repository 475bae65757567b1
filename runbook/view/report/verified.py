"""What a run's verification saw working."""

from __future__ import annotations

from runbook.base.text import listed
from runbook.model.finding import Severity
from runbook.procedures.registry import known_checks
from runbook.runs.run_state import RunState


def verified(past: RunState) -> list[str]:
    """Return a few words for each check that has passed everywhere (``Check.proves``)."""
    findings, checks = past.findings, known_checks()
    doubted = {found.check for found in findings if found.severity is not Severity.OK}
    hosts: dict[tuple[str, str], list[str]] = {}
    for found in findings:
        if found.check in checks and found.check not in doubted and (words := checks[found.check].proves):
            hosts.setdefault((words, found.saw), []).append(found.host)
    return list(dict.fromkeys(words.format(saw=saw, hosts=listed(on)) for (words, saw), on in hosts.items()))
