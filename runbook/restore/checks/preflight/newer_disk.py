"""Keep a backup that runbook has chosen from replacing newer data that the hosts still have."""

import contextlib
import functools
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath

from runbook.base.background import await_result, run_in_thread
from runbook.base.text import list_first_few, listed
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CONFIG, member_configs
from runbook.control_plane.checks.surveyed import ExaminingCheck
from runbook.control_plane.facts.copies import better_copies
from runbook.control_plane.facts.copies.backups import SearchedHost
from runbook.control_plane.facts.copies.better_copies import BetterCopy, ChosenBackup, Comparison
from runbook.control_plane.facts.copies.disk_copies import SetAsideDirectory, find_workspaces
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberFacts
from runbook.hosts.commands import is_member
from runbook.hosts.programs.identity import BY_KUBEADM, setup_of
from runbook.plan.check import Answers
from runbook.plan.chosen_source import NEWER_DISK, keeping_checks, list_choice_checks
from runbook.plan.earlier_look import HAD_QUORUM
from runbook.plan.file.sources import store_file_url
from runbook.plan.finding import OTHER_SOURCES, Finding, Rank
from runbook.plan.fork import Forks
from runbook.plan.plan import Node, Plan, Snapshot, StoreLocation
from runbook.plan.recovery_url import pin_shipped_log
from runbook.plan.stakes import ServiceLevel
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight.running_cluster import (
    RUNNING_CLUSTER,
    find_foreign_members,
    find_serving_members,
    parse_identities,
)
from runbook.restore.checks.preflight.running_keys import KEY_LISTING, parse_live_keys
from runbook.restore.checks.preflight.snapshot_content import ContentCheck, content_in
from runbook.snapshots.comparison.stamps import continues, stamps_of
from runbook.snapshots.comparison.summary import describe_by_kind, first_names
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.members.recovery.disks import Disk, HostDisk, open_host_disks
from runbook.snapshots.sources.copies.newer_unread import NewerBackupUnread
from runbook.snapshots.sources.copies.search import Listing, search_command
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.host import HostStore
from runbook.snapshots.stores.registry import open_store


@dataclass(frozen=True)
class CopySearch:
    """What the hosts have shown. ``failure`` says why their copies could not all be compared."""

    found: Comparison = field(default_factory=Comparison)
    has_quorum: bool = False
    failure: str = ""
    unfinished: Sequence[str] = ()
    """The places that were not searched to their end, each with its host."""


class NewerDisk(ContentCheck, ExaminingCheck[CopySearch], id="NewerDisk"):
    """No host has newer data than the backup that runbook chose.

    The hosts are searched as by `triage`, unless the cluster serves the backup's data or a later state of it.
    """

    rank = Rank.NEWER_DATA
    reads_data = True
    always_recorded = True
    needs_download = True
    advice = (
        "Type one of the commands that the error prints. The first restores the newer data. The last one names the "
        "backup, and so says that you accept the loss."
    )
    guards = "a backup could replace newer data that can still be restored"
    collectors = (STATUS, RUNNING_CLUSTER, CONFIG, KEY_LISTING)
    optional_facts = (STATUS.field, RUNNING_CLUSTER.field, CONFIG.field, KEY_LISTING.field)
    """If a member does not say that it has a quorum, its host is searched."""

    def applies(self, plan: Plan) -> bool:
        """Apply only if runbook has chosen the backup. A name, a moment and a checksum are a person's choice."""
        snapshot = plan.as_restore.snapshot
        is_at_hand = snapshot.is_fetched or not snapshot.needs_supply
        return is_at_hand and NEWER_DISK in list_choice_checks(snapshot)

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the search for copies."""
        return _search_questions(target.node, 0, ()) if is_member(target) else ()

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> CopySearch:
        """Search the hosts, unless a quorum serves data that continues the backup.

        The quorum of an empty cluster, of another cluster, or of older data does not count.
        """
        content = content_in(answers)
        if not content or inputs.without_snapshot:
            return CopySearch()
        foreign = find_foreign_members(answers, content)
        serving = find_serving_members(answers) - foreign
        if _was_accepted_while_serving(inputs) or _continues_backup(serving, content, answers):
            return CopySearch(has_quorum=True)
        members = [Target(plan, inputs, node) for node in RUNNING_CLUSTER.of(answers) if node.name not in inputs.absent]
        if not members:
            return CopySearch()
        try:
            return search_hosts(_describe_backup(plan, content), members, foreign | serving, answers, hosts)
        except OSError as error:
            return CopySearch(failure=f"this machine: {error.strerror or error}")

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Block if a copy is newer, and offer each source. Other checks warn of a disk that cannot be read."""
        search = self.examine_result(answers)
        snapshot = plan.as_restore.snapshot
        pinned = name_source_past(NEWER_DISK, snapshot)
        restorable = [found for found in search.found.better if found.is_restorable]
        if search.has_quorum:
            yield self.ok("", "the cluster has a quorum, so its disks were not read", HAD_QUORUM)
        elif restorable:
            saw = "; ".join(_describe_better_copy(found, content) for found in restorable)
            do = f"restore from {restorable[0].copy.source} to keep these changes, or name the backup to discard them"
            sources = {found.copy.source: "restores the newer data" for found in restorable}
            sources[pinned] = "restores the backup, and discards the newer data"
            yield replace(self.blocks("", saw, do), data={OTHER_SOURCES: sources})
        elif search.failure:
            saw = f"it is unknown whether a host has newer data, because the comparison failed ({search.failure})"
            do = "fix that failure, or name the backup"
            sources = {
                keeping_checks(snapshot.source, snapshot.kept_checks): "compares the disks again",
                pinned: "restores the backup, and discards any newer data",
            }
            yield replace(self.blocks("", saw, do), data={OTHER_SOURCES: sources})
        elif search.found.encrypted:
            unread = NewerBackupUnread(search.found.encrypted)
            checks = list_choice_checks(snapshot)
            sources = {keeping_checks(source, checks): note for source, note in unread.offers.items()}
            sources[pinned] = "restores the older backup, and loses the newer data"
            yield replace(self.blocks("", unread.what, unread.do), data={OTHER_SOURCES: sources})
        elif search.found.better:
            for found in search.found.better:
                saw = f"{_describe_better_copy(found, content)}; {found.copy.withheld or 'it could not be read'}"
                yield self.warns("", saw, "if you trust that copy and need its writes, name it with --snapshot")
        elif search.unfinished:
            saw = f"the search did not finish in {list_first_few(search.unfinished)}, so a newer copy may be there"
            yield self.warns("", saw, "if etcd's data was copied there, fix the hung mount or slow disk first")
        else:
            yield self.ok("", "no readable copy on the hosts continues the backup with later changes to objects")


def search_hosts(
    backup: ChosenBackup, members: Sequence[Target], behind: Collection[Node], answers: Answers, hosts: Hosts
) -> CopySearch:
    """Compare all copies on the members' hosts with the backup. Raises OSError for this machine's disk.

    ``behind`` are the members whose running etcd has shown that their own data does not continue the backup.
    """
    plan, inputs = members[0].plan, members[0].inputs
    with contextlib.ExitStack() as stack:
        to_read = [] if all(target.node in behind for target in members) else members
        reading = run_in_thread(functools.partial(_read_members, backup, plan, to_read, answers, stack))
        try:
            searched = _list_copies(members, answers, hosts)
        finally:
            cluster, disks = await_result(reading)
        store_at = functools.cache(functools.partial(_open_host_store, plan, stack))
        forks = Forks.for_members(node.peer_urls for node in plan.members).add(plan.as_restore.forks.recorded)
        backups = better_copies.open_backups(backup, searched, store_at, plan.members, cluster.setup, forks, inputs.run)
        set_aside = [
            SetAsideDirectory(
                stack.enter_context(contextlib.closing(HostDisk(target, member_dir=hit.path))),
                hit.path,
                host.why_withheld(hit),
            )
            for target, host in zip(members, searched, strict=True)
            for hit in backups.list_data_directories(host)
        ]
        found = better_copies.find_better_copies(backup, cluster, disks, set_aside, backups)
    all_disks = (*disks, *(directory.disk for directory in set_aside))
    failures = [f"{disk.name}: {disk.read_error}" for disk in all_disks if disk.is_host_silent]
    failures += [f"{host.name}: the search for data directories failed" for host in searched if not host.data.finished]
    unfinished = []
    for target, host in zip(members, searched, strict=True):
        if needed := [path for path in host.data.slow_places if _is_beside_data(path, target.node.paths.data_dir)]:
            failures.append(f"{host.name}: no answer from {listed(needed)}, perhaps because a mount hangs")
        unfinished += [f"{path} on {host.name}" for path in sorted({*host.files.slow_places, *host.data.slow_places})]
        if not host.files.finished:
            unfinished.append(f"the places for backups on {host.name}")
    return CopySearch(found, failure="; ".join(dict.fromkeys(failures)), unfinished=unfinished)


def _is_beside_data(place: str, data_dir: str) -> bool:
    """Return True for the data directory, its parent and its siblings. People and runs set data aside there."""
    path = PurePosixPath(place)
    data = PurePosixPath(data_dir)
    return data.parent in (path, path.parent) or path.is_relative_to(data)


def _continues_backup(serving: Collection[Node], backup: Content, answers: Answers) -> bool:
    """Return True if one of these members has the backup's data, or a later state of it.

    Older data reaches the backup's revision too, if it serves long enough. So the keys decide, where a member has
    listed them. Of the members with the same data, only the first does that.
    """
    statuses = member_statuses(answers)
    ahead = [node for node in serving if statuses[node].revision >= backup.revision]
    listings = [parse_live_keys(listing.keys) for node, listing in KEY_LISTING.of(answers).items() if node in ahead]
    served = [live.keys for live in listings if live and live.keys]
    if not served:
        return bool(ahead)
    restored = stamps_of(backup)
    return any(continues(keys, restored, backup.revision) for keys in served)


def _search_questions(node: Node, etcd_user: int, workspaces: Sequence[str]) -> list[Command]:
    return [
        replace(search_command("backups", node.paths, etcd_user, workspaces), parallel=True),
        replace(search_command("set_aside", node.paths, etcd_user, workspaces), parallel=True),
    ]


def _list_copies(members: Sequence[Target], answers: Answers, hosts: Hosts) -> list[SearchedHost]:
    users = {node: config.user or 0 for node, config in member_configs(answers).items()}
    results = hosts.ask(
        {
            target.name: _search_questions(target.node, users.get(target.node, 0), find_workspaces(target.node))
            for target in members
        }
    )
    searched = []
    for target in members:
        files, data = map(Listing.parse, results[target.name])
        searched.append(SearchedHost(target.name, files, data))
    return searched


def _read_members(
    backup: ChosenBackup, plan: Plan, members: Sequence[Target], answers: Answers, stack: contextlib.ExitStack
) -> tuple[ClusterFacts, Sequence[Disk]]:
    disks = stack.enter_context(open_host_disks(members))
    serving = find_serving_members(answers)
    facts = []
    for target, disk in zip(members, disks, strict=True):
        facts.append(MemberFacts(target.node, has_database=bool(disk.applied), serves=target.node in serving))
        if target.node not in serving:
            disk.assume_no_quorum()
    setup = setup_of(plan)
    identities = parse_identities(answers) if setup == BY_KUBEADM else {}
    has_setup_object = {node.name: identity.kubeadm_config for node, identity in identities.items()}
    return better_copies.judge_members(backup, facts, disks, has_setup_object, setup), disks


def _open_host_store(plan: Plan, stack: contextlib.ExitStack, url: str) -> Store:
    store = open_store(StoreLocation(url), plan)
    store.signed_by = ()  # as in triage, the plan's signature is only required of its own store
    if isinstance(store, HostStore):
        stack.callback(store.close)
    stack.enter_context(store.cached_listing())
    return store


def _describe_better_copy(found: BetterCopy, backup: Content) -> str:
    saw = (
        f"{found.copy.source} has newer data than the backup: it is at revision {found.copy.revision}, and the backup "
        f"at {backup.revision}"
    )
    if found.summary is None:
        return saw
    changes = describe_by_kind(found.summary)
    return f"{saw}; changes since the backup: {changes}; for example: {first_names(found.summary)}"


def _was_accepted_while_serving(inputs: RunInputs) -> bool:
    """Return True if the run or its approved dry run began on a serving cluster.

    Whoever restores a serving cluster accepts the loss of its writes, so its death since then is no reason to refuse.
    """
    was_approved_with_quorum = bool(inputs.content_sha256) and ServiceLevel.DOWN not in inputs.missing_at_preview
    had_quorum = bool(inputs.earlier_look and inputs.earlier_look.had_quorum)
    return was_approved_with_quorum or had_quorum or inputs.was_revived


def _describe_backup(plan: Plan, content: Content) -> ChosenBackup:
    snapshot = plan.as_restore.snapshot
    file = None if snapshot.node else snapshot.base_copy or snapshot.path
    return ChosenBackup(content, _name_backup(snapshot), file, snapshot.place_of_backups)


def name_source_past(check: str, snapshot: Snapshot) -> str:
    """Return the source with the same data that lifts the refusal of this check, and of no other."""
    other_checks = [other for other in list_choice_checks(snapshot) if other != check]
    return keeping_checks(_pin_backup(snapshot), other_checks)


def _pin_backup(snapshot: Snapshot) -> str:
    """Return the source that names the same backup, with as much of its shipped log as was applied."""
    report = snapshot.recovery_report
    if report and any(note["id"] == "followed" for note in report.notes):
        return pin_shipped_log(snapshot.place_of_backups, report.base, report.revision)
    return _name_backup(snapshot)


def _name_backup(snapshot: Snapshot) -> str:
    """Return the source that names the same backup, without its shipped log."""
    if not (snapshot.base or snapshot).store:
        return snapshot.source if snapshot.node else snapshot.path.absolute().as_uri()
    report = snapshot.recovery_report
    return store_file_url(snapshot.place_of_backups, report.base if report else snapshot.name)
