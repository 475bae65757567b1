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
from runbook.operate.snapshots import snapshot_supply, store_selection
from runbook.plan.file.sources import route_through_store
from runbook.plan.plan_digest import plan_digest
from runbook.plan.retention import RetentionCounts
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.sources.foreign import names, unpacking
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import StoreEntry
from runbook.snapshots.stores.files import LocalStore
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


def supply(source, **more):
    """Return the snapshot that a run would send to the hosts, and its revision."""
    plan = plan_of(source, **more)
    with snapshot_supply.local_snapshot(store_selection.select_snapshot(plan, io.StringIO()), None) as here:
        return here.snapshot, content.read(here.snapshot.path).revision


def supply_revision(source):
    _, revision = supply(source)
    return revision


@pytest.mark.parametrize("ending", PACKERS)
def test_a_plan_accepts_a_snapshot_in_every_archive_format(ending, home):
    write(home, {f"etcd.{ending}": PACKERS[ending](GOOD)})
    snapshot, revision = supply(f"etcd.{ending}", sha256=SHA256)
    assert revision == 1000
    assert snapshot.by_date == ""


@pytest.mark.slow
@pytest.mark.parametrize("ending", PACKERS)
def test_a_file_that_is_cut_anywhere_is_refused_or_whole(ending, home):
    packed = PACKERS[ending](GOOD)
    for length in (9, len(packed) // 2, len(packed) - 1):
        write(home, {"cron/etcd-2026-04-09": packed[:length], "cron/etcd-2026-04-08": at_revision(900)})
        snapshot, revision = supply("cron")
        if revision == 1000:
            assert length == len(packed) - 1
            assert len(snapshot.warnings) == 0
        else:
            assert revision == 900
            assert len(snapshot.warnings) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "word",
    [
        pytest.param("b/etcd.db.zst", id="the file's path"),
        pytest.param("b", id="the directory's path"),
        pytest.param("{url}/b/", id="the directory's URL"),
        pytest.param("{url}/b?latest", id="the latest in the directory"),
        pytest.param("{url}/b/etcd.db.zst", id="the file's URL"),
    ],
)
def test_verify_extract_and_fetch_read_a_compressed_backup(word, home):
    sample = SAMPLES / "shop-before.db"
    write(home, {"b/etcd.db.zst": zstandard.compress(sample.read_bytes())})
    word = word.format(url=home.as_uri())
    assert run_for_json("verify", word)["revision"] == 4
    extracted = run_command("extract", word, "-n", "shop").stdout
    assert extracted == run_command("extract", sample, "-n", "shop").stdout
    assert extracted != ""
    assert Path(run_for_json("fetch", word)["file"]).read_bytes() == sample.read_bytes()


@pytest.mark.parametrize(
    "form",
    [
        pytest.param("cron", id="a path"),
        pytest.param("cron/", id="a path with a slash"),
        pytest.param("{url}/", id="a URL"),
        pytest.param("{url}?latest=verified", id="a URL with latest=verified"),
        pytest.param("{url}?latest", id="a URL with latest"),
        pytest.param("cron?latest", id="a path with latest"),
    ],
)
def test_the_newest_good_backup_is_chosen_and_travels_once(form, cron, monkeypatch):
    read, asked = LocalStore.read, []
    monkeypatch.setattr(LocalStore, "read", lambda store, name: asked.append(name) or read(store, name))
    snapshot, revision = supply(form.format(url=cron.as_uri()))
    assert revision == 1000
    assert snapshot.by_date == f"{cron.as_uri()}/etcd-2026-04-09.db.gz"
    (warning,) = snapshot.warnings
    assert "staging/" in warning.saw
    assert "04-11.db.gz" in warning.saw
    assert "04-10.db.gz" in warning.saw
    assert "pki" not in warning.saw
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
    assert supply_revision(f"{cron.as_uri()}?at=2026-04-08T23:00:00Z") == 900


def test_the_time_of_a_file_does_not_decide(home):
    write(home / "b", {"monday.db": GOOD, "sunday.db": at_revision(900)})
    os.utime(home / "b/monday.db", (1e9, 1e9))
    assert supply_revision("b") == 1000


@pytest.mark.parametrize(
    "ending",
    [
        pytest.param("?latest", id="the latest"),
        pytest.param("?latest=verified", id="the latest verified"),
        pytest.param("/etcd-2026-04-09.db.gz", id="a named file"),
    ],
)
def test_a_plan_that_requires_a_signature_takes_no_backup_of_another_tool(ending, cron):
    with pytest.raises(Refused) as caught:
        supply(cron.as_uri() + ending, require="signed", signedBy=[KEY])
    assert caught.value.reference == "snapshot-not-signed"


def test_a_snapshot_of_runbook_does_not_hide_the_backups_of_other_tools(cron, home):
    write(home, {"old.tgz": PACKERS["tgz"](at_revision(800))})
    assert run_for_json("push", "old.tgz", cron, "--name", "prod")["revision"] == 800
    assert supply_revision("cron") == 1000
    assert supply_revision("cron?latest") == 1000
    assert 1000 in [one["revision"] for one in run_for_json("list", cron)["backups"]]


@pytest.mark.parametrize(
    ("hour", "revision"),
    [
        pytest.param("09", 800, id="after runbook's snapshot"),
        pytest.param("11", 1000, id="between the other tool's backups"),
        pytest.param("13", 1200, id="after all backups"),
    ],
)
def test_a_time_ranks_the_backups_of_other_tools_with_the_snapshots_of_runbook(home, hour, revision):
    def build_at(hour):
        lease = json.dumps({"spec": {"renewTime": f"2026-04-09T{hour:02}:00:00.000000Z"}}).encode()
        return at_revision(100 * hour, cluster_data.real_cluster_keys(created=1) | {b"/registry/leases/a/b": lease})

    write(home, {"own.db": build_at(8), "b/a-2026-04-09.db": build_at(10), "b/b-2026-04-09.db": build_at(12)})
    run_for_json("push", "own.db", home / "b", "--name", "prod")
    assert supply_revision(f"{home.as_uri()}/b?at=2026-04-09T{hour}:00:00Z") == revision


def test_a_time_keeps_the_snapshot_of_runbook_beside_a_file_that_cannot_show_its_last_write(home):
    lease = {b"/registry/leases/a/b": json.dumps({"spec": {"renewTime": "2026-04-09T08:00:00.000000Z"}}).encode()}
    data = cluster_data.real_cluster_keys(created=1)
    write(home, {"own.db": at_revision(800, data | lease), "b/etcd-2026-04-09.db": at_revision(2300, data)})
    run_for_json("push", "own.db", home / "b", "--name", "prod")
    snapshot, revision = supply(f"{home.as_uri()}/b?at=2026-04-09T11:00:00Z")
    assert revision == 800
    assert "etcd-2026-04-09.db" in str(snapshot.warnings)


@pytest.mark.parametrize(
    "source",
    [
        pytest.param("ks", id="Kubespray's directory"),
        pytest.param("ks/etcd-2026-04-09_02:00:01", id="one of Kubespray's folders"),
        pytest.param("{url}/ks/etcd-2026-04-09_02:00:01/", id="the URL of that folder"),
        pytest.param("os", id="OpenShift's directory"),
    ],
)
def test_backups_in_the_folder_layouts_of_kubespray_and_openshift_are_found(source, home):
    files = {
        "ks/etcd-2026-04-09_02:00:01/snapshot.db": GOOD,
        "ks/etcd-2026-04-09_02:00:01/member/snap/db": at_revision(77)[:-32],
        "ks/etcd-2026-04-09_01:00:01/snapshot.db": at_revision(900),
        "os/snapshot_2026-04-09_020001.db": GOOD,
        "os/static_kuberesources_2026-04-09_020001.tar.gz": gzip.compress(tar({"a": b"b"})),
    }
    snapshot, revision = supply(source.format(url=write(home, files).as_uri()))
    assert revision == 1000
    assert snapshot.warnings == ()


def test_a_data_directory_with_a_snapshot_in_it_is_not_taken_for_a_store(home):
    write(home, {"etcd/member/snap/db": GOOD[:-32], "etcd/snapshot.db": at_revision(900)})
    assert route_through_store(url := f"{home.as_uri()}/etcd/", home) == url


def test_the_list_shows_revision_and_cluster_once_a_file_was_read(cron, monkeypatch):
    def list_good_backups():
        return [
            (one["name"], one["revision"], one["cluster"])
            for one in run_for_json("list", cron)["backups"]
            if one["good"]
        ]

    assert [revision for _, revision, _ in list_good_backups()] == [5000, 1000, 900]
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", 0)
    assert list_good_backups() == []
    run_command("verify", "cron/etcd-2026-04-09.db.gz")
    assert list_good_backups() == [("etcd-2026-04-09.db.gz", 1000, cluster_data.UID)]
    write(cron, {"etcd-2026-04-09.db.gz": b"other"})
    assert list_good_backups() == []


@pytest.mark.parametrize(
    ("name", "taken"),
    [
        pytest.param("etcd-20260409-140000.db", "2026-04-09T14:00:00", id="compact date and time"),
        pytest.param(
            "etcd-10.0.1.10-2026-04-09T14:00:05Z.db.gz", "2026-04-09T14:00:05", id="ISO time after an address"
        ),
        pytest.param("etcd_202604091400.tgz", "2026-04-09T14:00:00", id="digits without separators"),
        pytest.param("2026/04/09/etcd.db", "2026-04-09T00:00:00", id="a date in folders"),
        pytest.param("etcd-snapshot-s1-1719006129.zip", "2024-06-21T21:42:09", id="Unix time"),
        pytest.param("etcd-2026-05-01.db", "2026-05-01T03:00:00", id="the file's own day gives the hour"),
        pytest.param("etcd-09-04-2026.db", "2026-05-01T03:00:00", id="an ambiguous date"),
        pytest.param("etcd-09-04-2026-02-10-00.db", "2026-05-01T03:00:00", id="an ambiguous date with seconds"),
        pytest.param("etcd-09-04-2026_0210.db", "2026-05-01T03:00:00", id="an ambiguous date with a compact time"),
        pytest.param("etcd-cp1-09-04-2026-02-10.db", "2026-05-01T03:00:00", id="an ambiguous date after a host"),
        pytest.param("etcd.09.04.2026.02.10.db", "2026-05-01T03:00:00", id="an ambiguous date with dots"),
        pytest.param("master-1-09-04-2026_02-10.db", "2026-05-01T03:00:00", id="an ambiguous date after a number"),
        pytest.param("etcd-9-4-2026_0210.db", "2026-05-01T03:00:00", id="an ambiguous date without zeros"),
        pytest.param("etcd-25-04-2026.db", "2026-04-25T00:00:00", id="the day comes first"),
        pytest.param("etcd.25.04.2026_0210.db", "2026-04-25T02:10:00", id="the day comes first, with dots and a time"),
        pytest.param("etcd-04-25-2026.db", "2026-04-25T00:00:00", id="the month comes first"),
        pytest.param("etcd-25-13-2026-02-10.db", "2026-05-01T03:00:00", id="neither number is a month"),
        pytest.param("etcd-09-Apr-2026-02-10.db", "2026-04-09T02:10:00", id="a short month name"),
        pytest.param("etcd_April_9_2026.db", "2026-04-09T00:00:00", id="a full month name"),
        pytest.param("etcd-09apr2026_0210.db", "2026-04-09T02:10:00", id="a month name without separators"),
        pytest.param("etcd-2026-Apr-09_2010.db", "2026-04-09T20:10:00", id="the year before a month name"),
        pytest.param("ip-10-0-10-12-2026-04-09.db", "2026-04-09T00:00:00", id="an address with dashes"),
        pytest.param("etcd-10.0.10.12.2026-04-09.db", "2026-04-09T00:00:00", id="an address with dots"),
        pytest.param("etcd-20260409140005123.db", "2026-04-09T14:00:05", id="milliseconds"),
        pytest.param("etcd-2026-13-40.db", "2026-05-01T03:00:00", id="an impossible date"),
    ],
)
def test_the_time_of_a_backup_is_read_from_its_file_name(name, taken):
    assert names.time_taken(StoreEntry(name, 1, datetime(2026, 5, 1, 3, tzinfo=UTC))).isoformat() == f"{taken}+00:00"


def test_nothing_is_unpacked_by_its_name(home):
    write(home, {"in/a.tar": tar({"../out.db": GOOD, str(home / "absolute"): b"x"})})
    assert supply_revision("in/a.tar") == 1000
    assert sorted(path.name for path in home.rglob("*")) == ["a.tar", "hosts", "in"]


def build_header(size, kind=tarfile.REGTYPE):
    entry = tarfile.TarInfo("big")
    entry.size, entry.type = size, kind
    return entry.tobuf(tarfile.GNU_FORMAT)


@pytest.mark.parametrize(
    ("start", "reference"),
    [
        pytest.param(b"\0", "snapshot-invalid", id="zeros"),
        pytest.param(GOOD, "archive-too-large", id="after a snapshot"),
        pytest.param(tar({"a.db": GOOD}), "archive-too-large", id="after an archive"),
        pytest.param(build_header(17 << 30), "archive-too-large", id="an entry"),
        pytest.param(build_header(1 << 30, tarfile.GNUTYPE_LONGNAME), "archive-damaged", id="a name"),
    ],
)
def test_an_oversized_file_is_refused_early(start, reference, home):
    pieces = iter([gzip.compress(start), *[gzip.compress(bytes(1 << 20))] * 20_000])
    with pytest.raises(Refused) as caught, (home / "out").open("wb") as out:
        unpacking.unpack(pieces, "a.gz", out, str(home))
    assert caught.value.reference == reference
    assert len(list(pieces)) > 19_700


@pytest.mark.parametrize(
    "first", [pytest.param(b"", id="the first entry"), pytest.param(build_header(0), id="a later entry")]
)
def test_the_headers_of_an_entry_are_limited_also_if_each_is_small(first, home):
    name = gzip.compress(build_header(1 << 20, tarfile.GNUTYPE_LONGNAME) + bytes(1 << 20))
    pieces = iter([gzip.compress(first), *[name] * 500])
    with pytest.raises(Refused) as caught, (home / "out").open("wb") as out:
        unpacking.unpack(pieces, "a.gz", out, str(home))
    assert caught.value.reference == "archive-damaged"
    assert len(list(pieces)) > 350


def find_second_header(archive):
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
    write(home, {"a.tar": damaged(whole, find_second_header(whole))})
    assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-damaged"


@pytest.mark.parametrize(
    "end", [pytest.param(bytes(100), id="cut"), pytest.param(bytes(1024) + b"backup done\n", id="a message")]
)
def test_whole_entries_count_whatever_the_end_of_the_archive(end, home):
    whole = tar({"a.db": GOOD, "note": b"x"})
    write(home, {"a.tar": whole[: find_second_header(whole)] + end})
    assert supply_revision("a.tar") == 1000


@pytest.mark.parametrize(
    "blocks",
    [
        pytest.param(1, id="no padding"),
        pytest.param(20, id="tar's default record"),
        pytest.param(126, id="just below 64 KiB"),
        pytest.param(128, id="64 KiB"),
        pytest.param(2048, id="1 MiB"),
        pytest.param(8192, id="4 MiB"),
    ],
)
def test_the_zeros_that_fill_the_last_record_hide_nothing(blocks, home):
    write(home, {"a.db": GOOD})
    subprocess.run(["tar", f"--blocking-factor={blocks}", "-cf", "a.tar", "a.db"], cwd=home, check=True)
    assert supply_revision("a.tar") == 1000


def test_a_round_length_does_not_excuse_any_number_of_zeros(home):
    write(home, {"a.tar": tar({"a.db": GOOD}).ljust(8 << 20, b"\0")})
    assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-damaged"


@pytest.mark.parametrize(
    ("older", "newer", "packed"),
    [
        pytest.param("old.db", "new.db", bytes, id="plain files"),
        pytest.param("etcd-0409.db.gz", "etcd-0410.db.gz", gzip.compress, id="compressed files"),
        pytest.param(
            "0409/backup.tar", "0410/backup.tar", lambda snapshot: tar({"snapshot.db": snapshot}), id="archives"
        ),
    ],
)
def test_a_newer_snapshot_whose_start_is_lost_is_not_taken_for_another_file(older, newer, packed, home):
    write(home, {"a.tar": tar({older: packed(at_revision(900)), newer: bytes(512) + packed(GOOD)[512:]})})
    refused = run_for_json("verify", "a.tar", code=3)
    assert refused["reference"] == "archive-damaged"
    assert newer in refused["message"]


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
    assert supply_revision("a.tar") == 1000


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
@pytest.mark.parametrize(
    "end", [pytest.param(bytes(5000), id="padding"), pytest.param(b"backup done\n", id="a message")]
)
def test_a_whole_compressed_file_may_have_an_appendix(compress, end, home):
    write(home, {"a": compress(GOOD) + end})
    assert supply_revision("a") == 1000


def test_the_index_of_a_seekable_zstd_file_is_skipped(home):
    index = b"\x5e\x2a\x4d\x18" + len(NOISE).to_bytes(4, "little") + NOISE
    write(home, {"a.zst": zstandard.compress(GOOD) + index})
    assert supply_revision("a.zst") == 1000


@pytest.mark.parametrize(
    "option", [pytest.param("--label=etcd", id="a volume label"), pytest.param("--format=v7", id="the old format")]
)
def test_a_tar_need_not_begin_with_the_magic_word(option, home):
    write(home, {"new.db": GOOD, "cron/etcd-2026-04-08.db": at_revision(900)})
    subprocess.run(["tar", option, "-cf", "cron/etcd-2026-04-09.tar", "new.db"], check=True)
    assert supply_revision("cron") == 1000


def test_a_cut_log_file_beside_the_snapshot_does_no_harm(home):
    log = gzip.compress(NOISE)
    write(home, {"a.tar": tar({"cron.log.gz": log[:-100], "a.db": GOOD})})
    assert supply_revision("a.tar") == 1000


def test_the_damaged_entry_is_named():
    with pytest.raises(Refused, match=r"etc\.tgz"):
        unpacking.read_small_files([tar({"etc.tgz": gzip.compress(tar({"ca.crt": b"x"}))[:-9]})], "a.tar")


def test_too_many_layers_are_not_called_empty(home):
    inner = gzip.compress(tar({"a.db.gz": gzip.compress(GOOD)}))
    write(home, {"a.tgz": gzip.compress(tar({"inner.tgz": inner}))})
    assert run_for_json("verify", "a.tgz", code=3)["reference"] == "archive-too-large"


@pytest.mark.parametrize(
    ("keys", "accepted"), [pytest.param(1, True, id="one header"), pytest.param(5000, False, id="thousands of headers")]
)
def test_the_global_headers_that_each_entry_gets_a_copy_of_are_limited(keys, accepted, home):
    shared = tarfile.TarInfo.create_pax_global_header({f"key{number}": "x" for number in range(keys)})
    write(home, {"a.tar": shared + tar({"a.db": GOOD})})
    if accepted:
        assert supply_revision("a.tar") == 1000
    else:
        assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-damaged"


def test_the_headers_of_earlier_entries_do_not_stay_in_memory():
    entry = tarfile.TarInfo("sparse")
    entry.type, entry.pax_headers = tarfile.DIRTYPE, {"GNU.sparse.map": ",".join(["1"] * 20_000)}

    def measure_peak(entries):
        tracemalloc.start()
        try:
            unpacking.read_small_files([*[entry.tobuf()] * entries, bytes(1024)], "a.tar")
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    assert measure_peak(12) < 2 * measure_peak(2)


ORDERS = [pytest.param(list, id="as listed"), pytest.param(reversed, id="reversed")]


@pytest.mark.parametrize("order", ORDERS)
def test_of_two_databases_in_one_archive_the_newer_one_is_taken(home, order):
    write(home, {"a.tar": tar(dict(order([("a.db", GOOD), ("b.db", at_revision(900))])))})
    assert run_for_json("verify", "a.tar")["revision"] == 1000
    assert "and not b.db" in run_command("verify", "a.tar").output


@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize(
    "other",
    [
        pytest.param(at_revision(900, cluster_data.real_cluster_keys(cluster_data.OTHER_UID)), id="of another cluster"),
        pytest.param(GOOD[:8192] + bytes(len(GOOD) - 8192), id="corrupt"),
    ],
)
def test_an_archive_is_refused_if_nothing_proves_which_database_is_newer(home, other, order):
    write(home, {"a.tar": tar(dict(order([("a.db", GOOD), ("b.db", other)])))})
    assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-ambiguous"


def test_an_old_copy_in_an_archive_does_not_stand_in_for_a_corrupt_database(home):
    write(home, {"a.tar": tar({"etcd/member/snap/db": bytes(8192), "upgrade/member/snap/db": GOOD[:-32]})})
    assert run_for_json("verify", "a.tar", code=3)["reference"] == "archive-damaged"


@pytest.mark.parametrize("order", ORDERS)
def test_an_old_snapshot_in_an_archive_does_not_hide_the_database_beside_it(home, order):
    write(home, {"a.tar": tar(dict(order([("member/snap/db", GOOD[:-32]), ("old.db", at_revision(900))])))})
    assert run_for_json("verify", "a.tar")["revision"] == 900
    assert "member/snap/db may have newer writes" in " ".join(run_command("verify", "a.tar").output.split())


def test_objects_below_another_prefix_count(home):
    own = {key.replace(b"/registry", b"/k8s/prod"): value for key, value in cluster_data.real_cluster_keys().items()}
    write(home, {"own.db": at_revision(1000, own), "usual.db": GOOD})
    found = content.read(home / "own.db", ["/registry/secrets/default/o1"])
    assert found.prefix == "/k8s/prod"
    assert found.kinds == content.read(home / "usual.db").kinds
    assert len(found.present) == 1


@pytest.mark.parametrize(
    "failed",
    [
        pytest.param(bytes(4096), id="zeros"),
        pytest.param(gzip.compress(tar({"snapshot.db": b""})), id="an empty snapshot"),
        pytest.param(gzip.compress(tar({})), id="an empty archive"),
    ],
)
def test_a_failed_backup_is_named_if_it_is_called_like_the_good_one(failed, home):
    write(home / "b", {"backup-2026-04-10.tar.gz": failed, "backup-2026-04-09.tar.gz": PACKERS["tgz"](GOOD)})
    snapshot, revision = supply("b")
    assert revision == 1000
    (warning,) = snapshot.warnings
    assert "04-10" in warning.saw


def test_an_empty_compressed_log_does_not_spoil_its_archive(home):
    write(home, {"a.tar": tar({"audit.log.1.gz": gzip.compress(b""), "etcd.db": GOOD})})
    assert supply_revision("a.tar") == 1000


@pytest.mark.parametrize("start", [pytest.param(b"", id="files"), pytest.param(tar({"a": b"b"}), id="archives")])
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
    snapshot, revision = supply("b")
    (warning,) = snapshot.warnings
    assert revision == 1000
    assert warning.saw.rpartition(": ")[2] == ".sync/, a/, a/b/c/d/e/f/g/h/, nfs/"


@pytest.mark.parametrize(
    ("link", "target"),
    [
        pytest.param("etcd-2026-04-09.db", "../disk/etcd.db", id="to another disk"),
        pytest.param("etcd-2026-04-09.db", "../unmounted/etcd.db", id="to an unmounted disk"),
        pytest.param("etcd-2026-04-09.db", "gone.db", id="to a deleted file"),
        pytest.param("etcd-2026-04-09.db", "etcd-2026-04-09.db", id="to itself"),
        pytest.param("etcd-2026-04-09.db", ".pool/etcd.db", id="into a hidden folder"),
        pytest.param("2026-04-09", "../disk", id="to a folder"),
        pytest.param("2026-04-08/newer.db", "../../disk/etcd.db", id="from inside a folder"),
    ],
)
def test_a_link_that_may_lead_to_a_newer_backup_is_named(link, target, home):
    write(home, {"b/2026-04-08/etcd.db": at_revision(900), "b/.pool/etcd.db": GOOD, "disk/etcd.db": GOOD})
    (home / "b" / link).symlink_to(target)
    (home / "b/latest").symlink_to("2026-04-08")
    (home / "b/2026-04-08/last.db").symlink_to(home / "b/2026-04-08/etcd.db")
    snapshot, revision = supply("b")
    assert revision == 900
    assert [warning.saw.rpartition(": ")[2] for warning in snapshot.warnings] == [link]
    if (home / "b" / link).exists():
        assert supply_revision(f"b/{link}") == 1000


def test_among_folders_only_one_clusters_backups_are_ranked(home):
    write(home / "b", {"cp1/snapshot.db": GOOD, "cp2/snapshot.db": at_revision(900)})
    assert supply_revision("b") == 1000
    write(home / "b", {"cp2/snapshot.db": at_revision(2000, cluster_data.real_cluster_keys(cluster_data.OTHER_UID))})
    assert "several clusters" in run_for_json("verify", "b", code=3)["message"]
    assert supply_revision("b/cp1") == 1000


@pytest.mark.parametrize(
    ("newer", "older"),
    [
        pytest.param("25-04", "12-04", id="the newer name has the day first"),
        pytest.param("02-05", "25-04", id="the older name has the day first"),
        pytest.param("04-25", "04-12", id="the month comes first"),
    ],
)
def test_one_certain_date_tells_how_to_read_the_others(newer, older, home):
    write(home / "b", {f"etcd-{newer}-2025.db": GOOD, f"etcd-{older}-2025.db": at_revision(900)})
    os.utime(home / f"b/etcd-{newer}-2025.db", (1e9, 1e9))
    assert supply_revision("b") == 1000


def test_an_archive_with_an_encrypted_snapshot_names_that_file(tmp_path):
    packed = tar({"README": b"nightly", "etcd.db.enc": b"Salted__" + bytes(range(256))})
    with (tmp_path / "out").open("w+b") as out, pytest.raises(unpacking.NoSnapshot, match=r"etcd\.db\.enc.*decrypt"):
        unpacking.unpack([packed], "backup.tar", out, str(tmp_path))


@pytest.mark.parametrize(
    ("name", "taken"),
    [
        pytest.param(
            "etcd-backup-2026-04-09T15:28:13-05:00/snapshot.db", "20:28:13", id="an offset in a folder's name"
        ),
        pytest.param("etcd-2026-04-09T15:28:13.123456+05:30.db", "09:58:13", id="an offset after a fraction"),
        pytest.param("etcd-2026-04-09T15:28-05:00.db", "20:28:00", id="an offset without seconds"),
        pytest.param("etcd-20260409T152813-0500.db", "20:28:13", id="a compact offset"),
        pytest.param("etcd-2026-04-09_15-28-13+0200.db", "13:28:13", id="an offset after dashes"),
        pytest.param("etcd-2026-04-09_15_28_13+02_00.db", "13:28:13", id="an offset with underscores"),
        pytest.param("etcd 2026-04-09 15:28:13 -0500.db", "20:28:13", id="an offset after a space"),
        pytest.param("etcd-2026-04-09T15:28:13-03.db", "18:28:13", id="an offset in hours"),
        pytest.param("etcd-20260409-152813-03.db", "15:28:13", id="a short counter"),
        pytest.param("etcd-20260409-152813-1234.db", "15:28:13", id="a long counter"),
        pytest.param("etcd-2026-04-09T15:28:13-10.0.1.10.db", "15:28:13", id="an address after an ISO time"),
        pytest.param("etcd-20260409-152813-10.30.1.10.db", "15:28:13", id="an address like an offset"),
        pytest.param("etcd-20260409-152813-10-30-1-10.db", "15:28:13", id="an address with dashes"),
        pytest.param("prod-20260409t152813z-0500.db.zst", "15:28:13", id="a number after Z"),
    ],
)
def test_an_offset_in_a_name_counts_but_no_counter_or_address(name, taken):
    assert names.parse_date(name) == (datetime.fromisoformat(f"2026-04-09T{taken}Z"), True)
