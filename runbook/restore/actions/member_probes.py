"""The cross-member proof: all members have the restored data, the same data, and nothing else.

``endpoint health`` proves nothing: it reported healthy with different data on every member, with N clusters of one
member, and with an empty cluster. So each host reports its view of the whole cluster. Every view must show exactly the
planned members, including this host's, the cluster ID that follows from plan and token, history compacted before the
restored revision, and no alarm. All members must also report the same hash of their data at that revision. Only the
first host asks for the hashes: the answers do not depend on the asking host, and hashing again for every host would
prolong the outage.
"""

from functools import partial

from runbook.base.untrusted import parse_digits
from runbook.hosts.programs import etcd, member_view
from runbook.hosts.programs.clients import etcdctl, hashing_timeout
from runbook.hosts.programs.commands import path_in_generation_dir, script
from runbook.hosts.programs.member_view import bind_judge
from runbook.hosts.programs.ports import client_port
from runbook.plan.reason import BUMP_TOO_SMALL, PLACE_LOST, Reason
from runbook.plan.step import EMPTY_PROBE, Command, Probe, Result, Target, probe
from runbook.restore import scripts

REQUEST_TIMEOUT = 8.0
"""Seconds for one question to etcd. Short: it is repeated, and etcdctl waits the full time for a silent etcd."""

MAX_UNSEEN_REVISIONS = 1_000_000
"""Maximum revisions that etcd may have made since it was last asked: 1,500 writes a second for ten minutes."""

_ETCD_SILENT_NOW = 4
"""The exit code of ``scripts.LAST_REVISION`` if it has only the status from the preparation."""


def _judge_hashes(target: Target, result: Result) -> str:
    revision_line, _, hashes_output = result.out.partition("\n")
    minimum_revision = parse_digits(revision_line.strip()) or 0
    hashes = member_view.parse_hashes(target, result, hashes_output)
    if hashes is None:
        return f"the hashes could not be compared: {result.tail(1)}"
    lagging = [member_hash for member_hash in hashes if member_hash.revision < minimum_revision]
    if mismatch := member_view.judge_hashes(target, hashes, f"revision {minimum_revision}"):
        return mismatch
    if lagging:
        return f"{lagging[0].endpoint} is at revision {lagging[0].revision}, below {minimum_revision}"
    return ""


def _judge_compacted(target: Target, result: Result) -> str:
    if result.ok:
        return "a read at an older revision succeeded, so the history was not marked as compacted"
    if "required revision has been compacted" in result.err:
        return ""
    return f"a read at an older revision failed, but not because of compaction: {result.tail(1)}"


def _command_at_restored_revision(
    target: Target, script_text: str, *args: str, everyone: bool = False, revisions_below: int = 0
) -> Command:
    """An etcdctl command at a revision that the host computes from the snapshot's figures and the plan's bump."""
    seconds = hashing_timeout(target) if everyone else target.plan.timeouts.command
    command = etcdctl(target, *args, timeout=seconds, everyone=everyone)
    bump = str(target.plan.as_restore.cluster.bump_revision - revisions_below)
    return script(
        script_text,
        path_in_generation_dir(target, "snapshot.json"),
        bump,
        *command.unmasked_argv(),
        timeout=seconds + 2,
        changes=False,
    )


def _all_hashes_command(target: Target) -> Command:
    # API servers that have run for a while have compacted the restored revision. Use one that all members have.
    if target.inputs.returning_node or target.inputs.was_revived:
        return _command_at_restored_revision(target, scripts.REVISION_NOW, everyone=True)
    return _command_at_restored_revision(
        target, scripts.SNAPSHOT_REVISION, "endpoint", "hashkv", "-w", "json", everyone=True
    )


def probe_planned_members(target: Target) -> Probe:
    """Return a probe that passes if this host's member is in the restored cluster, with the planned members.

    Unlike the comparison of hashes, this probe also works after a compaction.
    """
    list_command = etcdctl(target, "member", "list", "-w", "json", timeout=REQUEST_TIMEOUT)
    return probe(
        "the restored cluster has the planned members",
        list_command,
        bind_judge(member_view.judge_members, target),
        slow=True,
    )


def probe_place_is_kept(target: Target) -> Probe:
    """Return a probe that fails if this host's etcd shows that the returning node's member was removed or replaced.

    An etcd that does not answer is no objection, because the cluster may need the returning node for its quorum. That
    node is asked for its own status, which etcd reports even without a quorum.
    """
    if target.name == target.inputs.returning_node:
        subcommand, judge = ("endpoint", "status"), _judge_own_place
    else:
        subcommand, judge = ("member", "list"), _judge_listed_place
    command = etcdctl(target, *subcommand, "-w", "json", timeout=REQUEST_TIMEOUT, early=True)
    return probe("the returning node still has its place in the cluster", command, bind_judge(judge, target))


def _judge_own_place(target: Target, result: Result) -> str | Reason:
    if not result.ok:
        return ""
    cluster_id, nodes = member_view.planned_cluster(target)
    for status in etcd.parse_endpoint_status(result.out):
        if status.cluster_id == cluster_id and status.member_id not in nodes:
            return Reason(PLACE_LOST, f"{target.name} has already joined the cluster as a new etcd member")
    return ""


def _judge_listed_place(target: Target, result: Result) -> str | Reason:
    if not result.ok:
        return ""
    node = target.plan.node(target.inputs.returning_node)
    listing = etcd.parse_member_list(result.out)
    cluster_id, nodes = member_view.planned_cluster(target)
    is_address_listed = any(set(member.peer_urls) & set(node.peer_urls) for member in listing.members)
    if listing.cluster_id != cluster_id:
        if is_address_listed:
            return Reason(PLACE_LOST, f"{target.name} runs another etcd cluster now, and {node.name} is a member of it")
        return ""
    if any(nodes.get(member.id) == node for member in listing.members):
        return ""
    change = "replaced by a new member" if is_address_listed else "removed from the cluster"
    return Reason(PLACE_LOST, f"the etcd member that this run made for {node.name} was {change}")


def probe_same_data_everywhere(target: Target, *, brief: bool = False) -> Probe:
    """Return a probe that passes if, seen from this host, all members have the same data.

    With ``brief``, it asks only about what may have changed since the full probe passed.
    """
    etcdctl_command = partial(etcdctl, target, timeout=REQUEST_TIMEOUT)
    status_command = etcdctl_command("endpoint", "status", "-w", "json", everyone=True)
    proof = probe_planned_members(target)
    if not brief:
        # Before the members' status, which also reports alarms, but not as something that the step mends.
        proof &= probe(
            "no alarms",
            etcdctl_command("alarm", "list", "-w", "json"),
            bind_judge(member_view.judge_alarms, target),
            slow=True,
        )
        proof &= probe("every member answers", status_command, bind_judge(member_view.judge_endpoints, target))
    if target.name in (target.present_members[0].name, target.inputs.returning_node):
        proof &= probe(
            "equal hashes at the restored revision",
            _all_hashes_command(target),
            bind_judge(_judge_hashes, target),
            slow=True,
        )
    if target.plan.as_restore.cluster.mark_compacted and not brief:
        read_old_revision = _command_at_restored_revision(
            target, scripts.SNAPSHOT_REVISION, "get", "runbook", "--keys-only", revisions_below=1
        )
        proof &= probe(
            "older revisions are compacted", read_old_revision, bind_judge(_judge_compacted, target), slow=True
        )
    return proof


def probe_bump_is_enough(target: Target) -> Probe:
    """With all API servers down, check that the restored revision will be above the running etcd's last one.

    If etcd was already dead during the preparation, there is nothing to compare with; the first check has warned about
    that. If it answered then and is silent now, it may have written until now. The restored revision must then exceed
    the earlier one by a margin, and the step notes that the last revision is unknown (``leader_last``). A host that
    catches up later is not asked: the others already serve the restored data.

    An etcd that refuses the plan's certificate counts as silent, because the restore may be the cure for that.
    """
    if target.inputs.returning_node:
        return EMPTY_PROBE

    def judge(target: Target, result: Result) -> str | Reason:
        if result.code not in (0, _ETCD_SILENT_NOW):
            return result.tail()
        snapshot_output, _, status_output = result.out.partition("\n\n" if "\n\n" in result.out else "\n")
        snapshot = etcd.parse_snapshot_status(snapshot_output)
        statuses = etcd.parse_endpoint_status(status_output) if status_output.strip() else ()
        if not statuses or target.plan.as_restore.cluster.bump_revision == 0:
            return ""
        is_silent = result.code == _ETCD_SILENT_NOW
        seen_revision = max(status.revision for status in statuses)
        last_revision = seen_revision + MAX_UNSEEN_REVISIONS if is_silent else seen_revision
        restored_revision = snapshot.revision + target.plan.as_restore.cluster.bump_revision
        if restored_revision > last_revision:
            return ""
        sufficient_bump = last_revision - snapshot.revision + 1_000_000_000
        if is_silent:
            last_seen = f"etcd no longer answers; it was at revision {seen_revision} during the preparation"
            problem = f"{last_seen}, and the restored revision {restored_revision} may be too low"
        else:
            problem = f"the running etcd is at revision {last_revision}, the restored data at {restored_revision}"
        return Reason(
            BUMP_TOO_SMALL, f"{problem}; a bumpRevision of {sufficient_bump} is enough", {"bump": str(sufficient_bump)}
        )

    status_command = etcdctl(target, "endpoint", "status", "-w", "json", timeout=5)
    args = (target.generation_dir, str(client_port(target)), *status_command.unmasked_argv())
    command = script(scripts.LAST_REVISION, *args, timeout=15, changes=False)
    claim = "the restored revision is above the running etcd's last one"
    return probe(claim, command, lambda result: member_view.judge_without_raising(judge, target, result), slow=True)
