"""What a snapshot holds: against a model, on every shape of file, on a real etcd's file, and on damaged ones."""

import errno
import json
import os
import struct
import subprocess
import sys
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from runbook.snapshots.etcd_files.format import content, inventory, reader, tally
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.content import Content, Encrypted, read
from runbook.snapshots.etcd_files.format.defragmented_size import DefragmentedSize
from tests.support.examples import examples
from tests.support.golden_errors import raises_golden
from tests.support.snapshot_file import (
    Entry,
    History,
    Writer,
    key_value,
    keyspace,
    kind_of,
    leaf,
    opened,
    revision,
    snapshot,
    text,
    varint,
)

SAMPLE = Path(__file__).parents[3] / "support/samples/etcd-3.5.16-kubernetes.db"


def count_live_keys(data: bytes, wanted: frozenset[bytes] = frozenset(), most: int = 600_000) -> tally.Tally:
    with opened(data) as fd:
        database = Database(fd, len(data))
        return tally.count_live(database, content._read_meta_number(database, b"finishedCompactRev"), wanted, most)


@pytest.mark.parametrize(
    ("key", "kind"),
    [
        pytest.param(b"/registry/pods/default/web", "pods", id="an object in a namespace"),
        pytest.param(b"/registry/minions/m1", "nodes", id="a Node has an old name"),
        pytest.param(b"/registry/services/specs/default/web", "services", id="a Service is below specs"),
        pytest.param(b"/registry/services/endpoints/default/web", "endpoints", id="Endpoints are below services"),
        pytest.param(
            b"/registry/cert-manager.io/certificates/default/web",
            "certificates.cert-manager.io",
            id="a custom resource",
        ),
        pytest.param(
            b"/registry/apiextensions.k8s.io/customresourcedefinitions/a.b.c",
            "customresourcedefinitions.apiextensions.k8s.io",
            id="a definition with dots in its name",
        ),
        pytest.param(b"/registry/clusterroles/system:node", "clusterroles", id="a name with a colon"),
        pytest.param(b"/registry/configmaps/default/a/b", "configmaps", id="a name with a slash"),
        pytest.param(b"/registry/health", "other", id="a kind without an object"),
        pytest.param(b"/registry/services/specs", "other", id="services without an object"),
        pytest.param(b"compact_rev_key", "other", id="a key without slashes"),
        pytest.param(b"/calico/v1/x/y", "other", id="another program's prefix"),
        pytest.param(b"x/registry/pods/a", "other", id="the prefix is not at the start"),
        pytest.param(b"", "other", id="an empty key"),
    ],
)
def test_the_kind_of_an_object_is_derived_from_its_key(key: bytes, kind: str) -> None:
    assert kind_of(key) == kind


KEYS = [b"/registry/pods/a/%d" % i for i in range(6)] + [b"/registry/x.io/things/%d" % i for i in range(4)] + [b"k"]
VALUES = [b"", b"v", b"w" * 5000, b"x" * 90_000, None]
LONG = b"/registry/configmaps/" + b"n" * 63 + b"/" + b"m" * 253


@given(
    steps=st.lists(
        st.tuples(st.sampled_from([*KEYS, LONG]), st.sampled_from([b"", b"v", b"w" * 5000, b"x" * 90_000, None])),
        max_size=40,
    ),
    compacted=st.integers(0, 41),
    fan=st.integers(1, 9),
    most=st.sampled_from([2, 600_000]),
    page_size=st.sampled_from([4096, 16384]),
)
@settings(max_examples=examples(150), deadline=None)
def test_live_keys_are_those_of_a_model(
    steps: list[tuple[bytes, bytes | None]], compacted: int, fan: int, most: int, page_size: int
) -> None:
    """After any history, compacted anywhere, in one pass or in many."""
    history = [(number, key, value) for number, (key, value) in enumerate(steps, 2)]
    live = {key for _, key, value in history if value is not None}
    live -= {key for key in live if next(v for _, k, v in reversed(history) if k == key) is None}
    data = keyspace(compact(history, compacted), fan, page_size, {b"finishedCompactRev": revision(compacted)})
    found = count_live_keys(data, frozenset([LONG, KEYS[0]]), most)
    kinds = Counter(map(kind_of, live))
    assert {content.kind_of_place(place.decode()): n for place, n in found.count_by_kind_path.items()} == kinds
    assert {p.encode() for p in found.wanted_keys_found} == live & {LONG, KEYS[0]}


def compact(history: History, at: int) -> History:
    """What etcd keeps: of each key the last up to there, unless it is a tombstone, and all that came later."""
    last = {key: number for number, key, _ in history if number <= at}
    return [e for e in history if e[0] > at or (last[e[1]] == e[0] and e[2] is not None)]


def test_the_mark_of_a_bump_is_no_key() -> None:
    """``etcdutl snapshot restore --bump-revision`` writes an empty entry at the new revision."""
    writer = Writer()
    entries = [(0, revision(2), key_value(b"/registry/pods/a/b", b"v")), (0, revision(1_000_000_002), b"")]
    inner = struct.pack("<QQ", writer.add(*leaf(entries)), 0)
    assert count_live_keys(writer.file(writer.tree([(1, b"key", inner)], 2))).count_by_kind_path == {b"pods": 1}


def test_the_content_of_a_snapshot_of_a_real_etcd_is_read() -> None:
    found = read(SAMPLE, ["/registry/secrets/default/known", "/registry/secrets/default/none"])
    assert found.revision == 51
    assert found.keys == 50
    assert found.objects == 49
    assert found.kinds["pods"] == 34
    assert found.kinds["nodes"] == 3
    assert found.present == ("/registry/secrets/default/known",)
    assert found.volumes == ("pv-1",)
    assert [(m.name, m.id) for m in found.members] == [("m1", "bce89bc5256cfdf")]
    assert found.voters == ("bce89bc5256cfdf",)
    assert found.cluster_version == "3.5.0"
    assert found.storage_version == ""
    assert found.renewed == 1775743200
    assert Content.from_json(found.json()) == found


def test_versions_members_and_the_compaction_are_read_from_the_small_buckets(tmp_path: Path) -> None:
    meta = {
        b"storageVersion": b"3.6.0",
        b"finishedCompactRev": revision(9),
        b"confState": b"{",
    }
    members = {b"0c": b'{"name": "m3", "peerURLs": ["https://c:2380"]}', b"0a": b"not JSON", b"0b": b'{"name": 1}'}
    path = tmp_path / "s.db"
    path.write_bytes(
        snapshot(keyspace([(2, b"k", b"v")], meta=meta, members=members, cluster={b"clusterVersion": b"3.6.0"}))
    )
    found = read(path)
    assert found.storage_version == "3.6.0"
    assert found.cluster_version == "3.6.0"
    assert found.compacted == 9
    assert found.voters == ()
    assert found.members == (content.SnapshotMember("0c", "m3", ("https://c:2380",)),)


# --- values: only how they begin ---

SECRET = b"TOP-SECRET-VALUE"


def test_encrypted_live_objects_are_counted_without_showing_a_value(tmp_path: Path) -> None:
    history: History = [
        (2, b"/registry/secrets/a/1", b"k8s:enc:aescbc:v1:old:" + SECRET),
        (3, b"/registry/secrets/a/1", b"k8s:enc:aescbc:v1:key1:" + SECRET),
        (4, b"/registry/secrets/a/2", b"k8s:enc:secretbox:v1:key2:" + SECRET),
        (5, b"/registry/configmaps/a/1", b"k8s:enc:kms:v2:plug-in:" + SECRET),
        (6, b"/registry/secrets/a/3", SECRET),
        (7, b"/registry/secrets/a/4", b"x k8s:enc:aesgcm:v1:not-at-its-beginning:" + SECRET),
        (8, b"/registry/secrets/a/5", b"k8s:enc:aesgcm:v1:gone:" + SECRET),
        (9, b"/registry/secrets/a/5", None),
        (10, b"/registry/secrets/a/6", b"k8s:enc:aescbc:v1:key1:" + SECRET * 9000),
        (11, b"/registry/secrets/a/7", b"k8s:enc:aescbc:v1:" + b"\n" + SECRET),
    ]
    path = tmp_path / "s.db"
    path.write_bytes(snapshot(keyspace(history)))
    found = read(path)
    assert found.encrypted == (
        Encrypted("aescbc", "key1", "secrets", 2),
        Encrypted("kms v2", "plug-in", "configmaps", 1),
        Encrypted("secretbox", "key2", "secrets", 1),
    )
    assert "SECRET" not in found.json()


def read_renewal_time(value: bytes) -> float:
    renewals = count_live_keys(keyspace([(2, b"/registry/leases/kube-node-lease/m1", value)])).renewals
    return max((at for _, at in renewals), default=0)


def test_the_renewal_time_of_a_lease_is_read_from_protobuf_and_json() -> None:
    spec = text(1, b"m1") + b"\x10\x28" + text(4, b"\x08" + varint(1_775_743_200) + b"\x10\x07")
    raw = text(1, text(1, b"m1") + text(3, b"ns")) + text(2, spec)
    unknown = b"k8s\0" + text(1, text(1, b"coordination.k8s.io/v1") + text(2, b"Lease")) + text(2, raw)
    assert read_renewal_time(unknown) == 1_775_743_200
    assert read_renewal_time(b'{"spec":{"renewTime":"2026-04-09T14:00:00.000000Z"}}') == 1_775_743_200
    assert read_renewal_time(unknown[:-8]) == 0
    assert read_renewal_time(b'{"spec":{"renewTime":"yesterday"}}') == 0
    assert read_renewal_time(b"") == 0
    assert read_renewal_time(b'{"renewTime":"2026-99-09T14:00:00Z"}') == 0


def test_keys_that_are_packed_in_several_chunks_count_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(inventory, "CHUNK", 3)
    history = [(number, b"/registry/pods/a/%d" % number, bytes(2100)) for number in range(2, 12)]
    counted = count_live_keys(keyspace(history, fan=2))
    assert sorted(inventory.unpack(counted.inventory)) == sorted((key, number) for number, key, _ in history)
    expected_size = DefragmentedSize(4096)
    expected_size.add([2100] * len(history))
    assert counted.live_size == expected_size.total()


@pytest.mark.parametrize("padding", [pytest.param(10, id="small"), pytest.param(10_000, id="larger than a page")])
def test_a_controller_is_recognised_by_the_end_of_its_value(padding: int) -> None:
    metadata = {"annotations": {"padding": "x" * padding}}
    spec = {"template": {"spec": {"containers": [{"image": "ghcr.io/fluxcd/kustomize-controller:v1"}]}}}
    value = json.dumps({"metadata": metadata, "spec": spec}).encode()
    counted = count_live_keys(keyspace([(2, b"/registry/deployments/a/b", value)]))
    assert counted.controllers == {"a/b": "Flux"}


@pytest.mark.slow
def test_large_values_are_not_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "s.db"
    path.write_bytes(snapshot(keyspace([(i, b"/registry/b/%d" % i, bytes(1 << 20)) for i in range(2, 32)], fan=2)))
    most, total, pread = [0], [0], os.pread

    def count_and_read(fd: int, length: int, offset: int) -> bytes:
        most[0], total[0] = max(most[0], length), total[0] + length
        return pread(fd, length, offset)

    monkeypatch.setattr(os, "pread", count_and_read)
    assert read(path).keys == 30
    assert most[0] <= 16 * 4096
    assert total[0] < path.stat().st_size / 50


# --- damage ---


@given(st.data())
@settings(max_examples=examples(150), deadline=None)
def test_random_damage_gives_a_clean_error_or_a_result(data: st.DataObject) -> None:
    history = [(i, KEYS[i % len(KEYS)], b"v" * (100_000 if i == 9 else 30)) for i in range(2, 20)]
    raw = bytearray(keyspace(history, fan=2, meta={b"term": bytes(8)}))
    used = [i for i, b in enumerate(raw) if b and b != 0x76]
    for _ in range(data.draw(st.integers(1, 6))):
        raw[data.draw(st.sampled_from(used))] = data.draw(st.integers(0, 255))
    with suppress(NotBolt), opened(bytes(raw)) as fd:
        assert content._content(Database(fd, len(raw)), frozenset(), (0,) * 5).keys >= 0


def test_a_tree_that_turns_in_a_circle() -> None:
    raw = bytearray(keyspace([(i, b"/registry/a/%d" % i, b"v") for i in range(2, 40)], fan=2))
    root = next(at for at in range(0, len(raw), 4096) if raw[at + 8] == 1 and raw[at + 10] == 2)
    page = struct.unpack_from("<Q", raw, root)[0]
    struct.pack_into("<Q", raw, root + 16 + 8, page)  # its first child is itself
    with raises_golden(NotBolt):
        count_live_keys(bytes(raw))


@pytest.mark.parametrize(
    "value",
    [
        pytest.param(b"\x0a", id="the key has no length"),
        pytest.param(b"\x0a\x05abc", id="the key is cut off"),
        pytest.param(b"\x12\x01a", id="the first field is not the key"),
        pytest.param(b"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", id="the length has too many bytes"),
    ],
)
def test_a_malformed_key_value_record_is_refused(value: bytes) -> None:
    writer = Writer()
    inner = struct.pack("<QQ", writer.add(*leaf([(0, revision(2), value)])), 0)
    with raises_golden(NotBolt):
        count_live_keys(writer.file(writer.tree([(1, b"key", inner)], 2)))


def test_a_page_whose_elements_or_values_do_not_fit() -> None:
    entries: list[Entry] = [(0, revision(2), key_value(b"/registry/a/b", b"v"))]
    for where, what in (
        (10, struct.pack("<H", 400)),  # too many elements
        (16 + 12, struct.pack("<I", 9000)),  # the value is too long
        (16 + 4, struct.pack("<I", 4090)),  # the key begins too late
    ):
        writer = Writer()
        number = writer.add(*leaf(entries))
        data = bytearray(writer.file(writer.tree([(1, b"key", struct.pack("<QQ", number, 0))], 2)))
        data[number * 4096 + where : number * 4096 + where + len(what)] = what
        with raises_golden(NotBolt):
            count_live_keys(bytes(data))


# --- in the background ---


@pytest.fixture(params=["in a thread", "in a process"])
def each_way(request, monkeypatch):
    if request.param == "in a process":
        monkeypatch.setattr(reader, "_SMALL_FILE_BYTES", 0)


@pytest.mark.slow
@pytest.mark.usefixtures("each_way")
def test_an_unchanged_file_is_read_only_once(tmp_path: Path) -> None:
    path = tmp_path / "s.db"
    path.write_bytes(SAMPLE.read_bytes())
    first = reader.begin(path)
    assert reader.begin(path) is first
    assert first.result(30).keys == 50
    path.write_bytes(snapshot(keyspace([(2, b"/registry/pods/a/b", b"v")])))
    assert reader.begin(path).result(30).kinds == {"pods": 1}
    assert reader.begin(path, ["/registry/pods/a/b"]).result(30).present == ("/registry/pods/a/b",)


def test_a_file_is_read_again_after_a_failed_system_call(tmp_path, monkeypatch):
    def fail(*_):
        raise OSError(errno.EMFILE, "Too many open files")

    path = tmp_path / "s.db"
    path.write_bytes(SAMPLE.read_bytes())
    with monkeypatch.context() as patch:
        patch.setattr(reader, "read", fail)
        with pytest.raises(OSError, match="Too many"):
            reader.begin(path).result(30)
    assert reader.begin(path).result(30).keys == 50


@pytest.mark.slow
@pytest.mark.usefixtures("each_way")
def test_what_cannot_be_read_is_told(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        reader.begin(tmp_path / "none").result(30)
    path = tmp_path / "s.db"
    path.write_bytes(b"x" * 20_000)
    with raises_golden(NotBolt):
        reader.begin(path).result(30)
    with pytest.raises(OSError, match="Is a directory"):
        reader.begin(tmp_path).result(30)


@pytest.mark.slow
def test_the_reading_process_ends_if_its_parent_is_gone(tmp_path: Path) -> None:
    """Here nobody does: its parent is another than it was told."""
    path = tmp_path / "s.db"
    path.write_bytes(snapshot(keyspace([(i, b"/registry/pods/a/%d" % i, b"v") for i in range(2, 8_000)], fan=40)))
    for parent, code in ((1, 1), (os.getpid(), 0)):
        asked = json.dumps({"path": str(path), "wanted": [], "parent": parent})
        argv = [sys.executable, "-m", "runbook.snapshots.etcd_files.format.reading_process"]
        done = subprocess.run(argv, input=asked, capture_output=True, text=True, check=False)
        assert done.returncode == code
        assert bool(done.stdout) == (code == 0)


def test_a_file_that_is_written_to_meanwhile(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "s.db"
    path.write_bytes(SAMPLE.read_bytes())
    whole = content._content

    def append_and_read(*args: Any) -> Content:
        with path.open("ab") as file:
            file.write(b"more")
        return whole(*args)

    monkeypatch.setattr(content, "_content", append_and_read)
    with raises_golden(content.FileChanged):
        read(path)


def test_a_change_of_the_file_mode_during_the_reading_is_harmless(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "s.db"
    path.write_bytes(SAMPLE.read_bytes())
    whole = content._content

    def chmod_and_read(*args: Any) -> Content:
        path.chmod(0o640)
        return whole(*args)

    monkeypatch.setattr(content, "_content", chmod_and_read)
    assert read(path).keys == 50


def test_the_snapshot_is_opened_only_for_reading(tmp_path: Path) -> None:
    path = tmp_path / "s.db"
    path.write_bytes(SAMPLE.read_bytes())
    path.chmod(0o400)
    before = path.stat()
    read(path)
    assert path.read_bytes() == SAMPLE.read_bytes()
    assert path.stat().st_mtime_ns == before.st_mtime_ns
    assert json.loads(read(path).json())["keys"] == 50
