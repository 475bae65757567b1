"""Send the requests of a revert to the API server as a dry run, which tests validation and admission."""

import gzip
import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from runbook.base.shell import load
from runbook.base.untrusted import ParseError
from runbook.hosts.programs.commands import script
from runbook.plan.step import Command, Target
from runbook.revert.apply import cluster_objects, updates, work
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.apply.updates import Update, UpdateState
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import DEFINITION, NAMESPACE, POD, SERVICE_ACCOUNT, ObjectId, id_of, with_last_applied
from runbook.revert.parcel.parcel import ObjectForm, compact_json
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

FEED = load(__file__, "FEED", "undelete.FEED")
_BATCH_BYTES = 8 << 20
_OBJECTS_PER_LANE = 100
_MAX_LANES = 8
_MAX_REASONS = 3
"""Each reason needs a request of its own."""
_NAMES = 'jsonpath={.apiVersion}{"\\t"}{.kind}{"\\t"}{.metadata.namespace}{"\\t"}{.metadata.name}{"\\n"}'


@dataclass
class Rehearsal:
    """The result of the dry run."""

    refused: dict[ObjectId, str] = field(default_factory=dict)
    """Each has the API server's reason; "" if that was not asked for."""
    conflicts: list[ObjectId] = field(default_factory=list)
    """These have changed since their data was read."""
    update_count: int = 0
    """How many objects still need their update."""


def rehearse(packed: bytes, cluster: ClusterObjects, ask: cluster_objects.Ask, target: Target) -> Rehearsal:
    """Test the parcel's updates and creations. ``cluster`` has the items to create. Raises ParseError."""
    all_updates = updates.parse_updates(parcel.read_update_lines(packed))
    definitions = [update.request for update in all_updates if update.id.kind == DEFINITION]
    # The dry run would judge a custom resource by the definition that the revert replaces.
    redefined = {f"{body['spec']['names']['kind']}.{body['spec']['group']}" for body in definitions}
    testable = {update.id: update for update in all_updates if update.id.kind not in redefined}
    rehearsal = Rehearsal(update_count=len(all_updates))

    failed = _find_refused("replace", {name: update.request for name, update in testable.items()}, ask, target)
    renewed = {}
    for update in _read_again([testable[name] for name in failed], ask, target):
        state = update.find_state()
        if state is UpdateState.PENDING:
            renewed[update.id] = update.renewal.request
            continue
        rehearsal.update_count -= 1
        if state is UpdateState.CONFLICT:
            rehearsal.conflicts.append(update.id)

    for verb, requests in (("replace", renewed), ("create", _find_creations(packed, cluster, redefined))):
        for name in _find_refused(verb, requests, ask, target):
            # A reason may quote the object.
            may_ask = name.kind != "Secret" and sum(map(bool, rehearsal.refused.values())) < _MAX_REASONS
            answer = ask(build_dry_run(target, verb, [_format_request(requests[name])])) if may_ask else None
            rehearsal.refused[name] = replace(answer, out="").tail(2) if answer else ""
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


def _find_refused(
    verb: str, requests: Mapping[ObjectId, Json], ask: cluster_objects.Ask, target: Target
) -> list[ObjectId]:
    accepted = set()
    for batch in _split_into_batches(map(_format_request, requests.values())):
        result = ask(build_dry_run(target, verb, batch))
        output = result.out if result.code == 1 else cluster_objects.require_output(replace(result, err=""))
        for line in output.splitlines():
            version, kind, namespace, name, *_ = *line.split("\t"), "", "", ""
            accepted.add(
                id_of({"apiVersion": version, "kind": kind, "metadata": {"namespace": namespace, "name": name}})
            )
    return [name for name in requests if name not in accepted]


def _read_again(stale: Sequence[Update], ask: cluster_objects.Ask, target: Target) -> Sequence[Update]:
    """Give each update the object as it is now. Any write makes a request stale, also one to the status."""
    live: dict[ObjectId, Json] = {}
    for batch in _split_into_batches(compact_json(update.request) for update in stale):
        try:
            live |= updates.parse_live_objects(cluster_objects.require_output(ask(build_reading(target, batch))))
        except (ValueError, LookupError) as error:
            raise ParseError(str(error) if isinstance(error, ParseError) else "kubectl has printed no JSON") from None
    return [replace(update, live=live.get(update.id, {})) for update in stale]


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
