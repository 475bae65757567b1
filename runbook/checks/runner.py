"""Run a list of checks on all hosts at once, and collect their findings.

A check must not pass without an answer: lost answers block, and so does a failure of the check itself. A check that
ran out of time is asked again, and then warns.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base.clock import Clock
from runbook.base.text import duration, listed, plural
from runbook.base.untrusted import brief
from runbook.checks.surveyed import Surveyed
from runbook.model.check import Check, CheckList
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Plan
from runbook.model.sequels import ask_whole
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.model.timeouts import HOPELESS, TIMED_OUT, longer, timed_out
from runbook.model.transport import Hosts
from runbook.model.workers import UNFIT, further
from runbook.survey.facts import Facts

POLL, LONGEST_POLL = 0.5, 5.0
"""Seconds between two attempts of checks that may still pass. The pause grows, to spare a struggling cluster."""

STAGES = {
    0: "connections",
    1: "locks and clocks",
    2: "all other checks",
}
"""The progress message of each round; see ``Check.round``."""

FINDINGS = 1000
"""Maximum number of findings per check, besides one for each worker, because hosts decide how many there are."""

LOCAL = ""
"""The host name for results from the responder's own machine."""

_Further = Callable[[Check, Target, Sequence[Result]], Sequence[Command]]

_awaited = [""]


def awaited() -> str:
    """Return what the running checks wait for, for a view: a round of answers, or a check that does not pass yet."""
    return _awaited[0]


def inspect(
    checks: CheckList,
    plan: Plan,
    bound: RunInputs,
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
    asked = [c for c in checks if c.applies(plan)]
    unasked = further(plan)
    targets = [n for n in targets if n.name not in unasked]
    start = clock.monotonic()
    try:
        new_pass = partial(_Pass, hosts, plan, bound, targets)
        found = new_pass(tell=tell, known=known).run(asked)
        elapsed = 0.0
        while True:
            again = [c for c in asked if _pending(found[c.id()], elapsed) and elapsed < c.within(plan)]
            if not again:
                break
            first = _pending(found[again[0].id()], elapsed)[0]
            more = f" and {len(again) - 1} more" if again[1:] else ""
            _awaited[0] = f"the check {again[0].reference()}{more}: {first.host}{': ' * bool(first.host)}{first.saw}"
            pauses = [f.pause for c in again for f in _pending(found[c.id()], elapsed)]
            clock.sleep(max(POLL, min(LONGEST_POLL, elapsed / 20), *pauses))
            found |= new_pass(repeats=True).run(again)
            elapsed = clock.monotonic() - start
        passed = not any(_blocked(own) for own in found.values())
        rest = new_pass().run([part for c in asked if passed and (part := c.afterwards())])
    finally:
        _awaited[0] = ""
    spare = set() if bound.workers.required else {worker.name for worker in plan.workers}
    return [_spared(f) if f.host in spare else f for c in asked for f in (*found[c.id()], *rest.get(c.id(), ()))]


def _first(hosts: Sequence[str], most: int = 12) -> str:
    more = f" and {len(hosts) - most} more" if hosts[most:] else ""
    return ", ".join(hosts[:most]) + more


def _pending(findings: Sequence[Finding], elapsed: float) -> list[Finding]:
    """Return the findings for which a check is worth repeating."""
    return [f for f in findings if _blocked([f]) or elapsed < f.patience]


def _unnoticed(late: Sequence[str], findings: Sequence[Finding]) -> list[str]:
    """Return those of the late hosts about which a check neither warns nor blocks."""
    told = {f.host for f in findings if f.severity is not Severity.OK}
    return [] if _blocked(findings) else [host for host in late if host not in told]


def _spared(found: Finding) -> Finding:
    """Turn a worker's blocking finding into a warning: the control plane is restored without it."""
    if found.severity is not Severity.BLOCKS:
        return found
    do = f"{found.do}; the run goes on in any case, and says whether you must restart this kubelet by hand"
    return replace(found, severity=Severity.WARNS, do=do, data=UNFIT)


def _blocked(findings: Sequence[Finding]) -> bool:
    return any(f.severity in (Severity.BLOCKS, Severity.HELD) for f in findings)


@dataclass(frozen=True)
class _Here:
    """Results from the responder's machine for one check: of ``local`` and of ``look``."""

    commands: tuple[Result, ...]
    looks: tuple[Result, ...]

    def after(self, took: float) -> tuple[Result, ...]:
        """Return all results. Those of ``look`` get the seconds that the hosts took to answer."""
        return (*self.commands, *(replace(r, seconds=took) for r in self.looks))


@dataclass
class _Pass:
    """One pass over some checks."""

    hosts: Hosts
    plan: Plan
    bound: RunInputs
    targets: Sequence[Target]
    silent: dict[str, Result] = field(default_factory=dict)
    """Hosts that did not answer, or not as root, when the connections were opened. They are not queried again."""
    reported: set[str] = field(default_factory=set)
    """Silent hosts that already have a finding."""
    tell: Callable[[str], None] = lambda _: None
    repeats: bool = False
    """True for checks that have not passed yet."""
    known: Facts | None = None

    def run(self, checks: Sequence[Check]) -> dict[str, list[Finding]]:
        """Return the findings by check ID. If another run has locked a host, the later rounds are skipped.

        The other run's outage would explain their findings, and queries to a dead cluster take time.
        """
        found: dict[str, list[Finding]] = {c.id(): [] for c in checks}
        for turn in sorted({c.round for c in checks}):
            mine = [c for c in checks if c.round == turn]
            self._tell(mine, STAGES.get(turn, ""))
            found |= self._round(mine)
            if any(f.severity is Severity.HELD for findings in found.values() for f in findings):
                break
        return found

    def _tell(self, checks: Sequence[Check], stage: str) -> None:
        asked = _first([t.name for t in self.targets if t.name not in self.silent]) or "no host"
        but = f" (not {_first(list(self.silent))}: no answer)" if self.silent else ""
        reading = "; reading the snapshot" if any(c.slow for c in checks) else ""
        count = plural(len(checks), "check")
        if not self.repeats:
            _awaited[0] = f"{asked} to answer {count}: {listed(c.reference() for c in checks)}"
        self.tell(f"asking {asked}{but}: {stage} ({count}){reading}")

    def _round(self, checks: Sequence[Check]) -> dict[str, list[Finding]]:
        asked = _Asked(self, checks)
        broken: dict[str, list[Finding]] = {}
        here = {c.id(): self._here(c, broken) for c in checks if not c.slow}
        with _meanwhile([partial(self._look_slowly, c, here, broken) for c in checks if c.slow]):
            began = time.monotonic()
            asked.ask()
            took = time.monotonic() - began
            asked.follow(checks, broken, lambda c, n, first: c.follow(n, first))
        asked.follow(checks, broken, lambda c, n, first: c.follow_look(n, first, here[c.id()].looks))

        def judged(c: Check) -> list[Finding]:
            return broken.get(c.id()) or self._judge(c, {**asked.of(c), LOCAL: here[c.id()].after(took)})

        found = {c.id(): judged(c) for c in checks}
        blocking = [c for c in checks if _blocked(found[c.id()]) or _unnoticed(asked.late(c), found[c.id()])]
        blocking = [c for c in blocking if not c.within(self.plan)]
        if asked.again(blocking):
            found |= {c.id(): judged(c) for c in blocking}
        for c in checks:
            found[c.id()] += self._silence(c, asked.of(c), found[c.id()])
            if c.round == 0:
                refused = {f.host: f.saw for f in found[c.id()] if f.host and f.severity is not Severity.OK}
                self.silent |= {host: Result(None, err=saw) for host, saw in refused.items()}
                self.reported |= set(refused)
        return found | self._out_of_time(checks, asked, found)

    def _out_of_time(
        self, checks: Sequence[Check], asked: _Asked, found: Mapping[str, list[Finding]]
    ) -> dict[str, list[Finding]]:
        """Return other findings for the checks that lack an answer and do not block. One warning names them all."""
        late = {c: hosts for c in checks if (hosts := _unnoticed(asked.late(c), found[c.id()]))}
        changed = {
            c.id(): [f for f in found[c.id()] if f.severity is not Severity.OK or f.data or f.host not in ("", *hosts)]
            for c, hosts in late.items()
        }
        if late:
            slow = listed(dict.fromkeys(host for hosts in late.values() for host in hosts))
            saw = f"these checks ran out of time on {slow}, and have not passed: {listed(c.reference() for c in late)}"
            first = next(iter(late))
            warning = first.warns("", saw, "find out why the answers are slow, and check again", {"late": True})
            changed[first.id()].append(warning)
        return changed

    def _here(self, check: Check, broken: dict[str, list[Finding]]) -> _Here:
        """Run the check's commands and ``look`` on the responder's machine."""
        try:
            run = run_here if check.within(self.plan) else _run_here_patiently
            commands = tuple(run(c) for c in check.local(self.plan, self.bound))
            return _Here(commands, tuple(check.look(self.plan, self.bound)))
        except Exception as error:  # a check that cannot look must not pass
            broken[check.id()] = [_failed(check, error)]
            return _Here((), ())

    def _look_slowly(self, check: Check, here: dict[str, _Here], broken: dict[str, list[Finding]]) -> None:
        away = self._away(self.plan.restore.snapshot.node or "") if check.fetches else None
        here[check.id()] = _Here((), (away,)) if away else self._here(check, broken)

    def _away(self, host: str) -> Result | None:
        """Return why this host is not queried, None if it is. Another attempt would only take the same time again."""
        if host and host not in {t.name for t in self.targets}:
            return Result(None, err=f"{host} was not asked")
        return self.silent.get(host)

    def _judge(self, check: Check, answers: dict[str, tuple[Result, ...]]) -> list[Finding]:
        most = FINDINGS + len(self.plan.workers)
        try:
            examine = partial(check.examine, known=self.known) if isinstance(check, Surveyed) else check.examine
            answers[LOCAL] += tuple(examine(self.plan, self.bound, answers, self.hosts))
            found = list(itertools.islice(check.judge(self.plan, self.bound, answers), most + 1))
        except Exception as error:  # a check that cannot judge must not pass
            return [_failed(check, error)]
        if len(found) > most:  # no cluster has so many; the rest is unknown
            found[most:] = [
                check.blocks("", f"this check has more than {FINDINGS} findings", "fix the first ones, then try again")
            ]
        return found

    def _silence(self, check: Check, answers: dict[str, tuple[Result, ...]], known: Sequence[Finding]) -> list[Finding]:
        """Return a finding for each host that left this check unanswered, unless a finding already reports the host."""
        found, told = [], {f.host for f in known}
        for host, results in answers.items():
            lost = next((r for r in results if r.unknown), None)
            if lost is None:
                continue
            if host not in self.reported and host not in told:
                saw = f"the host stopped answering: {lost.tail(1) or 'the connection was lost'}"
                blocks = check.blocks(host, saw, "check the host and the network, then try again")
                found.append(replace(blocks, silent=True))
            self.reported.add(host)
        return found


class _Asked:
    """The commands of some checks, and the answers of all hosts. A command that several checks share runs once."""

    def __init__(self, survey: _Pass, checks: Sequence[Check]) -> None:
        self._survey = survey
        self._asks = {c.id(): {t.name: tuple(c.asks(t)) for t in survey.targets} for c in checks}
        self._known: dict[str, dict[Command, Result]] = {}

    def ask(self) -> None:
        """Run all commands in one round trip per host; repeat important ones (``Command.decides``) that timed out."""
        wanted: dict[str, list[Command]] = {}
        for target in self._survey.targets:
            commands = dict.fromkeys(c for by_host in self._asks.values() for c in by_host[target.name])
            if commands and target.name not in self._survey.silent:
                wanted[target.name] = list(commands)
        got = ask_whole(self._survey.hosts.ask, wanted) if wanted else {}
        self._known = {host: dict(zip(commands, got[host], strict=True)) for host, commands in wanted.items()}
        self._again({h: [c for c, r in k.items() if c.decides and timed_out(r)] for h, k in self._known.items()})

    def follow(self, checks: Sequence[Check], broken: dict[str, list[Finding]], following: _Further) -> None:
        """Run the further commands of each check; their results are appended to the first ones."""
        more: dict[str, list[Command]] = {}
        for check in checks:
            answers = self.of(check)
            try:
                for target in self._survey.targets:
                    first = answers.get(target.name, ())
                    if first and not any(r.unknown for r in first):
                        commands = tuple(following(check, target, first))
                        self._asks[check.id()][target.name] += commands
                        more.setdefault(target.name, []).extend(commands)
            except Exception as error:  # a check that cannot ask must not pass
                broken[check.id()] = [_failed(check, error)]
        new = {h: [c for c in dict.fromkeys(more_) if c not in self._known[h]] for h, more_ in more.items()}
        new = {host: commands for host, commands in new.items() if commands}
        for host, results in (ask_whole(self._survey.hosts.ask, new) if new else {}).items():
            self._known[host] |= dict(zip(new[host], results, strict=True))

    def of(self, check: Check) -> dict[str, tuple[Result, ...]]:
        """Return one result for each command of this check, by host."""
        by_host = self._asks[check.id()].items()
        return {host: tuple(self._answer(host, c) for c in commands) for host, commands in by_host if commands}

    def _answer(self, host: str, command: Command) -> Result:
        return self._known[host][command] if host in self._known else self._survey.silent[host]

    def late(self, check: Check) -> list[str]:
        """Return the hosts on which a question of this check ran out of time.

        If etcd or an API server lets a client wait, that is an answer: it is down. This does not hold if the cluster
        has a quorum, and the check has that result on every host that has something to show.
        """
        asks = {h: {c: known[c] for c in self._asks[check.id()][h]} for h, known in self._known.items()}
        killed = [host for host, own in asks.items() if any(r.code == TIMED_OUT for r in own.values())]
        if not any(c.needs_quorum and r.ok for known in self._known.values() for c, r in known.items()):
            return killed
        clients = {host: results for host, own in asks.items() if (results := [r for c, r in own.items() if c.longer])}
        clients = {host: results for host, results in clients.items() if all(r.code != HOPELESS for r in results)}
        waited = all(any(timed_out(r) and not r.out for r in results) for results in clients.values())
        return list(dict.fromkeys([*killed, *clients])) if waited else killed

    def again(self, checks: Sequence[Check]) -> bool:
        """Repeat commands that timed out, because a timeout is not a "no". Return True if there were any."""
        late: dict[str, list[Command]] = {}
        for host, known in self._known.items():
            commands = dict.fromkeys(c for check in checks for c in self._asks[check.id()][host])
            late[host] = [c for c in commands if timed_out(known[c]) and not c.decides]
        return self._again(late)

    def _again(self, late: Mapping[str, Sequence[Command]]) -> bool:
        late = {host: commands for host, commands in late.items() if commands}
        if late:
            seconds = max(longer(c).timeout for commands in late.values() for c in commands)
            self._survey.tell(f"no answer in time from {', '.join(late)}: trying again for up to {duration(seconds)}")
            got = ask_whole(self._survey.hosts.ask, {host: [longer(c) for c in late[host]] for host in late})
            for host, commands in late.items():
                self._known[host] |= dict(zip(commands, got[host], strict=True))
        return bool(late)


@contextlib.contextmanager
def _meanwhile(jobs: Sequence[Callable[[], None]]) -> Iterator[None]:
    """Run the jobs in parallel with the block, then wait for them, unless the block was interrupted."""
    threads = [threading.Thread(target=job, daemon=True) for job in jobs]
    for thread in threads:
        thread.start()
    yield
    for thread in threads:
        thread.join()


def _failed(check: Check, error: Exception) -> Finding:
    saw = f"the check itself failed: {type(error).__name__}: {brief(error, 500)}"
    do = (
        "this is a bug in runbook; fix any other findings and try again; if it "
        "still blocks, `runbook preview --scripts PLAN` prints the commands for a restore by hand"
    )
    return check.warns("", saw, do) if check.severity is Severity.WARNS else check.blocks("", saw, do)


def _run_here_patiently(command: Command) -> Result:
    """Run a command on the responder's machine. If it times out, repeat it once with more time."""
    result = run_here(command)
    return run_here(longer(command)) if timed_out(result) else result


def run_here(command: Command) -> Result:
    """Run a command on the responder's machine. Code 124: timed out; 126 or 127: did not start."""
    try:
        child = subprocess.Popen(
            command.words(),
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
            return Result(124, err=f"no answer within {duration(command.timeout)}")
        finally:
            with contextlib.suppress(ProcessLookupError):
                if child.poll() is None:
                    os.killpg(child.pid, signal.SIGKILL)
