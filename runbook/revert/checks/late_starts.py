"""Before a revert, name the pods that may have read a bad value while the question was waiting for its answer."""

from collections.abc import Iterator, Sequence

from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.surveyed import ExaminingCheck
from runbook.plan import note_ids
from runbook.plan.check import Answers
from runbook.plan.finding import TASK, Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.plan.transport import Hosts
from runbook.revert.apply import cluster_objects, updates
from runbook.revert.apply.cluster_objects import Resource
from runbook.revert.mistakes.restarts import describe_pods
from runbook.revert.mistakes.stale_pods import RevertedValues, find_controller, is_lasting
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import ObjectId, id_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

_PODS = Resource("pods", "v1")
_MAY_KEEP_VALUES = "may have started since the objects were selected, and then keep values of the mistake"


class LateStarts(ExaminingCheck[Sequence[Json] | ParseError], id="LateStarts"):
    """No further pod has read a value that the revert changes.

    The run restarts only what the question has listed, so such a pod is a task.
    """

    severity = Severity.WARNS
    needs_download = True
    watches_wait = True
    advice = "Replace the named pods after the revert."

    def applies(self, plan: Plan) -> bool:
        """Return True for a revert."""
        return bool(cluster_objects.revert_entries(plan))

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> Sequence[Json] | ParseError:
        """Return the pods that read a reverted value, that were written since, and for which nothing is planned."""
        target = cluster_objects.host_of(plan, inputs)
        packed = plan.deleted_objects
        revision = parcel.read_summary(packed).get(parcel.SELECTED_AT)
        if not revision:
            return []
        values = RevertedValues((update.replaced, update.request) for update in updates.read_updates(packed))
        handled = {str(item.id) for item in parcel.read_changed_items(packed) if item.replaces_pods}
        handled.update(str(item.id) for item in parcel.read_removed_items(packed))
        handled.update(
            name for note in parcel.read_notes(packed) if note.id == note_ids.STALE_PODS for name in note.names
        )
        ask = cluster_objects.asker_for(hosts, target)
        pods = (
            pod
            for namespace in sorted(values.namespaces)
            for pod in cluster_objects.list_objects(ask, target, _PODS.path(namespace))
            if int(pod["metadata"].get("resourceVersion", 0)) > revision
            and is_lasting(pod)
            and values.list_sources(pod)
        )
        try:
            return [pod for pod in pods if handled.isdisjoint(map(str, _list_names(pod)))]
        except ParseError as error:
            return error

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report those pods, with the commands that replace them."""
        pods = self.examine_result(answers)
        if isinstance(pods, ParseError):
            do = "restart any pod that has started with values of the mistake in the meantime"
            yield self.warns("", f"cannot list the pods: {pods}", do)
            return
        for note in describe_pods(pods, _MAY_KEEP_VALUES):
            yield self.warns("", note.saw, note.do, {TASK: [f"{note.saw}; {note.do}", note.command]})


def _list_names(pod: Json) -> Iterator[ObjectId]:
    """Yield the pod and its workloads. A Deployment's ReplicaSet has the Deployment's name and its template's hash."""
    yield id_of(pod)
    if controller := find_controller(pod):
        yield controller
        if suffix := field_at(pod, ("metadata", "labels", "pod-template-hash")):
            yield ObjectId("Deployment.apps", controller.namespace, controller.name.removesuffix(f"-{suffix}"))
