"""Find out whether the running members have different data, and whose is the best one to save. Nothing is changed."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.hosts.commands import read_only_script
from runbook.hosts.programs import clients, divergence, key_listing
from runbook.hosts.programs.divergence import RevisionPoint
from runbook.hosts.programs.etcd import EndpointStatus, answering_endpoints
from runbook.hosts.programs.identity import setup_of
from runbook.hosts.programs.member_questions import status_question
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import Hosts
from runbook.snapshots.members.recovery import dissent
from runbook.snapshots.members.recovery.dissent import Holdings, Version
from runbook.snapshots.sources.copies.copy import Copy, CopyKind
from runbook.snapshots.sources.copies.lineage import spans_a_bump
from runbook.snapshots.sources.copies.ranking import rank

LISTING_TIMEOUT = 120
"""Maximum seconds for listing a host's objects."""


@dataclass(frozen=True)
class DataDifference:
    """``sides`` lists the members that agree, the best side first."""

    sides: Sequence[tuple[str, ...]] = ()
    evidence: str = ""
    is_confirmed: bool = True

    def rank_of(self, name: str) -> int:
        """Return a sort key, which is the lowest for a member of the best side."""
        return next((position for position, side in enumerate(self.sides) if name in side), len(self.sides))


def find(hosts: Hosts, nodes: Mapping[str, Target], member_statuses: Mapping[str, EndpointStatus]) -> DataDifference:
    """Compare the members' statuses. Only if they differ, one member of each side is asked for its keys."""
    silent = set(member_statuses)

    def ask_again() -> dict[str, EndpointStatus]:
        answers = hosts.ask({name: [status_question(nodes[name])] for name in member_statuses})
        again = {name: status for name, (answer,) in answers.items() for status in answering_endpoints(answer)}
        silent.difference_update(again)
        return again

    confirmed = divergence.confirm_divergence(member_statuses, ask_again)
    points = confirmed
    first = divergence.points_from_statuses(member_statuses)
    if not confirmed and any(silent.issuperset(side) for side in divergence.group_into_sides(first)):
        points = first  # nothing has refuted it, so pruning must wait
    sides = {side[0]: side for side in divergence.group_into_sides(points)}
    if not sides:
        return DataDifference()
    listings = hosts.ask({name: [_listing_command(nodes[name])] for name in sides})
    holdings_by_name = {name: _parse_holdings(nodes[name], points[name], listings[name][0]) for name in sides}
    ranking = rank([_as_copy(holdings, holdings_by_name) for holdings in holdings_by_name.values()])
    best, *others = (copy.source for copy in ranking.copies)
    lacking = (dissent.describe_difference(holdings_by_name[name], holdings_by_name[best]) for name in others)
    evidence = "; ".join([divergence.describe_points(points), *lacking])
    return DataDifference([sides[name] for name in (best, *others)], evidence, bool(confirmed))


def _listing_command(target: Target) -> Command:
    arguments = (
        target.node.client_urls[0],
        "",
        str(LISTING_TIMEOUT),
        "0",
        key_listing.CONSTANTLY_WRITTEN_KINDS,
        *clients.etcdctl_words(target, 30),
    )
    return replace(
        read_only_script(key_listing.LIST_SCRIPT, *arguments, timeout=LISTING_TIMEOUT + 30), large_output=True
    )


def _parse_holdings(target: Target, point: RevisionPoint, listing: Result) -> Holdings:
    rows, _ = key_listing.parse_lines(listing)
    if not key_listing.is_complete(rows):
        return Holdings(target.name, point)
    objects = {key: Version(changed) for key, _, changed in key_listing.listed_keys(rows)}
    return Holdings(target.name, point, objects, any(map(setup_of(target.plan).is_shown_by, objects)))


def _as_copy(holdings: Holdings, holdings_by_name: Mapping[str, Holdings]) -> Copy:
    is_poorer = any(
        _pick_better(holdings, other) is other for other in holdings_by_name.values() if other is not holdings
    )
    withheld = "another member has more of the cluster's writes" if is_poorer else ""
    return Copy(holdings.name, CopyKind.MEMBER, revision=holdings.point.revision, history="one log", withheld=withheld)


def _pick_better(first: Holdings, second: Holdings) -> Holdings:
    if first.lacks_setup != second.lacks_setup:
        return second if first.lacks_setup else first
    ahead, behind = (first, second) if first.point.is_ahead_of(second.point) else (second, first)
    gained = ahead.find_objects_beyond(behind)
    lost = behind.find_objects_beyond(ahead)
    if spans_a_bump(ahead.point.revision, behind.point.revision):  # it comes from a backup, so it must show more
        return ahead if len(gained) > len(lost) else behind
    if ahead.is_set_up and set(lost).isdisjoint(ahead.objects or ()):  # these may have been deleted
        return ahead
    return behind if len(lost) > len(gained) else ahead
