"""Try one source after the other, until one has the states that a revert compares."""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TextIO

from runbook.base.background import run_in_thread
from runbook.base.errors import NextStep, NoSuchState
from runbook.base.text import visible
from runbook.control_plane.facts.records import HostFacts
from runbook.operate.view.progress import waiting
from runbook.plan.plan import Plan, Snapshot
from runbook.plan.recovery_url import with_until
from runbook.plan.repairs import Revert
from runbook.revert.preparation import backup_search, revert_sources
from runbook.revert.preparation.change_search import FoundChanges, find_changes
from runbook.revert.preparation.revert_sources import RevertSource

_NEEDS_BACKUP = (
    "etcd keeps its old revisions for five to ten minutes. For an earlier moment, runbook needs a backup from before "
    "that moment, and a log that leads from the backup to the moment. Give --plan with your restore plan, or add "
    "--snapshot with such a backup"
)


@dataclass(frozen=True)
class RevertSearch:
    """The search for one command. ``read_plan`` returns the plan that has the given entries."""

    entries: Sequence[Revert]
    """They have no source yet."""
    read_plan: Callable[[Sequence[Revert]], Plan]
    backups: Snapshot | None
    """The source of the team's plan."""
    hosts: Sequence[HostFacts]
    search_gaps: Sequence[str]
    """Why the hosts may have more backups than were found."""
    stream: TextIO

    def list_for_moment(self, to: str, named_source: str) -> Iterator[RevertSource]:
        """Yield the sources for ``--to``. The backups on the hosts are opened only if no other source will do."""
        yield from revert_sources.list_for_moment(to, named_source, self.backups)
        if named_source:
            return
        for gap in self.search_gaps:
            print(visible(f"warning: {gap}"), file=self.stream)
        search = partial(backup_search.find_moment_on_hosts, self._hosts_plan, to, self.hosts, self.stream)
        if source := run_in_thread(search).result():
            yield RevertSource(source)

    def for_changes(self, numbers: Collection[int], listing: NextStep) -> tuple[RevertSearch, FoundChanges]:
        """Return the search for the writes of ``--change``. ``listing`` lists the changes. Raises Refused."""
        with waiting.showing_activity(self.stream, "reading etcd's log"):
            search = partial(find_changes, numbers, self.entries, self._hosts_plan, self.backups, listing)
            found = run_in_thread(search).result()
        return replace(self, entries=found.entries), found

    def list_for_changes(self, found: FoundChanges, named_source: str) -> Iterator[RevertSource]:
        """Return the sources for ``--change``. After a restore, the members may have other writes at its revisions."""
        if named_source or not found.earlier_log:
            return self.list_for_moment(found.to, named_source)
        _members, *stored = revert_sources.list_for_moment(found.to, "", self.backups)
        return iter([RevertSource(with_until(found.earlier_log, found.to)), *stored])

    def list_for_run(self, run_id: str) -> Iterator[RevertSource]:
        """Return the sources for ``--run``. Raises Refused."""
        search = partial(revert_sources.list_for_run, run_id, self._hosts_plan, self.backups)
        return iter(run_in_thread(search).result())

    def try_each(
        self, sources: Iterator[RevertSource], use: Callable[[Sequence[Revert]], None], way_out: NextStep
    ) -> None:
        """Call ``use`` with the entries for each source, until it does not raise NoSuchState. Raises NoSuchState."""
        failures: list[NoSuchState] = []
        for source in sources:
            if failures:
                print(visible(f"{failures[-1].message}\nTrying {source.earlier}"), file=self.stream)
            try:
                use(self._entries_for(source))
            except NoSuchState as error:
                failures.append(error)
            else:
                return
        raise NoSuchState(
            "\n  ".join(["no source has the state that the revert needs:", *(error.message for error in failures)]),
            reference=failures[-1].reference,
            facts="nothing was changed",
            meaning=_NEEDS_BACKUP,
            next=(way_out,),
        )

    @property
    def _hosts_plan(self) -> Plan:
        """A plan that only names the hosts. The entries may not be valid before their changes are found."""
        entry = replace(self._entries_for(revert_sources.PRESENT)[0], target="namespace/default")
        return self.read_plan([entry])

    def _entries_for(self, source: RevertSource) -> list[Revert]:
        return [replace(entry, source=source.earlier, restored=source.restored) for entry in self.entries]
