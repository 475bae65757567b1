"""Connect the choice of a copy to the hosts. Nothing is asked or read until the decision needs it."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import Refused
from runbook.checks.preflight.newest_data import ca_question
from runbook.cluster.identity import BY_KUBEADM
from runbook.discovery import stored_snapshot
from runbook.discovery.snapshot_argument import unusable
from runbook.discovery.surveying import fingerprints_of, target
from runbook.members.recovery.disks import Disk, HostDisk
from runbook.model.plan import Node
from runbook.model.step import Target
from runbook.model.transport import Hosts
from runbook.sources.copies import search
from runbook.sources.foreign.belonging import Wanted
from runbook.stores.base import Store
from runbook.survey.collecting import Visit, collect
from runbook.survey.discovering.data import AUTHORITIES, BACKUPS
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.etcd import Cluster
from runbook.survey.facts.snapshot import Source
from runbook.triage import best_copy, disk_copies, given_snapshot, member_data
from runbook.triage.backups import Backups, Host
from runbook.triage.disk_copies import Aside


@dataclass
class Search:
    """``visits`` and ``facts`` are of all hosts that ``hosts`` can ask, and ``held`` closes further connections."""

    given: Source
    seen: Sequence[HostFacts]
    hosts: Hosts
    visits: Sequence[Visit]
    facts: Facts
    held: contextlib.ExitStack
    _backups: Backups | None = None

    def with_members(
        self, unjudged: Cluster, disks: Sequence[Disk], configured: Mapping[str, bool], since: float
    ) -> Cluster:
        """Judge the members' disks. Whether they have started empty shows in a backup, or in set-aside data."""

        def judged(c: Cluster) -> Cluster:
            return member_data.judge(c, disks, configured, since, given_snapshot.marks_of_snapshot(c, disks))

        c = judged(unjudged)
        if c.began_empty:
            unjudged = replace(unjudged, snapshot=self.best_backup(c, disks, on_hosts=True))
            c = judged(unjudged)
        if c.began_empty and not c.snapshot.url:
            backups = self._opened(c, disks)
            with self._set_aside(backups) as aside:
                if marks := disk_copies.marks_of(aside, backups.wanted):
                    return member_data.judge(unjudged, disks, configured, since, marks)
        return c

    def best_backup(self, c: Cluster, disks: Sequence[Disk], *, on_hosts: bool) -> Source:
        """Return the best backup in the store that was named, and ``on_hosts``."""
        backups = self._opened(c, disks)
        backups.read_store()
        if on_hosts and not backups.is_named:
            backups.read_hosts()
        return best_copy.best_backup(backups)

    def with_copies(
        self, c: Cluster, disks: Sequence[Disk], prefix: str, since: float, *, deep: bool = False
    ) -> Cluster:
        """Return the facts with all copies. Raises OSError for this machine's disk."""
        backups = self._opened(c, disks)
        with self._set_aside(backups) as aside:
            return best_copy.chosen(c, best_copy.Found(disks, aside, backups, prefix, since, deep))

    def before_deletion(self, c: Cluster, disks: Sequence[Disk]) -> Source | None:
        """Return the backup in the named store that undoes the deletions, if the best one is from after them."""
        return best_copy.before_deletion(c, self._opened(c, disks))

    @contextlib.contextmanager
    def _set_aside(self, backups: Backups) -> Iterator[list[Aside]]:
        aside = []
        with contextlib.ExitStack() as held:
            for host, (other_target, s) in zip(backups.hosts, self._answering(), strict=True):
                own = target(s, len(self.seen)) if host.unplanned else other_target
                own = replace(own, host=replace(own.node, name=host.name))
                for hit in host.data.every("data"):
                    disk = held.enter_context(contextlib.closing(HostDisk(own, member_dir=hit.path)))
                    aside.append(Aside(disk, hit.path, host.withheld(hit), host.unplanned))
            yield aside

    @functools.cached_property
    def with_backups(self) -> Sequence[HostFacts]:
        """The hosts that answer, with their CAs and the files in the usual places for backups."""
        return collect(self.hosts, self.visits, (AUTHORITIES, BACKUPS), known=self.facts).hosts

    def _answering(self) -> list[tuple[Target, HostFacts]]:
        typed = {(s.place.host, s.place.ssh.port): s.place for s in self.seen}
        pairs = zip(self.visits, self.with_backups, strict=True)
        return [(visit.target, replace(s, place=typed[s.place.host, s.place.ssh.port])) for visit, s in pairs]

    def _opened(self, c: Cluster, disks: Sequence[Disk]) -> Backups:
        # Only kubeadm's ConfigMap proves that a disk does not hold an empty cluster, which has a UID of its own.
        by_kubeadm = c.setup == BY_KUBEADM
        uids = {disk.marks.readable_uid for disk in disks if disk.marks and disk.marks.set_up and by_kubeadm} - {""}
        if not self._backups or self._backups.wanted.uids != uids:
            hosts, cas = self._ask({m.name for m in c.members if m.bare})
            fingerprints = fingerprints_of(s for _, s in self._answering())
            wanted = Wanted([m.node for m in c.members], cas, uids, by_kubeadm, fingerprints)
            self._backups = Backups(self._named_file(), hosts, functools.cache(self._store_at), wanted)
        return self._backups

    def _ask(self, bare: set[str]) -> tuple[list[Host], list[str]]:
        """Return what each host has, and the CAs of the members' hosts."""
        asked = {}
        for host_target, s in self._answering():
            workspaces = disk_copies.workspaces(replace(s.node, name=host_target.name))
            asked[host_target.name] = [search.question("set_aside", s.setup.paths, s.setup.etcd_user, workspaces)]
            if s.setup.member and isinstance(host_target.host, Node):
                asked[host_target.name].append(ca_question(host_target))
        answers = self.hosts.ask(asked)
        hosts = []
        cas = list[str]()
        for host_target, s in self._answering():
            data, *ca = answers[host_target.name]
            unplanned = "" if ca and s.setup.name not in bare else s.place.host
            hosts.append(Host(s.label, s.backups, search.Listing.of(data), unplanned))
            cas += [one.out for one in ca]
        return hosts, cas

    def _store_at(self, url: str) -> Store:
        return self.held.enter_context(stored_snapshot.store_at(url, self.seen))

    def _named_file(self) -> Source:
        if self.given.store or not self.given.unread:
            return self.given
        try:
            return replace(stored_snapshot.read(self.given, self.seen), unread=False)
        except Refused as error:
            return unusable(error)
