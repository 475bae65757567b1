"""A responder who follows the loop of triage, and does by hand only what is physical, or what triage has named."""

import json
import shlex
import subprocess
import time
from dataclasses import dataclass, field, replace
from datetime import datetime
from itertools import pairwise
from pathlib import Path
from typing import Any

from runbook.control_plane.facts.causes.data import RENAMED
from runbook.repair.checks.walk import API_IS_INTERRUPTED
from runbook.triage.decision import RESTORES
from tests.lab.broken.generator import Fault
from tests.lab.broken.judge import Command, Loss
from tests.lab.conftest import SSHD_LISTENS
from tests.lab.faults.triage.damage import do
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import NAMESPACE
from tests.support.patience import eventually

Json = dict[str, Any]
ROUNDS = 12
REFUSED, LOCKED = 3, 6
PREPARES = (
    ("remove ETCD_FORCE_NEW_CLUSTER from /etc/etcd.env on {}, and type `systemctl daemon-reload`", "force-no-cluster"),
    ("start the kubelet on {} with `systemctl start kubelet`", "start-kubelet"),
)
STOP_FIRST = "stop etcd on {}: with new certificates"
START_THEN = "the systemd service is stopped, so start it once that is corrected"
SECOND_LOOK = 12.0
"""Seconds before triage is asked again about something that may only be starting: longer than the first back-off."""


@dataclass
class Loop:
    """``physical`` and ``mistakes`` are the faults that are still to be ended by hand. A mistake has one host."""

    responder: LabDriver
    physical: list[Fault]
    mistakes: list[Fault]
    backup: str
    limit: float
    """Seconds after which a command is given up."""
    restored: frozenset[str] = frozenset()
    """The hosts that somebody has restored by hand. The responder knows that their history is the wrong one."""
    commands: list[Command] = field(default_factory=list)
    losses: list[Loss] = field(default_factory=list)
    story: list[str] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)
    """The findings with which `run` has refused a plan of triage."""
    undo: Json | None = None
    """The way that undoes a deletion, from the newest triage that had one. The responder knows of the accident."""

    def follow(self) -> str:
        """Return triage's last answer, or the reference of the error with which the loop ends."""
        idle = failures = 0
        for _ in range(ROUNDS):
            found = self._triage()
            answer = found.get("recommended") or found.get("reference", "crashed")
            ways = [way for way in found.get("ways", ()) if way["open"]]
            self.story.append(answer)
            self.undo = next((way for way in ways if way["id"] == "point-in-time" and way["plan"]), self.undo)
            if found.get("exit_code") == LOCKED:
                failures += not self._end_run(found["next"])
            elif self._by_hand(found, ways) or self._correct(found, ways) or self._type_remedy(found, ways):
                continue
            elif way := self._choose(found, ways) or self._history(found):
                failures += not self._run(way)
            elif self._prepare(found, ways) or self._replace_hardware():
                continue
            elif answer == "nothing" and self.undo and not self.responder.get(found["members"][0]["name"], NAMESPACE):
                self.story.append("chooses point-in-time")
                way, self.undo = self.undo, None
                failures += not self._run(way)
            elif answer == "nothing" or (idle := idle + 1) > 1:
                return answer
            else:
                time.sleep(SECOND_LOOK)
            if failures > 1:
                return "run-failed"
        return "endless"

    def _triage(self) -> Json:
        backup = [f"--snapshot={self.backup}"] * bool(self.backup)
        api_hosts = [f"--host=root@{host.ip}" for host in self.responder.lab.api_hosts if not host.etcd]
        report = json.loads(
            self._type("triage", *self.responder.logins(), *api_hosts, *backup, "-o", "plans")[1] or "{}"
        )
        for way in (*report.get("ways", ()), *report.get("histories", ())):
            if way.get("blocked_by"):  # this responder follows the remedy, and ignores no check
                way["plan"] = ""
        return report

    def _by_hand(self, found: Json, ways: list[Json]) -> bool:
        """End the physical faults that triage shows. A plan that needs no silent host is run first."""
        waits = not (ways and ways[0]["plan"]) or any("--without" in step["command"] for step in ways[0]["steps"])
        if ways and ways[0]["id"] == "nothing":
            return False
        members = {member["host"]: member for member in found.get("members", ())}

        def shown(fault: Fault) -> bool:
            theirs = [members.get(self.responder.lab.host(name).ip, {"data": "unknown"}) for name in fault.hosts]
            return not fault.kind.late and any((waits and m["data"] == "unknown") or m.get("full") for m in theirs)

        return self._end([fault for fault in self.physical if shown(fault)])

    def _correct(self, found: Json, ways: list[Json]) -> bool:
        """Correct the mistakes that triage names. A recommended plan is run first, so it must work in spite of them."""
        if ways and ways[0]["plan"]:
            return False
        names = {
            host.ip: host.name for host in self.responder.lab.hosts
        }  # triage uses addresses if two hosts claim a name
        problems = [one | {"host": names.get(one["host"], one["host"])} for one in found.get("problems", ())]
        named = [one for one in self.mistakes if is_named(one, problems)]
        if not self._end(named):
            return False
        stopped = {one["host"] for one in problems if one["service"] == "etcd" and START_THEN in one["remedy"]}
        self._do([f"start {host}" for one in named for host in one.hosts if host in stopped])
        return True

    def _type_remedy(self, found: Json, ways: list[Json]) -> bool:
        """Type the printed commands of a remedy that has no plan."""
        named = [one for one in found.get("problems", ()) if one["id"] == RENAMED.id]
        if not named or ways[0]["plan"]:
            return False
        self.story.append(f"types the remedy of {RENAMED.id}")
        for step in named[0]["steps"]:
            self.responder.lab.exec("operator", shlex.split(step["command"]), check=True)
        time.sleep(SECOND_LOOK)
        return True

    def _prepare(self, found: Json, ways: list[Json]) -> bool:
        """Do what a way asks of a person before triage writes its plan."""
        histories = [one for one in found.get("histories", ()) if self.restored.isdisjoint(one["hosts"])]
        chosen = histories if len(histories) == 1 else self._in_order(found, ways)[:1]
        asked = {step["note"] for way in chosen if way["id"] in RESTORES for step in way["steps"]}
        hosts = [host.name for host in self.responder.lab.hosts]
        lines = [f"{action} {host}" for host in hosts for work, action in PREPARES if work.format(host) in asked]
        notes = " ".join(step["note"] for way in chosen for step in way["steps"])
        lines += [f"stop {host}" for host in hosts if STOP_FIRST.format(host) in notes]
        lines += [f"delete_node {host}" for host in hosts if f"was reset: kubectl get node {host} " in notes]
        self._do(lines)
        finishes = "type `runbook finish`" in notes
        for run in sorted((self.responder.home / "state/runs").iterdir()) if finishes else ():
            self._engine("finish", run.name, "--yes")
        return bool(lines) or finishes

    def _do(self, lines: list[str]) -> None:
        self.story += lines
        do(self.responder, *lines)

    def _replace_hardware(self) -> bool:
        """A new machine is delivered only when nothing else is left to do."""
        return self._end([fault for fault in self.physical if fault.kind.late])

    def _end(self, faults: list[Fault]) -> bool:
        for fault in faults:
            (self.mistakes if fault.kind.named_as else self.physical).remove(fault)
            self.story.append(line := " ".join((fault.kind.hands, *fault.hosts)))
            do(self.responder, line)
            for host in fault.hosts:
                eventually(
                    "a login", lambda host=host: self.responder.lab.exec(host, ["sh", "-c", SSHD_LISTENS], check=True)
                )
        time.sleep(5 * bool(faults))  # as long as a person needs to return to the keyboard
        return bool(faults)

    def _choose(self, found: Json, ways: list[Json]) -> Json | None:
        taken = next((way for way in self._in_order(found, ways)[:1] if way["plan"]), None)
        if taken and taken is not ways[0]:
            self.story.append(f"instead {taken['id']}")
        return taken

    def _in_order(self, found: Json, ways: list[Json]) -> list[Json]:
        """Take the recommended way. If that is to bring back a host that is gone for good, take the next one."""
        unread = {one["host"] for one in found.get("members", ()) if one["data"] == "unknown"}
        never_existed = unread - {host.ip for host in self.responder.lab.hosts}
        gone = never_existed or any(fault.kind.late for fault in self.physical)
        if gone and ways and ways[0]["id"] == "restart" and not ways[0]["plan"]:
            ways = [way for way in ways if (way["plan"] or way["blocked_by"]) and way["id"] != "salvage"]
        return ways

    def _history(self, found: Json) -> Json | None:
        if way := right_history(found.get("histories", ()), self.restored):
            self.story.append(f"chooses the history of {' '.join(way['hosts'])}: {way['id']}")
        return way

    def _run(self, way: Json) -> bool:
        """Of the printed command, only ``--without`` is kept, for a host that cannot be brought back."""
        printed = next(shlex.split(s["command"]) for s in way["steps"] if s["command"].startswith("runbook run "))
        without = [f"--without={name}" for option, name in pairwise(printed) if option == "--without"]
        code, events = self._engine("run", way["plan"], *without, "--yes")
        if code == REFUSED:
            blocking = [event for event in events if event.get("severity") == "blocks"]
            self.refused += [f"{way['id']}: {event['saw']}" for event in blocking] or [f"{way['id']}: did not start"]
        # A way may first have to prepare the hosts. That run gives nothing up.
        if any(event.get("to") == ("repairing" if way["id"] == "replace-member" else "outage") for event in events):
            swapped = (_at(event) for event in events if event.get("step") == "SwapData")
            until = max(swapped, default=time.time())
            self.losses += [Loss(**loss, until=until) for loss in way["losses"]]
        return code == 0

    def _end_run(self, offered: list[str]) -> bool:
        """Type the first of the commands that triage offers for an unfinished run."""
        commands = (words for words in map(shlex.split, offered) if words[1] in ("resume", "rollback"))
        return self._engine(*next(commands)[1:], "--yes")[0] == 0

    def _engine(self, *words: str) -> tuple[int, list[Json]]:
        code, said = self._type(*words)
        events = [json.loads(line) for line in said.splitlines()]
        outage = min((_at(event) for event in events if event.get("to") == "outage"), default=float("inf"))
        warnings = (
            event for event in events if event.get("severity") == "warns" and API_IS_INTERRUPTED in event["saw"]
        )
        warned = {(event.get("host"), event["saw"]): _at(event) for event in reversed(list(warnings))}
        self.commands[-1] = replace(self.commands[-1], outage=outage, warned=tuple(warned.values()))
        if code:
            self.story.append(f"{words[0]} ends with {code}")
        return code, events

    def _type(self, *words: str) -> tuple[int, str]:
        """The output stays in the responder's directory, to be read after a failure."""
        began, process = time.time(), self.responder.popen(*words, "--output=json", cwd=self.responder.home)
        try:
            said, errors = process.communicate(timeout=self.limit)
        except subprocess.TimeoutExpired:
            process.kill()
            said, errors = process.communicate()
        short = " ".join(Path(word).name for word in words[:2] if not word.startswith("-"))
        self.commands.append(Command(short, began, time.time(), process.returncode))
        (self.responder.home / f"{len(self.commands):02}-{words[0]}.txt").write_text(said + errors)
        return process.returncode, said


def right_history(histories: list[Json], restored: frozenset[str]) -> Json | None:
    """Return the only history that was not restored by hand, if it has a plan."""
    others = [one for one in histories if restored.isdisjoint(one["hosts"])]
    return others[0] if restored and len(others) == 1 and others[0]["plan"] else None


def is_named(mistake: Fault, problems: list[Json]) -> bool:
    """Return True if a fault of a fitting cause is reported on the mistake's host."""
    faults = (one for one in problems if one["severity"] == "fault")
    return any(one["id"] in mistake.kind.named_as and one["host"] in mistake.hosts for one in faults)


def _at(event: Json) -> float:
    return datetime.fromisoformat(event["at"]).timestamp()
