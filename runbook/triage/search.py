"""Connect the choice of a copy to the hosts. Nothing is asked or read until the decision needs it."""

import contextlib
import functools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from runbook.base.errors import Refused
from runbook.control_plane.facts.collecting import Visit, collect
from runbook.control_plane.facts.copies import disk_copies, member_data
from runbook.control_plane.facts.copies.backups import Backups, SearchedHost
from runbook.control_plane.facts.copies.disk_copies import SetAsideDirectory
from runbook.control_plane.facts.copies.gathering import CopyLocations
from runbook.control_plane.facts.discovering.data import AUTHORITIES, BACKUPS
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.identity import BY_KUBEADM
from runbook.operate.forks.known import find_local_forks
from runbook.plan.plan import Node
from runbook.plan.step import Target
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight.newest_data import ca_question
from runbook.snapshots.members.recovery.disks import Disk, HostDisk
from runbook.snapshots.sources.copies import search
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.stores.base import Store
from runbook.triage import best_copy, given_snapshot
from runbook.triage.plan_writing import stored_snapshot
from runbook.triage.plan_writing.snapshot_argument import unusable_snapshot
from runbook.triage.plan_writing.surveying import fingerprints_of, target_of


@dataclass
class CopySearch:
    """``visits`` and ``facts`` cover all that ``hosts`` can ask. ``exit_stack`` closes further connections."""

    given: SnapshotCandidate
    seen: Sequence[HostFacts]
    hosts: Hosts
    visits: Sequence[Visit]
    facts: Facts
    exit_stack: contextlib.ExitStack
    former_directories: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """By host, the ``member`` directories that a former manifest names. They may be outside the usual places."""
    _backups: Backups | None = None

    def judge_members(
        self, unjudged: ClusterFacts, disks: Sequence[Disk], configured: Mapping[str, bool], since: float, prefix: str
    ) -> ClusterFacts:
        """Judge the members' disks. Whether they have started empty shows in a backup, or in set-aside data."""

        def judge(cluster: ClusterFacts) -> ClusterFacts:
            return member_data.judge_disks(
                cluster, disks, configured, since, given_snapshot.read_snapshot_marks(cluster, disks), prefix=prefix
            )

        cluster = judge(unjudged)
        if cluster.began_empty:
            unjudged = replace(unjudged, snapshot=self.find_best_backup(cluster, disks, on_hosts=True))
            cluster = judge(unjudged)
        if cluster.began_empty:  # there is no backup, or it could not be read
            backups = self._open_backups(cluster, disks)
            with self._open_set_aside(backups) as aside:
                if marks := disk_copies.find_cluster_marks(aside, backups.wanted):
                    return member_data.judge_disks(unjudged, disks, configured, since, marks, prefix=prefix)
        return cluster

    def find_best_backup(self, cluster: ClusterFacts, disks: Sequence[Disk], *, on_hosts: bool) -> SnapshotCandidate:
        """Return the best backup in the store that was named, and ``on_hosts``."""
        backups = self._open_backups(cluster, disks)
        backups.read_store()
        if on_hosts and not backups.is_named:
            backups.read_hosts()
        return best_copy.choose_best_backup(backups)

    def with_copies(
        self, cluster: ClusterFacts, disks: Sequence[Disk], prefix: str, since: float, *, deep: bool = False
    ) -> ClusterFacts:
        """Return the facts with all copies. Raises OSError for this machine's disk."""
        backups = self._open_backups(cluster, disks)
        with self._open_set_aside(backups) as aside:
            return best_copy.with_ranked_copies(cluster, CopyLocations(disks, aside, backups, prefix, since, deep))

    def find_backup_before_deletion(self, cluster: ClusterFacts, disks: Sequence[Disk]) -> SnapshotCandidate | None:
        """Return the backup in the named store that undoes the deletions, if the best one is from after them."""
        return best_copy.find_backup_before_deletion(cluster, self._open_backups(cluster, disks))

    @contextlib.contextmanager
    def _open_set_aside(self, backups: Backups) -> Iterator[list[SetAsideDirectory]]:
        aside = []
        with contextlib.ExitStack() as stack:
            for host, (visit_target, host_facts) in zip(backups.hosts, self._answering_hosts(), strict=True):
                disk_target = target_of(host_facts, len(self.seen)) if host.unplanned_address else visit_target
                disk_target = replace(disk_target, host=replace(disk_target.node, name=host.name))
                hits = {path: search.Hit(path) for path in self.former_directories.get(host.name, ())}
                hits |= {hit.path: hit for hit in backups.list_data_directories(host)}
                for hit in hits.values():
                    disk = stack.enter_context(contextlib.closing(HostDisk(disk_target, member_dir=hit.path)))
                    aside.append(SetAsideDirectory(disk, hit.path, host.why_withheld(hit), host.unplanned_address))
            yield aside

    @functools.cached_property
    def hosts_with_backups(self) -> Sequence[HostFacts]:
        """The hosts that answer, with their CAs and the files in the usual places for backups."""
        return collect(self.hosts, self.visits, (AUTHORITIES, BACKUPS), known=self.facts).hosts

    def _answering_hosts(self) -> list[tuple[Target, HostFacts]]:
        place_by_address = {
            (host_facts.place.host, host_facts.place.ssh.port): host_facts.place for host_facts in self.seen
        }
        pairs = zip(self.visits, self.hosts_with_backups, strict=True)
        return [
            (
                visit.target,
                replace(host_facts, place=place_by_address[host_facts.place.host, host_facts.place.ssh.port]),
            )
            for visit, host_facts in pairs
        ]

    def _open_backups(self, cluster: ClusterFacts, disks: Sequence[Disk]) -> Backups:
        # Only kubeadm's ConfigMap proves that a disk does not hold an empty cluster, which has a UID of its own.
        by_kubeadm = cluster.setup == BY_KUBEADM
        uids = {
            disk.cluster_identity.readable_uid
            for disk in disks
            if disk.cluster_identity and disk.cluster_identity.set_up and by_kubeadm
        } - {""}
        if not self._backups or self._backups.wanted.uids != uids:
            hosts, ca_certificates = self._search_hosts({member.name for member in cluster.members if member.bare})
            fingerprints = fingerprints_of(host_facts for _, host_facts in self._answering_hosts())
            wanted = WantedCluster(
                [member.node for member in cluster.members], ca_certificates, uids, by_kubeadm, fingerprints
            )
            forks = find_local_forks(wanted.members, self.given.store.url if self.given.store else "")
            self._backups = Backups(self._read_named_file(), hosts, functools.cache(self._store_at), wanted, forks)
        return self._backups

    def _search_hosts(self, bare: set[str]) -> tuple[list[SearchedHost], list[str]]:
        """Return what each host has, and the CAs of the members' hosts."""
        questions = {}
        for host_target, host_facts in self._answering_hosts():
            workspaces = disk_copies.find_workspaces(replace(host_facts.node, name=host_target.name))
            questions[host_target.name] = [
                search.search_command("set_aside", host_facts.setup.paths, host_facts.setup.etcd_user, workspaces)
            ]
            if host_facts.setup.member and isinstance(host_target.host, Node):
                questions[host_target.name].append(ca_question(host_target))
        answers = self.hosts.ask(questions)
        hosts = []
        ca_certificates = list[str]()
        for host_target, host_facts in self._answering_hosts():
            data, *ca_results = answers[host_target.name]
            unplanned = "" if ca_results and host_facts.setup.name not in bare else host_facts.place.host
            hosts.append(SearchedHost(host_facts.label, host_facts.backups, search.Listing.parse(data), unplanned))
            ca_certificates += [result.out for result in ca_results]
        return hosts, ca_certificates

    def _store_at(self, url: str) -> Store:
        return self.exit_stack.enter_context(stored_snapshot.store_at(url, self.seen))

    def _read_named_file(self) -> SnapshotCandidate:
        if self.given.store or not self.given.unread:
            return self.given
        try:
            return replace(stored_snapshot.read_backup(self.given, self.seen), unread=False)
        except Refused as error:
            return unusable_snapshot(error, self.given.url)
