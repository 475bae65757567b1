"""Asking: once, or again and again; in stages, confirmed at the end, each host with its own deadline."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import pytest

from runbook.engine.probing import POLL_INTERVAL, ask_if_done_or_ready, ask_once, ask_until
from runbook.hosts.programs.clients import etcdctl, kubectl
from runbook.plan.reason import BUMP_TOO_SMALL, NOT_DONE, Reason
from runbook.plan.states import YES, HostAnswer, ProbeVerdict, judge_answer, main_reason_code
from runbook.plan.step import EMPTY_PROBE, Command, Probe, Result, RunInputs, Target, probe
from runbook.plan.time_limit import TIMED_OUT
from runbook.plan.timeouts import CLIENT_START_SECONDS, has_timed_out, with_longer_timeout
from runbook.plan.transport import CommandRecorder
from tests.support.fake.clock import FakeClock
from tests.support.healthy_cluster import PLAN

OK, NO, LOST = Result(0), Result(1, err="not yet"), Result(None, err="the connection was lost")


class Answers:
    """Hosts that answer each question from its own list; the last answer stays."""

    def __init__(self, answers: dict[tuple[str, str], list[Result]]) -> None:
        self.answers = answers
        self.asked: list[dict[str, list[str]]] = []

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        self.asked.append({host: [str(command.argv[0]) for command in commands] for host, commands in asks.items()})
        return {
            host: tuple(self._next(host, str(command.argv[0])) for command in commands)
            for host, commands in asks.items()
        }

    def _next(self, host: str, question: str) -> Result:
        left = self.answers.get((host, question), [OK])
        return left.pop(0) if len(left) > 1 else left[0]

    def act(self, actions: object, key: str, recorder: CommandRecorder) -> dict[str, Result]:
        raise AssertionError("asking changes nothing")

    def wait_idle_and_claim(self, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        raise AssertionError("asking changes nothing")

    def close(self) -> None:
        """Nothing."""


def questions(*names: str, within: float = 0.0) -> Probe:
    """One question each; a name in capitals is a slow one's."""
    found = Probe()
    for name in names:
        found &= probe(name, Command((name,)), lambda result: "" if result.ok else result.err, slow=name.isupper())
    return found.within(within)


def test_the_first_failed_question_gives_the_verdict_of_the_host() -> None:
    hosts = Answers({("m1", "b"): [NO], ("m1", "c"): [LOST]})
    answers = ask_once(hosts, {"m1": questions("a", "b", "c"), "m2": questions("a")})
    assert (answers["m1"].verdict, answers["m1"].reason_text) == (ProbeVerdict.NO, "not yet")
    assert answers["m2"] == YES
    assert hosts.asked == [{"m1": ["a", "b", "c"], "m2": ["a"]}], "one round trip"


def test_later_questions_are_skipped_once_a_slow_question_has_failed() -> None:
    """A member without a quorum lets each of them run out of time: a minute and a half in the outage."""
    probe_ = questions("a", "b", "c", "D", "e", "f", "G")
    hosts = Answers({("m1", "D"): [NO]})
    answers = ask_once(hosts, {"m1": probe_, "m2": probe_, "m3": questions("a")})
    assert answers == {"m1": judge_answer(probe_.questions[3], NO), "m2": YES, "m3": YES}
    assert [asked["m2"] for asked in hosts.asked] == [["a", "b", "c"], ["D"], ["e", "f"], ["G"]]
    assert [asked.get("m1") for asked in hosts.asked] == [["a", "b", "c"], ["D"], None, None]


def test_a_host_that_does_not_answer_is_unknown_and_never_no() -> None:
    assert ask_once(Answers({("m1", "a"): [LOST]}), {"m1": questions("a")})["m1"].verdict is ProbeVerdict.UNKNOWN


def test_an_empty_probe_passes_without_asking_the_host() -> None:
    hosts = Answers({})
    assert ask_once(hosts, {"m1": EMPTY_PROBE}) == {"m1": YES}
    assert ask_until(hosts, {"m1": EMPTY_PROBE.within(5)}, FakeClock(100.0)) == {"m1": YES} or hosts.asked
    assert ask_once(hosts, {}) == {}


def test_whether_it_is_done_and_whether_it_may_begin_take_one_round_trip() -> None:
    hosts = Answers({("m1", "done"): [NO], ("m2", "done"): [OK], ("m3", "done"): [NO], ("m3", "a"): [NO]})
    every = ("m1", "m2", "m3")
    answers, began = ask_if_done_or_ready(
        hosts, dict.fromkeys(every, questions("done")), dict.fromkeys(every, questions("a", "b"))
    )
    assert [answers[host].verdict for host in every] == [ProbeVerdict.NO, ProbeVerdict.YES, ProbeVerdict.NO]
    assert began == {"m1": YES}, "who is done need not begin; who says no is to be waited for"
    assert hosts.asked == [{host: ["done", "a", "b"] for host in every}]


def test_slow_preconditions_are_not_asked_of_a_host_that_is_done_or_not_ready() -> None:
    answers = {("m1", "done"): [NO], ("m2", "done"): [OK], ("m3", "done"): [NO], ("m3", "a"): [NO]}
    hosts = Answers({**answers, ("m4", "done"): [LOST]})
    every = ("m1", "m2", "m3", "m4")
    views, began = ask_if_done_or_ready(
        hosts, dict.fromkeys(every, questions("done")), dict.fromkeys(every, questions("a", "B"))
    )
    assert views["m4"].verdict is ProbeVerdict.UNKNOWN
    assert began == {"m1": YES}
    assert hosts.asked[1:] == [{"m1": ["B"]}], "the others are not asked it at all"


def test_a_slow_postcondition_gets_its_own_round_trip_and_an_empty_probe_gets_none() -> None:
    hosts = Answers({("m1", "DONE"): [NO]})
    answers, began = ask_if_done_or_ready(
        hosts,
        {"m1": questions("DONE"), "m2": EMPTY_PROBE, "m3": EMPTY_PROBE},
        {"m1": questions("a"), "m2": questions("A")},
    )
    assert [answers[host].verdict for host in ("m1", "m2", "m3")] == [
        ProbeVerdict.NO,
        ProbeVerdict.YES,
        ProbeVerdict.YES,
    ]
    assert began == {"m1": YES}
    assert hosts.asked == [{"m1": ["DONE"]}, {"m1": ["a"]}]


def test_a_question_that_times_out_counts_as_failed() -> None:
    """The host is there, and its answer is not: waiting goes on, resuming makes no difference."""
    answer = judge_answer(questions("a").questions[0], Result(TIMED_OUT))
    assert answer.verdict is ProbeVerdict.NO
    assert [reason.code for reason in answer.reasons] == ["no-answer-in-time"]
    assert "1 min" in answer.reason_text


LATE = Result(TIMED_OUT)


def test_a_question_that_timed_out_is_asked_once_more() -> None:
    """Also where a precondition is asked beside a postcondition; what is answered in time is not asked again."""
    hosts = Answers({("m1", "b"): [LATE, OK]})
    assert ask_once(hosts, {"m1": questions("a", "b"), "m2": questions("a")}) == {"m1": YES, "m2": YES}
    assert hosts.asked == [{"m1": ["a", "b"], "m2": ["a"]}, {"m1": ["b"]}]
    hosts = Answers({("m1", "done"): [LATE, OK]})
    answers, began = ask_if_done_or_ready(hosts, {"m1": questions("done")}, {"m1": questions("a")})
    assert (answers["m1"], began) == (YES, {})


def test_a_question_that_timed_out_twice_is_a_no_and_is_not_asked_again() -> None:
    hosts = Answers({("m1", "a"): [LATE]})
    assert ask_once(hosts, {"m1": questions("a")})["m1"].verdict is ProbeVerdict.NO
    assert len(hosts.asked) == 2


def test_the_second_question_has_more_time_also_where_the_program_has_a_limit_of_its_own() -> None:
    plain = Command(("cat", "file"), 5, changes=False)
    assert with_longer_timeout(plain) == replace(plain, timeout=15)
    target = Target(PLAN, RunInputs(run="r"), PLAN.nodes[0])
    for asked in (etcdctl(target, "member", "list", timeout=5), kubectl(target, "get", "--raw", "/readyz", timeout=5)):
        again = with_longer_timeout(asked)
        assert again.timeout == 15 + CLIENT_START_SECONDS
        assert again.unmasked_argv() != asked.unmasked_argv()
        assert len(again.unmasked_argv()) == len(asked.unmasked_argv())
        assert with_longer_timeout(again).unmasked_argv() == again.unmasked_argv()


@pytest.mark.parametrize(
    ("code", "err", "late"),
    [
        (124, "", True),
        (1, "Error: context deadline exceeded", True),
        (1, 'desc = "transport: dial tcp: connect: connection refused"\nError: context deadline exceeded', False),
        (1, 'desc = "remote error: tls: bad certificate"\nError: context deadline exceeded', False),
        (1, "Error: unknown flag: --bump-revision\\nUsage:\\n --dial-timeout=2s  dial timeout for connections", False),
        (1, "Unable to connect to the server: net/http: TLS handshake timeout", True),
        (1, "Unable to connect to the server: net/http: request canceled (Client.Timeout exceeded)", True),
        (0, "timeout", False),
        (None, "timeout", False),
    ],
)
def test_timeouts_are_told_apart_from_connection_and_tls_errors(code: int | None, err: str, late: bool) -> None:
    assert has_timed_out(Result(code, err=err)) is late


def test_questions_that_pass_at_once_are_asked_only_once() -> None:
    clock, hosts = FakeClock(100.0), Answers({})
    assert ask_until(hosts, {"m1": questions("a", "b", "C", within=10)}, clock) == {"m1": YES}
    assert [asked["m1"] for asked in hosts.asked] == [["a", "b"], ["C"]]
    assert clock.slept == 0


def test_only_the_failing_round_is_retried_and_all_rounds_are_confirmed_at_the_end() -> None:
    clock, hosts = FakeClock(100.0), Answers({("m1", "b"): [NO, NO, OK], ("m1", "C"): [NO, OK]})
    assert ask_until(hosts, {"m1": questions("a", "b", "C", within=10)}, clock) == {"m1": YES}
    first = ["a", "b"]
    assert [asked["m1"] for asked in hosts.asked] == [first, first, first, ["C"], ["C"], ["a", "b", "C"]]
    assert clock.slept == 3, "it sleeps only where nothing moved"


def test_questions_that_pass_in_the_same_round_trip_need_no_confirmation() -> None:
    clock, hosts = FakeClock(100.0), Answers({("m1", "b"): [NO, OK]})
    assert ask_until(hosts, {"m1": questions("a", "b", within=10)}, clock) == {"m1": YES}
    assert [asked["m1"] for asked in hosts.asked] == [["a", "b"]] * 2


def test_rounds_that_pass_in_a_row_after_a_wait_are_not_asked_once_more() -> None:
    hosts = Answers({("m1", "a"): [NO, OK]})
    assert ask_until(hosts, {"m1": questions("a", "B", within=10)}, FakeClock(100.0)) == {"m1": YES}
    assert [asked["m1"] for asked in hosts.asked] == [["a"], ["a"], ["B"]]


def test_a_condition_that_stops_holding_during_the_wait_is_noticed() -> None:
    """``a`` was true while ``b`` was waited for, and is not any more."""
    clock, hosts = FakeClock(100.0), Answers({("m1", "a"): [OK, NO], ("m1", "B"): [NO, OK]})
    answer = ask_until(hosts, {"m1": questions("a", "B", within=1)}, clock)["m1"]
    assert answer.verdict is ProbeVerdict.NO
    assert clock.now >= 101


def test_each_host_has_its_own_deadline() -> None:
    clock = FakeClock(100.0)
    hosts = Answers({("m1", "a"): [NO], ("m2", "a"): [NO], ("m3", "a"): [NO] * 9 + [OK]})
    probes = {"m1": questions("a", within=1), "m2": questions("a"), "m3": questions("a", within=5)}
    answers = ask_until(hosts, probes, clock)
    assert [answers[host].verdict for host in ("m1", "m2", "m3")] == [
        ProbeVerdict.NO,
        ProbeVerdict.NO,
        ProbeVerdict.YES,
    ]
    assert sum("m2" in asked for asked in hosts.asked) == 1, "without a wait it is asked once"
    rounds = sum("m1" in asked for asked in hosts.asked)
    assert 1 / POLL_INTERVAL <= rounds <= 1 / POLL_INTERVAL + 2
    assert sum("m3" in asked for asked in hosts.asked) > rounds


def test_an_unknown_host_is_waited_for_too() -> None:
    hosts = Answers({("m1", "a"): [LOST, LOST, OK]})
    assert ask_until(hosts, {"m1": questions("a", within=10)}, FakeClock(100.0)) == {"m1": YES}
    hosts = Answers({("m1", "a"): [LOST]})
    assert ask_until(hosts, {"m1": questions("a", within=1)}, FakeClock(100.0))["m1"].verdict is ProbeVerdict.UNKNOWN


def test_an_impatient_host_is_asked_once_only() -> None:
    clock, hosts = FakeClock(100.0), Answers({("m1", "a"): [NO, OK]})
    answer = ask_until(hosts, {"m1": questions("a", within=60)}, clock, ask_only_once={"m1"})["m1"]
    assert answer.verdict is ProbeVerdict.NO
    assert clock.slept == 0


def test_what_a_host_says_is_redacted_before_anybody_sees_it() -> None:
    answer = Result(1, err="the request had Authorization: Bearer eyJhbGciOiJSUzI1NiJ9.c2VjcmV0.c2lnbmF0dXJl")
    assert "c2VjcmV0" not in judge_answer(questions("a").questions[0], answer).reason_text


def test_an_answer_may_be_a_reason_to_wait_longer() -> None:
    """A host that has just booted says for how long; once that is over, the time of the probe counts again."""
    clock = FakeClock(100.0)
    began = clock.monotonic()

    class Booting:
        def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
            return {host: (Result(1, str(clock.monotonic() - began)),) for host in asks}

    waits = probe(
        "it runs", Command(("x",), 1), lambda _: "not yet", extra_wait=lambda result: max(0.0, 50 - float(result.out))
    )
    ask_until(Booting(), {"m1": waits.within(5)}, clock)  # type: ignore[arg-type]  # what is asked of it
    assert 50 <= clock.monotonic() - began < 52


def test_a_specific_reason_from_any_host_wins_over_not_done() -> None:
    slow, small = (HostAnswer(ProbeVerdict.NO, (Reason(code, code),)) for code in (NOT_DONE, BUMP_TOO_SMALL))
    assert main_reason_code({"m1": slow, "m2": small}) == BUMP_TOO_SMALL
    assert main_reason_code({"m1": slow, "m2": YES}) == NOT_DONE
    assert main_reason_code({"m1": YES}) == ""
