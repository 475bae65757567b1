"""Before a revert, make sure that it points no workload to a missing object."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base.text import list_briefly
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.surveyed import ExaminingCheck
from runbook.plan.check import Answers
from runbook.plan.command_lines import undelete_command
from runbook.plan.finding import TASK, UNDELETE_FIRST, Finding, Rank
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.revert.apply import cluster_objects, rehearsal, updates
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import SERVICE_ACCOUNT, ObjectId, id_of
from runbook.revert.parcel.references import CONFIG_MAP, find_pod_spec, list_references
from runbook.snapshots.etcd_files.objects.decoding import Json

type _Users = Mapping[ObjectId, Sequence[ObjectId]]
"""Objects, each with the workloads that need it."""

_IN_EVERY_NAMESPACE = ((SERVICE_ACCOUNT, "default"), (CONFIG_MAP, "kube-root-ca.crt"))
"""Kubernetes creates these by itself."""
_MAX_NAMES = 200
"""So many objects fit into the command that undeletes them."""


class ReferencesExist(ExaminingCheck[_Users | ParseError], id="ReferencesExist"):
    """The objects that the reverted workloads need exist, or come back with them."""

    rank = Rank.DATA
    needs_download = True
    advice = "Undelete the missing objects, or create them. Then repeat the revert."
    if_ignored = "the new pods of those workloads cannot start until the objects exist"
    why_unchanging = "The verification waits for the workloads, so it shows a pod that cannot start."

    def applies(self, plan: Plan) -> bool:
        """Return True for a revert."""
        return bool(cluster_objects.revert_entries(plan))

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the question for the needed objects."""
        return [rehearsal.build_reading(target)] if cluster_objects.is_asked(target) else ()

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> _Users | ParseError:
        """Return the needed objects that are missing."""
        target = cluster_objects.host_of(plan, inputs)
        needed = _find_needed(plan.deleted_objects)
        stubs = [
            {"apiVersion": "v1", "kind": kind, "metadata": {"namespace": namespace, "name": name}}
            for kind, namespace, name in needed
        ]
        try:
            live = rehearsal.read_objects(stubs, cluster_objects.asker_for(hosts, target), target)
            lasting = {name for name, body in live if not body["metadata"].get("deletionTimestamp")}
        except ParseError as error:
            return error
        return {name: users for name, users in sorted(needed.items()) if name not in lasting}

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the missing objects. If the check is ignored, they are a task of the result."""
        missing = self.examine_result(answers)
        if isinstance(missing, ParseError):
            saw = f"cannot read the objects that the workloads need: {missing}"
            yield self.blocks("", saw, "check the API server, and try again")
        elif missing:
            listing = list_briefly(f"{name} (for {list_briefly(users, 2)})" for name, users in missing.items())
            saw = f"the reverted workloads need these objects, which do not exist: {listing}"
            do = "undelete these objects, or create them"
            command = undelete_command(plan, [str(name) for name in missing][:_MAX_NAMES])
            data = {UNDELETE_FIRST: command, TASK: [f"{saw}; {do}", command]}
            yield replace(self.blocks("", saw, f"{do}, and then repeat the revert"), data=data)


def _find_needed(packed: bytes) -> _Users:
    """Return the objects that a workload needs only after the revert, and that the run does not create."""
    items = parcel.read_items(packed)
    workloads = {item.script_name for item in items if not item.part}  # a part may be a former revision
    users = defaultdict(list)
    for word, body in parcel.read_bodies(packed):
        for name in _list_required(body) if word in workloads else ():
            users[name].append(id_of(body))
    for update in updates.read_updates(packed):
        for name in _list_required(update.request) - _list_required(update.replaced):
            users[name].append(update.id)
    coming = {item.id for item in items}
    return {name: ids for name, ids in users.items() if name not in coming}


def _list_required(body: Json) -> set[ObjectId]:
    references = list_references(body) if find_pod_spec(body) else ()
    targets = (reference.target for reference in references if not reference.is_optional)
    return {target for target in targets if (target.kind, target.name) not in _IN_EVERY_NAMESPACE}
