"""The names under which a store has one cluster's snapshots. Pure.

Nearly every kubeadm cluster is called ``kubernetes``, so a new backup plan's name ends with the beginning of a CA's
fingerprint. That is in each sidecar, and stays on the hosts when etcd's data is lost. Older plans have the bare name,
so a store may have one cluster under two names. Only readers join them: a plan prunes nothing but its own name.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.hosts.programs.identity import is_same_cluster
from runbook.snapshots.stores.catalogue import CatalogueItem
from runbook.snapshots.stores.sidecar import Sidecar, cluster_of

STOCK_NAMES = ("kubernetes", "cluster-local")
"""The names that kubeadm and Kubespray give to every cluster."""
HOW_TO_CHOOSE = (
    "choose a snapshot by its name, or choose the cluster with --plan, `init --name`, "
    "or metadata.name in a restore plan"
)
_DIGITS = 6
_MAX_NAME_LENGTH = 40


def distinct_name(name: str, fingerprint: str) -> str:
    """Return the default name of a backup plan. ``fingerprint`` is in hex."""
    return f"{name[: _MAX_NAME_LENGTH - _DIGITS - 1].rstrip('-')}-{fingerprint[:_DIGITS]}"


def has_bare_name_of(sidecar: Sidecar, name: str) -> bool:
    """Return True if this snapshot has the bare name of the cluster whose distinct name is ``name``."""
    return any(distinct_name(sidecar.cluster, fingerprint) == name for fingerprint in sidecar.fingerprints.values())


def all_names_of(items: Sequence[CatalogueItem], name: str) -> set[str]:
    """Return all names of the cluster that has this one."""
    by_name = _sidecars_by_cluster(items)
    owners = set(map(_cluster_name, items))
    if series := by_name.get(name):
        renamed = {
            other for other, theirs in by_name.items() if _is_renamed(series, theirs) or _is_renamed(theirs, series)
        }
        unread = {other for other in owners - by_name.keys() if has_bare_name_of(series[0], other)}
        return {name, *renamed, *unread}
    bare = {other for other, theirs in by_name.items() if has_bare_name_of(theirs[0], name)}
    longer = {other for other, theirs in by_name.items() if has_bare_name_of(replace(theirs[0], cluster=name), other)}
    # Any cluster may have the bare name, so it stands for a distinct one only if the store has no other.
    if len(owners - {""}) == 1:
        return {name, *bare, *longer}
    return {name, *bare}


def snapshots_of_cluster(items: Sequence[CatalogueItem], name: str) -> list[CatalogueItem] | None:
    """Return the snapshots of the cluster with this name, or else of the only one. None if that is unclear.

    Faulty snapshots count too: if the cluster has only faulty ones, another cluster's must not be used instead.
    """
    stored_names = set(map(_cluster_name, items)) - {""}
    if matching := all_names_of(items, name) & stored_names:
        return [item for item in items if _cluster_name(item) in ("", *matching)]
    if not stored_names or any(all_names_of(items, stored_name) >= stored_names for stored_name in stored_names):
        return list(items)
    return None


def describe_clusters(items: Sequence[CatalogueItem]) -> str:
    """Say what the store has, if :func:`snapshots_of_cluster` cannot choose."""
    names = sorted(set(map(_cluster_name, items)) - {""})
    return f"snapshots of {len(names)} clusters: {', '.join(names)}"


def find_name_by_cas(items: Sequence[CatalogueItem], fingerprints: Mapping[str, str]) -> str:
    """Return the name of the cluster with these CAs; "" if the store needs no name, or does not show which it is."""
    if snapshots_of_cluster(items, "") is not None:
        return ""
    fitting = [
        series
        for series in _sidecars_by_cluster(items).values()
        if _have_same_cas(series[0].fingerprints, fingerprints)
    ]
    if not fitting:
        return ""
    newest, *others = fitting
    names = all_names_of(items, newest[0].cluster)
    is_one_cluster = all(series[0].cluster in names or _share_an_etcd(series, newest) for series in others)
    return newest[0].cluster if is_one_cluster else ""


def _cluster_name(item: CatalogueItem) -> str:
    if item.sidecar:
        return item.sidecar.cluster
    return cluster_of(item.name) if item.trouble or item.is_from_later_release else ""


def _sidecars_by_cluster(items: Sequence[CatalogueItem]) -> dict[str, list[Sidecar]]:
    """Return the sidecars that show whose a name is, newest first. A pushed file has no CAs, so it comes last."""
    sidecars = (item.sidecar for item in items if item.sidecar and not item.sidecar.suspect)
    by_cluster: dict[str, list[Sidecar]] = {}
    for sidecar in sorted(sidecars, key=lambda sidecar: (bool(sidecar.fingerprints), sidecar.sort_key), reverse=True):
        by_cluster.setdefault(sidecar.cluster, []).append(sidecar)
    return by_cluster


def _is_renamed(old: Sequence[Sidecar], new: Sequence[Sidecar]) -> bool:
    """Return True if a default name has given way to another. Two names that people have chosen stay apart.

    A cluster that was built from another's snapshot has its UID, but not its etcd, and is saved during the same time.
    """
    last = old[0]
    if has_bare_name_of(last, new[0].cluster):  # but two clusters may have one CA
        uids = {sidecar.identity.uid for sidecar in (last, new[0]) if sidecar.identity and sidecar.identity.uid}
        return len(uids) < 2
    bare_name = last.cluster.rpartition("-")[0]
    is_default = last.cluster in STOCK_NAMES or has_bare_name_of(replace(last, cluster=bare_name), last.cluster)
    if not is_default or not is_same_cluster(last.identity, new[0].identity):
        return False
    if _share_an_etcd(old, new):
        return True
    if not (last.fingerprints and new[0].fingerprints):
        return distinct_name(last.cluster, new[0].cluster[-_DIGITS:]) == new[0].cluster
    return _have_same_cas(last.fingerprints, new[0].fingerprints) and all(
        last.taken_at < sidecar.taken_at for sidecar in new
    )


def _share_an_etcd(series: Sequence[Sidecar], other: Sequence[Sidecar]) -> bool:
    """Return True if two series of snapshots were taken from the same etcd cluster.

    Different clusters on the same addresses have the same ID in etcd, so the UID must be the same too.
    """
    ids = {sidecar.cluster_id for sidecar in series} - {""}
    return is_same_cluster(series[0].identity, other[0].identity) and any(
        sidecar.cluster_id in ids for sidecar in other
    )


def _have_same_cas(fingerprints: Mapping[str, str], other: Mapping[str, str]) -> bool:
    files = fingerprints.keys() & other.keys()
    return bool(files) and all(fingerprints[file] == other[file] for file in files)
