"""Find out whether the running members have different data, and whose is the best one to save. Nothing is changed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.checks.preflight.members import own_status, statuses
from runbook.cluster import clients, divergence, key_listing
from runbook.cluster.divergence import Point
from runbook.cluster.etcd import EndpointStatus
from runbook.cluster.identity import setup_of
from runbook.hosts.commands import script
from runbook.model.step import Command, Result, Target
from runbook.model.transport import Hosts
from runbook.snapshots.copies.copy import Copy, Kind
from runbook.snapshots.copies.ranking import rank
from runbook.snapshots.recovery import dissent
from runbook.snapshots.recovery.dissent import Holdings, Version

LISTING = 120
"""Maximum seconds for listing a host's objects."""


@dataclass(frozen=True)
class Difference:
    """``sides`` lists the members that agree, the best side first."""

    sides: Sequence[tuple[str, ...]] = ()
    evidence: str = ""

    def place_of(self, name: str) -> int:
        """Return a sort key, which is the lowest for a member of the best side."""
        return next((place for place, side in enumerate(self.sides) if name in side), len(self.sides))


def find(hosts: Hosts, nodes: Mapping[str, Target], said: Mapping[str, EndpointStatus]) -> Difference:
    """Compare the members' statuses. Only if they differ, one member of each side is asked for its keys."""

    def ask_again() -> dict[str, EndpointStatus]:
        answers = hosts.ask({name: [own_status(nodes[name])] for name in said})
        return {name: status for name, (answer,) in answers.items() for status in statuses(answer)}

    points = divergence.confirmed(said, ask_again)
    if not (sides := {side[0]: side for side in divergence.sides(points)}):
        return Difference()
    listings = hosts.ask({name: [_listing(nodes[name])] for name in sides})
    held = {name: _holdings(nodes[name], points[name], listings[name][0]) for name in sides}
    best, *others = (one.source for one in rank([_as_copy(own, held) for own in held.values()]).copies)
    lacking = (dissent.described(held[name], held[best]) for name in others)
    return Difference([sides[name] for name in (best, *others)], "; ".join([divergence.described(points), *lacking]))


def _listing(n: Target) -> Command:
    words = (n.node.client_urls[0], "", str(LISTING), "0", key_listing.RESTLESS, *clients.etcdctl_words(n, 30))
    return replace(script(key_listing.LIST, *words, timeout=LISTING + 30), large=True)


def _holdings(n: Target, point: Point, listing: Result) -> Holdings:
    rows, _ = key_listing.lines(listing)
    if not key_listing.is_whole(rows):
        return Holdings(n.name, point)
    objects = {key: Version(changed) for key, _, changed in key_listing.keys(rows)}
    return Holdings(n.name, point, objects, any(map(setup_of(n.plan).is_shown_by, objects)))


def _as_copy(own: Holdings, held: Mapping[str, Holdings]) -> Copy:
    """A restore with a bump can give the poorer data the higher revision."""

    def is_richer(other: Holdings) -> bool:
        return (other.set_up, len(other.beyond(own))) > (own.set_up, len(own.beyond(other)))

    is_poorer = any(is_richer(other) and not own.outweighs(other) for other in held.values())
    withheld = "another member has more of the cluster's objects" if is_poorer else ""
    return Copy(own.name, Kind.MEMBER, revision=own.point.revision, history="one log", withheld=withheld)
