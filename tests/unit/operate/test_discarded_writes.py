"""What the question of a rollback counts."""

import contextlib
import json
from collections.abc import Mapping, Sequence
from types import SimpleNamespace

import pytest

from runbook.base.errors import Refused
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.consent import discarded_writes
from runbook.operate.consent.discarded_writes import DiscardedWrites, count_discarded
from runbook.operate.replay import replay
from runbook.operate.wrap_up.replaced_run import require_own_data
from runbook.plan.generation import FIRST_GENERATION, Generation
from runbook.plan.stakes import ServiceLevel
from runbook.plan.step import Command, Result
from runbook.plan.time_limit import TIMED_OUT
from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.stamps import Stamp
from tests.support.driver.fake import FakeDriver
from tests.support.fake.sessions import PROCEDURE, RUN_INPUTS, plan
from tests.support.journal_lines import HEADER, line

FIGURES = '{"hash": 1, "revision": 50, "totalKey": 1, "totalSize": 1}'
OLD_KEYS = {b"/registry/secrets/a/c": Stamp(3, 3), b"/registry/pods/a/d": Stamp(4, 4)}
NONE = Changes([], [], [], [])


def format_key(kind: str, name: str, *, created: int, changed: int) -> str:
    return f"{kind} {created} {changed} {name}"


def format_listing(*keys: str, revision: int, has_leader: bool = True, has_timed_out: bool = False) -> str:
    """Return what a member prints when it is asked for its keys."""
    start = ["plain"] if has_leader else ["plain", "leaderless"]
    end = [f"page {revision} 1 more", "late"] if has_timed_out else [f"page {revision} 1 end"]
    return "\n".join([*start, *keys, *end])


def format_failed_listing(*, why: str) -> str:
    return f"plain\nfailed {why}"


UNCHANGED = (format_key("secrets", "a/c", created=3, changed=3), format_key("pods", "a/d", created=4, changed=4))
CASES = {
    "nothing was written": (
        lambda began: format_listing(*UNCHANGED, revision=began),
        DiscardedWrites(0, NONE, ServiceLevel.ETCD),
    ),
    "the writes changed no object": (
        lambda began: format_listing(*UNCHANGED, revision=began + 9),
        DiscardedWrites(9, NONE, ServiceLevel.ETCD),
    ),
    "objects were created, changed and deleted": (
        lambda began: format_listing(
            format_key("pods", "a/b", created=began + 9, changed=began + 9),
            format_key("secrets", "a/c", created=3, changed=began + 9),
            revision=began + 9,
        ),
        DiscardedWrites(
            9,
            Changes([b"/registry/pods/a/b"], [b"/registry/secrets/a/c"], [b"/registry/pods/a/d"], []),
            ServiceLevel.ETCD,
        ),
    ),
    "the listing times out": (
        lambda began: format_listing(revision=began + 9, has_timed_out=True),
        DiscardedWrites(9, None, ServiceLevel.ETCD),
    ),
    "etcd does not answer": (
        lambda _: format_failed_listing(why="no answer"),
        DiscardedWrites(service=ServiceLevel.DOWN),
    ),
}
"""The listing, given the revision at which the current data began, and what is counted from that listing."""


@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize(
    ("back", "began"),
    [
        pytest.param(FIRST_GENERATION, 1_000_000_050, id="after the restore"),
        pytest.param(Generation(1, revision=70, bump=500), 570, id="after a rollback"),
    ],
)
def test_the_writes_that_a_rollback_would_discard_are_counted(case, back, began, monkeypatch):
    list_keys, expected = CASES[case]
    monkeypatch.setattr(discarded_writes, "read_set_aside_keys", lambda *_: OLD_KEYS)

    def ask(asks: Mapping[str, Sequence[Command]]) -> dict[str, list[Result]]:
        keys = list_keys(began)
        return {
            host: [Result(0, FIGURES if command.argv[0] == "cat" else keys) for command in asks[host]] for host in asks
        }

    history = RunHistory(PROCEDURE.effects, generation=back)
    assert count_discarded(plan(), RUN_INPUTS, history, SimpleNamespace(ask=ask)) == expected


def test_old_data_that_cannot_be_read_leaves_the_objects_unknown() -> None:
    def ask(asks):
        return {host: [Result(0, format_listing(revision=579))] * len(asks[host]) for host in asks}

    history = RunHistory(PROCEDURE.effects, generation=Generation(1, revision=70, bump=500))
    writes = count_discarded(plan(), RUN_INPUTS, history, SimpleNamespace(ask=ask))
    assert writes == DiscardedWrites(9, None, ServiceLevel.ETCD)


def test_each_case_has_its_own_words() -> None:
    assert len({writes.describe() for _, writes in CASES.values()}) == len(CASES)


def test_silent_hosts_do_not_show_that_etcd_is_down() -> None:
    hosts = SimpleNamespace(ask=lambda asks: {host: [Result(None)] * len(asks[host]) for host in asks})
    assert count_discarded(plan(), RUN_INPUTS, RunHistory(PROCEDURE.effects), hosts).service is None


def test_a_member_without_a_leader_does_not_show_that_the_silent_ones_took_no_write() -> None:
    def ask(asks):
        answers = {host: [Result(None)] * len(asks[host]) for host in asks}
        keys = format_listing(revision=570, has_leader=False)
        return answers | {"m1": [Result(0, FIGURES if c.argv[0] == "cat" else keys) for c in asks.get("m1", ())]}

    history = RunHistory(PROCEDURE.effects, generation=Generation(1, revision=70, bump=500))
    writes = count_discarded(plan(), RUN_INPUTS, history, SimpleNamespace(ask=ask))
    assert writes == DiscardedWrites(service=ServiceLevel.DOWN)


@pytest.mark.parametrize(
    ("unfinished_jobs", "is_said"),
    [pytest.param([b"/registry/jobs/a/b"], True, id="a Job differs"), pytest.param([], False, id="no Job differs")],
)
@pytest.mark.parametrize("revisions", [pytest.param(9, id="counted"), pytest.param(None, id="not counted")])
def test_the_question_says_that_the_state_of_the_returning_jobs_is_unknown(revisions, unfinished_jobs, is_said):
    changes = Changes(changed=[b"/registry/secrets/a/c", *unfinished_jobs], unfinished_jobs=unfinished_jobs)
    assert ("It is unknown which Jobs" in DiscardedWrites(revisions, changes).describe()) == is_said


@pytest.mark.parametrize(
    ("about_the_data", "goes_on"),
    [
        pytest.param(Result(0, ""), True, id="the data is from this run"),
        pytest.param(Result(TIMED_OUT), True, id="the question about the data times out"),
        pytest.param(Result(0, "the data has been replaced"), False, id="a later restore has replaced the data"),
    ],
)
def test_a_rollback_is_refused_before_the_question_only_if_its_data_was_replaced(about_the_data, goes_on):
    hosts = SimpleNamespace(ask=lambda asks: {host: [about_the_data] * len(asks[host]) for host in asks})
    history = replay([line("run", 0, **HEADER)])
    with contextlib.nullcontext() if goes_on else pytest.raises(Refused, match="cannot be rolled back"):
        require_own_data(plan(), RUN_INPUTS, history, hosts)


@pytest.mark.slow
@pytest.mark.parametrize(
    "returns", [pytest.param(False, id="a late rollback"), pytest.param(True, id="a return to the restored data")]
)
def test_a_rollback_that_asks_nobody_names_its_loss_before_the_outage(returns, tmp_path, monkeypatch):
    responder = FakeDriver(tmp_path, monkeypatch)
    responder.restore()
    if returns:
        responder.runbook("rollback", "--discard-writes")
    writes = DiscardedWrites(9, Changes(created=[b"/registry/configmaps/shop/orders"]), ServiceLevel.ETCD)
    monkeypatch.setattr(discarded_writes, "count_discarded", lambda *_: writes)

    options = ["--to-restored"] if returns else []
    printed = responder.runbook("rollback", "--discard-writes", *options, "--output", "json").stdout

    events = [json.loads(line) for line in printed.splitlines()]
    outage = [event.get("step") for event in events].index("StopApiServers")
    assert any("configmaps/shop/orders" in event["message"] for event in events[:outage])
