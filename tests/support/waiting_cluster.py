"""A cluster that changes while a person waits. The real commands run on fake hosts, with the real checks that age."""

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from types import SimpleNamespace
from unittest import mock

from runbook.base.errors import UsageError
from runbook.engine.runs.directory import all_runs
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs import key_listing
from runbook.operate.consent import prompt
from runbook.operate.operation import EtcdOperation
from runbook.operate.replay import replay_run
from runbook.plan.step import Phase, Result, Target
from runbook.restore.checks.preflight import rollback_requirements
from runbook.restore.checks.preflight.data_in_place import DataInPlace
from runbook.restore.checks.preflight.restore_needed import RestoreNeeded
from runbook.restore.checks.preflight.revision_bump import Bump
from runbook.restore.checks.preflight.snapshot_integrity import SnapshotWhole
from runbook.restore.checks.runner import inspect
from tests.support import healthy_cluster as healthy
from tests.support.driver.fake import FakeDriver
from tests.support.fake.clock import FakeClock
from tests.support.fake.machine import FakeHost
from tests.support.patching import everywhere

TARGETS = [Target(healthy.PLAN, healthy.RUN_INPUTS, node) for node in healthy.NODES]
AGEING = (Bump, RestoreNeeded, DataInPlace)
REAL = SimpleNamespace(inspect=inspect)
"""A ``FakeDriver`` replaces that function in every module."""


@dataclass
class WaitingCluster:
    """The person says yes ``agrees`` times, and ``meanwhile`` happens during each of these prompts."""

    responder: FakeDriver
    serves: bool = True
    directory: str = "1.1"
    """The inode and birth of each member's data; "" if there is none."""
    files: str = "a" * 64
    is_damaged: bool = False
    """Only etcdutl sees that, and the database keeps its inode."""
    revision: int = healthy.LIVING
    prefix: str = "new"
    """Of the new objects' names."""
    node_revision: int = 9
    has_etcdctl: bool = True
    agrees: int = 0
    meanwhile: Callable[[], object] = lambda: None
    thinks: float = 2.0
    """Seconds for each answer."""
    uptime: float = 0.0

    failing_check: str = ""
    """The ID of a check that blocks."""
    passes: list[set[str]] = field(default_factory=list)
    """The checks of each pass."""
    prompts: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        responder = self.responder
        self.source = responder.home / "s.db"
        self.source.write_text("s")
        responder.plan_path.write_text(responder.plan_path.read_text().replace("/s.db", str(self.source)))
        responder.world.new_objects = 20
        everywhere(responder.patch, "runbook.operate.consent.checking.inspect", self._inspect)

        responder.patch.setattr(prompt, "uptime", lambda: self.uptime)
        list_keys = FakeHost._list_keys

        def unless_down(host, args, out, err):
            return (yield from list_keys(host, args, out, err)) if self.serves else 1

        responder.patch.setattr(FakeHost, "_list_keys", unless_down)

    def give_a_terminal(self) -> None:
        everywhere(self.responder.patch, "runbook.cli.run.build_confirmer", lambda *_, **__: self._answer)
        for command in ("resume", "rollback"):
            self.responder.patch.setattr(f"runbook.cli.{command}.sys", mock.Mock())

    def write(self) -> None:
        self.responder.world.new_objects += 50

    def while_preparing(self, happen: Callable[[], object]) -> None:
        """Let that happen before each preparing step under the lock."""
        before = EtcdOperation.prepare_for

        def changing(operation, upcoming):
            if upcoming.phase is Phase.PREPARE and operation.active_run.lock.has_begun:
                happen()
            before(operation, upcoming)

        self.responder.patch.setattr(EtcdOperation, "prepare_for", changing)

    def interrupt(self, step: str, *command: str) -> None:
        """Type a command, and press Ctrl-C before that step."""
        before = EtcdOperation.prepare_for

        def interrupting(operation, upcoming):
            if upcoming.id() == step:
                raise KeyboardInterrupt
            before(operation, upcoming)

        with mock.patch.object(EtcdOperation, "prepare_for", interrupting):
            self.responder.runbook(*command, code=130)

    @property
    def history(self) -> RunHistory:
        return replay_run(all_runs()[0])

    def _answer(self, question: str) -> None:
        self.prompts.append(" ".join(question.split()))
        if len(self.prompts) > self.agrees:
            raise UsageError("declined", reference="not-confirmed")
        self.uptime += self.thinks
        self.meanwhile()

    def _inspect(self, checks, plan, inputs, *_, **__):
        if checks.name not in ("preflight", "return"):
            return []
        if not (plan.snapshot.node or self.source.exists() or inputs.without_snapshot):
            return []
        hosts = healthy.HealthyHosts(healthy.PLAN, [self._reply])
        ageing = checks.only(lambda check: check.reads_data or isinstance(check, AGEING))
        self.passes.append({check.id() for check in checks})
        bound = replace(healthy.RUN_INPUTS, run=inputs.run)  # its own journal is not that of an earlier run
        findings = REAL.inspect(ageing, healthy.with_bump(healthy.PLAN, 10**6), bound, hosts, TARGETS, FakeClock())
        if any(isinstance(check, SnapshotWhole) for check in checks):  # the fake's snapshot is no database
            sha256 = hashlib.sha256(self.source.read_bytes()).hexdigest()
            whole = replace(SnapshotWhole().ok("", "whole"), value=sha256)
            findings.append(SnapshotWhole().report_if_replaced(inputs, "", "s.db", sha256) or whole)
        findings += [check.blocks("m1", "it fails", "mend it") for check in checks if check.id() == self.failing_check]
        return findings

    def _reply(self, _, command, usual):
        words = healthy.plain_argv(command)

        if rollback_requirements.FAULT_SCRIPT in words and self.is_damaged and words[-1] != "true":
            return Result(0, "the database is damaged")
        if rollback_requirements.FAULT_SCRIPT in words:
            return Result(0, "" if self.directory else rollback_requirements.NO_DATA)
        if rollback_requirements.REQUIREMENTS_SCRIPT in words or rollback_requirements.IDENTITY_SCRIPT in words:
            identity = f"directory {self.directory}\nfiles {self.files}\nwritten {self.is_damaged:016}\n"
            return Result(0, usual.out + identity if self.directory else usual.out)
        if key_listing.LIST_SCRIPT in words:
            rows = [
                f"configmaps 99 99 default/{self.prefix}-{number}" for number in range(self.responder.world.new_objects)
            ]
            rows.append(f"minions 9 {self.node_revision} m1")
            return Result(0, healthy.listing(lambda lines: lines.extend(rows)) if self.serves else "plain\nfailed\n")
        if "etcdctl" in words and not self.has_etcdctl:
            return Result(127, err="etcdctl was not found")
        if "etcdctl" in words or "kubectl" in words:
            if not self.serves:
                return Result(1, err="connection refused")
            return replace(usual, out=usual.out.replace(str(healthy.LIVING), str(self.revision)))
        return usual
