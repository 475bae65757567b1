"""Run the analyzers, and put the problems in the order in which a responder should read them. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache

from runbook.base.redaction import redact
from runbook.base.untrusted import brief
from runbook.survey.cause import Need, Problem, Severity
from runbook.survey.facts import Facts, NotChecked

ANALYZER_FAILED = "analyzer-failed"
_OF_THE_CONTROL_PLANE = ("no-leader", "no-quorum", "leases-stale", "request-fails", "endpoint-unreachable")
_masked = lru_cache(1024)(redact)


@dataclass(frozen=True)
class Analyzer:
    """Decorates a pure function that yields problems, and what the facts leave open. None calls another."""

    analyze: Callable[[Facts], Iterable[Problem | NotChecked]]


@dataclass(frozen=True)
class Analysis:
    """The problems: root causes, their consequences, and then the risks. Within each, the innermost comes first."""

    problems: tuple[Problem, ...] = ()
    not_checked: tuple[NotChecked, ...] = ()

    @cached_property
    def _below(self) -> list[set[int]]:
        """For each problem, the places of all that follow from it, directly or not."""
        effects_by_index = [
            {index for index, other in enumerate(self.problems) if problem.explains(other)} for problem in self.problems
        ]
        for intermediate, further_effects in enumerate(effects_by_index):
            for effects in effects_by_index:
                if intermediate in effects:
                    effects |= further_effects
        return effects_by_index

    @cached_property
    def roots(self) -> tuple[Problem, ...]:
        """The problems that no other one explains. If two explain each other, neither hides the other."""
        below = self._below
        hidden = {effect for cause, effects in enumerate(below) for effect in effects if cause not in below[effect]}
        return tuple(one for at, one in enumerate(self.problems) if at not in hidden)

    def is_root(self, problem: Problem) -> bool:
        """Return True if no other problem explains this one."""
        return problem in self.roots

    def below(self, root: Problem) -> list[Problem]:
        """Return the consequences of a root cause."""
        found = (self.problems[at] for at in sorted(self._below[self.problems.index(root)]))
        return [one for one in found if not self.is_root(one)]

    def prevented_by(self, root: Problem) -> frozenset[Need]:
        """Return what a root cause prevents on its host, itself or by what it directly explains."""
        effects = [problem for problem in self.problems if problem.host == root.host and root.explains(problem)]
        return root.prevents.union(*(effect.prevents for effect in effects))


def analyze(facts: Facts, analyzers: Sequence[Analyzer]) -> Analysis:
    """Return what the analyzers find."""
    found = dict.fromkeys(one for analyzer in analyzers for one in _guarded(analyzer, facts))
    unsorted = Analysis(tuple(_settled(one, facts) for one in found if isinstance(one, Problem)))

    def rank(one: Problem) -> tuple[object, ...]:
        return not one.is_fault, not unsorted.is_root(one), one.cause.layer, one.id, one.host, one.service

    gaps = (one for one in found if isinstance(one, NotChecked))
    of_disks = facts.etcd.not_checked if facts.etcd else ()
    return Analysis(tuple(sorted(unsorted.problems, key=rank)), (*facts.not_checked, *of_disks, *gaps))


def _guarded(analyzer: Analyzer, facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield what an analyzer finds until it fails. The responder needs the other analyzers' findings all the same."""
    try:
        yield from analyzer.analyze(facts)
    except Exception as error:
        said = brief(redact(f"{type(error).__name__}: {error}"), 200)
        why = f"the analyzer {analyzer.analyze.__name__} failed, which is a bug in runbook: {said}"
        yield NotChecked(ANALYZER_FAILED, "", why)


def _settled(problem: Problem, facts: Facts) -> Problem:
    """Return the problem with masked evidence. On a worker it is in no way's path, and only a risk while most work."""
    problem = replace(problem, evidence=_masked(problem.evidence), quote=_masked(problem.quote))
    if not facts.is_worker(problem.host):
        return problem
    severity = problem.severity if facts.most_workers_fail else Severity.RISK
    shared = tuple(id_ for id_ in problem.consequences if id_ not in _OF_THE_CONTROL_PLANE)
    return replace(problem, severity=severity, prevents=frozenset(), cured_by=(), consequences=shared)
