"""What the question of a rollback counts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import SimpleNamespace

import pytest

from runbook.comparison.changes import Changes
from runbook.comparison.stamps import Stamp
from runbook.model.generation import FIRST_GENERATION, Generation
from runbook.model.stakes import ServiceLevel
from runbook.model.step import Command, Result
from runbook.operate.consent import discarded_writes
from runbook.operate.consent.discarded_writes import DiscardedWrites, count_discarded
from runbook.runs.run_history import RunHistory
from tests.support.fake.sessions import PROCEDURE, RUN_INPUTS, plan

FIGURES = '{"hash": 1, "revision": 50, "totalKey": 1, "totalSize": 1}'
OLD_KEYS = {b"/registry/secrets/a/c": Stamp(3, 3), b"/registry/pods/a/d": Stamp(4, 4)}
UNCHANGED = "secrets 3 3 a/c\npods 4 4 a/d\n"
NONE = Changes([], [], [], [])
CASES = {
    UNCHANGED + "page {began} 1 end": DiscardedWrites(0, NONE, ServiceLevel.ETCD),
    UNCHANGED + "page {now} 1 end": DiscardedWrites(9, NONE, ServiceLevel.ETCD),
    "pods {now} {now} a/b\nsecrets 3 {now} a/c\npage {now} 1 end": DiscardedWrites(
        9,
        Changes([b"/registry/pods/a/b"], [b"/registry/secrets/a/c"], [b"/registry/pods/a/d"], []),
        ServiceLevel.ETCD,
    ),
    "page {now} 1 more\nlate": DiscardedWrites(9, None, ServiceLevel.ETCD),
    "failed no answer": DiscardedWrites(service=ServiceLevel.DOWN),
}


@pytest.mark.parametrize("listing", CASES)
@pytest.mark.parametrize(
    ("back", "began"), [(FIRST_GENERATION, 1_000_000_050), (Generation(1, revision=70, bump=500), 570)]
)
def test_the_writes_that_a_rollback_would_discard_are_counted(listing, back, began, monkeypatch):
    monkeypatch.setattr(discarded_writes, "read_set_aside_keys", lambda *_: OLD_KEYS)

    def ask(asks: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
        keys = f"plain\n{listing.format(began=began, now=began + 9)}"
        return {
            host: [Result(0, FIGURES if command.argv[0] == "cat" else keys) for command in asks[host]] for host in asks
        }

    history = RunHistory(PROCEDURE.effects, generation=back)
    assert count_discarded(plan(), RUN_INPUTS, history, SimpleNamespace(ask=ask)) == CASES[listing]


def test_old_data_that_cannot_be_read_leaves_the_objects_unknown() -> None:
    def ask(asks):
        return {host: [Result(0, "plain\npage 579 1 end")] * len(asks[host]) for host in asks}

    history = RunHistory(PROCEDURE.effects, generation=Generation(1, revision=70, bump=500))
    writes = count_discarded(plan(), RUN_INPUTS, history, SimpleNamespace(ask=ask))
    assert writes == DiscardedWrites(9, None, ServiceLevel.ETCD)


def test_each_case_has_its_own_words() -> None:
    assert len({writes.describe() for writes in CASES.values()}) == len(CASES)


def test_silent_hosts_do_not_show_that_etcd_is_down() -> None:
    hosts = SimpleNamespace(ask=lambda asks: {host: [Result(None)] * len(asks[host]) for host in asks})
    assert count_discarded(plan(), RUN_INPUTS, RunHistory(PROCEDURE.effects), hosts).service is None


def test_a_member_without_a_leader_does_not_show_that_the_silent_ones_took_no_write() -> None:
    def ask(asks):
        answers = {host: [Result(None)] * len(asks[host]) for host in asks}
        keys = "plain\nleaderless\npage 570 1 end"
        return answers | {"m1": [Result(0, FIGURES if c.argv[0] == "cat" else keys) for c in asks.get("m1", ())]}

    history = RunHistory(PROCEDURE.effects, generation=Generation(1, revision=70, bump=500))
    writes = count_discarded(plan(), RUN_INPUTS, history, SimpleNamespace(ask=ask))
    assert writes == DiscardedWrites(service=ServiceLevel.DOWN)


@pytest.mark.parametrize(
    ("unfinished_jobs", "is_said"),
    [pytest.param([b"/registry/jobs/a/b"], True, id="a Job differs"), pytest.param([], False, id="no Job differs")],
)
def test_the_question_says_that_the_state_of_the_returning_jobs_is_unknown(unfinished_jobs, is_said):
    changes = Changes(changed=[b"/registry/secrets/a/c", *unfinished_jobs], unfinished_jobs=unfinished_jobs)
    assert ("It is unknown which Jobs" in DiscardedWrites(9, changes).describe()) == is_said
