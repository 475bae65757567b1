"""Who can have written a file on a host. Whoever can write the data that is restored becomes the cluster's admin.

Root, the login and the owner of etcd's data count as privileged.
"""

from collections.abc import Iterator
from typing import NamedTuple

from runbook.base.shell import load

FUNCTIONS = load(__file__, "writers")
NOT_CHOSEN = "not chosen, because an unprivileged account could have written it"


class MarkedLine(NamedTuple):
    """A line that ends with a path. ``exposed`` says why an unprivileged account could have written that file."""

    text: str
    exposed: str = ""


def parse_lines(output: str) -> Iterator[MarkedLine]:
    """Parse the output of ``mark_exposed``. Only a line feed ends a line, because strangers choose the names."""
    for line in output.split("\n"):
        mark, _, text = line.rpartition("\t")
        if text.isprintable() and mark.isprintable():
            yield MarkedLine(text, mark.removeprefix("exposed "))
