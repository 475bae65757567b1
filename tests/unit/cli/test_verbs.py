"""The group of all verbs: found by their modules, and imported only when typed."""

import importlib.util
import os
import shutil
import subprocess
import sys
from pathlib import Path

import click
import pytest

from benchmarks import startup
from runbook.cli.lazy_group import LazyGroup
from runbook.cli.main import cli
from runbook.cli.object_plans import RUN_MODULES
from runbook.operate.registry import known_checks
from runbook.plan import check_ids
from tests.support.driver.in_process import invoke

VERBS = cli.list_commands(click.Context(cli))


def test_the_contracts_verbs_are_there() -> None:
    wanted = {"validate", "preview", "run", "resume", "rollback", "adopt", "status", "runs", "report", "finish"}
    assert wanted | {
        "demo",
        "init",
        "history",
        "undelete",
        "revert",
        "triage",
        "diagnose",
        "snapshot",
        "lab",
        "schema",
        "completion",
        "serve",
        "drill",
        "evidence",
        "fleet",
    } == set(VERBS)


@pytest.mark.parametrize("verb", VERBS)
def test_each_verb_has_a_command_and_a_summary_that_fits(verb: str) -> None:
    command = cli.get_command(click.Context(cli), verb)
    assert command
    assert command.name == verb
    assert isinstance(cli, LazyGroup)
    assert 10 < len(cli.read_summary(verb)) <= 45


def test_help_imports_no_verb() -> None:
    script = (
        "import sys; from click.testing import CliRunner; from runbook.cli.main import cli;"
        "done = CliRunner().invoke(cli, ['--help']); assert 'rollback' in done.output;"
        "print([name for name in sys.modules if name == 'runbook.cli.run' or name.startswith('runbook.operate')])"
    )
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


@pytest.mark.slow
def test_the_readers_of_a_run_import_nothing_that_drives_or_draws_one(tmp_path: Path) -> None:
    shutil.copytree(startup.STORED_RUN / "runs", tmp_path / "runs")
    script = (
        "import sys; from click.testing import CliRunner; from runbook.cli.main import cli;"
        "assert [CliRunner().invoke(cli, [verb]).exit_code for verb in sys.argv[1:]] == [0, 0, 0];"
        "print(*sys.modules)"
    )
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(tmp_path)}
    argv = [sys.executable, "-c", script, *startup.READERS]
    imported = set(subprocess.run(argv, env=env, capture_output=True, text=True, check=True).stdout.split())
    assert "runbook.engine.runs.replay" in imported
    assert not imported & {"runbook.operate.session", "runbook.engine.engine", "runbook.triage", "runbook.lab"}
    assert not imported & {"rich", "jinja2", "paramiko", "transitions", "cryptography.x509", "importlib.metadata"}
    assert not imported & {
        "runbook.control_plane.facts",
        "runbook.snapshots.members",
        "runbook.snapshots.stores",
        "nacl",
        "jsonschema",
    }
    assert not imported & {"runbook.hosts.connection", "runbook.hosts.sudo"}
    assert not imported & {"runbook.control_plane.supervisors.static_pods", "runbook.control_plane.supervisors.systemd"}
    assert not imported & {"runbook.repair", "runbook.revert", "runbook.restore.fresh_hosts", "runbook.restore.moving"}
    assert {name for name in imported if ".checks." in name} == {"runbook.control_plane.checks.waiting"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "unneeded"),
    [
        pytest.param(
            "cli.snapshot.push",
            {"runbook.control_plane.checks", "runbook.restore", "runbook.hosts.connection", "nacl"},
            id="push",
        ),
        pytest.param(
            "cli.snapshot.fetch",
            {"runbook.control_plane.checks", "runbook.restore", "runbook.hosts.connection", "nacl"},
            id="fetch",
        ),
        pytest.param(
            "cli.triage", {"runbook.engine.engine", "runbook.triage.plan_writing.fresh_hosts", "nacl"}, id="triage"
        ),
        *(
            pytest.param(f"cli.{verb}", {"runbook.repair", "runbook.revert"}, id=verb)
            for verb in ("run", "resume", "rollback")
        ),
        pytest.param("cli.history", {"runbook.triage.plan_writing.init"}, id="history"),
        pytest.param("cli.revert", {"runbook.cli.run", "runbook.revert.preparation.search"}, id="revert"),
        pytest.param("cli.output", {"runbook.operate.view.progress.live"}, id="output"),
        pytest.param("snapshots.stores.providers.aws_profile", {"botocore"}, id="aws"),
    ],
)
def test_what_only_some_cases_need_is_imported_lazily(module: str, unneeded: set[str]) -> None:
    argv = [sys.executable, "-c", f"import sys, runbook.{module}; print(*sys.modules)"]
    imported = set(subprocess.run(argv, capture_output=True, text=True, check=True).stdout.split())
    assert not imported & unneeded


@pytest.mark.parametrize("module", RUN_MODULES)
def test_each_module_that_a_revert_imports_ahead_exists(module):
    assert importlib.util.find_spec(module)


def test_each_check_id_that_the_readers_look_for_is_that_of_a_check() -> None:
    ids = {value for name, value in vars(check_ids).items() if name.isupper() and isinstance(value, str)}
    assert ids - set(known_checks()) == {check_ids.LOCAL_FILES, check_ids.LOCAL_FILES_TITLE}


def test_help_has_each_verb_once() -> None:
    listed = invoke("--help").output.partition("Options:")[0].splitlines()
    assert not any("Exit codes" in line for line in listed)
    named = [line.split()[0] for line in listed if line.startswith("  ") and line.split()[0] in VERBS]
    assert sorted(named) == sorted(VERBS)
    assert named[0] == "triage"


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        pytest.param("restore", "run", id="another word for run"),
        pytest.param("plan", "preview", id="another word for preview"),
        pytest.param("rolback", "rollback", id="a typing error"),
    ],
)
def test_an_unknown_verb_is_answered_with_the_one_that_was_meant(typed: str, meant: str) -> None:
    done = invoke(typed)
    assert done.exit_code == 2
    assert f"`{cli.name} {meant}`" in done.output.replace("runbook", str(cli.name))
