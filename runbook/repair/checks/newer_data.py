"""Check that a host which joins or leaves has no newer data than the cluster, as it may after a fork or a restore."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.control_plane.checks.facts.cluster import CLUSTER_VIEW
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import ExaminingCheck, Surveyed
from runbook.hosts.commands import read_only_command, ssh_command
from runbook.hosts.programs import clients, divergence, membership
from runbook.hosts.programs.etcd import Member, answering_endpoints
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import BY_KUBEADM, SYSTEM_NAMESPACES, ClusterProfile, SetupStage
from runbook.hosts.programs.member_questions import status_question
from runbook.hosts.upload import SourceError
from runbook.plan import check_ids, repair_order
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import Finding, Rank
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.snapshots.etcd_files.format.content import read_open
from runbook.snapshots.etcd_files.objects.index import label
from runbook.snapshots.members.recovery import dissent, forked_member, missing_writes, skimming
from runbook.snapshots.members.recovery.candidate import LogRelation, relate_logs
from runbook.snapshots.members.recovery.disks import (
    Disk,
    DiskState,
    HostDisk,
    in_parallel,
    open_host_disks,
    read_whole_logs,
)
from runbook.snapshots.members.recovery.forked_member import OwnWrites
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.members.remote_reader import Unreadable

DATA_IS_KEPT = "its data is set aside until `runbook finish`"
_CHOOSE_A_HISTORY = (
    "to see a plan for each choice, run `runbook triage` with all hosts; to give up the writes that are only on "
    "this host, add `discardWrites: true` to its entry in spec.repair"
)


@dataclass(frozen=True)
class DiskComparison:
    """How a disk differs from the cluster. Each field has the words for its case, or is empty.

    ``missing`` and ``overwritten`` name keys. ``better`` and ``outvoted`` say what the cluster lacks of a member with
    the same log. ``forked`` is set for a member that has forked, or may have.
    """

    missing: str = ""
    overwritten: str = ""
    better: str = ""
    outvoted: str = ""
    damage: str = ""
    unread: str = ""
    forked: OwnWrites | None = None


@dataclass(frozen=True)
class JoiningData:
    """The data on a host that joins or leaves."""

    host: str
    is_member: bool
    comparison: DiskComparison
    aliases: frozenset[str] = frozenset()
    """The IDs and names by which the plan may mean this host."""


@dataclass(frozen=True)
class _ServingCluster:
    """The cluster that the hosts join, asked through one of its members."""

    hosts: Hosts
    witness: Target
    prefix: str

    def _ask(self, command: Command) -> Result:
        return self.hosts.ask({self.witness.name: [command]})[self.witness.name][0]

    def is_not_behind(self, disk: Disk) -> bool:
        """Return True if the disk is of this very etcd cluster, and not ahead of it. A restore changes the IDs."""
        cluster_statuses = answering_endpoints(self._ask(status_question(self.witness)))
        return any(
            status.member_id in disk.position.members and status.revision >= disk.revision
            for status in cluster_statuses
        )

    def fork_of(self, disk: HostDisk, staying: Sequence[Target]) -> OwnWrites | None:
        """Compare a member that has forked by its content, as triage does. Return None for any other disk.

        If the witness's log does not reach back to this member's, the log of another one that is ``staying`` may.
        """
        try:
            with contextlib.ExitStack() as stack:
                (witness_disk,) = stack.enter_context(open_host_disks([self.witness]))
                if skimming.is_of_same_history(disk, witness_disk):
                    return None
                disk.read_log()
                if not (disk.log or disk.revision):
                    return None
                witness_disk.read_log()
                kept = witness_disk
                if disk.log and relate_logs(disk.candidate(), witness_disk.candidate()) is LogRelation.UNKNOWN:
                    kept = _find_longest_log(witness_disk, stack.enter_context(open_host_disks(staying)))
                disk.has_quorum()  # without one, the file is copied, because etcd would never send a snapshot
                return forked_member.find_own_writes(disk, kept, self.prefix, kept_serves=True)
        except OSError as error:
            return OwnWrites(unknown=str(error), is_fork_proven=False)

    def dissent_of(self, disk: Disk) -> DiskComparison | None:
        """Weigh a member with the cluster's log but other revisions, as triage does. Return None for any other disk."""
        cluster_statuses = answering_endpoints(self._ask(status_question(self.witness)))
        points = divergence.points_from_statuses(
            {status.endpoint: status for status in cluster_statuses if status.member_id in disk.position.members}
        )
        if not any(
            divergence.RevisionPoint(disk.applied, disk.revision).differs_from(point) for point in points.values()
        ):
            return None
        with contextlib.suppress(OSError), open_host_disks([self.witness]) as (witness_disk,):
            disk.read_position()
            disk.has_quorum()
            read_whole_logs([witness_disk, disk])
            if (
                relate_logs(witness_disk.candidate(), disk.candidate()) is LogRelation.SAME
                and disk.verify().state is DiskState.VERIFIED
            ):
                of_witness, of_disk = dissent.read_both_holdings(witness_disk, disk, witness_disk.entries)
                lacks = of_witness.describe_lack(of_disk)
                return DiskComparison(outvoted=lacks) if of_witness.outweighs(of_disk) else DiskComparison(better=lacks)
        return None

    def revision_of(self, key: bytes) -> int:
        """Return the revision of a key's last change; 0 if there is no such key. Raises Unreadable."""
        words = ("get", "--keys-only", "-w", "json", "--", key.decode(errors="replace").replace("\0", ""))
        answer = self._ask(clients.etcdctl(self.witness, *words, timeout=30, early=True))
        with contextlib.suppress(ParseError):
            pairs = Untrusted(from_json(answer.out, "get"), "get").children("kvs")
            return pairs[0].number("mod_revision") if pairs else 0
        raise Unreadable(f"etcd on {self.witness.name} does not answer: {answer.tail(1)}")


def _find_longest_log(witness: HostDisk, others: Sequence[HostDisk]) -> HostDisk:
    """Return the member of the witness's history whose log reaches back furthest."""
    in_parallel(others, Disk.read_log)
    same = [other for other in others if relate_logs(witness.candidate(), other.candidate()) is LogRelation.SAME]
    return min([witness, *same], key=lambda disk: disk.entries.first)


def _joining_nodes(plan: Plan) -> list[Node]:
    return [node for node in plan.members if node.name in repair_order.newcomers(plan.repair)]


def _removed_targets(plan: Plan) -> list[str]:
    return [repair.target for repair in plan.repair if repair.removes_member]


def _nodes_to_ask(plan: Plan) -> list[Node]:
    """Return the nodes that may join or leave. Only the member list shows which node a member's ID stands for."""
    targets = {*repair_order.newcomers(plan.repair), *_removed_targets(plan)}
    names = {node.name for node in plan.members}
    return [node for node in plan.members if node.name in targets or not targets <= names]


def _names_of_node(plan: Plan, members: Sequence[Member], name: str) -> set[str]:
    """Return a node's name, and the other words by which the plan removes its member."""
    own = membership.find_matching(members, plan, name)
    aliases = (target for target in _removed_targets(plan) if membership.find_matching(own, plan, target))
    return {name, *aliases}


def _first_witness(plan: Plan, inputs: RunInputs) -> str:
    return "".join(repair_order.witnesses(plan, inputs.absent)[:1])


class NewerData(Surveyed, ExaminingCheck[Sequence[JoiningData]], id=check_ids.NEWER_DATA):
    """No host that joins or leaves has writes that the cluster lacks.

    A member that has forked is compared by its objects, whatever the revisions are. Its database is copied to your
    machine only if the logs do not show one history, or if it has another revision at the same log entry.
    """

    rank = Rank.NEWER_DATA
    reads_data = True
    advice = "Restore the cluster from that host's data, or move the data away if you do not want it."
    guards = "the only copy of some writes could be replaced"
    collectors = (CONFIG, CLUSTER_VIEW)
    needs_download = True

    def applies(self, plan: Plan) -> bool:
        """Apply to `add`, `replace` and `remove`, after which the cluster never uses that host's data again."""
        return bool(_joining_nodes(plan) or _removed_targets(plan))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask whether each of these hosts has a database, and a log."""
        if target.host not in _nodes_to_ask(target.plan):
            return ()
        paths = target.node.paths
        return [
            read_only_command("test", "-s", f"{paths.data_dir}/member/snap/db"),
            read_only_command("test", "-d", paths.wal_dir or f"{paths.data_dir}/member/wal"),
        ]

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> Sequence[JoiningData]:
        """Compare each of these databases with the cluster. Another check reports a witness that does not serve."""
        name = _first_witness(plan, inputs)
        view = next((view for node, view in CLUSTER_VIEW.of(answers).items() if node.name == name), None)
        if not view:
            return ()
        api = CONFIG.of(answers)[plan.node(name)].api
        serving = _ServingCluster(hosts, Target(plan, inputs, plan.node(name)), api.etcd_prefix if api else ETCD_PREFIX)
        others = [node for node in plan.members if node not in _nodes_to_ask(plan) and node.name != name]
        staying = [Target(plan, inputs, node) for node in others if node.name not in inputs.absent]
        compared = []
        for node, (has_database, has_log) in hosts_that_answered(answers, _nodes_to_ask(plan)):
            aliases = _names_of_node(plan, view.members, node.name)
            joins = node in _joining_nodes(plan)
            leaves = not aliases.isdisjoint(_removed_targets(plan))
            if node.name == name or not (joins or leaves) or not (has_database.ok or has_log.ok):
                continue
            is_member = bool(membership.find_matching(view.members, plan, node.name))
            with open_host_disks([Target(plan, inputs, node)]) as (disk,):
                if own_writes := serving.fork_of(disk, staying):
                    comparison = DiskComparison(forked=own_writes)
                elif joins and has_database.ok:
                    of_dissenter = serving.dissent_of(disk) if is_member else None
                    comparison = of_dissenter or _compare_with_cluster(disk, serving)
                else:
                    continue
            compared.append(JoiningData(node.name, is_member, comparison, frozenset(aliases)))
        return compared

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the hosts that have newer data.

        A current member only warns, because it was outvoted, or a restore was meant for it too. It blocks if it has the
        better data, or writes from after a fork.
        """
        for joining in self.examine_result(answers):
            comparison = joining.comparison
            node = plan.node(joining.host)
            newer = _describe_stakes(comparison)
            if {node.name, *joining.aliases} & set(repair_order.nodes_discarding_writes(plan.repair)):
                kept = DATA_IS_KEPT if node in _joining_nodes(plan) else "its data stays on the host"
                yield self.warns(node.name, f"the data here {newer or 'may have writes of its own'}", kept)
            elif newer and comparison.forked:
                yield self.blocks(node.name, f"the data here {newer}", _CHOOSE_A_HISTORY)
            elif newer and joining.is_member and not comparison.better:
                yield self.warns(node.name, f"the data here {newer}", DATA_IS_KEPT)
            elif newer:
                yield self.blocks(node.name, f"the data here {newer}", advise_on_newer_data(node))
            elif keys := comparison.overwritten:
                yield self.warns(
                    node.name, f"the cluster has since overwritten this host's last changes to {keys}", DATA_IS_KEPT
                )
            elif comparison.damage and not joining.is_member:
                yield self.warns(node.name, f"the data here could not be compared: {comparison.damage}", DATA_IS_KEPT)
            else:
                yield self.ok(node.name, "no usable data here has writes that the cluster lacks")


def why_cannot_join(disk: Disk, hosts: Hosts, witness: Target, prefix: str) -> str:
    """Return why the check would not let a former member join, as words that follow "the data"; "" if it would."""
    return _describe_stakes(_compare_with_cluster(disk, _ServingCluster(hosts, witness, prefix)))


def advise_on_newer_data(node: Node) -> str:
    """Return a person's two choices for a former member's newer data."""
    data = f"{node.paths.data_dir}/member"
    rename = ssh_command(node, "mv", "-T", data, f"{data}.unwanted")
    return (
        f"to keep this data, restore all hosts with spec.snapshot.from set to member://{node.name}?force=true, "
        "which drops what the cluster has written since; to discard it, keep etcd stopped on this host, "
        f"and rename its data directory: {rename}"
    )


def _describe_stakes(comparison: DiskComparison) -> str:
    if comparison.forked and comparison.forked.needs_choice:
        return comparison.forked.describe()
    if unread := comparison.unread:
        return f"may have writes that the cluster lacks, and could not be compared: {unread}"
    if lacks := comparison.better or comparison.outvoted:
        return f"differs from the cluster's: {lacks}"
    if missing := comparison.missing:
        return f"has writes that the cluster lacks: the last changes to {missing}"
    return ""


def _compare_with_cluster(disk: Disk, serving: _ServingCluster) -> DiskComparison:
    """Return the keys that are ``missing`` or ``overwritten``, or the disk's ``damage``, or why it is ``unread``."""
    if not (disk.revision or disk.is_changing):
        return DiskComparison(unread=disk.read_error) if disk.is_host_silent else DiskComparison(damage=disk.read_error)
    if serving.is_not_behind(disk):
        return DiskComparison()
    try:
        with scratch.create_file(0) as copy, refusing_damage():
            disk.has_quorum()  # without one, the file is copied, because etcd would never send a snapshot
            disk.copy_database(copy)
            content = read_open(copy.fileno())
            database = open_database(copy)
            is_in_use = not content.objects or set(content.namespaces) - SYSTEM_NAMESPACES
            can_tell = disk.cluster_setup == BY_KUBEADM or not is_in_use
            if can_tell and ClusterProfile(content.identity, content.kinds).stage is not SetupStage.SET_UP:
                return DiskComparison()  # it has started empty
            disk.read_log(database.applied())
            writes = missing_writes.read_writes(database, disk.candidate())
            prefix = content.prefix if content.objects else serving.prefix
            keys = missing_writes.compare(writes, serving.revision_of, prefix.encode())
    except Refused as error:
        return DiskComparison(damage=error.message)
    except (Unreadable, SourceError, OSError) as error:
        return DiskComparison(unread=str(error))
    return DiskComparison(missing=_format_keys(keys.missing), overwritten=_format_keys(keys.overwritten))


def _format_keys(keys: Sequence[bytes]) -> str:
    return printable(listed(map(label, keys[: missing_writes.ENOUGH_MISSING])))
