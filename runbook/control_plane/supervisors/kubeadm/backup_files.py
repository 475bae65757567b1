"""Find copies of ``/etc/kubernetes``, or of only its keys, in a snapshot's archive and beside it: packed or as folders.

In these copies, a name says which file it is; :mod:`scattered_keys` is for other layouts.
Each copy's files get the paths that they had on the host.
"""

import contextlib
import posixpath
import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import timedelta

from runbook.base.errors import Refused
from runbook.base.text import list_first_few
from runbook.control_plane.supervisors.kubeadm import capture
from runbook.control_plane.supervisors.static_pods.blank_host import KUBEADM_DIRECTORY
from runbook.plan.bundle import File
from runbook.plan.file.locations import check_host_path
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.sources.foreign.unpacking import read_small_files
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.sources.selection import SelectedSnapshot
from runbook.snapshots.stores.base import Store, StoreEntry, StoreTrouble

PKI = f"{KUBEADM_DIRECTORY}/pki"
_MAX_PLACES = 20
"""How many of the files beside the snapshot are looked into, and how many of the folders."""
_LANDMARK = re.compile(r"(.*)/(manifests/kube-apiserver\.yaml|(pki|ssl)/ca\.(crt|key))")
_KEYS_LANDMARK = re.compile(r"(.*)/(sa\.key|front-proxy-ca\.key)")
"""It shows a copy of pki/ that has another name."""
_IN_PKI = re.compile("/pki/")
_LIKE_A_KEY = re.compile(r"/(pki|ssl|manifests)/|\.(crt|cer|key|pem|pub|der)$")


def find_copies(
    store: Store, selected: SelectedSnapshot, packed_files: Sequence[File], faults: list[str]
) -> Iterator[tuple[str, list[File]]]:
    """Yield the name and the files of each copy, the nearest first. ``faults`` gets what could not be read."""
    for name, files in _read_archives(store, selected, packed_files, faults):
        if placed := _with_host_paths(files):
            yield name, placed
    yield from _read_folders(store, selected, faults)


def read_loose_files(
    store: Store, selected: SelectedSnapshot, packed_files: Sequence[File], faults: list[str]
) -> list[File]:
    """Return the small files of the archives and the folders, whatever their layout, the nearest first.

    Each has its path in the store, in which an archive counts as a folder.
    """
    files = _with_store_paths(_read_archives(store, selected, packed_files, faults))
    try:
        entries = sorted(store.tree(), key=lambda entry: _time_apart(entry, selected))
    except StoreTrouble as error:
        faults.append(error.what)
        return files
    directory = posixpath.dirname(f"/{selected.name}").rstrip("/")
    entries.sort(key=lambda entry: not f"/{entry.name}".startswith(f"{directory}/"))
    by_path = {f"/{entry.name}": entry for entry in entries if entry.name != selected.name}
    return [*files, *_read_files(store, by_path, faults, _LIKE_A_KEY)]


def read_archives_in_subfolders(store: Store, selected: SelectedSnapshot, faults: list[str]) -> list[File]:
    """Return the small files of the archives in subfolders, which :func:`read_loose_files` leaves out."""
    in_store = StoreFiles.from_store(store)
    near = {backup.entry.name for backup in in_store.backups_near(selected.name)}
    directory = posixpath.dirname(f"/{selected.name}").rstrip("/")
    below = [backup.entry for backup in in_store.backups if f"/{backup.entry.name}".startswith(f"{directory}/")]
    entries = _likely_first([entry for entry in below if entry.name not in near], selected)
    if beyond_limit := [entry.name for entry in entries[_MAX_PLACES:]]:
        faults.append(f"these files were not unpacked, because there are too many: {list_first_few(beyond_limit, 3)}")
    return _with_store_paths(_unpack(store, entries[:_MAX_PLACES], faults))


def _with_store_paths(archives: Iterable[tuple[str, Sequence[File]]]) -> list[File]:
    return [
        File(posixpath.normpath(f"/{name}/{file.path}"), file.content, file.mode)
        for name, packed in archives
        for file in packed
        if ".." not in file.path.split("/")
    ]


def files_around(ca_path: str, files: Sequence[File]) -> list[File]:
    """Return the rest of the copy of /etc/kubernetes to which a CA belongs, with the paths on the host."""
    in_pki = re.fullmatch(r"(.*)/(pki|ssl)/.*", ca_path)
    folder = in_pki[1] if in_pki else posixpath.dirname(posixpath.dirname(ca_path)).rstrip("/")
    for candidate in (posixpath.dirname(ca_path).rstrip("/"), folder):
        if any(file.path.startswith(f"{candidate}/manifests/") for file in files):
            return _move(files, *_with_place(candidate))
    return _move(files, *_with_place(folder)) if in_pki else []


def _with_place(copy_of_kubernetes: str) -> tuple[str, str]:
    """Return the directory at which a copy of /etc/kubernetes begins, and its path on the host: "" for the root."""
    if copy_of_kubernetes.endswith(KUBEADM_DIRECTORY):
        return copy_of_kubernetes.removesuffix(KUBEADM_DIRECTORY), ""
    return copy_of_kubernetes, KUBEADM_DIRECTORY


def _read_archives(
    store: Store, selected: SelectedSnapshot, packed_files: Sequence[File], faults: list[str]
) -> Iterator[tuple[str, Sequence[File]]]:
    yield selected.name, packed_files
    others = [
        neighbour.entry
        for neighbour in StoreFiles.from_store(store).backups_near(selected.name)
        if neighbour.entry.name != selected.name
    ]
    yield from _unpack(store, _likely_first(others, selected)[:_MAX_PLACES], faults)


def _likely_first(entries: Iterable[StoreEntry], selected: SelectedSnapshot) -> list[StoreEntry]:
    return sorted(entries, key=lambda entry: (names.promises_snapshot(entry.name), _time_apart(entry, selected)))


def _unpack(store: Store, entries: Iterable[StoreEntry], faults: list[str]) -> Iterator[tuple[str, Sequence[File]]]:
    for entry in entries:
        try:
            with contextlib.closing(Backup(store, entry).read_pieces()) as pieces:
                files = read_small_files(pieces, entry.name)
        except Refused as error:
            faults.append(error.message)
        else:
            yield entry.name, files


def _time_apart(entry: StoreEntry, selected: SelectedSnapshot) -> timedelta:
    return abs(names.time_taken(entry) - (selected.taken or entry.modified_at))


def _read_folders(store: Store, selected: SelectedSnapshot, faults: list[str]) -> Iterator[tuple[str, list[File]]]:
    """Yield the name and the files of each folder in the store that looks like a copy of a host's files.

    The folders in the snapshot's own directory come first. Errors of the store are appended to ``faults``.
    """
    try:
        entries = {f"/{entry.name}": entry for entry in store.tree()}
    except StoreTrouble as error:
        faults.append(error.what)
        return
    if store.unlisted:
        faults.append(f"{store.url}/{store.unlisted[0]} could not be searched")
    directory = posixpath.dirname(f"/{selected.name}")
    landmarks = [path for path in entries if _find_top([path])]
    landmarks.sort(key=lambda path: (not path.startswith(f"{directory}/"), _time_apart(entries[path], selected)))
    tops = dict.fromkeys(filter(None, (_find_top([path]) for path in landmarks)))
    for folder, place in list(tops)[:_MAX_PLACES]:
        inside = {path: entry for path, entry in entries.items() if path.startswith(f"{folder}/")}
        files = _read_files(store, inside, faults, _IN_PKI)
        yield f"{folder.lstrip('/') or store.url}/", _move(files, folder, place)


def _read_files(
    store: Store, entries: dict[str, StoreEntry], faults: list[str], first: re.Pattern[str]
) -> Iterator[File]:
    """Yield a limited number of the small files among ``entries``, and append read errors to ``faults``.

    The folder may also have years of snapshots. So the files that match ``first`` are read first, and then those whose
    names do not look like a backup's.
    """
    small = [path for path, entry in entries.items() if entry.size <= capture.MAX_OPTIONAL_BYTES]
    small.sort(key=lambda path: (not first.search(path), names.may_be_backup(path), path.count("/")))
    for path in small[: capture.MAX_ENTRIES]:
        try:
            content = store.read_small(entries[path].name, capture.MAX_OPTIONAL_BYTES)
        except StoreTrouble as error:
            faults.append(error.what)
        else:
            is_program = content.startswith((b"#!", b"\x7fELF"))  # a store shows no modes
            yield File(path, content, 0o700 if is_program else 0o600)


def _find_top(paths: Sequence[str]) -> tuple[str, str] | None:
    """Return the directory at which a copy begins, and what that was on the host: "" for its root."""
    roots = [landmark[1] for landmark in map(_LANDMARK.fullmatch, paths) if landmark]
    if roots:
        return _with_place(min(roots, key=len))
    folders = [landmark[1] for landmark in map(_KEYS_LANDMARK.fullmatch, paths) if landmark]
    renamed = [folder for folder in folders if posixpath.basename(folder) not in ("pki", "ssl")]
    return (min(renamed, key=len), PKI) if renamed else None


def _with_host_paths(files: Sequence[File]) -> list[File]:
    """Return an archive's files under the paths that they had on the host; none if those cannot be determined.

    An archive may begin at any directory of the host, and may have a top directory of its own.
    """
    safe_files = (file for file in files if ".." not in file.path.split("/"))
    by_path = {posixpath.normpath(f"/{file.path.lstrip('/')}"): file for file in safe_files}
    top = _find_top(list(by_path))
    if top is None:
        return []
    return _move((File(path, file.content, file.mode) for path, file in by_path.items()), *top)


def _move(files: Iterable[File], folder: str, place: str) -> list[File]:
    inside = (file for file in files if file.path.startswith(f"{folder}/"))
    moved = (File(place + file.path.removeprefix(folder), file.content, _safe_mode(file)) for file in inside)
    return [file for file in moved if not check_host_path(file.path)]


def _safe_mode(file: File) -> int:
    """Return a file mode that lets other users read the file only if it is a certificate.

    Any other file may be secret even if its own mode is open, because a directory may have protected it on the old
    host.
    """
    if file.path.endswith(".crt") and b"PRIVATE" not in file.content:
        return 0o644
    return 0o700 if file.mode & 0o100 else 0o600
