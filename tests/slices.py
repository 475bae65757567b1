"""The slice of the long tests that `make test-more` runs. Its number comes from the content of runbook/.

So each change of the product meets other tests, and the same code always meets the same ones.
"""

from __future__ import annotations

import functools
import hashlib
import os
from collections.abc import Iterable, Sequence

from tests import product

STORIES = (
    "broken/test_accidents broken/test_damaged_logs broken/test_lost_disks broken/test_lost_members",
    "faults/triage/test_clusters lab/test_repair",
    "faults/test_data faults/test_engine faults/test_hostile faults/test_hosts faults/test_journal faults/test_pods "
    "faults/test_takeover lab/test_changed_manifest lab/test_external_etcd lab/test_init lab/test_restore",
    "lab/test_checks_lab lab/test_checks_lab_around lab/test_hosts_act lab/test_hosts_pipe lab/test_hosts_upload "
    "lab/test_lab_kubelet lab/test_refusals lab/test_snapshot_save",
)
"""A slice has one test from each group of files: a random incident, a repair, a restore, and a small one."""
STORY_SECONDS = 600
"""Such a test fails after this time."""
STRIDE = 5


@functools.cache
def number() -> int:
    return int(os.environ.get("RUNBOOK_SLICE") or int(product.digest("runbook"), 16) % 100_000)


def one_of(names: Iterable[str], number: int) -> str:
    """Draw a name. A name that is added changes the result only if it is drawn itself."""
    return min(names, key=lambda name: hashlib.sha256(f"{number} {name}".encode()).digest())


def files(number: int) -> list[str]:
    return [one_of(group.split(), number) for group in STORIES]


def share(cases: Sequence[str], number: int) -> Sequence[str]:
    """Return one in ``STRIDE`` of the cases, and at least one."""
    return cases[number % min(STRIDE, len(cases)) :: STRIDE]


if __name__ == "__main__":
    print(f"slice {number()} of the long tests; to repeat it: make test-slice SLICE={number()}")
