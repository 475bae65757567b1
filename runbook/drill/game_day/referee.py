"""Cause the fault, watch the cluster, and record what the player does."""

import contextlib
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from runbook.base.redaction import redact
from runbook.drill.game_day import desk
from runbook.drill.game_day.customer import Customer
from runbook.drill.game_day.faults import Scenario
from runbook.drill.game_day.score import ShellReport, Timeline
from runbook.lab import Lab
from runbook.lab.errors import LabUsageError

PROBE_INTERVAL = 1.0
"""Seconds between two writes of the customer."""
LISTEN_INTERVAL = 0.1
"""Seconds between two looks at the shells' reports."""
MAX_FAILED_WRITES = 2
"""So many failed writes in a row undo a recovery. One slow answer does not."""


class Referee:
    """Runs one game. The clock starts when the referee is created."""

    def __init__(self, lab: Lab, scenario: Scenario, customer: Customer) -> None:
        self.lab = lab
        self.scenario = scenario
        self.customer = customer
        self.timeline = Timeline()
        self._game_over = threading.Event()
        desk.start_clocks(lab)
        self._began = time.monotonic()

    def run(self, tell: Callable[[str], None]) -> Timeline:
        """Return when the player has left. Raises LabError and OSError."""

        def warn(task: Future[None]) -> None:
            if task.exception() and not self._game_over.is_set():
                tell("warning: the game cannot continue; type `exit` to see why")

        pool = ThreadPoolExecutor(3, initializer=self.lab.enter_operator)
        try:
            tasks = [pool.submit(task) for task in (self._cause_fault, self._watch, self._listen)]
            for task in tasks:
                task.add_done_callback(warn)
            desk.open_shell(self.lab)
        finally:
            self._game_over.set()
            pool.shutdown(wait=False)
        for task in tasks:
            task.result()
        self.lab.in_operator(self._check_at_end)
        return self.timeline

    def _now(self) -> float:
        return round(time.monotonic() - self._began, 1)

    def _cause_fault(self) -> None:
        if not self._game_over.wait(self.scenario.calm_seconds):
            self.timeline.fault_began = self._now()
            self.scenario.fault.cause(self.lab, self.scenario.nodes)
            self.timeline.fault_completed = self._now()

    def _watch(self) -> None:
        failures = 0
        while not self._game_over.wait(PROBE_INTERVAL):
            failures = 0 if self._probe() else failures + 1
            if failures >= MAX_FAILED_WRITES:
                self.timeline.recovered = None

    def _probe(self) -> bool:
        is_broken = self.timeline.fault_completed is not None and self.timeline.recovered is None
        is_served = self.customer.is_served()
        # An empty cluster answers too.
        if is_broken and is_served and self.customer.count_losses()["objects_lost"] == 0:
            self.timeline.recovered = self._now()
        return is_served

    def _check_at_end(self) -> None:
        is_served = any(self._probe() for _ in range(MAX_FAILED_WRITES))
        self.timeline.losses = self.customer.count_losses()
        if not is_served or self.timeline.losses["objects_lost"] != 0:
            self.timeline.recovered = None

    def _listen(self) -> None:
        """Read from the disks, because those outlive a host's crash."""
        with contextlib.ExitStack() as stack:
            disks = {
                lab_host.name: f"/proc/{self.lab.holder()}/root{self.lab.layout.disk(lab_host.name)}"
                for lab_host in self.lab.hosts
            }
            files = {
                host: stack.enter_context(open(f"{disk}/upper{desk.REPORT_LOG}", "rb")) for host, disk in disks.items()
            }
            rest = dict.fromkeys(files, b"")
            is_over = False
            while not is_over:
                is_over = self._game_over.wait(LISTEN_INTERVAL)
                for host, file in files.items():
                    *reports, rest[host] = (rest[host] + file.read()).split(b"\0")
                    for report in reports:
                        self._record_report(host, report.decode(errors="replace"))

    def _record_report(self, host: str, report: str) -> None:
        kind, _, text = report.partition(" ")
        self.timeline.entries.append(ShellReport(self._now(), host, kind, redact(text)))
        actions = {"boot": self.lab.boot, "plug": self.lab.plug}
        if action := actions.get(kind):
            with contextlib.suppress(LabUsageError):  # the host is already running
                action(text)
