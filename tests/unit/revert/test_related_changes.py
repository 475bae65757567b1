"""`runbook revert --change` decides about each related change, and `history --change` shows one."""

import io
import json
import shlex
from types import SimpleNamespace

import pytest

from runbook.operate.forks.earlier_logs import LogSearch
from runbook.plan.file import load as planfile
from runbook.revert.preparation import deleted_objects
from tests.support.deleted_shop import make_object
from tests.support.driver.in_process import invoke
from tests.support.made_log import MadeLog
from tests.unit.revert.test_revert import list_work, mark_revision
from tests.unit.revert.test_revert_change import delete, put, shop  # noqa: F401 - a fixture
from tests.unit.revert.world import answer_on_terminal, use_made_hosts


def use_log(monkeypatch, log):
    def open_logs(search, *, allows_window):
        opened = log.as_change_log(whole_since=log.now if allows_window else 0)  # that window is too short
        search.stack.callback(opened.writes.close)
        return [opened]

    use_made_hosts(monkeypatch)
    monkeypatch.setattr(LogSearch, "open_logs", open_logs)


@pytest.fixture
def changes(shop, monkeypatch, tmp_path):  # noqa: F811
    """A sync has changed the prices. At the same time, somebody has deleted another ConfigMap."""
    monkeypatch.chdir(tmp_path)
    log = MadeLog(revision=mark_revision(shop) - 3)
    log.write("configmaps/shop/prices")
    log.wait(60)
    sync = log.write("configmaps/shop/prices", "argocd")
    put(shop, "prices", value="bad", other="old")
    deletion = log.delete("configmaps/shop/access")
    delete(shop, "access")
    use_log(monkeypatch, log)
    return SimpleNamespace(sync=str(sync), deletion=str(deletion))


def write_plan(number, *words):
    return invoke("revert", "--change", number, "--host=cp1", "-o", "revert.yaml", "--output=json", *words)


def list_planned_work(tmp_path):
    plan = planfile.load(tmp_path / "revert.yaml", repairs=True)
    return list_work(deleted_objects.capture_deleted_objects(plan, io.StringIO()).deleted_objects)


BOTH = {"prices": "update", "access": "create"}
ONLY_THE_SYNC = {"prices": "update"}


@pytest.mark.parametrize("words", [pytest.param(["--yes"], id="--yes"), pytest.param([], id="no terminal")])
def test_a_related_change_is_refused_if_nobody_is_asked(changes, tmp_path, words):
    result = json.loads(write_plan(changes.sync, *words).stdout)
    assert result["exit_code"] == 3
    assert result["reference"] == "related-changes"
    assert not (tmp_path / "revert.yaml").exists()


@pytest.mark.parametrize(
    ("place", "work"), [pytest.param(0, BOTH, id="--change"), pytest.param(1, ONLY_THE_SYNC, id="--keep")]
)
def test_both_printed_commands_work_after_a_compaction(changes, world, tmp_path, place, work):
    command = json.loads(write_plan(changes.sync).stdout)["next"][place]
    world.compact()
    done = invoke(*shlex.split(command)[1:])
    assert done.exit_code == 0, done.output
    assert list_planned_work(tmp_path) == work


@pytest.mark.parametrize(
    ("answers", "work"),
    [
        pytest.param(["yes"], BOTH, id="yes"),
        pytest.param(["no"], ONLY_THE_SYNC, id="no"),
        pytest.param(["", "maybe", "Y"], BOTH, id="only a clear answer counts"),
    ],
)
def test_on_a_terminal_the_answer_decides(changes, monkeypatch, tmp_path, answers, work):
    answer_on_terminal(monkeypatch, *answers)
    done = write_plan(changes.sync)
    assert "configmaps/shop/access" in done.stderr
    assert list_planned_work(tmp_path) == work


def test_a_change_that_the_named_objects_exclude_needs_no_decision(changes, tmp_path):
    write_plan(changes.sync, "cm/shop/prices")
    assert list_planned_work(tmp_path) == ONLY_THE_SYNC


@pytest.mark.parametrize(("words", "deletes"), [([], True), (["--keep-new"], False)])
def test_the_plan_deletes_new_objects_unless_they_shall_stay(changes, tmp_path, words, deletes):
    write_plan(changes.sync, "--keep", changes.deletion, *words)
    assert planfile.load(tmp_path / "revert.yaml", repairs=True).repair[0].delete_new == deletes


@pytest.fixture
def silent_cp2(changes, monkeypatch):
    open_logs = LogSearch.open_logs

    def open_logs_without_cp2(search, *, allows_window):
        search.problems[:] = ["No answer from cp2."]
        return open_logs(search, allows_window=allows_window)

    monkeypatch.setattr(LogSearch, "open_logs", open_logs_without_cp2)


@pytest.mark.usefixtures("silent_cp2")
def test_a_host_without_an_answer_is_named_once_in_a_refusal(changes):
    refused = write_plan("1000")
    assert refused.exit_code == 3
    assert refused.stderr.count("No answer from cp2.") == 1


@pytest.mark.usefixtures("silent_cp2")
def test_a_host_without_an_answer_is_named_once_before_the_question(changes, monkeypatch):
    answer_on_terminal(monkeypatch, "no")
    before_question = write_plan(changes.sync).stderr.partition("configmaps/shop/access")[0]
    assert before_question.count("No answer from cp2.") == 1


def test_a_change_cannot_be_both_reverted_and_kept(changes):
    assert write_plan(changes.sync, "--keep", changes.sync).exit_code == 2


def make_deployment(config_map):
    container = {"name": "web", "envFrom": [{"configMapRef": {"name": config_map}}]}
    return make_object("Deployment", "web", {"uid": "web"}, spec={"template": {"spec": {"containers": [container]}}})


def test_a_much_later_change_is_related_if_it_has_deleted_what_a_reverted_object_needs(shop, monkeypatch, tmp_path):  # noqa: F811
    monkeypatch.chdir(tmp_path)
    shop.put(make_deployment("pruned"))
    log = MadeLog(revision=mark_revision(shop) - 3)
    log.write("deployments/shop/web")
    log.wait(60)
    sync = log.write("deployments/shop/web", "argocd")
    shop.put(make_deployment("prices"))
    log.wait(900)
    pruning = log.delete("configmaps/shop/pruned")
    delete(shop, "pruned")
    use_log(monkeypatch, log)
    including, _ = json.loads(write_plan(str(sync)).stdout)["next"]
    assert including.endswith(f"--change {pruning}")


def show_change(number):
    return json.loads(invoke("history", "--change", number, "--host=cp1", "--output=json").stdout)


def test_history_shows_the_objects_the_fields_and_the_related_changes(changes):
    shown = show_change(changes.sync)
    assert [one["object"] for one in shown["objects"]] == ["configmaps/shop/prices"]
    assert [one["number"] for one in shown["related"]] == [int(changes.deletion)]
    assert '"bad" -> "good"' in invoke("history", "--change", changes.sync, "--host=cp1").stdout


def test_history_saves_the_objects_for_a_revert_after_a_compaction(changes, world, tmp_path):
    show_change(changes.sync)
    world.compact()
    write_plan(changes.sync, "--change", changes.deletion)
    assert list_planned_work(tmp_path) == BOTH


def test_history_lists_the_objects_also_if_no_source_has_the_earlier_state(changes, world):
    world.compact()
    shown = show_change(changes.sync)
    assert shown["objects"]
    assert shown["changed"] is None


def test_a_saved_copy_can_be_named_as_the_source_of_its_change(changes, world, tmp_path):
    words = (changes.sync, "--keep", changes.deletion)
    write_plan(*words)
    (copy,) = tmp_path.glob("deleted/*")
    world.compact()
    done = write_plan(*words, "--force", f"--snapshot={copy}")
    assert done.exit_code == 0, done.output
    assert list_planned_work(tmp_path) == ONLY_THE_SYNC


def test_history_saves_a_change_that_has_only_created_an_object(shop, monkeypatch, tmp_path):  # noqa: F811
    monkeypatch.chdir(tmp_path)
    log = MadeLog(revision=mark_revision(shop) - 1)
    number = log.write("configmaps/shop/extra", "argocd")
    put(shop, "extra", value="new")
    use_log(monkeypatch, log)
    assert "- configmap/shop/extra" in invoke("history", "--change", str(number), "--host=cp1").stdout
    shop.compact()
    assert write_plan(str(number)).exit_code == 0


def test_a_copy_without_an_unreadable_object_does_not_stand_for_the_whole_change(shop, monkeypatch, tmp_path):  # noqa: F811
    monkeypatch.chdir(tmp_path)
    shop.put(make_object("Secret", "db", stored=b"k8s:enc:aescbc:v1:gone:old"))
    log = MadeLog(revision=mark_revision(shop) - 1)
    number = log.write("configmaps/shop/prices", "argocd")
    log.write("secrets/shop/db", "argocd")
    put(shop, "prices", value="bad", other="old")
    shop.put(make_object("Secret", "db", stored=b"k8s:enc:aescbc:v1:gone:new"))
    del shop.live[b"/registry/secrets/shop/db"]  # the API server cannot read it either
    use_log(monkeypatch, log)
    assert show_change(str(number))["why_no_fields"] is None
    shop.compact()
    assert write_plan(str(number)).exit_code == 3
