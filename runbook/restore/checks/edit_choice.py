"""Read what the choice of edits needs, and make that choice. Every dry run, restore and rollback does it here."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from typing import IO

from runbook.base.errors import Refused
from runbook.control_plane.checks.facts.host import bundled_control_plane
from runbook.control_plane.supervisors.encryption_keys import find_encryption_keys
from runbook.control_plane.supervisors.kubeadm import fit
from runbook.plan.edits import ChosenEdits
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.snapshots.comparison.protection.choice import choose_edits, list_candidates, list_idle_cron_jobs
from runbook.snapshots.comparison.protection.stored_objects import (
    NAMESPACES,
    EarlierData,
    RestoredObjects,
    StoredObject,
)
from runbook.snapshots.comparison.protection.transactions import PackedEdits, pack_edits
from runbook.snapshots.etcd_files.format.protobuf import parse_uid_and_creation
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.members.replaced_objects import ReplacedObjects, read_earlier_objects, read_replaced_objects


def choose_edits_for(snapshot: IO[bytes], plan: Plan, inputs: RunInputs, hosts: Hosts) -> PackedEdits:
    """Return the edits of this snapshot, given what the hosts have now. Nothing is changed."""
    try:
        with refusing_damage():
            restored = RestoredObjects(open_database(snapshot), partial(_read_keys, plan, inputs))
            candidates = list_candidates(restored)
            replaced, earlier = _read_evidence(restored, candidates, plan, inputs, hosts)
            idle = list_idle_cron_jobs(restored, datetime.now(UTC))
            planned, doubts = choose_edits(restored, candidates, replaced.values if replaced else None, earlier, idle)
    except Refused as error:
        return PackedEdits(ChosenEdits(failure=error.message))
    compared_with = replaced.member if replaced else ""
    return pack_edits(planned, ChosenEdits(doubts=tuple(doubts), compared_with=compared_with, idle=idle))


def _read_keys(plan: Plan, inputs: RunInputs) -> Sequence[EncryptionKey]:
    if not plan.fresh_hosts:
        return find_encryption_keys(plan, inputs.absent)
    control_plane = bundled_control_plane(plan)
    return fit.encryption_keys(control_plane) if control_plane else ()


def _read_evidence(
    restored: RestoredObjects, candidates: Sequence[StoredObject], plan: Plan, inputs: RunInputs, hosts: Hosts
) -> tuple[ReplacedObjects | None, list[EarlierData]]:
    """Return the candidates as the replaced data has them, and as the old data of earlier runs does."""
    if plan.fresh_hosts or not candidates:
        return None, []
    kube_system = restored.find(NAMESPACES, "kube-system")
    wanted = defaultdict(list)
    for stored in filter(None, (kube_system, *candidates)):
        wanted[restored.prefix_of_kind(stored.kind)].append(stored.key)
    members = [Target(plan, inputs, node) for node in plan.members if node.name not in inputs.absent]
    is_same_cluster = partial(_is_same_cluster, restored, kube_system)
    earlier: list[EarlierData] = [
        data
        for data in read_earlier_objects(members, hosts, wanted)
        if is_same_cluster({key: value for key, (_, value) in data.items()})
    ]
    return read_replaced_objects(members, hosts, wanted, is_same_cluster), earlier


def _is_same_cluster(
    restored: RestoredObjects, kube_system: StoredObject | None, values: Mapping[bytes, bytes]
) -> bool:
    """Return False for an empty cluster, and for one with another UID. Neither knows the snapshot's objects."""
    if kube_system is None or kube_system.key not in values:
        return bool(values)
    try:
        sides = [restored.decrypt(kube_system.key, value) for value in (kube_system.value, values[kube_system.key])]
    except Refused:
        return True  # each Job and CronJob is still recognised by its own UID
    return parse_uid_and_creation(sides[0]) == parse_uid_and_creation(sides[1])
