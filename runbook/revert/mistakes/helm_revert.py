"""Treat a Helm upgrade as one mistake: add a revision with the earlier chart and values, or say what to type.

Helm's next upgrade reuses the values of the deployed revision. So a revert of the objects alone would not last.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cached_property
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.base.pasting import format_command
from runbook.base.text import list_briefly
from runbook.plan import deployment_tools, note_ids
from runbook.revert.apply import deletion_advice
from runbook.revert.deletions import selection
from runbook.revert.merge import content, erasure
from runbook.revert.merge.kept_fields import describe_field
from runbook.revert.mistakes.reversal import Reversal, States, Versions
from runbook.revert.parcel import helm, roles
from runbook.revert.parcel.helm import Record, RecordError, Release
from runbook.revert.parcel.item import ReadObject, id_of
from runbook.revert.parcel.parcel import ParcelNote
from runbook.snapshots.etcd_files.format.object_names import kind_of, parts_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index, label
from runbook.snapshots.etcd_files.objects.order import Wave, wave_of

_CANNOT_GO_BACK = (note_ids.SIZE_KEPT, note_ids.VERSIONS_KEPT, note_ids.NOT_SCALED_DOWN, note_ids.POLICY_KEPT)
"""With the earlier value of such a field, the next upgrade would fail, or would endanger data."""
_RUN_BY_PEOPLE = (deployment_tools.HELM, "Terraform", "Pulumi", "kubectl", "runbook")
"""Any other writer of a record is a controller, which would deploy its own values again."""
_KINDS_WITH_DATA = (*deletion_advice.DATA_KINDS.values(), "statefulsets")
_SET_VALUES = "set the earlier values in your next `helm upgrade`"
_SHOWS_VALUES = "This command shows the earlier values"
_FLUX_LABEL = "helm.toolkit.fluxcd.io/name"


class NewRevision(NamedTuple):
    """A record that the run creates once the objects of its release are reverted."""

    record: Record
    superseded_keys: Sequence[bytes]
    task: Sequence[str]
    """If one of those objects is left alone after all: what that means, what to do, and a command."""


@dataclass
class HelmWork:
    """The records that the run creates, and what the responder must know."""

    revisions: list[NewRevision] = field(default_factory=list)
    notes: list[ParcelNote] = field(default_factory=list)


@dataclass(frozen=True)
class _Upgrade:
    """A release that the mistake has upgraded. ``present`` has its records as they are now, the newest last."""

    release: Release
    earlier: Record
    mistake: Record
    present: Sequence[Record]


def revert_releases(reversal: Reversal, states: States, read: ReadObject) -> HelmWork:
    """Decide about each release that the mistake has upgraded. This changes what ``reversal`` does to their records."""
    if states.is_after_restore:  # the records are lost work like any other
        return HelmWork()
    return _ReleaseReverter(reversal, states, read).revert_all()


class _ReleaseReverter:
    def __init__(self, reversal: Reversal, states: States, read: ReadObject) -> None:
        self._reversal = reversal
        self._states = states
        self._read = read
        self._work = HelmWork()

    def revert_all(self) -> HelmWork:
        releases = {*self._objects_by_release, *filter(None, map(helm.release_of_record, self._reversal.judged))}
        if not releases:
            return self._work
        states = self._states
        keys = [_list_record_keys(index, releases) for index in (states.wanted, states.expected, states.now)]
        upgrades = [self._find_upgrade(release, *(side[release] for side in keys)) for release in sorted(releases)]
        self._leave_records_alone({upgrade.release for upgrade in upgrades if upgrade})
        for upgrade in filter(None, upgrades):
            try:
                self._revert(upgrade)
            except RecordError:
                self._advise_rollback(upgrade, "runbook cannot read Helm's records")
        return self._work

    @cached_property
    def _objects_by_release(self) -> Mapping[Release, dict[bytes, Json]]:
        """The selected objects that Helm has deployed."""
        reversal = self._reversal
        bodies = {key: selection.read_or_empty(self._read, self._states.now, key) for key in reversal.kept}
        bodies |= {key: selection.read_or_empty(self._read, self._states.now, key) for key in reversal.already_back}
        bodies |= {key: versions.now for key, versions in reversal.updates.items()}
        bodies |= {key: conflict.request for key, conflict in reversal.conflicts.items()}
        objects: dict[Release, dict[bytes, Json]] = defaultdict(dict)
        for key, body in (bodies | reversal.deleted).items():
            if release := helm.release_of_object(body):
                objects[release][key] = body
        return objects

    def _find_upgrade(
        self, release: Release, before: Sequence[bytes], after: Sequence[bytes], now: Sequence[bytes]
    ) -> _Upgrade | None:
        """Return the upgrade, given the keys of the release's records in the three states; None if there was none.

        Helm writes a pending record before it changes any object, so the earlier state may have that record already.
        """
        if not (before and after):
            return None
        states = self._states
        try:
            earlier_records = [Record(key, self._read(states.wanted, key).body) for key in before]
            mistake = Record(after[-1], self._read(states.expected, after[-1]).body)
            present = [Record(key, self._read(states.now, key).body) for key in now]
        except Refused:
            saw = f"runbook cannot read the records of {_describe(release)}, so Helm may still have the mistake"
            command = format_command(t"helm history {release.name} -n {release.namespace}")
            self._work.notes.append(ParcelNote(note_ids.HELM_TASK, saw, "look for a bad upgrade", command=command))
            return None
        deployed = [record for record in earlier_records if record.status == helm.DEPLOYED]
        last_ended = max((record.revision for record in earlier_records if not record.is_pending), default=0)
        if not deployed or mistake.revision <= last_ended:
            return None
        return _Upgrade(release, deployed[-1], mistake, present)

    def _leave_records_alone(self, releases: Collection[Release]) -> None:
        """Take these releases' records out of the revert, because a release's history only grows."""
        reversal = self._reversal
        keys = {key for key in reversal.judged if helm.release_of_record(key) in releases}
        for selected in (reversal.updates, reversal.deleted, reversal.conflicts, reversal.kept, reversal.new):
            for key in keys:
                selected.pop(key, None)
        reversal.already_back = [key for key in reversal.already_back if key not in keys]

    def _revert(self, upgrade: _Upgrade) -> None:
        """Add the revision, or the task that takes its place. Raises RecordError."""
        if not upgrade.present:  # somebody has uninstalled it since
            return
        newest = upgrade.present[-1]
        if self._is_owned_by_controller(upgrade):
            why = "a controller such as Flux's owns the release"
            self._advise_values(upgrade, why, "correct the values where that controller reads them")
        elif newest.status == helm.DEPLOYED and newest.deploys_the_same(upgrade.earlier):
            return
        elif newest.revision != upgrade.mistake.revision or newest.status not in (helm.DEPLOYED, "failed"):
            self._advise_on_later_state(upgrade)
        elif not any(record.status == helm.DEPLOYED for record in upgrade.present):
            self._advise_rollback(upgrade, "none of its revisions is deployed")
        elif obstacle := self._find_obstacle(upgrade):
            self._advise_rollback(upgrade, obstacle)
        else:
            self._add_revision(upgrade)

    def _is_owned_by_controller(self, upgrade: _Upgrade) -> bool:
        metadata = upgrade.present[-1].body["metadata"]
        tools = {deployment_tools.find_tool(str(entry.get("manager"))) for entry in metadata.get("managedFields") or ()}
        objects = self._objects_by_release.get(upgrade.release, {}).values()
        has_flux_label = any(_FLUX_LABEL in (body["metadata"].get("labels") or ()) for body in objects)
        return bool(metadata.get("ownerReferences") or has_flux_label or (tools and tools.isdisjoint(_RUN_BY_PEOPLE)))

    def _find_obstacle(self, upgrade: _Upgrade) -> str:
        """Return why the release's objects will not match its earlier revision; "" if they will."""
        reversal = self._reversal
        states = self._states
        selected = self._objects_by_release.get(upgrade.release, {})
        if conflicts := list_briefly(label(key) for key in selected if key in reversal.conflicts):
            return f"these objects of the release are conflicts: {conflicts}"
        left_to_controllers = [keys for reason, keys in reversal.left_out.items() if reason != roles.UNREADABLE]
        unselected = []
        for key, kind in self._find_changed_keys(upgrade):
            if key in selected or any(key in keys for keys in left_to_controllers):
                continue
            earlier, now = (selection.read_or_empty(self._read, index, key) for index in (states.wanted, states.now))
            readable = [body for body in (earlier, now) if "kind" in body]
            if any(id_of(body).kind != kind for body in readable):
                continue
            if len(readable) < 2 or content.content_digest(earlier) != content.content_digest(now):
                unselected.append(label(key))
        return (
            f"the revert does not select these objects of the release: {list_briefly(unselected)}" if unselected else ""
        )

    def _find_changed_keys(self, upgrade: _Upgrade) -> Iterator[tuple[bytes, str]]:
        """Yield the keys that may belong to the objects which the upgrade has changed, each with the object's kind."""
        for kind, namespace, name in upgrade.earlier.list_objects_changed_by(upgrade.mistake):
            for key in self._keys_by_name.get(name, ()):
                if parts_of(key)[1] in ("", namespace or upgrade.release.namespace):
                    yield key, kind

    @cached_property
    def _keys_by_name(self) -> Mapping[str, set[bytes]]:
        keys = defaultdict(set)
        for index in (self._states.wanted, self._states.now):
            for key in index.live:
                keys[parts_of(key)[2]].add(key)
        return keys

    def _add_revision(self, upgrade: _Upgrade) -> None:
        release = upgrade.release
        earlier = upgrade.earlier
        record = helm.build_rollback(earlier, upgrade.present[-1], datetime.now(UTC))
        superseded = [(old, helm.supersede(old)) for old in upgrade.present if old.status == helm.DEPLOYED]
        hooks = earlier.list_rollback_hooks()

        task = (
            f"{_describe(release)} still has the bad values, because the run could not revert all of it",
            f"{_SET_VALUES}. {_SHOWS_VALUES}",
            _format_reading("values", upgrade),
        )
        self._work.revisions.append(NewRevision(record, [old.key for old, _ in superseded], task))
        for old, wanted in superseded:
            reverted = content.revert_fields(wanted, old.body, old.body, content.Circumstances())
            self._reversal.updates[old.key] = Versions(wanted, old.body, reverted.request, reverted.changed)
        saw = (
            f"{_describe(release)} gets the new revision {record.revision}, with the chart and the values of "
            f"revision {earlier.revision}"
        )
        self._work.notes.append(ParcelNote("helm-revision", saw))
        if hooks:
            saw = f"runbook does not run the rollback hooks of {_describe(release)}: {list_briefly(hooks)}"
            command = _format_reading("hooks", upgrade)
            self._work.notes.append(ParcelNote(note_ids.HELM_TASK, saw, "run them if you need them", command=command))
        if kept := list_briefly(self._describe_lasting_fields(release)):
            saw = f"the earlier values of {_describe(release)} can no longer be applied in full"
            do = f"the next `helm upgrade` must set values that keep these fields as they are: {kept}"
            self._work.notes.append(ParcelNote(note_ids.HELM_TASK, saw, do))

    def _describe_lasting_fields(self, release: Release) -> Iterator[str]:
        for key in self._objects_by_release.get(release, ()):
            for kept in self._reversal.kept.get(key, ()):
                if kept.reason in _CANNOT_GO_BACK:
                    yield f"{label(key)} ({describe_field(kept)})"

    def _advise_on_later_state(self, upgrade: _Upgrade) -> None:
        newest = upgrade.present[-1]
        if newest.revision == upgrade.mistake.revision and newest.is_pending:
            self._advise_rollback(
                upgrade, f"its revision {newest.revision} is {newest.status}", "once Helm has ended, "
            )
        else:
            why = f"its newest revision is {newest.revision} ({newest.status}), and a revert would undo that too"
            self._advise_values(upgrade, why, _SET_VALUES)

    def _advise_rollback(self, upgrade: _Upgrade, why: str, when: str = "") -> None:
        """Advise `helm rollback`, unless that may erase data, because it deletes what the upgrade has created."""
        if self._may_rollback_erase_data(upgrade):
            self._advise_values(upgrade, why, f"{when}{_SET_VALUES}")
            return
        do = (
            f"{when}let Helm go back. That overwrites all objects of the release, and deletes those that the upgrade "
            "has created, with their data"
        )
        self._add_task(upgrade, why, do, helm.format_rollback(upgrade.release, upgrade.earlier.revision))

    def _may_rollback_erase_data(self, upgrade: _Upgrade) -> bool:
        has_lasting_fields = any(self._describe_lasting_fields(upgrade.release))
        return has_lasting_fields or upgrade.release in self._releases_with_data_at_stake

    @cached_property
    def _releases_with_data_at_stake(self) -> set[Release | None]:
        """Helm takes all objects of a release back, also the conflicts and those that the revert does not select."""
        states = self._states
        releases: set[Release | None] = set()
        created = list(self._reversal.new.values())
        for key in states.now.live:
            is_new_custom_resource = wave_of(kind_of(key)) is Wave.CUSTOM and key not in states.wanted.live
            if not (kind_of(key) in _KINDS_WITH_DATA or is_new_custom_resource):
                continue
            now = selection.read_or_empty(self._read, states.now, key)
            if not (release := helm.release_of_object(now)):
                continue
            earlier = selection.read_or_empty(self._read, states.wanted, key)
            if "kind" not in earlier:
                created.append(now)
            elif _differs_in_protected_field(earlier, now):
                releases.add(release)
        owner_uids = deletion_advice.read_owner_uids(created, states.now, self._read)
        with_data = (body for body in created if deletion_advice.takes_data_along(body, owner_uids))
        return releases.union(map(helm.release_of_object, with_data))

    def _advise_values(self, upgrade: _Upgrade, why: str, do: str) -> None:
        self._add_task(upgrade, why, f"{do}. {_SHOWS_VALUES}", _format_reading("values", upgrade))

    def _add_task(self, upgrade: _Upgrade, why: str, do: str, command: str) -> None:
        saw = f"{_describe(upgrade.release)} still has the bad values, because {why}"
        self._work.notes.append(ParcelNote(note_ids.HELM_TASK, saw, do, command=command))


def _differs_in_protected_field(earlier: Json, now: Json) -> bool:
    return any(
        field_at(earlier, path) != field_at(now, path) for path, _ in erasure.find_protected_fields(earlier, now)
    )


def _list_record_keys(index: Index, releases: Collection[Release]) -> Mapping[Release, list[bytes]]:
    """Return the keys of each release's records, the newest last."""
    keys: dict[Release, list[bytes]] = {release: [] for release in releases}
    for key in index.live:
        if (release := helm.release_of_record(key)) and release in keys:
            keys[release].append(key)
    return {release: sorted(found, key=lambda key: Record(key, {}).revision) for release, found in keys.items()}


def _describe(release: Release) -> str:
    return f"the Helm release {release.namespace}/{release.name}"


def _format_reading(what: str, upgrade: _Upgrade) -> str:
    namespace, name = upgrade.release
    return format_command(t"helm get {what} {name} --revision {str(upgrade.earlier.revision)} -n {namespace}")
