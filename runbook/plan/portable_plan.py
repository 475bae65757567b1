"""A plan without the paths of the responder's machine, so that a colleague's checkout gives the same digest."""

from dataclasses import replace
from pathlib import Path
from urllib.parse import unquote

from runbook.plan.plan import NOT_FETCHED_PATH, Plan, RepairPlan, RestorePlan, Snapshot, Ssh
from runbook.plan.webhook import SecretFrom, Webhook


def make_portable(plan: Plan, *, content_known: bool) -> Plan:
    """Return the plan without what differs between responders' machines. The result is only good for a digest.

    ``content_known``: the digest has the snapshot's SHA-256, so that not even the name of a local file matters.
    """
    plan = replace(
        plan,
        nodes=tuple(replace(node, ssh=_portable_login(node.ssh)) for node in plan.nodes),
        workers=tuple(replace(worker, ssh=_portable_login(worker.ssh)) for worker in plan.workers),
        tools=replace(plan.tools, upload=plan.tools.upload and NOT_FETCHED_PATH),
        notify=tuple(map(_portable_webhook, plan.notify)),
    )
    if isinstance(plan, RestorePlan):
        newer_copies = tuple(replace(copy, source=without_directory(copy.source)) for copy in plan.newer_copies)
        older_copies = tuple(replace(copy, source=without_directory(copy.source)) for copy in plan.older_copies)
        snapshot = _portable_snapshot(plan.snapshot, content_known)
        return replace(plan, snapshot=snapshot, newer_copies=newer_copies, older_copies=older_copies)
    if isinstance(plan, RepairPlan):
        return replace(plan, repair=tuple(repair.with_local_files(without_directory) for repair in plan.repair))
    return plan


def is_local_source(source: str) -> bool:
    """Return True for a path or URL on the responder's machine."""
    return source.startswith("file://") or "://" not in source


def without_directory(source: str) -> str:
    """Return only the name and the options of a source on the responder's machine; any other source as it is."""
    if not is_local_source(source):
        return source
    location, separator, options = source.partition("?")
    path = unquote(location) if location.startswith("file://") else location
    return Path(path).name + separator + options


def _portable_login(ssh: Ssh) -> Ssh:
    return replace(ssh, identity_file=None, known_hosts_file=NOT_FETCHED_PATH)


def _portable_webhook(webhook: Webhook) -> Webhook:
    return replace(
        webhook,
        url_from=_portable_secret(webhook.url_from),
        headers_from=_portable_secret(webhook.headers_from),
        routing_key_from=_portable_secret(webhook.routing_key_from),
    )


def _portable_secret(secret: SecretFrom) -> SecretFrom:
    return replace(secret, file=Path(secret.file.name)) if secret.file else secret


def _portable_snapshot(snapshot: Snapshot, content_known: bool) -> Snapshot:
    snapshot = snapshot.literal or snapshot
    base = snapshot.base and _portable_snapshot(snapshot.base, content_known=False)
    snapshot = replace(snapshot, identity_file=None, base=base)
    if not is_local_source(snapshot.source):
        return snapshot
    recovery = snapshot.recovery and replace(snapshot.recovery, directory="", base="")
    source = "" if content_known else without_directory(snapshot.source)
    return replace(snapshot, source=source, path=NOT_FETCHED_PATH, store=None, recovery=recovery)
