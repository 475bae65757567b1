"""One case's lab with the people around it. Whatever is typed or written goes through here, and so into the record."""

import contextlib
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.layout import Host
from tests.lab.meddler import hands
from tests.lab.meddler.cases import Case, InvocationMode, Moment, Opportunity
from tests.lab.meddler.client import Client
from tests.lab.meddler.machine import Line, Machine, Running
from tests.lab.meddler.record import Command, Observation, Record, Write
from tests.support import launcher

WRITES = 3


class Scene:
    def __init__(self, case: Case, lab: Lab, home: Path, python: Path) -> None:
        self.case = case
        self.lab = lab
        self.plan = home / "plan.yaml"
        self.snapshot = home / "snapshot.db"
        self.responder = Machine(lab, home / "responder", python)
        self.colleague = Machine(lab, home / "colleague", python)
        self.client = Client(lab)
        self.record = Record(falls=self.client.falls)

    def own_run(self) -> str:
        return self.responder.journal()[0]["run"]

    def type(self, machine: Machine, words: Sequence[str], manner: InvocationMode) -> Command:
        with machine.start(words, manner) as running:
            return self.note(running.end())

    @contextlib.contextmanager
    def held(self, machine: Machine, words: Sequence[str], moment: Moment) -> Iterator[None]:
        """Type a command, and run the block at that moment of it. A command that is still alive then goes on."""
        if moment.gap is Opportunity.PAUSE:
            paused = self.type(machine, [*words, f"--pause-at={moment.place}"], InvocationMode.YES)
            assert paused.result.get("paused"), paused.shown[-2000:]
            yield
        elif moment.gap is Opportunity.PROMPT:
            with machine.start(words, InvocationMode.PERSON) as running:
                assert running.go_on_until(running.open_question), running.end().shown[-2000:]
                yield
                self.note(running.end())
        elif moment.gap is Opportunity.BETWEEN:
            with _at_step(machine, words, moment) as (running, gate):
                self.note(running.so_far())
                yield
                gate.remove()
                self.note(running.end())
        else:
            self.kill(machine, words, moment)
            yield

    def kill(self, machine: Machine, words: Sequence[str], moment: Moment) -> None:
        with _at_step(machine, words, moment) as (running, _):
            self.note(running.kill())

    def write(self, hosts: Sequence[Host], *, is_accepted: bool) -> None:
        """Let a client write through one of these API servers."""
        first = len(self.record.writes)
        names = [f"written-{number:02}-by-a-client" for number in range(first, first + WRITES)]
        writes = [Write(name, self.client.put(name, name, hosts), is_accepted) for name in names]
        self.record.turns.append(Observation(None, self.client.look(), tuple(writes)))

    def note(self, command: Command) -> Command:
        """Record what a client sees after this command."""
        self.record.turns.append(Observation(command, self.client.look()))
        return command

    def note_meddling(self) -> None:
        """No command is to blame for what has changed since the last look."""
        self.record.turns.append(Observation(None, self.client.look()))

    def close_record(self) -> None:
        shown = "\n".join(command.shown for command in self.record.commands)
        lists = {Path(path) for path in re.findall(r"/[\w./-]+\.txt", shown)}
        self.record.loss_reports = "\n".join([shown, *(path.read_text() for path in lists if path.exists())])
        self.record.locked_hosts = [
            host.name for host in hands.powered_hosts(self.lab) if hands.holds(self.lab, host, "is-locked")
        ]


@contextlib.contextmanager
def _at_step(machine: Machine, words: Sequence[str], moment: Moment) -> Iterator[tuple[Running, launcher.Gate]]:
    """Type a command, which then waits behind its gate."""
    gate = launcher.Gate()
    known = machine.journal()

    def has_come() -> bool:
        return any(_is_at(moment, line) for line in machine.journal() if line not in known)

    try:
        with machine.start(words, InvocationMode.YES, gate) as running:
            came = running.go_on_until(lambda: gate.knock.exists() and gate.holds(has_come))
            assert came, f"it has ended before the moment: {running.end().shown[-2000:]}"
            yield running, gate
    finally:
        gate.remove()


def _is_at(moment: Moment, line: Line) -> bool:
    if line.get("step") != moment.place:
        return False
    if moment.gap is Opportunity.KILL_WITHIN:
        return line["event"] == "end"
    return line["event"] == "step" and line["to"] in ("DONE", "SKIPPED")
