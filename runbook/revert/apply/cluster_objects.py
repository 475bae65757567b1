"""Look at the cluster through one host's kubectl, and parse what it prints."""

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode

from runbook.base.shell import Script, load
from runbook.base.untrusted import ParseError
from runbook.hosts.programs import clients
from runbook.hosts.programs.commands import script
from runbook.plan.object_name import ObjectName
from runbook.plan.plan import Plan
from runbook.plan.repairs import Revert, Undelete
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.revert.parcel import parcel, scopes
from runbook.revert.parcel.item import NAMESPACE, ObjectId, ParcelItem, id_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json


def _load_with(name: str, *functions: str) -> Script:
    return Script(f"undelete.{name}", "".join(load(__file__, file) for file in (*functions, name)))


LOOK = _load_with("LOOK")
CHANGE = _load_with("CHANGE")
CREATE = _load_with("CREATE", "KEEP_RECORD")
UPDATE = _load_with("UPDATE", "KEEP_RECORD", "UPDATE_RECORDS")
LOOK_UPDATES = _load_with("LOOK_UPDATES", "UPDATE_RECORDS")
Ask = Callable[[Command], Result]
_WITH_GROUP = ("apiextensions.k8s.io", "apiregistration.k8s.io")
_PAGE_BYTES = 4 << 20
_FIRST_PAGE = 25


class Resource(NamedTuple):
    """A kind that the API server serves. ``name`` is the plural, with the group after a dot."""

    name: str
    api_version: str

    @property
    def in_etcd(self) -> str:
        """The kind's name in etcd, which has the group only for a custom resource."""
        plural, _, group = self.name.partition(".")
        return self.name if group in _WITH_GROUP else ObjectName(plural, group).built_in_kind or self.name

    def path(self, namespace: str, name: str = "") -> str:
        """Return the path of an object, or of a list."""
        root = "apis" if "/" in self.api_version else "api"
        within = f"namespaces/{namespace}" if namespace else ""
        return quote("/" + "/".join(filter(None, (root, self.api_version, within, self.name.partition(".")[0], name))))


@dataclass(frozen=True)
class LiveObject:
    """An object in the cluster. ``body`` may have only the metadata."""

    id: ObjectId
    body: Json = field(repr=False)

    def get(self, path: str) -> Any:
        """Return a field, such as ``spec.volumeName``; None if it is not set."""
        return field_at(self.body, tuple(path.split(".")))

    @property
    def uid(self) -> str:
        """Its UID."""
        return self.get("metadata.uid") or ""

    @property
    def owners(self) -> list[Json]:
        """Its references to owners."""
        return self.get("metadata.ownerReferences") or []

    @property
    def finalizers(self) -> list[str]:
        """Its finalizers."""
        return self.get("metadata.finalizers") or []


@dataclass
class ClusterObjects:
    """What one look has shown. ``created`` has the UIDs of this run's objects, by the items' words."""

    items: list[ParcelItem] = field(default_factory=list)
    created: dict[str, str] = field(default_factory=dict)
    served: dict[str, Resource] = field(default_factory=dict)
    live: dict[ObjectId, LiveObject] = field(default_factory=dict)
    expected: list[ParcelItem] = field(default_factory=list)
    """What should exist, although the run does not create it."""
    managers: dict[str, str] = field(default_factory=dict)
    unsure: set[str] = field(default_factory=set)
    """The words of the items whose line in ``created`` may be lost."""
    removing: set[str] = field(default_factory=set)
    """The UIDs of the new objects that the run has deleted, or is about to delete."""
    staying: dict[str, str] = field(default_factory=dict)
    """The names of the reasons for which the run has kept new objects after all, by their UIDs."""
    unfinished: list[str] = field(default_factory=list)
    """The objects that a partial revert has not put back."""

    def find_lasting(self, object_id: ObjectId) -> LiveObject | None:
        """Return an object, unless it or its namespace is being deleted."""
        live = self.live.get(object_id)
        namespace = self.live.get(ObjectId(NAMESPACE, "", object_id.namespace))
        is_dying = any(candidate and candidate.get("metadata.deletionTimestamp") for candidate in (live, namespace))
        return None if is_dying else live

    def find_created(self, item: ParcelItem) -> LiveObject | None:
        """Return an item's object, if this run has created it."""
        live = self.live.get(item.id)
        return live if live and live.uid == self.created.get(item.script_name) else None

    def of_kind(self, *kinds: str) -> list[LiveObject]:
        """Return the objects of these kinds."""
        return [live for live in self.live.values() if live.id.kind in kinds]


def undelete_entries(plan: Plan) -> list[Undelete]:
    """Return the plan's entries that undelete or revert."""
    return [entry for entry in plan.repair if isinstance(entry, Undelete)]


def revert_entries(plan: Plan) -> list[Revert]:
    """Return the plan's entries that revert."""
    return [entry for entry in plan.repair if isinstance(entry, Revert)]


def is_partial(plan: Plan) -> bool:
    """Return True if the plan goes on without objects that cannot be read or created."""
    return any(entry.partial for entry in undelete_entries(plan))


def host_of(plan: Plan, inputs: RunInputs) -> Target:
    """Return the host through whose API server the objects are created."""
    return Target(plan, inputs, plan.node(undelete_entries(plan)[0].via))


def is_asked(target: Target) -> bool:
    """Return True for the one host that the checks ask about the objects."""
    return target.name == host_of(target.plan, target.inputs).name


def asker_for(hosts: Hosts, target: Target) -> Ask:
    """Return the function that asks this host one question."""
    return lambda command: hosts.ask({target.name: [command]})[target.name][0]


def kubectl(target: Target) -> tuple[str, ...]:
    """Return kubectl with its flags, for the scripts."""
    return clients.kubectl_words(target, target.plan.timeouts.command)


def kubectl_in_lanes(target: Target) -> tuple[str, ...]:
    """Return kubectl for a script that runs several at once.

    Each works serially, so more threads only cost CPU. It builds a new client for each object, so it collects that
    garbage rarely, as long as it is small.
    """
    return ("env", "GOMAXPROCS=1", "GOGC=400", "GOMEMLIMIT=128MiB", *kubectl(target))


def look(target: Target, purpose: scopes.Purpose) -> Command:
    """Return the question for a run whose objects are on the host."""
    return replace(_look(target, target.run_dir, purpose, ""), secret_output=purpose in scopes.REMOVING)


def look_first(target: Target, items: Iterable[ParcelItem]) -> Command:
    """Return the question before a run. Its answer lacks the items."""
    return _look(target, "", "", "\n".join(scopes.lines(scopes.Purpose.CHECK, items)))


def look_at_run(target: Target, purpose: scopes.Purpose = scopes.Purpose.DELETION) -> Command:
    """Return the question for the items and the new UIDs, which lists no object. By default: all items to create."""
    return _look(target, target.run_dir, purpose, "none")


def look_at_updates(target: Target, tag: str, first: int = 1) -> Command:
    """Return the question for the updates of a revert, or for their undos, that have no record yet.

    It is asked in pages. ``first`` is the number of the first update on this page.
    """
    words = (target.run_dir, tag, str(first), *kubectl(target))
    question = script(LOOK_UPDATES, *words, timeout=target.plan.timeouts.restore, changes=False)
    next_page = partial(_look_at_next_page, target, tag, first)
    return replace(question, large_output=True, secret_output=True, sequel=next_page)


def _look_at_next_page(target: Target, tag: str, first: int, result: Result) -> Command | None:
    following = result.out.rpartition(f"{parcel.NEXT_PAGE}\t")[2].strip()
    return look_at_updates(target, tag, int(following)) if following.isdecimal() and int(following) > first else None


def _look(target: Target, *arguments: str) -> Command:
    return replace(
        script(LOOK, *arguments, *kubectl(target), timeout=3 * target.plan.timeouts.command, changes=False),
        large_output=True,
    )


def require_output(result: Result) -> str:
    """Return the output. Raises ParseError, which never quotes that."""
    if not result.ok:
        raise ParseError(replace(result, out="").tail(1) or f"kubectl has ended with the code {result.code}")
    return result.out


def parse_objects(text: str) -> ClusterObjects:
    """Parse the output of a look. Raises ParseError."""
    view = ClusterObjects()
    try:
        for line in filter(None, text.split("\n")):
            _parse_line(view, line.split("\t"))
    except ValueError, LookupError, TypeError, AttributeError:
        raise ParseError("the list of objects is cut off, or not what kubectl prints") from None
    return view


def _parse_line(view: ClusterObjects, fields: list[str]) -> None:
    match fields:
        case ["item", text]:
            item = parcel.parse_item(text)
            if item.left_out:
                view.expected.append(item)
            else:
                view.items.append(item)
        case ["fields", name, text]:
            view.managers[name] = text
        case ["created", script_name, *uid]:  # a crash of the host may have torn the line
            view.created[script_name] = "".join(uid)
        case ["unsure", script_name]:
            view.unsure.add(script_name)
        case ["removing", uid]:
            view.removing.add(uid)
        case ["staying", uid, reason]:
            view.staying[uid] = reason
        case ["unfinished", name]:
            view.unfinished.append(name)
        case ["named" | "templates", text]:
            view.live |= {name: LiveObject(name, body) for name, body in parse_live_objects(text).items()}
        case ["served", kind, name, version, _is_namespaced]:
            view.served[kind] = Resource(name, version)
        case ["meta" | "managers", *columns]:
            live = _parse_metadata(*columns)
            view.live.setdefault(live.id, live)
        case ["readiness", *columns, revision, ready, ephemeral]:
            live = _parse_metadata(*columns)
            live.body["metadata"]["labels"] = {"controller-revision-hash": revision}
            live.body["status"] = {"conditions": [{"type": "Ready", "status": ready}]}
            live.body["spec"] = {"volumes": [{"ephemeral": {}}] if ephemeral else []}
            view.live[live.id] = live
        case ["whole", text]:
            full_body = json.loads(text)
            full_body["metadata"].pop("managedFields", None)
            full_body.get("spec", {}).pop("template", None)  # with the line above, most of the memory
            view.live[id_of(full_body)] = LiveObject(id_of(full_body), full_body)
        case _:
            raise ValueError


def parse_live_objects(text: str) -> Mapping[ObjectId, Json]:
    """Parse what `kubectl get` prints as JSON: nothing, one object, or a list. Raises ValueError and LookupError."""
    document: Json = json.loads(text) if text.strip() else {"kind": "List", "items": []}
    bodies = (document["items"] or ()) if document["kind"] == "List" else [document]
    return {id_of(body): body for body in bodies}


def _parse_metadata(*columns: str) -> LiveObject:
    version, kind, namespace, name, uid, created, deleted, finalizers, owners, *more = columns
    meta: Json = {"namespace": namespace, "name": name, "uid": uid}
    meta |= {"creationTimestamp": created, "deletionTimestamp": deleted}
    meta |= {"finalizers": json.loads(finalizers or "[]"), "ownerReferences": json.loads(owners or "[]")}
    if any(more):
        meta["managedFields"] = json.loads(more[0])
    body = {"apiVersion": version, "kind": kind, "metadata": meta}
    return LiveObject(id_of(body), body)


def list_objects(ask: Ask, target: Target, path: str, revision: int = 0) -> Iterator[Json]:
    """Yield the objects of a list, which is read in pages: as of a revision, or as it is now. Raises ParseError."""
    start: Json = {"resourceVersion": revision, "resourceVersionMatch": "Exact"} if revision else {}
    limit = _FIRST_PAGE
    while True:
        arguments = (*kubectl(target), "get", "--raw", f"{path}?{urlencode({'limit': limit, **start})}")
        result = ask(Command(arguments, target.plan.timeouts.command, changes=False, large_output=True))
        if not revision and result.code == 1 and "(NotFound)" in result.err:  # that version is not served
            return
        text = require_output(result)
        try:
            page = json.loads(text)
        except ValueError:
            if limit <= _FIRST_PAGE:
                raise ParseError(f"the API server's answer to {path} is not JSON") from None
            limit = _FIRST_PAGE  # these objects are so much larger than the earlier ones that the answer was cut
            continue
        for body in page["items"] or ():
            yield {"apiVersion": page["apiVersion"], "kind": page["kind"].removesuffix("List"), **body}
        if not page["metadata"].get("continue"):
            return
        start = {"continue": page["metadata"]["continue"]}
        limit = min(2000, 1 + limit * _PAGE_BYTES // len(text))
