"""Less evidence never lets a guard pass.

Take each case in which a guard blocks. Make each answer time out, crash or be unrecognised in turn, then all
answers of one host, and then one answer on every host. The run must still be refused, apart from ``EXCEPTIONS``.

CI tries a seeded sample; ``RUNBOOK_ALL_GUARD_CASES=1`` tries all.
"""

import os
from dataclasses import dataclass, replace

import pytest

from runbook.base.shell import NO_ANSWER
from runbook.operate.registry import known_checks
from runbook.plan.finding import UNKNOWN_ANSWER, Severity
from runbook.plan.step import Result
from tests.support.check_cases import command_names, read_case
from tests.support.check_lists import all_checks
from tests.support.healthy_cluster import findings, plain_argv
from tests.support.seeds import random_for
from tests.unit.restore.checks import faults

GUARDS = {check.reference(): check for check in known_checks().values() if check.guards}
TRIES_ALL = bool(os.environ.get("RUNBOOK_ALL_GUARD_CASES"))
TRIALS_PER_CASE = 6
FAILURES = {
    "times out": Result(124),
    "is killed": Result(137),
    "loses a program": Result(NO_ANSWER, err="sed failed on the host"),
    "cannot fork": Result(2, err="sh: cannot fork"),
    "runs out of memory": Result(2, err="fatal error: runtime: out of memory"),
    "gets no thread": Result(2, err="runtime/cgo: pthread_create failed: Resource temporarily unavailable"),
    "cannot be started": Result(126, err="sh: 1: exec: Cannot allocate memory"),
    "ends with an unknown exit code": Result(42),
    "ends with an unknown error": Result(1, err="something new"),
}
UNRECOGNISED = ("ends with an unknown exit code", "ends with an unknown error")
"""These must block too, but the responder may ignore the guard then."""

EVERY_HOST = "every host"
EXCEPTIONS = {("own-data", "m1"): "old data that cannot be read only warns, and the plan does not start m1"}
"""By guard and host: why the run may go on without that host's answers. It must still warn.

``test_unknown_answers.py`` has the other exceptions, which need a case in which nothing blocks: another host has
answered, a peer is switched off, the old data is unreadable, and the run is in a rollback or an outage.
"""


@dataclass(frozen=True)
class Trial:
    host: str
    question: str
    """Empty for all questions of the host."""
    failure: str

    def __str__(self):
        return f"{self.question or 'everything'} on {self.host} {self.failure}"

    def answer(self, target, command):
        if self.host not in (target.name, EVERY_HOST) or self.question not in ("", name_question(command)):
            return None
        failure = FAILURES[self.failure]
        is_plain_no = plain_argv(command)[0] == "test" and failure.code == 1  # for an error, `test` ends with 2
        return None if is_plain_no else failure


def name_question(command):
    program, *words = plain_argv(command)
    if program == "kubectl" and "get" not in words:
        return f"kubectl {words[-1]}"
    return min(sorted(command_names(command)), key=len)


def list_cases():
    for path in sorted(faults.CASES.glob("*/*.yaml")):
        severities = {Severity(found["severity"]) for found in read_case(path)[0].finds}
        if path.parent.name in GUARDS and severities - {Severity.OK, Severity.WARNS}:
            yield pytest.param(path.parent.name, path, id=f"{path.parent.name}/{path.stem}")
    for reference in faults.GUARDED:
        yield pytest.param(reference, None, id=reference)


def has_refusal(found, failure=""):
    """Return True if a guard blocks. Only after an unrecognised result may it offer to be ignored."""
    return any(
        finding.is_blocking
        and (not finding.is_ignorable or (failure in UNRECOGNISED and finding.has_mark(UNKNOWN_ANSWER)))
        for finding in found
    )


def is_refused(guard, fault, trial, *, with_other_checks):
    spoilt = replace(fault, override=trial.answer)
    if has_refusal(spoilt.findings(guard), trial.failure):
        return True
    group = "verify" if guard.id() in {check.id() for check in all_checks("verify")} else "preflight"
    return with_other_checks and has_refusal(
        findings(*fault.changes, lambda *asked: trial.answer(*asked[:2]) or asked[2], plan=fault.plan, group=group),
        trial.failure,
    )


@pytest.mark.slow
@pytest.mark.parametrize(("reference", "path"), list(list_cases()))
def test_a_guard_that_blocks_still_blocks_with_less_evidence(reference, path, tmp_path, monkeypatch):
    guard = GUARDS[reference]
    fault = faults.of_case(path) if path else faults.GUARDED[reference].build(faults.FaultSetup(tmp_path, monkeypatch))
    asked = {}
    watched = replace(
        fault, override=lambda target, command: asked.update({(target.name, name_question(command)): None})
    )
    reported_findings = watched.findings(guard)
    assert any(finding.is_blocking for finding in reported_findings)
    if not has_refusal(reported_findings):
        assert guard.if_ignored, "only a check that also predicts may have a finding that can be ignored"
        return

    questions = [*asked, *((host, "") for host in dict.fromkeys(host for host, _ in asked))]
    questions += [(EVERY_HOST, question) for question in dict.fromkeys(question for _, question in asked)]
    trials = [Trial(host, question, failure) for host, question in questions for failure in FAILURES]
    if not TRIES_ALL:
        trials = random_for(path.name if path else reference).sample(trials, min(len(trials), TRIALS_PER_CASE))
    passed = []
    for trial in trials:
        if (reference, trial.host) in EXCEPTIONS:
            reported_findings = replace(fault, override=trial.answer).findings(guard)
            assert any(finding.severity is not Severity.OK for finding in reported_findings), trial
        elif not is_refused(guard, fault, trial, with_other_checks=bool(path)):
            passed.append(str(trial))
    assert not passed, f"{reference} lets the run pass if: {'; '.join(passed)}"
