"""One case on the fake hosts. It has the same record as one on the lab, so it has the same responder and judge."""

import signal
from collections.abc import Callable, Sequence
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

from runbook.engine.runs.directory import all_runs
from runbook.engine.runs.journal import Journal
from tests.lab.meddler.cases import Case, InvocationMode, Moment, Opportunity
from tests.lab.meddler.machine import result_in
from tests.lab.meddler.record import OLD_ERA, SNAPSHOT_ERA, ClientView, Command, Observation, Record, Served, Write
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import EngineKilled, FakeHosts
from tests.support.fake.machine import FakeHost
from tests.support.fake.takeover import reachable_by_address
from tests.support.patching import everywhere


class FakeScene:
    def __init__(self, case: Case, home: Path, patch: pytest.MonkeyPatch) -> None:
        self.case = case
        self._program = FakeDriver(home, patch)
        self.world = self._program.world
        self.plan = self._program.plan_path
        self.responder = home / "responder"
        self.colleague = home / "colleague"
        self.record = Record()
        self._origins: dict[str, str] = {}
        """By a write's name, the origin of the data that has taken it."""
        reachable_by_address(self.world)
        patch.setattr("runbook.operate.adopt.command.connect", self._connect)
        # The fake's manifests are no pods, so the checks would accept none.
        everywhere(patch, "runbook.operate.nodes.changed_manifests.find_problems", lambda *_: [])
        patch.setattr("os.fsync", lambda _: None)

    def own_run(self) -> str:
        with mock.patch.dict("os.environ", RUNBOOK_STATE_DIR=str(self.responder)):
            return all_runs()[0].id

    def type(self, machine: Path, words: Sequence[str], manner: InvocationMode) -> Command:
        words = (*words, "--yes") if manner is InvocationMode.YES else tuple(words)
        questions: list[str] = []
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("RUNBOOK_STATE_DIR", str(machine))
            if manner is InvocationMode.PERSON:
                _give_a_terminal(patch, questions.append)
            try:
                typed = self._program.runbook(*words, "--output=json", code=None)
            except EngineKilled:
                self._await_commands()
                return self.note(Command(words, -signal.SIGKILL, 0, {}, ""))
        return self.note(
            Command(words, typed.returncode, len(questions), result_in(typed.stdout), typed.stdout + typed.stderr)
        )

    def interrupt(self, words: Sequence[str], moment: Moment, meddle: Callable[[], None]) -> None:
        """Let the responder type a command, and the meddler act at that moment of it."""
        append, trigger = Journal.append, _Trigger(moment)

        def append_or_stop(journal: Journal, event, fields=None, *, step: str = "", host: str = ""):
            if trigger.fires_before(event, (fields or {}).get("to", ""), step, host):
                if moment.gap is not Opportunity.BETWEEN:
                    raise EngineKilled
                self.note(Command((*words, "--yes"), None, 0, {}, ""))
                meddle()
            elif trigger.has_fired and moment.gap is not Opportunity.BETWEEN:
                raise EngineKilled  # a dead process writes nothing more
            return append(journal, event, fields, step=step, host=host)

        with mock.patch.object(Journal, "append", append_or_stop):
            self.type(self.responder, words, InvocationMode.YES)
        assert trigger.has_fired, self.record.commands[-1].shown[-2000:]
        if moment.gap is not Opportunity.BETWEEN:
            meddle()

    def write(self, *, is_accepted: bool) -> None:
        """Let a client write, if an API server serves."""
        serving = self._serving_hosts()
        if not serving:
            return
        data, name = serving[0].lineage(), f"written-{len(self._origins)}"
        cluster = self.world.ids(data)
        for member in self.world.members:
            if "etcd" in member.containers and self.world.ids(member.lineage()) == cluster:
                self.world.client_writes[member.lineage()] += 1
        self.world.new_objects += 1
        self._origins[name] = self.world.origin(data)
        self.record.turns.append(
            Observation(None, self._look(), (Write(name, self.world.revision(data), is_accepted),))
        )

    def note(self, command: Command | None) -> Command | None:
        self.record.turns.append(Observation(command, self._look()))
        return command

    def _look(self) -> ClientView:
        world = self.world
        answering = [host for host in world.members if world.answers(host)]
        origins = {world.origin(host.lineage()) for host in answering}
        return ClientView(
            clusters={host.name: str(world.ids(host.lineage())[0]) for host in answering},
            names=frozenset(name for name, origin in self._origins.items() if origin in origins),
            api_servers={host.name: self._served_by(host) for host in self._serving_hosts()},
        )

    def _serving_hosts(self) -> list[FakeHost]:
        return [host for host in self.world.members if "kube-apiserver" in host.containers and self.world.answers(host)]

    def _served_by(self, host: FakeHost) -> Served:
        data = host.lineage()
        return Served(self.world.revision(data), OLD_ERA if self.world.origin(data) == "old" else SNAPSHOT_ERA)

    def _await_commands(self) -> None:
        while self.world.jobs:
            _, job = self.world.jobs.popitem()
            while not job.over:
                job.step()

    def _connect(self, targets, claim) -> FakeHosts:
        return FakeHosts(self.world, targets, claim.epoch, self._program.injector)


class _Trigger:
    """Finds the journal line before which a moment lies."""

    def __init__(self, moment: Moment) -> None:
        self.moment = moment
        self.has_fired = False
        self._is_done = False

    def fires_before(self, event: str, state: str, step: str, host: str) -> bool:
        if self.has_fired:
            return False
        ends_step = (event, step, state) == ("step", self.moment.place, "DONE")
        if self.moment.gap is Opportunity.KILL_AMID:
            self.has_fired = (event, step, host) == ("begin", self.moment.place, "m3")
        elif self.moment.gap is Opportunity.KILL_WITHIN:
            self.has_fired = ends_step
        else:
            self.has_fired = self._is_done
        self._is_done = ends_step
        return self.has_fired


def _give_a_terminal(patch: pytest.MonkeyPatch, agree: Callable[[str], None]) -> None:
    terminal = SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: True))
    for command in ("resume", "rollback"):
        patch.setattr(f"runbook.cli.{command}.sys", terminal)
        patch.setattr(f"runbook.cli.{command}.build_confirmer", lambda *_, **__: agree)
