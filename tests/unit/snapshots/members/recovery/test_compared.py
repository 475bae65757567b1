"""The comparison of a member's last keys with the snapshot, on fixed copies: "nothing" needs the proof."""

from dataclasses import replace

import pytest

from runbook.snapshots.members.recovery.at_the_stop import compare_keys, read_stored_keys
from tests.support.snapshot_file import keyspace, snapshot

OLD, BRIEF, AFTER, LATE = (b"/registry/configmaps/a/" + name for name in (b"old", b"brief", b"after", b"late"))
HISTORY = [(2, OLD, b"v"), (3, BRIEF, b"v"), (4, BRIEF, None), (5, OLD, b"w"), (6, LATE, b"v")]
COMPACTED = HISTORY[3:]


@pytest.fixture
def keys(tmp_path):
    def read(history):
        path = tmp_path / "copy.db"
        path.write_bytes(snapshot(keyspace(history, created_before={OLD: 2})))
        with path.open("rb") as file:
            return read_stored_keys(file)

    return read


@pytest.mark.parametrize(
    ("member", "restored", "created", "changed", "is_doubtful"),
    [
        pytest.param(HISTORY, HISTORY, [], [], False, id="the same"),
        pytest.param([*HISTORY, (7, AFTER, b"v")], HISTORY, [AFTER], [], False, id="ahead"),
        pytest.param(HISTORY[:2], HISTORY, [], [], False, id="behind, with an object that was deleted later"),
        pytest.param(HISTORY[:4], COMPACTED, [], [], False, id="behind, after the compaction"),
        pytest.param([HISTORY[0], (3, AFTER, b"v")], HISTORY, [AFTER], [], False, id="a revision used again"),
        pytest.param([HISTORY[0], (3, OLD, b"x")], HISTORY, [], [OLD], False, id="used again for a change"),
        pytest.param([HISTORY[0], (3, AFTER, b"v")], COMPACTED, [AFTER], [OLD], True, id="the proof is compacted"),
    ],
)
def test_created_and_changed_keys_that_the_snapshot_lacks_are_listed(
    keys, member, restored, created, changed, is_doubtful
):
    loss = compare_keys("m1", keys(member), keys(restored))
    assert list(loss.changes.created) == created
    assert list(loss.changes.changed) == changed
    assert bool(loss.doubt) == is_doubtful


@pytest.mark.parametrize(
    ("index", "revision", "was_restored"),
    [
        pytest.param(50, 6, False, id="the same data"),
        pytest.param(60, 9, False, id="an entry for each new revision"),
        pytest.param(4, 6, True, id="the log began anew"),
        pytest.param(60, 10**9, True, id="the revision was bumped"),
    ],
)
def test_data_from_a_later_restore_is_recognised(keys, index, revision, was_restored):
    restored = replace(keys(HISTORY), index=50)
    assert compare_keys("m1", replace(restored, index=index, revision=revision), restored).was_restored == was_restored
