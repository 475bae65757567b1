"""Today's program can read everything that earlier releases wrote.

Their real files are in tests/integration/compat/stored.

`release.stored` is one release's directory. FIRST is 0.1.0, SECOND is 0.2.0, and so on. Only FIRST did not sign its
journals. A list such as WITH_REPAIRS has the releases with that feature. Each stored run is named after its scenario,
such as "killed"; tests/integration/compat/record.py has the scenarios.

The fixture `laptop` is a user's machine with today's program:

- `laptop.run(release, name)` copies a stored run to it, and `laptop.store(release)` copies a backup store.
- `laptop.runbook(...)` runs a runbook command, and asserts that the exit code is `code`, by default 0.
- `laptop.document(...)` does the same, and returns the parsed JSON output.

`options.broken` and `shapes.broken` list the incompatible changes in the command line and in the structure of JSON
output. docs/how-it-works.md explains the product's words, such as journal, hold, bundle and drill.
"""

import contextlib
import gzip
import io
import json
import re
import shutil
import subprocess
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pyrage
import pytest
import yaml

from runbook.backup import pruning
from runbook.base.errors import UsageError
from runbook.cli.main import cli
from runbook.control_plane.facts import saved
from runbook.drill.evidence import audit
from runbook.engine.runs import journal
from runbook.hosts.programs import kept_data
from runbook.operate.adopt import host_copies, journal_choice
from runbook.operate.registry import procedure_of_run
from runbook.operate.replay import replay, replay_run
from runbook.operate.snapshots import point_in_time_copy
from runbook.operate.snapshots import snapshot_supply as supply
from runbook.operate.view import status
from runbook.operate.view.report import document as report
from runbook.plan import repairs
from runbook.plan.file import load as planfile
from runbook.plan.host_lock import parse_lock_line
from runbook.plan.retention import RetentionCounts
from runbook.plan.step import Result
from runbook.revert.parcel import parcel
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.revert.saved.revert_copy import WANTED
from runbook.snapshots.stores import bundles, catalogue, fork_records
from runbook.snapshots.stores.copying import boot_key, spare_keys
from runbook.snapshots.stores.files import LocalStore
from tests.integration.compat import options, shapes
from tests.integration.compat.files import Laptop, cut, host_copy
from tests.integration.compat.releases import (
    ANNOUNCED_OPTION_BREAKS,
    FIRST,
    FOURTH,
    LAST,
    RELEASES,
    RESUMABLE,
    SECOND,
    WITH_CHANGES,
    WITH_CUSTOM_STEPS,
    WITH_FACTS,
    WITH_IGNORED_CHECKS,
    WITH_KEPT_SNAPSHOTS,
    WITH_REPAIRS,
    WITH_REVERTS,
    WITH_SPARE_KEYS,
    run,
)
from tests.support.driver.fake import FakeDriver
from tests.support.store import FilledStore

each_release = pytest.mark.parametrize("release", RELEASES, ids=str)
each_resumable = pytest.mark.parametrize("release", RESUMABLE, ids=str)
each_with_custom_steps = pytest.mark.parametrize("release", WITH_CUSTOM_STEPS, ids=str)
each_with_reverts = pytest.mark.parametrize("release", WITH_REVERTS, ids=str)
each_with_changes = pytest.mark.parametrize("release", WITH_CHANGES, ids=str)
each_with_facts = pytest.mark.parametrize("release", WITH_FACTS, ids=str)
# Each of these lists has pairs of a release and the name of a stored run.
RESTORES = [(release, name) for release in RELEASES for name in ("refused", "killed", "closed")]
OTHER_RUNS = [(release, name) for release in WITH_REPAIRS for name in ("replace", "renewal", "units", "new-machines")]
INCIDENTS = [
    (release, name) for release in WITH_FACTS for name in ("undelete", "reissue", "revert", "readdress", "fence")
]
OTHER_RUNS += INCIDENTS
OTHER_RUNS += [(release, "own-steps") for release in WITH_CUSTOM_STEPS]
OTHER_RUNS += [(release, name) for release in WITH_REVERTS for name in ("object-revert", "edits")]
OTHER_RUNS += [(release, name) for release in WITH_CHANGES for name in ("change-revert", "kept-data")]
KILLED_REVERTS = [(release, "killed-revert") for release in WITH_REVERTS]
KILLED_REVERTS += [(release, "killed-change-revert") for release in WITH_CHANGES]
PAUSED = [(release, "paused") for release in WITH_CUSTOM_STEPS]
KEPT_SNAPSHOTS = [(release, "kept-snapshot") for release in WITH_KEPT_SNAPSHOTS]
# The keys of a status whose values must be what the release itself printed.
STABLE_KEYS = (
    "run",
    "state",
    "refused",
    "closed",
    "step",
    "step_state",
    "steps",
    "outage_seconds",
    "absent",
    "updated",
)


def each_run(runs):
    """Repeat a test for these stored runs. Those of the first and of the last release are fast tests."""
    cases = [
        pytest.param(release, name, marks=() if release in (FIRST, LAST) else pytest.mark.slow)
        for release, name in runs
    ]
    return pytest.mark.parametrize(("release", "name"), cases, ids=str)


@pytest.fixture
def laptop(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    return Laptop(tmp_path)


def cut_journal_after(run, **fields):
    """Cut the journal after the first line with these fields."""
    cut(run, next(line["seq"] for line in run.read_lines() if fields.items() <= line.items()))


def test_the_options_of_the_last_release_still_work():
    released = (LAST.stored / "options.txt").read_text().splitlines()
    assert set(options.broken(released, options.lines(cli))) == ANNOUNCED_OPTION_BREAKS


def test_the_comparisons_notice_a_break():
    released = ["runbook run", "runbook run --yes: is a flag", "runbook run <argument 1>: is required"]
    today = ["runbook run", "runbook run --why: is required", "runbook new", "runbook new --x: is required"]
    assert options.broken(released, today) == ["runbook run --why: is required", "runbook run --yes: is a flag"]
    was = shapes.of_output('{"a": 1, "b": [{"c": ""}], "d": [1], "e": null, "f": 1}')
    now = shapes.of_output('{"a": "1", "b": [{}], "d": [], "e": 1, "g": 1}')
    assert [found.split()[0] for found in shapes.broken(was, now)] == [".a", ".b[].c", ".f"]


@each_release
def test_plans_are_valid_and_can_be_previewed(release, laptop):
    plans = sorted((release.stored / "plans").iterdir())
    assert plans
    laptop.runbook("validate", *plans)
    assert laptop.document("preview", release.stored / "plans/restore.yaml")["steps"]


@each_run(RESTORES + PAUSED + KEPT_SNAPSHOTS + KILLED_REVERTS + OTHER_RUNS)
def test_a_run_is_listed_shown_and_reported_as_its_release_saw_it(release, name, laptop):
    run, recorded = laptop.run(release, name), (release.stored / name / "status.json").read_text()
    shown = laptop.runbook("status", run.id, "--output", "json").stdout
    (listed,) = laptop.document("runs")["runs"]
    for document in (json.loads(shown), listed):
        assert {key: document[key] for key in STABLE_KEYS} == {key: json.loads(recorded)[key] for key in STABLE_KEYS}
        assert document["unsigned"] is (release is FIRST)
    if release is LAST:
        assert shapes.broken(shapes.of_output(recorded), shapes.of_output(shown)) == []
    reported = laptop.document("report", run.id)
    assert reported["journal"]["lines"] == run.journal_path.read_bytes().count(b"\n")
    assert reported["journal"]["head"] == journal.line_sha256(run.journal_path.read_bytes().splitlines()[-1])
    assert reported["journal"]["unsigned"] is (release is FIRST)
    assert release.commit[:12] in reported["engines"][0]["build"]
    for words in (("status", run.id), ("report", run.id), ("report", run.id, "--output", "html")):
        text = laptop.runbook(*words).stdout
        assert run.id in text
        assert all(note in text for note in reported["outcome"]["notes"])
    assert bool(reported["outcome"]["notes"]) is (release is FIRST)


@each_run([*((release, "closed") for release in RESUMABLE), *OTHER_RUNS])
def test_a_run_keeps_its_steps_and_its_plan(release, name, laptop):
    """Step IDs must not change.

    A resume would repeat a step whose ID has changed, and a rollback would not undo that step.
    """
    run = laptop.run(release, name)
    lines = run.read_lines()
    completed_at = next(number for number, line in enumerate(lines) if line.get("to") == "complete")
    assert {step.id() for step in procedure_of_run(lines[0]).steps} >= set(replay(lines[:completed_at]).steps)
    assert laptop.document("preview", run.path / "plan.yaml")["steps"]
    plan = planfile.load(run.path / "plan.yaml", repairs=True)
    assert repairs.repairs_in_header(lines[0]) == plan.repair


@each_with_custom_steps
@pytest.mark.parametrize(
    ("name", "outcomes"),
    [
        pytest.param("paused", ["done", "done", "paused", "not-run", "not-run"], id="a paused run"),
        pytest.param("own-steps", ["undone", "undone", "done", "done", "done"], id="a complete run"),
    ],
)
def test_custom_steps_have_the_outcomes_that_their_release_recorded(release, name, outcomes, laptop):
    """The custom steps of a plan are called "own steps" in the JSON."""
    run, recorded = laptop.run(release, name), json.loads((release.stored / name / "status.json").read_text())
    shown = laptop.document("status", run.id)
    assert [step["outcome"] for step in shown["own_steps"]] == outcomes
    assert collect_leaves(recorded["own_steps"]) <= collect_leaves(shown["own_steps"])


@pytest.mark.parametrize("release", WITH_IGNORED_CHECKS, ids=str)
def test_an_ignored_check_stays_ignored(release, laptop):
    assert replay_run(laptop.run(release, "paused")).ignored_checks == ["disk-space"]


@pytest.mark.parametrize(("release", "name"), KEPT_SNAPSHOTS, ids=str)
def test_a_snapshot_that_a_rollback_kept_is_still_named(release, name, laptop):
    run = laptop.run(release, name)
    recorded = json.loads((release.stored / name / "status.json").read_text())["kept_snapshot"]
    shown = laptop.document("status", run.id)["kept_snapshot"]
    assert shown["host"] == recorded["host"]
    assert shown["path"] == recorded["path"]
    assert shown["remove"].endswith(f"runbook finish {run.id}")


@each_with_custom_steps
def test_a_hold_forbids_pruning(release, laptop):
    """The listing recognizes the hold's file (it is not "foreign"), and nothing is pruned until it is removed."""
    store, _ = laptop.store(release, "hold")
    (hold,) = store.glob("*.hold.json")
    written = set(store.iterdir())
    backup = yaml.safe_load((release.stored / "plans/backup.yaml").read_text())
    backup["metadata"]["name"] = hold.name.removesuffix(".hold.json")
    backup["spec"] |= {"store": {"url": f"file://{store}"}, "keep": {"last": 1}}
    plan = laptop.home / "backup.yaml"
    plan.write_text(yaml.safe_dump(backup))
    assert laptop.document("snapshot", "list", plan)["foreign"] == []
    assert json.loads(hold.read_text())["reason"] in laptop.document("snapshot", "prune", plan, "--yes")["held"]
    assert set(store.iterdir()) == written
    hold.unlink()
    assert len(laptop.document("snapshot", "prune", plan, "--yes")["removed"]) == 1


def read_content(path):
    """Return the file's bytes, decompressed if it is a .gz file."""
    return gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()


def collect_leaves(value, path=()):
    """Return each scalar of a JSON value with its path, so that `<=` tests whether one value contains another."""
    if not isinstance(value, dict | list):
        return {(path, value)}
    items = value.items() if isinstance(value, dict) else enumerate(value)
    return {leaf for key, item in items for leaf in collect_leaves(item, (*path, key))}


@each_run(INCIDENTS)
def test_saved_facts_load_without_loss_and_give_the_same_recommendation(release, name, laptop):
    """Facts are what triage has collected from the hosts. They can be saved, and given to `triage --facts` later."""
    directory, file = release.stored / name / "triage", laptop.home / "facts.json"
    file.write_bytes(read_content(directory / "facts.json.gz"))
    saved_again = json.loads(saved.serialize(saved.read(file)))
    assert collect_leaves(json.loads(file.read_text())["facts"]) - collect_leaves(saved_again["facts"]) == set()
    recorded = read_content(directory / "report.json.gz")
    today = laptop.runbook("triage", "--facts", file, "--output", "json").stdout
    assert json.loads(today)["recommended"] == json.loads(recorded)["recommended"]
    if release is LAST:
        assert shapes.broken(shapes.of_output(recorded), shapes.of_output(today)) == []


@each_with_facts
def test_the_plans_of_triage_are_valid(release, laptop):
    laptop.runbook("validate", *release.stored.glob("*/triage/*.yaml"))


def bring_kept_copies(release, laptop, scenario="kept"):
    """Copy the release's kept copies to the laptop, and return their keys.

    A kept copy is encrypted data that runbook has downloaded and keeps in its state directory for a later command. The
    files get today's date, because runbook removes old ones.
    """
    shutil.copytree(release.stored / scenario / "state", laptop.home / "state", copy_function=shutil.copy)
    (laptop.home / "state").chmod(0o700)
    return json.loads((release.stored / scenario / "keys.json").read_text())


def test_a_kept_parcel_is_found_by_its_plan(laptop):
    """A parcel is the file with the deleted objects that an undelete sends to a host."""
    secret = bring_kept_copies(FOURTH, laptop)["deleted"]
    packed = KeptCopy.for_plan(planfile.load(FOURTH.stored / "kept/undelete.yaml", repairs=True)).read(secret.encode())
    assert {item.id.name for item in parcel.read_items(packed)} >= {"shop", "web", "db", "data"}
    assert b'"password":"c2VjcmV0"' in gzip.decompress(packed)


@pytest.mark.parametrize("release", WITH_SPARE_KEYS, ids=str)
def test_the_record_of_a_deletion_says_what_is_not_back(release, laptop):
    """`owed` lists the deleted objects that are not known to be back in the cluster."""
    bring_kept_copies(release, laptop)
    (copy,) = KeptCopy.list_all()
    assert {"namespace/shop", "secret/shop/db"} <= set(copy.read_record().owed)


@pytest.mark.parametrize("release", WITH_SPARE_KEYS, ids=str)
def test_a_hosts_files_open_the_spare_key(release, laptop):
    """A kept copy's key is also stored encrypted with a secret that is derived from a host's files.

    The test derives that secret from the stored files. Only the checksum of etcd's private key is stored, so the script
    is changed to read the checksum instead of computing it.
    """
    keys = bring_kept_copies(release, laptop)
    for name, text in keys["host"].items():
        (laptop.home / name).write_text(text)
    script = spare_keys.HOST_KEY_SCRIPT.replace("/etc/machine-id", "machine-id").replace(
        'sha256sum < "$file"', 'cat "$file"'
    )
    _boot, secret, _file = run("sh", "-c", script, "sh", "remote", "etcd-key-sum", cwd=laptop.home).split()
    (directory,) = laptop.home.glob("state/copies/*")
    assert spare_keys.recover(directory, "m1", bytes.fromhex(secret)).hex() == keys["copies"][directory.suffix[1:]]


@each_with_facts
def test_the_kept_objects_of_an_undelete_are_found_and_decrypted(release, laptop):
    secret = bring_kept_copies(release, laptop)["deleted"]
    (copy,) = KeptCopy.list_all()
    found = copy.require_deletion(secret.encode()).index().object(b"/registry/secrets/shop/db").body
    assert found["data"] == {"password": "c2VjcmV0"}
    assert found["metadata"]["ownerReferences"][0]["name"] == "web"


@each_with_facts
def test_a_kept_point_in_time_snapshot_is_found_and_decrypted(release, laptop, monkeypatch):
    """The kept copy is a snapshot that was built for a point in time. Its .order file is named after the revision."""
    keys = bring_kept_copies(release, laptop)["copies"]
    monkeypatch.setattr(boot_key, "read", lambda name: bytes.fromhex(keys[name]))  # they were in the laptop's memory
    (held_file,), (order_file,) = (laptop.home.glob(f"state/copies/*/*.{suffix}") for suffix in ("held", "order"))
    with contextlib.ExitStack() as stack:
        plan = point_in_time_copy.reopen_snapshot(
            planfile.load(release.stored / "kept/moment.yaml"), stack, held_file.stem
        )
        file = shutil.copyfile(plan.snapshot.path, laptop.home / "moment.db")
    assert laptop.document("snapshot", "verify", file)["revision"] == int(order_file.stem)
    assert "replicas: 2" in laptop.runbook("snapshot", "extract", file, "deployment/shop/web").stdout


@each_with_reverts
def test_the_saved_copy_of_an_unfinished_revert_has_its_objects(release, laptop):
    """tests/integration/compat/test_killed_reverts.py resumes such a run on the lab."""
    secret = bring_kept_copies(release, laptop, "killed-revert")["deleted"]
    (copy,) = KeptCopy.list_reverts("kubernetes")
    packed = copy.open_revert(secret.encode()).parcel
    assert [item.id.name for item in parcel.read_items(packed)] == ["stock"]
    assert b'"name":"prices"' in gzip.decompress(packed)
    run = laptop.run(release, "killed-revert")
    assert laptop.document("status")["next"][0] == f"runbook resume {run.id}"


@each_with_changes
def test_the_saved_copy_of_a_change_has_its_earlier_state_and_the_new_helm_revision(release, laptop):
    secret = bring_kept_copies(release, laptop, "killed-change-revert")["deleted"]
    (copy,) = KeptCopy.list_reverts("kubernetes")
    saved_copy = copy.open_revert(secret.encode())
    assert b"/registry/configmaps/default/prices" in saved_copy.states[WANTED].objects
    assert [item.id.name for item in parcel.read_items(saved_copy.parcel)] == ["sh.helm.release.v1.shop.v3"]
    run = laptop.run(release, "killed-change-revert")
    assert laptop.document("status")["next"][0] == f"runbook resume {run.id}"


@each_with_changes
def test_the_plan_of_a_change_keeps_its_selection(release, laptop):
    path = laptop.run(release, "change-revert").path / "plan.yaml"
    (written,) = yaml.safe_load(path.read_text())["spec"]["repair"]
    (entry,) = planfile.load(path, repairs=True).repair
    assert entry.revisions == written["revisions"]
    assert list(entry.changes) == written["changes"]
    assert list(entry.unattributed) == written["unattributed"]


@each_with_changes
def test_a_plan_keeps_the_store_for_its_fork(release, laptop):
    path = laptop.run(release, "kept-data").path / "plan.yaml"
    written = yaml.safe_load(path.read_text())["spec"]["snapshot"]["forkStore"]
    assert planfile.load(path).as_restore.own_store.url == written["url"]
    (record,) = (release.stored / "kept-data").glob("*.fork.json")
    assert len(fork_records.parse_record(record.read_bytes())) == 1


@each_with_changes
def test_kept_data_is_named_by_its_journal_and_found_by_its_marker(release, laptop):
    run = laptop.run(release, "kept-data")
    (in_journal,) = replay_run(run).kept
    assert in_journal.reason == "unaccepted"

    data_dir = release.stored / "kept-data/host/etcd"
    (node,) = planfile.load(run.path / "plan.yaml").nodes
    node = replace(node, paths=replace(node.paths, data_dir=str(data_dir), workspace=str(laptop.home)))
    answer = subprocess.check_output(kept_data.question(node).argv, text=True)
    (on_host,) = kept_data.parse_answer(Result(0, answer))
    assert on_host.run == run.id
    assert on_host.path == in_journal.path.replace("/var/lib/etcd", str(data_dir))


@each_with_reverts
def test_the_edits_of_a_restore_are_still_known(release, laptop):
    run = laptop.run(release, "edits")
    assert replay_run(run).edits.transaction_count == 1
    assert "jobs/default/pay" in laptop.runbook("report", run.id).stdout


@each_with_reverts
def test_the_records_of_a_fork_are_read(release, laptop):
    run = laptop.run(release, "edits")
    store, _ = laptop.store(release, "edits")
    (in_store,) = store.glob("*.fork.json")
    on_host = release.stored / "edits/host/forks" / fork_records.name_on_host(run.id)
    for record in (in_store, on_host):
        (fork,) = fork_records.parse_record(record.read_bytes())
        (written,) = json.loads(record.read_text())["forks"]
        assert written.items() <= fork_records.fork_document(fork).items()
    assert laptop.document("snapshot", "list", f"file://{store}")["foreign"] == []


@pytest.mark.parametrize("release", WITH_REPAIRS, ids=str)
def test_a_bundle_has_the_files_of_its_plan(release, laptop):
    store, (_, key) = laptop.store(release, "new-machines")
    (item,) = catalogue.read(LocalStore(store), datetime.now(UTC)).items
    identity = pyrage.x25519.Identity.from_str(key.read_text().split()[-1])
    files = {file.path: file.content for file in bundles.read(LocalStore(store), item.sidecar.bundle, [identity]).files}
    plan = yaml.safe_load((laptop.run(release, "new-machines").path / "plan.yaml").read_text())
    assert set(plan["spec"]["restore"]["freshHosts"]["files"]) <= set(files)
    assert b"PRIVATE KEY" in files["/etc/kubernetes/pki/ca.key"]
    laptop.runbook("snapshot", "verify", f"file://{store}/{item.sidecar.name}", "--identity-file", key)


@pytest.mark.slow
@each_run([*((release, "closed") for release in RELEASES), *OTHER_RUNS])
def test_a_run_can_be_shown_wherever_it_stopped(release, name, laptop):
    lines = laptop.run(release, name).read_lines()
    for end in (line["seq"] for line in lines if line["event"] in ("state", "step")):
        history = replay(lines[:end])
        shown = status.document(lines[:end], history)
        assert shown["next"]
        assert history.run_id in status.format_status(shown, history)
    assert report.markdown(lines, replay(lines))


def test_the_outage_of_the_first_release_begins_with_its_controllers(laptop):
    """In 0.1.0, the outage has begun once the controllers are stopped. `means` is the explanation in the status."""
    run = laptop.run(FIRST, "closed")
    untouched = replay(run.read_lines()[:5])
    cut_journal_after(run, event="step", step="StopControllers", to="DONE")
    shown = laptop.document("status")
    assert shown["outage_running"]
    assert shown["means"] != status.document([], untouched)["means"]


@pytest.mark.parametrize(
    "words", [pytest.param(("resume",), id="resume"), pytest.param(("rollback", "--discard-writes"), id="rollback")]
)
def test_only_the_first_release_continues_its_run(words, laptop):
    """Today's program refuses an unfinished run of 0.1.0, and prints how to install 0.1.0 and repeat the command."""
    run = laptop.run(FIRST, "closed")
    cut_journal_after(run, event="end", step="SwapData")
    before = run.journal_path.read_bytes()
    refusal = laptop.document(*words, code=2)
    install, repeat = refusal["next"]
    assert refusal["reference"] == "other-version"
    assert FIRST.commit in install
    assert repeat.split()[1:3] == [words[0], run.id]
    assert repeat.removesuffix(f"runbook {words[0]} {run.id}") in install
    assert laptop.document("status")["next"][0] == install
    assert run.journal_path.read_bytes() == before


def test_a_closed_run_of_the_first_release_is_not_open_again(laptop):
    laptop.run(FIRST, "closed")
    killed = laptop.run(SECOND, "killed")
    shown = laptop.document("status")
    assert shown["run"] == killed.id
    assert shown["others"] == []


def test_a_journal_of_the_first_release_grows_and_its_chain_is_still_checked(laptop):
    """Each line contains the hash of the line before it, so an edit is noticed even without signatures."""
    run = laptop.run(FIRST, "killed")
    for event in ("accepted", "closed"):
        with run.locked() as opened:
            assert "sig" in opened.append(event, {"text": "finish"})
    assert replay_run(run).closed
    assert replay_run(run).is_unsigned, "new signatures prove nothing about the earlier lines"
    run.journal_path.write_bytes(run.journal_path.read_bytes().replace(b'"to":"preparing"', b'"to":"outage"'))
    refusal = laptop.document("status", code=4)
    assert refusal["reference"] == "journal-damaged"
    assert FIRST.commit in refusal["next"][0]


def test_a_signed_journal_cannot_continue_without_signatures(laptop):
    run = laptop.run(SECOND, "killed")
    last = run.journal_path.read_bytes().splitlines()[-1]
    line = {
        **{key: json.loads(last)[key] for key in ("at", "epoch")},
        "event": "closed",
        "prev": journal.line_sha256(last),
    }
    with run.journal_path.open("a") as file:
        print(json.dumps({"seq": json.loads(last)["seq"] + 1, **line}), file=file)
    assert laptop.document("status", code=4)["reference"] == "journal-damaged"


def read_host_copy(release):
    """Return the host's copy of the release's killed run, as `runbook adopt` reads it."""
    return host_copies.build_copy(
        {path.name: path.read_bytes() for path in host_copy(release).iterdir() if path.is_file()}
    )


@each_resumable
def test_a_run_is_taken_from_its_host(release):
    chosen = journal_choice.choose_journal({"m1": read_host_copy(release)}, host_copy(release).name)
    assert chosen.journal == (host_copy(release) / "journal.jsonl").read_bytes()
    assert chosen.history.status == "preparing"


def test_an_unsigned_journal_is_never_taken_from_a_host():
    copies = dict.fromkeys(("m1", "m2", "m3"), read_host_copy(FIRST))
    with pytest.raises(UsageError) as refused:
        journal_choice.choose_journal(copies, host_copy(FIRST).name)
    assert refused.value.reference == "other-version"
    assert FIRST.commit in refused.value.next[0]


def test_one_unsigned_copy_does_not_block_a_signed_run():
    copies = {"m1": read_host_copy(FIRST), "m2": read_host_copy(SECOND)}
    assert journal_choice.choose_journal(copies, host_copy(SECOND).name).source == "m2"


@each_release
def test_a_lock_names_its_run(release):
    found = parse_lock_line((release.stored / "killed/host/etcd-runbook.lock").read_text())
    assert found.run == host_copy(release).name
    assert found.workspace == "/var/lib/etcd-runbook"
    assert found.later_format == ""


@each_release
def test_a_stored_snapshot_is_listed_decrypted_and_verified(release, laptop):
    store, key = laptop.store(release)
    written = json.loads(next(store.glob("*.age.json")).read_text())
    listed = laptop.document("snapshot", "list", f"file://{store}")
    assert listed["newest"] == written["name"]
    assert listed["foreign"] == []
    proof = laptop.document("snapshot", "verify", f"file://{store}?latest=verified", *key)
    assert proof["sha256"] == written["sha256"]
    assert proof["revision"] == written["revision"]
    # Verifying rewrites the metadata file. Only `verified` may have changed.
    rewritten = json.loads(next(store.glob("*.age.json")).read_text())
    assert {field: rewritten[field] for field in written} == written | {"verified": rewritten["verified"]}


@each_resumable
def test_a_signed_shipped_log_is_replayed_on_top_of_its_snapshot(release, laptop):
    """A restore from a store with a shipped log includes the writes that came after the snapshot."""
    store, (_, key) = laptop.store(release)
    plan = (release.stored / "plans/restore.yaml").read_text()
    snapshot = {"from": f"file://{store}?latest", "identityFile": str(key), "require": "signed"}
    snapshot["signedBy"] = [(release.stored / "signer.pub").read_text().strip()]
    plan = re.sub(r"(?m)^  snapshot:.*\n(    .*\n)+", f"  snapshot: {json.dumps(snapshot)}\n", plan)
    (laptop.home / "plan.yaml").write_text(plan)
    with contextlib.ExitStack() as stack:
        built = supply.fetch_snapshot_for_reading(planfile.load(laptop.home / "plan.yaml"), stack, io.StringIO())
        assert b"the snapshot" in built.path.read_bytes()
    assert built.recovery_report.revision > json.loads(next(store.glob("*.age.json")).read_text())["revision"]


@each_resumable
def test_pruning_keeps_a_shipped_log_and_its_base_snapshot_for_48_hours(release, laptop):
    """`spec.follow.keep` is 48 hours by default. After that, only the drill's evidence is left of the old files."""
    path, _ = laptop.store(release)
    filled_store = FilledStore(path)
    written = set(path.iterdir())
    (base,) = catalogue.read(filled_store.store, datetime.now(UTC)).items
    end = datetime.fromtimestamp(max(file.stat().st_mtime for file in path.glob("*.log")), UTC)
    for hours, expected_files in ((47, written), (49, set(path.glob("*.drill.*")))):
        now = end + timedelta(hours=hours)
        filled_store.put(now=now, cluster=base.sidecar.cluster)
        decision = pruning.decide(
            catalogue.read(filled_store.store, now), base.sidecar.cluster, RetentionCounts(last=1), now
        )
        list(pruning.carry_out(filled_store.store, decision))
        assert written & set(path.iterdir()) == expected_files


@pytest.mark.slow
@each_resumable
def test_the_evidence_of_a_drill_still_passes_the_audit(release, laptop):
    """Evidence is the signed report of a drill."""
    store, _ = laptop.store(release)
    (statement,) = store.glob("*.drill.json")
    policy = audit.AuditPolicy(b"drill " + (release.stored / "signer.pub").read_bytes())
    assert audit.audit_stored(LocalStore(store), statement.name, policy).document()["proven"]


@each_release
def test_the_stored_files_are_small_and_contain_no_local_path_or_pem_key(release):
    files = [path for path in release.stored.rglob("*") if path.is_file()]
    runs = list(release.stored.glob("*/runs/*"))
    assert sum(path.stat().st_size for path in files) < 75_000 * len(runs)
    private = rb"/root/|(?<!host://m\d)/home/|/tmp/(?<!/var/tmp/)|PRIVATE KEY"  # triage searches the lab's own homes
    assert [path for path in files if re.search(private, read_content(path))] == []


@pytest.mark.slow
def test_a_complete_run_with_a_journal_of_the_first_release_is_finished(tmp_path, monkeypatch):
    """The run is on the fake hosts, so its journal is rewritten here.

    tests/integration/compat does this with the real 0.1.0.
    """
    responder = FakeDriver(tmp_path, monkeypatch)
    # Strip the signatures from a new run's journal, and rebuild its chain of hashes.
    run, raw, prev = responder.restore(), b"", journal.FIRST_PREV
    for line in run.read_lines():
        line = {key: value for key, value in line.items() if key not in ("format", "public_key", "sum", "sig")}
        text = json.dumps(line | {"prev": prev} | ({"version": "0.1.0"} if "version" in line else {})).encode()
        raw, prev = raw + text + b"\n", journal.line_sha256(text)
    run.journal_path.write_bytes(raw)
    (run.path / "engine.key").unlink()
    (refused,) = responder.results(responder.runbook("finish", "--yes", "--output", "json", code=4))
    assert refused["reference"] == "journal-incomplete", "the hosts still have the signed journal"
    for host in responder.world.hosts.values():
        host.put(f"/var/lib/etcd-runbook/{run.id}/journal.jsonl", raw.decode(), synced=True)
    responder.runbook("finish", "--yes")
    history = replay_run(run)
    assert history.closed
    assert history.is_unsigned
    assert history.closed_without == {}
    assert not any(host.read(f"/var/lib/etcd-runbook/{run.id}/plan.yaml") for host in responder.world.hosts.values())
