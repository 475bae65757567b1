"""A refusal of `undelete` or `revert` advises a command that gets further. No run starts: the question is the goal."""

import shlex
from types import SimpleNamespace

import pytest

from runbook.base.errors import Refused
from runbook.revert.checks.reverts import Revertible
from runbook.revert.preparation.deletion_sources import DeletionSources
from tests.support.deleted_shop import make_object
from tests.support.driver.in_process import invoke
from tests.support.following_advice import reference_of
from tests.unit.revert.test_command import ON_HOST, PLANNED, team_plan, without_a_run  # noqa: F401 - fixtures

ASKS = "no-terminal"
BACKUP = "/backups/old.db"
REVERT = ("revert", "cm/shop/changed", "--host=cp1", "--yes")


def refuse(reference, *words):
    typed = invoke(*words)
    assert reference_of(typed) == reference, typed.output
    return typed


def follow(refused, until=ASKS, **placeholders):
    """Type the first advised command. One that is not the refused command must ask again, also after `--yes`."""
    _, *words = (placeholders.get(word, word) for word in shlex.split(refused.next[0].command))
    return refuse(until, *words)


def test_a_deletion_that_etcd_has_forgotten(world):
    world.put(blog := make_object("Namespace", "blog"))
    world.backups[PLANNED] = world.database()
    world.delete(blog)
    world.compact()
    follow(refuse("deletion-not-found", "undelete", "ns/blog", "--host=cp1", "--yes"), URL=PLANNED)


def test_backups_that_cannot_be_read(world, team_plan):  # noqa: F811
    def open_history(_, source, entry):
        if source == PLANNED:
            raise Refused("no such file", reference="snapshot-unavailable")
        return world.history(source, entry)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(DeletionSources, "open_history", open_history)
        refused = refuse("snapshot-unavailable", "undelete", "ns/blog", f"--plan={team_plan}")
    follow(refused)


def test_a_namespace_that_exists_again(world, team_plan):  # noqa: F811
    world.put(make_object("Namespace", "blog"))
    refused = refuse("deletion-not-found", "undelete", "ns/blog", f"--plan={team_plan}", "--yes")
    assert follow(refused, until="").exit_code == 0


@pytest.fixture
def mistake(world, monkeypatch):
    """The revisions before and after a ConfigMap was changed. The backup has the state before."""

    def check(plan, _, **options):
        return SimpleNamespace(findings=world.judged(Revertible(), plan), build_refusal=lambda: None)

    monkeypatch.setattr("runbook.operate.run.run_first_checks", check)
    world.put(make_object("Namespace", "shop"), make_object("ConfigMap", "changed", data={"value": "good"}))
    before = str(world.writes[-1][0])
    world.backups[BACKUP] = world.database()
    world.put(make_object("ConfigMap", "changed", data={"value": "bad"}))
    return SimpleNamespace(before=before, after=str(world.writes[-1][0]))


def test_a_revert_of_a_mistyped_name(mistake):
    follow(refuse("object-not-found", "revert", "cm/shop/chnged", "--to", mistake.before, "--host=cp1", "--yes"))


def test_a_revert_with_swapped_moments(mistake):
    follow(refuse("revert-moments", *REVERT, "--to", mistake.after, "--through", mistake.before))


def test_a_revert_to_a_compacted_moment(world, mistake):
    world.compact()
    refused = refuse("moment-outside-window", *REVERT, "--to", mistake.before)
    assert refused.next[0].command.endswith(f"--to {mistake.before} --snapshot URL")


def test_a_revert_from_another_clusters_backup(world, mistake):
    own = world.live[b"/registry/namespaces/kube-system"]
    world.put(make_object("Namespace", "kube-system"))
    world.backups["/other.db"] = world.database()
    world.put(own)
    follow(refuse("revert-other-cluster", *REVERT, "--snapshot", "/other.db"), URL=BACKUP)
