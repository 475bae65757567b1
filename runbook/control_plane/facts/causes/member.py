"""What hinders an etcd member that has its data: the network, a slow disk, and the quota."""

from runbook.control_plane.facts.cause import Cause, Cure, Layer, Need, ProblemSeverity
from runbook.control_plane.facts.causes.consequences import ETCD_EFFECTS
from runbook.control_plane.facts.causes.quorum import ends_without_etcd

PEER_UNREACHABLE = Cause(
    id="peer-unreachable",
    layer=Layer.ETCD,
    title="The members cannot connect to each other's peer ports",
    remedy="open the peer port in the firewalls between the hosts, and check the routes and --listen-peer-urls",
    prevents=frozenset({Need.REACH_PEERS}),
    explains=("no-leader", "no-quorum", "api-not-ready", "dependency-was-down", "leader-changes"),
    symptoms=("prober detected unhealthy status",),
)
DISK_SLOW = Cause(
    id="disk-slow",
    layer=Layer.ETCD,
    title="etcd's disk is slow",
    remedy="stop what else writes to that disk, or give etcd a faster one",
    severity=ProblemSeverity.RISK,
    explains=("api-not-ready", "request-fails", "leases-stale", "dependency-was-down", "no-leader", "leader-changes"),
    symptoms=("slow fdatasync", "apply request took too long"),
)
LEADER_CHANGES = Cause(
    id="leader-changes",
    layer=Layer.ETCD,
    title="etcd's leader changes often",
    remedy="unless members were restarted, look for a slow disk, a busy CPU or lost packets on their hosts",
    severity=ProblemSeverity.RISK,
    symptoms=("etcdserver: leader changed",),
)


def advise_making_room(quota_setting: str = "--quota-backend-bytes") -> str:
    """Return what a person does if current objects fill the quota."""
    return f"stop and delete what fills it, then compact and defragment etcd; or raise {quota_setting}"


QUOTA_NEARLY_FULL = Cause(
    id="quota-nearly-full",
    layer=Layer.ETCD,
    title="etcd's database is near its quota",
    remedy=advise_making_room(),
    severity=ProblemSeverity.RISK,
)
QUOTA_FILLED_BY_OBJECTS = Cause(
    id="quota-filled-by-objects",
    layer=Layer.ETCD,
    title="Current objects fill etcd's quota, so a cleared alarm soon returns",
    remedy=f"after the alarm is cleared, {advise_making_room()}",
    severity=ProblemSeverity.RISK,
)
PEER_URL_OUTDATED = Cause(
    id="peer-url-outdated",
    layer=Layer.HOST,
    title="etcd's member list has an address that the host has given up",
    remedy="give the host its old address and settings back, or finish the move with the repair `readdress`",
    explains=("certificate-names", "peer-unreachable", *ETCD_EFFECTS),
)
PEER_URL_LOOPBACK = Cause(
    id="peer-url-loopback",
    layer=Layer.ETCD,
    title="etcd's member list has a peer URL on the loopback, so no other member can join",
    remedy="give the member its own peer URL with `etcdctl member update`",
    severity=ProblemSeverity.RISK,
)
PEER_URL_DIFFERS = Cause(
    id="peer-url-differs",
    layer=Layer.ETCD,
    title="etcd's member list has another peer URL than the member's settings",
    remedy=PEER_URL_LOOPBACK.remedy,
    severity=ProblemSeverity.RISK,
)
PEER_URLS_PREVENT_QUORUM = Cause(
    id="peer-urls-prevent-quorum",
    layer=Layer.ETCD,
    title="The members call each other at wrong peer URLs, and only a quorum could correct the member list",
    remedy="restore the members' own data, which writes a new member list",
    cured_by=(Cure.SURVIVOR,),
    explains=(*ETCD_EFFECTS, "killed-repeatedly"),
    also_explains=lambda problem, other: other.id == "no-leader" or ends_without_etcd(problem, other),
    symptoms=("tls: first record does not look like a TLS handshake",),
)
