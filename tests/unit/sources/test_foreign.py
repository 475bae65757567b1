"""Other tools' backups, through the commands and plans that take a snapshot."""

import gzip
import hashlib
import io
import json
import os
import subprocess
import tarfile
import tracemalloc
from datetime import UTC, datetime
from pathlib import Path

import pytest
import zstandard

from runbook.backup import pruning
from runbook.base.errors import Refused
from runbook.etcd_files.format import content
from runbook.model.plan_digest import plan_digest
from runbook.model.retention import RetentionCounts
from runbook.operate.snapshots import snapshot_supply, store_selection
from runbook.planfile.sources import route_through_store
from runbook.sources.foreign import names, unpacking
from runbook.stores import catalogue
from runbook.stores.base import StoreEntry
from runbook.stores.files import LocalStore
from tests.support import cluster_data
from tests.support.cron_backups import PACKERS, at_revision, tar, write
from tests.support.foreign_backups import GOOD, SHA256, plan_of
from tests.support.k3s import SAMPLES
from tests.support.objects import run_command, run_for_json

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def cron(home):
    """The older a backup is, the later it was copied here."""
    files = {
        "etcd-2026-04-11.db.gz": gzip.compress(at_revision(3000))[:-100],
        "etcd-2026-04-10.db.gz": gzip.compress(at_revision(50, cluster_data.empty_cluster_keys())),
        "etcd-2026-04-09.db.gz": gzip.compress(GOOD),
        "etcd-2026-04-09.db.gz.json": b'{"hash": 1}',
        "etcd-2026-04-08.db": at_revision(900),
        "pki-2026-04-12.tar": tar({"ca.crt": b"x"}),
        "backup.log": b"done",
        "staging/etcd-2026-04-13.db": at_revision(5000, cluster_data.real_cluster_keys(cluster_data.OTHER_UID)),
    }
    return write(home / "cron", files)


def supplied(source, **more):
    """Return the snapshot that a run would send to the hosts, and its revision."""
    plan = plan_of(source, **more)
    with snapshot_supply.local_snapshot(store_selection.select_snapshot(plan, "", io.StringIO()), "", None) as here:
        return here.snapshot, content.read(here.snapshot.path).revision


@pytest.mark.parametrize("ending", PACKERS)
def test_a_plan_accepts_a_snapshot_in_every_archive_format(ending, home):
    write(home, {f"etcd.{ending}": PACKERS[ending](GOOD)})
    snapshot, revision = supplied(f"etcd.{ending}", sha256=SHA256)
    assert (revision, snapshot.by_date) == (1000, "")


@pytest.mark.slow
@pytest.mark.parametrize("ending", PACKERS)
def test_a_file_that_is_cut_anywhere_is_refused_or_whole(ending, home):
    packed = PACKERS[ending](GOOD)
    for length in (9, len(packed) // 2, len(packed) - 1):
        write(home, {"cron/etcd-2026-04-09": packed[:length], "cron/etcd-2026-04-08": at_revision(900)})
        snapshot, revision = supplied("cron")
        assert (revision, len(snapshot.warnings)) in [(900, 1), *[(1000, 0)] * (length == len(packed) - 1)]


@pytest.mark.slow
@pytest.mark.parametrize("word", ["b/etcd.db.zst", "b", "{url}/b/", "{url}/b?latest", "{url}/b/etcd.db.zst"])
def test_verify_extract_and_fetch_read_a_compressed_backup(word, home):
    sample = SAMPLES / "shop-before.db"
    write(home, {"b/etcd.db.zst": zstandard.compress(sample.read_bytes())})
    word = word.format(url=home.as_uri())
    assert run_for_json("verify", word)["revision"] == 4
    assert (
        run_command("extract", word, "-n", "shop").stdout == run_command("extract", sample, "-n", "shop").stdout != ""
    )
    assert Path(run_for_json("fetch", word)["file"]).read_bytes() == sample.read_bytes()


@pytest.mark.parametrize("form", ["cron", "cron/", "{url}/", "{url}?latest=verified", "{url}?latest", "cron?latest"])
def test_the_newest_good_backup_is_chosen_and_travels_once(form, cron, monkeypatch):
    read, asked = LocalStore.read, []
    monkeypatch.setattr(LocalStore, "read", lambda store, name: asked.append(name) or read(store, name))
    snapshot, revision = supplied(form.format(url=cron.as_uri()))
    assert (revision, snapshot.by_date) == (1000, f"{cron.as_uri()}/etcd-2026-04-09.db.gz")
    (warning,) = snapshot.warnings
    assert "staging/" in warning.saw
    assert [name in warning.saw for name in ("04-11.db.gz", "04-10.db.gz", "pki")] == [True, True, False]
    assert asked.count("etcd-2026-04-09.db.gz") == 1


def test_the_digest_does_not_depend_on_this_machines_files(cron):
    digest = plan_digest(plan_of("cron"))
    cron.rename("gone")
    assert plan_digest(plan_of("cron")) == digest


def test_prune_leaves_the_backups_of_other_tools_alone(cron):
    now = datetime.now(UTC)
    verdicts = pruning.decide(catalogue.read(LocalStore(cron), now), "etcd", RetentionCounts(last=1), now)
    assert list(pruning.carry_out(LocalStore(cron), verdicts)) == []


def test_a_time_in_the_url_chooses_an_older_backup(cron):
    assert supplied(f"{cron.as_uri()}?at=2026-04-08T23:00:00Z")[1] == 900


def test_the_time_of_a_file_does_not_decide(home):
    write(home / "b", {"monday.db": GOOD, "sunday.db": at_revision(900)})
    os.utime(home / "b/monday.db", (1e9, 1e9))
    assert supplied("b")[1] == 1000


@pytest.mark.parametrize("ending", ["?latest", "?latest=verified", "/etcd-2026-04-09.db.gz"])
def test_a_plan_that_requires_a_signature_takes_no_backup_of_another_tool(ending, cron):
    with pytest.raises(Refused) as caught:
        supplied(cron.as_uri() + ending, require="signed", signedBy=[KEY])
    assert caught.value.reference == "snapshot-not-signed"


def test_a_snapshot_of_runbook_does_not_hide_the_backups_of_other_tools(cron, home):
    write(home, {"old.tgz": PACKERS["tgz"](at_revision(800))})
    assert run_for_json("push", "old.tgz", cron, "--name", "prod")["revision"] == 800
    assert supplied("cron")[1] == supplied("cron?latest")[1] == 1000
    assert 1000 in [one["revision"] for one in run_for_json("list", cron)["backups"]]


@pytest.mark.parametrize(("hour", "revision"), [("09", 800), ("11", 1000), ("13", 1200)])
def test_a_time_ranks_the_backups_of_other_tools_with_the_snapshots_of_runbook(home, hour, revision):
    def written_at(hour):
        lease = json.dumps({"spec": {"renewTime": f"2026-04-09T{hour:02}:00:00.000000Z"}}).encode()
        return at_revision(100 * hour, cluster_data.real_cluster_keys(created=1) | {b"/registry/leases/a/b": lease})

    write(home, {"own.db": written_at(8), "b/a-2026-04-09.db": written_at(10), "b/b-2026-04-09.db": written_at(12)})
    run_for_json("push", "own.db", home / "b", "--name", "prod")
    assert supplied(f"{home.as_uri()}/b?at=2026-04-09T{hour}:00:00Z")[1] == revision


def test_a_time_keeps_the_snapshot_of_runbook_beside_a_file_that_cannot_show_its_last_write(home):
    lease = {b"/registry/leases/a/b": json.dumps({"spec": {"renewTime": "2026-04-09T08:00:00.000000Z"}}).encode()}
    data = cluster_data.real_cluster_keys(created=1)
    write(home, {"own.db": at_revision(800, data | lease), "b/etcd-2026-04-09.db": at_revision(2300, data)})
    run_for_json("push", "own.db", home / "b", "--name", "prod")
    snapshot, revision = supplied(f"{home.as_uri()}/b?at=2026-04-09T11:00:00Z")
    assert revision == 800
    assert "etcd-2026-04-09.db" in str(snapshot.warnings)


@pytest.mark.parametrize("source", ["ks", "ks/etcd-2026-04-09_02:00:01", "{url}/ks/etcd-2026-04-09_02:00:01/", "os"])
def test_backups_in_the_folder_layouts_of_kubespray_and_openshift_are_found(source, home):
    files = {
        "ks/etcd-2026-04-09_02:00:01/snapshot.db": GOOD,
        "ks/etcd-2026-04-09_02:00:01/member/snap/db": at_revision(77)[:-32],
        "ks/etcd-2026-04-09_01:00:01/snapshot.db": at_revision(900),
        "os/snapshot_2026-04-09_020001.db": GOOD,
        "os/static_kuberesources_2026-04-09_020001.tar.gz": gzip.compress(tar({"a": b"b"})),
    }
    snapshot, revision = supplied(source.format(url=write(home, files).as_uri()))
    assert (revision, snapshot.warnings) == (1000, ())


def test_a_data_directory_with_a_snapshot_in_it_is_not_taken_for_a_store(home):
    write(home, {"etcd/member/snap/db": GOOD[:-32], "etcd/snapshot.db": at_revision(900)})
    assert route_through_store(url := f"{home.as_uri()}/etcd/", home) == url


def test_the_list_shows_revision_and_cluster_once_a_file_was_read(cron, monkeypatch):
    def listed():
        return [
            (one["name"], one["revision"], one["cluster"])
            for one in run_for_json("list", cron)["backups"]
            if one["good"]
        ]

    assert [revision for _, revision, _ in listed()] == [5000, 1000, 900]
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", 0)
    assert listed() == []
    run_command("verify", "cron/etcd-2026-04-09.db.gz")
    assert listed() == [("etcd-2026-04-09.db.gz", 1000, cluster_data.UID)]
    write(cron, {"etcd-2026-04-09.db.gz": b"other"})
    assert listed() == []


@pytest.mark.parametrize(
    ("name", "taken"),
    [
        ("etcd-20260409-140000.db", "2026-04-09T14:00:00"),
        ("etcd-10.0.1.10-2026-04-09T14:00:05Z.db.gz", "2026-04-09T14:00:05"),
        ("etcd_202604091400.tgz", "2026-04-09T14:00:00"),
        ("2026/04/09/etcd.db", "2026-04-09T00:00:00"),
        ("etcd-snapshot-s1-1719006129.zip", "2024-06-21T21:42:09"),
        ("etcd-2026-05-01.db", "2026-05-01T03:00:00"),
        ("etcd-09-04-2026.db", "2026-05-01T03:00:00"),
        ("etcd-09-04-2026-02-10-00.db", "2026-05-01T03:00:00"),
        ("etcd-09-04-2026_0210.db", "2026-05-01T03:00:00"),
        ("etcd-cp1-09-04-2026-02-10.db", "2026-05-01T03:00:00"),
        ("etcd.09.04.2026.02.10.db", "2026-05-01T03:00:00"),
        ("master-1-09-04-2026_02-10.db", "2026-05-01T03:00:00"),
        ("etcd-9-4-2026_0210.db", "2026-05-01T03:00:00"),
        ("etcd-25-04-2026.db", "2026-04-25T00:00:00"),
        ("etcd.25.04.2026_0210.db", "2026-04-25T02:10:00"),
        ("etcd-04-25-2026.db", "2026-04-25T00:00:00"),
        ("etcd-25-13-2026-02-10.db", "2026-05-01T03:00:00"),
        ("etcd-09-Apr-2026-02-10.db", "2026-04-09T02:10:00"),
        ("etcd_April_9_2026.db", "2026-04-09T00:00:00"),
        ("etcd-09apr2026_0210.db", "2026-04-09T02:10:00"),
        ("etcd-2026-Apr-09_2010.db", "2026-04-09T20:10:00"),
        ("ip-10-0-10-12-2026-04-09.db", "2026-04-09T00:00:00"),
        ("etcd-10.0.10.12.2026-04-09.db", "2026-04-09T00:00:00"),
        ("etcd-20260409140005123.db", "2026-04-09T14:00:05"),
        ("etcd-2026-13-40.db", "2026-05-01T03:00:00"),
    ],
)
def test_the_time_of_a_backup_is_read_from_its_file_name(name, taken):
    assert names.time_taken(StoreEntry(name, 1, datetime(2026, 5, 1, 3, tzinfo=UTC))).isoformat() == f"{taken}+00:00"


def test_nothing_is_unpacked_by_its_name(home):
    write(home, {"in/a.tar": tar({"../out.db": GOOD, str(home / "absolute"): b"x"})})
    assert supplied("in/a.tar")[1] == 1000
    assert sorted(path.name for path in home.rglob("*")) == ["a.tar", "hosts", "in"]


def header(size, kind=tarfile.REGTYPE):
    entry = tarfile.TarInfo("big")
    entry.size, entry.type = size, kind
    return entry.tobuf(tarfile.GNU_FORMAT)


@pytest.mark.parametrize(
    ("start", "reference"),
    [
        pytest.param(b"\0", "snapshot-invalid", id="zeros"),
        pytest.param(GOOD, "archive-too-large", id="after a snapshot"),
        pytest.param(tar({"a.db": GOOD}), "archive-too-large", id="after an archive"),
        pytest.param(header(17 << 30), "archive-too-large", id="an entry"),
        pytest.param(header(1 << 30, tarfile.GNUTYPE_LONGNAME), "archive-damaged", id="a name"),
    ],
)
def test_an_oversized_file_is_refused_early(start, reference, home):
    pieces = iter([gzip.compress(start), *[gzip.compress(bytes(1 << 20))] * 20_000])
    with pytest.raises(Refused) as caught, (home / "out").open("wb") as out:
        unpacking.unpack(pieces, "a.gz", out, str(home))
    assert (caught.value.reference, len(list(pieces)) > 19_700) == (reference, True)


@pytest.mark.parametrize("first", [b"", header(0)], ids=["the first entry", "a later entry"])
def test_the_headers_of_an_entry_are_limited_also_if_each_is_small(first, home):
    name = gzip.compress(header(1 << 20, tarfile.GNUTYPE_LONGNAME) + bytes(1 << 20))
    pieces = iter([gzip.compress(first), *[name] * 500])
    with pytest.raises(Refused) as caught, (home / "out").open("wb") as out:
        unpacking.unpack(pieces, "a.gz", out, str(home))
    assert (caught.value.reference, len(list(pieces)) > 350) == ("archive-damaged", True)


def second_header(archive):
    with tarfile.open(fileobj=io.BytesIO(archive)) as opened:
        return opened.getmembers()[1].offset


@pytest.mark.parametrize(
    "damaged",
    [
        pytest.param(lambda whole, at: whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :], id="one bit"),
        pytest.param(lambda whole, at: whole[:at] + bytes(4096) + whole[at + 4096 :], id="a block of zeros"),
        pytest.param(lambda whole, at: whole[: at + 100], id="cut"),
        pytest.param(lambda whole, at: whole[:at], id="cut between two entries"),
        pytest.param(lambda whole, at: whole[:at].ljust(len(whole), b"\0"), id="zeroed from there on"),
        pytest.param(lambda whole, at: whole[:at] + bytes(1024) + whole[at:], id="two archives in a row"),
    ],
)
def test_a_damaged_header_does_not_hide_a_newer_snapshot(damaged, home):
    whole = tar({"old.db": at_revision(900), "new.db": GOOD})
    write(home, {"a.tar": damaged(whole, second_header(whole))})
    assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-damaged"


@pytest.mark.parametrize("end", [bytes(100), bytes(1024) + b"backup done\n"], ids=["cut", "a message"])
def test_whole_entries_count_whatever_the_end_of_the_archive(end, home):
    whole = tar({"a.db": GOOD, "note": b"x"})
    write(home, {"a.tar": whole[: second_header(whole)] + end})
    assert supplied("a.tar")[1] == 1000


@pytest.mark.parametrize("blocks", [1, 20, 126, 128, 2048, 8192])
def test_the_zeros_that_fill_the_last_record_hide_nothing(blocks, home):
    write(home, {"a.db": GOOD})
    subprocess.run(["tar", f"--blocking-factor={blocks}", "-cf", "a.tar", "a.db"], cwd=home, check=True)
    assert supplied("a.tar")[1] == 1000


def test_a_round_length_does_not_excuse_any_number_of_zeros(home):
    write(home, {"a.tar": tar({"a.db": GOOD}).ljust(8 << 20, b"\0")})
    assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-damaged"


@pytest.mark.parametrize(
    ("older", "newer", "packed"),
    [
        ("old.db", "new.db", bytes),
        ("etcd-0409.db.gz", "etcd-0410.db.gz", gzip.compress),
        ("0409/backup.tar", "0410/backup.tar", lambda snapshot: tar({"snapshot.db": snapshot})),
    ],
)
def test_a_newer_snapshot_whose_start_is_lost_is_not_taken_for_another_file(older, newer, packed, home):
    write(home, {"a.tar": tar({older: packed(at_revision(900)), newer: bytes(512) + packed(GOOD)[512:]})})
    refused = run_for_json("verify", "a.tar", code=3)
    assert (refused["reference"], newer in refused["message"]) == ("archive-damaged", True)


@pytest.mark.parametrize(
    ("name", "other"),
    [
        pytest.param("m1/etcd.db", b"", id="a backup that has failed"),
        pytest.param("grafana.db", b"SQLite format 3".ljust(8192), id="another database"),
        pytest.param("kubelet.log", b"x" * len(GOOD), id="a snapshot's size"),
        pytest.param("BZh.txt", b"x", id="a name like the start of bzip2"),
    ],
)
def test_other_files_in_the_archive_are_not_taken_for_a_damaged_snapshot(name, other, home):
    write(home, {"a.tar": tar({name: other, "m2/etcd.db": GOOD})})
    assert supplied("a.tar")[1] == 1000


NOISE = hashlib.shake_128().digest(5000)
COMPRESSORS = [pytest.param(PACKERS[f"db.{ending}"], id=ending) for ending in ("gz", "zst", "xz", "bz2")]


@pytest.mark.parametrize("compress", COMPRESSORS)
@pytest.mark.parametrize(
    "damaged",
    [
        pytest.param(lambda packed: packed[:-200], id="cut"),
        pytest.param(lambda packed: bytes(8) + packed, id="padded"),
        pytest.param(lambda packed: bytes(16) + packed[16:], id="its start is zeroed"),
        pytest.param(lambda packed: bytes(300_001), id="only zeros were written"),
    ],
)
def test_a_second_compressed_stream_is_not_overlooked(compress, damaged, home):
    newer = compress(tar({"new.db": GOOD, "noise": NOISE}))
    write(home, {"a": compress(tar({"old.db": at_revision(900)})) + damaged(newer)})
    assert run_for_json("verify", "a", code=3)["reference"] == "archive-damaged"


@pytest.mark.parametrize("compress", COMPRESSORS)
@pytest.mark.parametrize("end", [bytes(5000), b"backup done\n"], ids=["padding", "a message"])
def test_a_whole_compressed_file_may_have_an_appendix(compress, end, home):
    write(home, {"a": compress(GOOD) + end})
    assert supplied("a")[1] == 1000


def test_the_index_of_a_seekable_zstd_file_is_skipped(home):
    index = b"\x5e\x2a\x4d\x18" + len(NOISE).to_bytes(4, "little") + NOISE
    write(home, {"a.zst": zstandard.compress(GOOD) + index})
    assert supplied("a.zst")[1] == 1000


@pytest.mark.parametrize("option", ["--label=etcd", "--format=v7"])
def test_a_tar_need_not_begin_with_the_magic_word(option, home):
    write(home, {"new.db": GOOD, "cron/etcd-2026-04-08.db": at_revision(900)})
    subprocess.run(["tar", option, "-cf", "cron/etcd-2026-04-09.tar", "new.db"], check=True)
    assert supplied("cron")[1] == 1000


def test_a_cut_log_file_beside_the_snapshot_does_no_harm(home):
    log = gzip.compress(NOISE)
    write(home, {"a.tar": tar({"cron.log.gz": log[:-100], "a.db": GOOD})})
    assert supplied("a.tar")[1] == 1000


def test_the_damaged_entry_is_named():
    with pytest.raises(Refused, match=r"etc\.tgz"):
        unpacking.read_small_files([tar({"etc.tgz": gzip.compress(tar({"ca.crt": b"x"}))[:-9]})], "a.tar")


def test_too_many_layers_are_not_called_empty(home):
    inner = gzip.compress(tar({"a.db.gz": gzip.compress(GOOD)}))
    write(home, {"a.tgz": gzip.compress(tar({"inner.tgz": inner}))})
    assert run_for_json("verify", "a.tgz", code=3)["reference"] == "archive-too-large"


@pytest.mark.parametrize(("keys", "accepted"), [(1, True), (5000, False)])
def test_the_global_headers_that_each_entry_gets_a_copy_of_are_limited(keys, accepted, home):
    shared = tarfile.TarInfo.create_pax_global_header({f"key{number}": "x" for number in range(keys)})
    write(home, {"a.tar": shared + tar({"a.db": GOOD})})
    if accepted:
        assert supplied("a.tar")[1] == 1000
    else:
        assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-damaged"


def test_the_headers_of_earlier_entries_do_not_stay_in_memory():
    entry = tarfile.TarInfo("sparse")
    entry.type, entry.pax_headers = tarfile.DIRTYPE, {"GNU.sparse.map": ",".join(["1"] * 20_000)}

    def peak(entries):
        tracemalloc.start()
        try:
            unpacking.read_small_files([*[entry.tobuf()] * entries, bytes(1024)], "a.tar")
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    assert peak(12) < 2 * peak(2)


@pytest.mark.parametrize("order", [list, reversed])
def test_of_two_databases_in_one_archive_the_newer_one_is_taken(home, order):
    write(home, {"a.tar": tar(dict(order([("a.db", GOOD), ("b.db", at_revision(900))])))})
    assert run_for_json("verify", "a.tar")["revision"] == 1000
    assert "and not b.db" in run_command("verify", "a.tar").output


@pytest.mark.parametrize("order", [list, reversed])
@pytest.mark.parametrize(
    "other",
    [at_revision(900, cluster_data.real_cluster_keys(cluster_data.OTHER_UID)), GOOD[:8192] + bytes(len(GOOD) - 8192)],
    ids=["of another cluster", "corrupt"],
)
def test_an_archive_is_refused_if_nothing_proves_which_database_is_newer(home, other, order):
    write(home, {"a.tar": tar(dict(order([("a.db", GOOD), ("b.db", other)])))})
    assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-ambiguous"


def test_an_old_copy_in_an_archive_does_not_stand_in_for_a_corrupt_database(home):
    write(home, {"a.tar": tar({"etcd/member/snap/db": bytes(8192), "upgrade/member/snap/db": GOOD[:-32]})})
    assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-damaged"


@pytest.mark.parametrize("order", [list, reversed])
def test_an_old_snapshot_in_an_archive_does_not_hide_the_database_beside_it(home, order):
    write(home, {"a.tar": tar(dict(order([("member/snap/db", GOOD[:-32]), ("old.db", at_revision(900))])))})
    assert run_for_json("verify", "a.tar")["revision"] == 900
    assert "member/snap/db may have newer writes" in " ".join(run_command("verify", "a.tar").output.split())


def test_objects_below_another_prefix_count(home):
    own = {key.replace(b"/registry", b"/k8s/prod"): value for key, value in cluster_data.real_cluster_keys().items()}
    write(home, {"own.db": at_revision(1000, own), "usual.db": GOOD})
    found = content.read(home / "own.db", ["/registry/secrets/default/o1"])
    assert (found.prefix, found.kinds, len(found.present)) == ("/k8s/prod", content.read(home / "usual.db").kinds, 1)


@pytest.mark.parametrize(
    "failed",
    [bytes(4096), gzip.compress(tar({"snapshot.db": b""})), gzip.compress(tar({}))],
    ids=["zeros", "0", "none"],
)
def test_a_failed_backup_is_named_if_it_is_called_like_the_good_one(failed, home):
    write(home / "b", {"backup-2026-04-10.tar.gz": failed, "backup-2026-04-09.tar.gz": PACKERS["tgz"](GOOD)})
    snapshot, revision = supplied("b")
    assert (revision, ["04-10" in warning.saw for warning in snapshot.warnings]) == (1000, [True])


def test_an_empty_compressed_log_does_not_spoil_its_archive(home):
    write(home, {"a.tar": tar({"audit.log.1.gz": gzip.compress(b""), "etcd.db": GOOD})})
    assert supplied("a.tar")[1] == 1000


@pytest.mark.parametrize("start", [b"", tar({"a": b"b"})], ids=["files", "archives"])
def test_the_limit_covers_what_compressed_entries_unpack_to(start, monkeypatch):
    monkeypatch.setattr(unpacking, "MAX_UNPACKED_BYTES", 4 << 20)
    entries = dict.fromkeys("abcdefgh", gzip.compress(start.ljust(1 << 20, b"\0")))
    with pytest.raises(Refused) as caught:
        unpacking.read_small_files([tar(entries)], "a.tar")
    assert caught.value.reference == "archive-too-large"


def test_folders_are_searched_or_named(home):
    others = (
        "etcd-2026-04-08.db",
        "lost+found/1",
        ".git/x",
        ".sync/etcd.db",
        "2025/04/01/etcd.db",
        "a/b/c/d/e/f/g/h/etcd.db",
    )
    write(home / "b", {"daily/etcd.db": GOOD} | dict.fromkeys(others, at_revision(900)))
    (home / "b/nfs").mkdir()
    snapshot, revision = supplied("b")
    (warning,) = snapshot.warnings
    assert (revision, warning.saw.rpartition(": ")[2]) == (1000, ".sync/, a/, a/b/c/d/e/f/g/h/, nfs/")


@pytest.mark.parametrize(
    ("link", "target"),
    [
        ("etcd-2026-04-09.db", "../disk/etcd.db"),
        ("etcd-2026-04-09.db", "../unmounted/etcd.db"),
        ("etcd-2026-04-09.db", "gone.db"),
        ("etcd-2026-04-09.db", "etcd-2026-04-09.db"),
        ("etcd-2026-04-09.db", ".pool/etcd.db"),
        ("2026-04-09", "../disk"),
        ("2026-04-08/newer.db", "../../disk/etcd.db"),
    ],
)
def test_a_link_that_may_lead_to_a_newer_backup_is_named(link, target, home):
    write(home, {"b/2026-04-08/etcd.db": at_revision(900), "b/.pool/etcd.db": GOOD, "disk/etcd.db": GOOD})
    (home / "b" / link).symlink_to(target)
    (home / "b/latest").symlink_to("2026-04-08")
    (home / "b/2026-04-08/last.db").symlink_to(home / "b/2026-04-08/etcd.db")
    snapshot, revision = supplied("b")
    assert (revision, [warning.saw.rpartition(": ")[2] for warning in snapshot.warnings]) == (900, [link])
    if (home / "b" / link).exists():
        assert supplied(f"b/{link}")[1] == 1000


def test_among_folders_only_one_clusters_backups_are_ranked(home):
    write(home / "b", {"cp1/snapshot.db": GOOD, "cp2/snapshot.db": at_revision(900)})
    assert supplied("b")[1] == 1000
    write(home / "b", {"cp2/snapshot.db": at_revision(2000, cluster_data.real_cluster_keys(cluster_data.OTHER_UID))})
    assert "several clusters" in run_for_json("verify", "b", code=3)["message"]
    assert supplied("b/cp1")[1] == 1000


@pytest.mark.parametrize(("newer", "older"), [("25-04", "12-04"), ("02-05", "25-04"), ("04-25", "04-12")])
def test_one_certain_date_tells_how_to_read_the_others(newer, older, home):
    write(home / "b", {f"etcd-{newer}-2025.db": GOOD, f"etcd-{older}-2025.db": at_revision(900)})
    os.utime(home / f"b/etcd-{newer}-2025.db", (1e9, 1e9))
    assert supplied("b")[1] == 1000


def test_an_archive_with_an_encrypted_snapshot_names_that_file(tmp_path):
    packed = tar({"README": b"nightly", "etcd.db.enc": b"Salted__" + bytes(range(256))})
    with (tmp_path / "out").open("w+b") as out, pytest.raises(unpacking.NoSnapshot, match=r"etcd\.db\.enc.*decrypt"):
        unpacking.unpack([packed], "backup.tar", out, str(tmp_path))


@pytest.mark.parametrize(
    ("name", "taken"),
    [
        ("etcd-backup-2026-04-09T15:28:13-05:00/snapshot.db", "20:28:13"),
        ("etcd-2026-04-09T15:28:13.123456+05:30.db", "09:58:13"),
        ("etcd-2026-04-09T15:28-05:00.db", "20:28:00"),
        ("etcd-20260409T152813-0500.db", "20:28:13"),
        ("etcd-2026-04-09_15-28-13+0200.db", "13:28:13"),
        ("etcd-2026-04-09_15_28_13+02_00.db", "13:28:13"),
        ("etcd 2026-04-09 15:28:13 -0500.db", "20:28:13"),
        ("etcd-2026-04-09T15:28:13-03.db", "18:28:13"),
        ("etcd-20260409-152813-03.db", "15:28:13"),
        ("etcd-20260409-152813-1234.db", "15:28:13"),
        ("etcd-2026-04-09T15:28:13-10.0.1.10.db", "15:28:13"),
        ("etcd-20260409-152813-10.30.1.10.db", "15:28:13"),
        ("etcd-20260409-152813-10-30-1-10.db", "15:28:13"),
        ("prod-20260409t152813z-0500.db.zst", "15:28:13"),
    ],
)
def test_an_offset_in_a_name_counts_but_no_counter_or_address(name, taken):
    assert names.parse_date(name) == (datetime.fromisoformat(f"2026-04-09T{taken}Z"), True)
