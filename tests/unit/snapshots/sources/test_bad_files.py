"""One table of bad files, against every command that takes a snapshot.

A command that needs hosts is entered at the function with which it takes the snapshot.
"""

import gzip
import io
import json
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple
from unittest.mock import MagicMock, Mock

import pytest

from runbook.backup import save
from runbook.backup.suspicion import Baseline
from runbook.base.errors import Refused
from runbook.drill import snapshot as drill_snapshot
from runbook.drill.fleet import worker
from runbook.drill.record import DrillRecord
from runbook.operate.snapshots import readable_copy, snapshot_supply, store_selection
from runbook.plan.drill_plan import Drill
from runbook.plan.file.builder import build_plan_snapshot
from runbook.plan.finding import Severity
from runbook.plan.plan import StoreLocation, Verify
from runbook.snapshots.etcd_files.format.trailer import NotASnapshot
from runbook.snapshots.sources.opening import flaws
from runbook.snapshots.sources.opening.flaws import Flaw, Flawed, Use
from runbook.snapshots.sources.opening.opener import open_snapshot
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.files import LocalStore
from runbook.triage.plan_writing import snapshot_argument
from tests.support import cluster_data
from tests.support.driver.in_process import invoke
from tests.support.healthy_cluster import PLAN, findings
from tests.support.snapshot_file import keyspace, snapshot

KEY = b"/registry/configmaps/shop/prices"
PRICES = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "prices", "namespace": "shop"}})
HISTORY = [(n, *pair) for n, pair in enumerate((cluster_data.real_cluster_keys() | {KEY: PRICES.encode()}).items(), 2)]
BODY = keyspace(HISTORY)
GOOD = snapshot(BODY)


def flip_bits(data, at):
    return data[:at] + bytes([data[at] ^ 0x18]) + data[at + 1 :]


class Bad(NamedTuple):
    data: bytes
    stops: Use | None
    mark: str
    """A word by which the output names the flaw."""
    name: str = "etcd.db"


BAD = {
    "empty": Bad(b"", Use.READ, "is empty"),
    "truncated": Bad(GOOD[:-5000], Use.READ, "truncated"),
    "trailer": Bad(flip_bits(GOOD, len(GOOD) - 1), Use.READ, "wrong checksum"),
    "bad-page": Bad(snapshot(flip_bits(BODY, BODY.index(KEY) - 2)), Use.READ, "no valid key"),
    "archive-damaged": Bad(gzip.compress(GOOD)[:-30], Use.READ, "gzip", "etcd.db.gz"),
    "no-trailer": Bad(BODY, Use.RESTORE, "no checksum"),
    "no-keys": Bad(snapshot(keyspace([(2, KEY, b"{}"), (3, KEY, None)])), Use.RESTORE, "no keys"),
    "missing-revisions": Bad(snapshot(keyspace([*HISTORY[:10], *HISTORY[11:]])), Use.TRUST, "revision 12"),
    "no-objects": Bad(snapshot(keyspace([(2, b"/calico/x", b"v")])), Use.DRILL, "no Kubernetes objects"),
    "alarm": Bad(snapshot(keyspace(HISTORY, alarm={b"\x10\x01": b""})), None, "active alarm"),
    "corrupt-alarm": Bad(snapshot(keyspace(HISTORY, alarm={b"\x10\x02": b""})), None, "CORRUPT"),
}


def require_verdict(*words):
    """Type a command that must accept or refuse the file. Return whether it has accepted the file, and its output."""
    done = invoke(*words, "--output=json")
    assert done.exit_code in (0, 3), done.output
    found_nothing = done.exit_code and json.loads(done.stdout.splitlines()[-1])["reference"] == "object-not-found"
    return done.exit_code == 0 or found_nothing, done.output


def undelete(file):
    with readable_copy.readable_snapshot(
        file.as_uri(), None, readable_copy.StoreAccess(StoreLocation("")), io.StringIO()
    ) as copy:
        return True, " ".join(copy.warnings)


def discover(file, *, for_triage):
    named = snapshot_argument.parse_snapshot_argument(str(file), for_triage=for_triage)
    source = snapshot_argument.complete_snapshot(snapshot_argument.read_snapshot(named), (), for_triage=for_triage)
    return bool(source.url), source.damage


def check(file, supplied):
    plan = replace(PLAN, snapshot=build_plan_snapshot({"from": str(file)}, file.parent), verify=Verify())
    with pytest.MonkeyPatch.context() as patch:
        for module in (snapshot_supply, store_selection):
            patch.setattr(module, "find_missing_login_files", lambda _: [])
        with supplied(plan) as here:
            own = [one for one in findings(plan=here) if one.check in ("SnapshotWhole", "SnapshotContent")]
    return all(one.severity is not Severity.BLOCKS for one in own), " ".join(f"{one.saw} {one.do}" for one in own)


def build_drill(file):
    return Drill(StoreLocation(file.parent.as_uri()), snapshot=file.name)


def drill(file):
    events = []
    drill_snapshot.obtain(
        build_drill(file), LocalStore(file.parent), [], Path("out").absolute(), DrillRecord(events.append)
    )
    return True, json.dumps(events)


def verify_in_fleet(file):
    """Its table has only the IDs of the warnings."""
    row = worker._work("verify", build_drill(file))
    return not row["exit_code"], row["error"] or " ".join(
        BAD[one].mark if one in BAD else one for one in row["warnings"]
    )


def save_or_require_nothing_stored(file):
    """The member sends this file."""
    store, data, taking = LocalStore(Path("out").absolute()), file.read_bytes(), MagicMock()
    taking.__enter__.return_value = Mock(size=len(data), pieces=lambda: [data])
    backup = Mock(bundle=None, sign=None, recipients=(), compress=True)
    chosen = Mock(
        kubernetes="", fingerprints={}, tools={"etcdutl": "etcdutl"}, status=Mock(version="3.5.16", cluster_id=1)
    )
    backup.name, chosen.target.name = "prod", "m1"
    answers = {
        "Capture": taking,
        "read_holder": None,
        "Link": None,
        "Address": None,
        "_parse_status": Mock(revision=9),
        "_ask_for_content": (None, {}, "-"),
    }
    with pytest.MonkeyPatch.context() as patch:
        for name, answer in answers.items():
            patch.setattr(save, name, Mock(return_value=answer))
        try:
            return True, " ".join(
                save._capture_and_store(backup, store, Baseline(), chosen, (), datetime.now(UTC), str)[1]
            )
        except (Refused, NotASnapshot) as error:
            assert not any(item.is_good for item in catalogue.read(store, datetime.now(UTC)).items)
            return False, str(error)


COMMANDS = {
    "extract": (Use.READ, lambda file: require_verdict("snapshot", "extract", file, "configmap/shop/prices")),
    "diff": (Use.READ, lambda file: require_verdict("snapshot", "diff", file, file)),
    "undelete": (Use.READ, undelete),
    "init": (Use.READ, lambda file: discover(file, for_triage=False)),
    "triage": (Use.READ, lambda file: discover(file, for_triage=True)),
    "preview": (
        Use.RESTORE,
        lambda file: check(file, lambda plan: snapshot_supply.local_snapshot_for_checks(plan, io.StringIO())),
    ),
    "run": (Use.RESTORE, lambda file: check(file, lambda plan: snapshot_supply.local_snapshot(plan, None))),
    "verify": (Use.TRUST, lambda file: require_verdict("snapshot", "verify", file)),
    "fetch": (Use.TRUST, lambda file: require_verdict("snapshot", "fetch", file.as_uri(), "-o", "out/fetched.db")),
    "push": (Use.TRUST, lambda file: require_verdict("snapshot", "push", file, "out", "--name=prod", "--new-cluster")),
    "save": (Use.TRUST, save_or_require_nothing_stored),
    "drill": (Use.DRILL, drill),
    "fleet": (Use.DRILL, verify_in_fleet),
}
SLOW = ("preview", "run", "fleet")
each_command = pytest.mark.parametrize(
    "command", [pytest.param(name, marks=[pytest.mark.slow] if name in SLOW else []) for name in COMMANDS]
)
IN_OTHER_WORDS = {("save", flaw) for flaw in ("empty", "archive-damaged", "no-trailer", "no-objects")}
"""A stream's checksum is verified on the way, and a store's earlier snapshots show whether a cluster is suspect."""


@pytest.fixture(autouse=True)
def _home(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    for name in ("in", "out"):
        Path(name).mkdir()


def write_file(data, name="etcd.db"):
    file = Path("in", name).absolute()
    file.touch(0o600)
    file.write_bytes(data)
    return file


def try_command(command, file):
    try:
        return COMMANDS[command][1](file)
    except Refused as error:
        return False, error.message


@pytest.mark.parametrize("flaw", BAD)
def test_each_file_has_the_flaw_of_its_name(flaw):
    try:
        found = open_snapshot(write_file(BAD[flaw].data, BAD[flaw].name), Use.READ).flaws
    except Flawed as error:
        found = [error.flaw]
    seen_without_reading = ["alarm"] if flaw == "corrupt-alarm" else []
    assert [one.id for one in found] == [*seen_without_reading, flaw]


@each_command
@pytest.mark.parametrize("flaw", BAD)
def test_a_command_names_the_flaw_and_refuses_what_it_cannot_use(flaw, command):
    bad, use = BAD[flaw], COMMANDS[command][0]
    is_accepted, said = try_command(command, write_file(bad.data, bad.name))
    assert is_accepted == (bad.stops is None or use < bad.stops), said
    assert bad.mark in said or (command, flaw) in IN_OTHER_WORDS


@each_command
@pytest.mark.parametrize("rules", ["find_file_flaws", "find_content_flaws"])
@pytest.mark.parametrize("stops", [pytest.param(None, id="warns"), pytest.param(Use.READ, id="stops")])
def test_a_new_rule_reaches_the_command(stops, rules, command, monkeypatch):
    monkeypatch.setattr(flaws, rules, lambda *_, **__: [Flaw("mouldy", "it is mouldy", stops=stops)])
    is_accepted, said = try_command(command, write_file(GOOD))
    assert is_accepted == (stops is None), said
    assert "mouldy" in said


def test_a_backup_is_stored_although_this_machine_has_no_room_to_read_it(monkeypatch):
    monkeypatch.setattr("runbook.base.scratch.RESERVE", 1 << 60)
    is_accepted, said = save_or_require_nothing_stored(write_file(GOOD))
    assert is_accepted
    assert "TMPDIR" in said
