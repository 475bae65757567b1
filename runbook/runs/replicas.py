"""The hosts' copies of plan and journal, from which another machine can take over a run.

The copies are updated before each action on a host, and at the end of each engine. The newest copy therefore names the
step that an engine may have been in. The hosts themselves record the commands of that step.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from runbook.base.debug_log import logger
from runbook.model.events import Event
from runbook.model.states import cause, output
from runbook.model.step import Result
from runbook.model.transport import NO_DIRECTORY, Copy, RunHosts
from runbook.runs.entries import EngineStart, entries_of
from runbook.runs.journal import Journal, Line, scan, signer

JOURNAL = "journal.jsonl"
NOT_SO_LONG = 94


class Copies:
    """The run's files on each host. ``files`` returns all files except the journal: the plan, newer settings."""

    def __init__(
        self,
        hosts: RunHosts,
        names: Sequence[str],
        journal: Journal,
        files: Callable[[], Mapping[str, bytes]],
        *,
        compares: bool = True,
    ) -> None:
        """``compares``: False if all copies have just been read and the best one was chosen."""
        self.hosts, self.names, self.journal, self.files = hosts, tuple(names), journal, files
        self.has: dict[str, int] = {}
        """Bytes of the journal on each host. A host is missing if the number is unknown."""
        self.deaf: set[str] = set()
        """Hosts that did not answer; they are not asked again until they answer something else."""
        self.told: set[str] = set()
        self.compared: set[str] = set() if compares else set(names)
        self.ahead: dict[str, int] = {}
        """Hosts with signed lines of this run that this journal lacks, and the number of the first of these lines."""
        self.others: set[str] = set()
        """Hosts with a different first line in their journal of this run: one of the two journals is forged."""

    def compare(self, names: Sequence[str]) -> None:
        """Before the first copy is sent to a host, check if the host has lines that this journal has lost.

        If so, the host gets no copy: this journal was cut, altered, or restored from a backup.
        """
        new = [name for name in names if name not in self.compared]
        found = self.hosts.fetch(new, JOURNAL) if new else {}
        for name, copy in found.items():
            if line := _lacks(self.journal.tail(0), copy or b""):
                self.ahead[name] = line
            elif _begins_otherwise(self.journal.lines, copy or b""):
                self.others.add(name)
        self.compared |= found.keys()
        adoptions = (one for one in reversed(entries_of(self.journal.lines, EngineStart)) if one.event == Event.ADOPTED)
        alone = next((one.line.get("alone") for one in adoptions), None)
        if 2 * len(self.others) > len(self.names) or alone:  # this journal may be the forged one
            self.ahead |= dict.fromkeys(sorted(self.others), 1)

    def share(self) -> dict[str, Result]:
        """Update the copies to the journal's end. A host that cannot take its copy is recorded in the journal, once.

        Returns each host's answer. Only code 97 (a newer engine has the run) must stop the caller.
        """
        wanted = [name for name in self.names if name not in self.deaf]
        self.compare(wanted)
        silent = dict.fromkeys(
            (n for n in wanted if n not in self.compared), Result(None, err="the host does not answer")
        )
        wanted = [name for name in wanted if name in self.compared and name not in self.ahead]
        results = self._send(wanted)
        again = [name for name, result in results.items() if result.code == NOT_SO_LONG]
        for name in again:
            self.has.pop(name, None)
        if again:
            results |= self._send(again)
        results |= silent
        for name, result in results.items():
            self._note(name, result)
        return results

    def _send(self, names: Sequence[str]) -> dict[str, Result]:
        end = self.journal.size
        copies: dict[str, list[Copy]] = {}
        for name in names:
            offset = self.has.get(name, 0)
            rest = () if name in self.has else (Copy(file, 0, data) for file, data in self.files().items())
            if offset < end:
                copies[name] = [*rest, Copy(JOURNAL, offset, self.journal.tail(offset)[: end - offset])]
        results = self.hosts.keep(copies) if copies else {}
        self.has |= {name: end for name, result in results.items() if result.ok}
        return results

    def _note(self, name: str, result: Result) -> None:
        if result.ok or result.code == NO_DIRECTORY:
            self.told.discard(name)
            return
        self.has.pop(name, None)
        if result.unknown:
            self.deaf.add(name)
        logger().warning("a host did not store its journal copy", host=name, code=result.code, said=result.tail())
        if name not in self.told:
            self.told.add(name)
            self.journal.append(Event.COPY, {"code": result.code, "said": cause(result) or output(result)}, host=name)


def _begins_otherwise(own: Sequence[Line], copy: bytes) -> bool:
    """Return True if ``copy`` is a journal of the same run with a different first line."""
    lines, _, _ = scan(copy.partition(b"\n")[0] + b"\n", signatures=True)
    return bool(lines and own) and lines[0] != own[0] and lines[0].get("run") == own[0].get("run")


def _lacks(own: bytes, copy: bytes) -> int:
    """Return the number of the first line of ``copy`` that ``own`` lacks and a key of ``own`` signed; 0 if none.

    Lines signed with another key, or with none, do not count: any host can write them.
    """
    if own.startswith(copy):
        return 0
    lines, _, _ = scan(copy, signatures=True)
    mine, _, _ = scan(own)
    keys, public, theirs = set(), "", ""
    for line in mine:
        public = signer(line, public)
        keys.add(public)
    for number, line in enumerate(lines, start=1):
        theirs = signer(line, theirs)
        if theirs not in keys:
            return 0
        if line not in mine[number - 1 : number]:
            return number
    return 0
