"""The driver's back end for the fake hosts."""

import json
import shlex
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from runbook.engine.runs.directory import Run, all_runs
from runbook.operate.snapshots import approved_data
from runbook.operate.wrap_up import only_copies
from runbook.plan.file import load as planfile
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import Claim, RunHosts
from tests.support.driver.base import Driver, TypedCommand
from tests.support.driver.in_process import invoke
from tests.support.fake.hosts import FakeHosts, FaultInjector
from tests.support.fake.sessions import SHA256, keep_only_counted_data
from tests.support.fake.world import World
from tests.support.patching import everywhere

PLAN = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: fake}
spec:
  snapshot: {from: "file:///s.db"}
  nodes:
    - {name: m1, host: 10.0.1.10, peerURLs: ["https://10.0.1.10:2380"]}
    - {name: m2, host: 10.0.1.11, peerURLs: ["https://10.0.1.11:2380"]}
    - {name: m3, host: 10.0.1.12, peerURLs: ["https://10.0.1.12:2380"]}
  ssh: {identityFile: key, knownHostsFile: known}
"""


@dataclass
class FakeDriver(Driver):
    """A person with a plan for three fake hosts.

    ``findings`` is what the checks find, by their group; nothing at first.
    """

    home: Path
    patch: pytest.MonkeyPatch
    injector: FaultInjector = field(default_factory=FaultInjector)
    findings: dict[str, list[Finding]] = field(default_factory=lambda: {"preflight": [], "verify": [], "return": []})
    silent: set[str] = field(default_factory=set)

    def __post_init__(self) -> None:
        self.plan_path.write_text(PLAN)
        for name in ("key", "known"):
            (self.home / name).write_text("")
        self.world = World(self.plan)
        self.patch.setenv("RUNBOOK_STATE_DIR", str(self.home / "state"))
        self.patch.setenv("NO_COLOR", "1")
        for module in ("operate.session", "operate.planning.preflight"):
            everywhere(self.patch, f"runbook.{module}.host_connector", self._hosts_of)
        everywhere(self.patch, "runbook.operate.planning.run_inputs.preconnect", lambda _: None)

        def inspect(group, *_, **__):
            return list(self.findings.get(group.name, []))

        # `no_checks` may have parted the two. With one function in both, a test's own patch reaches every user.
        for module in ("runbook.operate.consent.checking", "runbook.restore.checks.runner"):
            everywhere(self.patch, f"{module}.inspect", inspect)
        everywhere(self.patch, "runbook.base.clock.RealClock", lambda: self.world)
        self.patch.setattr(only_copies, "_judge_set_aside_data", keep_only_counted_data)
        source_sha256 = approved_data.source_sha256

        def unless_made_up(plan, *more):
            return SHA256 if plan.snapshot.source == "file:///s.db" else source_sha256(plan, *more)

        self.patch.setattr(approved_data, "source_sha256", unless_made_up)
        known = (RunInputs(sha256=SHA256), "a small snapshot")
        for name in (
            "planning.run_inputs.offline_inputs",
            "planning.run_inputs.inputs_for_checks",
        ):
            everywhere(self.patch, f"runbook.operate.{name}", lambda _: known)

    @property
    def plan_path(self) -> Path:
        """The plan's file: its name wants quoting."""
        return self.home / "my plan.yaml"

    @property
    def plan(self) -> Plan:
        return planfile.load(self.plan_path)

    @property
    def quoted(self) -> str:
        """The plan's file as a word to type."""
        return shlex.quote(str(self.plan_path))

    def _hosts_of(self, plan: Plan, claim: Claim) -> Callable[[RunInputs], RunHosts]:
        for host in self.world.hosts.values():
            host.reachable = host.name not in self.silent

        def connect(inputs: RunInputs) -> RunHosts:
            targets = [Target(plan, inputs, host) for host in (*plan.nodes, *plan.workers)]
            return FakeHosts(self.world, targets, claim.epoch, self.injector)

        return connect

    def execute(self, *args: str | Path) -> TypedCommand:
        self.patch.setattr("sys.argv", ["runbook", *map(str, args)])
        return invoke(*args)

    def restore(self, *options: str, code: int = 0) -> Run:
        """A run of the plan; the run."""
        self.runbook("run", str(self.plan_path), "--yes", *options, code=code)
        return all_runs()[0]

    def results(self, typed: TypedCommand) -> list[dict[str, Any]]:
        """The result lines of a command that printed JSON."""
        lines = [json.loads(line) for line in typed.stdout.splitlines()]
        return [line for line in lines if line.get("event") == "result"]
