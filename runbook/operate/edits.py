"""The edits of one engine: choose them before the outage, hand them to their step, and learn what was written.

A restore and a late rollback both pass through here, each with its own generation's snapshot.
The journal gets only the objects' names. Their values stay in memory until each member's host has them.
"""

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from runbook.base.debug_log import logger
from runbook.base.errors import RunbookError
from runbook.base.untrusted import parse_digits
from runbook.engine.probing import ask_once
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.entries import CheckResult, StepChange, entry_of
from runbook.hosts.commands import read_only_command
from runbook.hosts.programs.commands import path_in_generation_dir
from runbook.hosts.upload import SourceError
from runbook.operate.snapshots.run_snapshot import open_run_snapshot
from runbook.plan import check_ids
from runbook.plan.edits import NO_EDITS, UNWRITTEN_FILE, ChosenEdits
from runbook.plan.events import Event
from runbook.plan.states import FINISHED
from runbook.plan.step import Action, Effect, Step, Upload
from runbook.restore.checks.edit_choice import choose_edits_for
from runbook.snapshots.comparison.protection.transactions import PackedEdits
from runbook.snapshots.members.recovery.disks import HostDisk


def choose_from_hosts(run: RunHandle) -> PackedEdits:
    """Return the edits for the generation's snapshot and the data that the hosts have now. This never stops a run."""
    member = run.executor.members[0]
    try:
        with contextlib.ExitStack() as stack:
            snapshot = open_run_snapshot(member, stack.enter_context(contextlib.closing(HostDisk(member))), stack)
            return choose_edits_for(snapshot, run.plan, run.inputs, run.hosts)
    except (RunbookError, SourceError, OSError) as error:
        failure = error.message if isinstance(error, RunbookError) else str(error)
    except Exception as error:
        logger().error("choosing the edits failed", error=type(error).__name__)  # its text may quote an object
        failure = f"runbook has a bug ({type(error).__name__})"
    return PackedEdits(ChosenEdits(failure=failure))


class RunEdits:
    """``choose`` reads the snapshot and the hosts, and returns the edits."""

    def __init__(self, active_run: RunHandle, choose: Callable[[], PackedEdits]) -> None:
        self._active_run = active_run
        self._choose = choose
        self._packed = PackedEdits(NO_EDITS)
        self._searched_line_count = 0
        """The journal's lines whose promises are recorded. A long list of edits must not be read in each step."""

    def prepare_for(self, step: Step) -> None:
        """Choose the edits before their step copies them. Once they are written, journal the outcome."""
        history = self._active_run.history
        if Effect.STAGES_EDITS in step.effects:
            self._record_choice(step)
            return
        were_written = bool(history.edits.sha256) and history.state_of_effect(Effect.WRITES_EDITS) in FINISHED
        if were_written and history.unwritten_transactions is None:
            self._record_outcome()

    def record_late_promises(self) -> None:
        """Journal as unwritten what a look has listed as protected since the edits were staged, if those lack it.

        Before the outage, the engine then stages the edits again. After the swap, no look sees the replaced data.
        """
        run = self._active_run
        history = run.history
        if not self._awaits_swap():
            return
        staging_step = history.step_with_effect(Effect.STAGES_EDITS)
        new_lines = history.lines[self._searched_line_count :]
        self._searched_line_count += len(new_lines)
        for entry in map(entry_of, reversed(new_lines)):
            if isinstance(entry, StepChange) and entry.step == staging_step:
                return
            if isinstance(entry, CheckResult) and entry.check == check_ids.PROTECTION and "edits" in entry.data:
                self._record(history.edits.with_unwritten(ChosenEdits.from_stored(entry.data).edits))
                return

    def look_again(self) -> None:
        """After a question has waited, journal as unwritten what the staged edits lack by now.

        A restore's last look has a check for that. A rollback has none, because it shows no edits beforehand.
        """
        run = self._active_run
        if run.generation.is_rollback and self._awaits_swap():
            self._record(run.history.edits.with_unwritten(self._choose().chosen.edits))

    def _awaits_swap(self) -> bool:
        """Return True if the edits are staged, and the data that they were chosen from is still in place."""
        state_of = self._active_run.history.state_of_effect
        return state_of(Effect.STAGES_EDITS) in FINISHED and state_of(Effect.REPLACES_DATA) not in FINISHED

    def add_content(self, actions: Mapping[str, Sequence[Action]]) -> Mapping[str, Sequence[Action]]:
        """Return the actions, with the edited objects as the content of their upload."""

        def fill(action: Action) -> Action:
            if isinstance(action, Upload) and action.sha256 == self._packed.chosen.sha256:
                return replace(action, content=self._packed.content)
            return action

        if not self._packed.content:
            return actions
        return {host: list(map(fill, host_actions)) for host, host_actions in actions.items()}

    def _record_choice(self, staging_step: Step) -> None:
        run = self._active_run
        history = run.history
        findings = () if run.generation.is_rollback else history.findings  # those are about the plan's snapshot
        first_look = next((finding.data for finding in findings if finding.check == check_ids.PROTECTION), {})
        if first_look.get("needless"):
            return
        packed = self._choose()
        chosen = packed.chosen
        if not chosen.compared_with:  # what an earlier look has found must not be dropped in silence
            if self._is_staged(staging_step):
                return
            chosen = chosen.with_unwritten(history.edits.edits or ChosenEdits.from_stored(first_look).edits)
        self._packed = packed
        self._record(chosen)

    def _record(self, chosen: ChosenEdits) -> None:
        run = self._active_run
        if chosen != run.history.edits:
            run.journal.append(Event.EDITS_CHOSEN, chosen.to_stored())
            run.rebind()

    def _is_staged(self, staging_step: Step) -> bool:
        """Return True if every member's host has the edits that an earlier engine has chosen."""
        run = self._active_run
        probes = {target.name: staging_step.done(target) for target in run.executor.targets_of(staging_step)}
        return bool(probes) and all(answer.is_yes for answer in ask_once(run.hosts, probes).values())

    def _record_outcome(self) -> None:
        """Ask the hosts that wrote the edits. If none answers, that is tried again before the next step."""
        run = self._active_run
        writers = run.history.last_change(run.history.step_with_effect(Effect.WRITES_EDITS), run.generation.number).saw
        questions = {
            target.name: [read_only_command("cat", "--", path_in_generation_dir(target, UNWRITTEN_FILE))]
            for target in run.executor.members
            if target.name in writers
        }
        for (answer,) in run.hosts.ask(questions).values():
            label, _, rest = answer.out.partition(":")
            numbers = [parse_digits(word) for word in rest.split()]
            if answer.ok and label == "unwritten" and None not in numbers:
                run.journal.append(Event.EDITS_WRITTEN, {"unwritten": numbers})
                run.rebind()
                return
