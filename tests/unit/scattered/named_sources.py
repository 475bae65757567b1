"""Add to a scene what a user may name with ``--snapshot``, kubeadm's copies, and files that are not snapshots."""

import gzip
import os
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from tests.support import seeds
from tests.support.cron_backups import tar
from tests.unit.scattered.generator import DAMAGE, NAMED, Placed, Scene, scatter
from tests.unit.scattered.pool import Pool, State, copy_disk

UPGRADE = "etc/kubernetes/tmp/kubeadm-backup-etcd-2026-08-10-13-09-29/etcd/member"
FORMS = {
    "snapshot": f"{NAMED}/one/etcd.db",
    "packed snapshot": f"{NAMED}/one/etcd.db.gz",
    "database": f"{NAMED}/one/db",
    "archive": f"{NAMED}/one/backup.tar.gz",
    "archive with kubeadm's copy": f"{NAMED}/one/host.tar.gz",
    "data directory": f"{NAMED}/one/var/lib/etcd",
    "member directory": f"{NAMED}/one/var/lib/etcd",
    "unpacked archive": f"{NAMED}/one/var/lib/etcd",
    "snapshot on a host": "m1/srv/x/etcd.db",
    "archive on a host": "m1/srv/x/backup.tar.gz",
    "directory on a host": "m1/srv/x/member",
}
"""Where the copy of each form lies. No search looks there."""
_ARGUMENTS = {
    "member directory": f"{NAMED}/one/var/lib/etcd/member",
    "unpacked archive": f"{NAMED}/one",
    "directory on a host": "m1/srv/x/",
}
"""What the user types, if that is not the place of the copy."""
NOT_SNAPSHOTS = {
    "pki-backup.tar.gz": gzip.compress(tar({"pki/ca.crt": os.urandom(70_000)})),
    "etcd-backup.tar.gz": gzip.compress(tar({})),
    "etcd-snapshot.db": b"Error: context deadline exceeded\n",
    "dump.sql.gz": gzip.compress(os.urandom(70_000)),
}


@dataclass(frozen=True, repr=False)
class NamedCopy(Placed):
    """A copy in one of the ``FORMS``. ``upgraded`` is the state of kubeadm's copy in an archive."""

    form: str = ""
    upgraded: State | None = None

    def write(self, home: Path) -> None:
        path = home / self.path
        if self.flaw == "missing":
            return
        if self.kind == "directory":
            path.mkdir(parents=True)
            copy_disk(self.state.home / "m1", path)
            database = path / "member/snap/db"
            database.write_bytes(DAMAGE.get(self.flaw, bytes)(database.read_bytes()))
        elif self.form == "database" or self.form.startswith("archive"):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(DAMAGE.get(self.flaw, bytes)(self._pack()))
        else:
            super().write(home)

    def _pack(self) -> bytes:
        if self.form == "database":
            return _database_of(self.state)
        files = {f"{UPGRADE}/snap/db": _database_of(self.upgraded)} if self.upgraded else {}
        files["var/lib/etcd/member/snap/db"] = _database_of(self.state)
        return gzip.compress(tar(files), 1)


def _database_of(state: State) -> bytes:
    return (state.home / "m1/member/snap/db").read_bytes()


def scatter_with_named_source(pool: Pool, seed: int) -> Scene:
    """Return a scene in which the user names a source: one of the ``FORMS``, or the directory of many backups."""
    scene = scatter(pool, seed)
    chance = seeds.random_for("named", seed)
    with_disks = [state for state in scene.line if state.has_disks]
    upgraded = chance.choice(with_disks[:3])
    if chance.random() < 0.8:
        scene.placed[f"m1/{UPGRADE}"] = Placed(f"m1/{UPGRADE}", "set-aside", upgraded)
    for name in chance.sample(sorted(NOT_SNAPSHOTS), chance.choice((0, 1, 2))):
        scene.other_files[f"{chance.choice((NAMED, NAMED, 'm1/var/backups'))}/{name}"] = NOT_SNAPSHOTS[name]
    if scene.given == NAMED and chance.random() < 0.8:
        return scene

    scene.placed = {path: one for path, one in scene.placed.items() if one.host != NAMED}
    form = chance.choice(sorted(FORMS))
    add_named_copy(scene, form, chance.choice(with_disks[-4:]), upgraded, pool.now)
    return scene


def add_named_copy(scene: Scene, form: str, state: State, upgraded: State, written: int) -> None:
    """Place a copy of ``state`` in one of the ``FORMS``, and let the user name it."""
    kind = "directory" if FORMS[form].endswith("/etcd") else "set-aside" if form == "directory on a host" else "file"
    is_of_one_cluster = (state.history == "rebuilt") == (upgraded.history == "rebuilt")
    in_archive = upgraded if form == "archive with kubeadm's copy" and is_of_one_cluster else None
    scene.named = NamedCopy(FORMS[form], kind, state, written, form=form, upgraded=in_archive)
    scene.placed[scene.named.path] = scene.named
    scene.given = _ARGUMENTS.get(form, FORMS[form])


def with_one_copy_unreadable(scene: Scene, chosen: Placed | None, seed: int) -> Iterator[Scene]:
    """Yield the scene without the named copy, without the ``chosen`` one, and without the key."""
    chance = seeds.random_for("unreadable", seed)
    if named := scene.named:
        is_fetched = named.kind == "file" and (named.host != NAMED or named.path.endswith(".gz"))
        flaw = chance.choice(("missing", "zero", "cut", "denied") if is_fetched else ("missing", "zero"))
        unreadable = replace(named, flaw=flaw)
        yield replace(scene, placed=scene.placed | {named.path: unreadable}, named=unreadable)
    if chosen and chosen != named and chosen.kind in ("file", "base", "set-aside"):
        unreadable = replace(chosen, flaw="zero" if chosen.is_disk else "denied")
        yield replace(scene, placed=scene.placed | {chosen.path: unreadable})
    if any(one.kind == "base" and one.host == NAMED for one in scene.placed.values()):
        yield replace(scene, has_key=False)
