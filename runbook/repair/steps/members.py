"""The steps that remove a member and add one.

A member is removed before its etcd is stopped. The voters that serve are counted just before each removal and each
promotion, however long the run was halted before. A newcomer joins as a learner, which cannot cost the quorum.
"""

from collections.abc import Sequence

from runbook.control_plane.supervisors import fence
from runbook.control_plane.supervisors.kubeadm import registration
from runbook.control_plane.supervisors.registry import editor, supervisor
from runbook.hosts.programs import open_database, ports, repair_files, tools
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.plan import repair_order
from runbook.plan.reason import LEARNER_DIFFERS, Reason
from runbook.plan.services import API_AND_CONTROLLERS
from runbook.plan.step import Action, Command, Probe, Result, Scope, Target, probe
from runbook.repair import scripts
from runbook.repair.steps import etcd, host, node_files, same_cluster
from runbook.repair.steps.base import RepairStep
from runbook.repair.steps.same_cluster import SNAPSHOT_FILE
from runbook.restore.actions import cluster


def _not_a_member_guard(step: RepairStep, target: Target) -> Command:
    """Ask only where etcd runs: a stock host has no etcdctl without etcd's container, and a stopped member has no vote.

    A host that is to join must then reach the cluster. One that only leaves may have no valid certificate.
    """
    timeout = target.plan.timeouts.quorum if step.repair.adds_member else 0
    return etcd.member_script_command(
        target, scripts.IS_NO_MEMBER, step.repair, timeout, step.witness(target), str(ports.client_port(target))
    )


class TakeSnapshot(RepairStep, id="TakeSnapshot"):
    """Save a snapshot in the run's directory on a serving member's host, and verify it."""

    label = "Take a verified snapshot"
    changes_short = "a file in run's directory"
    on = Scope.WITNESS
    state_when_done = f"a verified snapshot is in the run's directory, as {SNAPSHOT_FILE}"
    state_when_undone = state_when_done
    doing_text = "runbook was taking a snapshot"

    def do(self, target: Target) -> Sequence[Action]:
        file = path_in_run_dir(target, SNAPSHOT_FILE)
        timeout = target.plan.timeouts.restore
        save = Command((*etcd.etcdctl_argv(target, timeout), "snapshot", "save", f"{file}.new"), timeout)
        way_out = f"roll this run back, and {open_database.advise_on_deleted_database(target)}"
        return [
            open_database.asking_for_snapshot(target, save, way_out),
            script(scripts.VERIFY_SNAPSHOT, file, *tools.early_argv(target, "etcdutl"), timeout=timeout),
        ]

    def done(self, target: Target) -> Probe:
        query = Command(("test", "-s", path_in_run_dir(target, SNAPSHOT_FILE)), target.plan.timeouts.command)
        return probe(
            "a verified snapshot exists", query, lambda result: "" if result.ok else "there is no verified snapshot"
        )


class StopClients(RepairStep, id="StopClients"):
    """Stop the node's API server and controllers, so that the load balancer sends their clients elsewhere."""

    label = "Stop the API server on {it}"
    changes_short = "3 manifests are removed"
    undo_short = "start it again"
    state_when_done = "the API server and the controllers were stopped"
    state_when_undone = "the manifests that the repair had removed are back"
    doing_text = "runbook was stopping the API server and the controllers"

    def do(self, target: Target) -> Sequence[Action]:
        return editor(target).save_and_stop(*API_AND_CONTROLLERS)

    def done(self, target: Target) -> Probe:
        return (supervisor(target).stopped(*API_AND_CONTROLLERS) & ports.api_closed(target)).within(10)

    def undo(self, target: Target) -> Sequence[Action]:
        return editor(target).put_back(*API_AND_CONTROLLERS)

    def undone(self, target: Target) -> Probe:
        return editor(target).are_back(*API_AND_CONTROLLERS)


class RemoveMember(RepairStep, id="RemoveMember"):
    """Remove the member from etcd's list. Its data can never join the cluster again."""

    label = "Remove the member {it}"
    changes_short = "etcd's member list"
    on = Scope.WITNESS
    state_when_done = "{it} was removed from etcd's member list, through this host"
    remains_after_rollback = "{it} was removed from etcd, and its old data cannot join again"
    doing_text = "runbook was removing a member"

    def still_safe(self, target: Target) -> Probe:
        timeout = target.plan.timeouts.quorum + (target.plan.timeouts.api_server if self.repair.then_start else 0)
        return etcd.probe_keeps_quorum(target, self.repair, member_votes=False).within(timeout)

    def do(self, target: Target) -> Sequence[Action]:
        return [etcd.member_script_command(target, scripts.REMOVE_MEMBER, self.repair, target.plan.timeouts.quorum)]

    def done(self, target: Target) -> Probe:
        return etcd.probe_member_role(target, self.repair, "is no member", etcd.NO_MEMBER).within(etcd.REQUEST_TIMEOUT)


class StopMember(RepairStep, id="StopMember"):
    """Stop the node's etcd, until its process is gone and its ports are closed."""

    label = "Stop etcd on {it}"
    changes_short = "etcd cannot start"
    undo_short = "start it again"
    state_when_done = "the control plane was stopped; etcd's data is unchanged"
    state_when_done_for_single_role = "etcd was stopped; its data is unchanged"
    state_when_undone = "etcd can start again, if the repair had stopped it"
    doing_text = "runbook was stopping etcd"

    def do(self, target: Target) -> Sequence[Action]:
        return [
            *([] if self.repair.then_start else [_not_a_member_guard(self, target)]),
            *editor(target).save_and_stop("etcd"),
        ]

    def done(self, target: Target) -> Probe:
        return (supervisor(target).stopped("etcd") & ports.closed_probe(target, *ports.etcd_ports(target))).within(10)

    def undo(self, target: Target) -> Sequence[Action]:
        return editor(target).put_back("etcd")

    def undone(self, target: Target) -> Probe:
        return editor(target).are_back("etcd")


class Retire(RepairStep, id="Retire"):
    """Set the removed member's data aside, and leave its manifests where a later ``add`` finds them."""

    label = "Set the data of {it} aside"
    changes_short = "etcd's data is renamed"
    state_when_done = "the control plane was stopped for good; etcd's old data is set aside"
    state_when_done_for_single_role = state_when_undone = "etcd was stopped for good; its old data is set aside"
    remains_after_rollback = "what the repair has stopped on {it} stays stopped"
    doing_text = "runbook was setting the data aside"

    def do(self, target: Target) -> Sequence[Action]:
        set_aside = host.move_data(target, scripts.SET_ASIDE, self.repair_index, self.marker_path(target))
        return [
            _not_a_member_guard(self, target),
            *editor(target).save_and_stop("etcd"),
            *editor(target).edit_etcd(),
            editor(target).retire(),
            set_aside,
        ]


class SetDataAside(RepairStep, id="SetDataAside"):
    """Make the node's etcd join the members at its next start, and then set its data aside.

    In this order, no state in between starts an empty cluster. So the undo leaves the new settings, which an etcd with
    data ignores.
    """

    label = "Set the data of {it} aside"
    changes_short = "etcd's data and settings"
    undo_short = "bring the data back"
    state_when_done = "the control plane was stopped; etcd's old data is set aside"
    state_when_done_for_single_role = "etcd was stopped; its old data is set aside"
    state_when_undone = "etcd's old data is back in place"
    doing_text = "runbook was setting the data aside"
    undoing_text = "runbook was bringing the old data back"

    def do(self, target: Target) -> Sequence[Action]:
        set_aside = host.move_data(target, scripts.SET_ASIDE, self.repair_index, self.marker_path(target))
        # Somebody may have put etcd.yaml back during a halt, and data never moves while etcd may run.
        stop = (_not_a_member_guard(self, target), *editor(target).save_and_stop("etcd"))
        return [
            *stop,
            *editor(target).edit_etcd(repair_files.members_to_join(target.plan, self.repair_index)),
            set_aside,
        ]

    def undo(self, target: Target) -> Sequence[Action]:
        return [
            *editor(target).save_and_stop("etcd"),
            host.move_data(target, scripts.BRING_BACK, self.repair_index, self.marker_path(target)),
        ]

    def undone(self, target: Target) -> Probe:
        query = Command(
            ("test", "!", "-e", host.set_aside_dir(target, self.repair_index)), target.plan.timeouts.command
        )
        return probe(
            "the old data is back", query, lambda result: "" if result.ok else "the old data is still set aside"
        )


class AddLearner(RepairStep, id="AddLearner"):
    """Add the node to etcd's list as a learner."""

    label = "Add {it} as a learner"
    changes_short = "etcd's member list"
    on = Scope.WITNESS
    undo_short = "remove the learner"
    state_when_done = "{it} was added as a learner, through this host"
    state_when_undone = "no learner of this repair is left in etcd's member list"
    doing_text = "runbook was adding a learner"

    def still_safe(self, target: Target) -> Probe:
        other_members = [
            node
            for node in repair_order.members_before(target.plan, self.repair_index + 1)
            if node.name not in self.nodes
        ]
        return etcd.probe_member_list(target, other_members).within(etcd.REQUEST_TIMEOUT)

    def do(self, target: Target) -> Sequence[Action]:
        return [etcd.member_script_command(target, scripts.ADD_LEARNER, self.repair, target.plan.timeouts.quorum)]

    def done(self, target: Target) -> Probe:
        return etcd.probe_member_role(target, self.repair, "is in the member list", "learner", "voter").within(
            etcd.REQUEST_TIMEOUT
        )

    def undo(self, target: Target) -> Sequence[Action]:
        return [etcd.member_script_command(target, scripts.DROP_LEARNER, self.repair, target.plan.timeouts.quorum)]

    def undone(self, target: Target) -> Probe:
        return etcd.probe_member_role(target, self.repair, "is no member", etcd.NO_MEMBER).within(etcd.REQUEST_TIMEOUT)


class StartLearner(RepairStep, id="StartLearner"):
    """Start the node's etcd, which gets its data from the leader."""

    label = "Start etcd on {it}"
    changes_short = "etcd runs, with new data"
    undo_short = "stop a kubelet that it started"
    state_when_undone = "etcd's old data is set aside"
    state_when_done_for_single_role = "etcd was started as a learner; its old data is set aside"
    state_when_done = "etcd was started as a learner; its old data is set aside; the API server is stopped"
    doing_text = "runbook was starting etcd"

    def do(self, target: Target) -> Sequence[Action]:
        return [
            *editor(target).start_runtime(),
            editor(target).start("etcd", lift=True),
            *([node_files.configure_kubelet(target)] if target.plan.is_stacked else editor(target).forget_retired()),
            editor(target).wake(),
        ]

    def done(self, target: Target) -> Probe:
        is_up = supervisor(target).running("etcd") & ports.listening_probe(target, ports.client_port(target))
        return (is_up & etcd.probe_has_joined(target, self.witness(target))).within(target.plan.timeouts.quorum)

    def probe_failure_clue(self, target: Target) -> Probe:
        return supervisor(target).log_tail("etcd")

    def undo(self, target: Target) -> Sequence[Action]:
        return editor(target).undo_wake()


class Promote(RepairStep, id="Promote"):
    """Promote the learner once it has caught up, and compare the hashes of all members."""

    label = "Promote {it}, and compare all hashes"
    changes_short = "etcd's member list"
    on = Scope.WITNESS
    state_when_done = "{it} was promoted, through this host, and all members have the same hash"
    remains_after_rollback = "{it} may be a voter with new data, and its old data is set aside"
    doing_text = "runbook was promoting the learner"

    def still_safe(self, target: Target) -> Probe:
        return (
            etcd.probe_keeps_quorum(target, self.repair, member_votes=True) & self._probe_learner_agrees(target)
        ).within(target.plan.timeouts.quorum)

    def _probe_learner_agrees(self, target: Target) -> Probe:
        """Return a probe that passes if the learner has the cluster's revision and keys.

        The leader of a young cluster sends its log instead of its database, and that log may lack writes.
        """
        name = self.repair.target

        def judge(result: Result) -> str | Reason:
            if not result.ok:
                return f"cannot compare the learner {name}: {result.tail(1)}"
            if difference := result.out.strip():
                cause = "a young cluster sends its log, which can lack writes after --force-new-cluster or a lost log"
                return Reason(LEARNER_DIFFERS, f"{name} has got other data, and is not promoted: {difference}; {cause}")
            return ""

        query = etcd.member_script_command(target, scripts.COMPARE_LEARNER, self.repair, etcd.REQUEST_TIMEOUT)
        return probe(f"{name} has the cluster's revision and keys", query, judge, slow=True)

    def do(self, target: Target) -> Sequence[Action]:
        return [etcd.member_script_command(target, scripts.PROMOTE, self.repair, target.plan.timeouts.quorum)]

    def done(self, target: Target) -> Probe:
        is_voter = etcd.probe_member_role(target, self.repair, "is a voter", "voter")
        return (is_voter & etcd.probe_same_hashes(target)).within(target.plan.timeouts.quorum)


class StartClients(RepairStep, id="StartClients"):
    """Start the node's API server and controllers, and wait until the API server is ready."""

    label = "Start the API server on {it}"
    changes_short = "3 manifests are back"
    state_when_done = "the member was added with new data, and the control plane was started; its old data is set aside"
    doing_text = "runbook was starting the API server"

    def still_safe(self, target: Target) -> Probe:
        return etcd.probe_has_joined(target, self.witness(target)).within(target.plan.timeouts.quorum)

    def do(self, target: Target) -> Sequence[Action]:
        return [
            node_files.start_other_pods(target),
            supervisor(target).start(*API_AND_CONTROLLERS, lift=True),
            fence.lift(target),
            same_cluster.record_identity(target),
            *editor(target).forget_retired(),
            *registration.finalize_kubelet(target),
            registration.grant_kubelet_access(target),
            self.create_marker(target),
        ]

    def done(self, target: Target) -> Probe:
        is_up = (
            self.probe_marker(target)
            & supervisor(target).running(*API_AND_CONTROLLERS)
            & ports.api_listens(target)
            & cluster.probe_api_ready(target)
        )
        return is_up.within(target.plan.timeouts.api_server)

    def probe_failure_clue(self, target: Target) -> Probe:
        return supervisor(target).log_tail("kube-apiserver")
