"""A plan's list of what new machines get from one of the snapshot's mirror pods."""

import posixpath
from dataclasses import dataclass

from runbook.base.text import listed
from runbook.plan.services import COMPONENTS


@dataclass(frozen=True)
class MirroredPod:
    """Has names, images and paths, but no values, which may be secret. The ``checksum`` covers the values.

    For one of kubeadm's four pods, it lists what differs from kubeadm's manifest. For any other, it lists everything.
    """

    manifest: str
    """The path of the pod's manifest on the new machines."""
    checksum: str = ""
    images: tuple[str, ...] = ()
    flags: tuple[str, ...] = ()
    removed_flags: tuple[str, ...] = ()
    env: tuple[str, ...] = ()
    host_paths: tuple[str, ...] = ()
    empty_dirs: tuple[str, ...] = ()
    host_aliases: tuple[str, ...] = ()
    probes: tuple[str, ...] = ()
    fields: tuple[str, ...] = ()
    """Other fields of one of kubeadm's four pods, such as ``spec.dnsPolicy`` and ``container.resources``."""

    @property
    def name(self) -> str:
        """The name of the static pod."""
        return posixpath.basename(self.manifest).removesuffix(".yaml")

    @property
    def is_component(self) -> bool:
        """True for one of kubeadm's four pods."""
        return self.name in COMPONENTS

    @property
    def lists(self) -> dict[str, tuple[str, ...]]:
        """The lists that are not empty, by the names of their fields."""
        return {field: items for field in _LABELS if (items := getattr(self, field))}

    def without(self, other: MirroredPod) -> MirroredPod:
        """Return what this entry lists and the other one does not."""
        remaining = {
            field: tuple(item for item in items if item not in getattr(other, field))
            for field, items in self.lists.items()
        }
        return MirroredPod(self.manifest, self.checksum, **remaining)

    def describe(self) -> str:
        """Return all lists in one line."""
        return "; ".join(f"{_LABELS[field]} {listed(items)}" for field, items in self.lists.items())


_LABELS = {
    "images": "image",
    "flags": "flags",
    "removed_flags": "without the flags",
    "env": "environment variables",
    "host_paths": "host paths",
    "empty_dirs": "empty directories",
    "host_aliases": "host aliases",
    "probes": "probes",
    "fields": "fields",
}
