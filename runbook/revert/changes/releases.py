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
from runbook.revert.changes.evidence import INSTANCE_LABEL, WriteEvidence
from runbook.revert.changes.manifests import Manifest
from runbook.revert.changes.values import ReadValue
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
    manifest: Manifest | None = None
    earlier_manifests: list[Manifest] = field(default_factory=list)
    """Those of the revision before it, and of the revisions that it has superseded."""
    last_entry: int = 0

    @property
    def release(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def scopes(self) -> list[_Scope]:
        return [(self.namespace, self.name), (self.namespace, ""), ("", self.name)]

    def add(self, event: LogEvent) -> None:
        self.change.writes.append(event)
        self.keys.add(event.key)
        self.last_entry = max(self.last_entry, event.entry)
        self.last_time = max(self.last_time, event.time)

    def has_paused(self, now: int) -> bool:
        return abs(now - self.last_time) > PAUSE_SECONDS

    def was_at_work(self, event: LogEvent, *, is_open: bool) -> bool:
        """Return True if a write lies within this run. An uninstall may begin by deleting an old hook."""
        first = self.change.writes[0]
        if event.entry < first.entry:
            is_just_before = self.is_uninstall and abs(first.time - event.time) <= PAUSE_SECONDS
            return is_just_before and self._has_hook(event.key)
        return event.entry < self.last_entry or (is_open and not self.has_paused(event.time))

    def _has_hook(self, key: bytes) -> bool:
        return self.manifest is not None and self.manifest.has_hook(key)

    def keeps(self, key: bytes) -> bool:
        """Return True if the manifest shows that Helm has no reason to delete an object."""
        return not self.is_uninstall and self.manifest is not None and bool(self.manifest.find_object(key))

    def explains(self, event: LogEvent) -> bool:
        """Return True if the manifests show that Helm had to make this write."""
        if self.manifest is None:
            return False
        if self._has_hook(event.key):
            return True
        text = self.manifest.find_object(event.key)
        if self.is_uninstall:
            return bool(text) and event.verb in DELETION_VERBS
        earlier_texts = (manifest.find_object(event.key) for manifest in self.earlier_manifests)
        if event.verb in DELETION_VERBS:
            return not text and any(earlier_texts)
        is_first_write = event.key not in self.keys
        return bool(text) and is_first_write and (event.verb == "create" or any(one != text for one in earlier_texts))


class Releases:
    """The runs of Helm that are under way. What they take never depends on any other change."""

    def __init__(self, read_value: ReadValue) -> None:
        self._read_value = read_value
        self._runs: list[_Operation] = []
        self._newest_manifests: dict[str, Manifest] = {}
        self._open: dict[str, _Operation] = {}
        """By NAMESPACE/NAME."""
        self._in_scope: dict[_Scope, set[str]] = defaultdict(set)
        self._may_end: set[str] = set()
        """The open runs that may not be waiting. The others can be many, because a killed run waits forever."""
        self._now = 0

    @property
    def changes(self) -> list[Change]:
        """One change for each run."""
        return [run.change for run in self._runs]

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

    def add_record(self, record: Record, event: LogEvent, evidence: WriteEvidence) -> Change:
        """Add a write of a record to the run that it continues or begins, and return the change of that run."""
        release = f"{record.namespace}/{record.name}"
        is_deletion = event.verb in DELETION_VERBS
        run = self._open.get(release)
        if run is None or _begins_another(run, record, event):
            change = Change(subject=record.name, applications={(HELM, release)})
            run = self._open[release] = _Operation(record.namespace, record.name, change)
            self._runs.append(run)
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
        manifest = Manifest(event, self._read_value)
        if record.version < run.version or status == "superseded":
            run.earlier_manifests.append(manifest)
            return run.change
        if not run.version:
            run.earlier_manifests += filter(None, [self._newest_manifests.get(release)])
            run.manifest = self._newest_manifests[release] = manifest
            run.version = record.version
            run.change.subject = f"{record.name}.v{record.version}"
            run.is_uninstall = status == "uninstalling" or (not status and event.verb == "update")
        if status in _FINAL_STATUSES:
            self._close(run)
        # An encrypted record hides its status. If Helm goes on after an update of it, the next write follows at once.
        run.is_waiting = bool(status) or event.verb != "update"
        return run.change

    def add_object(self, event: LogEvent, evidence: WriteEvidence) -> Change | None:
        """Add a write of another object to the run that has made it, and return that change; None if none has."""
        is_deletion = event.verb in DELETION_VERBS
        run = self._find_deleter(event, evidence) if is_deletion else self._find_writer(event, evidence)
        if run is None:
            return None
        run.add(event)
        run.is_waiting = True
        return run.change

    def claim(self, event: LogEvent) -> Change | None:
        """Add a write to the run whose manifests explain it, and return that change; None if there is no such run.

        Call this after the log's last write, because Helm writes the record of the earlier revision only at its end.
        """
        for run in reversed(self._runs):
            if run.was_at_work(event, is_open=self._open.get(run.release) is run) and run.explains(event):
                run.add(event)
                return run.change
        return None

    def _close(self, run: _Operation) -> None:
        del self._open[run.release]
        for scope in run.scopes:
            self._in_scope[scope].discard(run.release)

    def _find_writer(self, event: LogEvent, evidence: WriteEvidence) -> _Operation | None:
        run = self._find_owner(event, evidence) if evidence.manager else None
        is_by_helm = HELM in evidence.manager.lower()  # also Flux's helm-controller, and Terraform's provider
        return run if run and (is_by_helm or evidence.manager == run.change.manager) else None

    def _find_deleter(self, event: LogEvent, evidence: WriteEvidence) -> _Operation | None:
        """Helm deletes a hook after any wait, but a chart's objects directly after its other writes."""
        is_hook = "helm.sh/hook" in evidence.metadata.marks
        run = self._find_owner(event, evidence) if is_hook or evidence.release else None
        if run is None or not (run.is_waiting or run.is_uninstall) or run.keeps(event.key):
            return None
        return run if (is_hook and event.key in run.keys) or not run.has_paused(event.time) else None

    def _find_owner(self, event: LogEvent, evidence: WriteEvidence) -> _Operation | None:
        """Return the run of the object's release. A hook does not name its release.

        So if no manifest can show the hook, only one run may be in question.
        """
        if evidence.release:
            return self._open.get(evidence.release)
        namespace = namespace_of(event.key).decode(errors="replace")
        name = evidence.metadata.marks.get(INSTANCE_LABEL, "")
        releases = self._in_scope.get((namespace, name)) or self._in_scope[namespace, ""]
        run = self._open[next(iter(releases))] if len(releases) == 1 else None
        return None if run and run.manifest and run.manifest.is_readable else run


def _begins_another(run: _Operation, record: Record, event: LogEvent) -> bool:
    """Return True if a write of a record is not by the run that is open, which may have been killed."""
    if event.verb in DELETION_VERBS:
        return bool(run.version) and not run.is_uninstall
    return bool(run.version) and (record.version > run.version or event.verb == "create")
