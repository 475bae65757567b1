"""After an undelete, compare the objects with their source, and wait until they work."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import islice

from runbook.base.pasting import format_command
from runbook.base.text import list_briefly, plural
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.surveyed import ExaminingCheck
from runbook.plan import check_ids
from runbook.plan.check import UNVERIFIED_RESULT, Answers, Check, hosts_that_answered
from runbook.plan.finding import NOT_BACK, TASK, Finding
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.revert.apply import cluster_objects, source_comparison, volumes, webhooks, workloads
from runbook.revert.apply.cluster_objects import ClusterObjects, LiveObject
from runbook.revert.apply.deletion_advice import READ_THE_OLD_OBJECT, format_deletion
from runbook.revert.checks.beforehand import ADVICE_BY_VOLUME_FATE, MAX_JOURNALLED_NAMES
from runbook.revert.parcel import roles
from runbook.revert.parcel.item import ParcelItem, count_outdated
from runbook.revert.parcel.scopes import Purpose

CHECK_AND_RESUME = "check the API server, then type `runbook resume`"
_NOT_MADE = {
    roles.OPERATED: (
        "these objects have not yet been created again by their operators",
        "let the operators run, and check them",
    ),
    roles.UNREADABLE: (
        "these objects could not be read, and are missing",
        "undelete them with their key, or create them by hand",
    ),
}
_GRACE_SECONDS = 10.0
"""Seconds for a controller to notice the new objects."""
_BY_KUBERNETES = ("these objects have not been created again by their controllers", "see the events in the namespace")


def with_names(finding: Finding, names: Iterable[object]) -> Finding:
    """Return the finding with the objects that are not as they were, which the result of the run repeats."""
    return replace(finding, data={NOT_BACK: [str(name) for name in islice(names, MAX_JOURNALLED_NAMES)]})


@dataclass(frozen=True)
class UndeleteOutcome:
    """How the objects compare with their source, and the UID of each one that the run has created."""

    comparison: source_comparison.SourceComparison
    uids: Mapping[str, str]


class Undeleted(ExaminingCheck[UndeleteOutcome | ParseError], id=check_ids.UNDELETED):
    """Each object exists, and equals its source except for what the cluster assigns.

    A difference only warns: a controller or a webhook may change an object at any time.
    """

    advice = "Find out what has deleted or changed the object. `runbook snapshot extract` shows it as it was."
    guards = UNVERIFIED_RESULT

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the items, and their new UIDs."""
        return [cluster_objects.look_at_run(target)] if cluster_objects.is_asked(target) else ()

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> UndeleteOutcome | ParseError:
        """Read the objects page by page. Only the names of the fields that differ are kept."""
        target = cluster_objects.host_of(plan, inputs)
        (listing,) = answers[target.name]
        try:
            cluster = cluster_objects.parse_objects(cluster_objects.require_output(listing))
            comparison = source_comparison.compare(
                cluster, cluster.items, cluster_objects.asker_for(hosts, target), target
            )
        except ParseError as error:
            return error
        uids = {
            str(item.id): cluster.created[item.script_name]
            for item in cluster.items
            if item.script_name in cluster.created
        }
        return UndeleteOutcome(comparison, uids)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the objects that are missing or differ, and record each new UID for the journal."""
        outcome = self.examine_result(answers)
        if isinstance(outcome, ParseError):
            yield self.blocks("", f"cannot list the objects: {outcome}", CHECK_AND_RESUME)
            return
        comparison = outcome.comparison
        data = {
            "uids": dict(islice(outcome.uids.items(), MAX_JOURNALLED_NAMES)),
            "existing": [name for name in comparison.restored if name not in outcome.uids][:MAX_JOURNALLED_NAMES],
        }
        yield self.ok("", f"this run has created {plural(len(outcome.uids), 'object')}", data)
        if comparison.missing:
            report = self.warns if cluster_objects.is_partial(plan) else self.blocks
            saw = f"these objects do not exist: {list_briefly(comparison.missing)}"
            yield with_names(report("", saw, "find out what refuses or deletes them"), comparison.missing)
        if comparison.differing:
            saw = f"these objects differ from the source: {comparison.differences()}"
            yield with_names(self.warns("", saw, READ_THE_OLD_OBJECT), comparison.differing)
        if comparison.unmanaged:
            saw = f"these objects lack their old field managers: {list_briefly(comparison.unmanaged)}"
            do = "the next server-side apply needs --force-conflicts, and removes no field"
            yield with_names(self.warns("", saw, do), comparison.unmanaged)


class UndeletedWork(Check, id="UndeletedWork"):
    """Each claim is bound to its old volume, and workloads have rolled out, with as many available pods as before.

    What was left to a controller is named if it does not exist by then.
    """

    advice = "See the events in the namespace. Then check again with `runbook resume`."
    guards = UNVERIFIED_RESULT

    def retry_seconds(self, plan: Plan) -> float:
        """Return the timeout for Nodes, because pods may have to pull their images."""
        return plan.timeouts.nodes_ready

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the claims, their volumes, and the workloads."""
        if not cluster_objects.is_asked(target):
            return ()
        return [cluster_objects.look(target, Purpose.WORK)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the claims and workloads that do not work.

        A claim without its volume only warns, as it did before the question.
        """
        for node, (result,) in hosts_that_answered(answers, plan.nodes):
            try:
                cluster = cluster_objects.parse_objects(cluster_objects.require_output(result))
            except ParseError as error:
                yield self.blocks(node.name, f"cannot list the objects: {error}", CHECK_AND_RESUME)
                continue
            yield from self._judge_workloads(plan, cluster)
            for configuration, names in webhooks.find_suspended(cluster).items():
                saw = f"the webhook {list_briefly(names)} of {configuration} is still suspended"
                command = webhooks.enforce_command(node.paths.kubeconfig, configuration, names)
                yield self._as_task(saw, f"once its pods are ready, enforce it again on {node.name}", command)

    def _as_task(self, saw: str, do: str, command: str = "") -> Finding:
        """Return a warning that the result repeats as work by hand."""
        return self.warns("", saw, do, {TASK: [f"{saw}; {do}", command]})

    def _judge_workloads(self, plan: Plan, cluster: ClusterObjects) -> Iterator[Finding]:
        lost_volumes = list(self._report_lost_volumes(cluster))
        yield from lost_volumes
        yield from self._judge_controllers(plan, cluster)
        idle = list(_find_unbound_claims(cluster))
        tasks: list[Finding] = []
        for item, live in _find_unrecovered(cluster) if plan.verify.pods else ():
            if workloads.is_observed(live) and workloads.describe_hold(live):
                # A new workload gets all its pods despite the hold.
                seconds = _GRACE_SECONDS if item.change else self.retry_seconds(plan)
                tasks.append(replace(self._report_held(live), retry_seconds=seconds))
            elif item.available or _has_status(live):
                idle.append(live)
        tasks += self._report_stuck_pods(cluster)
        yield from tasks
        if idle:
            yield self._report_idle(idle)
        elif not (lost_volumes or tasks):
            yield self.ok("", "the claims are bound, and the workloads have rolled out, and are as available as before")

    def _report_lost_volumes(self, cluster: ClusterObjects) -> Iterator[Finding]:
        for wanted, (saw, do) in ADVICE_BY_VOLUME_FATE.items():
            if claims := [item for item, fate in volumes.fates(cluster) if fate is wanted]:
                names = list_briefly(f"pv/{item.volume}" for item in claims)
                yield with_names(self.warns("", f"{saw}: {names}", do), (item.id for item in claims))

    def _report_idle(self, idle: Sequence[LiveObject]) -> Finding:
        """Return the finding for the claims and the workloads that do not work yet."""
        if waiting := list_briefly(live.id for live in idle if _has_status(live)):
            saw = (
                "these objects are not bound, have not finished their rollout, or have fewer available pods than "
                f"before: {waiting}"
            )
            return self.blocks("", saw, self.advice)
        names = list_briefly(live.id for live in idle)
        saw = f"these objects have no status, so it is unknown whether they work: {names}"
        return self.warns("", saw, "check the controller manager")

    def _report_held(self, workload: LiveObject) -> Finding:
        """Return the task for a workload whose controller may not give all pods the present template."""
        saw = f"{workload.id} {workloads.describe_hold(workload)}, and has not finished its rollout"
        if not workload.get("spec.paused"):
            return self._as_task(saw, "continue its rollout as you usually do")
        command = format_command(t"kubectl rollout resume deployment/{workload.id.name} -n {workload.id.namespace}")
        return self._as_task(saw, "resume its rollout", command)

    def _report_stuck_pods(self, cluster: ClusterObjects) -> Iterator[Finding]:
        stuck_pods = list(workloads.find_stuck_pods(cluster))
        saw = "these pods of StatefulSets are unready, and still have a template from the mistake, or from after it"
        if with_data := list_briefly(stuck.pod.id for stuck in stuck_pods if stuck.has_ephemeral_claim):
            do = "Kubernetes erases their ephemeral volumes when they are replaced, so first save what you need"
            yield self._as_task(f"{saw}: {with_data}", do)
        if harmless := [stuck.pod.id for stuck in stuck_pods if not stuck.has_ephemeral_claim]:
            do = "delete them, so that their controller creates them again. Below a partition, lower it first"
            yield self._as_task(f"{saw}: {list_briefly(harmless)}", do, format_deletion(harmless))

    def _judge_controllers(self, plan: Plan, cluster: ClusterObjects) -> Iterator[Finding]:
        missing = defaultdict(list)
        for item in source_comparison.find_not_recreated(cluster):
            if plan.verify.pods or item.left_out in _NOT_MADE:
                missing[_NOT_MADE.get(item.left_out, _BY_KUBERNETES)].append(item.id)
        for (saw, do), names in missing.items():
            retry_seconds = 0 if (saw, do) == _NOT_MADE[roles.UNREADABLE] else _GRACE_SECONDS
            yield with_names(
                replace(self.warns("", f"{saw}: {list_briefly(names)}", do), retry_seconds=retry_seconds), names
            )
        moved = {}
        for item in (item for item in cluster.items if item.outdated):
            live = cluster.find_lasting(item.id)
            if not (live and live.get("status.observedGeneration")):
                continue
            outdated_now = count_outdated(item.id.kind, live.body)
            if outdated_now < item.outdated:
                moved[item.id] = f"{item.id} ({outdated_now} instead of {item.outdated})"
        if moved:
            saw = f"these rollouts have continued, so fewer pods run an earlier version: {list_briefly(moved.values())}"
            yield with_names(self.warns("", saw, "if that is wrong, use `kubectl rollout undo`"), moved)


def _find_workloads(cluster: ClusterObjects) -> Iterator[tuple[ParcelItem, LiveObject]]:
    """Yield the workloads that the run has updated, and those that it has created and that had available pods."""
    yield from workloads.find_updated(cluster)
    for item in cluster.items:
        if item.available and (live := cluster.find_created(item)):
            yield item, live


def _find_unrecovered(cluster: ClusterObjects) -> Iterator[tuple[ParcelItem, LiveObject]]:
    """Yield those workloads that have too few available pods, or pods with another template."""
    for item, live in _find_workloads(cluster):
        if not (workloads.is_working(item, live) and workloads.has_rolled_out(item, live)):
            yield item, live


def _find_unbound_claims(cluster: ClusterObjects) -> Iterator[LiveObject]:
    """Yield the claims that can get their old volumes, and do not have them yet."""
    for item, fate in volumes.fates(cluster):
        claim = cluster.find_created(item)
        if claim and fate not in ADVICE_BY_VOLUME_FATE and not _is_bound(claim, item.volume):
            yield claim
    for volume, claim in volumes.find_surviving_claims(cluster):
        if not _is_bound(claim, volume.id.name):
            yield claim


def _has_status(live: LiveObject) -> bool:
    return live.get("status") is not None


def _is_bound(claim: LiveObject, volume: str) -> bool:
    return (claim.get("status.phase"), claim.get("spec.volumeName")) == ("Bound", volume)
