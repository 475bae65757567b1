"""A sample of the scenes of ``benchmarks.copies``, and single scenes that need real disks or logs."""

from itertools import product

import pytest

from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import copy_from_content
from tests.support import seeds
from tests.support.following import FollowedStore
from tests.support.store import FilledStore
from tests.unit.scattered import named_sources, pool, reassurance, without_lab
from tests.unit.scattered.generator import DATA, Placed, Scene, scatter

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def triage(tmp_path_factory):
    with without_lab.triage(pool.make(tmp_path_factory.mktemp("pool"))) as made:
        yield made


def require_faultless_judgement(triage, *placed):
    judgement, text = triage.judged(Scene({one.path: one for one in placed}), searches=False)
    assert not judgement.faults(), text
    return judgement


def place_store(triage, *histories):
    for file, state in triage.pool.shipped.items():
        if state.history in histories:
            kind = {".age": "base", ".log": "log", ".json": "metadata"}[file.suffix]
            yield Placed(f"m1/backup/{file.name}", kind, state, state.at, origin=file)


def test_the_best_copy_is_chosen_and_newer_ones_are_named(triage):
    for number, seed in enumerate(seeds.random_for("scenes").sample(range(2000), 25)):
        judgement, text = triage.judged(scatter(triage.pool, seed), searches=number < 3)
        assert not judgement.faults(), f"seed {seed}\n{judgement.scene}\n{text}"


def test_less_evidence_never_gives_a_more_reassuring_answer(triage):
    for seed in seeds.random_for("named scenes").sample(range(300), 50):
        for scene, answer, faults in reassurance.judge_seed(triage, seed):
            assert not faults, f"seed {seed}\n{scene}\n{answer.text}"


@pytest.mark.parametrize(
    ("history", "path", "kind"),
    [
        pytest.param("foreign", f"{DATA}.old", "set-aside", id="another cluster's data is set aside"),
        pytest.param("empty", DATA, "member", id="an empty cluster is in place"),
    ],
)
def test_a_later_disk_of_another_cluster_does_not_beat_data_that_was_set_aside(triage, history, path, kind):
    *_, other = (one for one in triage.pool.states[history] if one.has_disks)
    ours = Placed(f"m1/{DATA}.bak", "set-aside", triage.pool.states["first"][-1])
    assert require_faultless_judgement(triage, ours, Placed(f"m1/{path}", kind, other)).chosen == ours


def test_a_backup_that_cannot_be_decrypted_does_not_vouch_for_an_empty_cluster(triage):
    *_, empty = (one for one in triage.pool.states["empty"] if one.has_disks)
    aside = Placed(f"m1/{DATA}.bak", "set-aside", triage.pool.states["first"][2])
    placed = (aside, Placed(f"m1/{DATA}", "member", empty), *place_store(triage, "first"))
    judgement, text = triage.judged(Scene({one.path: one for one in placed}, has_key=False), searches=False)
    assert judgement.chosen.state == triage.pool.states["first"][-1], text


def test_a_named_directory_is_read_although_its_dates_are_before_a_set_aside_copy(triage):
    first = triage.pool.states["first"]
    named = Placed("named/etcd-2019-03-01.db", "file", first[-1], first[0].at)
    aside = Placed(f"m1/{DATA}.bak", "set-aside", first[11])
    judgement, text = triage.judged(Scene({one.path: one for one in (named, aside)}, "named"), searches=False)
    assert judgement.chosen == named, text


@pytest.mark.parametrize("form", named_sources.FORMS)
def test_a_named_source_in_any_form_beats_the_copy_from_an_upgrade(triage, form):
    first = triage.pool.states["first"]
    upgrade = Placed(f"m1/{named_sources.UPGRADE}", "set-aside", first[2])
    scene = Scene({upgrade.path: upgrade})
    named_sources.add_named_copy(scene, form, first[-1], first[2], triage.pool.now)
    judgement, text = triage.judged(scene, searches=False)
    assert judgement.chosen == scene.named, text
    assert "no usable backup" not in text


@pytest.mark.parametrize("restored", ["bumped", "unbumped"])
def test_the_shipped_log_from_before_a_restore_is_named_as_older(triage, restored):
    judgement = require_faultless_judgement(triage, *place_store(triage, "first", restored))
    states = triage.pool.states
    assert judgement.chosen.state == states[restored][-1]
    assert judgement.older[0].state == states["first"][-1]


def test_a_shipped_log_at_a_higher_revision_does_not_hide_another_history(triage):
    state = triage.pool.states["first"][-1]
    before = Placed("m2/backup/etcd.db", "file", state, state.at)
    assert require_faultless_judgement(triage, before, *place_store(triage, "unbumped")).older == (before,)


def test_a_plan_can_name_the_log_of_revisions_that_were_used_twice(triage, tmp_path):
    for one in place_store(triage, "first", "unbumped"):
        one.write(tmp_path)
    *_, base = (one for one in place_store(triage, "first") if one.kind == "base")
    site, last = FollowedStore(tmp_path, ()), triage.pool.states["first"][-1]
    site.shelf, site.keys = FilledStore(tmp_path / "m1/backup"), {"identityFile": str(triage.pool.key)}
    with local_snapshot(site.plan(f"latest&name={base.origin.name}&until={last.revision}"), None) as plan:
        built = content.read(plan.snapshot.path)
    assert built.revision == last.revision
    assert built.renewed == last.at


def test_no_snapshot_seems_to_continue_one_that_has_not_led_to_it(triage):
    states = [state for history in triage.pool.states.values() for state in history]
    copies = {state: copy_from_content(state.home.name, content.read(state.snapshot)) for state in states}
    for later, earlier in product(states, repeat=2):
        seems_to = lineage.continues(copies[later], copies[earlier])
        if later.history in (earlier.history, "new-ca", "bumped"):
            assert seems_to == later.continues(earlier), (later, earlier)
        else:
            assert not seems_to or later.continues(earlier), (later, earlier)


def test_a_packed_backup_in_a_dated_folder_raises_no_doubt(triage):
    assert not triage.judged(scatter(triage.pool, 970), searches=False)[0].faults()


def place_backup(triage, history):
    state = triage.pool.states[history][-1]
    return Placed(f"m1/backup/{history}/etcd.db", "file", state, state.at)


@pytest.mark.parametrize("clone", pool.CLONES)
@pytest.mark.parametrize("kind", ["member", "file"])
def test_a_clone_does_not_beat_the_original(triage, clone, kind):
    original = place_backup(triage, "first")
    if kind == "member":
        original = Placed(f"m3/{DATA}", kind, original.state)
    assert require_faultless_judgement(triage, original, place_backup(triage, clone)).chosen == original


@pytest.mark.parametrize("history", ["first", "new-ca", "bumped", "unbumped", "rolled-back"])
def test_a_later_backup_beats_a_stale_survivor(triage, history):
    stale = Placed(f"m3/{DATA}", "member", triage.pool.states["first"][11])
    later = place_backup(triage, history)
    assert require_faultless_judgement(triage, stale, later).chosen == later


def test_between_a_rebuilt_cluster_and_the_former_one_a_person_chooses(triage):
    files = [place_backup(triage, "rebuilt"), place_backup(triage, "first")]
    judgement = require_faultless_judgement(triage, *files)
    assert judgement.asks is True
    assert judgement.newer == files
