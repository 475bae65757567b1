"""What a host has just shown need not be asked again: only the same question, only for a moment, only if idle."""

import pytest

from runbook.engine.recent_answers import ANSWER_LIFETIME, RecentAnswers
from runbook.plan.step import Command, Probe, Question


class Watch:
    """A clock that a test sets."""

    now = 100.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds


def question(word: str, says: str = "") -> Question:
    return Question(says or f"{word} is so", Command((word,), changes=False), lambda _: "")


A, B, C = question("a"), question("b"), question("c")


@pytest.fixture
def watch() -> Watch:
    return Watch()


@pytest.fixture
def shown(watch: Watch) -> RecentAnswers:
    """m1 has just said yes to A and B."""
    made = RecentAnswers(watch)
    made.remember({"m1": Probe((A, B))}, {"m1": watch.now})
    return made


def test_only_questions_that_were_just_answered_are_skipped(shown: RecentAnswers) -> None:
    assert shown.unanswered_part("m1", Probe((A, C, B), 7)) == Probe((C,), 7)


def test_an_answer_is_not_reused_for_another_host(shown: RecentAnswers) -> None:
    assert shown.unanswered_part("m2", Probe((A,))) == Probe((A,))


def test_an_answer_is_not_reused_for_another_question_with_the_same_command(shown: RecentAnswers) -> None:
    other = question("a", "a is otherwise")
    assert shown.unanswered_part("m1", Probe((other,))) == Probe((other,))


def test_an_old_answer_does_not_count(shown: RecentAnswers, watch: Watch) -> None:
    watch.now += ANSWER_LIFETIME + 0.1
    assert shown.unanswered_part("m1", Probe((A,))) == Probe((A,))


def test_remembered_answers_can_be_forgotten(shown: RecentAnswers) -> None:
    shown.forget()
    assert shown.unanswered_part("m1", Probe((A,))) == Probe((A,))


def test_new_remembered_answers_replace_the_earlier_answers(shown: RecentAnswers, watch: Watch) -> None:
    shown.remember({"m1": Probe((C,))}, {"m1": watch.now})
    assert shown.unanswered_part("m1", Probe((A, C))) == Probe((A,))
