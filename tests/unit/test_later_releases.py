"""Each stored format names its version. A later release's file is named as that, and its unknown keys survive."""

import hashlib
import json
import shutil
from datetime import UTC, datetime, timedelta

import pytest

from runbook.backup.follow import chain
from runbook.base import formats
from runbook.base.errors import Refused, UsageError
from runbook.drill.evidence import audit
from runbook.hosts import remote_script
from runbook.operate.adopt import host_copies, journal_choice
from runbook.plan.file import load as planfile
from runbook.plan.host_lock import parse_lock_line
from runbook.plan.step import Result
from runbook.plan.transport import HOST_LOCK_PATH, LATER_FORMAT, Claim, FileChunk
from runbook.snapshots.members.followed import segment
from runbook.snapshots.sources import selection
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sidecar import Sidecar, new_name
from tests.integration.compat.files import Laptop, host_copy
from tests.integration.compat.releases import SECOND
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import FakeHosts
from tests.support.script_host import ScriptHost, end

TAKEN = Sidecar.from_json(next(SECOND.stored.glob("store/*.age.json")).read_text()).taken_at
NEWER = new_name("lab", TAKEN + timedelta(minutes=1), compressed=True, encrypted=True)
NONCE = "cd" * 16


@pytest.fixture
def laptop(tmp_path):
    return Laptop(tmp_path)


def edit(path, change):
    """Change a JSON file, or the first line of a file that begins with one line of JSON."""
    first, newline, rest = (
        (path.read_bytes(), b"", b"") if path.suffix == ".json" else path.read_bytes().partition(b"\n")
    )
    value = json.loads(first)
    change(value)
    path.write_bytes(json.dumps(value).encode() + newline + rest)


@pytest.mark.parametrize(
    ("named", "later"),
    [("runbook/journal/v2", True), ("runbook/journal/v10", True), ("runbook/journal/v2beta1", True)]
    + [(named, False) for named in ("runbook/journal/v1", "runbook/lock/v2", "runbook/journal/v2\n", "", None, 2, [])],
)
def test_only_a_higher_version_of_the_same_format_is_later(named, later):
    assert bool(formats.JOURNAL.describe_if_later(named)) is later


def test_versions_are_compared_as_numbers():
    assert (
        formats.parse_release("0.10.0")
        > formats.parse_release("0.9.1")
        > formats.parse_release("0.2.0.dev1")
        > formats.parse_release("x")
    )


# Runs.


@pytest.mark.slow
def test_a_new_run_names_the_formats_of_its_journal_and_its_lock(tmp_path, monkeypatch):
    responder = FakeDriver(tmp_path, monkeypatch)
    locks = []
    responder.injector.kind, responder.injector.at = "sleep", 60
    responder.injector.meanwhile = lambda: locks.append(responder.world.hosts["m1"].read(HOST_LOCK_PATH))
    assert responder.restore().read_lines()[0]["format"] == "runbook/journal/v1"
    assert json.loads(locks[0])["format"] == "runbook/lock/v1"


@pytest.mark.parametrize("words", [("status",), ("report",), ("resume",), ("rollback",), ("finish", "--yes")])
def test_a_later_journal_is_not_called_damaged(words, laptop):
    run = laptop.run(SECOND, "killed")
    edit(run.journal_path, lambda line: line.update(format="runbook/journal/v2", installed={"commit": "ab" * 20}))
    before = run.journal_path.read_bytes()
    refusal = laptop.document(*words, code=2)
    assert refusal["reference"] == "other-version"
    assert "runbook/journal/v2" in refusal["error"]
    assert "ab" * 20 in refusal["next"][0]
    assert [one["unreadable"] for one in laptop.document("runs")["runs"]] == ["other-version"]
    assert run.journal_path.read_bytes() == before


def test_a_run_that_a_later_release_has_continued_is_shown_but_not_continued(laptop):
    run = laptop.run(SECOND, "killed")
    with run.locked() as journal:
        journal.append("engine", {"command": "resume", "version": "99.0.0", "colour": "blue"})
        journal.append("painted", {"colour": "blue"})
    assert laptop.document("status")["state"] == "preparing"
    assert laptop.document("resume", code=2)["reference"] == "other-version"


def test_later_copies_are_not_adopted_but_one_of_them_blocks_nothing(laptop):
    directory = shutil.copytree(host_copy(SECOND), laptop.home / "copy")

    def held(*words):
        found = {path.name: path.read_bytes() for path in directory.iterdir() if path.is_file()}
        return host_copies._parse_host_copy(found, words)

    good, by_directory = held(), held(["format", "runbook/host-directory/v2"])
    edit(directory / "journal.jsonl", lambda line: line.update(format="runbook/journal/v2"))
    run = host_copy(SECOND).name
    for later in (by_directory, held()):
        with pytest.raises(UsageError) as refused:
            journal_choice.choose_journal({"m1": later, "m2": later, "m3": good}, run)
        assert refused.value.reference == "other-version"
        chosen = journal_choice.choose_journal({"m1": later, "m2": good, "m3": good}, run)
        assert any(later.newer_format_note in said for said in chosen.differences)


def test_a_host_directory_names_its_format_and_a_later_one_is_left_alone(tmp_path, monkeypatch):
    monkeypatch.setattr(remote_script, "HOST_LOCK_PATH", str(tmp_path / "lock"))
    host = ScriptHost(tmp_path, ["/bin/sh"])

    def keep(epoch):
        guarded = remote_script.GuardedScripts(str(host.dir), "prod-1", Claim(epoch))
        return int(end(host.run(NONCE, guarded.keep(NONCE, [FileChunk("journal.jsonl", 0, b"%d" % epoch)])))[0])

    assert keep(1) == 0
    assert (host.dir / "format").read_text() == "runbook/host-directory/v1\n"
    (host.dir / "format").write_text("")  # after a power failure
    assert keep(2) == 0
    (host.dir / "format").write_text("runbook/host-directory/v2\n")
    before = {path: path.read_bytes() for path in host.dir.iterdir() if path.is_file()}
    assert keep(3) == LATER_FORMAT
    assert {path: path.read_bytes() for path in host.dir.iterdir() if path.is_file()} == before


@pytest.mark.slow
def test_a_command_stops_at_a_later_host_directory(tmp_path, monkeypatch):
    responder = FakeDriver(tmp_path, monkeypatch)
    run = responder.restore()
    monkeypatch.setattr(
        FakeHosts, "wait_idle_and_claim", lambda _, hosts, wait: dict.fromkeys(hosts, Result(LATER_FORMAT))
    )
    (result,) = responder.results(responder.runbook("finish", "--yes", "--output", "json", code=2))
    assert result["reference"] == "other-version"
    assert not any(line["event"] == "finishing" for line in run.read_lines())


def test_a_later_lock_still_names_its_run():
    found = parse_lock_line('{"run": "a-1", "holder": "ada@desk", "format": "runbook/lock/v2", "colour": "blue"}')
    assert found.run == "a-1"
    assert "runbook/lock/v2" in found.later_format


# Stores.


@pytest.fixture
def store(laptop):
    """The directory of 0.2.0's store; ``laptop.key`` decrypts it."""
    directory, laptop.key = laptop.store(SECOND)
    return directory


@pytest.mark.slow
@pytest.mark.parametrize(
    "sidecar",
    [
        {"apiVersion": "runbook/v2"},
        {"apiVersion": "runbook/v1", "kind": "EtcdSnapshot", "runbook": "99.0.0", "stored": {"compressed": "xz"}},
    ],
    ids=["format", "value"],
)
def test_a_later_sidecar_is_never_skipped_in_silence(sidecar, laptop, store):
    (store / NEWER).write_bytes(b"data")
    (store / f"{NEWER}.json").write_text(json.dumps(sidecar))
    url = f"file://{store}"
    (later,) = (one for one in laptop.document("snapshot", "list", url)["snapshots"] if one["later_release"])
    assert later["name"] == NEWER
    for words in (("verify", f"{url}?latest=verified"), ("extract", f"{url}?latest", "secret/default/known")):
        assert f"{NEWER} is {later['why']}" in " ".join(laptop.runbook("snapshot", *words, *laptop.key).stderr.split())
    assert NEWER not in laptop.runbook("snapshot", "verify", f"{url}?at={TAKEN:%FT%TZ}", *laptop.key).stderr
    refused = laptop.document("snapshot", "verify", f"{url}/{NEWER}", *laptop.key, code=3)
    assert (later["why"] in refused["error"], refused["reference"]) == (True, "later-release")
    assert NEWER in laptop.runbook("snapshot", "prune", backup_plan(laptop, store), "--yes").stderr
    assert (store / NEWER).exists()
    assert json.loads((store / f"{NEWER}.json").read_text()) == sidecar


def backup_plan(laptop, store):
    node = {"name": "m1", "host": "10.0.1.10", "peerURLs": ["https://10.0.1.10:2380"]}
    spec = {"store": {"url": f"file://{store}"}, "nodes": [node]}
    plan = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "lab"}, "spec": spec}
    (laptop.home / "backup.yaml").write_text(json.dumps(plan))
    return laptop.home / "backup.yaml"


def test_unknown_keys_of_a_sidecar_survive_a_verification(laptop, store):
    (sidecar,) = store.glob("*.age.json")

    def add(value):
        value |= {"verified": "", "legal_hold": {"until": 2999}, "read": "\udc80"}
        value |= {"identity": {"kube_system": True, "kubeadm_config": False, "colour": "blue"}}
        value["stored"]["tier"] = ["cold"]

    edit(sidecar, add)
    laptop.runbook("snapshot", "verify", f"file://{sidecar.with_suffix('')}", *laptop.key)
    after = json.loads(sidecar.read_text())
    assert after["verified"]
    assert (after["legal_hold"], after["read"]) == ({"until": 2999}, "\udc80")
    assert (after["stored"]["tier"], after["identity"]["colour"]) == (["cold"], "blue")


def test_a_segment_names_its_format_and_unknown_keys_count_in_its_hash(laptop, store):
    path = max(store.glob("*.log"))
    edit(path, lambda header: header.update(format="runbook/segment/v1", colour="blue"))
    header = segment.read(LocalStore(store), path.name).header
    assert header.sha256 == hashlib.sha256(path.read_bytes().partition(b"\n")[0]).hexdigest()
    laptop.runbook("snapshot", "extract", f"file://{store}?latest", "secret/default/known", *laptop.key)
    recipients = json.loads(next(store.glob("*.age.json")).read_text())["stored"]["recipients"]
    written = json.loads(segment.seal(header, [b"entry"], recipients, None).header.line)
    assert written["format"] == "runbook/segment/v1"
    assert "colour" not in written


@pytest.mark.slow
@pytest.mark.parametrize("which", [min, max], ids=["first", "last"])
def test_a_later_segment_is_not_called_broken(which, laptop, store):
    for path in (path for path in store.glob("*.log") if path >= which(store.glob("*.log"))):
        path.write_bytes(b'{"format": "runbook/segment/v2"}\nanything')
    words = ("snapshot", "extract", f"file://{store}?latest", "secret/default/known", *laptop.key)
    assert "runbook/segment/v2" in laptop.document(*words, code=3)["error"]
    older = laptop.runbook("snapshot", "verify", f"file://{store}?latest=verified", *laptop.key)
    assert "runbook/segment/v2" in older.stderr
    plan, _ = planfile.load_backup(backup_plan(laptop, store))
    listed = catalogue.read(LocalStore(store), datetime.now(UTC))
    with pytest.raises(Refused) as refused:
        chain.find_newest(plan, LocalStore(store), None, listed)
    assert refused.value.reference == "later-release"


@pytest.mark.parametrize(
    ("fields", "reference"),
    [
        ({"format": "runbook/evidence/v2"}, "later-release"),
        ({"level": "region", "versions": {"runbook": "99.0.0"}}, "later-release"),
        ({"level": "region"}, "evidence-invalid"),
        ({"format": "runbook/evidence/v1", "colour": "blue", "versions": {"runbook": "99.0.0"}}, None),
    ],
)
def test_later_evidence_is_not_called_invalid(fields, reference, store):
    (path,) = store.glob("*.drill.json")
    edit(path, lambda statement: statement["predicate"].update(fields))
    refusal = audit.audit(path.name, path.read_bytes(), b"", audit.AuditPolicy(None)).refusal
    assert (refusal and refusal.reference) == reference


def test_another_clusters_snapshot_never_stands_in_for_a_later_one(store):
    name = new_name("prod", TAKEN, compressed=False, encrypted=False)
    (store / name).write_bytes(b"data")
    (store / f"{name}.json").write_text('{"apiVersion": "runbook/v2"}')
    with pytest.raises(selection.NoneFits, match="runbook/v2"):
        selection.find_usable(LocalStore(store), catalogue.read(LocalStore(store), TAKEN), None, TAKEN, "prod")
