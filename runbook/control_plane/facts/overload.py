"""Read the load of a host whose commands time out.

A client that waits for a dead server gives up by itself. If the host must end a command instead, the host may be too
slow to run it, and only then is its load read. So a healthy cluster is asked nothing more.
"""

import contextlib
import math
from collections.abc import Iterable

from runbook.base.shell import load
from runbook.control_plane.facts.records.overload import Load
from runbook.hosts.commands import read_only_script
from runbook.plan.step import Result
from runbook.plan.transport import Hosts

LOAD_SCRIPT = load(__file__, "load", "survey.LOAD")
LOAD_QUESTION = read_only_script(LOAD_SCRIPT)


def parse_load(answer: Result) -> Load:
    """Parse the answer to :data:`LOAD_QUESTION`."""
    figures: dict[str, float] = {}
    for line in answer.out.splitlines():
        name, _, text = line.partition(" ")
        with contextlib.suppress(ValueError):
            if math.isfinite(float(text)):
                figures[name] = float(text)
    return Load(
        cores=int(figures.get("cores", 0)),
        average=figures.get("load", 0.0),
        cpu_pressure=figures.get("cpu", 0.0),
        memory_pressure=figures.get("memory", 0.0),
        io_pressure=figures.get("io", 0.0),
    )


def find_overloaded_hosts(connections: Hosts, suspects: Iterable[str]) -> dict[str, Load]:
    """Read the load of these hosts, each of which had to end a command. Return the loads that are high."""
    questions = {host: [LOAD_QUESTION] for host in suspects}
    answers = connections.ask(questions) if questions else {}
    loads = {host: parse_load(results[0]) for host, results in answers.items()}
    return {host: host_load for host, host_load in loads.items() if host_load.is_high}
