"""The same commands in the last release and in today's program: options, exit codes, JSON keys and their types."""

import json

import pytest
import yaml

from runbook.cli.main import cli
from runbook.lab import Lab
from tests.integration.compat import options, shapes
from tests.integration.compat.incidents import lose_the_shop
from tests.integration.compat.release_driver import ReleaseDriver
from tests.integration.compat.releases import ANNOUNCED_OPTION_BREAKS, ANNOUNCED_OUTPUT_BREAKS, LAST, run
from tests.lab.conftest import NAME

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(2400), pytest.mark.gate("compat")]


@pytest.fixture(scope="module")
def one_node():
    lab = Lab.up(f"{NAME}-interface", nodes=1)
    yield lab
    lab.down()


def write_inputs(driver):
    """Write a restore plan, an invalid plan, a backup plan with an empty store, and a torn snapshot."""
    driver.write_plan(cluster={"bumpRevision": driver.least + 10**9})  # an earlier program has raised the revision
    (driver.home / "invalid.yaml").write_text(driver.plan.read_text() + "  colour: blue\n")
    restore = yaml.safe_load(driver.plan.read_text())["spec"]
    spec = {"store": {"url": f"file://{driver.home}/store"}, "nodes": restore["nodes"], "ssh": restore["ssh"]}
    backup = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "lab"}, "spec": spec}
    (driver.home / "backup.yaml").write_text(yaml.safe_dump(backup))
    (driver.home / "store").mkdir()
    (driver.home / "torn.db").write_bytes(driver.snapshot.read_bytes()[:-100])


def play_incident_and_require_success(driver, release):
    """Go through an incident with a release, or with today's program. Return exit code and output of each call."""
    found = {}

    def call(name, *words):
        words = (*words, "--output", "json")
        done = driver.released(release, *words, code=None) if release else driver.runbook(*words, code=None)
        found[name] = done.returncode, done.stdout
        return done

    write_inputs(driver)
    lab = driver.lab
    login = ("--host", lab.nodes[0].ip, "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)
    backup = driver.home / "backup.yaml"
    invalid = driver.home / "invalid.yaml"
    store = f"file://{driver.home}/store"
    newest = f"{store}?latest=verified"

    call("init", "init", *login, "--snapshot", driver.snapshot)
    call("validate", "validate", driver.plan, backup)
    call("validate an invalid plan", "validate", invalid)
    call("preview", "preview", driver.plan)
    call("preview --check", "preview", driver.plan, "--check")
    call("save", "snapshot", "save", backup)
    call("push", "snapshot", "push", driver.snapshot, backup)
    call("list", "snapshot", "list", backup)
    call("verify", "snapshot", "verify", newest)
    call("verify a torn file", "snapshot", "verify", driver.home / "torn.db")
    call("fetch", "snapshot", "fetch", newest, "-o", driver.home / "fetched.db")
    call("prune", "snapshot", "prune", backup, "--dry-run")
    call("lab status", "lab", "--name", lab.name, "status")
    call("triage", "triage", *login)
    call("extract", "snapshot", "extract", driver.snapshot, "secret/default/known")
    call("diff", "snapshot", "diff", driver.snapshot, driver.home / "fetched.db")
    call("drill", "drill", newest)
    call("evidence list", "evidence", "list", store)
    call("status without a run", "status")
    call("run without consent", "run", driver.plan)
    call("run with another digest", "run", driver.plan, "--approve", "0" * 64)
    call("run", "run", driver.plan, "--yes")
    call("status", "status")
    call("runs", "runs")
    call("report", "report")
    call("history", "history", *login)  # only now have both programs a restore in their history
    call("resume a complete run", "resume")
    call("diagnose", "diagnose", driver.plan, "-o", driver.home / "diagnosis.tar.zst")
    call("rollback without consent", "rollback")
    call("adopt", "adopt", *login)
    call("rollback", "rollback", "--discard-writes")
    call("finish without consent", "finish")
    call("finish", "finish", "--yes")
    lose_the_shop(driver)
    call("triage with plans", "triage", *login, "-o", driver.home / "plans")
    call("triage --facts", "triage", "--facts", driver.home / "plans/facts.json", "--exit-code")
    call("undelete a wrong name", "undelete", "namespace/shpo", *login, "--yes")
    call("undelete without consent", "undelete", "namespace/shop", *login)
    assert call("undelete", "undelete", "namespace/shop", *login, "--yes").returncode == 0
    call("report of a repair", "report")
    assert call("finish a repair", "finish", "--yes").returncode == 0
    for name in ("init", "save", "push", "run", "adopt", "rollback", "finish"):
        assert found[name][0] == 0, (release, name, found[name])
    return found


@pytest.fixture(scope="module")
def today(one_node, tmp_path_factory):
    return play_incident_and_require_success(ReleaseDriver(one_node, tmp_path_factory.mktemp("today")), None)


@pytest.mark.parametrize("release", [LAST], ids=str)
def test_exit_codes_and_json_keys_hold(release, one_node, today, tmp_path):
    released = play_incident_and_require_success(ReleaseDriver(one_node, tmp_path), release)
    (tmp_path / "outputs.json").write_text(json.dumps({"released": released, "today": today}))
    broken = []
    for name, (code, out) in released.items():
        todays_code, todays_out = today[name]
        if code != todays_code:
            broken.append(f"{name}: the exit code was {code}, and is {todays_code}")
        broken += [f"{name}: {one}" for one in shapes.broken(shapes.of_output(out), shapes.of_output(todays_out))]
    assert set(broken) <= ANNOUNCED_OUTPUT_BREAKS


@pytest.mark.parametrize("release", [LAST], ids=str)
def test_the_installed_release_has_the_recorded_options_and_so_has_todays_program(release):
    listed = run(release.python(), "-I", options.__file__)
    assert listed == (release.stored / "options.txt").read_text()
    assert set(options.broken(listed.splitlines(), options.lines(cli))) == ANNOUNCED_OPTION_BREAKS
