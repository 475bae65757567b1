"""`runbook history` on a made log: its options, and what it says if nothing matches."""

import contextlib
import json
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import Result

from runbook.base.layout import Screen
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.driver.in_process import invoke
from tests.support.golden import golden
from tests.support.made_log import CONTROLLERS, OWNED, MadeLog, of_release
from tests.support.zones import BERLIN, time_zone

PLAN = Path(__file__).parents[3] / "plans/ha.yaml"
WEB, API, SETTINGS, RECENT = "deployments/shop/web", "deployments/shop/api", "configmaps/shop/a", "pods/blog/web"


@pytest.fixture
def log(monkeypatch: pytest.MonkeyPatch) -> MadeLog:
    made = MadeLog()
    disk = SimpleNamespace(name="m1", log=None)
    monkeypatch.setattr("runbook.operate.forks.earlier_logs.enter_lab", lambda _: None)
    monkeypatch.setattr("runbook.operate.forks.earlier_logs.open_host_disks", lambda *_: contextlib.nullcontext([]))
    monkeypatch.setattr("runbook.operate.forks.earlier_logs.read_newest_log", lambda _: disk)
    monkeypatch.setattr("runbook.operate.forks.earlier_logs.LogSearch._open_window", lambda *_: None)
    monkeypatch.setattr("runbook.operate.forks.earlier_logs.list_stored_bases", lambda _, forks, __: ([], forks))
    monkeypatch.setattr("runbook.snapshots.members.recovery.history.LoggedWrites.of_disk", lambda _: made.open())
    return made


@pytest.fixture
def _some_writes(log: MadeLog) -> None:
    log.write(API, "helm")
    log.write("leases/shop/web")
    log.wait(600)
    log.delete(WEB)
    log.write(SETTINGS, "kubectl-create")
    log.write("iam.aws.io/roles/admin", "kubectl-create")
    log.wait(int(time.time()) - 60 - log.now)
    log.write(RECENT, CONTROLLERS)


def run_history(*words: str) -> Result:
    return invoke("history", str(PLAN), *words)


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
@pytest.mark.usefixtures("_some_writes")
def test_the_options_filter_the_listed_changes(words: tuple[str, ...], found: list[str]) -> None:
    done = run_history(*words, "--output=json")
    assert done.exit_code == 0, done.output
    assert [change["object"] for change in json.loads(done.stdout)["changes"]] == found


@pytest.mark.usefixtures("_some_writes")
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
@pytest.mark.usefixtures("_some_writes")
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


def upgrade(log: MadeLog, release: str, version: int) -> int:
    number = log.record(release, version, "pending-upgrade", release)
    for name in (f"deployments/{release}/web", f"secrets/{release}/db", f"services/specs/{release}/web"):
        log.write(name, "helm", **of_release(release, release))
    for pod in range(3):
        log.write(f"pods/{release}/web-{version}-{pod}", CONTROLLERS, **OWNED)
        log.write(f"crd.projectcalico.org/ipamhandles/{release}-{version}-{pod}", "calico")
        log.write(f"deployments/{release}/web", CONTROLLERS, "status")
    log.wait(100)
    log.record(release, version, "deployed", release)
    return number


@pytest.fixture
def busy_hour(log: MadeLog) -> int:
    upgrade(log, "pay", 6)
    log.write("configmaps/shop/prices", "kubectl-client-side-apply")
    log.write("configmaps/bank/limits", "kubectl-client-side-apply")
    number = upgrade(log, "pay", 7)
    log.delete("clusterrolebindings/contractor")
    log.wait(100)
    log.terminate("namespaces/blog")
    for name in ("configmaps/blog/a", "pods/blog/b", "namespaces/blog"):
        log.delete(name)
    return number


@pytest.mark.usefixtures("busy_hour")
@pytest.mark.parametrize("words", ["", "--deleted", "-n shop", "--object deploy/pay/web"])
def test_the_screen(words: str) -> None:
    done = run_history(*words.split())
    assert done.exit_code == 0, done.output
    golden(done.stdout.replace(str(PLAN), "plan.yaml"))


def test_json_gives_each_write_the_number_of_its_change(busy_hour: int) -> None:
    done = run_history("--since", "2026-04-09T14:03:00Z", "--object", "secrets", "--output=json")
    (last_record,) = json.loads(done.stdout)["changes"]
    assert last_record["change"] == busy_hour
    done = run_history("-n", "pay", "--object", "pods", "--output=json")
    assert [pod["change"] for pod in json.loads(done.stdout)["changes"]] == [None] * 6


def test_all_lists_every_write(log: MadeLog, busy_hour: int) -> None:
    _heading, *rows = (line for line in run_history("--all").stdout.splitlines() if line[:1].isalnum())
    assert [int(row.split()[1]) for row in rows[: len(log.requests)]] == list(range(log.base + 1, log.revision + 1))


def test_an_hour_with_ten_deployments_fits_on_one_screen(log: MadeLog, monkeypatch: pytest.MonkeyPatch) -> None:
    for version in (1, 2):
        log.wait(7200)
        for team in range(10):
            upgrade(log, f"team-{team}", version)
            log.wait(200)
    monkeypatch.setattr("runbook.revert.view.history_changes.time.time", lambda: log.now)
    monkeypatch.setattr(Screen, "current", lambda: Screen(80, 24))
    lines = run_history("--since", rfc3339(log.now - 3600)).output.replace(str(PLAN), "plan.yaml").splitlines()
    assert sum("helm (team-" in line for line in lines) == 10
    assert Screen(80, 24).count_rows(lines) <= Screen(80, 24).visible_rows
    golden("\n".join(lines))


def test_long_names_are_cut_to_the_terminal(log: MadeLog, monkeypatch: pytest.MonkeyPatch) -> None:
    long_name = "a-very-long-name-" * 3
    log.write(f"monitoring.coreos.com/prometheusrules/{long_name}/{long_name}", f"kubectl-{long_name}")
    log.write(f"configmaps/{long_name}/a", "argocd")
    monkeypatch.setattr(Screen, "current", lambda: Screen(80, 24))
    table = run_history().stdout.splitlines()[:3]
    assert max(map(len, table)) == 80
    golden("\n".join(table))


def test_an_object_that_was_deleted_and_created_again_is_shown_as_that(log: MadeLog) -> None:
    hook = {"annotations": {"helm.sh/hook": "pre-upgrade"}}
    for version in (1, 2):
        log.record("shop", version, "pending-upgrade")
        if version == 2:
            log.delete("jobs/shop/migrate")
        log.write("jobs/shop/migrate", "helm", **hook)
        log.record("shop", version, "deployed")
    assert "1 recreated: jobs/migrate" in run_history().stdout


@pytest.mark.parametrize(
    ("start", "end"), [(b"/", b"0"), (b"\0", b"\0"), (b"/a", b"/c")], ids=["a prefix", "all keys", "another range"]
)
def test_a_deleted_range_is_described(log: MadeLog, start: bytes, end: bytes) -> None:
    log.delete_range(start, end)
    golden(run_history().stdout.splitlines()[1])


@pytest.mark.parametrize("other", ["--to=5", "--through=5", "--run=prod"])
def test_a_change_cannot_be_combined_with_another_selection(other: str) -> None:
    done = invoke("revert", "--plan", str(PLAN), "--change=7", other)
    assert done.exit_code == 2, done.output
