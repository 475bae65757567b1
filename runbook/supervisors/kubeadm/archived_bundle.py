"""Make a bundle from a tar of ``/etc/kubernetes``: the snapshot's own archive, or one that lies beside the snapshot.

An entry's name only says which file it is. A new machine gets just the files that the control plane needs, as from one
of runbook's bundles. kubeadm's two configurations are in the snapshot.
"""

from __future__ import annotations

import contextlib
import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import IO

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.base.untrusted import ParseError, Untrusted
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.etcd_files.objects import encryption
from runbook.etcd_files.objects.index import Index, WantedKeys
from runbook.members.recovery.rebuild import open_database
from runbook.model.bundle import Bundle, File
from runbook.model.plan import Paths
from runbook.model.services import API_SERVER, ETCD
from runbook.planfile.locations import check_host_path
from runbook.sources.copies.in_store import StoreFiles
from runbook.sources.foreign import names
from runbook.sources.foreign.unpacking import read_small_files
from runbook.sources.opening.stored import Backup
from runbook.sources.selection import SelectedSnapshot
from runbook.stores.base import Store
from runbook.stores.bundles import NoBundle
from runbook.supervisors.kubeadm import capture, needs
from runbook.supervisors.kubeadm.needs import NeedKind
from runbook.supervisors.static_pods import host_config
from runbook.supervisors.static_pods.blank_host import KUBEADM_DIRECTORY

_MAX_ARCHIVES = 20
"""How many of the files beside the snapshot are looked into."""
_LANDMARK = re.compile(r"(.*)/(manifests/kube-apiserver\.yaml|(pki|ssl)/ca\.(crt|key))")


def read_bundle(store: Store, selected: SelectedSnapshot, packed_files: Sequence[File], snapshot: IO[bytes]) -> Bundle:
    """Return the bundle that is nearest in time. ``packed_files`` are the files in the snapshot's archive.

    Raises NoBundle, which names what the best archive lacks; StoreTrouble and NotBolt.
    """
    faults: list[str] = []
    incomplete: list[Bundle] = []
    for name, files in _archives(store, selected, packed_files, faults):
        if placed := _with_host_paths(files):
            bundle = _with_config_maps(_bundle_of_needed_files(name, placed), snapshot)
            has_keys = all(need.pod for need in needs.missing_files(bundle))
            if has_keys and needs.has_components(bundle) and bundle.cluster_configuration:
                return bundle
            incomplete.append(bundle)
    saw = f"{store.url} has no bundle of this snapshot's cluster, and no tar of {KUBEADM_DIRECTORY}"
    if best := min(incomplete, key=lambda bundle: len(needs.describe_lacks(bundle)), default=None):
        saw = f"{best.name} cannot serve as a bundle: it lacks {listed(needs.describe_lacks(best))}"
    do = f"put a tar of a control plane's whole {KUBEADM_DIRECTORY} beside the snapshot; `bundle: true` stores one"
    raise NoBundle("; ".join([saw, *faults[:3]]), do)


def _archives(
    store: Store, selected: SelectedSnapshot, packed_files: Sequence[File], faults: list[str]
) -> Iterator[tuple[str, Sequence[File]]]:
    yield selected.name, packed_files
    others = [
        neighbour.entry
        for neighbour in StoreFiles.from_store(store).backups_near(selected.name)
        if neighbour.entry.name != selected.name
    ]
    others.sort(
        key=lambda entry: (
            names.promises_snapshot(entry.name),
            abs(names.time_taken(entry) - (selected.taken or entry.modified_at)),
        )
    )
    for entry in others[:_MAX_ARCHIVES]:
        try:
            with contextlib.closing(Backup(store, entry).read_pieces()) as pieces:
                files = read_small_files(pieces, entry.name)
        except Refused as error:
            faults.append(error.message)
        else:
            yield entry.name, files


def _with_host_paths(files: Sequence[File]) -> list[File]:
    """Return the files with their paths on a host. An archive may begin at any directory, and have its own on top."""
    safe_files = (file for file in files if ".." not in file.path.split("/"))
    by_path = {posixpath.normpath(f"/{file.path.lstrip('/')}"): file for file in safe_files}
    landmarks = filter(None, map(_LANDMARK.fullmatch, by_path))
    root = min((landmark[1] for landmark in landmarks), key=len, default=None)
    if root is None:
        return []
    old_prefix = root.removesuffix(KUBEADM_DIRECTORY)
    new_prefix = "" if root.endswith(KUBEADM_DIRECTORY) else KUBEADM_DIRECTORY
    moved = {
        new_prefix + path.removeprefix(old_prefix): file
        for path, file in by_path.items()
        if path.startswith(f"{old_prefix}/")
    }
    return [File(path, file.content, _safe_mode(file)) for path, file in moved.items() if not check_host_path(path)]


def _safe_mode(file: File) -> int:
    """Only certificates stay readable for others: on the old host, a directory may have protected any other file."""
    if file.path.endswith(".crt") and b"PRIVATE" not in file.content:
        return 0o644
    return 0o700 if file.mode & 0o100 else 0o600


def _bundle_of_needed_files(name: str, files: Sequence[File]) -> Bundle:
    directory = Paths().manifests
    in_manifest_dir = [file for file in files if posixpath.dirname(file.path) == directory]
    manifests = tuple(capture.original_manifests((file for file in in_manifest_dir if "/." not in file.path), []))
    others = [file for file in files if file not in in_manifest_dir]
    bundle = Bundle("", directory, (*manifests, *others), "", name=name)
    if etcd := needs.parse_pods(bundle).get(ETCD):
        member = host_config.member_config(etcd, directory)
        etcd_pki = posixpath.dirname(member.file("trusted-ca-file"))
        bundle = replace(bundle, host=member.name, etcd_pki=etcd_pki or bundle.etcd_pki)
    all_needs = needs.find_needs(bundle)
    named = {need.path for need in all_needs if need.kind in (NeedKind.REQUIRED, NeedKind.OPTIONAL)}
    volumes = [need.path for need in all_needs if need.kind in (NeedKind.CONFIGURATION, NeedKind.REQUIRED)]
    mounted = (needs.Need(file.path, NeedKind.OPTIONAL) for file in others if needs.is_within(file.path, *volumes))
    named |= {need.path for need in needs.worth_copying(bundle, mounted, all_needs)}
    wanted = sorted((file for file in others if file.path in named), key=lambda file: file.path)
    return capture.within_limit(replace(bundle, files=(*manifests, *wanted)))


def _with_config_maps(bundle: Bundle, snapshot: IO[bytes]) -> Bundle:
    """Add kubeadm's ConfigMaps from the snapshot."""
    api = needs.parse_pods(bundle).get(API_SERVER)
    prefix = host_config.api_server_config(api, bundle.manifests).etcd_prefix if api else ETCD_PREFIX
    key_prefix = f"{prefix}/configmaps/kube-system/".encode()
    keys = []
    with contextlib.suppress(ValueError):  # `needs.lacks` reports that
        keys = encryption.parse_keys(bundle.content(needs.encryption_file(bundle)))
    index = Index("the snapshot", open_database(snapshot), WantedKeys(prefix=key_prefix), keys)

    def read_config_map(name: str, key: str) -> str:
        try:
            return Untrusted(index.object(key_prefix + name.encode()).body, name).optional_child("data").text(key, "")
        except (Refused, ParseError):
            return ""

    return replace(
        bundle,
        cluster_configuration=read_config_map("kubeadm-config", "ClusterConfiguration"),
        kubelet_configuration=read_config_map("kubelet-config", "kubelet"),
    )
