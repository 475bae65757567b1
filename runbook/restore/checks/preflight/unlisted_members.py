"""Check for running members that are not in the plan, and that only the hosts' files or the snapshot name.

If one of three members is restored alone while two are running, there are two clusters. A copy of a cluster on other
hosts is no such case, although its snapshot names running members.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, ClassVar

from runbook.base.text import listed
from runbook.control_plane.checks.facts.cluster import CLUSTER_VIEW, MEMBER_LIST, STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import Fact, LookingCheck, Surveyed, on_members
from runbook.control_plane.checks.unknown_answers import report_unknown
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import is_member, read_only_script
from runbook.hosts.programs import member_database
from runbook.hosts.programs.etcd import Member
from runbook.hosts.programs.outside_members import (
    MAX_UNPLANNED,
    MemberSource,
    Outsider,
    OutsiderSearch,
    PeerState,
    find_outsiders,
    named_on_host,
    recall_members,
    store_members,
)
from runbook.plan import check_ids, data_directories
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Rank, TriageAdvice
from runbook.plan.ignoring import ignores_any
from runbook.plan.observations import NamedMembers
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.time_limit import describe_timeout
from runbook.plan.timeouts import scale_limit
from runbook.plan.unknown_answer import OWN_QUESTION, UnknownAnswer
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.members import (
    ADD_MEMBER,
    COMPARE_MEMBERS,
    NEVER_START,
    advise_on_unplanned_member,
)
from runbook.restore.checks.preflight.snapshot_content import Obstacle, UnreadSnapshot
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.objects.kept import members_named_in

READING_SECONDS = 15
"""Seconds to read the members in a host's data."""
MAKES_A_COPY = {"copy": True}
"""The data of the warning that the restore makes a copy of a running cluster."""
KEEP_APART = (
    "keep the copy away from the original cluster's workers, volumes and cloud account; "
    "to recover the original instead, type `runbook triage` with its hosts"
)
MAKE_SNAPSHOT_READABLE = (
    "make room for the snapshot in TMPDIR and try again, or name a copy on a local disk in spec.snapshot.from"
)
TRIAGE = "type `runbook triage` with all hosts: that member may have newer data, and then no restore is needed"
LOGIN_CHECKS = (
    "client-certificate",
    "step-commands",
    "certificates",
    "named-certificates",
    "same-certificates",
    "chain",
)
"""If one of these is right and ignored, a running member may refuse every question."""


def _may_be_locked_out(plan: Plan, inputs: RunInputs, answers: Answers) -> bool:
    """Return True if a check of the login is ignored, and no etcd has listed its members."""
    if not ignores_any(plan, inputs, *LOGIN_CHECKS):
        return False
    return not any(listing.members for listing in MEMBER_LIST.of(answers).values())


def _read_member_names(visit: Visit) -> Collecting[Result]:
    database = f"{data_directories.data_dir_before_swap(visit.target)}/member/snap/db"
    seconds = math.ceil(scale_limit(READING_SECONDS, visit.target.node.ssh.command_timeout))
    question = read_only_script(member_database.NAMED, database, str(seconds), timeout=READING_SECONDS + 5)
    return (yield {"names": question})["names"]


def _has_unread_data(visit: Visit) -> bool:
    earlier_look = visit.target.inputs.earlier_look
    return on_members(visit) and not (earlier_look and earlier_look.is_data_unchanged)


MEMBERS_IN_DATA = Fact(
    "members_in_data",
    "the members in etcd's data",
    Cost.LOCAL,
    _read_member_names,
    _has_unread_data,
    keeps_failures=True,
)
_NOT_READ_AGAIN = Result(0)


def _build_search(target: Target, answers: Answers, listed_members: Sequence[Member]) -> OutsiderSearch:
    """Return a host's search, from its facts and from the snapshot."""
    config = CONFIG.of(answers)[target.node]
    data = MEMBERS_IN_DATA.of(answers).get(target.node, _NOT_READ_AGAIN)
    content = snapshot_content.content_in(answers)
    stored = members_named_in(content, target.node) if content else []
    on_host = named_on_host(config, data.out.splitlines(), listed_members)
    earlier_look = target.inputs.earlier_look
    recalled = recall_members(earlier_look.named_members.get(target.name)) if earlier_look else []
    return OutsiderSearch(target, [*recalled, *on_host, *stored], config.member)


def _remembers_peers(search: OutsiderSearch) -> bool:
    """Return True if the host's data lists several members. A wiped host lists none, or only itself."""
    return (
        len({known.peer_urls for known in search.known if known.source in (MemberSource.LISTING, MemberSource.DATA)})
        > 1
    )


class Peers(Surveyed, LookingCheck[Content | UnreadSnapshot | None], id=check_ids.PEERS):
    """No member that the hosts or the snapshot list runs outside the plan."""

    rank = Rank.OUTSIDE_PLAN
    advice = "Add the member to `spec.nodes`, or make sure that it never starts again."
    guards = "a member outside the plan could go on serving the old data: a split brain"
    skip_on_catch_up = True
    slow = True
    fetches_snapshot = True
    collectors: ClassVar[tuple[Fact[Any], ...]] = (CONFIG, STATUS, MEMBER_LIST, MEMBERS_IN_DATA)
    cluster_facts = (STATUS.field, MEMBER_LIST.field, CLUSTER_VIEW.field)
    optional_facts = (MEMBERS_IN_DATA.field, OWN_QUESTION)
    """Old data that cannot be read only warns, and ``judge`` reports each peer that no host could ask."""

    def look(self, plan: Plan, inputs: RunInputs) -> Content | UnreadSnapshot | None:
        """Return the snapshot's content, read once for all checks. A rollback does not need the file."""
        return None if inputs.generation.is_rollback else snapshot_content.read_snapshot_content(plan, inputs)

    def listed_members(self, target: Target, answers: Answers) -> Sequence[Member]:
        """Return the members that the host's own etcd lists."""
        return (CLUSTER_VIEW if target.plan.repair else MEMBER_LIST).of(answers)[target.node].members

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """Query the unplanned members that this host's files or the snapshot name."""
        if not is_member(target):
            return ()
        return _build_search(target, answers, self.listed_members(target, answers)).questions()

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return these questions, for members that only the answers name."""
        return (
            OutsiderSearch(target, ()).questions_to(["$URLS"], ["$PEER_URLS"], ["$HOST", "$PORT"])
            if is_member(target)
            else ()
        )

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the members outside the plan.

        A member that answers any host is running; one with an open peer port may be running.
        """
        searches = []
        planned_ids = {status.member_id for status in member_statuses(answers).values()}
        for node in STATUS.of(answers):
            data = MEMBERS_IN_DATA.of(answers).get(node, _NOT_READ_AGAIN)
            replies = answers.get(node.name, ())
            target = Target(plan, inputs, node)
            search = _build_search(target, answers, self.listed_members(target, answers))
            searches.append((search, replies))
            yield from self._report_search_gaps(search, data)
        outside = find_outsiders(plan, searches, planned_ids)
        findings: list[Finding] = []
        originals = []
        unasked: dict[UnknownAnswer, list[str]] = {}
        for outsider in outside:
            state = outsider.state
            if isinstance(state, UnknownAnswer):
                unasked.setdefault(state, []).append(outsider.known.description)
            elif outsider.shares_cluster:
                findings += self._judge_outsider(plan, inputs, answers, outsider, state)
            elif state is PeerState.MAY_RUN:
                originals.append(outsider.known.description)
        for unknown, members in unasked.items():
            if not unknown.result.unknown:  # the runner reports a host that has stopped answering
                claim = f"a member outside the plan is running ({listed(dict.fromkeys(members))})"
                findings.append(report_unknown(self, plan, inputs, unknown, claim))
        if originals and not inputs.generation.is_rollback:
            saw = (
                "the cluster that the snapshot came from still runs on other hosts, "
                f"so this restore makes a copy of it: {listed(originals)}"
            )
            findings.append(self.warns("", saw, KEEP_APART, MAKES_A_COPY))
        content = self.look_result(answers)
        is_unread = isinstance(content, UnreadSnapshot) and content.obstacle is Obstacle.UNREADABLE
        are_peers_known = inputs.earlier_look or any(_remembers_peers(search) for search, _ in searches)
        if is_unread and searches and not are_peers_known:
            saw = "the snapshot was not read, and no host's data shows whether the cluster has other members"
            findings.append(self.blocks("", saw, MAKE_SNAPSHOT_READABLE))
        if unasked and not findings:
            return
        first, *others = findings or [self.ok("", "runbook found no member of this cluster outside the plan")]
        named = {search.target.name: store_members(search.known) for search, _ in searches if search.unplanned}
        yield replace(first, data={**first.data, **NamedMembers(named).as_data()}) if named else first
        yield from others

    def _report_search_gaps(self, search: OutsiderSearch, data: Result) -> Iterator[Finding]:
        """Report what a host's search has left out."""
        host = search.target.name
        if "late" in data.out.splitlines() or not data.ok:
            limit = scale_limit(READING_SECONDS, search.target.node.ssh.command_timeout)
            why = describe_timeout("the search", limit) if data.ok else data.tail(1)
            saw = f"could not search all of etcd's data, so runbook may have missed some members: {why}"
            yield self.warns(host, saw, COMPARE_MEMBERS)
        if rest := search.unplanned[MAX_UNPLANNED:]:
            saw = (
                f"this host's files name more than {MAX_UNPLANNED} etcd members outside the plan; not all were checked"
            )
            urls = listed(url for known in rest for url in known.peer_urls or known.client_urls)
            yield self.warns(host, saw, f"make sure that these are not running either: {urls}")

    def _judge_outsider(
        self, plan: Plan, inputs: RunInputs, answers: Answers, outsider: Outsider, state: PeerState
    ) -> Iterator[Finding]:
        subject = f"{outsider.known.description} (named in {listed(outsider.named_in)})"
        has_moved = outsider.known.name in {node.name for node in plan.members}
        # Restored data may name members of another cluster. That alone must not prevent a rollback.
        in_doubt = self.warns if inputs.generation.is_rollback else self.blocks
        if plan.fresh_hosts and state is PeerState.MAY_RUN:
            saw = f"{subject} still answers, and a new machine has the address of a member of its cluster"
            yield self.blocks("", saw, f"{TRIAGE}; or turn all old hosts off for good")
        elif outsider.answers:
            member_list = f"; its member list has {listed(outsider.listed_nodes)}" if outsider.listed_nodes else ""
            do = f"{TRIAGE}; or {ADD_MEMBER}" if outsider.known.is_in_snapshot else ADD_MEMBER
            do = TriageAdvice(do, "name its host with --host too")
            yield self.blocks(
                "",
                f"{subject} is running, but not in the plan{member_list}",
                advise_on_unplanned_member(plan, inputs, do),
            )
        elif outsider.listens:
            saw = f"{subject} is not in the plan, but its peer port is open, so it may be running"
            do = (
                "add the member to spec.nodes; if it does not belong to this cluster, stop the process on that "
                "port, or block the port for the hosts in the plan"
            )
            if inputs.generation.is_rollback:
                stop = advise_on_unplanned_member(plan, inputs, do)
                do = f"if it belongs to another cluster, block the port for the hosts in the plan; otherwise, {stop}"
            report = self.blocks if _may_be_locked_out(plan, inputs, answers) else in_doubt
            yield report("", saw, do)
        elif outsider.known.unreadable_urls and not has_moved:
            saw = f"{subject} is not in the plan and may be running: its address is invalid, so runbook cannot ask it"
            do = "if this member is running, add it to spec.nodes; otherwise correct its address in that file"
            yield in_doubt("", saw, advise_on_unplanned_member(plan, inputs, do))
        elif not has_moved and outsider.sources - {
            MemberSource.LISTING,
            MemberSource.KUBERNETES,
        }:  # the members check has the listed
            do = NEVER_START if outsider.known.peer_urls else f"unless that is a load balancer, {NEVER_START}"
            yield self.warns("", f"{subject} does not answer and is not in the plan", do)


class MovesAlone(Peers, id="MovesAlone"):
    """The cluster has no other members if the plan moves its only member."""

    advice = "Add the other members to `spec.nodes`."
    guards = "a member could move away from peers that still count on its vote"
    slow = False
    fetches_snapshot = False
    collectors = (CONFIG, STATUS, CLUSTER_VIEW, MEMBERS_IN_DATA)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan moves its only member.

        With other members in the plan, one of them shows the member list.
        """
        return bool(plan.readdress) and len(plan.members) == 1

    def look(self, plan: Plan, inputs: RunInputs) -> None:
        """Read nothing, because a repair has no snapshot."""

    def _judge_outsider(
        self, plan: Plan, inputs: RunInputs, answers: Answers, outsider: Outsider, state: PeerState
    ) -> Iterator[Finding]:
        """Report a member outside the plan, and block only if it may be running.

        Another check looks at the moving member's own old address. The data may name members that were removed long
        ago.
        """
        subject = f"{outsider.known.description} is not in the plan"
        do = TriageAdvice("add it to spec.nodes, or type `runbook triage`", "name its host with --host")
        if plan.find_move(outsider.known.name):
            return
        if state is PeerState.MAY_RUN:
            yield self.blocks("", f"{subject}, but it is running", do)
        else:
            yield self.warns("", f"{subject}, and does not answer", f"unless it was removed, {do}")
