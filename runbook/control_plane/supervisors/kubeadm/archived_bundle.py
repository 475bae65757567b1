"""Make a bundle from a copy of ``/etc/kubernetes``, or of only its keys, that another tool has stored with a snapshot.

A new machine gets just the files that the control plane needs, as from one of runbook's bundles. kubeadm's two
configurations are in the snapshot.
"""

import contextlib
import posixpath
from collections.abc import Sequence
from dataclasses import replace
from typing import IO

from runbook.base.errors import Refused
from runbook.base.text import list_first_few, listed, printable
from runbook.base.untrusted import ParseError, Untrusted, from_yaml
from runbook.control_plane.supervisors.kubeadm import backup_files, capture, fit, kubelet, lost_host, needs
from runbook.control_plane.supervisors.kubeadm.backup_files import PKI
from runbook.control_plane.supervisors.kubeadm.lost_host import BY_HAND
from runbook.control_plane.supervisors.kubeadm.needs import NeedKind
from runbook.control_plane.supervisors.static_pods import host_config
from runbook.control_plane.supervisors.static_pods.blank_host import KUBEADM_DIRECTORY
from runbook.plan.bundle import Bundle, File
from runbook.plan.plan import Paths
from runbook.plan.services import API_SERVER, ETCD
from runbook.snapshots.etcd_files.objects import encryption
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.sources.selection import SelectedSnapshot
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.bundles import NoBundle
lazy from runbook.control_plane.supervisors.kubeadm import scattered_keys

WITHOUT_KEYS = (
    "without them, the snapshot still has every object: make a new cluster with `kubeadm init`, and restore into it "
    "with a plan from `runbook init` without --fresh-hosts; the workers must then join again, and values that "
    "were encrypted at rest, usually all Secrets, also need the old EncryptionConfiguration"
)


class NoKeys(NoBundle):
    """Nothing with the snapshot has all CAs and the key of the service accounts."""


def read_bundle(store: Store, selected: SelectedSnapshot, packed_files: Sequence[File], snapshot: IO[bytes]) -> Bundle:
    """Return the bundle that is nearest in time. ``packed_files`` are the files in the snapshot's archive.

    One with the snapshot's CA is preferred, and then one with the manifests. Any other has a ``lost_host``, and all the
    files that were found: see :mod:`new_manifests`. If no copy has all keys where kubeadm has them, they are identified
    by their content. Raises NoBundle, which names what is missing; StoreTrouble and NotBolt.
    """
    faults: list[str] = []
    usable: list[tuple[tuple[bool, int], Bundle]] = []
    for name, files in backup_files.find_copies(store, selected, packed_files, faults):
        bundle = _make_bundle(name, files, snapshot)
        if _find_missing_keys(bundle):
            continue
        is_foreign = fit.has_foreign_ca(bundle, _index(bundle, snapshot))
        missing_manifests = len(needs.missing_manifests(bundle))
        if bundle.cluster_configuration and not is_foreign and not missing_manifests:
            return bundle
        usable.append(((is_foreign, missing_manifests), bundle))
    if all(is_foreign for (is_foreign, _), _ in usable):
        files = backup_files.read_loose_files(store, selected, packed_files, faults)
        found = _identify_keys(files, snapshot)
        if found.missing:  # subfolders come last, because they may have the backups of other clusters
            files += backup_files.read_archives_in_subfolders(store, selected, faults)
            found = _identify_keys(files, snapshot)
        if not found.missing:
            usable = [((False, 0), _bundle_of_scattered_keys(store, found, files, snapshot))]
        elif not usable:
            raise _no_keys_error(store, found, faults)
    _, bundle = min(usable, key=lambda candidate: candidate[0])
    if not bundle.cluster_configuration:
        raise NoBundle(
            f"{bundle.name} has the keys, but the ClusterConfiguration of the ConfigMap kubeadm-config "
            "cannot be read from the snapshot",
            f"if ConfigMaps are encrypted, put the EncryptionConfiguration among those files; otherwise {BY_HAND}",
        )
    if not needs.missing_manifests(bundle):
        return bundle
    if _has_external_etcd(bundle):
        raise NoBundle("the snapshot's cluster has an external etcd, which --fresh-hosts does not build", BY_HAND)
    return replace(bundle, lost_host=lost_host.read(bundle, _index(bundle, snapshot), needs.etcd_prefix(bundle)))


def _has_external_etcd(bundle: Bundle) -> bool:
    with contextlib.suppress(ParseError):
        return "external" in list(Untrusted(from_yaml(bundle.cluster_configuration), "").optional_child("etcd"))
    return False


def _find_missing_keys(bundle: Bundle) -> list[str]:
    return [need.path for need in needs.missing_files(bundle) if not need.pod]


def _identify_keys(files: Sequence[File], snapshot: IO[bytes]) -> scattered_keys.FoundKeys:
    unsorted = Bundle("", Paths().manifests, tuple(files), "")
    return scattered_keys.identify(files, fit.read_published_cas(_index(unsorted, snapshot)))


def _bundle_of_scattered_keys(
    store: Store, found: scattered_keys.FoundKeys, files: Sequence[File], snapshot: IO[bytes]
) -> Bundle:
    """Put the keys where the manifests expect them, among the other files of their copy of /etc/kubernetes."""
    folders = dict.fromkeys(posixpath.dirname(file.path).lstrip("/") or store.url for file in found.files.values())
    name = printable(listed(f"{folder}/" for folder in folders))
    taken_paths = {file.path for file in found.files.values()}
    remaining = [file for file in files if file.path not in taken_paths]
    others = backup_files.files_around(found.files["ca.crt"].path, remaining)
    pki = _make_bundle(name, others, snapshot).pki
    keys = {f"{pki}/{key_name}": file for key_name, file in found.files.items()}
    placed = [file for file in others if file.path not in keys]
    placed += [replace(file, path=path) for path, file in keys.items()]
    notes = [f"the keys were identified by their content: {_describe_taken(found)}", *_describe_passed_over(found)]
    return replace(_make_bundle(name, placed, snapshot), search_notes=tuple(notes))


def _describe_taken(found: scattered_keys.FoundKeys) -> str:
    return printable(", ".join(f"{name} from {file.path.lstrip('/')}" for name, file in found.files.items()))


def _describe_passed_over(found: scattered_keys.FoundKeys) -> list[str]:
    others = [text.lstrip("/") for text in found.passed_over]
    return [printable(f"these files were passed over: {list_first_few(others, 10)}")] if others else []


def _no_keys_error(store: Store, found: scattered_keys.FoundKeys, faults: Sequence[str]) -> NoKeys:
    saw = [f"{store.url} has no bundle of this snapshot's cluster, and no copy of {PKI}"]
    do = f"if an old control plane's disk or any backup still has {PKI}, put that beside the snapshot"
    do += ", as a folder or packed"
    if found.files:
        saw = [
            f"{store.url} has only some of the cluster's keys: it lacks {listed(found.missing)}",
            f"it has {_describe_taken(found)}",
        ]
    if found.passed_over:
        do += "; if a file that was passed over is the right one, give it its name and place in a copy of pki/"
    saw += [*_describe_passed_over(found), *list(dict.fromkeys(faults))[:3]]
    return NoKeys("; ".join(saw), f"{do}; {WITHOUT_KEYS}")


def _make_bundle(name: str, files: Sequence[File], snapshot: IO[bytes]) -> Bundle:
    directory = Paths().manifests
    in_manifest_dir = [file for file in files if posixpath.dirname(file.path) == directory]
    manifests = tuple(capture.original_manifests((file for file in in_manifest_dir if "/." not in file.path), []))
    others = [file for file in files if file not in in_manifest_dir]
    bundle = _with_config_maps(Bundle("", directory, (*manifests, *others), "", name=name), snapshot)
    if needs.missing_manifests(bundle):
        return _with_configured_pki(bundle)
    return keep_needed_files(bundle)


def _with_configured_pki(bundle: Bundle) -> Bundle:
    """Put the keys where kubeadm's manifests will look for them."""
    pki = kubelet.read_setting(bundle.cluster_configuration, "certificatesDir").rstrip("/") or PKI
    if posixpath.dirname(pki) != KUBEADM_DIRECTORY:  # the manifests then show that as an obstacle
        return bundle
    files = bundle.files
    if not bundle.has_file(f"{pki}/ca.crt"):
        files = tuple(
            replace(file, path=pki + file.path.removeprefix(PKI)) if needs.is_within(file.path, PKI) else file
            for file in files
        )
    return replace(bundle, files=files, etcd_pki=f"{pki}/etcd")


def keep_needed_files(bundle: Bundle, also: Sequence[str] = ()) -> Bundle:
    """Return the bundle with its manifests, the files that they and kubeadm need, and ``also`` these files."""
    manifests = [file for file in bundle.files if bundle.pod_name(file.path)]
    others = [file for file in bundle.files if not bundle.pod_name(file.path)]
    if etcd := needs.parse_pods(bundle).get(ETCD):
        member = host_config.member_config(etcd, bundle.manifests)
        etcd_pki = posixpath.dirname(member.file("trusted-ca-file"))
        bundle = replace(bundle, host=member.name, etcd_pki=etcd_pki or bundle.etcd_pki)
    all_needs = needs.find_needs(bundle)
    named = {need.path for need in all_needs if need.kind in (NeedKind.REQUIRED, NeedKind.OPTIONAL)}
    volumes = [need.path for need in all_needs if need.kind in (NeedKind.CONFIGURATION, NeedKind.REQUIRED)]
    mounted = (needs.Need(file.path, NeedKind.OPTIONAL) for file in others if needs.is_within(file.path, *volumes))
    named |= {need.path for need in needs.worth_copying(bundle, mounted, all_needs)}
    wanted = sorted((file for file in others if file.path in named or file.path in also), key=lambda file: file.path)
    return capture.within_limit(replace(bundle, files=(*manifests, *wanted)))


def _find_encryption_keys(bundle: Bundle) -> list[EncryptionKey]:
    """Return the keys in the bundle's EncryptionConfiguration.

    If the bundle lacks the API server's manifest, which names that file, every file of the bundle is searched.
    """
    named = needs.encryption_file(bundle)
    keys = []
    for file in bundle.files:
        if file.path == named or (API_SERVER not in bundle.pods and b"EncryptionConfig" in file.content):
            with contextlib.suppress(ValueError):  # `needs.describe_lacks` reports that
                keys += encryption.parse_keys(file.content)
    return keys


def _index(bundle: Bundle, snapshot: IO[bytes]) -> Index:
    """Return the index of the ConfigMaps in kube-system."""
    wanted = WantedKeys(prefix=f"{needs.etcd_prefix(bundle)}/configmaps/kube-system/".encode())
    return Index("the snapshot", open_database(snapshot), wanted, _find_encryption_keys(bundle))


def _with_config_maps(bundle: Bundle, snapshot: IO[bytes]) -> Bundle:
    """Add kubeadm's ConfigMaps from the snapshot."""
    index = _index(bundle, snapshot)

    def read_config_map(name: str, key: str) -> str:
        try:
            return (
                Untrusted(index.object(index.wanted.prefix + name.encode()).body, name)
                .optional_child("data")
                .text(key, "")
            )
        except Refused, ParseError:
            return ""

    return replace(
        bundle,
        cluster_configuration=read_config_map("kubeadm-config", "ClusterConfiguration"),
        kubelet_configuration=read_config_map("kubelet-config", "kubelet"),
    )
