"""``runbook rollback``: return to the old data or, after that, to the restored data."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base import terminal
from runbook.base.errors import UsageError
from runbook.base.text import listed
from runbook.base.untrusted import shown
from runbook.checks.preflight import cluster_api
from runbook.engine.engine import Engine
from runbook.guidance import own_steps, preconditions
from runbook.guidance.approved_plan import bound_plan
from runbook.model.command_lines import again
from runbook.model.events import Event
from runbook.model.generation import OLD, RESTORED, Options
from runbook.operate import changed_manifests, discarded_writes, second_look
from runbook.operate.consent import Consent
from runbook.operate.session import EngineSession, carry_out
from runbook.procedures.replay import replay
from runbook.runs import directory as runs
from runbook.runs import local_checks
from runbook.runs.journal import Journal
from runbook.runs.run_state import RunState
from runbook.stores.copying import shared_copy
from runbook.view.progress.listener import Progress

EMPTY = """End the restored cluster, and empty the new machines?
There is no other control plane to go back to. Their pods are stopped, and their certificates removed.
etcd's data is kept on each host until `runbook finish`."""


@dataclass(frozen=True)
class GoBack:
    """Options of ``runbook rollback``: target data, consent, absent nodes.

    ``accepting`` and ``approve_local`` as for `resume`.
    """

    to: str = OLD
    discard: bool = False
    without: Sequence[str] = ()
    accepting: Sequence[str] = ()
    options: Options = field(default_factory=Options)
    give_up: bool = False
    approve_local: str = ""

    def typed(self, run: str) -> str:
        """Return the same command."""
        words = ["--to-restored"] * (self.to == RESTORED) + ["--discard-writes"] * self.discard
        words += ["--give-up"] * self.give_up
        words += ["--approve-local", self.approve_local] if self.approve_local else []
        return again("rollback", run, self.without, *words, *self.options.words())


def rollback(
    run: runs.Run, back: GoBack, progress: Progress, confirm: Callable[[str], None] | None = None, *, yes: bool = False
) -> tuple[RunState, str]:
    """Put the old data, manifests and services back or, after that, the restored data.

    The responder is asked with ``confirm``, if there is one, and only if writes are discarded. The run is not locked
    during the question.
    """

    def work(engine: Engine, journal: Journal) -> None:
        if back.approve_local:
            journal.append(Event.LOCAL, {"digest": back.approve_local, "holder": runs.holder()})
        if engine.plan.repair:
            if back.give_up:
                journal.append(Event.CONSENT, {"text": "--give-up: the repair ends half-way"})
        elif back.discard:
            journal.append(Event.CONSENT, {"text": "--discard-writes: writes to the current data are discarded"})
        engine.options = back.options
        with shared_copy.meanwhile(engine.plan):
            engine.back_to(back.to, "requested by the user")

    with run.locked() as journal:
        asked, past = journal.lines[-1:], replay(journal.lines)
        if word := preconditions.rollback(past, run.id, discard=back.discard, to=back.to, give_up=back.give_up):
            return past, word
        _check_source(past, back, run.id)
        if back.approve_local:
            local_checks.approved(past, back.approve_local, run.id)
    pauses = [
        f"{cluster_api.DANGER}; {cluster_api.pausing(one, restores=not past.repairs)}"
        for one in cluster_api.clusters_in(past.findings)
    ]
    if left_out := _own_steps_left_out(run, past, back):
        pauses.append(left_out)
    consent = Consent(confirm, yes=yes)
    if confirm and past.back.number and past.back.to == back.to:
        second_look.ask_if_worse(consent, *bound_plan(run, past, back.typed(run.id)), past, back.without)
    if confirm and past.shown and past.back.to != back.to:
        plan, bound = bound_plan(run, past, back.typed(run.id))
        look = partial(second_look.connected, discarded_writes.look, plan, bound, past, back.without)
        first = look()
        consent.request(replace(first, question=lambda: "\n".join([first.question(), *pauses])))
        if not past.in_outage:
            consent.settle(look)
    elif confirm and past.fresh_hosts and past.served and not past.consented:
        confirm("\n".join([EMPTY, *pauses]))
    else:
        for pause in pauses:
            terminal.warn(pause)
    with run.locked() as journal:
        past = replay(journal.lines)
        if journal.lines[-1:] != asked:
            raise preconditions.moved_on(past, run.id)
        typed_ = back.typed(run.id)
        plan, bound = bound_plan(run, replace(past, withheld="") if back.approve_local else past, typed_)
        changed_manifests.named(plan, back.accepting, typed_)
        on = EngineSession(
            "rollback", run, journal, plan, bound, progress, back.without, consent=consent, accepting=back.accepting
        )
        return carry_out(on, work), ""


def _own_steps_left_out(run: runs.Run, past: RunState, back: GoBack) -> str:
    """Say which of the plan's own commands this rollback does not run; "" if it runs all that are owed."""
    if back.to == RESTORED:
        return own_steps.not_repeated(past)
    if not past.own or back.approve_local:
        return ""
    plan, _ = bound_plan(run, past, back.typed(run.id))
    return own_steps.unapproved_undos(past, plan)


def _check_source(past: RunState, back: GoBack, run: str) -> None:
    """Raise UsageError for a ``--from`` that cannot be followed."""
    source, nodes = back.options.source, past.members
    if not source:
        return
    if source not in nodes:
        why = f"the run has no such node; its nodes are {listed(nodes)}"
    elif source in (*back.without, *past.absent):
        why = "that node is absent, so its data cannot be read"
    elif not (past.served or past.back.number):
        why = "no restored API server was started, so each host gets its own old data back"
    elif past.back.to == back.to and past.back.source not in ("", source):
        why = f"this rollback has already chosen the data of {past.back.source}"
    else:
        return
    plain = replace(back, options=replace(back.options, source=""))
    raise UsageError(f"--from {shown(source)}: {why}", reference="rollback-source", next=(plain.typed(run),))
