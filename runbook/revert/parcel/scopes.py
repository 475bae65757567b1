"""What each look at the cluster lists. A step that concerns no object asks the API server nothing."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from enum import StrEnum
from typing import NamedTuple, assert_never

from runbook.revert.parcel.item import (
    API_SERVICE,
    BINDINGS,
    CLAIM,
    CRON_JOB,
    JOB,
    LEASE,
    NAMESPACE,
    POD,
    REFERRING_KINDS,
    REMOVE,
    ROLLING_KINDS,
    SERVICE,
    SERVICE_ACCOUNT,
    UPDATE,
    VOLUME,
    WEBHOOKS,
    ParcelItem,
    is_gate,
    kind_with_group,
)
from runbook.snapshots.etcd_files.objects.order import Wave

ALL = "*"
_MAX_SINGLE_NAMESPACES = 3
"""Up to so many namespaces are listed one by one."""


class Purpose(StrEnum):
    """Why the cluster is looked at."""

    CHECK = "check"
    VOLUMES = "volumes"
    DELETION = "deletion"
    BASE = "base"
    ACCOUNTS = "accounts"
    REST = "rest"
    OWNERS = "owners"
    STATUS = "status"
    MANAGERS = "managers"
    LIMITS = "limits"
    WORK = "work"
    UNDO = "undo"
    UPDATED = "updated"
    STUCK_PODS = "stuck-pods"
    GATES = "gates"
    NEW = "new"
    NEIGHBOURS = "neighbours"


REMOVING = (Purpose.GATES, Purpose.NEW, Purpose.NEIGHBOURS)
"""These looks show the whole objects that a revert deletes. The last one also shows what may need those objects."""


class Scope(NamedTuple):
    """A kind in a namespace; "" for all of them. Unless ``in_full`` is set, only some metadata leaves the host."""

    kind: str
    namespace: str = ""
    in_full: bool = False
    optional: bool = False
    """A kind that cannot be listed is left out, so that another team's broken webhook stops no undo."""
    managers: bool = False
    """The metadata has the field managers too."""
    readiness: bool = False
    """Only the pods that have a revision, each with that revision, its readiness, and its ephemeral volumes."""
    templates: bool = False
    """The whole objects, which keep their pod templates."""

    @property
    def depth(self) -> str:
        """Its word for ``look.sh``."""
        if self.optional:
            return "optional"
        if self.managers:
            return "managers"
        if self.templates:
            return "templates"
        if self.readiness:
            return "readiness"
        return "whole" if self.in_full else "meta"


def scopes_for(purpose: Purpose, item: ParcelItem) -> list[Scope]:
    """Return what a look needs for this item; nothing if it does not concern the item."""
    kind, namespace, _ = item.id
    if item.left_out:
        return [Scope(kind, namespace)] if purpose is Purpose.WORK else []
    if item.change == REMOVE:
        return _scopes_for_removal(purpose, item)
    if item.change:
        return _scopes_for_update(purpose, item)
    object_scope = Scope(kind, namespace, in_full=kind in (NAMESPACE, CLAIM, VOLUME))
    in_full = object_scope._replace(in_full=True)
    volumes = [Scope(VOLUME, in_full=True)] if item.volume else []
    claims = [Scope(CLAIM, item.claim[0], in_full=True)] if item.claim else []
    owners = [Scope(kind_with_group(owner), namespace) for owner in item.owners]
    aggregated = [Scope(API_SERVICE, in_full=True)] if kind == NAMESPACE else []
    is_base = Wave(item.wave).place < Wave.CUSTOM.place
    match purpose:
        case Purpose.CHECK:
            shared = [NAMESPACE, *WEBHOOKS]
            if item.addresses:
                shared.append(SERVICE)
            return [
                object_scope,
                *volumes,
                *claims,
                *owners,
                *aggregated,
                *(Scope(shared_kind, in_full=True) for shared_kind in shared),
            ]
        case Purpose.VOLUMES:
            return [object_scope, *volumes, Scope(NAMESPACE, in_full=True)] if volumes or claims else []
        case Purpose.DELETION:
            return [object_scope, *claims, *aggregated]
        case Purpose.BASE:
            return [object_scope, *volumes] if is_base and not item.is_helm_revision else []
        case Purpose.ACCOUNTS:
            return [Scope(SERVICE_ACCOUNT, namespace, in_full=True)] if item.additions else []
        case Purpose.REST:
            return [] if is_base or item.wave == Wave.CLAIM_LIMITS else [object_scope]
        case Purpose.OWNERS:
            return [object_scope, *owners, *claims] if owners or claims else []
        case Purpose.STATUS:
            schedules = [
                owner_scope._replace(in_full=True)
                for owner_scope in owners
                if (kind, owner_scope.kind) == (JOB, CRON_JOB)
            ]
            return [in_full, *schedules] if schedules or item.current_revision else []
        case Purpose.MANAGERS:
            return [Scope(kind, namespace, managers=True)] if item.managers else []
        case Purpose.LIMITS:
            if item.wave == Wave.CLAIM_LIMITS:
                return [Scope(kind, namespace, managers=True), *owners]
            return [object_scope, *volumes] if item.over_limit else []
        case Purpose.WORK:
            if volumes or claims or item.available or item.outdated:
                return [in_full, *volumes, *claims]
            return [object_scope] if item.part else []
        case Purpose.UNDO:  # an object without a namespace may have dependents in any
            below = [Scope(ALL, namespace)]
            if kind == NAMESPACE:
                below = [Scope(ALL, item.id.name), Scope(LEASE, item.id.name, in_full=True), Scope(ALL, optional=True)]
            with_managers = object_scope._replace(managers=not (object_scope.in_full or item.part))
            return [with_managers, *below, Scope(VOLUME, in_full=True)]
        case Purpose.UPDATED | Purpose.STUCK_PODS | Purpose.GATES | Purpose.NEW | Purpose.NEIGHBOURS:
            return []
        case _:
            assert_never(purpose)


def _scopes_for_update(purpose: Purpose, item: ParcelItem) -> list[Scope]:
    """Return the same for an object that a revert does not create. No step that creates or deletes may see it."""
    workload = Scope(item.id.kind, item.id.namespace, in_full=True)
    if purpose in (Purpose.STUCK_PODS, Purpose.WORK) and item.may_have_stuck_pods:
        return [workload, Scope(POD, item.id.namespace, readiness=True)]
    if purpose is Purpose.WORK and item.change == UPDATE and (item.available or item.id.kind in ROLLING_KINDS):
        return [workload]
    has_managers = item.managers or item.replaced_managers
    if purpose is Purpose.MANAGERS and has_managers:
        return [Scope(item.id.kind, item.id.namespace, managers=True)]
    return [Scope(item.id.kind, item.id.namespace)] if purpose is Purpose.UPDATED else []


def _scopes_for_removal(purpose: Purpose, item: ParcelItem) -> list[Scope]:
    """Return the same for an object that a revert deletes. The object itself is read by its name.

    An object without a namespace may have dependents in any, and that list is too long to ask for.
    """
    kind, namespace, _ = item.id
    if purpose is Purpose.NEIGHBOURS:
        if is_gate(kind):
            return [Scope(NAMESPACE)]
        users = REFERRING_KINDS if namespace else BINDINGS
        dependents = [Scope(ALL, namespace, optional=True)] if namespace else []
        return [Scope(NAMESPACE), *dependents, *(Scope(user, namespace, templates=True) for user in users)]
    if purpose is (Purpose.GATES if is_gate(kind) else Purpose.NEW):
        return [Scope(NAMESPACE), *(Scope(kind_with_group(owner), namespace) for owner in item.owners)]
    return []


def lines(purpose: Purpose, items: Iterable[ParcelItem]) -> Iterator[str]:
    """Yield the calls of kubectl that a look at these items needs."""
    return format_calls(purpose, (scope for item in items for scope in scopes_for(purpose, item)))


def format_calls(purpose: Purpose, needed: Iterable[Scope]) -> Iterator[str]:
    """Yield one line for each call of kubectl: the depth, the kinds, and the namespace."""
    wanted = set(needed)
    if purpose is Purpose.WORK:  # somebody may have suspended one for this run
        wanted.update(Scope(kind, in_full=True) for kind in WEBHOOKS)
    if len({scope.namespace for scope in wanted} - {""}) > _MAX_SINGLE_NAMESPACES:
        wanted = {scope._replace(namespace="") for scope in wanted}
    calls = defaultdict(list)
    for scope in sorted(wanted):
        calls[scope.depth, scope.namespace].append(scope.kind)
    for (depth, namespace), kinds in sorted(calls.items()):
        yield f"{depth}\t{','.join(kinds)}\t{namespace}"
