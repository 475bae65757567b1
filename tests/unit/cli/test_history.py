"""`runbook history` on a made log: its options, and what it says if nothing matches."""

from __future__ import annotations

import contextlib
import json
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner, Result

from runbook.cli.main import cli
from runbook.members.recovery.history import LogEvent
from tests.support.golden import golden
from tests.support.zones import BERLIN, time_zone

PLAN = Path(__file__).parents[3] / "plans/ha.yaml"
THEN = 1775743200  # 2026-04-09T14:00:00Z
WEB, API, SETTINGS, RECENT = "deployments/shop/web", "deployments/shop/api", "configmaps/shop/a", "pods/blog/web"


@pytest.fixture(autouse=True)
def _log(monkeypatch: pytest.MonkeyPatch) -> None:
    rows = [(THEN, "update", API), (THEN, "update", "leases/shop/web"), (THEN + 600, "delete", WEB)]
    rows += [(THEN + 600, "create", SETTINGS), (THEN + 600, "create", "iam.aws.io/roles/admin")]
    rows += [(int(time.time()) - 60, "create", RECENT)]
    log = [
        LogEvent(n, True, at, verb, f"/registry/{key}".encode(), b"", 0) for n, (at, verb, key) in enumerate(rows, 2)
    ]
    monkeypatch.setattr("runbook.cli.history.enter_lab", lambda _: None)
    monkeypatch.setattr("runbook.cli.history.open_host_disks", lambda *_: contextlib.nullcontext())
    monkeypatch.setattr("runbook.cli.history.read_newest_log", lambda _: SimpleNamespace(name="m1", log=None))
    monkeypatch.setattr("runbook.operate.forks.earlier_logs.read_events", lambda _, **options: iter(log))


def run_history(*words: str) -> Result:
    return CliRunner().invoke(cli, ["history", str(PLAN), *words], prog_name="runbook")


@pytest.mark.parametrize(
    ("words", "found"),
    [
        pytest.param(("--object", "deploy/web", "-n", "shop"), [WEB], id="an object and its namespace"),
        pytest.param(("--object", "deploy/web -n shop"), [WEB], id="the namespace inside --object"),
        pytest.param(("--object", "deploy"), [API, WEB], id="a kind"),
        pytest.param(("--object", "/registry/deployments/"), [API, WEB], id="a key prefix"),
        pytest.param(("--object", "role/admin"), ["roles.iam.aws.io/admin"], id="a custom resource"),
        pytest.param(("-n=shop",), [API, WEB, SETTINGS], id="a namespace"),
        pytest.param(("-n", "shop", "--since", "2026-04-09 16:05 +0200"), [WEB, SETTINGS], id="a time with an offset"),
        pytest.param(("--object", "deploy", "--since", "2026-04-09 14:05:00 UTC"), [WEB], id="a time in UTC"),
        pytest.param(("--object", "po", "--since", "7d"), [RECENT], id="a duration"),
        pytest.param(("--object", "po", "--since", "10m ago"), [RECENT], id="a duration with ago"),
        pytest.param(("--object", "po", "--since", "30s ago"), [], id="nothing is recent enough"),
    ],
)
def test_the_options_filter_the_listed_changes(words: tuple[str, ...], found: list[str]) -> None:
    done = run_history(*words, "--output=json")
    assert done.exit_code == 0, done.output
    assert [change["object"] for change in json.loads(done.stdout)["changes"]] == found


def test_a_name_that_cannot_be_an_object_is_an_error() -> None:
    as_json = run_history("--object", "deploy/web", "--output=json")
    assert as_json.exit_code == 2, as_json.output
    said = json.loads(as_json.stdout)
    assert said["reference"] == "wrong-usage"
    assert WEB in json.dumps(said)
    as_text = run_history("--object", "deploy/web")
    assert as_text.exit_code == 2, as_text.output
    golden(as_text.output)


@pytest.mark.parametrize(
    ("words", "nearest"),
    [
        pytest.param("--object deploy/shop/wbe", WEB, id="a misspelled name"),
        pytest.param("--object deploy/api -n shop --deleted", WEB, id="an unknown name among deleted objects"),
        pytest.param("-n blgo", RECENT, id="a misspelled namespace"),
    ],
)
def test_an_empty_result_lists_the_nearest_names(words: str, nearest: str) -> None:
    as_json = run_history(*words.split(), "--output=json")
    assert as_json.exit_code == 0, as_json.output
    found = json.loads(as_json.stdout)
    assert found["changes"] == []
    assert found["nearest"][0] == nearest
    as_text = run_history(*words.split())
    assert as_text.exit_code == 0, as_text.output
    golden(as_text.stdout)


def test_a_time_without_a_zone_is_refused_with_utc_and_local_suggestions() -> None:
    with time_zone(BERLIN):
        done = run_history("--since", "2026-04-09 16:05")
    assert done.exit_code == 2, done.output
    assert "2026-04-09T16:05:00Z" in done.output
    assert "2026-04-09T16:05:00+02:00" in done.output


@pytest.fixture
def _burst(monkeypatch: pytest.MonkeyPatch, _log: None) -> None:
    log = [LogEvent(n, True, THEN, "update", f"/registry/secrets/shop/s{n}".encode(), b"", 0) for n in range(20, 32)]
    monkeypatch.setattr("runbook.operate.forks.earlier_logs.read_events", lambda _, **options: iter(log))


@pytest.mark.usefixtures("_burst")
def test_the_command_for_a_burst_has_the_plan_and_the_namespace() -> None:
    done = run_history("-n", "shop")
    assert done.exit_code == 0, done.output
    assert f"runbook revert --plan {PLAN} -n shop --to 19 --through 31\n" in done.stdout


@pytest.mark.usefixtures("_burst")
@pytest.mark.parametrize("option", ["--all", "--output=json"])
def test_each_change_of_a_burst_can_still_be_listed(option: str) -> None:
    done = run_history(option)
    assert done.exit_code == 0, done.output
    assert all(f"secrets/shop/s{n}" in done.stdout for n in range(20, 32))
