"""Before the question, say what comes back, what does not, and what is in the way."""

from __future__ import annotations

import contextlib
import shlex
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.text import plural
from runbook.base.untrusted import ParseError, Untrusted
from runbook.checks.surveyed import (
    ExaminingCheck,
    Fact,
    Surveyed,
)
from runbook.cluster import admission, clients
from runbook.etcd_files.objects.order import Wave
from runbook.hosts.commands import read_only_command
from runbook.model import check_ids
from runbook.model.check import Answers, hosts_that_answered
from runbook.model.finding import TASK, Finding
from runbook.model.plan import Plan
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.model.transport import Hosts
from runbook.survey.collecting import Collecting, Cost, Visit
from runbook.undelete import account, parcel, sight, volumes, work
from runbook.undelete.item import ACCOUNT, JOB, NAMESPACE, POD, SERVICE, Id, Item, addresses, some
from runbook.undelete.scopes import WEBHOOKS
from runbook.undelete.sight import Sight
from runbook.undelete.volumes import Fate

VOLUMES = {
    Fate.DELETED: (
        "these volumes were deleted with their data, so their claims get new, empty ones",
        "restore the data from a backup of the volumes",
    ),
    Fate.FORGOTTEN: (
        "these volumes are gone, so their claims stay Pending",
        "if their data still exists, name them too: the saved copy has them",
    ),
    Fate.DYING: (
        "these volumes are being deleted too, so their claims do not get their data back",
        "undelete them together with the claims",
    ),
    Fate.TAKEN: (
        "other claims have these volumes, so the old claims stay Pending",
        "find out whose data they have now",
    ),
    Fate.PASSED_OVER: (
        "these volumes stay unused, because their claims exist again with other ones",
        "stop their pods, delete the new claims, and type this undelete again: it takes the saved ones",
    ),
}
NOTHING_TO_UNDELETE = {"no_work": True}
"""The ``data`` of the finding that no step would change anything."""
EXISTING = "existing"
OLD_ONE = (
    "for an old one, delete the new one and undelete it, or read it from the saved copy with `runbook snapshot extract`"
)
JOURNALLED = 20_000
"""So many names leave the journal room for further verifications. The undo goes by the host's list, which has all."""
_NAMES = 2000
"""Of each note, in the journal."""
_PARTIAL = "or go on without them: --partial, which is `partial: true` in a plan"


@dataclass(frozen=True)
class LiveObjects:
    """The objects that exist, and by Service, whether each pod of a webhook is ready."""

    listing: Result
    webhook_pods: Mapping[str, Result]


def _is_asked(target: Target) -> bool:
    return target.name == sight.host_of(target.plan, target.inputs).name


def _list_live_objects(visit: Visit) -> Collecting[LiveObjects]:
    target = visit.target
    listing = (yield {"listing": sight.look_first(target, parcel.items(target.plan.deleted_objects))})["listing"]
    services: list[str] = []
    if listing.ok:
        with contextlib.suppress(ParseError):  # the check reports that
            services = list(_webhooks(sight.parsed(listing.out)))
    if not services:
        return LiveObjects(listing, {})
    return LiveObjects(listing, (yield {service: _ready_pods(target, service) for service in services}))


LIVE_OBJECTS = Fact(
    "live_objects",
    "the objects",
    Cost.CLUSTER,
    _list_live_objects,
    lambda visit: _is_asked(visit.target),
    lambda target: [_ready_pods(target, "$NAMESPACE/$SERVICE")],
    keeps_failures=True,
)


class Undeletable(Surveyed, ExaminingCheck[account.Account | ParseError | None], id=check_ids.UNDELETABLE):
    """The API server can take the deleted objects. What cannot come back is named."""

    needs_download = True
    advice = "Read each warning before you answer. docs/repairs.md explains them."
    if_ignored = "the API server refuses those objects, and the run stops before all are back"
    guards = "objects could be created without knowing what the cluster has in their place"
    collectors = (LIVE_OBJECTS,)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """The scripts' programs, and the versions that are served."""
        if not _is_asked(target):
            return ()
        return [
            read_only_command("sh", "-c", "command -v gzip && command -v awk"),
            clients.kubectl(target, "api-versions", timeout=target.plan.timeouts.command),
        ]

    def examine(
        self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts
    ) -> account.Account | ParseError | None:
        """Compare the objects that exist with the deleted ones."""
        target = sight.host_of(plan, inputs)
        for live in LIVE_OBJECTS.of(answers).values():
            try:
                seen = sight.parsed(sight.answer(live.listing))
                existing = (item for item in parcel.items(plan.deleted_objects) if seen.lasting(item.id))
                return account.compared(seen, existing, sight.through(hosts, target), target)
            except ParseError as error:
                return error
        return None

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Only an object that cannot be created at all blocks."""
        for node, (programs, versions) in hosts_that_answered(answers, plan.nodes):
            live = LIVE_OBJECTS.of(answers)[node]
            if not programs.ok:
                yield self.blocks(node.name, f"{'awk' if programs.out else 'gzip'} is missing", "install it")
                return
            try:
                seen = replace(sight.parsed(sight.answer(live.listing)), items=parcel.items(plan.deleted_objects))
            except ParseError as error:
                do = "use a host whose API server works; `runbook triage` shows why this one does not"
                yield self.blocks(node.name, f"cannot list the objects: {error}", do)
                return
            new = work.to_create(seen)
            yield from self._summary(plan, seen, new)
            if compared := self.examine_result(answers):
                yield from self._existing(seen, compared)
            for saw, do in _impossible(seen, new, versions.out.split()):
                yield self.warns("", saw, do) if sight.is_partial(plan) else self.predicts("", saw, f"{do}; {_PARTIAL}")
            rolling = some(item.id for item in new if item.outdated or item.current_revision)
            if rolling and sight.is_partial(plan):
                saw = f"with --partial, each of these is left out if its old pods or revisions are refused: {rolling}"
                yield self.warns("", saw, "if the result names one, remove the cause, and undelete it again")
            kubeconfig = node.paths.kubeconfig
            warnings = (
                *_losses(seen, new),
                *_hindrances(seen, new, live.webhook_pods, kubeconfig),
                *_of_volumes(seen, kubeconfig),
            )
            yield from (self.warns("", saw, do, {"about": about}) for about, saw, do in warnings)

    def _summary(self, plan: Plan, seen: Sight, new: Sequence[Item]) -> Iterator[Finding]:
        counts = Counter(item.id.kind.partition(".")[0] for item in new)
        if new:
            kinds = some((f"{kind} {count}" for kind, count in counts.items()), 30)
            yield self.ok(
                "", f"{plural(len(new), 'object')} to create: {kinds}", {"about": "create", "kinds": dict(counts)}
            )
        else:
            patches = [*work.retaining(seen), *work.freeing(seen), *work.completing(seen), *work.linking(seen)]
            do = "to set one back that exists, use `runbook snapshot extract`"
            yield self.warns("", "there is no object to create", do, {} if patches else NOTHING_TO_UNDELETE)
        for note in parcel.notes(plan.deleted_objects):
            data: dict[str, object] = {"about": note.id, "names": note.names[:_NAMES]}
            if note.copies:
                data["copies"] = note.copies
            do = note.do
            if note.command:
                data[TASK] = [f"{note.saw}; {note.do}", note.command]
                do += f": {note.command}"
            yield self.warns("", note.saw, do, data) if note.do else self.ok("", note.saw, data)

    def _existing(self, seen: Sight, found: account.Account | ParseError) -> Iterator[Finding]:
        if isinstance(found, ParseError):
            saw = f"the objects that exist cannot be compared with the deleted ones: {found}"
            yield self.warns("", saw, "check the API server; they are not overwritten")
            return
        if found.back:
            disks = [str(volumes.volume_of(item)) for item, fate in volumes.fates(seen) if fate is Fate.FINE]
            data = {"about": EXISTING, "names": [*disks, *found.back][:JOURNALLED]}
            yield self.ok("", f"these exist as they were: {some(found.back)}", data)
        for item in (item for item in seen.items if item.additions):  # the run completes it
            found.differing.pop(str(item.id), None)
        if found.differing:
            saw = f"these exist, differ from the deleted ones, and are not overwritten: {found.differences()}"
            yield self.warns("", saw, OLD_ONE, {"about": "differing", "names": list(found.differing)[:_NAMES]})


Warnings = Iterator[tuple[str, str, str]]
"""What each is about, what was seen, and what to do."""


def _impossible(seen: Sight, new: Sequence[Item], versions: Sequence[str]) -> Iterator[tuple[str, str]]:
    coming = {item.id for item in new}
    defined = {item.defines for item in new}
    spaces = (Id(NAMESPACE, "", item.id.namespace) for item in new if item.id.namespace)
    if gone := some(one for one in spaces if one not in coming and not seen.lasting(one)):
        yield f"objects need {gone}, which is deleted", "undelete the namespace too, or create it"
    unknown = []
    retired = []
    for item in (item for item in new if item.id.kind not in defined):
        kind = f"{item.id.kind.partition('.')[0]} of {item.api_version}"
        if item.id.kind not in seen.served:
            unknown.append(kind)
        elif versions and item.api_version not in versions:
            retired.append(kind)
    if unknown:
        yield (
            f"the API server does not serve {some(unknown)}",
            "undelete the definition too, as crd/NAME, or install it",
        )
    if retired:
        do = "serve that version again (`served: true` in its definition), or convert the output of `snapshot extract`"
        yield f"the API server no longer serves {some(retired)}, and could not convert the deleted objects", do


def _find_orphans(seen: Sight, new: Sequence[Item]) -> Iterator[Id]:
    """Yield an object for each of its owners that neither exists nor comes back."""
    coming = {item.id for item in new}
    for item in new:
        for owner in item.owners:
            if not any(owner_id in coming or seen.lasting(owner_id) for owner_id in work.owner_ids(item, owner)):
                yield item.id


def _losses(seen: Sight, new: Sequence[Item]) -> Warnings:
    accounts = [f"all ServiceAccounts in {item.id}" for item in new if item.id.kind == NAMESPACE]
    accounts = accounts or [str(item.id) for item in new if item.id.kind == ACCOUNT]
    if accounts:
        yield (
            "tokens",
            f"the old tokens of {some(accounts)} stay invalid",
            "give new ones to clients outside the cluster",
        )
    others = (one for one in seen.of_kind(SERVICE) if seen.lasting(one.id))
    taken = {address for one in others for address in addresses(one.body)}
    if moved := some(f"{one} of {item.id}" for item in new for one in item.addresses if one in taken):
        yield "addresses", f"other Services have taken {moved}", "give the new address to clients that do not use DNS"
    if balancers := some(item.id for item in new if item.balanced):
        yield "balancers", f"a load balancer may give {balancers} another address", "check the DNS records afterwards"
    if orphans := some(_find_orphans(seen, new)):
        yield (
            "owners",
            f"an owner of these does not come back: {orphans}",
            "undelete it too, or remove them yourself in time",
        )
    if jobs := some((item.id for item in new if item.id.kind in (JOB, POD) and not item.part), 40):
        do = "if one must not, decline, and apply the others with `runbook snapshot extract`"
        yield "jobs", f"these had not finished, and start from the beginning: {jobs}", do
    anew = (item for item in seen.items if item.outdated and (live := seen.lasting(item.id)) and live.uid != item.uid)
    if lost := some(item.id for item in anew):
        yield (
            "rollouts-lost",
            f"these were in a rollout and exist anew, so the run brings no former version back: {lost}",
            OLD_ONE,
        )
    if rolling := some(item.id for item in new if item.outdated):
        saw = f"these were in a rollout, and each pod comes back in the version that it had: {rolling}"
        yield "rollouts", saw, "a rollout goes on from there, unless it was paused, held back or stuck"


def _hindrances(seen: Sight, new: Sequence[Item], webhook_pods: Mapping[str, Result], kubeconfig: str) -> Warnings:
    if saw := work.still_deleting(seen):
        do = "the run waits for it; if a finalizer's controller is gone, remove that finalizer yourself"
        yield "finalizers", saw, work.setting_aside(seen, kubeconfig) or do
    groups = [item.api_version.partition("/")[0] for item in new if item.wave == Wave.CUSTOM]
    if groups:
        saw = f"the operators of {some(groups)} see their resources for a moment without status and owners"
        yield "operators", saw, "if one runs and might set things up anew, scale it to 0 until the run has ended"
    patterns = _list_resource_patterns(seen, new)
    for service, hooks in _webhooks(seen).items():
        if "true" in webhook_pods[service].out.split():
            continue
        for hook in hooks:
            if patterns.intersection(hook.resources):
                saw = f"the webhook {hook.name} may refuse the objects, because its Service {service} has no ready pod"
                suspend = admission.suspend_command(kubeconfig, hook.configuration, [hook.name])
                yield "webhooks", saw, f"suspend it until its pods run: {suspend}"


def _list_resource_patterns(seen: Sight, new: Sequence[Item]) -> set[str]:
    """Return each way in which a webhook's rule can name a resource that the run or a controller creates."""
    resources = {seen.served[item.id.kind].name for item in new if item.id.kind in seen.served}
    resources |= {item.id.name for item in new if item.defines}
    if any(item.wave in (Wave.REPLICA_SETS, Wave.WORKLOADS, Wave.DAEMONS) for item in new):
        resources |= {"pods", "replicasets.apps"}
    patterns: set[str] = set()
    for resource in resources:
        plural_name, _, group = resource.partition(".")
        patterns |= {resource, plural_name, f"*.{group}", "*", "*/*"}
    return patterns


def _of_volumes(seen: Sight, kubeconfig: str) -> Warnings:
    for wanted, (saw, do) in VOLUMES.items():
        if names := some(f"pv/{item.volume} of {item.id}" for item, fate in volumes.fates(seen) if fate is wanted):
            yield f"volumes-{wanted.name.lower().replace('_', '-')}", f"{saw}: {names}", do
    if emptied := some(volumes.emptied(seen)):
        saw = f"these had the policy Delete, so they may come back without their data: {emptied}"
        yield "volumes-emptied", saw, "check your storage; if the data is gone, undelete only the claims"
    if doomed := [one.id.name for one in volumes.endangered(seen)]:
        patch = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
        command = shlex.join(
            ("kubectl", "patch", "pv", *doomed, "--type=merge", "-p", patch, "--kubeconfig", kubeconfig)
        )
        saw = f"Kubernetes may delete the data of the volumes {some(doomed)} at any moment, if it has not begun"
        yield "retain", saw, f"the run first sets them to Retain, and leaves them so; to do that at once: {command}"


def _webhooks(seen: Sight) -> dict[str, list[admission.Webhook]]:
    """Return the webhooks that refuse requests while they do not answer, by their Service."""
    found = defaultdict(list)
    for one in seen.of_kind(*WEBHOOKS):
        for hook in (hook for hook in admission.fail_closed(Untrusted(one.body, str(one.id))) if hook.service):
            found[hook.service].append(hook)
    return found


def _ready_pods(target: Target, service: str) -> Command:
    namespace, _, name = service.partition("/")
    which = (f"--namespace={namespace}", f"--selector=kubernetes.io/service-name={name}")
    return clients.kubectl(
        target, "get", "endpointslices", *which, "-o", "jsonpath={.items[*].endpoints[*].conditions.ready}"
    )
