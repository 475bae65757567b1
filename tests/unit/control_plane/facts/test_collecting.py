"""Collectors share round trips, and the failure of one costs only its own facts."""

from dataclasses import dataclass

import pytest

from runbook.base.shell import NO_ANSWER
from runbook.base.untrusted import ParseError
from runbook.control_plane.facts.collecting import Collector, Cost, Visit, collect
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, Result, RunInputs, Target

NODES = tuple(Node(name, name, (f"https://{name}:2380",), ()) for name in ("m1", "m2"))


@dataclass(frozen=True)
class WithWords(HostFacts):
    first: str | None = None
    second: str | None = None


class Echoing:
    def __init__(self, silent=()):
        self.trips, self.silent = [], silent

    def ask(self, asks):
        self.trips.append({host: [c.argv[1] for c in commands] for host, commands in asks.items()})
        return {
            host: tuple(Result(None) if host in self.silent else Result(0, f"{host} {c.argv[1]}") for c in commands)
            for host, commands in asks.items()
        }


def build_echo_questions(*words, error=None):
    def ask(_):
        for word in words:
            answers = yield {"said": Command(("echo", word), 1, changes=False)}
        if error:
            raise error
        return answers["said"].out

    return ask


FIRST = Collector("first", "the first word", Cost.LOCAL, build_echo_questions("a"))


def run_collectors(hosts, *collectors):
    visits = [Visit(Target(Plan("test", NODES), RunInputs(run="test"), node)) for node in NODES]
    return collect(hosts, visits, collectors, known=Facts(tuple(map(WithWords, NODES))))


def test_a_question_of_two_collectors_is_asked_once():
    hosts = Echoing()
    facts = run_collectors(
        hosts, FIRST, Collector("second", "the second word", Cost.LOCAL, build_echo_questions("a", "b"))
    )
    assert hosts.trips == [{"m1": ["a"], "m2": ["a"]}, {"m1": ["b"], "m2": ["b"]}]
    assert [(host.first, host.second) for host in facts.hosts] == [("m1 a", "m1 b"), ("m2 a", "m2 b")]


def test_a_look_whose_program_fails_is_not_checked_and_the_other_facts_stay():
    hosts = Echoing()
    hosts.ask = lambda _: {"m1": (Result(NO_ANSWER, "some", "journalctl failed"),), "m2": (Result(0, "all"),)}
    facts = run_collectors(hosts, FIRST)
    assert [host.first for host in facts.hosts] == ["some", "all"]
    assert [gap.host for gap in facts.not_checked] == ["m1"]


def test_an_expensive_collector_runs_only_where_the_cheap_facts_call_for_it():
    hosts = Echoing()
    dear = Collector(
        "second",
        "the second word",
        Cost.EXPENSIVE,
        build_echo_questions("b"),
        lambda visit: visit.host_facts.first == "m2 a",
    )
    facts = run_collectors(hosts, dear, FIRST)
    assert hosts.trips[1:] == [{"m2": ["b"]}]
    assert [host.second for host in facts.hosts] == [None, "m2 b"]
    assert not facts.not_checked


@pytest.mark.parametrize(
    "error",
    [
        pytest.param(ParseError("not JSON"), id="an answer that cannot be parsed"),
        pytest.param(KeyError("items"), id="a bug in the collector"),
    ],
)
def test_a_collector_that_fails_is_listed_as_not_checked(error):
    facts = run_collectors(
        Echoing(), FIRST, Collector("second", "the second word", Cost.LOCAL, build_echo_questions("b", error=error))
    )
    assert [(host.first, host.second) for host in facts.hosts] == [("m1 a", None), ("m2 a", None)]
    assert [(gap.id, gap.host) for gap in facts.not_checked] == [("second", "m1"), ("second", "m2")]


def test_a_lost_answer_is_listed_as_not_checked():
    facts = run_collectors(Echoing(silent=["m1"]), FIRST)
    assert [host.first for host in facts.hosts] == [None, "m2 a"]
    assert [(gap.id, gap.host) for gap in facts.not_checked] == [("first", "m1")]


def test_a_program_that_has_crashed_is_listed_as_not_checked():
    hosts = Echoing()
    hosts.ask = lambda _: {"m1": (Result(2, err="fatal error: out of memory\ngs 0x0"),), "m2": (Result(2),)}
    (gap,) = run_collectors(hosts, FIRST).not_checked
    assert gap.why == "the first word on m1: fatal error: out of memory"


@pytest.mark.parametrize(
    "crash",
    [
        pytest.param(Result(2, err="fatal error: out of memory"), id="out of memory"),
        pytest.param(Result(137, err="Killed"), id="killed"),
    ],
)
def test_a_client_that_has_crashed_leaves_no_fact_about_its_server(crash):
    hosts = Echoing()
    hosts.ask = lambda _: {"m1": (crash,), "m2": (Result(1, "refused"),)}
    facts = run_collectors(
        hosts, Collector("first", "the server", Cost.REQUEST, build_echo_questions("a"), asks_server=True)
    )
    assert [host.first for host in facts.hosts] == [None, "refused"]
    assert [gap.host for gap in facts.not_checked] == ["m1"]
