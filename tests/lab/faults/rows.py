"""What the rows have in common: a responder at a lab, a second one, and the two ways in which a row may end."""

import shutil
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from runbook.engine.runs.journal import Line
from runbook.lab.health import is_port_open
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.patience import eventually


@dataclass
class Row(LabDriver):
    """One row: a snapshot was taken, data written since, and a plan lies ready."""

    snapshot_revision: int = 0
    least: int = 0
    outcome: str = ""
    _undo: list[Callable[[], object]] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.snapshot_revision = self.take_snapshot()
        self.least = self.revision(self.lab.nodes[0].name)
        self.write_plan()

    def kill_when(self, command: tuple[str | Path, ...], when: Callable[[Line], bool]) -> None:
        """SIGKILL a command at the first new journal line for which ``when`` holds."""
        self.kill_at(command, when, after=len(self.lines()))

    def cut(self, host: str) -> None:
        """End all SSH sessions of a host from its side."""
        self.sh(host, "for p in $(pgrep -P $(cat /run/sshd.pid)); do kill -9 $p $(pgrep -P $p); done", check=False)

    def slow_restore(self, host: str, seconds: int) -> None:
        """The plan's etcdutl takes so long to restore on that host."""
        slow = f"case $*,$(hostname) in *restore*,{host}) sleep {seconds} ;; esac"
        for node in self.lab.nodes:
            self.later(partial(self.sh, node.name, "rm -f /root/etcdutl"))
            text = f'#!/bin/sh\n{slow}\nexec etcdutl "$@"\n'
            self.lab.exec(node.name, ["sh", "-c", "cat > /root/etcdutl; chmod 755 /root/etcdutl"], text, check=True)
        self.write_plan(tools={"etcdutl": "/root/etcdutl"})

    def restoring(self, host: str) -> bool:
        """Whether that etcdutl is restoring there now."""
        return bool(self.sh(host, "pgrep -f '^/bin/sh /[^ ]*/etcdutl snapshot restore'", check=False))

    def boot(self, *hosts: str) -> None:
        """Give hosts power again, and wait until one can log in."""
        for host in hosts:
            if self.lab.host_pid(host) is None:
                self.lab.boot(host)
        for host in hosts:
            ip = self.lab.host(host).ip
            eventually(f"{host} takes logins", partial(self.lab.in_operator, partial(is_port_open, ip, 22)), within=120)

    def later(self, undo: Callable[[], object]) -> None:
        """To be done when the row has ended, however it did."""
        self._undo.append(undo)

    def another_machine(self) -> Row:
        """A second responder, who has nothing but the lab's keys."""
        home = self.home / "elsewhere"
        home.mkdir()
        second = object.__new__(Row)
        second.__dict__.update(self.__dict__)
        second.home, second._undo = home, []
        return second

    def lose_laptop(self) -> Row:
        """The responder's disk is gone; what a second one has."""
        shutil.rmtree(self.home / "state")
        return self.another_machine()

    def adopt(self, *hosts: str, code: int = 0) -> str:
        """``runbook adopt`` of these hosts (all by default), with the lab's keys."""
        named = hosts or tuple(h.name for h in self.lab.nodes)
        words = [word for name in named for word in ("--host", f"root@{self.lab.host(name).ip}")]
        keys = ["--identity-file", str(self.lab.identity), "--known-hosts-file", str(self.lab.known_hosts)]
        done = self.runbook("adopt", *words, *keys, code=code)
        return done.stdout + done.stderr

    # The two ways to end.

    def restored(self) -> None:
        """All members hold the restored data, and nothing of the run is left after `finish`."""
        self.lab.wait_healthy(120)
        self.assert_restored(self.snapshot_revision + BUMP)
        self.outcome = self.outcome or "restored"
        self.runbook("finish", "--yes")

    def rolled_back(self) -> None:
        """The old data serves on every host, at the old revision."""
        self.lab.wait_healthy(120)
        self.assert_old(self.least)
        self.outcome = self.outcome or "rolled back"
        status = self.status()
        if not status["closed"]:  # a run that only keeps its snapshot needs its ID
            self.runbook("finish", status["run"], "--yes")

    def untouched(self) -> None:
        """Nothing was changed at all."""
        self.assert_old(self.least)
        self.outcome = self.outcome or "refused, nothing changed"

    def clean(self) -> None:
        """Take back what the row broke, on hosts that have power."""
        for host in self.lab.hosts:
            if self.lab.host_pid(host.name) is None:
                self.lab.boot(host.name)
        for undo in reversed(self._undo):
            undo()
