"""What the dry run predicts equals what the result reports, and both equal the real difference between the databases.

Each life goes through every kind of restore in a random order, so most of them follow an earlier restore.
``RUNBOOK_SEED`` draws other lives.
"""

import pytest

from runbook.snapshots.comparison.count import LossCount
from runbook.snapshots.comparison.hazards import parse_hazards
from runbook.snapshots.comparison.summary import summarize
from tests.support.final_count import count, stop
from tests.support.generated_histories import Life, assess_rollback_to, find_real_difference, read_objects, run_dry
from tests.support.members import cluster
from tests.support.seeds import random_for

pytestmark = pytest.mark.slow

LIVES = 4
AFTER_A_RESTORE = ("snapshot", "moment of the present history", "moment of an earlier history", "rollback")


def choose_source(life, kind):
    if kind == "snapshot":
        return life.rng.choice(life.snapshots)
    if kind == "moment of the present history":
        return life.build_from_log(life.member, life.rng.choice(life.moments))
    if kind == "moment of an earlier history":
        member, moments = life.rng.choice(life.earlier)
        return life.build_from_log(member, life.rng.choice(moments))
    old_member, _ = life.earlier[-1]
    return life.build_from_log(old_member)


@pytest.mark.parametrize("number", range(LIVES))
def test_the_prediction_and_the_result_equal_the_real_difference(number, tmp_path):
    rng = random_for(f"life {number}")
    kinds = [AFTER_A_RESTORE[number % 2], *rng.sample(AFTER_A_RESTORE, len(AFTER_A_RESTORE))]
    with cluster() as (first,):
        life = Life(first, rng)
        for kind in kinds:
            life.write()
            life.save_snapshot()
            life.write()
            replaced = life.member
            before = read_objects(replaced)
            listing = life.list_keys()
            stop([replaced])
            source = choose_source(life, kind)
            old_member = life.earlier[-1][0] if life.earlier else None
            life.restore(source)
            truth = find_real_difference(before, read_objects(life.member))

            if kind == "rollback":
                assert assess_rollback_to(old_member, listing, tmp_path) == truth, kind
                result = count([replaced], source.path)
            else:
                findings = run_dry(source, listing)
                expected = summarize(truth)
                for figure in ("created", "changed", "deleted", "kinds", "namespaces"):
                    assert findings[0].data[figure] == expected[figure], kind
                hazards = parse_hazards(finding.data for finding in findings)
                assert hazards == LossCount.from_stored(expected).hazards, kind
                is_set_aside = kind == "moment of an earlier history"
                result = count([replaced], source.path, source.report, set_aside=is_set_aside)
            assert summarize(result.changes) == summarize(truth), kind
            assert result.changes.lines() == truth.lines(), kind
