"""The keys of the members that run, and which of these members have the cluster that is restored."""

import hashlib
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from runbook.base.text import duration
from runbook.base.untrusted import parse_digits
from runbook.control_plane.checks.surveyed import Fact, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs import clients, identity, key_listing
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import ClusterProfile, Identity
from runbook.hosts.programs.member_questions import QUERY_TIMEOUT
from runbook.plan.stakes import Stakes
from runbook.plan.step import Command, Result, Target
from runbook.snapshots.comparison.stamps import Stamp, counts_as_loss, last_write
from runbook.snapshots.etcd_files.format import identity_keys
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.format.object_names import kind_of

MAX_LISTING_SECONDS = 900
"""Maximum seconds for a host to list its objects. A single page that hangs ends the listing much sooner."""


@dataclass
class RunningKeys:
    """The keys of a running etcd. ``is_complete``: the list is complete; if not, ``why`` says why."""

    revision: int = 0
    member: str = ""
    is_complete: bool = False
    why: str = ""
    keys: dict[bytes, Stamp] = field(default_factory=dict)
    prefix: str = ETCD_PREFIX
    has_leader: bool = True
    identity: Identity | None = None
    outside: Sequence[bytes] | None = ()
    """The first keys outside the prefix; None if they are unknown."""


def parse_live_keys(result: Result, identifying: Sequence[Result] = ()) -> RunningKeys | None:
    """Parse the listing of keys and the cluster's identity; None if this host's etcd does not answer."""
    rows, why = key_listing.parse_lines(result)
    if why:
        return RunningKeys(why=why)
    member_keys = RunningKeys(
        keys={key: Stamp(changed, created) for key, created, changed in key_listing.listed_keys(rows)},
        prefix=key_listing.listed_prefix(rows),
        has_leader="leaderless" not in rows[:2],
        identity=identity_keys.parse_identity(identifying),
        outside=key_listing.listed_outside_keys(rows),
    )
    for line in (row for row in rows if row.startswith(("page ", "late", "failed"))):
        match line.split():
            case ["page", revision, member, more, *_] if (
                parse_digits(revision) is not None and parse_digits(member, 20) is not None
            ):
                member_keys.revision = member_keys.revision or int(revision)
                member_keys.member = f"{int(member):x}"
                member_keys.is_complete = more == "end"
            case ["late"]:
                member_keys.is_complete = False
                member_keys.why = f"too many objects to list within {duration(MAX_LISTING_SECONDS)}"
            case ["failed", *words]:
                member_keys.is_complete = False
                member_keys.why = " ".join(words)[:200] or "etcd does not answer"
    return member_keys if member_keys.revision or member_keys.why else None


def key_listing_question(target: Target) -> Command:
    """Return the command that lists a member's keys, unless an earlier member has them all. It needs no quorum."""
    earlier = target.plan.members[: target.plan.members.index(target.node)]
    earlier_urls = " ".join(url for node in earlier for url in node.client_urls[:1])
    words = (
        "".join(target.node.client_urls[:1]),
        earlier_urls,
        str(MAX_LISTING_SECONDS),
        "0",
        key_listing.CONSTANTLY_WRITTEN_KINDS,
    )
    question = read_only_script(
        key_listing.LIST_SCRIPT,
        *words,
        *clients.etcdctl_words(target, 6),
        timeout=MAX_LISTING_SECONDS + 6 * len(target.plan.members) + 10,
    )
    return replace(question, large_output=True, parallel=True)


def cluster_identity_questions(target: Target, prefix: str) -> list[Command]:
    """Return the questions for ``identity_keys.parse_identity``."""
    return [
        clients.etcdctl(target, *words, timeout=QUERY_TIMEOUT, early=True)
        for words in identity_keys.etcdctl_arguments(prefix)
    ]


def ask_identity(questions: Sequence[Command]) -> Collecting[Sequence[Result]]:
    """Ask for the cluster's identity, and return the results for ``identity_keys.parse_identity``."""
    namespace, config = questions
    answers = yield {"namespace": namespace, "config": config}
    return answers["namespace"], answers["config"]


@dataclass(frozen=True)
class KeyListing:
    """A member's listing of keys and, if it has listed any, its answers about the cluster's identity."""

    keys: Result
    identity: Sequence[Result] = ()


def _list_keys(visit: Visit) -> Collecting[KeyListing]:
    """List a member's keys, and ask for its cluster's identity.

    Of the members with the same data, only the first lists the keys, and only that list has their prefix.
    """
    keys = (yield {"keys": key_listing_question(visit.target)})["keys"]
    rows, _ = key_listing.parse_lines(keys)
    if not any(row.startswith("page ") for row in rows):
        return KeyListing(keys)
    return KeyListing(
        keys, (yield from ask_identity(cluster_identity_questions(visit.target, key_listing.listed_prefix(rows))))
    )


KEY_LISTING = Fact(
    "key_listing",
    "etcd's keys",
    Cost.EXPENSIVE,
    _list_keys,
    on_members,
    lambda target: cluster_identity_questions(target, "$PREFIX"),
    keeps_failures=True,
)


def find_mismatch(live: RunningKeys, content: Content) -> str:
    """Return why this etcd is not of the snapshot's cluster, as ``identity.find_mismatch`` does; or ""."""
    snapshot = ClusterProfile(content.identity, content.kinds)
    if not live.is_complete or live.prefix != content.prefix:
        return identity.find_mismatch(ClusterProfile(live.identity), snapshot)
    running = live.identity or identity_keys.identity_of(dict.fromkeys(live.keys, b""))
    return identity.find_mismatch(ClusterProfile(running, Counter(map(kind_of, live.keys))), snapshot)


def revisions_at_stake(members: Sequence[RunningKeys]) -> Stakes:
    """Return the parts of the stakes by which a later look can tell whether clients have written."""
    revision = max((member.revision for member in members), default=None)
    checksums = [_checksum(member) for member in members if member.is_complete]
    return Stakes(revision=revision, checksums=tuple(dict.fromkeys(checksums)))


def _checksum(member: RunningKeys) -> str:
    checksum = hashlib.sha256()
    for key, stamp in sorted(member.keys.items()):
        if counts_as_loss(key, member.keys):
            checksum.update(b"%d %s\n" % (last_write(key, stamp), key))
    return checksum.hexdigest()[:32]
