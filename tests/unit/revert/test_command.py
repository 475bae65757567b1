"""How `runbook undelete` ends if it starts no run. The hosts' answers are made up."""

import json
import os
import shlex
import time
from types import SimpleNamespace

import pytest

from runbook.base.errors import Refused
from runbook.operate.forks.replaced_data import ReplacedData, ReplacedDataListing
from runbook.operate.planning.prepare import prepare_run
from runbook.plan.file import load as planfile
from runbook.plan.time_limit import describe_limit
from runbook.plan.timeouts import scale_limit
from runbook.revert.apply.cluster_objects import undelete_entries
from runbook.revert.checks.beforehand import Undeletable
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.preparation import backup_search
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.sources.copies.in_store import STRANGE_OWNER
from runbook.snapshots.sources.copies.search import Hit, Listing
from runbook.triage.plan_writing.plan_writer import PLACEHOLDER
from tests.support.deleted_shop import SHOP, make_object
from tests.support.driver.in_process import invoke
from tests.support.snapshot_file import keyspace, snapshot
from tests.support.waits import let_a_day_pass
from tests.unit.revert.world import answer_on_terminal, use_made_hosts


@pytest.fixture(autouse=True)
def without_a_run(world, monkeypatch):
    world.put(SHOP, make_object("Secret", "db", data={"password": "b2xk"}))
    world.delete(SHOP)

    def check(plan, _, **options):
        return SimpleNamespace(findings=world.judged(Undeletable(), plan), build_refusal=lambda: None)

    use_made_hosts(monkeypatch)
    monkeypatch.setattr("runbook.operate.run.run_first_checks", check)
    monkeypatch.setattr("runbook.operate.run.exclude_silent_hosts", lambda _, inputs: inputs)
    monkeypatch.setattr("runbook.operate.run._create_and_run", lambda *_: pytest.fail("a run was started"))


def undelete(*words):
    done = invoke("undelete", *words, "--host=cp1", "--output=json")
    return done, json.loads(done.stdout.splitlines()[-1])


def test_a_typo_leads_to_the_nearest_name_and_to_a_question(tmp_path, monkeypatch):
    (path := tmp_path / "db").write_bytes(snapshot(keyspace([(2, b"/registry/namespaces/shop", b"{}")])))
    with path.open("rb") as file:
        monkeypatch.setattr(
            DeletionSources, "_find_state_before_deletion", lambda *_: (DeletionHistory(open_database(file), []), 0)
        )
        done, result = undelete("ns/shpo", "ns/blog", "--yes")
    first = shlex.split(result["next"][0])
    assert done.exit_code == 3
    assert first[1:4] == ["undelete", "namespaces/shop", "ns/blog"]
    assert "--yes" not in first
    assert not any(one.startswith("runbook run") for one in result["next"])
    assert not list(tmp_path.glob("plans/*"))


@pytest.mark.parametrize(
    ("password", "stays"),
    [pytest.param("b2xk", False, id="the same content"), pytest.param("bmV3", True, id="another content")],
)
def test_objects_that_exist_need_no_run_and_keep_the_copy_if_they_differ(world, tmp_path, password, stays):
    world.put(make_object("Namespace", "shop"), make_object("Secret", "db", data={"password": password}))
    done, result = undelete("ns/shop", "--yes")
    assert done.exit_code == 0
    assert result["event"] == "result"
    assert result["exit_code"] == 0
    assert [str(copy) in done.stdout for copy in tmp_path.glob("deleted/*")] == ([True] if stays else [])


def test_extract_reads_the_copy_with_the_hosts_key(world, tmp_path):
    undelete("ns/shop")
    (copy,) = tmp_path.glob("deleted/*")
    words = ["snapshot", "extract", str(copy), "secret/shop/db", "--show-secrets", "--output=json"]
    assert json.loads(invoke(*words).stdout)["items"][0]["data"] == {"password": "b2xk"}
    world.secret = b"another"
    assert "undelete-copy" in invoke(*words).stdout


@pytest.mark.parametrize(
    ("days", "files"),
    [pytest.param(6.9, 2, id="just under a week old"), pytest.param(7.1, 0, id="just over a week old")],
)
def test_any_command_removes_an_expired_copy(tmp_path, monkeypatch, days, files):
    undelete("ns/shop")
    os.utime(*tmp_path.glob("deleted/*"), (0, time.time() - days * 86400))
    invoke("status")
    assert len(list(tmp_path.glob("*deleted/*"))) == 2, "the clock may be wrong"
    let_a_day_pass(monkeypatch)
    invoke("status")
    assert len(list(tmp_path.glob("*deleted/*"))) == files


def test_without_a_terminal_the_objects_are_saved_and_the_copy_is_named(tmp_path):
    done, result = undelete("ns/shop")
    (copy,) = tmp_path.glob("deleted/*")
    assert result["reference"] == "no-terminal"
    assert str(copy) in done.stderr
    assert result["next"] == ["runbook undelete ns/shop --host=cp1 --output=json --yes"]


def test_a_timeout_names_the_option(monkeypatch):
    def time_out(plan, _, **options):
        limits = (3 * plan.timeouts.command, scale_limit(10, plan.nodes[0].ssh.command_timeout))
        raise Refused("\n".join(map(describe_limit, limits)), reference="host-unreachable")

    monkeypatch.setattr("runbook.operate.run.run_first_checks", time_out)
    _, result = undelete("ns/shop", "--yes", "--command-timeout=2s")
    assert result["message"].count("raise --command-timeout") == 2


PLANNED, ON_HOST = "file:///srv/planned.db", "host://m1/var/backups/etcd.db"


@pytest.fixture
def team_plan(world, tmp_path, monkeypatch):
    """The namespace blog is in two backups, of which the host's is newer. etcd has forgotten its deletion."""
    blog = make_object("Namespace", "blog")
    world.put(blog)
    world.backups[PLANNED] = world.database()
    world.put(make_object("Secret", "late", {"namespace": "blog"}))
    world.backups[ON_HOST] = world.database()
    world.delete(blog)
    world.compact()
    monkeypatch.setattr(backup_search, "places_on_hosts", lambda *_: [backup_search.BackupPlace(ON_HOST)])
    nodes = [{"name": "m1", "host": "cp1", "peerURLs": ["https://10.0.1.10:2380"]}]
    spec = {"snapshot": {"from": PLANNED}, "nodes": nodes}
    plan = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "prod"}, "spec": spec}
    (path := tmp_path / "restore.yaml").write_text(json.dumps(plan))
    return path


def undelete_with_plan(path, *words):
    done = invoke("undelete", *words, f"--plan={path}", "--output=json")
    written = [planfile.load(file, repairs=True) for file in path.parent.glob("plans/*")]
    sources = [entry.source for plan in written for entry in undelete_entries(plan)]
    return json.loads(done.stdout.splitlines()[-1]), sources


def test_after_a_compaction_the_newest_backup_with_the_object_is_taken(world, team_plan):
    world.put(news := make_object("Namespace", "news"))
    world.delete(news)
    result, sources = undelete_with_plan(team_plan, "ns/blog", "ns/news")
    assert result["reference"] == "no-terminal"
    assert sources == [ON_HOST, ""]
    assert result["next"] == [f"runbook undelete ns/blog ns/news --plan={team_plan} --output=json --yes"]


def test_the_data_that_a_restore_has_replaced_is_taken_if_it_is_newer_than_the_backups(world, team_plan, monkeypatch):
    replaced = ReplacedData(at=1, tag="prod-1", old_data="/var/lib/etcd/.prod-1.old/member")
    monkeypatch.setattr(backup_search, "find_replaced_data", lambda _: ReplacedDataListing([replaced], []))
    world.put(blog := make_object("Namespace", "blog"))
    world.backups[replaced.sources[0]] = world.database()
    world.delete(blog)
    world.compact()
    _, sources = undelete_with_plan(team_plan, "ns/blog")
    assert sources == ["member://freshest?dir=/var/lib/etcd/.prod-1.old/member"]


def test_a_backup_of_another_cluster_is_not_taken(world, team_plan):
    own = world.live[b"/registry/namespaces/kube-system"]
    world.put(make_object("Namespace", "kube-system"), blog := make_object("Namespace", "blog"))
    world.backups[ON_HOST] = world.database()
    world.put(own)
    world.delete(blog)
    world.compact()
    assert undelete_with_plan(team_plan, "ns/blog")[1] == [PLANNED]


def test_a_backup_with_a_strange_owner_is_only_taken_if_the_plan_names_it(world, team_plan, monkeypatch):
    note = {"id": STRANGE_OWNER, "saw": "it is owned by the user 1001", "do": "name another file"}
    monkeypatch.setattr(DeletionSources, "notes_for", lambda *_: [note])
    assert undelete_with_plan(team_plan, "ns/blog")[1] == [PLANNED]


@pytest.mark.parametrize(
    ("folder", "strangers_file", "is_store"),
    [
        pytest.param("/backup/a", "/backup/ab/etcd.db", True, id="in a folder with a similar name"),
        pytest.param("/backup/a", "/backup/a/uploads/etcd.db", False, id="in a subfolder"),
        pytest.param("/backup/a", "/backup/a/anything", False, id="in the folder itself"),
        pytest.param("/var/tmp", "/backup/a/etcd.db", False, id="a folder that everybody may write to"),
    ],
)
def test_a_folder_to_which_strangers_add_files_is_not_searched_as_a_store(folder, strangers_file, is_store):
    name = "etcd-20260102t030405z-abcd.db"
    listing = Listing((Hit(f"{folder}/{name}", 20512), Hit(strangers_file, exposed="it is owned by the user 1001")))
    host = SimpleNamespace(label="m1", setup=SimpleNamespace(member=True), backups=listing)
    url = f"host://m1{folder}" if is_store else f"host://m1{folder}?name={name}"
    assert backup_search.places_on_hosts([host]) == [backup_search.BackupPlace(url, is_store)]


def test_a_namespace_that_exists_is_not_filled_from_a_backup_unasked(world, team_plan):
    world.put(make_object("Namespace", "blog"))
    result, sources = undelete_with_plan(team_plan, "ns/blog", "--yes")
    assert result["exit_code"] == 3
    assert sources == []
    assert result["next"] == [f"runbook undelete ns/blog --plan={team_plan} --output=json --snapshot {PLANNED}"]


def test_no_other_backup_is_taken_if_those_of_the_plan_cannot_be_read(world, team_plan, monkeypatch):
    def open_history(_, source, entry):
        if source == PLANNED:
            raise Refused("no such file", reference="snapshot-unavailable")
        return world.history(source, entry)

    monkeypatch.setattr(DeletionSources, "open_history", open_history)
    result, sources = undelete_with_plan(team_plan, "ns/blog", "--yes")
    assert result["reference"] == "snapshot-unavailable"
    assert sources == []
    assert result["next"][-1].endswith(f"--snapshot {ON_HOST}")


AT_DELETION = f"{ON_HOST}?until=before-delete:ns/blog"


@pytest.fixture
def log_on_host(world, team_plan, monkeypatch):
    """The host's log leads from its backup to the deletion. Returns the history that it builds."""
    world.put(blog := make_object("Namespace", "blog"))
    at_deletion = DeletionHistory(world.database(), [])
    world.delete(blog)
    world.compact()

    def open_history(_, source, entry):
        return at_deletion if source == AT_DELETION else world.history(source, entry)

    monkeypatch.setattr(DeletionSources, "open_history", open_history)
    return at_deletion


def test_a_backup_file_is_brought_forward_with_the_log(team_plan, log_on_host):
    assert undelete_with_plan(team_plan, "ns/blog")[1] == [AT_DELETION]


def test_a_snapshot_is_taken_without_a_log_that_a_stranger_owns(team_plan, log_on_host, monkeypatch):
    note = {"id": STRANGE_OWNER, "saw": "a part of the log is owned by the user 1001", "do": "name another file"}
    monkeypatch.setattr(DeletionSources, "notes_for", lambda _, history: [note] if history is log_on_host else [])
    assert undelete_with_plan(team_plan, "ns/blog")[1] == [ON_HOST]


@pytest.fixture
def uninstalled(world):
    """The namespace blog exists, but two objects in it were deleted."""
    objects = [make_object(kind, "db", {"namespace": "blog"}) for kind in ("Secret", "ConfigMap")]
    world.put(make_object("Namespace", "blog"), *objects)
    world.delete(*objects)


@pytest.mark.parametrize("words", [pytest.param(["--yes"], id="--yes"), pytest.param([], id="no terminal")])
def test_deletions_in_a_namespace_that_exists_are_refused_if_nobody_is_asked(uninstalled, tmp_path, words):
    _, result = undelete("-n", "blog", *words)
    assert result["reference"] == "deletion-not-found"
    assert not list(tmp_path.glob("plans/*"))


def test_deletions_in_a_namespace_that_exists_are_listed_before_the_question(uninstalled, monkeypatch):
    answer_on_terminal(monkeypatch, "no")
    done, result = undelete("-n", "blog")
    assert result["reference"] == "not-confirmed"
    assert "secrets/blog/db" in done.stderr
    assert "configmaps/blog/db" in done.stderr


def test_the_environment_names_the_plan_if_no_host_is_given(team_plan, monkeypatch):
    monkeypatch.setenv("RUNBOOK_PLAN", str(team_plan))
    done = invoke("undelete", "ns/blog", "--output=json")
    assert json.loads(done.stdout.splitlines()[-1])["reference"] == "no-terminal"
    assert str(team_plan) in done.stderr
    assert str(team_plan) not in undelete("ns/shop")[0].stderr


def test_the_run_has_the_digest_of_its_plan_file(tmp_path, monkeypatch):
    digests = []

    def start(prepared, *_):
        digests.append(prepared.digest)
        raise Refused("no run is needed here", reference="host-unreachable")

    monkeypatch.setattr("runbook.operate.run._create_and_run", start)
    undelete("ns/shop", "--yes")
    (file,) = tmp_path.glob("plans/*")
    assert digests == [prepare_run(planfile.load(file, repairs=True)).digest]


def delete_blog_again(world):
    """Give the namespace another life, which only the host's backup has."""
    world.put(blog := make_object("Namespace", "blog"), make_object("Secret", "rotated", {"namespace": "blog"}))
    world.backups[ON_HOST] = world.database()
    world.delete(blog)
    world.compact()


def test_a_copy_that_was_brought_back_loses_to_a_later_version_in_the_backups(world, team_plan):
    world.undelete(f"ns/blog, from: {ON_HOST}")
    delete_blog_again(world)
    _, sources = undelete_with_plan(team_plan, "ns/blog")
    assert sources == [ON_HOST]


def test_an_awaited_copy_and_a_later_version_in_the_backups_need_a_choice(world, team_plan):
    world.save(f"ns/blog, from: {ON_HOST}")
    delete_blog_again(world)
    assert undelete_with_plan(team_plan, "ns/blog", "--yes")[0]["reference"] == "deleted-twice"


@pytest.mark.parametrize("source", [{}, {"snapshot": {"from": PLACEHOLDER}}], ids=["no key", "init's placeholder"])
def test_a_plan_without_a_source_does_not_hide_the_backups_on_the_hosts(team_plan, source):
    plan = json.loads(team_plan.read_text())
    plan["spec"] = {"nodes": plan["spec"]["nodes"], **source}
    team_plan.write_text(json.dumps(plan))
    with pytest.MonkeyPatch.context() as patch:
        opened = []
        open_history = DeletionSources.open_history
        patch.setattr(DeletionSources, "open_history", lambda *words: opened.append(words[1]) or open_history(*words))
        assert undelete_with_plan(team_plan, "ns/blog")[1] == [ON_HOST]
    assert not [source for source in opened if source.startswith("file://")]
