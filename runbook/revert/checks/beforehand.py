"""Before the question, say what comes back, what does not, and what is in the way."""

import contextlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.pasting import format_command
from runbook.base.text import list_briefly, plural
from runbook.base.untrusted import ParseError, Untrusted
from runbook.control_plane.checks.surveyed import ExaminingCheck, Fact, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import read_only_command
from runbook.hosts.programs import admission, clients
from runbook.plan import check_ids, note_ids
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import TASK, Finding, Rank
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.revert.apply import cluster_objects, source_comparison, volumes, webhooks, work
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.apply.deletion_advice import READ_THE_OLD_OBJECT
from runbook.revert.apply.volumes import VolumeFate
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import (
    JOB,
    NAMESPACE,
    POD,
    SERVICE,
    SERVICE_ACCOUNT,
    WEBHOOKS,
    ObjectId,
    ParcelItem,
    addresses_of,
)
from runbook.snapshots.etcd_files.objects.order import Wave

ADVICE_BY_VOLUME_FATE = {
    VolumeFate.DELETED: (
        "these PersistentVolumes were deleted with their data, so their claims get new, empty volumes",
        "restore the data from a backup of the volumes",
    ),
    VolumeFate.FORGOTTEN: (
        "these PersistentVolumes are gone, so their claims stay Pending",
        "if their data still exists, undelete the volumes too: the saved copy contains them",
    ),
    VolumeFate.DYING: (
        "these PersistentVolumes are being deleted too, so their claims do not get their data back",
        "undelete them together with the claims",
    ),
    VolumeFate.TAKEN: (
        "these PersistentVolumes now belong to other claims, so the old claims stay Pending",
        "find out whose data they have now",
    ),
    VolumeFate.PASSED_OVER: (
        "these PersistentVolumes stay unused, because their claims were created again with other volumes",
        "both the old and the new volumes may have data, so keep both. To use an old volume, follow docs/undo.md",
    ),
}
NOTHING_TO_UNDELETE = {"no_work": True}
"""The ``data`` of the finding that no step would change anything."""
MAX_JOURNALLED_NAMES = 20_000
"""So many names leave the journal room for further verifications. The undo goes by the host's list, which has all."""
_MAX_NAMES_PER_NOTE = 2000
"""Of each note, in the journal."""
_MAX_COMMAND_LENGTH = 400
"""A longer command would crowd the question."""
PARTIAL_ADVICE = "or continue without them: add --partial, or set `partial: true` in the plan"


@dataclass(frozen=True)
class LiveObjects:
    """The objects that exist, and by Service, whether each pod of a webhook is ready."""

    listing: Result
    webhook_pods: Mapping[str, Result]


def _list_live_objects(visit: Visit) -> Collecting[LiveObjects]:
    target = visit.target
    listing = (yield {"listing": cluster_objects.look_first(target, parcel.read_items(target.plan.deleted_objects))})[
        "listing"
    ]
    services: list[str] = []
    if listing.ok:
        with contextlib.suppress(ParseError):  # the check reports that
            services = list(_group_webhooks(cluster_objects.parse_objects(listing.out)))
    if not services:
        return LiveObjects(listing, {})
    return LiveObjects(listing, (yield {service: _ready_pods_question(target, service) for service in services}))


LIVE_OBJECTS = Fact(
    "live_objects",
    "the objects",
    Cost.CLUSTER,
    _list_live_objects,
    lambda visit: cluster_objects.is_asked(visit.target),
    lambda target: [_ready_pods_question(target, "$NAMESPACE/$SERVICE")],
    keeps_failures=True,
)


class Undeletable(
    Surveyed, ExaminingCheck[source_comparison.SourceComparison | ParseError | None], id=check_ids.UNDELETABLE
):
    """The API server can accept the objects that are to be created."""

    rank = Rank.DATA
    needs_download = True
    advice = "Read each warning before you answer. docs/undo.md explains them."
    if_ignored = "the API server refuses those objects, and the run stops before all are back"
    guards = "runbook could create objects without knowing which objects with those names already exist"
    why_unchanging = "Each step of an undelete lists the objects itself, before it creates one."
    collectors = (LIVE_OBJECTS,)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask whether the scripts' programs exist, and which API versions are served."""
        if not cluster_objects.is_asked(target):
            return ()
        return [
            read_only_command("sh", "-c", "command -v gzip && command -v awk"),
            clients.kubectl(target, "api-versions", timeout=target.plan.timeouts.command),
        ]

    def examine(
        self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts
    ) -> source_comparison.SourceComparison | ParseError | None:
        """Compare the objects that exist with the deleted ones."""
        target = cluster_objects.host_of(plan, inputs)
        for live in LIVE_OBJECTS.of(answers).values():
            try:
                cluster = cluster_objects.parse_objects(cluster_objects.require_output(live.listing))
                existing = (item for item in parcel.read_items(plan.deleted_objects) if cluster.find_lasting(item.id))
                return source_comparison.compare(cluster, existing, cluster_objects.asker_for(hosts, target), target)
            except ParseError as error:
                return error
        return None

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report what comes back, and what does not. Only an object that cannot be created at all blocks."""
        for node, (programs, versions) in hosts_that_answered(answers, plan.nodes):
            live = LIVE_OBJECTS.of(answers)[node]
            if not programs.ok:
                yield self.blocks(node.name, f"{'awk' if programs.out else 'gzip'} is missing", "install it")
                return
            try:
                cluster = replace(
                    cluster_objects.parse_objects(cluster_objects.require_output(live.listing)),
                    items=parcel.read_items(plan.deleted_objects),
                )
            except ParseError as error:
                do = "use a host whose API server works; `runbook triage` shows why this one does not"
                yield self.blocks(node.name, f"cannot list the objects: {error}", do)
                return
            to_create = work.to_create(cluster)
            yield from self._summarize(plan, cluster, to_create)
            if compared := self.examine_result(answers):
                yield from self._judge_existing(cluster, compared)
            for saw, do in _find_impossible(cluster, to_create, versions.out.split()):
                yield (
                    self.warns("", saw, do)
                    if cluster_objects.is_partial(plan)
                    else self.predicts("", saw, f"{do}; {PARTIAL_ADVICE}")
                )
            rolling = list_briefly(item.id for item in to_create if item.outdated or item.current_revision)
            if rolling and cluster_objects.is_partial(plan):
                saw = (
                    "with --partial, each of these workloads is left out if the API server refuses its old pods or "
                    f"revisions: {rolling}"
                )
                yield self.warns(
                    "", saw, "if the result lists one of them as left out, fix the cause, and undelete it again"
                )
            kubeconfig = node.paths.kubeconfig
            for item in parcel.read_removed_items(plan.deleted_objects):
                if item.id.kind in WEBHOOKS:  # it is deleted first, so it refuses nothing
                    cluster.live.pop(item.id, None)
            warnings = (
                *_warn_of_losses(cluster, to_create),
                *_warn_of_hindrances(cluster, to_create, live.webhook_pods, kubeconfig),
                *_warn_of_volumes(cluster, kubeconfig),
            )
            yield from (self.warns("", saw, do, {"about": topic}) for topic, saw, do in warnings)

    def _summarize(self, plan: Plan, cluster: ClusterObjects, to_create: Sequence[ParcelItem]) -> Iterator[Finding]:
        counts = Counter(item.id.kind.partition(".")[0] for item in to_create)
        if to_create:
            kinds = list_briefly((f"{kind} {count}" for kind, count in counts.items()), 30)
            yield self.ok(
                "",
                f"{plural(len(to_create), 'object')} to create: {kinds}",
                {"about": note_ids.TO_CREATE, "kinds": dict(counts)},
            )
        elif not cluster_objects.revert_entries(plan):
            patches = [
                *work.retain_changes(cluster),
                *work.free_changes(cluster),
                *work.service_account_changes(cluster),
                *work.link_changes(cluster),
            ]
            do = "to get the earlier content of an object that still exists, use `runbook snapshot extract`"
            yield self.warns("", "there is no object to create", do, {} if patches else NOTHING_TO_UNDELETE)
        for note in parcel.read_notes(plan.deleted_objects):
            data: dict[str, object] = {"about": note.id, "names": note.names[:_MAX_NAMES_PER_NOTE]}
            if note.copies:
                data["copies"] = note.copies
            do = note.do
            if note.command or note.id in note_ids.TASKS:
                data[TASK] = [f"{note.saw}; {note.do}", note.command]
            if note.command:
                is_short = len(note.command) <= _MAX_COMMAND_LENGTH
                do += f": {note.command}" if is_short else "; the result of the run shows the command"
            yield self.warns("", note.saw, do, data) if note.do else self.ok("", note.saw, data)

    def _judge_existing(
        self, cluster: ClusterObjects, comparison: source_comparison.SourceComparison | ParseError
    ) -> Iterator[Finding]:
        if isinstance(comparison, ParseError):
            saw = f"the objects that exist cannot be compared with the deleted ones: {comparison}"
            yield self.warns("", saw, "check the API server; the existing objects are not overwritten")
            return
        if comparison.restored:
            disks = [str(volumes.volume_of(item)) for item, fate in volumes.fates(cluster) if fate is VolumeFate.FINE]
            data = {"about": note_ids.EXISTING, "names": [*disks, *comparison.restored][:MAX_JOURNALLED_NAMES]}
            yield self.ok("", f"these objects exist as they were: {list_briefly(comparison.restored)}", data)
        for item in (item for item in cluster.items if item.additions):  # the run completes it
            comparison.differing.pop(str(item.id), None)
        if comparison.differing:
            saw = (
                "these objects exist, differ from the deleted ones, and are not overwritten: "
                f"{comparison.differences()}"
            )
            yield self.warns(
                "",
                saw,
                READ_THE_OLD_OBJECT,
                {"about": note_ids.DIFFERING, "names": list(comparison.differing)[:_MAX_NAMES_PER_NOTE]},
            )


Warnings = Iterator[tuple[str, str, str]]
"""What each is about, what was seen, and what to do."""


def _find_impossible(
    cluster: ClusterObjects, to_create: Sequence[ParcelItem], versions: Sequence[str]
) -> Iterator[tuple[str, str]]:
    coming = {item.id for item in to_create}
    defined = {item.defines for item in to_create}
    namespaces = (ObjectId(NAMESPACE, "", item.id.namespace) for item in to_create if item.id.namespace)
    if gone := list_briefly(
        namespace for namespace in namespaces if namespace not in coming and not cluster.find_lasting(namespace)
    ):
        yield f"some objects need {gone}, which is deleted", "undelete the namespace too, or create it"
    unknown = []
    retired = []
    for item in (item for item in to_create if item.id.kind not in defined):
        kind = f"{item.id.kind.partition('.')[0]} of {item.api_version}"
        if item.id.kind not in cluster.served:
            unknown.append(kind)
        elif versions and item.api_version not in versions:
            retired.append(kind)
    if unknown:
        yield (
            f"the API server does not serve {list_briefly(unknown)}",
            "undelete the CustomResourceDefinition too, as crd/NAME, or install it",
        )
    if retired:
        do = "serve that version again (`served: true` in its definition), or convert the output of `snapshot extract`"
        yield f"the API server no longer serves {list_briefly(retired)}, and could not convert the deleted objects", do


def _find_orphans(cluster: ClusterObjects, to_create: Sequence[ParcelItem]) -> Iterator[ObjectId]:
    """Yield an object for each of its owners that neither exists nor comes back."""
    coming = {item.id for item in to_create}
    for item in to_create:
        for owner in item.owners:
            if not any(
                owner_id in coming or cluster.find_lasting(owner_id) for owner_id in work.owner_ids(item, owner)
            ):
                yield item.id


def _warn_of_losses(cluster: ClusterObjects, to_create: Sequence[ParcelItem]) -> Warnings:
    accounts = [f"all ServiceAccounts in {item.id}" for item in to_create if item.id.kind == NAMESPACE]
    accounts = accounts or [str(item.id) for item in to_create if item.id.kind == SERVICE_ACCOUNT]
    if accounts:
        yield (
            "tokens",
            f"the old tokens of {list_briefly(accounts)} stay invalid",
            "give new tokens to clients outside the cluster",
        )
    services = (service for service in cluster.of_kind(SERVICE) if cluster.find_lasting(service.id))
    taken = {address for service in services for address in addresses_of(service.body)}
    if moved := list_briefly(
        f"{address} of {item.id}" for item in to_create for address in item.addresses if address in taken
    ):
        yield "addresses", f"other Services have taken {moved}", "give the new address to clients that do not use DNS"
    if balancers := list_briefly(item.id for item in to_create if item.balanced):
        yield "balancers", f"a load balancer may give {balancers} another address", "check the DNS records afterwards"
    if orphans := list_briefly(_find_orphans(cluster, to_create)):
        yield (
            "owners",
            f"an owner of these objects does not come back: {orphans}",
            "undelete the owner too, or else no controller manages these objects",
        )
    if jobs := list_briefly((item.id for item in to_create if item.id.kind in (JOB, POD) and not item.part), 40):
        do = (
            "if one of them must not run again, decline the prompt, and apply the other objects with `runbook "
            "snapshot extract`"
        )
        yield "jobs", f"these Jobs or Pods had not finished, and start again from the beginning: {jobs}", do
    anew = (
        item
        for item in cluster.items
        if item.outdated and (live := cluster.find_lasting(item.id)) and live.uid != item.uid
    )
    if lost := list_briefly(item.id for item in anew):
        yield (
            "rollouts-lost",
            "these workloads were in a rollout and have been created again, "
            f"so the run does not bring their earlier versions back: {lost}",
            READ_THE_OLD_OBJECT,
        )
    if rolling := list_briefly(item.id for item in to_create if item.outdated):
        saw = f"these workloads were in a rollout, and each pod comes back in the version that it had: {rolling}"
        yield "rollouts", saw, "a rollout goes on from there, unless it was paused, held back or stuck"


def _warn_of_hindrances(
    cluster: ClusterObjects, to_create: Sequence[ParcelItem], webhook_pods: Mapping[str, Result], kubeconfig: str
) -> Warnings:
    if saw := work.describe_pending_deletions(cluster):
        do = (
            "the run waits until the deletion has finished; if a finalizer's controller is gone, "
            "remove that finalizer yourself"
        )
        yield "finalizers", saw, work.advise_on_pending_deletions(cluster, kubeconfig) or do
    groups = [item.api_version.partition("/")[0] for item in to_create if item.wave == Wave.CUSTOM]
    if groups:
        saw = f"the operators of {list_briefly(groups)} see their resources for a moment without status and owners"
        yield (
            "operators",
            saw,
            (
                "if one of these operators is running and might set things up again from scratch, "
                "scale it to 0 until the run has ended"
            ),
        )
    patterns = _list_resource_patterns(cluster, to_create)
    hooks_by_configuration = defaultdict(list)
    for service, hooks in _group_webhooks(cluster).items():
        if "true" not in webhook_pods[service].out.split():
            for hook in (hook for hook in hooks if patterns.intersection(hook.resources)):
                hooks_by_configuration[hook.configuration].append(hook)
    suspended = webhooks.find_suspended(cluster)
    for configuration, hooks in hooks_by_configuration.items():
        names = [hook.name for hook in hooks]
        saw = (
            f"the webhook {list_briefly(names)} may refuse the objects, because its Service "
            f"{list_briefly(hook.service for hook in hooks)} has no ready pod"
        )
        suspend = webhooks.suspend_command(kubeconfig, configuration, [*suspended.get(configuration, ()), *names])
        yield "webhooks", saw, f"suspend it until its pods run: {suspend}"


def _list_resource_patterns(cluster: ClusterObjects, to_create: Sequence[ParcelItem]) -> set[str]:
    """Return each way in which a webhook's rule can name a resource that the run or a controller creates."""
    resources = {cluster.served[item.id.kind].name for item in to_create if item.id.kind in cluster.served}
    resources |= {item.id.name for item in to_create if item.defines}
    if any(item.wave in (Wave.REPLICA_SETS, Wave.WORKLOADS, Wave.DAEMONS) for item in to_create):
        resources |= {"pods", "replicasets.apps"}
    patterns: set[str] = set()
    for resource in resources:
        plural_name, _, group = resource.partition(".")
        patterns |= {resource, plural_name, f"*.{group}", "*", "*/*"}
    return patterns


def _warn_of_volumes(cluster: ClusterObjects, kubeconfig: str) -> Warnings:
    for wanted, (saw, do) in ADVICE_BY_VOLUME_FATE.items():
        if names := list_briefly(
            f"pv/{item.volume} of {item.id}" for item, fate in volumes.fates(cluster) if fate is wanted
        ):
            yield f"volumes-{wanted.name.lower().replace('_', '-')}", f"{saw}: {names}", do
    if emptied := list_briefly(volumes.find_emptied(cluster)):
        saw = f"these volumes had the reclaim policy Delete, so they may come back without their data: {emptied}"
        yield "volumes-emptied", saw, "check your storage; if the data is gone, undelete only the claims"
    if doomed := [volume.id.name for volume in volumes.find_endangered(cluster)]:
        patch = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
        command = format_command(t"kubectl patch pv {doomed} --type=merge -p {patch} --kubeconfig {kubeconfig}")
        saw = f"Kubernetes may delete the data of the volumes {list_briefly(doomed)} at any moment, if it has not begun"
        yield (
            "retain",
            saw,
            (
                "the run first sets their reclaim policy to Retain, and does not change it back; to do that right now: "
                f"{command}"
            ),
        )


def _group_webhooks(cluster: ClusterObjects) -> dict[str, list[admission.Webhook]]:
    """Return the webhooks that refuse requests while they do not answer, by their Service."""
    hooks_by_service = defaultdict(list)
    for configuration in cluster.of_kind(*WEBHOOKS):
        for hook in (
            hook
            for hook in admission.find_fail_closed(Untrusted(configuration.body, str(configuration.id)))
            if hook.service
        ):
            hooks_by_service[hook.service].append(hook)
    return hooks_by_service


def _ready_pods_question(target: Target, service: str) -> Command:
    namespace, _, name = service.partition("/")
    selectors = (f"--namespace={namespace}", f"--selector=kubernetes.io/service-name={name}")
    return clients.kubectl(
        target, "get", "endpointslices", *selectors, "-o", "jsonpath={.items[*].endpoints[*].conditions.ready}"
    )
