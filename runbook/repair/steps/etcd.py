"""Commands and probes that talk to etcd during a repair, through the host's own member."""

from collections.abc import Callable, Collection, Sequence

from runbook.base.text import listed
from runbook.control_plane.supervisors.mixed import in_turn
from runbook.hosts.programs import clients, etcd, membership
from runbook.hosts.programs.commands import script
from runbook.plan.plan import Node
from runbook.plan.repair import Repair
from runbook.plan.step import Command, Probe, Result, Target, probe

REQUEST_TIMEOUT = 15.0
"""Seconds for one request."""
STATUS_TIMEOUT, MAX_MEMBERS = 5.0, 9
"""Seconds for one member's status. etcdctl asks the members in turn."""
NO_MEMBER = "no member"
"""The role of a node that is not in the member list."""


def etcdctl_argv(target: Target, timeout: float = REQUEST_TIMEOUT) -> tuple[str, ...]:
    """Return etcdctl with its flags, for the host's own member."""
    return (*clients.etcdctl_words(target, timeout), f"--endpoints={target.node.client_urls[0]}")


def member_script_command(
    target: Target, script_text: str, repair: Repair, wait_seconds: float, via_node: str = "", *script_args: str
) -> Command:
    """Return a script for the repair's entry in the member list, which tries for ``wait_seconds`` seconds.

    ``via_node`` is the node whose member is asked, if not the host's own. ``script_args`` are the script's own
    arguments.
    """
    urls = ",".join(membership.peer_urls(target.plan, repair.target))
    args = (
        str(int(wait_seconds)),
        repair.target,
        urls,
        target.plan.node(via_node or target.name).client_urls[0],
        *script_args,
        *clients.etcdctl_words(target, REQUEST_TIMEOUT),
    )
    return script(script_text, *args, timeout=wait_seconds + 5 * REQUEST_TIMEOUT)


def _probe_etcdctl(target: Target, description: str, args: Sequence[str], judge: Callable[[str], str]) -> Probe:
    def judge_result(result: Result) -> str:
        return judge(result.out) if result.ok else f"etcd on {target.name} does not answer: {result.tail(1)}"

    return probe(
        description,
        clients.etcdctl(target, *args, "-w", "json", timeout=REQUEST_TIMEOUT, early=True),
        judge_result,
        slow=True,
    )


def probe_member_role(target: Target, repair: Repair, description: str, *allowed_roles: str) -> Probe:
    """Return a probe that passes if the repair's member has one of the allowed roles.

    The roles are ``voter``, ``learner`` and :data:`NO_MEMBER`.
    """

    def judge(text: str) -> str:
        matches = membership.find_matching(etcd.parse_member_list(text).members, target.plan, repair.target)
        if not matches:
            return "" if NO_MEMBER in allowed_roles else f"{repair.target} is no member"
        role = "learner" if matches[0].is_learner else "voter"
        return "" if role in allowed_roles else f"{repair.target} is a {role}"

    return _probe_etcdctl(target, f"{repair.target} {description}", ("member", "list"), judge)


def probe_member_urls(target: Target, node: Node) -> Probe:
    """Return a probe that passes if the member list has the node's member at its peer URLs."""

    def judge(text: str) -> str:
        return membership.describe_difference(
            [member for member in etcd.parse_member_list(text).members if member.name == node.name], [node]
        )

    return _probe_etcdctl(target, f"etcd lists {node.name} at {listed(node.peer_urls)}", ("member", "list"), judge)


def probe_member_list(target: Target, nodes: Sequence[Node]) -> Probe:
    """Return a probe that passes if the member list has exactly these nodes."""

    def judge(text: str) -> str:
        return membership.describe_difference(etcd.parse_member_list(text).members, nodes)

    return _probe_etcdctl(target, f"the members are {listed(node.name for node in nodes)}", ("member", "list"), judge)


def _members_and_status_command(target: Target, via_node: str, *status_flags: str) -> Command:
    """Return the question for a node's member list, and then for the status of the host's own member, or of all."""
    endpoint = f"--endpoints={target.plan.node(via_node).client_urls[0]}"
    list_command = Command(
        (*clients.etcdctl_words(target, REQUEST_TIMEOUT), endpoint, "member", "list", "-w", "json"), REQUEST_TIMEOUT
    )
    args = (*etcdctl_argv(target, STATUS_TIMEOUT), "endpoint", "status", *status_flags, "-w", "json")
    return in_turn(list_command, Command(args, MAX_MEMBERS * STATUS_TIMEOUT))


def probe_keeps_quorum(target: Target, repair: Repair, *, member_votes: bool) -> Probe:
    """Return a probe that passes if a majority of the voters would still serve after the change of membership.

    With ``member_votes``, the repair's member counts as a voter; without it, the member counts as removed. etcd checks
    this itself only for a removal, and only with ``strict-reconfig-check``.
    """

    def judge(result: Result) -> str:
        listing, _, status_output = result.out.strip().partition("\n")
        if not status_output:  # the exit code is no sign: one dead member is enough for an error
            return f"etcd does not answer: {result.tail(1)}"
        member_list = etcd.parse_member_list(listing)
        repaired_members = membership.find_matching(member_list.members, target.plan, repair.target)
        voters = [
            member
            for member in member_list.members
            if (member_votes if member in repaired_members else not member.is_learner)
        ]
        member_statuses = etcd.parse_endpoint_status(status_output)
        local_ids = {member.id for member in membership.find_matching(member_list.members, target.plan, target.name)}
        serving = membership.serving_with(
            next((status for status in member_statuses if status.member_id in local_ids), None), member_statuses
        )
        down = [membership.name_or_id(member) for member in voters if member.id not in serving]
        if 2 * len(down) < len(voters):
            return ""
        change = f"with the vote of {repair.target}" if member_votes else f"without {repair.target}"
        return f"etcd would have no quorum {change}, because these do not serve: {listed(down)}"

    return probe(
        "etcd keeps its quorum", _members_and_status_command(target, target.name, "--cluster"), judge, slow=True
    )


def cluster_status_command(target: Target) -> Command:
    """Return the question for :func:`why_needed_for_quorum`."""
    return _members_and_status_command(target, target.name, "--cluster")


def why_needed_for_quorum(target: Target, answer: str, names: Collection[str]) -> str:
    """Return why these members must not stop; "" if they may. Below three voters, every restart is an outage."""
    listing, _, status_output = answer.strip().partition("\n")
    if not status_output:  # the host's own member does not serve, so nothing depends on it
        return ""
    voters = [member for member in etcd.parse_member_list(listing).members if not member.is_learner]
    member_statuses = etcd.parse_endpoint_status(status_output)
    local_ids = {member.id for member in voters if member.name == target.name}
    serving = membership.serving_with(
        next((status for status in member_statuses if status.member_id in local_ids), None), member_statuses
    )
    remaining_voters = [member for member in voters if member.id in serving and member.name not in names]
    if not serving or len(voters) < 3 or 2 * len(remaining_voters) > len(voters):
        return ""
    return f"etcd would have no quorum without {listed(names)}: first let the other members serve"


def probe_has_joined(target: Target, witness: str) -> Probe:
    """Return a probe that passes if the host's own etcd is in the witness's member list, and knows a leader.

    The list comes from the witness, because a learner gives no list itself. An etcd that has started a cluster of its
    own has a leader too, and may have the same cluster ID.
    """

    def judge(result: Result) -> str:
        if not result.ok:
            return f"etcd on {target.name} or {witness} does not answer: {result.tail(1)}"
        listing, _, status_output = result.out.strip().partition("\n")
        member_list = etcd.parse_member_list(listing)
        expected_ids = {
            (member_list.cluster_id, member.id)
            for member in membership.find_matching(member_list.members, target.plan, target.name)
        }
        joined = [
            status
            for status in etcd.parse_endpoint_status(status_output)
            if (status.cluster_id, status.member_id) in expected_ids
        ]
        if not joined:
            return f"etcd on {target.name} has a cluster of its own: {witness} does not list this member"
        return "" if joined[0].leader else "etcd has no leader"

    return probe(
        f"etcd is in the member list of {witness}", _members_and_status_command(target, witness), judge, slow=True
    )


def probe_has_leader(target: Target) -> Probe:
    """Return a probe that passes if the host's own member answers, and knows a leader."""

    def judge(text: str) -> str:
        return "" if any(status.leader for status in etcd.parse_endpoint_status(text)) else "etcd has no leader"

    return _probe_etcdctl(target, "etcd answers, and has a leader", ("endpoint", "status"), judge)


def probe_no_alarm(target: Target, kind: str) -> Probe:
    """Return a probe that passes if no member has this alarm."""

    def judge(text: str) -> str:
        return f"the alarm {kind} is on" if any(alarm.kind == kind for alarm in etcd.parse_alarms(text)) else ""

    return _probe_etcdctl(target, f"the alarm {kind} is off", ("alarm", "list"), judge)


def probe_same_hashes(target: Target) -> Probe:
    """Return a probe that passes if all members have the same hash at the current revision."""
    query = script(
        clients.HASHES_SCRIPT,
        "--cluster",
        *etcdctl_argv(target, membership.HASH_TIMEOUT),
        timeout=3 * membership.HASH_TIMEOUT,
    )
    return probe("all members have the same hash", query, membership.judge_hashes, slow=True)
