"""``runbook fleet schedule``: render a CronJob with one index for each cluster, and the objects that confine it."""

import hashlib
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from urllib.parse import urlsplit

from runbook import __version__
from runbook.backup.schedule.templating import fill
from runbook.base.errors import UsageError
from runbook.base.files import decode_text
from runbook.drill.schedule import KEYS_DIRECTORY, timing_faults
from runbook.plan.drill_plan import Drill
from runbook.plan.file.writer import format_scalar
from runbook.plan.fleet_plan import Inventory
from runbook.plan.plan import StoreLocation


def render(inventory: Inventory, verb: str) -> str:
    """Return the manifests for ``verb``, drill or verify. Raises UsageError with all faults."""
    if faults := list(_find_faults(inventory, verb)):
        raise UsageError("\n".join(f"{inventory.file}: {fault}" for fault in faults), reference="schedule-invalid")
    schedule = inventory.schedule
    count = len(inventory.clusters)
    stores = [cluster.drill.store for cluster in inventory.clusters]
    if verb == "drill":
        stores.append(inventory.evidence)
    name = f"{verb}-{inventory.name}"  # short: with the Job's time and the index, it must fit into a host name
    values = asdict(schedule) | {
        "version": __version__,
        "fleet": inventory.name,
        "verb": verb,
        "name": name,
        "config": f"{name}-{hashlib.sha256(inventory.text).hexdigest()[:10]}",
        "inventory": decode_text(inventory.text),
        "count": count,
        "max_failed": min(schedule.max_failed, count),
        "deadline": max(1, int(schedule.deadline)),
        "secret": schedule.secret or None,
        "keys": schedule.keys or None,
        "keys_path": str(KEYS_DIRECTORY) if schedule.keys else None,
        "ports": sorted(set(schedule.ports or map(_port, stores))),
        "networks": tuple({"ipBlock": {"cidr": network}} for network in schedule.networks) or None,
    }
    return fill("runbook.drill.fleet", "fleet.yaml", values, lambda value, _: format_scalar(value))


def _port(store: StoreLocation) -> int:
    endpoint = urlsplit(store.endpoint)
    return endpoint.port or (80 if endpoint.scheme == "http" else 443)


def _find_faults(inventory: Inventory, verb: str) -> Iterator[str]:
    """Yield the settings that cannot work in a pod, each only once."""
    yield from timing_faults(inventory.schedule)
    if not inventory.schedule.image:
        yield "spec.schedule.image: a CronJob needs an image with runbook; set it"
    names: dict[str, list[str]] = {}
    for cluster in inventory.clusters:
        for fault in _find_cluster_faults(cluster.drill, verb, inventory.schedule.keys):
            names.setdefault(fault, []).append(cluster.drill.name)
    for fault, (first, *others) in names.items():
        more = f" and {len(others)} more" if others else ""
        yield f"{fault} (for {first}{more})"


def _find_cluster_faults(drill: Drill, verb: str, keys: str) -> Iterator[str]:
    urls = {"store.url": drill.store.url}
    files = {"snapshot.identityFile": drill.identity_file}
    if verb == "drill":
        urls["spec.evidence.url"] = drill.evidence
        files |= {"spec.evidence.sign": drill.sign or Path(), "verify.encryptionConfig": drill.encryption_config}
        if drill.includes_level("cluster"):
            yield (
                "level: a drill at the level cluster needs root, and cannot run in a pod; use api, "
                "or run `runbook fleet drill` on a machine"
            )
        if drill.metrics:
            yield "spec.metrics: a pod has no textfile collector; remove the key"
    for key, url in urls.items():
        if url.startswith("file://"):
            yield f"{key}: a pod cannot reach a directory; use an object store"
    if any(files.values()) and not keys:
        yield f"spec.schedule.keys: name the Secret with the key files; the pod mounts it at {KEYS_DIRECTORY}"
    for key, path in files.items():
        if path and path.parent != KEYS_DIRECTORY:
            yield f"{key}: set it to {KEYS_DIRECTORY}/NAME, where NAME is a key of the Secret in spec.schedule.keys"
