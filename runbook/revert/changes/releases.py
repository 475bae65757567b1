"""Follow Helm's releases through a log, so that each install, upgrade, rollback or uninstall is one change.

Helm writes a record with a pending status, then its hooks and the chart's objects, and after any wait the record again.
It may first delete its oldest records. An uninstall begins with an update of the newest record, and ends by deleting
all records. Source: pkg/action and pkg/storage of Helm 3 and 4.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from runbook.plan.deployment_tools import HELM, find_tool
from runbook.revert.changes.change import Change
from runbook.revert.changes.evidence import INSTANCE_LABEL, Evidence
from runbook.revert.parcel.helm import parse_record_key
from runbook.snapshots.etcd_files.format.object_names import namespace_of
from runbook.snapshots.members.recovery.change_log import PAUSE_SECONDS
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent

_FINAL_STATUSES = ("deployed", "failed", "uninstalled")
type _Scope = tuple[str, str]
"""A namespace and the name of a release. "" stands for any."""


class Record(NamedTuple):
    """What the key of a release's record says, which is readable also if the record is encrypted."""

    namespace: str
    name: str
    version: int


def parse_record(key: bytes) -> Record | None:
    """Return the release and the version whose record has this key; None for any other key."""
    parsed = parse_record_key(key)
    return Record(*parsed[0], parsed[1]) if parsed else None


@dataclass
class _Operation:
    """One run of Helm. Unless it ``is_waiting``, it may have ended, and a pause ends it."""

    namespace: str
    name: str
    change: Change
    version: int = 0
    is_waiting: bool = False
    is_uninstall: bool = False
    last_time: int = 0
    keys: set[bytes] = field(default_factory=set)

    @property
    def release(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def scopes(self) -> list[_Scope]:
        return [(namespace, name) for namespace in (self.namespace, "") for name in (self.name, "")]

    def add(self, event: LogEvent) -> None:
        self.change.writes.append(event)
        self.keys.add(event.key)
        self.last_time = max(self.last_time, event.time)

    def has_paused(self, now: int) -> bool:
        return now - self.last_time > PAUSE_SECONDS


class Releases:
    """The runs of Helm that are under way. What they take never depends on any other change."""

    def __init__(self) -> None:
        self.changes: list[Change] = []
        self._open: dict[str, _Operation] = {}
        """By NAMESPACE/NAME."""
        self._in_scope: dict[_Scope, set[str]] = defaultdict(set)
        self._may_end: set[str] = set()
        """The open runs that may not be waiting. The others can be many, because a killed run waits forever."""
        self._now = 0

    def are_under_way(self, now: int) -> bool:
        """End the runs that are over at this time, and return True if any other is left."""
        if now != self._now:
            self._now = now
            runs = [run for release in self._may_end if (run := self._open.get(release)) and not run.is_waiting]
            self._may_end = {run.release for run in runs}
            for run in runs:
                if run.has_paused(now):
                    self._close(run)
        return bool(self._open)

    def add_record(self, record: Record, event: LogEvent, evidence: Evidence) -> Change:
        """Add a write of a record to the run that it continues or begins, and return the change of that run."""
        release = f"{record.namespace}/{record.name}"
        is_deletion = event.verb in DELETION_VERBS
        run = self._open.get(release)
        if run is None or _begins_another(run, record, event):
            change = Change(subject=record.name, applications={(HELM, release)})
            run = self._open[release] = _Operation(record.namespace, record.name, change)
            self.changes.append(change)
            for scope in run.scopes:
                self._in_scope[scope].add(release)
        run.add(event)
        self._may_end.add(release)
        if is_deletion:
            run.is_waiting = run.is_waiting and record.version != run.version
            return run.change

        if not run.change.manager:
            is_helm = not evidence.manager or find_tool(evidence.manager) == HELM
            run.change.manager = HELM if is_helm else evidence.manager
        status = evidence.metadata.marks.get("status", "")
        if record.version < run.version or status == "superseded":
            return run.change
        if not run.version:
            run.version = record.version
            run.change.subject = f"{record.name}.v{record.version}"
            run.is_uninstall = status == "uninstalling" or (not status and event.verb == "update")
        if status in _FINAL_STATUSES:
            self._close(run)
        # An encrypted record hides its status. If Helm goes on after an update of it, the next write follows at once.
        run.is_waiting = bool(status) or event.verb != "update"
        return run.change

    def add_object(self, event: LogEvent, evidence: Evidence) -> Change | None:
        """Add a write of another object to the run that has made it, and return that change; None if none has."""
        is_deletion = event.verb in DELETION_VERBS
        run = self._find_deleter(event, evidence) if is_deletion else self._find_writer(event, evidence)
        if run is None:
            return None
        run.add(event)
        run.is_waiting = True
        return run.change

    def _close(self, run: _Operation) -> None:
        del self._open[run.release]
        for scope in run.scopes:
            self._in_scope[scope].discard(run.release)

    def _find_writer(self, event: LogEvent, evidence: Evidence) -> _Operation | None:
        run = self._find_owner(event, evidence) if evidence.manager else None
        is_by_helm = HELM in evidence.manager.lower()  # also Flux's helm-controller, and Terraform's provider
        return run if run and (is_by_helm or evidence.manager == run.change.manager) else None

    def _find_deleter(self, event: LogEvent, evidence: Evidence) -> _Operation | None:
        """Helm deletes a hook after any wait, but a chart's objects directly after its other writes."""
        is_hook = "helm.sh/hook" in evidence.metadata.marks
        run = self._find_owner(event, evidence) if is_hook or HELM in evidence.applications else None
        if run is None or not (run.is_waiting or run.is_uninstall):
            return None
        return run if (is_hook and event.key in run.keys) or not run.has_paused(event.time) else None

    def _find_owner(self, event: LogEvent, evidence: Evidence) -> _Operation | None:
        """Return the run of the object's release. A hook does not name its release, so only one may be in question."""
        if release := evidence.applications.get(HELM):
            return self._open.get(release)
        namespace = namespace_of(event.key).decode(errors="replace")
        name = evidence.metadata.marks.get(INSTANCE_LABEL, "")
        releases = self._in_scope.get((namespace, name)) or self._in_scope[namespace, ""]
        return self._open[next(iter(releases))] if len(releases) == 1 else None


def _begins_another(run: _Operation, record: Record, event: LogEvent) -> bool:
    """Return True if a write of a record is not by the run that is open, which may have been killed."""
    if event.verb in DELETION_VERBS:
        return bool(run.version) and not run.is_uninstall
    return bool(run.version) and (record.version > run.version or event.verb == "create")
