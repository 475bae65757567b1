"""A plan's endpoint and region, for code that knows a store only by its URL, as triage does."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import replace

from runbook.model.plan import StoreLocation

_known: list[StoreLocation] = []


@contextlib.contextmanager
def using(location: StoreLocation | None) -> Iterator[None]:
    """Apply this location's settings to every URL of its provider, within the block and in all threads.

    A URL in ``--snapshot`` gets the settings in the same way.
    """
    _known[:] = [location] if location else []
    try:
        yield
    finally:
        _known.clear()


def find_location(url: str) -> StoreLocation:
    """Return the location of a URL. Without known settings, they are the environment's."""
    for location in _known:
        if location.url.partition("://")[0] == url.partition("://")[0]:
            return replace(location, url=url)
    return StoreLocation(url)
