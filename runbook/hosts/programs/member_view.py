"""Judge one host's view of the etcd cluster: the planned members, all answering, the same data, and no alarm.

Each judge returns "" if all is well, else the problem. The verification during the outage and the check after it use
them. :func:`bind_judge` also reports answers that cannot be parsed.
"""

from collections.abc import Callable, Collection, Sequence

from runbook.base import untrusted
from runbook.base.text import plural
from runbook.hosts.programs import etcd
from runbook.hosts.programs.clients import etcdctl_by_hand
from runbook.plan.plan import Node
from runbook.plan.reason import NOT_DONE, RESTORED_ALARM, Reason
from runbook.plan.repairs import CORRUPT
from runbook.plan.step import Result, Target

Judge = Callable[[Target, Result], str | Reason]


def bind_judge(judge: Judge, target: Target) -> Callable[[Result], str | Reason]:
    """Return the judge for an etcd that must answer on this host. A refused login is final. It never raises."""

    def judge_result(result: Result) -> str | Reason:
        if etcd.DENIED.search(result.err):
            return Reason(NOT_DONE, _describe_denied(target), final=True)
        return judge_without_raising(judge, target, result)

    return judge_result


def judge_without_raising(judge: Judge, target: Target, result: Result) -> str | Reason:
    """Return the judge's verdict, or why the answer cannot be parsed."""
    try:
        return judge(target, result)
    except untrusted.ParseError as error:
        return f"{error} ({result.tail(1)})" if result.tail(1) else str(error)


def _describe_denied(target: Target) -> str:
    """Return the message that etcd's authentication refuses the plan's certificate, with the remedy.

    The text is the same on all hosts, because one command changes the whole cluster.
    """
    first = Target(target.plan, target.inputs, target.present_members[0])
    return (
        "etcd has authentication enabled, and does not take the plan's certificate for a user with the role root. "
        "Turn authentication off, resume, and afterwards turn it on again, with enable in place of disable. "
        f"The command asks for root's password. Type it on {first.name}: "
        f"{etcdctl_by_hand(first, '--user=root', 'auth', 'disable')}"
    )


def planned_cluster(target: Target) -> tuple[int, dict[int, Node]]:
    """Return the cluster id and the members by id, as etcd computes both from the plan and the token."""
    ids = etcd.member_ids({node.name: node.peer_urls for node in target.plan.members}, target.cluster_token)
    return etcd.cluster_id(ids.values()), {ids[node.name]: node for node in target.plan.members}


def present_cluster(target: Target) -> tuple[int, dict[int, Node]]:
    """Return the cluster id and the members that must answer: all but the absent ones."""
    cluster, nodes = planned_cluster(target)
    return cluster, {member_id: node for member_id, node in nodes.items() if node.name not in target.inputs.absent}


def judge_members(target: Target, result: Result) -> str:
    """Judge ``member list``: this host's member answers, in the restored cluster; only planned members, all voters."""
    if not result.ok:
        return f"etcd does not answer: {result.tail(1)}"
    listing = etcd.parse_member_list(result.out)
    cluster, nodes = planned_cluster(target)
    if listing.cluster_id != cluster:
        return f"etcd is in the cluster {listing.cluster_id:x}, not in the restored cluster {cluster:x}"
    if listing.member_id not in nodes or nodes[listing.member_id].name != target.name:
        who = nodes[listing.member_id].name if listing.member_id in nodes else f"the member {listing.member_id:x}"
        return f"on this host's client URL, {who} answers instead of {target.name}"
    listed_urls = {member.id: tuple(sorted(member.peer_urls)) for member in listing.members}
    if listed_urls != {member_id: tuple(sorted(node.peer_urls)) for member_id, node in nodes.items()}:
        description = ", ".join(
            f"{member.name or '(unstarted)'}={'/'.join(member.peer_urls)}" for member in listing.members
        )
        return f"the cluster's members differ from those in the plan: {description}"
    learners = [member.name for member in listing.members if member.is_learner]
    return f"these members are still learners: {', '.join(learners)}" if learners else ""


def have_all_answered(result: Result, nodes: Collection[int]) -> bool:
    """Return True if every one of these members is in ``endpoint status``, even if some endpoints did not answer."""
    try:
        return {status.member_id for status in etcd.parse_endpoint_status(result.out)} >= set(nodes)
    except untrusted.ParseError:
        return False


def judge_endpoints(target: Target, result: Result) -> str:
    """Judge ``endpoint status``: every member answers, in the restored cluster, with one leader and no error.

    A member may advertise several URLs, and each is an endpoint. One answer per member is enough.
    """
    cluster, nodes = present_cluster(target)
    if not result.ok and not have_all_answered(result, nodes):
        statuses = etcd.parse_endpoint_status(result.out) if result.out.strip() else ()
        ids = {status.member_id for status in statuses}
        silent = [node.name for member_id, node in nodes.items() if member_id not in ids]
        who = ", ".join(silent) if statuses and silent else "some etcd members"
        return f"no answer from {who}: {result.tail(1)}"
    statuses = etcd.parse_endpoint_status(result.out)
    ids = {status.member_id for status in statuses}
    if ids < set(nodes) and len(ids) == len(statuses) and {status.cluster_id for status in statuses} == {cluster}:
        silent = [node.name for member_id, node in nodes.items() if member_id not in ids]
        return f"only {len(statuses)} of {plural(len(nodes), 'member')} answered; no answer from {', '.join(silent)}"
    if ids != set(nodes):
        answering = ", ".join(f"{status.member_id:x}" for status in statuses)
        return (
            f"{plural(len(statuses), 'etcd endpoint')} answered, but not as the plan's {plural(len(nodes), 'member')}; "
            f"the member IDs: {answering}"
        )
    for status in statuses:
        if status.cluster_id != cluster:
            return f"{status.endpoint} is in the cluster {status.cluster_id:x}, not in the restored cluster {cluster:x}"
        if status.errors:
            return f"{status.endpoint} reports {'; '.join(status.errors)}"
        if not status.leader:
            return f"{status.endpoint} has no leader"
    leaders = {status.leader for status in statuses}
    if len(leaders) > 1:
        leader_ids = ", ".join(f"{leader:x}" for leader in leaders)
        return f"the members do not agree on a leader: {leader_ids}"
    return ""


def judge_alarms(target: Target, result: Result) -> str | Reason:
    """Judge ``alarm list``: it must be empty."""
    if not result.ok:
        return f"cannot read etcd's alarms: {result.tail(1)}"
    _, nodes = planned_cluster(target)
    raised = etcd.parse_alarms(result.out)
    if not raised:
        return ""
    description = ", ".join(_describe_alarm(alarm, nodes) for alarm in raised)
    if any(alarm.kind == CORRUPT for alarm in raised):
        # When a node catches up, the snapshot's alarm is gone. Disarming a new one would hide different data.
        code = NOT_DONE if target.inputs.returning_node else RESTORED_ALARM
        hashes = etcdctl_by_hand(target, "endpoint", "hashkv", "--cluster")
        return Reason(
            code, f"etcd has an alarm: {description}; to compare the members, type there: {hashes}", final=True
        )
    advice = "if the data does not fit, raise etcd's quota-backend-bytes on every member"
    return Reason(RESTORED_ALARM, f"etcd has an alarm: {description}; {advice}", final=True)


def _describe_alarm(alarm: etcd.Alarm, nodes: dict[int, Node]) -> str:
    member = nodes[alarm.member_id].name if alarm.member_id in nodes else f"{alarm.member_id:x}"
    return f"{alarm.kind} on {member}"


def parse_hashes(target: Target, result: Result, text: str) -> tuple[etcd.HashKV, ...] | None:
    """Parse ``endpoint hashkv``. If it failed, return None, unless every member still answered at one of its URLs."""
    if result.ok:
        return etcd.parse_hashkv(text)
    try:
        member_hashes = etcd.parse_hashkv(text)
    except untrusted.ParseError:
        return None
    _, nodes = present_cluster(target)
    return member_hashes if {member_hash.member_id for member_hash in member_hashes} >= set(nodes) else None


def judge_hashes(target: Target, member_hashes: Sequence[etcd.HashKV], where: str) -> str:
    """Judge ``endpoint hashkv``: equal hashes from all members of the restored cluster. ``where`` is for messages."""
    cluster, nodes = present_cluster(target)
    if {member_hash.member_id for member_hash in member_hashes} != set(nodes):
        ids = ", ".join(f"{member_hash.member_id:x}" for member_hash in member_hashes)
        members = plural(len(member_hashes), "member")
        return f"the data hashes come from {members} ({ids}), not from the {len(nodes)} in the plan"
    if {member_hash.cluster_id for member_hash in member_hashes} != {cluster}:
        return "a data hash comes from a member of another cluster"
    if len({(member_hash.hash, member_hash.compact_revision) for member_hash in member_hashes}) > 1:
        description = ", ".join(
            f"{member_hash.endpoint} has hash {member_hash.hash} (compacted at {member_hash.compact_revision})"
            for member_hash in member_hashes
        )
        return f"the etcd members have different data at {where}: {description}"
    return ""
