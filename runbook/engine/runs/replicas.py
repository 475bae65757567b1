"""The hosts' copies of plan and journal, from which another machine can take over a run.

The copies are updated before each action on a host, and at the end of each engine. The newest copy therefore names the
step that an engine may have been in. The hosts themselves record the commands of that step.
"""

from collections.abc import Callable, Mapping, Sequence

from runbook.base.debug_log import logger
from runbook.engine.runs.entries import EngineStart, entries_of
from runbook.engine.runs.journal import Journal, Line, public_key_for, scan
from runbook.plan.events import Event
from runbook.plan.states import describe_host_cause, output_for_journal
from runbook.plan.step import Result
from runbook.plan.transport import NO_DIRECTORY, FileChunk, RunHosts

JOURNAL_FILE = "journal.jsonl"
COPY_TOO_SHORT = 94


class HostCopies:
    """The run's files on each host. ``read_files`` returns all files except the journal: the plan, newer settings."""

    def __init__(
        self,
        hosts: RunHosts,
        host_names: Sequence[str],
        journal: Journal,
        read_files: Callable[[], Mapping[str, bytes]],
        *,
        compare_first: bool = True,
    ) -> None:
        """Set up the copying of the journal to these hosts.

        Pass ``compare_first=False`` if all copies have just been read and the best one was chosen.
        """
        self.hosts = hosts
        self.host_names = tuple(host_names)
        self.journal = journal
        self.read_files = read_files
        self.bytes_on_host: dict[str, int] = {}
        """Bytes of the journal on each host. A host is missing if the number is unknown."""
        self.silent_hosts: set[str] = set()
        """Hosts that did not answer; they are not asked again until they answer something else."""
        self.reported_hosts: set[str] = set()
        self.compared_hosts: set[str] = set() if compare_first else set(host_names)
        self.hosts_with_longer_journal: dict[str, int] = {}
        """Hosts with signed lines of this run that this journal lacks, and the number of the first of these lines."""
        self.hosts_with_other_header: set[str] = set()
        """Hosts with a different first line in their journal of this run: one of the two journals is forged."""

    def compare(self, names: Sequence[str]) -> None:
        """Before the first copy is sent to a host, check if the host has lines that this journal has lost.

        If so, the host gets no copy: this journal was cut, altered, or restored from a backup.
        """
        uncompared = [name for name in names if name not in self.compared_hosts]
        copies = self.hosts.fetch(uncompared, JOURNAL_FILE) if uncompared else {}
        for name, copy in copies.items():
            if line_number := _find_lost_line(self.journal.tail(0), copy or b""):
                self.hosts_with_longer_journal[name] = line_number
            elif _has_other_header(self.journal.lines, copy or b""):
                self.hosts_with_other_header.add(name)
        self.compared_hosts |= copies.keys()
        if self._may_be_forged():
            self.hosts_with_longer_journal |= dict.fromkeys(sorted(self.hosts_with_other_header), 1)

    def _may_be_forged(self) -> bool:
        """Return True if most hosts contradict this journal's first line, or if it was adopted from one host alone."""
        if 2 * len(self.hosts_with_other_header) > len(self.host_names):
            return True
        adoptions = [start for start in entries_of(self.journal.lines, EngineStart) if start.event == Event.ADOPTED]
        return bool(adoptions and adoptions[-1].line.get("alone"))

    def replicate(self) -> dict[str, Result]:
        """Update the copies to the journal's end. A host that cannot take its copy is recorded in the journal, once.

        Returns each host's answer. Only code 97 (a newer engine has the run) must stop the caller.
        """
        recipients = [name for name in self.host_names if name not in self.silent_hosts]
        self.compare(recipients)
        unanswered = [name for name in recipients if name not in self.compared_hosts]
        silent_results = dict.fromkeys(unanswered, Result(None, err="the host does not answer"))
        recipients = [
            name for name in recipients if name in self.compared_hosts and name not in self.hosts_with_longer_journal
        ]
        results = self._send(recipients)
        need_whole_file = [name for name, result in results.items() if result.code == COPY_TOO_SHORT]
        for name in need_whole_file:
            self.bytes_on_host.pop(name, None)
        if need_whole_file:
            results |= self._send(need_whole_file)
        results |= silent_results
        for name, result in results.items():
            self._record_result(name, result)
        return results

    def _send(self, names: Sequence[str]) -> dict[str, Result]:
        end = self.journal.size
        copies: dict[str, list[FileChunk]] = {}
        for name in names:
            offset = self.bytes_on_host.get(name, 0)
            if offset >= end:
                continue
            chunks = []
            if name not in self.bytes_on_host:
                chunks = [FileChunk(file, 0, data) for file, data in self.read_files().items()]
            new_lines = self.journal.tail(offset)[: end - offset]
            copies[name] = [*chunks, FileChunk(JOURNAL_FILE, offset, new_lines)]
        results = self.hosts.write_copies(copies) if copies else {}
        self.bytes_on_host |= {name: end for name, result in results.items() if result.ok}
        return results

    def _record_result(self, name: str, result: Result) -> None:
        if result.ok or result.code == NO_DIRECTORY:
            self.reported_hosts.discard(name)
            return
        self.bytes_on_host.pop(name, None)
        if result.unknown:
            self.silent_hosts.add(name)
        logger().warning("a host did not store its journal copy", host=name, code=result.code, said=result.tail())
        if name not in self.reported_hosts:
            self.reported_hosts.add(name)
            cause = describe_host_cause(result) or output_for_journal(result)
            self.journal.append(Event.COPY, {"code": result.code, "said": cause}, host=name)


def _has_other_header(local_lines: Sequence[Line], copy: bytes) -> bool:
    """Return True if ``copy`` is a journal of the same run with a different first line."""
    first_raw_line = copy.partition(b"\n")[0]
    copy_lines = scan(first_raw_line + b"\n", signatures=True).lines
    if not (copy_lines and local_lines):
        return False
    return copy_lines[0] != local_lines[0] and copy_lines[0].get("run") == local_lines[0].get("run")


def _find_lost_line(local_journal: bytes, copy: bytes) -> int:
    """Return the number of the first line of ``copy`` that ``local_journal`` lacks and one of its keys signed, or 0.

    Lines signed with another key, or with none, do not count: any host can write them.
    """
    if local_journal.startswith(copy):
        return 0
    copy_lines = scan(copy, signatures=True).lines
    local_lines = scan(local_journal).lines
    local_keys = set()
    local_key = ""
    for line in local_lines:
        local_key = public_key_for(line, local_key)
        local_keys.add(local_key)
    copy_key = ""
    for number, line in enumerate(copy_lines, start=1):
        copy_key = public_key_for(line, copy_key)
        if copy_key not in local_keys:
            return 0
        if line not in local_lines[number - 1 : number]:
            return number
    return 0
