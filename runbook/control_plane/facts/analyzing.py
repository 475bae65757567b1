"""Run the analyzers, and put the problems in the order in which a responder should read them. Pure."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache

from runbook.base.redaction import redact
from runbook.base.untrusted import brief
from runbook.control_plane.facts.cause import Need, Problem, ProblemSeverity
from runbook.control_plane.facts.records import Facts, NotChecked

ANALYZER_FAILED = "analyzer-failed"
_CONTROL_PLANE_EFFECTS = ("no-leader", "no-quorum", "leases-stale", "request-fails", "endpoint-unreachable")
_redact_cached = lru_cache(1024)(redact)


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
    def _effects_by_index(self) -> list[set[int]]:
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
        effects_by_index = self._effects_by_index
        hidden = {
            effect
            for cause, effects in enumerate(effects_by_index)
            for effect in effects
            if cause not in effects_by_index[effect]
        }
        return tuple(problem for index, problem in enumerate(self.problems) if index not in hidden)

    def is_root(self, problem: Problem) -> bool:
        """Return True if no other problem explains this one."""
        return problem in self.roots

    def consequences_of(self, root: Problem) -> list[Problem]:
        """Return the consequences of a root cause."""
        effects = (self.problems[index] for index in sorted(self._effects_by_index[self.problems.index(root)]))
        return [effect for effect in effects if not self.is_root(effect)]

    def prevented_by(self, root: Problem) -> frozenset[Need]:
        """Return what a root cause prevents on its host, itself or by what it directly explains."""
        effects = [problem for problem in self.problems if problem.host == root.host and root.explains(problem)]
        return root.prevents.union(*(effect.prevents for effect in effects))


def analyze(facts: Facts, analyzers: Sequence[Analyzer]) -> Analysis:
    """Return what the analyzers find."""
    results = dict.fromkeys(result for analyzer in analyzers for result in _run_analyzer(analyzer, facts))
    unsorted = Analysis(tuple(_finish_problem(result, facts) for result in results if isinstance(result, Problem)))

    def rank(problem: Problem) -> tuple[object, ...]:
        return (
            not problem.is_fault,
            not unsorted.is_root(problem),
            problem.cause.layer,
            problem.id,
            problem.host,
            problem.service,
        )

    gaps = (result for result in results if isinstance(result, NotChecked))
    disk_gaps = facts.etcd.not_checked if facts.etcd else ()
    return Analysis(tuple(sorted(unsorted.problems, key=rank)), (*facts.not_checked, *disk_gaps, *gaps))


def _run_analyzer(analyzer: Analyzer, facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield what an analyzer finds until it fails. The responder needs the other analyzers' findings all the same."""
    try:
        yield from analyzer.analyze(facts)
    except Exception as error:
        error_text = brief(redact(f"{type(error).__name__}: {error}"), 200)
        why = f"the analyzer {analyzer.analyze.__name__} failed, which is a bug in runbook: {error_text}"
        yield NotChecked(ANALYZER_FAILED, "", why)


def _finish_problem(problem: Problem, facts: Facts) -> Problem:
    """Return the problem with masked evidence. On a worker it is in no way's path, and only a risk while most work."""
    problem = replace(problem, evidence=_redact_cached(problem.evidence), quote=_redact_cached(problem.quote))
    if not facts.is_worker(problem.host):
        return problem
    severity = problem.severity if facts.most_workers_fail else ProblemSeverity.RISK
    shared = tuple(id_ for id_ in problem.consequences if id_ not in _CONTROL_PLANE_EFFECTS)
    return replace(problem, severity=severity, prevents=frozenset(), cured_by=(), consequences=shared)
