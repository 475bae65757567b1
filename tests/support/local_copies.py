"""Triage's search and choice without SSH: the real script runs on directories that stand for hosts."""

import functools
import subprocess
from dataclasses import replace
from pathlib import Path

from runbook.base.errors import RunbookError
from runbook.control_plane.facts.copies.backups import Backups, SearchedHost
from runbook.control_plane.facts.copies.gathering import CopyLocations
from runbook.plan.fork import Forks
from runbook.plan.step import Result
from runbook.snapshots.sources.copies import search
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.stores.base import SEARCH_DEPTH
from runbook.snapshots.stores.files import LocalStore
from runbook.triage import best_copy
from runbook.triage.plan_writing import snapshot_argument


def arguments(part, data="/no/data", places=(), *, work=(), workspace="/no/runs", user=0, most=search.MAX_FILES):
    lists = ("\n".join(map(str, one)) for one in (places, work))
    return [part, *map(str, (data, user, workspace, *lists, SEARCH_DEPTH, most))]


def listing(part, root, **more):
    """Search the usual places below a directory. The paths begin there."""
    places, work = ([f"{root}{one}" for one in own] for own in (search.BACKUP_DIRECTORIES, search.WORK_DIRECTORIES))
    words = arguments(part, f"{root}/var/lib/etcd", places, work=work, workspace=f"{root}/var/lib/etcd-runbook", **more)
    said = subprocess.check_output(["sh", "-c", search.SEARCH_SCRIPT, "x", *words], text=True)
    return search.Listing.parse(Result(0, said.replace(f"{root}/", "/")))


def host(root, unplanned=""):
    return SearchedHost(root.name, listing("backups", root), listing("set_aside", root), unplanned)


def store_at(home, url, signed_by=()):
    """The files of the host NAME are below ``home/NAME``."""
    store = LocalStore(Path(url.removeprefix("file://")) if url.startswith("file://") else home / url[len("host://") :])
    store.url = url
    store.signed_by = tuple(signed_by)
    return store


def read_named_snapshot(snapshot):
    try:
        argument = snapshot_argument.parse_snapshot_argument(str(snapshot), for_triage=True)
        return snapshot_argument.read_snapshot(argument)
    except RunbookError as error:
        return snapshot_argument.unusable_snapshot(error, str(snapshot))


def with_copies(c, home, hosts=(), *, snapshot="", disks=(), aside=(), wanted=None, signed_by=()):
    """Return the facts after the choice."""
    stores = functools.cache(functools.partial(store_at, home, signed_by=signed_by))
    backups = Backups(
        read_named_snapshot(snapshot),
        hosts,
        stores,
        wanted or WantedCluster([m.node for m in c.members], by_kubeadm=True),
        Forks.for_members(member.node.peer_urls for member in c.members),
    )
    return best_copy.with_ranked_copies(replace(c, snapshot=backups.given), CopyLocations(disks, aside, backups))
