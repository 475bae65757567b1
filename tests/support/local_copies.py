"""Triage's search and choice without SSH: the real script runs on directories that stand for hosts."""

import functools
import subprocess
from dataclasses import replace
from pathlib import Path

from runbook.discovery import snapshot_argument
from runbook.model.step import Result
from runbook.sources.copies import search
from runbook.sources.foreign.belonging import Wanted
from runbook.stores.base import DEPTH
from runbook.stores.files import Files
from runbook.triage import best_copy
from runbook.triage.backups import Backups, Host


def arguments(part, data="/no/data", places=(), *, work=(), workspace="/no/runs", user=0, most=search.MOST):
    lists = ("\n".join(map(str, one)) for one in (places, work))
    return [part, *map(str, (data, user, workspace, *lists, DEPTH, most))]


def listing(part, root, **more):
    """Search the usual places below a directory. The paths begin there."""
    places, work = ([f"{root}{one}" for one in own] for own in (search.FOR_BACKUPS, search.FOR_WORK))
    words = arguments(part, f"{root}/var/lib/etcd", places, work=work, workspace=f"{root}/var/lib/etcd-runbook", **more)
    said = subprocess.check_output(["sh", "-c", search.SEARCH, "x", *words], text=True)
    return search.Listing.of(Result(0, said.replace(f"{root}/", "/")))


def host(root, unplanned=""):
    return Host(root.name, listing("backups", root), listing("set_aside", root), unplanned)


def store_at(home, url):
    """The files of the host NAME are below ``home/NAME``."""
    store = Files(Path(url.removeprefix("file://")) if url.startswith("file://") else home / url[len("host://") :])
    store.url = url
    return store


def given(snapshot):
    return snapshot_argument.source(snapshot_argument.named(str(snapshot), str, for_triage=True))


def with_copies(c, home, hosts=(), *, snapshot="", disks=(), aside=(), wanted=None):
    """Return the facts after the choice."""
    stores = functools.cache(functools.partial(store_at, home))
    backups = Backups(given(snapshot), hosts, stores, wanted or Wanted([m.node for m in c.members], by_kubeadm=True))
    return best_copy.chosen(replace(c, snapshot=backups.given), best_copy.Found(disks, aside, backups))
