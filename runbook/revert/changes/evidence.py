"""Tell who has made one write, from the value that it puts and the value that it replaces.

The log does not name a writer. A value shows its field managers, each with the time of its last change. A deletion has
no value, so only the deleted object's last value says anything, and only if the log still has that value.
"""

from collections.abc import Container, Sequence
from enum import Enum, auto
from functools import lru_cache
from typing import NamedTuple

from runbook.plan.deployment_tools import HELM, KUBERNETES_MANAGERS, PULUMI, find_tool
from runbook.revert.changes.change import Application
from runbook.revert.changes.contents import is_scaling
from runbook.revert.changes.metadata import FieldManager, Metadata, is_same_content, parse_metadata
from runbook.revert.changes.values import ReadValue, list_values
from runbook.revert.merge.marks import RUNBOOK_MANAGER
from runbook.snapshots.etcd_files.format.object_names import kind_of, parts_of
from runbook.snapshots.etcd_files.objects.controlled import is_made_by
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent

_MAX_MANAGER_AGE = 60
"""Seconds. A field manager with an older time has not made the write. Removing a field does not renew any time."""
_SAME_MOMENT = 2
"""Seconds by which a field manager's time can precede the Lease renewal before its write."""
_KINDS_OF_CONTROLLERS = frozenset(
    [
        *("pods", "replicasets", "controllerrevisions", "endpoints", "endpointslices", "nodes", "csinodes", "ranges"),
        *("ipaddresses", "volumeattachments", "certificatesigningrequests", "csistoragecapacities", "resourceslices"),
        "other",
    ]
)
"""These count as a controller's work, unless a deployment tool has written them. ``other`` is not an object."""
_IN_EVERY_NAMESPACE = (("serviceaccounts", "default"), ("configmaps", "kube-root-ca.crt"))
_APPLICATION_MARKS = {
    HELM: ("meta.helm.sh/release-namespace", "meta.helm.sh/release-name"),
    "Flux": ("kustomize.toolkit.fluxcd.io/namespace", "kustomize.toolkit.fluxcd.io/name"),
    "kapp": ("kapp.k14s.io/app",),
}
"""The labels or annotations with which a tool marks the objects of one release or application."""
_ARGO_CD = "Argo CD"
SCALER = "scale"
"""The writer of a scaling that has left no manager. The API server records none if nobody manages the replicas."""
APPLY_SET = "ApplySet"
_APPLY_SET_LABELS = ("applyset.kubernetes.io/part-of", "applyset.kubernetes.io/id")
"""The label of an ApplySet's objects, and that of its parent."""
_BUILT_IN_MANAGERS = (*KUBERNETES_MANAGERS, "clusterrole-aggregation-controller", "api-priority-and-fairness-config-")
"""How the names of Kubernetes' own field managers begin."""
INSTANCE_LABEL = "app.kubernetes.io/instance"


class WriteOrigin(Enum):
    """What a write is, as far as it can be told without the writes around it."""

    CHANGE = auto()
    CONSEQUENCE = auto()
    """A status update, or the work of Kubernetes' own controllers."""
    OPERATOR = auto()
    """A write of a custom resource that no deployment tool has made."""


class WriteEvidence(NamedTuple):
    """What one write shows about who has made it.

    ``manager`` is "" if the writer is unknown. ``metadata`` is that of the written or the deleted object.
    """

    origin: WriteOrigin
    manager: str = ""
    metadata: Metadata = Metadata()
    time: int = 0
    """The time that the API server has recorded for the manager; 0 if there is none."""

    @property
    def applications(self) -> frozenset[Application]:
        """The releases, applications and ApplySets that the object belongs to, by its marks."""
        marks = self.metadata.marks
        found = {
            tool: "/".join(marks.get(name, "") for name in names)
            for tool, names in _APPLICATION_MARKS.items()
            if marks.get(names[-1])
        }
        if tracking_id := marks.get("argocd.argoproj.io/tracking-id"):
            found[_ARGO_CD] = tracking_id.partition(":")[0]
        elif _ARGO_CD in _list_tools(self.metadata):  # many others set the label that Argo CD tracks by default
            found[_ARGO_CD] = marks.get("argocd.argoproj.io/instance") or marks.get(INSTANCE_LABEL, "")
        found[APPLY_SET] = next(filter(None, map(marks.get, _APPLY_SET_LABELS)), "")
        return frozenset((tool, name) for tool, name in found.items() if name)

    @property
    def release(self) -> str:
        """NAMESPACE/NAME of the object's Helm release; "" if it has none."""
        return dict(self.applications).get(HELM, "")

    @property
    def application(self) -> Application | None:
        """The application that the writer has deployed. Another tool's marks say nothing about the writer."""
        names = dict(self.applications)
        tool = APPLY_SET if APPLY_SET in names and self._manages_apply_set_label() else find_tool(self.manager)
        return (tool, names[tool]) if tool in names else None

    def _manages_apply_set_label(self) -> bool:
        """An ApplySet can have any field manager, and `kubectl scale` can have the same name."""
        return any((one.name, one.time) == (self.manager, self.time) for one in _list_appliers(self.metadata))


class Witness:
    """Examines the writes of one log. ``reverted_writes`` are runbook's, by their UIDs and revisions.

    The revision 0 stands for an object's creation.
    """

    def __init__(self, read_value: ReadValue, reverted_writes: Container[tuple[str, int]] = ()) -> None:
        self._reverted_writes = reverted_writes
        self.log_began_at = 0
        """The time of the log's first write."""
        self._read_value = read_value
        self._read_metadata = lru_cache(maxsize=1024)(self._parse_metadata)

    def examine(self, event: LogEvent) -> WriteEvidence:
        """Return what the log shows about a write."""
        return self._examine_deletion(event) if event.verb in DELETION_VERBS else self._examine_put(event)

    def _parse_metadata(self, entry: int, key: bytes) -> Metadata | None:
        return parse_metadata(self._read_value(entry, key)) if entry else None

    def _examine_deletion(self, event: LogEvent) -> WriteEvidence:
        previous = self._read_metadata(event.previous_entry, event.key)
        marked = self._read_metadata(event.entry, event.key) if event.verb == "terminate" else None
        metadata = marked or previous or Metadata()
        kind = kind_of(event.key)
        is_later_step = previous is not None and previous.is_terminating
        is_controllers_kind = kind in _KINDS_OF_CONTROLLERS and kind != "nodes" and not _list_tools(metadata)
        is_api_servers = {manager.name for manager in metadata.managers} == {"kube-apiserver"} and _is_custom(kind)
        if is_later_step or is_controllers_kind or is_api_servers or is_made_by(kind, list(metadata.owners)):
            return WriteEvidence(WriteOrigin.CONSEQUENCE, "", metadata)
        return WriteEvidence(
            WriteOrigin.OPERATOR if _is_operators_record(kind, metadata) else WriteOrigin.CHANGE, "", metadata
        )

    def _examine_put(self, event: LogEvent) -> WriteEvidence:
        metadata = self._read_metadata(event.entry, event.key) or Metadata()
        kind = kind_of(event.key)
        if kind in _KINDS_OF_CONTROLLERS and not _list_tools(metadata):
            return WriteEvidence(WriteOrigin.CONSEQUENCE, "", metadata)
        writer = self._find_writer(event, metadata)
        is_in_run = any(manager.name == RUNBOOK_MANAGER for manager in metadata.managers)
        if is_in_run and writer.name == "kubectl" and not writer.subresource:
            writer = writer._replace(name=RUNBOOK_MANAGER)  # a run uses `kubectl apply set-last-applied`
        if (metadata.uid, 0 if event.verb == "create" else event.revision) in self._reverted_writes:
            writer = FieldManager(RUNBOOK_MANAGER, writer.time, "")
        if find_tool(writer.name) == PULUMI:
            writer = writer._replace(name="pulumi-kubernetes")  # each object's manager has a random suffix
        previous = self._read_metadata(event.previous_entry, event.key) or metadata
        is_status_update = writer.subresource == "status" and previous.content == metadata.content
        if is_status_update or _is_by_kubernetes(event, writer) or self._leaves_content(event):
            origin = WriteOrigin.CONSEQUENCE
        elif find_tool(writer.name) or writer in _list_appliers(metadata):
            origin = WriteOrigin.CHANGE
        elif kind in _KINDS_OF_CONTROLLERS:
            origin = WriteOrigin.CONSEQUENCE
        elif (writer.name and _is_custom(kind)) or _is_operators_record(kind, metadata):
            origin = WriteOrigin.CHANGE if _takes_deployed_field(metadata, previous) else WriteOrigin.OPERATOR
        else:
            origin = WriteOrigin.CHANGE
        return WriteEvidence(origin, writer.name, metadata, writer.time)

    def _find_writer(self, event: LogEvent, metadata: Metadata) -> FieldManager:
        """Return the field manager that has written a value."""
        managers = [manager for manager in metadata.managers if manager.name != "before-first-apply"]
        if previous := self._read_metadata(event.previous_entry, event.key):
            has_scaled = metadata.generation != previous.generation and metadata.managers == previous.managers
            if has_scaled and not any(one.is_scaler for one in managers) and is_scaling(event, self._read_value):
                return FieldManager(SCALER, 0, "scale")
            return _find_later_writer(metadata._replace(managers=tuple(managers)), previous, event.time)
        earliest = event.time - _MAX_MANAGER_AGE
        if event.verb != "create":  # a time from before the log is that of an earlier write
            earliest = max(earliest, min(self.log_began_at, event.time) - _SAME_MOMENT)
        return _choose_newest([manager for manager in managers if manager.time > max(0, earliest)])

    def _leaves_content(self, event: LogEvent) -> bool:
        if not event.previous_entry:
            return False
        before, after = (self._read_value(entry, event.key) for entry in (event.previous_entry, event.entry))
        return is_same_content(before, after)


_UNKNOWN_WRITER = FieldManager("", 0, "")


def _find_later_writer(metadata: Metadata, previous: Metadata, written_at: int) -> FieldManager:
    """Return the field manager that has written a value, given the value that it replaces."""
    known_times = {(manager.name, manager.time) for manager in previous.managers}
    timed = [manager for manager in metadata.managers if manager.time]
    if renewed := [manager for manager in timed if (manager.name, manager.time) not in known_times]:
        return _choose_newest(renewed)

    # The writer has written twice in one second, has scaled, or has only removed fields.
    if gainers := _find_extra_fields(metadata, previous):
        # runbook's mark has no time. Nor have the earlier managers that it gives back, but those have not written.
        writers = [one for one in gainers if one.time or one.is_scaler or one.name == RUNBOOK_MANAGER]
        return _choose_newest(writers)
    if losers := _find_extra_fields(previous, metadata):  # anybody can remove a manager's field
        is_status = all(manager.subresource == "status" for manager in losers)
        return _UNKNOWN_WRITER._replace(subresource="status" if is_status else "")
    if metadata.replicas != previous.replicas and (scalers := [one for one in metadata.managers if one.is_scaler]):
        return _choose_newest(scalers)
    just_now = [manager for manager in timed if manager.time > written_at - _SAME_MOMENT]
    if metadata.generation != previous.generation:
        return _choose_newest([manager for manager in just_now if manager.subresource != "status"])
    return _choose_newest([manager for manager in just_now if manager.subresource == "status"] or just_now)


def _find_extra_fields(metadata: Metadata, other: Metadata) -> list[FieldManager]:
    """Return the managers that have a field which they lack in the other version of the object."""
    return [
        manager
        for manager in metadata.managers
        if manager not in other.managers
        if manager.list_fields().difference(*(one.list_fields() for one in other.managers if one.name == manager.name))
    ]


def _choose_newest(managers: Sequence[FieldManager]) -> FieldManager:
    """Return the manager with the newest time, unless two tools have that time."""
    newest_time = max((manager.time for manager in managers), default=0)
    newest = [manager for manager in managers if manager.time == newest_time]
    writers = [manager for manager in newest if manager.subresource != "status"] or newest[:1]
    tools = {find_tool(manager.name) or manager.name for manager in writers}
    return writers[0] if len(tools) == 1 else _UNKNOWN_WRITER


def _is_by_kubernetes(event: LogEvent, writer: FieldManager) -> bool:
    """Return True for the work of Kubernetes' own controllers, and for the objects that a new cluster begins with."""
    is_new = event.verb != "update"
    if writer.name:
        return writer.name.startswith(_BUILT_IN_MANAGERS) or (is_new and writer.name == "kubeadm")
    kind, namespace, name = parts_of(event.key)
    is_controllers_account = (kind, namespace) == ("serviceaccounts", "kube-system")  # it has no field to manage
    return is_new and (is_controllers_account or (kind, name) in _IN_EVERY_NAMESPACE)


def _takes_deployed_field(metadata: Metadata, previous: Metadata) -> bool:
    """Return True if a write has changed or removed a field that a deployment tool had set."""
    if not _list_tools(previous) or previous.content == metadata.content:
        return False
    if any(find_tool(manager.name) for manager in _find_extra_fields(previous, metadata)):
        return True
    # If the API server drops a field that the definition lacks, the field stays with its manager.
    lost = _list_names(previous.content) - _list_names(metadata.content)
    deployed = (member for one in previous.managers if find_tool(one.name) for member in one.list_fields())
    return any(tuple(name[2:] for name in member if name.startswith("f:")) in lost for member in deployed)


def _list_names(content: object) -> set[tuple[str, ...]]:
    """Return the names that lead to each field, without the indexes of lists."""
    places = {tuple(step for step in place if isinstance(step, str)) for place, _ in list_values(content)}
    return {place[:length] for place in places for length in range(1, len(place) + 1)}


def _list_tools(metadata: Metadata) -> set[str]:
    tools = {tool for manager in metadata.managers if (tool := find_tool(manager.name))}
    return tools | {APPLY_SET} if _list_appliers(metadata) else tools


def _list_appliers(metadata: Metadata) -> list[FieldManager]:
    """Return the managers of an ApplySet's label. An owner's controller may only have copied the label."""
    if metadata.owners or not any(label in metadata.marks for label in _APPLY_SET_LABELS):
        return []
    labels = {("f:metadata", "f:labels", f"f:{label}") for label in _APPLY_SET_LABELS}
    return [manager for manager in metadata.managers if labels & manager.list_fields()]


def _is_custom(kind: str) -> bool:
    return "." in kind


def _is_operators_record(kind: str, metadata: Metadata) -> bool:
    return _is_custom(kind) and bool(metadata.managers) and not _list_tools(metadata)
