"""A plan without the paths of the responder's machine, so that a colleague's checkout gives the same digest."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from urllib.parse import unquote

from runbook.model.plan import NOWHERE, Plan, RepairPlan, RestorePlan, Snapshot, Ssh
from runbook.model.webhook import SecretFrom, Webhook


def portable(plan: Plan, *, content_known: bool) -> Plan:
    """Return a plan that is only good for a digest.

    ``content_known``: the digest has the snapshot's SHA-256, so that not even the name of a local file matters.
    """
    plan = replace(
        plan,
        nodes=tuple(replace(node, ssh=_login(node.ssh)) for node in plan.nodes),
        workers=tuple(replace(worker, ssh=_login(worker.ssh)) for worker in plan.workers),
        tools=replace(plan.tools, upload=plan.tools.upload and NOWHERE),
        notify=tuple(map(_webhook, plan.notify)),
    )
    if isinstance(plan, RestorePlan):
        newer = tuple(replace(copy, source=without_directory(copy.source)) for copy in plan.newer_copies)
        return replace(plan, snapshot=_snapshot(plan.snapshot, content_known), newer_copies=newer)
    if isinstance(plan, RepairPlan):
        return replace(plan, repair=tuple(repair.with_local_files(without_directory) for repair in plan.repair))
    return plan


def is_local(source: str) -> bool:
    """Return True for a path or URL on the responder's machine."""
    return source.startswith("file://") or "://" not in source


def without_directory(source: str) -> str:
    """Return only the name and the options of a source on the responder's machine; any other source as it is."""
    if not is_local(source):
        return source
    place, mark, options = source.partition("?")
    path = unquote(place) if place.startswith("file://") else place
    return Path(path).name + mark + options


def _login(ssh: Ssh) -> Ssh:
    return replace(ssh, identity_file=None, known_hosts_file=NOWHERE)


def _webhook(webhook: Webhook) -> Webhook:
    return replace(
        webhook,
        url_from=_secret(webhook.url_from),
        headers_from=_secret(webhook.headers_from),
        routing_key_from=_secret(webhook.routing_key_from),
    )


def _secret(secret: SecretFrom) -> SecretFrom:
    return replace(secret, file=Path(secret.file.name)) if secret.file else secret


def _snapshot(snapshot: Snapshot, content_known: bool) -> Snapshot:
    snapshot = snapshot.literal or snapshot
    base = snapshot.base and _snapshot(snapshot.base, content_known=False)
    snapshot = replace(snapshot, identity_file=None, base=base)
    if not is_local(snapshot.source):
        return snapshot
    recovery = snapshot.recovery and replace(snapshot.recovery, directory="", base="")
    source = "" if content_known else without_directory(snapshot.source)
    return replace(snapshot, source=source, path=NOWHERE, store=None, recovery=recovery)
