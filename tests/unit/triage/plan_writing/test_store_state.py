"""What triage learns of a store's newest backup."""

import pytest

from runbook.hosts.programs.identity import EMPTY
from runbook.triage.plan_writing import stored_snapshot
from tests.support.store import SAMPLE, FilledStore


@pytest.mark.parametrize(("day", "is_named"), [("07", False), ("09", True)])
def test_an_empty_file_is_named_only_if_it_is_the_newest(day, is_named, tmp_path):
    (tmp_path / "etcd-2026-04-08.db").write_bytes(SAMPLE.read_bytes())
    (tmp_path / f"etcd-2026-04-{day}.db").touch()
    listed = stored_snapshot.look_up(f"{tmp_path.as_uri()}?latest=verified")
    for found in (listed, stored_snapshot.read_backup(listed, ())):
        assert found.store.failed.partition(" ")[0] == (f"etcd-2026-04-{day}.db" if is_named else "")


@pytest.mark.parametrize("fault", ["", "no bytes", "no cluster"])
def test_the_newest_of_our_own_snapshots_is_judged_by_its_sidecar(fault, tmp_path):
    shelf = FilledStore(tmp_path)
    shelf.put(hours=2)
    name = shelf.put(suspect=EMPTY if fault == "no cluster" else "").name
    if fault == "no bytes":
        (tmp_path / name).write_bytes(b"")
    found = stored_snapshot.look_up(f"{shelf.url}?latest=verified")
    assert found.store.failed.partition(" ")[0] == (name if fault else "")
