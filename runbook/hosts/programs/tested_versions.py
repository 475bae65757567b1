"""The newest Kubernetes and etcd that runbook's tests run on."""

import re
from collections.abc import Iterable

from runbook.base.text import listed
from runbook.hosts.programs.etcd_versions import OLDEST, describe_too_old

Series = tuple[int, int]
NEWEST: dict[str, Series] = {"Kubernetes": (1, 37), "etcd": (3, 7)}


def parse_series(version: str) -> Series | None:
    """Return the major and minor version in an image's tag or a program's answer; None if it shows none."""
    match = re.search(r"(?<![\d.])(\d)\.(\d{1,3})\.\d", version)
    return (int(match[1]), int(match[2])) if match else None


def parse_numbers(version: str) -> tuple[int, ...]:
    """Return the three numbers of a version, to compare it; none if it has fewer."""
    match = re.search(r"(\d{1,9})\.(\d{1,9})\.(\d{1,9})", version)
    return tuple(map(int, match.groups())) if match else ()


def find_too_old(etcd: Iterable[str]) -> str:
    """Return the first of these versions of etcd that runbook cannot restore, or ""."""
    return next((version for version in etcd if (parse_series(version) or OLDEST[:2]) < OLDEST[:2]), "")


def describe_untested(*, kubernetes: Iterable[str], etcd: Iterable[str]) -> str:
    """Return one line if any of these versions is outside the tested ones, and otherwise ""."""
    newer = []
    etcd = list(etcd)
    if old := find_too_old(etcd):
        return describe_too_old(old)
    for name, versions in (("Kubernetes", kubernetes), ("etcd", etcd)):
        newest = max(filter(None, map(parse_series, versions)), default=NEWEST[name])
        if newest > NEWEST[name]:
            newer.append("{} {}.{} (only up to {}.{})".format(name, *newest, *NEWEST[name]))
    return f"this runbook was not tested with {listed(newer)}" if newer else ""
