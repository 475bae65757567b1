"""The steps that put former manifests back, on one host after the other.

The pods are stopped before their manifests change. Left to itself, a kubelet without a working API server keeps the
old pod, or needs minutes to start the new one.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.control_plane.supervisors.kubeadm.reverting import exchange
from runbook.control_plane.supervisors.mixed import in_turn
from runbook.hosts.programs import clients
from runbook.hosts.programs.commands import guarded, path_in_run_dir, script
from runbook.hosts.programs.etcd import answering_endpoints
from runbook.hosts.programs.member_questions import all_statuses_question, member_list_question, status_question
from runbook.plan import repair_order
from runbook.plan.plan import Node
from runbook.plan.step import EMPTY_PROBE, Action, Command, Probe, Result, Step, Target, probe
from runbook.plan.timeouts import with_longer_timeout
from runbook.repair import scripts
from runbook.repair.steps.base import RepairGroup, RepairStep
from runbook.restore.actions import host
lazy from runbook.control_plane.checks.facts.cluster import parse_cluster_view
lazy from runbook.repair.checks.former_manifests import find_restart_objections

_HAD_QUORUM_MARKER, _SERVED_MARKER = "had-quorum", "served"
"""Files of the run: before the stop, some member was healthy; this host worked."""
_PEER_DISCOVERY_SECONDS = 15


def build_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps of all entries."""
    first_entry_by_host = {repair.target: (entry_index, repair) for entry_index, repair in reversed(group.entries)}
    host_names = repair_order.required_nodes([repair for _, repair in group.entries])
    yield StageManifests(*group.entries[0], host_names)
    for name in host_names:
        yield from (StopForRevert(*first_entry_by_host[name]), StartFormer(*first_entry_by_host[name]))


class StageManifests(RepairStep, id="StageManifests"):
    """Copy the former manifests that differ from the present ones into the run's directory."""

    label = "Copy the former manifests on {it}"
    changes_short = "files in run's directory"
    undo_short = "remove the copies"
    state_when_done = "the former manifests were copied; those in place are unchanged"

    def do(self, target: Target) -> Sequence[Action]:
        return [*exchange.stage(target), self.create_marker(target)]

    def undo(self, target: Target) -> Sequence[Action]:
        return [host.remove_files(target, f"{self.id()}.done", exchange.FORMER)]

    def undone(self, target: Target) -> Probe:
        return host.probe_files_absent(target, exchange.FORMER)


class _ManifestExchangeStep(RepairStep, base=True):
    """A second marker shows that the step has begun, so that an undo restarts only what the run has touched."""

    def with_markers(self, target: Target, actions: Sequence[Action]) -> list[Action]:
        return [host.create_marker(target, f"{self.id()}.first"), *actions, self.create_marker(target)]

    def undo_if_begun(self, target: Target, actions: Sequence[Action]) -> list[Action]:
        begun_marker = host.marker_path(target, f"{self.id()}.first")
        unmark = host.remove_files(target, f"{self.id()}.done", f"{self.id()}.first.done")
        return [*(guarded(action, scripts.IF_FILE, "exists", begun_marker) for action in actions), unmark]

    def undone(self, target: Target) -> Probe:
        return host.probe_marker(target, f"{self.id()}.first", exists=False)


class StopForRevert(_ManifestExchangeStep, id="StopForRevert"):
    """Stop the pods whose manifests change, and those that depend on them. Their manifests stay until `finish`."""

    label = "Stop the pods that change on {it}"
    changes_short = "pods stop"
    undo_short = "start them as they were"
    state_when_done = "the pods that change were stopped; their manifests are in `replaced` in the run's directory"
    state_when_undone = "the manifests from before the repair are in place"
    doing_text = "runbook was stopping the pods whose manifests change"

    def still_safe(self, target: Target) -> Probe:
        return exchange.harmless_probe(target) & _probe_restart_keeps_quorum(target)

    def do(self, target: Target) -> Sequence[Action]:
        return self.with_markers(target, [*_record_health(target), *exchange.stop(target, exchange.REPLACED)])

    def undo(self, target: Target) -> Sequence[Action]:
        """Return the actions that start the control plane again with the manifests that the repair was to replace.

        If the host served before, it gets time to serve again before the next host is stopped.
        """
        await_serving = guarded(
            replace(_await_control_plane(target, _SERVED_MARKER), optional=True),
            scripts.IF_FILE,
            "exists",
            path_in_run_dir(target, _SERVED_MARKER),
        )
        return self.undo_if_begun(target, [*exchange.start_replaced(target), await_serving])


class StartFormer(_ManifestExchangeStep, id="StartFormer"):
    """Put the former manifests in place, etcd's first, and start the kubelet if it is stopped."""

    label = "Start the former pods on {it}"
    changes_short = "manifests, pods start"
    undo_short = "stop them"
    state_when_done = "the former manifests were put in place; the others are in `replaced` in the run's directory"
    doing_text = "runbook was putting the former manifests in place"

    def do(self, target: Target) -> Sequence[Action]:
        """Return the actions that start the control plane with the former manifests.

        The host must serve before the next host is stopped, unless it needs the next host for a quorum.
        """
        await_serving = [] if _is_last_host(target) else [_await_control_plane(target, _HAD_QUORUM_MARKER)]
        return self.with_markers(target, [*exchange.start_former(target), *await_serving])

    def may_undo(self, target: Target) -> Probe:
        return exchange.unchanged_probe(target) & _probe_restart_keeps_quorum(target)

    def undo(self, target: Target) -> Sequence[Action]:
        return self.undo_if_begun(target, exchange.stop(target, exchange.UNDONE))


def _probe_restart_keeps_quorum(target: Target) -> Probe:
    """Return a probe that passes if the other members keep the quorum while etcd restarts on this host.

    One of them may have failed since the checks ran.
    """
    if not target.node.is_member:
        return EMPTY_PROBE

    def judge(result: Result) -> str:
        lines = [*result.out.splitlines(), "", "", ""]  # a missing answer counts as an empty one
        local_status, member_list, member_statuses = (replace(result, code=0, out=line) for line in lines[:3])
        view = parse_cluster_view(next(iter(answering_endpoints(local_status)), None), member_list, member_statuses)
        return "; ".join(finding.saw for finding in find_restart_objections(view) if finding.blocks)

    chain = in_turn(
        with_longer_timeout(status_question(target)),
        in_turn(with_longer_timeout(member_list_question(target)), all_statuses_question(target)),
    )
    query = Command(chain.argv, chain.timeout)  # a second try must not ask only the last of the three
    query = guarded(query, scripts.IF_FILE, "exists", path_in_run_dir(target, f"{exchange.FORMER}/etcd.restarts"))
    return probe("a restart of etcd costs no quorum", query, judge, slow=True).within(_PEER_DISCOVERY_SECONDS)


def _is_last_host(target: Target) -> bool:
    """True if this is the last host that the repair needs.

    The final checks, and not a step, wait for the last host, so that its failure leaves no lock.
    """
    return target.name == repair_order.required_nodes(target.plan.repair)[-1]


def _etcd_health_argv(target: Target, member: Node) -> Sequence[str]:
    return (*clients.etcdctl_words(target, 5), f"--endpoints={member.client_urls[0]}", "endpoint", "health")


def _serving_query_argv(target: Target) -> Sequence[str]:
    if target.node.is_api_host:
        return clients.kubectl(target, "get", "--raw", "/readyz", timeout=5).unmasked_argv()
    return _etcd_health_argv(target, target.node)


def _record_health(target: Target) -> list[Command]:
    queries = [(_SERVED_MARKER, _serving_query_argv(target))]
    if target.node.is_member and not _is_last_host(target):
        queries += [(_HAD_QUORUM_MARKER, _etcd_health_argv(target, member)) for member in target.plan.members]
    return [
        script(scripts.NOTE_READY, path_in_run_dir(target, marker), *argv, timeout=target.plan.timeouts.command)
        for marker, argv in queries
    ]


def _await_control_plane(target: Target, marker: str) -> Command:
    health_query = _etcd_health_argv(target, target.node) if target.node.is_member else ("true",)
    timeout = int(target.plan.timeouts.api_server)
    args = (
        path_in_run_dir(target, marker),
        str(_PEER_DISCOVERY_SECONDS),
        str(timeout),
        str(len(health_query)),
        *health_query,
        *_serving_query_argv(target),
    )
    return replace(
        script(scripts.AWAIT_API, *args, timeout=timeout + 3 * _PEER_DISCOVERY_SECONDS), waits_for="the control plane"
    )
