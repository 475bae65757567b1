"""A plan's own commands on the fake hosts, and the judge of what they did in the crash sweep.

Such a command is ``note WORDS``. The ledger keeps each one, with what ran on the hosts at that moment.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.custom_step import CustomStep, list_custom_steps
from runbook.plan.plan import Plan, Worker
from runbook.plan.step import Command, Result
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.shell import Execution
from tests.support.fake.world import FakeHost, World


def _command(number: int, at: str, on: str) -> CustomStep:
    return CustomStep(f"step {number}", at, on, f"note do OwnStep-{number}", f"note undo OwnStep-{number}")


STEPS = (
    _command(1, "before-outage", "local"),
    _command(2, "before-outage", "all"),
    _command(3, "before-controllers", "m2"),
    CustomStep("ask", "before-controllers", pause="Ask."),
    _command(5, "after-verify", "local"),
)
WORKER_STEPS = (
    _command(1, "before-outage", "any"),
    _command(2, "before-outage", "workers"),
    _command(3, "before-controllers", "any"),
    CustomStep("ask", "before-controllers", pause="Ask."),
)
WORKERS = (Worker("w1"), Worker("w2"))
IDS = tuple(step.id for step in list_custom_steps(STEPS))


@dataclass(frozen=True)
class Note:
    host: str
    words: str
    data: frozenset[str]
    """Where the data on the members came from."""
    services: frozenset[str]
    """The manifests that are in place on all hosts."""


class StepLedger:
    """Gives a world's hosts the programs ``env``, ``note`` and ``head``."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.notes: list[Note] = []
        self.variables: dict[str, dict[str, str]] = {}
        self.cut_off: set[tuple[str, str]] = set()
        """The commands whose end the accident has wiped out. Only those may run a second time."""
        for host in world.hosts.values():
            host.own_programs["env"] = partial(self._env, host)
            host.own_programs["head"] = partial(self._head, host)
            host.own_programs["note"] = partial(self._note, host)

    def _head(self, host: FakeHost, argv: list[str], out: list[str], err: list[str]) -> Execution:
        return host.program(["cat", "--", argv[-1]], out, err)

    def _env(self, host: FakeHost, argv: list[str], out: list[str], err: list[str]) -> Execution:
        start = argv.index("sh")
        self.variables[host.name] = dict(word.split("=", 1) for word in argv[1:start])
        return host.program(argv[start:], out, err)

    def _note(self, host: FakeHost, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield
        self.add(host.name, " ".join(argv[1:]))
        yield
        return 0

    def run_here(self, command: Command, injector: FaultInjector) -> Result:
        """Stands in for the shell on the responder's machine."""
        self.add("local", command.unmasked_argv()[-1].removeprefix("note "))
        injector.pass_moment()
        return Result(0)

    def add(self, host: str, words: str) -> None:
        data = {self.world.origin(member.lineage()) for member in self.world.members}
        manifests = [{path.rpartition("/")[2] for path in fake.manifests()} for fake in self.world.members]
        self.notes.append(Note(host, words, frozenset(data), frozenset(set.intersection(*manifests))))

    def after_accident(self, lines: Sequence[Line], *, machine_lost: bool) -> None:
        """Find the commands of which nothing that is left shows the end."""
        for note in self.notes:
            what, step = note.words.split()
            ends = [line for line in lines if line["event"] == "end" and line["host"] == note.host]
            ends = [line for line in ends if line["step"] == step and f".{what}." in line["key"] and line["code"] == 0]
            ends = [line for line in ends if ".prepare." not in line["key"]]
            if note.host == "local":
                is_shown = bool(ends) and not (machine_lost and ends[-1] is lines[-1])
            else:
                is_shown = bool(ends) or note.host in self.world.jobs or self._is_marked(note.host, step, what)
            if not is_shown:
                self.cut_off.add((note.host, note.words))

    def _is_marked(self, host: str, step: str, what: str) -> bool:
        names = {path.rpartition("/")[2] for path in self.world.hosts[host].nodes}
        return f"{step}.done" in names if what == "do" else f"{step}.began" not in names

    def faults(self, plan: Plan, history: RunHistory) -> list[str]:
        """Return what is wrong, once the run is complete or rolled back."""
        counts = Counter((note.host, note.words) for note in self.notes)
        faults = [f"{key} ran {count} times" for key, count in counts.items() if count > 1 + (key in self.cut_off)]
        order = list(dict.fromkeys(note.words for note in self.notes))
        runs = sorted(words for words in order if words.startswith("do "))
        if order != runs + sorted(set(order) - set(runs), reverse=True):
            faults.append(f"the order was {order}")
        for note in self.notes:
            if note.words.startswith("undo ") and (note.data != {"old"} or len(note.services) < 4):
                faults.append(f"{note} came before the old cluster was started")
        if history.status == "rolled-back":
            lost = [key for key in counts if key[1] in runs and (key[0], f"un{key[1]}") not in counts]
            return faults + [f"the undo of {key} was lost" for key in lost]
        nodes = [node.name for node in plan.nodes]
        places = {"all": nodes, "any": nodes[:1], "workers": [worker.name for worker in plan.workers]}
        for step in plan.steps:
            ran_on = sorted(host for host, words in counts if words == step.run.removeprefix("note "))
            if step.run and ran_on != places.get(step.on, [step.on]):
                faults.append(f"{step.name} ran on {ran_on}")
        if not any(line.get("reason") == "paused" for line in history.lines):
            faults.append("the run never paused")
        return faults
