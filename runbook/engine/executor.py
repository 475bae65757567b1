"""Run one step's probes and actions on the hosts, and settle what an earlier engine left running.

The executor decides nothing. It returns the hosts' views, and the state tables decide.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base import formats
from runbook.base.clock import Clock
from runbook.base.errors import Halted, HostLocked, NextStep, UsageError
from runbook.base.text import together
from runbook.engine.context import RunContext
from runbook.engine.operation import Operation
from runbook.engine.probing import ask_before, ask_once, ask_until
from runbook.model.absent import may_be_absent
from runbook.model.check import CheckStep
from runbook.model.command_lines import adoption
from runbook.model.events import Event
from runbook.model.plan import Plan
from runbook.model.reason import Reason
from runbook.model.states import READY, StepState, Verdict, View, Views, cause, failure, output
from runbook.model.step import (
    Action,
    Command,
    Probe,
    Result,
    RunInputs,
    Scope,
    Step,
    Target,
    recorded_words,
)
from runbook.model.transport import LATER_FORMAT, NO_DIRECTORY, SUPERSEDED, Witness
from runbook.runs import host_records
from runbook.runs.journal import Journal

Act = Callable[[Mapping[str, Sequence[Action]], str, Witness], dict[str, Result]]
FRESH = 2.0
"""Seconds for which a confirmed postcondition also counts as the same precondition of the next step."""


class Executor:
    """The hosts of one run; implements :class:`runbook.engine.lifecycle.Crew`.

    ``trouble`` has the errors of the last step's failed commands, by host. ``unsettled`` are hosts on which a command
    of this run may still be running. On ``idle_hosts`` none can be: this engine has settled them, and knows the end of
    every command that it has started since. ``hosts_without_run_dir`` had no directory of the run when last claimed.
    ``nodes`` take part: all but the absent ones, or only the one that catches up (``bound.joining``).
    """

    def __init__(
        self, context: RunContext, operation: Operation, plan: Plan, bound: RunInputs, steps: Sequence[Step] = ()
    ) -> None:
        self.context, self.operation, self.plan, self.steps = context, operation, plan, steps
        self.hosts, self.journal = context.hosts, context.journal
        self.clock, self.copies = context.clock, context.copies
        self.bind(bound)
        self.trouble: dict[str, View] = {}
        self.unsettled: set[str] = set()
        self.idle_hosts: set[str] = set()
        self.hosts_without_run_dir: frozenset[str] = frozenset()
        self.recent_answers = RecentAnswers(self.clock)
        self.known_not_done = KnownNotDone(self.clock)
        self._passed_over: dict[str, View] = {}
        """The workers that cannot begin the current step. Each further question would wait for them again."""
        self._outcomes: dict[str, Views] = {}
        """By step, the answers to ``done`` for which :meth:`act` has waited already."""
        self._cleared = ""
        """The step to which nothing has just objected."""
        self._unconfirmed: dict[str, Sequence[str]] = {}
        """By step, the hosts that have begun it, but are too few to get it into the journal."""

    def bind(self, bound: RunInputs) -> None:
        """Use this binding for all further steps."""
        self.bound = bound
        everyone = tuple(Target(self.plan, bound, node) for node in self.plan.nodes)
        if bound.joining:
            self.nodes = tuple(n for n in everyone if n.name == bound.joining)
        else:
            self.nodes = tuple(n for n in everyone if n.name not in bound.absent)
        self.workers = () if bound.joining else tuple(Target(self.plan, bound, worker) for worker in self.plan.workers)

    @property
    def members(self) -> tuple[Target, ...]:
        """Those of ``nodes`` that have an etcd member."""
        return tuple(n for n in self.nodes if n.node.is_member)

    def targets(self, step: Step) -> tuple[Target, ...]:
        """The hosts on which a step acts."""
        return step.hosts(self.nodes, self.workers)

    def observe(self, step: Step, state: StepState) -> Views:
        """Return each host's current view; wait as long as the step's probes allow."""
        targets = self.targets(step)
        if state == StepState.UNDOING:
            views = ask_until(self.hosts, {n.name: step.undone(n) for n in targets}, self.clock, set(self.trouble))
            return {h: self.trouble[h] if h in self.unsettled else self._with_trouble(h, v) for h, v in views.items()}
        if state == StepState.PENDING:
            return (
                dict.fromkeys((n.name for n in targets), READY)
                if isinstance(step, CheckStep)
                else self._may_start(step, targets)
            )
        if isinstance(step, CheckStep):
            return self.operation.checks.carry_out(step)
        if step.on is Scope.WORKERS:
            return self._done_on_workers(step, targets)
        return self._outcomes.pop(step.id(), None) or self._done(step, targets)

    def _done_on_workers(self, step: Step, targets: Sequence[Target]) -> Views:
        """Return the workers' views, without those that the operation excuses."""
        passed_over, self._passed_over = self._passed_over, {}
        views = {**self._done(step, [n for n in targets if n.name not in passed_over]), **passed_over}
        left = self.operation.excuse(step, views)
        return {host: view for host, view in views.items() if host not in left}

    def _done(self, step: Step, targets: Sequence[Target]) -> Views:
        probes = {n.name: step.done(n) for n in targets}
        at: dict[str, float] = {}
        views = ask_until(self.hosts, probes, self.clock, set(self.trouble), at)
        self.recent_answers.keep({h: probes[h] for h, view in views.items() if view.verdict is Verdict.YES}, at)
        unexplained = [n for n in targets if views[n.name].verdict is Verdict.NO and not views[n.name].is_final]
        clues = self._clues({n.name: step.clue(n) for n in unexplained})
        return {h: self._with_trouble(h, view, clues.get(h, ())) for h, view in views.items()}

    def _clues(self, probes: Mapping[str, Probe]) -> dict[str, tuple[Reason, ...]]:
        """Ask hosts that say no for the cause. A host that does not answer this question has still said no."""
        views = ask_once(self.hosts, {h: p for h, p in probes.items() if p.questions})
        return {h: view.reasons for h, view in views.items() if view.verdict is Verdict.NO}

    def _may_start(self, step: Step, targets: Sequence[Target]) -> Views:
        ready = {n.name: self.recent_answers.rest(n.name, step.ready(n)) for n in targets}
        # A host that has begun the step is past its precondition, but must show what the others rely on.
        begun = self._unconfirmed.pop(step.id(), ())
        ready |= {n.name: step.elsewhere(n) for n in targets if n.name in begun}
        views, may = ask_before(self.hosts, {n.name: step.done(n) for n in targets}, ready)
        open_ = [h for h, view in views.items() if view.verdict is Verdict.NO]
        self.known_not_done.keep(step, [h for h in open_ if h in self.idle_hosts])
        may |= ask_until(self.hosts, {h: ready[h] for h in open_ if h not in may}, self.clock)
        views |= {h: READY if view.verdict is Verdict.YES else view for h, view in may.items()}
        if all(view.verdict in (Verdict.YES, Verdict.READY) for view in views.values()):
            objections = self._objections(step, [n for n in targets if views[n.name] is READY])
            self._cleared = "" if objections else step.id()
            views |= objections
        if step.on is Scope.WORKERS:
            self._passed_over = {h: view for h, view in views.items() if view.verdict in (Verdict.NO, Verdict.UNKNOWN)}
        return views

    def _objections(self, step: Step, acting: Sequence[Target]) -> dict[str, View]:
        """Return the views of those acting hosts that must wait, because of another node or the operation."""
        if not acting:
            return {}
        own = set() if step.asks_everywhere else {n.name for n in self.targets(step)}
        others = [n for n in self.nodes if n.name not in own]
        probes = {n.name: probe for n in others if (probe := step.elsewhere(n)).questions}
        views = ask_until(self.hosts, probes, self.clock) if probes else {}
        views = {host: view for host, view in views.items() if view.verdict is not Verdict.YES}
        if not views:
            views = dict(self.operation.objections(step, list({n.name: n for n in (*acting, *others)}.values())))
        if not (apart := {host: view for host, view in views.items() if host not in own}):
            return views
        verdict = Verdict.NO if any(view.verdict is Verdict.NO for view in apart.values()) else Verdict.UNKNOWN
        reasons = tuple(replace(r, text=f"on {host}, {r.text}") for host, view in apart.items() for r in view.reasons)
        return {n.name: views.get(n.name, View(verdict, reasons)) for n in acting}

    def _with_trouble(self, host: str, view: View, clue: tuple[Reason, ...] = ()) -> View:
        """If the host is not done, add the clue and the error of its failed command to its view."""
        view = replace(view, reasons=(*view.reasons, *clue))
        if view.verdict is Verdict.YES or host not in self.trouble:
            return view
        trouble = self.trouble[host]
        verdict = Verdict.UNKNOWN if Verdict.UNKNOWN in (view.verdict, trouble.verdict) else Verdict.NO
        return View(verdict, (*view.reasons, *trouble.reasons))

    def act(self, step: Step) -> None:
        """Settle the hosts, then run the step only on those that report it as not done."""
        if step.on is Scope.WORKERS and not self._passed_over and self._cleared != step.id():  # after a resume
            self._may_start(step, self.targets(step))
        targets = {n.name: n for n in self.targets(step) if n.name not in self._passed_over}
        todo = {name: list(step.do(n)) for name, n in targets.items()}
        self.trouble, self.unsettled = {}, set()
        if not any(todo.values()):
            return
        self._outcomes.clear()
        known = self.known_not_done.hosts(step)
        settled = self._settle({name: [*todo[name], *step.mend(n)] for name, n in targets.items()})
        asked = ask_once(self.hosts, {name: step.done(targets[name]) for name in settled if name not in known})
        open_ = {h: todo[h] for h in settled if h in known or asked[h].verdict is Verdict.NO}
        cleared, self._cleared = self._cleared == step.id(), ""
        # An earlier engine has begun the step. Somebody may have started the old cluster since.
        if not cleared and (objections := self._objections(step, [targets[name] for name in open_])):
            self.trouble |= objections
            return
        self._in_turns(step, open_, "do", {name: step.turn(targets[name]) for name in open_})
        if step.mends and not self.trouble:
            self._mend(step, list(targets.values()))

    def _mend(self, step: Step, targets: Sequence[Target]) -> None:
        """Wait for the step's outcome, and remove the obstacle that the step knows, if all hosts report it."""
        views = self._done(step, targets)
        if all(view.reason(step.mends) for view in views.values()):
            self.carry_out(step, {n.name: step.mend(n) for n in targets if step.mend(n)}, "mend")
        else:
            self._outcomes[step.id()] = views

    def _in_turns(
        self, step: Step, todo: Mapping[str, Sequence[Action]], what: str, turns: Mapping[str, Probe]
    ) -> None:
        """Act on all hosts at once; if there are ``turns``, host by host, waiting for each one's probe in between."""
        if not any(turn.questions for turn in turns.values()):
            self.carry_out(step, todo, what)
            return
        for name, actions in todo.items():
            result = self.carry_out(step, {name: actions}, what)[name]
            if result.ok and name != list(todo)[-1]:
                ask_until(self.hosts, {name: turns[name]}, self.clock)

    def undo(self, step: Step) -> None:
        """Settle the hosts, then undo the step on all of them."""
        todo: dict[str, Sequence[Action]] = {}
        turns: dict[str, Probe] = {}
        self.trouble, self.unsettled = {}, set()
        for n in self.targets(step):
            if undo := step.undo(n):
                todo[n.name], turns[n.name] = undo, step.turn_back(n)
        settled = self._settle(todo)
        self._in_turns(step, {name: todo[name] for name in settled}, "undo", {name: turns[name] for name in settled})

    def _settle(self, todo: Mapping[str, Sequence[Action]]) -> list[str]:
        """Wait for commands that an earlier engine or a lost session left running; return the hosts without any."""
        restless = [host for host in todo if host not in self.idle_hosts]
        if not restless:
            return list(todo)
        longest = max((a.timeout for actions in todo.values() for a in actions), default=0.0)
        results = self.claim(restless, longest + 30)
        for host, result in results.items():
            if not result.ok:
                self.trouble[host] = failure(result)
                self.unsettled.add(host)
        return [host for host in todo if host in self.idle_hosts]

    def claim(self, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        """Settle the hosts, and claim them for this engine's epoch.

        Raises HostLocked if a newer engine has the run. Raises Halted if another engine has continued the run: its
        steps are then in the journal, and the responder sees them before anything else happens.
        """
        results = self.hosts.settle(hosts, wait)
        self._readable(results)
        self.hosts_without_run_dir = frozenset(host for host, result in results.items() if result.code == NO_DIRECTORY)
        results |= dict.fromkeys(
            self.hosts_without_run_dir, Result(0)
        )  # without a directory, no command of the run can be running
        settled = {host for host, result in results.items() if result.ok}
        self.idle_hosts = (self.idle_hosts - set(hosts)) | settled
        self.copies.deaf -= settled
        answered = settled | {host for host, result in results.items() if result.code == SUPERSEDED}
        self.copies.compare([host for host in self.copies.names if host in answered])
        self._behind()
        self._superseded(results)
        self._learn({host: results[host].out.split() for host in settled - self.operation.unjournalled})
        return results

    def _readable(self, results: Mapping[str, Result]) -> None:
        """Raises UsageError if a later release has written the run's directory on a host."""
        if later := {host: result.tail() for host, result in results.items() if result.code == LATER_FORMAT}:
            raise UsageError(
                "; ".join(together(later.items())),
                reference="other-version",
                true="this command has started nothing more on the hosts",
                means="the run's files there are not damaged, but only that release or a later one can use them",
                next=(formats.UPGRADE, *self._without(list(later))),
            )

    def _learn(self, commands: Mapping[str, Sequence[str]]) -> None:
        """Journal steps that another engine has started, from each host's ``commands``. Raises Halted if there are any.

        That engine may have continued on hosts that ``adopt`` did not reach, and a rollback undoes only journalled
        steps.
        """
        past = self.context.past
        found = host_records.gather(commands, past, self.steps, self.nodes)
        self._unconfirmed |= found.doubtful
        unknown = host_records.lines(found, past, self.steps)
        for line in unknown:
            self.journal.append(line.event, line.fields, step=line.step)
        for line in host_records.records(commands, self.context.past):
            self.journal.append(line.event, line.fields, step=line.step, host=line.host)
        if not unknown:
            return
        after = self.context.situation()
        after["means"] = f"another runbook process had continued this run, and is now locked out; {after['means']}"
        raise Halted("; ".join(found.messages()), reference="run-continued-elsewhere", **after)

    def _superseded(self, results: Mapping[str, Result]) -> None:
        """Raises HostLocked if a newer engine has the run: this engine's view of the hosts is then outdated."""
        newer = {host: result.tail() for host, result in results.items() if result.code == SUPERSEDED}
        if newer:
            said, run = "; ".join(together(newer.items())), self.bound.run
            back = adoption(Target(self.plan, self.bound, self.plan.node(next(iter(newer)))).place, run)
            self.journal.append(
                Event.SUPERSEDED, {"said": said, "adopt": back}
            )  # `status` must not suggest `resume` here
            after = self.context.advice.taken_over(run, back)
            after["next"] += tuple(self._without(list(newer)))
            raise HostLocked(f"another machine has taken this run over: {said}", reference="run-taken-over", **after)

    def _without(self, refusing: Sequence[str]) -> list[NextStep]:
        """Return the command without these hosts, if they are a minority and so may be wrong or compromised."""
        if not may_be_absent(self.plan, {*refusing, *self.bound.absent}):
            return []
        names = " ".join(f"--without {name}" for name in refusing)
        why = f"only if no other host reports this, and you do not trust {', '.join(refusing)}"
        return [NextStep(f"runbook resume {self.bound.run} {names}", why)]

    def _behind(self) -> None:
        """Raises Halted if a host's copy of the journal has lines that this machine's journal has lost."""
        if not self.copies.ahead:
            return
        run = self.bound.run
        host, line = next(iter(self.copies.ahead.items()))
        where = ", ".join(self.copies.ahead)
        again = adoption(self.plan.node(host), run)
        raise Halted(
            f"the journal {self.journal.path} lacks lines that the copy on {where} has, from line {line} on: "
            "the file was truncated, altered, or restored from a backup",
            reference="journal-incomplete",
            true="nothing was changed just now, and no copy of the journal on a host was overwritten",
            means="without these lines, runbook does not know everything that this run has done",
            next=(
                NextStep(again, "rebuilds the journal from the hosts' copies"),
                *self._without(list(self.copies.ahead)),
            ),
        )

    def carry_out(
        self, step: Step, actions: Mapping[str, Sequence[Action]], what: str, act: Act | None = None
    ) -> dict[str, Result]:
        """Run and journal actions; failures go into ``trouble``. Raises HostLocked if a newer engine has the run.

        ``act`` runs them instead of the hosts.
        """
        if not actions:
            return {}
        self.recent_answers.forget()
        self._superseded(self.copies.share())
        self._behind()
        number = self.bound.back.number
        which = f"{step.id()}@{number}" if number else step.id()
        key = f"{which}.{what}.{self.journal.epoch}.{len(self.journal.lines)}"
        witness = _Witness(self.journal, step.id(), self.idle_hosts, self._generation(), self.operation.unjournalled)
        results = (act or self.hosts.act)(self.operation.route(actions), key, witness)
        for host, result in results.items():
            if result.ok:
                self.copies.deaf.discard(host)
            else:
                self.idle_hosts.discard(host)
                self.trouble[host] = failure(result)
        self._superseded(results)
        return results

    def _generation(self) -> dict[str, int]:
        """Return the journal field that marks lines of a rollback's generation; empty for the original restore."""
        return {"generation": self.bound.back.number} if self.bound.back.number else {}

    def record_step(self, step: Step, source: str, dest: str, trigger: str, views: Views) -> None:
        """Journal one transition of the step."""
        saw = {h: str(v) for h, v in views.items() if h not in self.operation.unjournalled or v.verdict is Verdict.YES}
        joining = {"joining": self.bound.joining} if self.bound.joining else {}
        said = {"from": source, "to": dest, "trigger": trigger, "saw": saw, **joining, **self._generation()}
        self.journal.append(Event.STEP, said, step=step.id())


class RecentAnswers:
    """Postconditions that hosts have just confirmed, so that the next step's precondition need not ask again.

    The same question has the same answer a moment later, if nothing was changed in between. Repeating it for the hashes
    of all members, or of the snapshot, would add seconds to the outage.
    """

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.at: Mapping[str, float] = {}
        self.seen: dict[str, set[tuple[str, Command]]] = {}

    def keep(self, probes: Mapping[str, Probe], at: Mapping[str, float]) -> None:
        """Remember that these hosts have answered these probes with yes, and when."""
        self.at = at
        self.seen = {host: {(q.says, q.ask) for q in probe.questions} for host, probe in probes.items()}

    def rest(self, host: str, probe: Probe) -> Probe:
        """Return the probe without the questions that the host has just answered."""
        if host not in self.seen or self.clock.monotonic() - self.at[host] > FRESH:
            return probe
        return replace(probe, questions=tuple(q for q in probe.questions if (q.says, q.ask) not in self.seen[host]))

    def forget(self) -> None:
        """Forget all answers, because something is about to change."""
        self.seen = {}


class KnownNotDone:
    """Hosts that have just reported a step as not done, and on which no command runs that could do it."""

    def __init__(self, clock: Clock) -> None:
        self.clock, self.at, self.step, self.seen = clock, 0.0, "", frozenset[str]()

    def keep(self, step: Step, hosts: Sequence[str]) -> None:
        """Remember these hosts for this step."""
        self.at, self.step, self.seen = self.clock.monotonic(), step.id(), frozenset(hosts)

    def hosts(self, step: Step) -> frozenset[str]:
        """The hosts that need not be asked again."""
        fresh = self.step == step.id() and self.clock.monotonic() - self.at <= FRESH
        return self.seen if fresh else frozenset()


@dataclass(frozen=True)
class _Witness:
    """Journals each action before it starts and after it ends. If an end is unknown, the host is not idle_hosts."""

    journal: Journal
    step: str
    idle_hosts: set[str]
    generation: Mapping[str, int]
    unjournalled: frozenset[str]

    def begins(self, host: str, key: str, action: Action) -> None:
        """Journal the action's start. If that fails, the action does not start."""
        said = {"key": key, "action": recorded_words(action), **self.generation}
        self._note(Event.BEGIN, said, host)

    def ended(self, host: str, key: str, action: Action, result: Result) -> None:
        """Journal the exit code and the end of the output, if there was any; after a failure always."""
        if result.unknown:  # also after an optional action, which does not end the sequence: it may still run
            self.idle_hosts.discard(host)
        said = output(result)
        last: dict[str, object] = {"said": said} if said or not result.ok else {}
        if not result.ok and (why := failure(result).saw) != said and (said or cause(result)):
            last["cause"] = why
        if not result.ok and isinstance(action, Command) and action.optional:
            last["optional"] = True
        fields = {"key": key, "code": result.code, **last, **self.generation}
        self._note(Event.END, fields, host)

    def lost(self, host: str, key: str, why: str) -> None:
        """Journal that the host does not answer and is being reconnected; for the progress display."""
        self._note(Event.LOST, {"key": key, "said": why}, host)

    def _note(self, event: Event, fields: Mapping[str, object], host: str) -> None:
        if host not in self.unjournalled:
            self.journal.append(event, fields, step=self.step, host=host)
