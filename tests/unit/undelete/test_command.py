"""How `runbook undelete` ends if it starts no run. The hosts' answers are made up."""

import json
import os
import shlex
import time
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from runbook.checks.undelete.beforehand import Undeletable
from runbook.cli.main import cli
from runbook.members.recovery.rebuild import open_database
from runbook.operate.undelete.deletion_sources import DeletionSources
from runbook.undelete.history import DeletionHistory
from tests.support import repair_plans
from tests.support.deleted_shop import SHOP, thing
from tests.support.snapshot_file import keyspace, snapshot


@pytest.fixture(autouse=True)
def without_a_run(world, monkeypatch):
    world.put(SHOP, thing("Secret", "db", data={"password": "b2xk"}))
    world.delete(SHOP)

    def checked(plan, _, **options):
        return SimpleNamespace(findings=world.judged(Undeletable(), plan), build_refusal=lambda _: None)

    def text(_, entries):
        return repair_plans.text("; ".join(f"undelete: {one.target}" for one in entries))

    monkeypatch.setattr("runbook.discovery.repair_writer.make_undelete_plan", text)
    monkeypatch.setattr("runbook.operate.run.run_first_checks", checked)
    monkeypatch.setattr("runbook.operate.run.exclude_silent_hosts", lambda _, inputs: inputs)
    monkeypatch.setattr("runbook.operate.run._create_and_run", lambda *_: pytest.fail("a run was started"))


def undelete(*words):
    done = CliRunner().invoke(cli, ["undelete", *words, "--host=cp1", "--output=json"])
    return done, json.loads(done.stdout.splitlines()[-1])


def test_a_typo_leads_to_the_nearest_name_and_to_a_question(tmp_path, monkeypatch):
    (path := tmp_path / "db").write_bytes(snapshot(keyspace([(2, b"/registry/namespaces/shop", b"{}")])))
    with path.open("rb") as file:
        monkeypatch.setattr(
            DeletionSources, "_find_state_before_deletion", lambda *_: (DeletionHistory(open_database(file), []), 0)
        )
        done, result = undelete("ns/shpo", "ns/blog", "--yes")
    first = shlex.split(result["next"][0])
    assert (done.exit_code, first[1:4], "--yes" in first) == (3, ["undelete", "namespaces/shop", "ns/blog"], False)
    assert not any(one.startswith("runbook run") for one in result["next"])
    assert not list(tmp_path.glob("plans/*"))


@pytest.mark.parametrize(("password", "stays"), [("b2xk", False), ("bmV3", True)])
def test_objects_that_exist_need_no_run_and_keep_the_copy_if_they_differ(world, tmp_path, password, stays):
    world.put(thing("Namespace", "shop"), thing("Secret", "db", data={"password": password}))
    done, result = undelete("ns/shop", "--yes")
    assert (done.exit_code, result["event"], result["exit_code"]) == (0, "result", 0)
    assert [str(copy) in done.stdout for copy in tmp_path.glob("deleted/*")] == ([True] if stays else [])


def test_extract_reads_the_copy_with_the_hosts_key(world, tmp_path):
    undelete("ns/shop")
    (copy,) = tmp_path.glob("deleted/*")
    words = ["snapshot", "extract", str(copy), "secret/shop/db", "--show-secrets", "--output=json"]
    assert json.loads(CliRunner().invoke(cli, words).stdout)["items"][0]["data"] == {"password": "b2xk"}
    world.secret = b"another"
    assert "undelete-copy" in CliRunner().invoke(cli, words).stdout


@pytest.mark.parametrize(("days", "files"), [(6.9, 2), (7.1, 0)])
def test_any_command_removes_an_expired_copy(tmp_path, days, files):
    undelete("ns/shop")
    os.utime(*tmp_path.glob("deleted/*"), (0, time.time() - days * 86400))
    CliRunner().invoke(cli, ["status"])
    assert len(list(tmp_path.glob("*deleted/*"))) == files


def test_without_a_terminal_the_objects_are_saved_and_the_copy_is_named(tmp_path):
    done, result = undelete("ns/shop")
    (copy,) = tmp_path.glob("deleted/*")
    assert (result["reference"], str(copy) in done.stderr) == ("no-terminal", True)
    assert result["next"] == ["runbook undelete ns/shop --host cp1 --yes"]
