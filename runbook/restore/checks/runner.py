"""Run a list of checks on all hosts at once, and collect their findings.

A check must not pass without an answer: lost answers block, and so does a failure of the check itself. A check that
ran out of time is asked again. If it still has no answer, a guard blocks, and any other check warns.
"""

import contextlib
import itertools
import os
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base.clock import Clock
from runbook.base.text import listed, plural
from runbook.control_plane.checks.asking import Survey, describe_check_failure
from runbook.control_plane.checks.silent_servers import SilentServers
from runbook.control_plane.checks.surveyed import ExaminingCheck, LookingCheck, SurveyAnswers, is_slow
from runbook.control_plane.checks.unknown_answers import (
    LATE,
    find_unnoticed_hosts,
    report_check_failure,
    report_lost_hosts,
    warn_of_unanswered_checks,
    with_missing_facts,
    with_unknown_answers,
)
from runbook.control_plane.checks.waiting import note_awaited
from runbook.control_plane.facts.records import Facts
from runbook.plan.check import Check, CheckList
from runbook.plan.finding import Finding, Severity
from runbook.plan.ignoring import apply_ignored_checks
from runbook.plan.plan import Plan
from runbook.plan.sequels import AskHosts
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.time_limit import TIMED_OUT, describe_timeout, setting_of
from runbook.plan.timeouts import has_timed_out, with_longer_timeout
from runbook.plan.transport import Hosts
from runbook.plan.unknown_answer import Lack, UnknownAnswer, select_unknown
from runbook.plan.workers import UNFIT, workers_beyond_limit
from runbook.restore.checks.preflight.protection import correct_for_edits

MIN_POLL_SECONDS = 0.5
MAX_POLL_SECONDS = 5.0
"""Seconds between two attempts of checks that may still pass. The pause grows, to spare a struggling cluster."""

STAGES = {
    0: "connections",
    1: "locks and clocks",
    2: "the main checks",
}
"""The progress message of each round; see ``Check.round``."""

MAX_FINDINGS = 1000
"""Maximum number of findings per check, besides one for each worker, because hosts decide how many there are."""

LOCAL = ""
"""The host name for results from the responder's own machine."""


def inspect(
    checks: CheckList,
    plan: Plan,
    inputs: RunInputs,
    hosts: Hosts,
    targets: Sequence[Target],
    clock: Clock,
    tell: Callable[[str], None] = lambda _: None,
    known: Facts | None = None,
) -> list[Finding]:
    """Return all findings of the checks for these hosts, in table order, including ok.

    A blocking check is repeated until it passes or its time is over. If it has any time, it is repeated at least once:
    the first pass also waits for all other checks, and for the snapshot to be read.
    ``tell`` is called with a progress message before each round. A worker blocks only in the final checks.
    The first pass collects only the facts that are not ``known``.
    """
    applicable = [check for check in checks if check.applies(plan)]
    unasked = workers_beyond_limit(plan)
    targets = [target for target in targets if target.name not in unasked]
    start = clock.monotonic()
    try:
        new_pass = partial(_Pass, hosts, plan, inputs, targets)
        members = [node for node in plan.members if node.name not in inputs.absent]
        ask = SilentServers(hosts.ask, inputs.silences, members, clock).ask if inputs.silences else None
        findings_by_check = new_pass(tell=tell, known=known, ask=ask).run(applicable)
        elapsed = 0.0
        while pending := _find_pending_checks(applicable, findings_by_check, plan, elapsed):
            note_awaited(_describe_pending(pending))
            pauses = [finding.retry_pause for findings in pending.values() for finding in findings]
            clock.sleep(max(MIN_POLL_SECONDS, min(MAX_POLL_SECONDS, elapsed / 20), *pauses))
            findings_by_check |= new_pass(repeats=True).run(list(pending))
            elapsed = clock.monotonic() - start
        is_blocked = any(
            _is_blocked(apply_ignored_checks(findings, plan, inputs)) for findings in findings_by_check.values()
        )
        final_checks = [] if is_blocked else [check.final_check() for check in applicable]
        final_findings = new_pass().run([check for check in final_checks if check])
    finally:
        note_awaited("")
    optional_hosts = set() if inputs.workers.required else {worker.name for worker in plan.workers}
    all_findings = []
    for check in applicable:
        awaited = [_with_exceeded_wait(finding, check.retry_seconds(plan)) for finding in findings_by_check[check.id()]]
        for finding in (*awaited, *final_findings.get(check.id(), ())):
            all_findings.append(_downgrade_for_worker(finding) if finding.host in optional_hosts else finding)
    return apply_ignored_checks(correct_for_edits(all_findings), plan, inputs)


def _with_exceeded_wait(finding: Finding, wait: float) -> Finding:
    """Add to a blocking finding how long the check was repeated, if a plan key would allow more time."""
    if not (finding.is_blocking and setting_of(wait)):
        return finding
    return replace(finding, saw=f"{finding.saw}; {describe_timeout('the wait', wait)}")


def _list_first_hosts(hosts: Sequence[str], most: int = 12) -> str:
    more = f" and {len(hosts) - most} more" if hosts[most:] else ""
    return ", ".join(hosts[:most]) + more


def _find_pending_checks(
    checks: Sequence[Check], findings_by_check: Mapping[str, Sequence[Finding]], plan: Plan, elapsed: float
) -> dict[Check, list[Finding]]:
    """Return the checks that still have time, each with the findings for which it is worth repeating."""
    pending = {}
    for check in checks:
        findings = [
            finding
            for finding in findings_by_check[check.id()]
            if finding.is_blocking or elapsed < finding.retry_seconds
        ]
        if findings and elapsed < check.retry_seconds(plan):
            pending[check] = findings
    return pending


def _describe_pending(pending: Mapping[Check, Sequence[Finding]]) -> str:
    check, (finding, *_) = next(iter(pending.items()))
    others = f" and {len(pending) - 1} more" if len(pending) > 1 else ""
    host = f"{finding.host}: " if finding.host else ""
    return f"the check {check.reference()}{others}: {host}{finding.saw}"


def _downgrade_for_worker(finding: Finding) -> Finding:
    """Turn a worker's blocking finding into a warning: the control plane is restored without it."""
    if finding.severity is not Severity.BLOCKS:
        return finding
    do = f"{finding.do}; the run goes on in any case, and says whether you must restart this kubelet by hand"
    return replace(finding, severity=Severity.WARNS, do=do, data=UNFIT)


def _is_blocked(findings: Sequence[Finding]) -> bool:
    return any(finding.is_blocking for finding in findings)


@dataclass(frozen=True)
class _LocalAnswers:
    """What a check has found on the responder's machine: the results of its commands, and of its ``look``."""

    results: tuple[Result, ...] = ()
    looked: object = None


@dataclass
class _Pass:
    """One pass over some checks."""

    hosts: Hosts
    plan: Plan
    inputs: RunInputs
    targets: Sequence[Target]
    reported: set[str] = field(default_factory=set)
    """Silent hosts that already have a finding."""
    tell: Callable[[str], None] = lambda _: None
    repeats: bool = False
    """True for checks that have not passed yet."""
    known: Facts | None = None
    ask: AskHosts | None = None

    def __post_init__(self) -> None:
        self.survey = Survey(self.hosts, self.targets, self.known or Facts(), self.tell, self.ask)

    def run(self, checks: Sequence[Check]) -> dict[str, list[Finding]]:
        """Return the findings by check ID. If another run has locked a host, the later rounds are skipped.

        The other run's outage would explain their findings, and queries to a dead cluster take time.
        """
        findings_by_check: dict[str, list[Finding]] = {check.id(): [] for check in checks}
        for round_number in sorted({check.round for check in checks}):
            in_round = [check for check in checks if check.round == round_number]
            self._announce_round(in_round, STAGES.get(round_number, ""))
            findings_by_check |= self._run_round(in_round)
            if any(
                finding.severity is Severity.LOCKED_BY_OTHER_RUN
                for findings in findings_by_check.values()
                for finding in findings
            ):
                break
        return findings_by_check

    def _announce_round(self, checks: Sequence[Check], stage: str) -> None:
        asked = (
            _list_first_hosts([target.name for target in self.targets if target.name not in self.survey.silent])
            or "no host"
        )
        except_silent = f" (not {_list_first_hosts(list(self.survey.silent))}: no answer)" if self.survey.silent else ""
        reading = "; reading the snapshot" if any(map(is_slow, checks)) else ""
        count = plural(len(checks), "check")
        if not self.repeats:
            note_awaited(f"{asked} to answer {count}: {listed(check.reference() for check in checks)}")
        self.tell(f"asking {asked}{except_silent}: {stage} ({count}){reading}")

    def _run_round(self, checks: Sequence[Check]) -> dict[str, list[Finding]]:
        survey = self.survey
        slow_checks = [check for check in checks if is_slow(check)]
        local = {check: self._ask_this_machine(check) for check in checks if not is_slow(check)}
        with _in_background([partial(self._look_slowly, check, local) for check in slow_checks]):
            survey.ask(checks)
        survey.follow_up({check: self._answers(check, local[check]) for check in slow_checks})

        unknowns = {check: survey.unknown_answers(check) for check in checks}
        findings = {check: self._judge(check, local[check], unknowns[check]) for check in checks}
        unsettled = [
            check
            for check in checks
            if _is_blocked(findings[check]) or find_unnoticed_hosts(unknowns[check], findings[check])
        ]
        if survey.repeat_timeouts([check for check in unsettled if not check.retry_seconds(self.plan)]):
            survey.ask(checks)
            survey.follow_up({check: self._answers(check, local[check]) for check in slow_checks})
            for check in checks:
                if check in unsettled or select_unknown(unknowns[check], *LATE):
                    unknowns[check] = survey.unknown_answers(check)
                    findings[check] = self._judge(check, local[check], unknowns[check])

        for check in checks:
            findings[check] += report_lost_hosts(check, unknowns[check], findings[check], self.reported)
            self.reported.update(lost.host for lost in select_unknown(unknowns[check], Lack.LOST_HOST))
            if check.round == 0:
                self._leave_out_refused_hosts(findings[check])
        findings |= warn_of_unanswered_checks(unknowns, findings)
        return {check.id(): findings[check] for check in checks}

    def _leave_out_refused_hosts(self, findings: Sequence[Finding]) -> None:
        for finding in findings:
            if finding.host and finding.severity is not Severity.OK:
                self.survey.silent[finding.host] = Result(None, err=finding.saw)
                self.reported.add(finding.host)

    def _answers(self, check: Check, local: _LocalAnswers) -> SurveyAnswers:
        answers = self.survey.answers(check)
        answers[LOCAL] = local.results
        answers.look_result = local.looked
        return answers

    def _ask_this_machine(self, check: Check) -> _LocalAnswers:
        """Run the check's commands and ``look`` on the responder's machine."""
        try:
            run = run_locally if check.retry_seconds(self.plan) else _run_here_patiently
            results = tuple(run(command) for command in check.local_commands(self.plan, self.inputs))
            return _LocalAnswers(
                results, check.look(self.plan, self.inputs) if isinstance(check, LookingCheck) else None
            )
        except Exception as error:  # a check that cannot look must not pass
            self.survey.note_failure(check, error)
            return _LocalAnswers()

    def _look_slowly(self, check: Check, local: dict[Check, _LocalAnswers]) -> None:
        is_away = check.fetches_snapshot and self._is_away(self.plan.as_restore.snapshot.node or "")
        local[check] = _LocalAnswers() if is_away else self._ask_this_machine(check)

    def _is_away(self, host: str) -> bool:
        """Return True if this host is not queried. Another attempt would only take the same time again."""
        if host and host not in {target.name for target in self.targets}:
            return True
        return host in self.survey.silent

    def _judge(self, check: Check, local: _LocalAnswers, unknowns: Sequence[UnknownAnswer]) -> list[Finding]:
        if failures := select_unknown(unknowns, Lack.FAILED_CHECK):
            return [report_check_failure(check, failures[0])]
        limit = MAX_FINDINGS + len(self.plan.workers)
        answers = self._answers(check, local)
        try:
            if isinstance(check, ExaminingCheck):
                answers.examine_result = check.examine(self.plan, self.inputs, answers, self.hosts)
            findings = list(itertools.islice(check.judge(self.plan, self.inputs, answers), limit + 1))
        except Exception as error:  # a check that cannot judge must not pass
            return [report_check_failure(check, describe_check_failure(error))]
        if len(findings) > limit:  # no cluster has so many; the rest is unknown
            saw = f"this check has more than {MAX_FINDINGS} findings"
            findings[limit:] = [check.blocks("", saw, "fix the first ones, then try again")]
        findings = with_missing_facts(check, self.targets, findings, unknowns)
        failed = select_unknown(unknowns, Lack.FAILED_COMMAND)
        needed = [unknown for unknown in failed if not check.can_do_without(self.plan, answers, unknown)]
        return with_unknown_answers(check, self.plan, self.inputs, findings, needed)


@contextlib.contextmanager
def _in_background(jobs: Sequence[Callable[[], None]]) -> Iterator[None]:
    """Run the jobs in parallel with the block, then wait for them, unless the block was interrupted."""
    threads = [threading.Thread(target=job, daemon=True) for job in jobs]
    for thread in threads:
        thread.start()
    yield
    for thread in threads:
        thread.join()


def _run_here_patiently(command: Command) -> Result:
    """Run a command on the responder's machine. If it times out, repeat it once with more time."""
    result = run_locally(command)
    return run_locally(with_longer_timeout(command)) if has_timed_out(result) else result


def run_locally(command: Command) -> Result:
    """Run a command on the responder's machine. Code 124: timed out; 126 or 127: did not start."""
    try:
        child = subprocess.Popen(
            command.unmasked_argv(),
            cwd=command.directory,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,  # so that its child processes can be killed too
            encoding="utf-8",
            errors="replace",
        )
    except FileNotFoundError as error:
        return Result(127, err=str(error))
    except OSError as error:
        return Result(126, err=str(error))
    with child:
        try:
            out, err = child.communicate(timeout=command.timeout)
            return Result(child.returncode, out, err)
        except subprocess.TimeoutExpired:
            return Result(TIMED_OUT, timeout_text=describe_timeout("the command", command.timeout))
        finally:
            with contextlib.suppress(ProcessLookupError):
                if child.poll() is None:
                    os.killpg(child.pid, signal.SIGKILL)
