"""What a failed command about a store says to type next, and what it makes of other tools' files."""

import gzip
import shlex
from pathlib import Path

import pytest

from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.base import StoreEntry, StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from tests.support.driver.in_process import invoke
from tests.support.errors import next_steps
from tests.support.golden import golden
from tests.support.patching import everywhere
from tests.support.store import SAMPLE


@pytest.mark.parametrize(
    "words",
    [
        ["list", "s3://bucket/x"],
        ["verify", "s3://bucket/x/a.db"],
        ["verify", "s3://bucket/x?latest=verified"],
        ["fetch", "s3://bucket/x/a.db"],
        ["push", "FILE", "s3://bucket/x", "--name", "prod"],
    ],
    ids=lambda words: "-".join(words[:2]),
)
@pytest.mark.parametrize("when", ["opened", "listed"])
def test_the_advised_command_keeps_the_endpoint_and_region_of_the_store(
    words: list[str], when: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without its endpoint the command would ask the provider's own store, with this one's credentials."""

    class Silent(LocalStore):
        def entries(self, *_: object) -> list[StoreEntry]:
            raise StoreTrouble("it does not answer", "is it there?")

        require_writable = read = entries  # type: ignore[assignment]

    def opened(place: StoreLocation, *_: object) -> Silent:
        if when == "opened":
            raise StoreTrouble("it does not answer", "is it there?")
        return Silent(tmp_path)

    (tmp_path / "FILE").write_bytes(b"x")
    monkeypatch.chdir(tmp_path)
    everywhere(monkeypatch, "runbook.backup.arguments.open_store", opened)
    options = ["--endpoint", "https://minio.internal:9000", "--region", "eu"]
    done = invoke("snapshot", *words, *options)
    (typed,) = next_steps(done.stderr)
    assert typed.command in (
        f"runbook snapshot list s3://bucket/x {' '.join(options)}",
        shlex.join(["runbook", "snapshot", *words, *options]),
    )


@pytest.mark.slow
@pytest.mark.parametrize("packed", [False, True])
def test_a_snapshot_of_another_tool(packed: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """RKE2 writes them without an ending; some jobs pack them, whatever the name."""
    data = SAMPLE.read_bytes()
    (tmp_path / "store").mkdir()
    (tmp_path / "store/etcd-snapshot-m1-1719006129").write_bytes(gzip.compress(data) if packed else data)
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))
    everywhere(monkeypatch, "runbook.backup.arguments.open_store", lambda *_: LocalStore(tmp_path / "store"))
    done = invoke("snapshot", "verify", "s3://bucket/rke2/etcd-snapshot-m1-1719006129")
    assert done.exit_code == 0, done.output
    golden(done.stdout)
