"""Bundles in a store: their format, their signature, pruning, and whether one fits a snapshot."""

import io
import json
import os
import tarfile
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pyrage
import pytest

from runbook.backup import pruning
from runbook.backup.arguments import SnapshotRequest, StoreArgument
from runbook.backup.listing import list_store
from runbook.backup.verify import verify
from runbook.control_plane.supervisors.kubeadm import fit
from runbook.control_plane.supervisors.kubeadm.stored_bundle import read_completed
from runbook.plan.bundle import File
from runbook.plan.plan import StoreLocation
from runbook.plan.retention import RetentionCounts
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.stores import bundles, catalogue
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sealing import Locked, Unsealable
from runbook.snapshots.stores.sidecar import Sidecar, StoredBundle, signed_payload
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.support.driver.in_process import invoke
from tests.support.store import IDENTITY, NOW, PUBLIC
from tests.support.stored_bundles import DATA, OTHERS, OURS, TOP, bundle, keys


@pytest.fixture
def store(tmp_path: Path) -> LocalStore:
    return LocalStore(tmp_path)


def put(store: LocalStore, hours: int, bundled: bool = True, cluster: str = "prod") -> Sidecar:
    facts = SnapshotMetadata(cluster, NOW - timedelta(hours=hours), 8)
    return upload_snapshot(store, [DATA], facts, [PUBLIC], bundle=bundle() if bundled else None)


def prune_to_the_newest(store: LocalStore) -> None:
    decision = pruning.decide(catalogue.read(store, NOW), "prod", RetentionCounts(1, 0, 0, 0, 0), NOW)
    list(pruning.carry_out(store, decision))


def test_only_the_age_key_opens_a_bundle(store: LocalStore, tmp_path: Path) -> None:
    stored = put(store, 1).bundle
    assert bundles.read(store, stored, [IDENTITY]) == replace(bundle(), name=stored.name)
    line = OURS["pki/ca.key"].splitlines()[1]
    assert not [file for file in tmp_path.iterdir() if line in file.read_bytes()]
    assert line.decode() not in repr(bundle())
    with pytest.raises(Locked):
        bundles.read(store, stored, [pyrage.x25519.Identity.generate()])


def test_anyone_can_encrypt_so_the_sidecar_binds_the_bundle(store: LocalStore, tmp_path: Path) -> None:
    sidecar = put(store, 1)
    (tmp_path / sidecar.bundle.name).unlink()
    with pytest.raises(Unsealable, match="missing"):
        bundles.read(store, sidecar.bundle, [IDENTITY])
    forged = bundles.write(store, sidecar.name, bundle({"pki/ca.key": OTHERS["pki/ca.key"]}), [PUBLIC])
    with pytest.raises(Unsealable, match="SHA-256"):
        bundles.read(store, sidecar.bundle, [IDENTITY])
    assert signed_payload(replace(sidecar, bundle=forged)) != signed_payload(sidecar)


@pytest.mark.parametrize(
    "file",
    [
        pytest.param(File("/etc/../root/x", b""), id="a path with dots"),
        pytest.param(File("/etc/a b", b""), id="a path with a space"),
        pytest.param(File("/etc/x", b"", 0o4755), id="setuid"),
    ],
)
def test_a_bundle_with_an_unsafe_file_is_refused(store: LocalStore, file: File) -> None:
    stored = bundles.write(store, "s.db", replace(bundle(), files=(file,)), [PUBLIC])
    with pytest.raises(Unsealable, match="is not a bundle"):
        bundles.read(store, stored, [IDENTITY])


def test_a_bundle_with_endless_headers_is_refused(store: LocalStore, monkeypatch: pytest.MonkeyPatch) -> None:
    name = tarfile.TarInfo("name")
    name.type = tarfile.GNUTYPE_LONGNAME
    monkeypatch.setattr(bundles, "_build_archive", lambda _: name.tobuf(tarfile.GNU_FORMAT) * 2000)
    stored = bundles.write(store, "s.db", bundle(), [PUBLIC])
    with pytest.raises(Unsealable, match="is not a bundle"):
        bundles.read(store, stored, [IDENTITY])


def test_age_and_tar_open_a_bundle_without_runbook(store: LocalStore) -> None:
    stored: StoredBundle = put(store, 1).bundle
    plain = pyrage.decrypt(store.read_small(stored.name, stored.size), [IDENTITY])
    with tarfile.open(fileobj=io.BytesIO(plain)) as archive:
        assert archive.extractfile(f"files{TOP}/pki/ca.key").read() == OURS["pki/ca.key"]


def test_a_snapshot_without_a_bundle_gets_the_nearest_of_its_cluster(store: LocalStore) -> None:
    bare = put(store, 5, bundled=False)
    put(store, 5, cluster="other")
    with pytest.raises(bundles.NoBundle):
        bundles.find_nearest(store, bare)
    _, near = put(store, 9), put(store, 3)
    assert bundles.find_nearest(store, bare) == near.bundle


def test_a_bundle_is_pruned_with_its_snapshot_but_the_newest_one_stays(store: LocalStore, tmp_path: Path) -> None:
    old, last_bundled, newest = put(store, 3), put(store, 2), put(store, 1, bundled=False)
    prune_to_the_newest(store)

    def count_files(sidecar: Sidecar) -> int:
        return sum(file.name.startswith(sidecar.name) for file in tmp_path.iterdir())

    assert count_files(old) == 0
    assert count_files(last_bundled) == 3
    assert count_files(newest) == 2


@pytest.mark.parametrize(
    ("changed", "faults"),
    [
        pytest.param({}, (), id="the bundle fits"),
        pytest.param(
            {name: OTHERS[name] for name in ("pki/ca.crt", "pki/ca.key")},
            ("ca.crt is not a CA that the snapshot's cluster trusts",),
            id="the CA of another cluster",
        ),
        pytest.param(
            {"pki/etcd/ca.key": OTHERS["pki/etcd/ca.key"]},
            ("etcd/ca.key is not the key of etcd/ca.crt",),
            id="the key of another CA",
        ),
        pytest.param(
            {"pki/sa.key": b""}, ("sa.key or sa.pub is missing, or cannot be read",), id="an empty service account key"
        ),
        pytest.param(
            {"pki/keys.yaml": keys("two")},
            ("the EncryptionConfiguration lacks the aesgcm key one",),
            id="a missing encryption key",
        ),
        pytest.param(
            {"pki/keys.yaml": keys(value=b"x" * 32)},
            ("the aesgcm key one does not decrypt the snapshot's Secrets",),
            id="a wrong encryption key",
        ),
    ],
)
def test_a_bundle_is_compared_with_the_snapshot(changed: dict, faults: tuple[str, ...], tmp_path: Path) -> None:
    (file := tmp_path / "s.db").write_bytes(DATA)
    found = fit.compare_with_snapshot(bundle(changed), file, content.read(file))
    assert found.faults == faults
    assert found.unproven == ()


def put_without_keys(store: LocalStore, hours: int, complete: bool | None, changed: dict | None = None) -> Sidecar:
    """0.3.0 did not record whether a bundle is complete."""
    files = tuple(file for file in bundle(changed).files if file.path != f"{TOP}/pki/keys.yaml")
    facts = SnapshotMetadata("prod", NOW - timedelta(hours=hours), 8)
    return upload_snapshot(store, [DATA], facts, [PUBLIC], bundle=replace(bundle(), files=files, complete=complete))


def run_verify(store: LocalStore, sidecar: Sidecar) -> dict:
    source = SnapshotRequest(f"{store.url}/{sidecar.name}", StoreLocation(store.url), None, [IDENTITY], print)
    return verify(source, print).document()


@pytest.mark.slow
@pytest.mark.parametrize("state", ["complete", "incomplete", "damaged"])
def test_verify_judges_the_bundle_and_the_snapshot_stays_good(store: LocalStore, tmp_path: Path, state: str) -> None:
    sidecar = put_without_keys(store, 1, None) if state == "incomplete" else put(store, 1)
    if state == "damaged":
        (tmp_path / sidecar.bundle.name).write_text("x")
    found = run_verify(store, sidecar)
    assert found["bundle"]["state"] == state
    assert bool(found["warnings"]) == (state != "complete")
    assert ("keys.yaml" in str(found["bundle"]["lacks"])) == (state == "incomplete")
    (item,) = catalogue.read(store, NOW).items
    assert item.is_good
    assert item.sidecar.bundle.complete == (state == "complete")
    assert signed_payload(item.sidecar) == signed_payload(sidecar)


@pytest.mark.parametrize("spoil", [lambda file: file.write_text("x"), Path.unlink], ids=["damaged", "missing"])
def test_verify_fails_for_a_damaged_bundle_each_time(store: LocalStore, tmp_path: Path, spoil) -> None:
    sidecar = put(store, 1)
    spoil(tmp_path / sidecar.bundle.name)
    (tmp_path / "key").write_text(str(IDENTITY))
    words = ["snapshot", "verify", f"{store.url}?latest=verified", f"--identity-file={tmp_path}/key", "--output=json"]
    for _ in range(2):
        done = invoke(*words)
        assert done.exit_code == 3
        assert json.loads(done.stdout)["reference"] == "bundle-damaged"


def test_a_huge_bundle_is_damaged_and_no_trouble_of_the_store(store: LocalStore, tmp_path: Path) -> None:
    sidecar = put(store, 1)
    os.truncate(tmp_path / sidecar.bundle.name, 10_000_000_000)
    assert run_verify(store, sidecar)["bundle"]["state"] == "damaged"
    (tmp_path / sidecar.bundle.name).unlink()


def test_the_last_complete_bundle_outlasts_pruning_and_completes_a_later_one(store: LocalStore) -> None:
    whole, _ = put(store, 9), put_without_keys(store, 2, False)
    newest = put_without_keys(store, 1, False, {"pki/sa.pub": b"newer"})
    assert bundles.find_nearest(store, replace(newest, bundle=None)) == whole.bundle
    prune_to_the_newest(store)
    found = read_completed(store, newest, newest.bundle, [IDENTITY])
    assert found.content(f"{TOP}/pki/keys.yaml") == keys()
    assert found.content(f"{TOP}/pki/sa.pub") == b"newer"


@pytest.mark.parametrize(
    "size", [pytest.param(0, id="empty"), pytest.param(100, id="cut short"), pytest.param(1 << 20, id="too large")]
)
def test_the_list_names_a_bundle_of_the_wrong_size_and_does_not_count_it(
    store: LocalStore, tmp_path: Path, size: int
) -> None:
    intact, damaged = put(store, 2), put(store, 1)
    os.truncate(tmp_path / damaged.bundle.name, size)
    argument = StoreArgument(store.url, StoreLocation(store.url), store)
    text = " ".join(list_store(argument, NOW, lambda *_: None, read_all=False).text.split())
    assert "for restoring on new machines: 1 of 2" in text
    assert f"{damaged.name}: its bundle is damaged" in text
    assert f"{intact.name}:" not in text
