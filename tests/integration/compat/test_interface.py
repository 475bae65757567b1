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


def play_incident_and_require_success(at, release):
    """Go through an incident with a release, or with today's program. Return exit code and output of each call."""
    found = {}

    def call(name, *words):
        words = (*words, "--output", "json")
        done = at.released(release, *words, code=None) if release else at.runbook(*words, code=None)
        found[name] = done.returncode, done.stdout
        return done

    at.write_plan(cluster={"bumpRevision": at.least + 10**9})  # an earlier program has raised the revision
    lab, store, spec = at.lab, f"file://{at.home}/store", yaml.safe_load(at.plan.read_text())["spec"]
    login = ("--host", lab.nodes[0].ip, "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)
    backup, invalid, newest = at.home / "backup.yaml", at.home / "invalid.yaml", f"{store}?latest=verified"
    spec = {"store": {"url": store}, "nodes": spec["nodes"], "ssh": spec["ssh"]}
    plan = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "lab"}, "spec": spec}
    backup.write_text(yaml.safe_dump(plan))
    invalid.write_text(at.plan.read_text() + "  colour: blue\n")
    (at.home / "store").mkdir()
    (at.home / "torn.db").write_bytes(at.snapshot.read_bytes()[:-100])

    call("init", "init", *login, "--snapshot", at.snapshot)
    call("validate", "validate", at.plan, backup)
    call("validate an invalid plan", "validate", invalid)
    call("preview", "preview", at.plan)
    call("preview --check", "preview", at.plan, "--check")
    call("save", "snapshot", "save", backup)
    call("push", "snapshot", "push", at.snapshot, backup)
    call("list", "snapshot", "list", backup)
    call("verify", "snapshot", "verify", newest)
    call("verify a torn file", "snapshot", "verify", at.home / "torn.db")
    call("fetch", "snapshot", "fetch", newest, "-o", at.home / "fetched.db")
    call("prune", "snapshot", "prune", backup, "--dry-run")
    call("lab status", "lab", "--name", lab.name, "status")
    call("triage", "triage", *login)
    call("history", "history", *login)
    call("extract", "snapshot", "extract", at.snapshot, "secret/default/known")
    call("diff", "snapshot", "diff", at.snapshot, at.home / "fetched.db")
    call("drill", "drill", newest)
    call("evidence list", "evidence", "list", store)
    call("status without a run", "status")
    call("run without consent", "run", at.plan)
    call("run with another digest", "run", at.plan, "--approve", "0" * 64)
    call("run", "run", at.plan, "--yes")
    call("status", "status")
    call("runs", "runs")
    call("report", "report")
    call("resume a complete run", "resume")
    call("diagnose", "diagnose", at.plan, "-o", at.home / "diagnosis.tar.zst")
    call("rollback without consent", "rollback")
    call("adopt", "adopt", *login)
    call("rollback", "rollback", "--discard-writes")
    call("finish without consent", "finish")
    call("finish", "finish", "--yes")
    lose_the_shop(at)
    call("triage with plans", "triage", *login, "-o", at.home / "plans")
    call("triage --facts", "triage", "--facts", at.home / "plans/facts.json", "--exit-code")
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
    released, broken = play_incident_and_require_success(ReleaseDriver(one_node, tmp_path), release), []
    (tmp_path / "outputs.json").write_text(json.dumps({"released": released, "today": today}))
    for name, (code, out) in released.items():
        broken += [f"{name}: the exit code was {code}, and is {today[name][0]}"] * (code != today[name][0])
        broken += [f"{name}: {one}" for one in shapes.broken(shapes.of_output(out), shapes.of_output(today[name][1]))]
    assert set(broken) <= ANNOUNCED_OUTPUT_BREAKS


@pytest.mark.parametrize("release", [LAST], ids=str)
def test_the_installed_release_has_the_recorded_options_and_so_has_todays_program(release):
    listed = run(release.python(), "-I", options.__file__)
    assert listed == (release.stored / "options.txt").read_text()
    assert set(options.broken(listed.splitlines(), options.lines(cli))) == ANNOUNCED_OPTION_BREAKS
