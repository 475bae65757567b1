"""What the size of a store costs, on a mock of S3 that takes 30 ms for each request and lists 1,000 files on a page.

With ``--save``, which needs root, it also times `snapshot save` on a lab.
"""

import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.snapshots.members.followed import restoring
from tests.support.driver.lab import LabDriver
from tests.support.memory_store import MemoryStore
from tests.support.mock_store import MockStore, Request, StoreAnswer, running_mock_store

DELAY = 0.03
PAGE = 1000
ROW = "<Contents><Key>p/{}</Key><Size>{}</Size><LastModified>2020-01-01T00:00:00Z</LastModified></Contents>"


@contextmanager
def bucket(home: Path, count: int, *, with_log: bool) -> Iterator[MockStore]:
    """A bucket with hourly snapshots."""
    store = MemoryStore()
    now = datetime.now(UTC)
    for age in range(1, count + 1):
        sidecar = store.put(now - timedelta(hours=age), count - age, "test")
        if with_log and age % 6 == 0 and age <= 48:
            store.ship(sidecar, 0, sidecar.taken_at + timedelta(hours=6), sidecar.revision + 6)

    def far_away(request: Request) -> StoreAnswer | None:
        time.sleep(DELAY)
        if request.name:
            return None
        start = int(request.query.get("continuation-token", 0))
        rows = [ROW.format(name, len(store.files[name])) for name in list(store.files)[start : start + PAGE]]
        if start + PAGE < len(store.files):
            rows.append(f"<NextContinuationToken>{start + PAGE}</NextContinuationToken>")
        return StoreAnswer(200, f"<ListBucketResult>{''.join(rows)}</ListBucketResult>")

    with pytest.MonkeyPatch.context() as patch, running_mock_store(patch, home) as mock:
        mock.files = store.files
        mock.rules.append(far_away)
        yield mock


def choose(home: Path, count: int) -> float:
    """Return the CPU seconds to choose ?latest, with those of the mock."""
    seconds = []
    with bucket(home, count, with_log=True) as mock:
        for _ in range(5):
            mock.requests.clear()
            began = time.process_time()
            base = next(restoring.find_bases_of_any_tool(mock.open(), "test", ""))
            seconds.append(time.process_time() - began)
            assert base.sidecar.revision == count - 6
        print(f"?latest among {count}: {len(mock.requests)} requests, {statistics.median(seconds):.2f} CPU seconds")
    return statistics.median(seconds)


def save(lab: Lab, home: Path, count: int) -> float:
    """Return the seconds of a save that prunes one snapshot. The first one on a machine fills the cache."""
    home.mkdir()
    responder = LabDriver(lab, home)
    seconds = []
    with bucket(home, count, with_log=False) as mock:
        keep = {"last": count, "daily": 0, "weekly": 0, "monthly": 0}
        responder.write_backup(store={"url": mock.place().url, "endpoint": mock.endpoint}, keep=keep)
        for _ in range(4):
            mock.requests.clear()
            began = time.monotonic()
            responder.runbook("snapshot", "save", responder.backup, "--new-cluster")
            seconds.append(time.monotonic() - began)
            print(f"save with {count}: {len(mock.requests)} requests, {seconds[-1]:.1f} s")
    return statistics.median(seconds[1:])


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        print(f"CPU time with 15,000 against 1,500: {choose(home, 15_000) / choose(home, 1500):.1f} times")
        if "--save" not in sys.argv:
            return
        lab = Lab.up("large-store", nodes=1)
        try:
            lab.enter_operator()
            ratio = save(lab, home / "large", 1500) / save(lab, home / "small", 20)
            print(f"save with 1,500 against 20: {ratio:.2f} times")
        finally:
            lab.down()


if __name__ == "__main__":
    main()
