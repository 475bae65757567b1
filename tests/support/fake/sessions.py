"""Running the real engine on the fake: one session for each life of the engine."""

import functools
import hashlib
import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from unittest import mock

from runbook.base.errors import RunbookError
from runbook.engine.context import RunContext
from runbook.engine.engine import Engine
from runbook.engine.runs.journal import FIRST_PREV, Journal, Line, now
from runbook.engine.runs.replicas import HostCopies
from runbook.operate.advice import host_facts
from runbook.operate.advice.engine_advice import EngineAdvice
from runbook.operate.custom_steps.step_options import NO_OPTIONS
from runbook.operate.nodes.absent_hosts import declare_absent
from runbook.operate.operation import EtcdOperation, ResponderChoices
from runbook.operate.registry import procedure_of_run
from runbook.operate.replay import replay
from runbook.operate.wrap_up import only_copies
from runbook.plan.edits import NO_EDITS, PROTECTS
from runbook.plan.generation import FIRST_GENERATION, OLD_DATA, RESTORED_DATA, GenerationOptions, generation_tag
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.kept_files import KeepReason, RemovalReason
from runbook.plan.plan import Node, Paths, Plan, RestorePlan, Snapshot, default_client_urls
from runbook.plan.services import API_AND_CONTROLLERS, ETCD
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.restore.procedure import PROCEDURE
from runbook.snapshots.comparison.protection.transactions import PackedEdits
from tests.support.fake.custom_steps import StepLedger
from tests.support.fake.hosts import EngineKilled, FakeHosts, FaultInjector
from tests.support.fake.leftovers import created, leftovers
from tests.support.fake.moving_host import MovingHost
from tests.support.fake.world import OWNER, FakeHost, World

RUN = "fake-20260409t140000z-0001"
SHA256 = hashlib.sha256(b"s").hexdigest()
RUN_INPUTS = RunInputs(RUN, SHA256, "nobody@nowhere")
LATE_INPUTS = {"snapshot_sha256": SHA256, "preview_digest": "d"}
STAMP = now()
NOTHING_TO_EDIT = PackedEdits(NO_EDITS)


def state_after_step(step: str) -> str:
    """What is true on a host once this step of a restore is done there, as people are told it."""
    _, *said = host_facts.state_after_step(step, PROCEDURE, FIRST_GENERATION)
    return "; ".join(part for part in said if part)


def plan(nodes: int = 3, *, wal: bool = False, moves: str = "", apis: int = 0) -> Plan:
    """A plan for the fake's hosts. ``moves``: the data directory, for ``strategy: new-directory``.

    With ``apis``, the API servers have so many hosts of their own.
    """
    paths = Paths(data_dir=moves or Paths.data_dir, wal_dir="/var/lib/etcd-wal" if wal else "")
    members = []
    for index in range(nodes):
        urls = (f"https://10.0.1.{10 + index}:2380",)
        members.append(Node(f"m{index + 1}", f"10.0.1.{10 + index}", urls, default_client_urls(urls), paths=paths))
    if apis:
        members = [replace(member, services=(ETCD,)) for member in members]
        members += [
            Node(f"a{n + 1}", f"10.0.1.{30 + n}", (), (), paths=paths, services=API_AND_CONTROLLERS)
            for n in range(apis)
        ]
    return RestorePlan(
        "fake",
        tuple(members),
        snapshot=Snapshot("file:///s.db", Path("/s.db")),
        text=b"the plan",
        strategy="new-directory" if moves else "swap",
    )


def encode_line(line: Line) -> bytes:
    return json.dumps(line).encode() + b"\n"


class EncodedLine(Line):
    """A journal line that is encoded once: the engine asks for the journal's bytes at each step."""

    text = functools.cached_property(encode_line)


@dataclass
class FakeOperation(EtcdOperation):
    """No check reads the fake's snapshot, and no command runs on this machine."""

    ledger: StepLedger | None = None
    edits: PackedEdits = NOTHING_TO_EDIT

    def choose_edits(self) -> PackedEdits:
        return self.edits

    def late_inputs(self) -> Mapping[str, str]:
        return LATE_INPUTS

    def require_snapshot_survives_undo(self, failure: str) -> None:
        """The fake's source never changes."""

    def keep_last_snapshot(self) -> None:
        """Likewise."""

    def run_local_command(self, command: Command, directory: Path) -> Result:
        return self.ledger.run_here(command, self.active_run.hosts.injector)


class MemoryJournal(Journal):
    """A journal that survives its engine, in memory; each line is a moment at which the engine may be killed."""

    def __init__(self, injector: FaultInjector, lines: list[Line]) -> None:
        self.lines = lines
        self.injector = injector
        self.path = Path("/dev/null/memory")  # nothing can be written beside it
        self.epoch = max((int(line["epoch"]) for line in lines), default=0)
        self.joined, self.known = b"", 0

    def append(self, event: str, fields: Mapping[str, object] | None = None, *, step: str = "", host: str = "") -> Line:
        line = EncodedLine({"seq": len(self.lines) + 1, "at": STAMP, "epoch": self.epoch, "event": event})
        line.update({"step": step} if step else {})
        line.update({"host": host} if host else {})
        line.update({**(fields or {}), "prev": FIRST_PREV})
        self.lines.append(line)
        self.injector.pass_moment()
        return line

    @property
    def size(self) -> int:
        return len(self.raw())

    def tail(self, offset: int) -> bytes:
        return self.raw()[offset:]

    def raw(self) -> bytes:
        """The file that it would be."""
        new = self.lines[self.known :]
        if new:
            self.joined += b"".join(line.text if isinstance(line, EncodedLine) else encode_line(line) for line in new)
            self.known += len(new)
        return self.joined


def keep_only_counted_data(history, generation, host, judge=only_copies._judge_set_aside_data):
    """The fake hosts have no databases to count in. A test that is about the count gives the run one."""
    ground = judge(history, generation, host)
    is_only_uncounted = ground is KeepReason.UNCOMPARED and not generation.set_aside_writes
    return RemovalReason.NOTHING_LOST if is_only_uncounted else ground


@dataclass
class Simulation:
    """One run in one world, over the lives of its engines."""

    plan: Plan
    lines: list[Line] = field(default_factory=list)
    broken: bool = False
    """The cluster is dead: etcd and the API servers are in a crash loop."""
    world: World = field(init=False)
    before: dict[str, frozenset[str]] = field(init=False)
    """By host, the paths of all files and directories before the run."""
    error: RunbookError | None = None
    moments: int = 0
    ledger: StepLedger | None = None
    """What the plan's own commands have done, if it has any."""
    edits: PackedEdits | None = None
    """What an engine finds if it chooses the edits now. None: the run has no steps for edits."""

    def __post_init__(self) -> None:
        self.world = World(self.plan)
        self.before = {host.name: frozenset(host.nodes) for host in self.world.hosts.values()}
        if self.plan.steps:
            self.ledger = StepLedger(self.world)
        if self.plan.steps or self.edits:
            header = {"run": RUN, PROTECTS: bool(self.edits), **NO_OPTIONS.header_fields(self.plan)}
            MemoryJournal(FaultInjector(), self.lines).append("run", header)
        if self.broken:
            self.world.fall_apart()

    def session(
        self,
        what: str,
        injector: FaultInjector | None = None,
        *,
        silent: Collection[str] = (),
        without: Sequence[str] = (),
        accept: bool = False,
        accepting: Collection[str] = (),
    ) -> str:
        """One engine, as the commands start it, for ``what`` somebody typed.

        ``forward`` (run, resume), ``backward`` (rollback), ``restored`` (rollback --to-restored) or ``finish``.
        ``silent`` hosts do not answer; all others do at first; ``without``: as the option. Returns the run's state,
        ``killed``, or the error.
        """
        injector = injector or FaultInjector()
        for host in self.world.hosts.values():
            host.reachable = host.name not in silent
        self.error = None
        try:
            engine = self.engine(injector, without, tuple(accepting))
            if what == "finish":
                self.world.finishing = True
                with (
                    mock.patch.object(only_copies, "_judge_set_aside_data", keep_only_counted_data),
                    mock.patch.object(only_copies, "judge_directories", self.judge_directories),
                ):
                    engine.operation.remove_run(accept=accept)
            elif what in ("backward", "restored"):
                engine.roll_back(OLD_DATA if what == "backward" else RESTORED_DATA, "asked")
            else:
                engine.resume()
            return str(engine.status)
        except EngineKilled:
            return "killed"
        except RunbookError as error:
            if error.reference == "paused":  # the responder resumes, and the accident may still come
                still_silent = [host.name for host in self.world.hosts.values() if not host.reachable]
                return self.session(what, injector, silent=still_silent)
            self.error = error
            return f"{type(error).__name__}: {error.message}"
        finally:
            self.moments = injector.count

    def until(self, step: str, to: str = "DONE") -> None:
        """A run whose engine is killed as soon as the journal has this step in this state."""
        simulation = self

        class Cut(FaultInjector):
            def pass_moment(self, host: FakeHost | None = None) -> bool:
                last = simulation.lines[-1] if simulation.lines else {}
                if last.get("step") == step and last.get("to") == to:
                    self.at = self.count
                return super().pass_moment(host)

        ended = self.session("forward", Cut())
        if ended != "killed":
            raise AssertionError(f"{step} was never {to}: {ended}")

    def engine(
        self,
        injector: FaultInjector | None = None,
        without: Sequence[str] = (),
        accepting: Sequence[str] = (),
        options: GenerationOptions | None = None,
    ) -> Engine:
        """An engine of the next epoch."""
        injector = injector or FaultInjector()
        known = replay(self.lines).header.get("snapshot_sha256")  # learned after the first checks, and journalled
        inputs = RUN_INPUTS if known else replace(RUN_INPUTS, sha256=RunInputs.sha256)
        targets = [Target(self.plan, inputs, place) for place in (*self.plan.nodes, *self.plan.workers)]
        journal = MemoryJournal(injector, self.lines)
        journal.epoch += 1
        journal.append("engine")
        declare_absent(self.plan, journal, without)
        self.world.absent = set(replay(self.lines).absent)
        hosts = FakeHosts(self.world, targets, journal.epoch, injector)
        procedure = procedure_of_run(replay(self.lines).header) if self.plan.steps or self.edits else PROCEDURE
        present = [node.name for node in self.plan.nodes if node.name not in replay(self.lines).non_participants]
        copies = HostCopies(hosts, present, journal, dict)
        context = RunContext(RUN, procedure, hosts, journal, copies, self.world, EngineAdvice(), without)
        choices = ResponderChoices(accepted_manifests=accepting, generation_options=options or GenerationOptions())
        edits = self.edits or NOTHING_TO_EDIT
        make_operation = functools.partial(FakeOperation, choices=choices, ledger=self.ledger, edits=edits)
        return Engine(context, self.plan, inputs, make_operation)

    def adopt(self) -> bool:
        """The responder's machine is lost: go on with the best copy of the journal; False where no host has one."""
        best: tuple[int, int, list[Line]] = (0, 0, [])
        epoch = 0
        for host in self.world.hosts.values():
            run_dir = f"{host.node.paths.workspace}/{RUN}"
            lines = [json.loads(line) for line in (host.read(f"{run_dir}/journal.jsonl") or "").splitlines()]
            newest = max((line["epoch"] for line in lines), default=0)
            epoch = max(epoch, newest, int(host.read(f"{run_dir}/epoch") or 0))
            best = max(best, (newest, len(lines), lines), key=lambda seen: seen[:2])
        self.lines[:] = best[2]
        if self.lines:
            self.lines.append({**self.lines[-1], "event": "adopted", "epoch": epoch + 1})
        return bool(self.lines)

    @property
    def state(self) -> str:
        """The run's state, as the journal has it."""
        return str(replay(self.lines).status)

    def tree(self) -> dict[str, dict[str, tuple[str | None, str]]]:
        """All files and directories of all hosts."""
        return {host.name: host.tree() for host in self.world.hosts.values()}

    @property
    def wanted(self) -> str:
        """The token of the data that the newest generation puts in place; "" for the old data where it never left."""
        history = replay(self.lines)
        return (
            history.generation.token if history.generation.number else (RUN if history.status != "rolled-back" else "")
        )

    def faults(self, *, restored: bool, tidy: bool = True) -> list[str]:
        """What is not as it should be at the end: ``restored``, or the old data is in place, untouched or come back.

        Not ``tidy``: a power cut may have brought back what the rollback had removed; then only ``finish`` is judged.
        """
        found, token = list(self.world.violations), self.wanted
        generation = replay(self.lines).generation.number if token else -1
        for host in self.world.hosts.values():
            host.stop_unwanted()
            host.reconcile()
            want = f"restored {token}" if token else f"old {host.name}"
            member = host.node.is_member
            if member and host.lineage() != want:
                found.append(f"{host.name} holds {host.lineage()}, not {want}")
            if member and self.world.origin(host.lineage()) != ("the plan's snapshot" if restored else "old"):
                found.append(f"{host.name} holds {self.world.origin(host.lineage())}; restored: {restored}")
            wanted = set(host.node.services)
            if host.pods != wanted or host.containers != {c for c in wanted if not self.world.crashes(host, c)}:
                found.append(f"{host.name} runs {host.containers}, and wants {host.pods}")
            if host.exists(HOST_LOCK_PATH) or (tidy and host.exists(f"{HOST_LOCK_PATH}.{RUN}")):
                found.append(f"{host.name} is still locked")
            manifests = {p.rpartition("/")[2] for p in host.children(host.node.paths.manifests)}
            if manifests != set(host.static_pods):
                found.append(f"{host.name}: in the kubelet's directory are {sorted(manifests)}")
            found += host.misplaced(restored=restored) if isinstance(host, MovingHost) else []
            if tidy:
                left = leftovers(self._created(host), host.node.paths, RUN, generation)
                found += [f"{host.name}: left {path}" for path in left]
            if token and member:
                aside = host.glob(f"{host.hidden}/.{RUN}*.old")
                kept = [host.read(f"{path}/member/snap/db") for path in aside]
                found += [] if f"old {host.name}" in kept else [f"{host.name}: kept is {kept}, not the old data"]
        found += self._find_faults_of_edits() if token else []
        if self.ledger:
            found += self.ledger.faults(self.plan, replay(self.lines))
        return found + [v for v in self.world.violations if v not in found]

    @property
    def applied_transactions(self) -> set[int]:
        """Those of the edits that the data of the newest generation has."""
        return self.world.applied_transactions[f"restored {self.wanted}"]

    def _find_faults_of_edits(self) -> list[str]:
        """Every edit must be in the restored data, and the journal must know that."""
        count = self.edits.chosen.transaction_count if self.edits else 0
        missing = set(range(1, count + 1)) - self.applied_transactions
        if missing:
            return [f"the transactions {sorted(missing)} of the edits were not applied"]
        unwritten = replay(self.lines).unwritten_transactions
        return [f"the journal has {unwritten} as the unwritten edits"] if count and unwritten != () else []

    def judge_directories(self, history, judge=only_copies.judge_directories):
        """The verdicts of `finish`. A simulation's journal lacks the first line, which names the run and its nodes."""
        header = {"nodes": [node.name for node in self.plan.nodes], **history.header}
        return judge(replace(history, run_id=RUN, header=header))

    def after_finish(self) -> list[str]:
        """What ``finish`` leaves. That must be nothing but the data which a cancelled rollback had wanted back."""
        ended = self.session("finish", accept=self.broken)  # a dead cluster is finished on consent only
        found = [] if ended in ("complete", "rolled-back") else [f"finish: {ended}"]
        history = replay(self.lines)
        wanted = history.wanted_back.get(history.generation.number)
        wanted_name = HiddenDirectory.OLD.name_for(generation_tag(RUN, history.generation.number))
        for host in self.world.hosts.values():
            left = self._created(host)
            if wanted and host.name in (*wanted.with_data, *wanted.passed_over):
                if not host.exists(f"{host.hidden}/{wanted_name}/member/snap/db"):
                    found.append(f"{host.name}: finish removed the data that was wanted back")
                left = [path for path in left if wanted_name not in path.split("/")]
            found += [f"{host.name}: finish left {path}" for path in left]
        return found

    def _created(self, host: FakeHost) -> list[str]:
        """The files that the host did not have before the run."""
        new = created(host.nodes, self.before[host.name], host.node.paths)
        return host.as_after_swap(new) if isinstance(host, MovingHost) else new


__all__ = ["OWNER", "PROCEDURE", "Simulation", "plan"]
