"""Send the requests of a revert to the API server as a dry run, which tests validation and admission."""

import gzip
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import batched

from runbook.base.shell import load
from runbook.base.untrusted import ParseError
from runbook.hosts.programs.commands import script
from runbook.plan.step import Command, Target
from runbook.revert.apply import cluster_objects, updates, work
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.apply.refusals import NewGates, Refusal, list_busy_names, parse_refusal
from runbook.revert.apply.updates import UpdateState
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import (
    DEFINITION,
    NAMESPACE,
    POD,
    SERVICE_ACCOUNT,
    ObjectId,
    id_of,
    is_gate,
    with_last_applied,
)
from runbook.revert.parcel.parcel import ObjectForm, compact_json
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

FEED = load(__file__, "FEED", "undelete.FEED")
_BATCH_BYTES = 8 << 20
_OBJECTS_PER_LANE = 100
_MAX_LANES = 8
_MAX_REASONS = 3
"""Each reason needs a request of its own."""
_MAX_ATTEMPTS = 4
"""For an object that somebody writes all the time."""
_OBJECTS_PER_READING = 200
_NAMES = 'jsonpath={.apiVersion}{"\\t"}{.kind}{"\\t"}{.metadata.namespace}{"\\t"}{.metadata.name}{"\\n"}'


@dataclass
class Rehearsal:
    """The result of the dry run."""

    refused: dict[ObjectId, Refusal] = field(default_factory=dict)
    conflicts: dict[ObjectId, list[str]] = field(default_factory=dict)
    """These have changed since their data was read. Each has the fields with a third value."""
    update_count: int = 0
    """How many objects still need their update."""


def rehearse(packed: bytes, cluster: ClusterObjects, ask: cluster_objects.Ask, target: Target) -> Rehearsal:
    """Test the parcel's updates and creations. ``cluster`` has the items to create. Raises ParseError."""
    all_updates = [update for update in updates.read_updates(packed) if not update.restart_sources]
    definitions = [update.request for update in all_updates if update.id.kind == DEFINITION]
    # The dry run would judge a custom resource by the definition that the revert replaces.
    redefined = {f"{body['spec']['names']['kind']}.{body['spec']['group']}" for body in definitions}
    testable = {update.id: update for update in all_updates if update.id.kind not in redefined}
    rehearsal = Rehearsal(update_count=len(all_updates))

    failed, _ = _send("replace", {name: update.request for name, update in testable.items()}, ask, target)
    # Any write makes a request stale, also one to the status.
    live = dict(read_objects((testable[name].request for name in failed), ask, target))
    renewed = {}
    for update in (replace(testable[name], live=live.get(name, {})) for name in failed):
        state = update.find_state()
        if state is UpdateState.PENDING:
            renewed[update.id] = _without_version(update.renewal.request)
            continue
        rehearsal.update_count -= 1
        if state is UpdateState.CONFLICT:
            rehearsal.conflicts[update.id] = update.conflicting_fields

    gates = NewGates(_read_removed_gates(packed))
    for verb, requests in (("replace", renewed), ("create", _find_creations(packed, cluster, redefined))):
        refused = {name: requests[name] for name in _find_refused(verb, requests, ask, target)}
        for name in _find_refused_by_others(verb, refused, gates, ask, target):
            may_ask = len(rehearsal.refused) < _MAX_REASONS
            errors = _send(verb, {name: requests[name]}, ask, target)[1] if may_ask else ""
            rehearsal.refused[name] = Refusal() if list_busy_names(errors) else parse_refusal(name, errors)
    return rehearsal


def build_dry_run(target: Target, verb: str, objects: Sequence[str] = ()) -> Command:
    """Return the question that prints the name of each object which the API server would accept."""
    lanes = min(_MAX_LANES, 1 + len(objects) // _OBJECTS_PER_LANE)
    flags = ("--dry-run=server", "--validate=false", "--field-manager=runbook", "-o", _NAMES)
    return _feed(target, objects, lanes, verb, *flags)


def build_reading(target: Target, objects: Sequence[str] = ()) -> Command:
    """Return the question that prints these objects as they are now."""
    return _feed(target, objects, 1, "get", "--ignore-not-found", "-o", "jsonpath={@}")


def _feed(target: Target, objects: Sequence[str], lanes: int, *words: str) -> Command:
    timeout = target.plan.timeouts.restore
    kubectl = cluster_objects.kubectl_in_lanes(target)
    command = script(FEED, str(lanes), *kubectl, *words, timeout=timeout, changes=False)
    packed = gzip.compress("".join(f"{text}\n" for text in objects).encode(), 1, mtime=0)
    return replace(command, large_output=True, secret_output=True, input=packed)


def _format_request(request: Json) -> str:
    """Leave the last applied configuration out, because kubectl would put the whole object into that annotation."""
    return compact_json(with_last_applied(request, None))


def _without_version(request: Json) -> Json:
    """Return a request that kubectl completes with the newest resourceVersion, just before it sends the request."""
    metadata = {name: value for name, value in request["metadata"].items() if name != "resourceVersion"}
    return {**request, "metadata": metadata}


def _find_refused(
    verb: str, requests: Mapping[ObjectId, Json], ask: cluster_objects.Ask, target: Target
) -> list[ObjectId]:
    """Return the objects that the API server refuses. One that is written during each attempt stays untested."""
    refused: list[ObjectId] = []
    for _ in range(_MAX_ATTEMPTS):
        failed, errors = _send(verb, requests, ask, target)
        busy_names = list_busy_names(errors)
        requests = {name: requests[name] for name in failed if name.name in busy_names}
        refused += (name for name in failed if name not in requests)
    return refused


def _read_removed_gates(packed: bytes) -> list[Json]:
    words = {item.script_name for item in parcel.read_removed_items(packed) if is_gate(item.id.kind)}
    return [body for word, body in parcel.read_bodies(packed) if word in words] if words else []


def _find_refused_by_others(
    verb: str, refused: Mapping[ObjectId, Json], gates: NewGates, ask: cluster_objects.Ask, target: Target
) -> list[ObjectId]:
    """Return the refused objects, without those that a gate refuses which the run deletes first.

    An error need not name its object. So if only some errors are a gate's, each half of the objects is sent again.
    """
    if not (refused and gates.bodies):
        return list(refused)
    failed, errors = _send(verb, refused, ask, target)
    excused_count = gates.count_refusals(errors, failed)
    if not excused_count:
        return failed
    if excused_count >= len(failed):
        return []
    halves = ({name: refused[name] for name in half} for half in (failed[::2], failed[1::2]))
    return [name for half in halves for name in _find_refused_by_others(verb, half, gates, ask, target)]


def _send(
    verb: str, requests: Mapping[ObjectId, Json], ask: cluster_objects.Ask, target: Target
) -> tuple[list[ObjectId], str]:
    """Send one dry run for each object. Return the objects that have failed, and kubectl's errors."""
    accepted = set()
    errors = ""
    for batch in _split_into_batches(map(_format_request, requests.values())):
        result = ask(build_dry_run(target, verb, batch))
        output = result.out if result.code == 1 else cluster_objects.require_output(replace(result, err=""))
        errors += result.err
        for line in output.splitlines():
            version, kind, namespace, name, *_ = *line.split("\t"), "", "", ""
            accepted.add(
                id_of({"apiVersion": version, "kind": kind, "metadata": {"namespace": namespace, "name": name}})
            )
    return [name for name in requests if name not in accepted], errors


def read_objects(bodies: Iterable[Json], ask: cluster_objects.Ask, target: Target) -> Iterator[tuple[ObjectId, Json]]:
    """Yield those of these objects that exist, as they are now. Raises ParseError."""
    for some in batched(bodies, _OBJECTS_PER_READING, strict=False):
        for batch in _split_into_batches(map(compact_json, some)):
            output = cluster_objects.require_output(ask(build_reading(target, batch)))
            try:
                yield from cluster_objects.parse_live_objects(output).items()
            except ValueError, LookupError:
                raise ParseError("kubectl has printed no JSON") from None


def _split_into_batches(texts: Iterator[str]) -> Iterator[list[str]]:
    batch: list[str] = []
    size = 0
    for text in texts:
        batch.append(text)
        size += len(text)
        if size >= _BATCH_BYTES:
            yield batch
            batch = []
            size = 0
    if batch:
        yield batch


def _find_creations(packed: bytes, cluster: ClusterObjects, redefined: set[str]) -> dict[ObjectId, Json]:
    """Return the objects to create that need nothing which the run creates first.

    A Service is tested without its addresses, because it gets new ones if they are taken.
    """
    to_create = work.to_create(cluster)
    coming = {item.id for item in to_create}
    testable = {}
    for item in to_create:
        has_namespace = not item.id.namespace or cluster.find_lasting(ObjectId(NAMESPACE, "", item.id.namespace))
        is_defined = item.id.kind in cluster.served and item.id.kind not in redefined
        if has_namespace and is_defined and not item.part and item.id not in cluster.live:
            testable[item.script_name] = item
    requests = {}
    for word, rest in parcel.read_requests(packed, "body") if testable else ():
        form, _, text = rest.partition("\t")
        if word in testable and form == (ObjectForm.NEW_BOTH if testable[word].addresses else ObjectForm.EXACT):
            requests[testable[word].id] = json.loads(text)
    for name, body in list(requests.items()):
        account = ObjectId(SERVICE_ACCOUNT, name.namespace, str(field_at(body, ("spec", "serviceAccountName"))))
        if name.kind == POD and account in coming:
            del requests[name]
    return requests
