"""Tell a Kubernetes cluster's data from an empty cluster's, another cluster's, and an etcd's without Kubernetes. Pure.

A member that has lost its data starts a new cluster if its manifest lists no other member. That is so on kubeadm's
first node, and on every node after `kubeadm upgrade`. The new cluster is healthy and has the old IDs, and an API server
fills it with its own objects within seconds. Only kubeadm writes its ConfigMap, so that is what the new cluster lacks.

etcd's figures cannot identify a cluster: a restore changes its ID and may lower its revision, while an empty cluster
keeps the ID and in time passes any revision. The UID of the namespace kube-system can. The first API server creates
that namespace, none lets it be deleted, and a restore keeps it.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import IntEnum

from runbook.plan.kinds import CONSTANTLY_WRITTEN
from runbook.plan.plan import Plan
from runbook.plan.services import SYSTEMD

KUBEADM_CONFIG = "/configmaps/kube-system/kubeadm-config"
"""The end of the ConfigMap's key. The API server's ``--etcd-prefix`` comes before it."""
KUBE_SYSTEM = "/namespaces/kube-system"
"""The end of the namespace's key."""
PUBLISHED_CAS_KEY = "/configmaps/kube-system/extension-apiserver-authentication"
"""The end of the key of the ConfigMap in which API servers publish the CAs that they trust."""
CLUSTER_INFO = "/configmaps/kube-public/cluster-info"
"""The end of the key of the ConfigMap from which `kubeadm join` takes the cluster's CA."""
SYSTEM_NAMESPACES = frozenset(["default", "kube-system", "kube-public", "kube-node-lease"])
"""An API server creates these by itself."""

# The results of :func:`find_mismatch`. Sidecars store them.
EMPTY = "empty-cluster"
OTHER = "other-cluster"
NOT_KUBERNETES = "not-kubernetes"
UNIDENTIFIED = "unidentified"
_DESCRIPTIONS = {
    EMPTY: "a cluster that has started again empty",
    OTHER: "another Kubernetes cluster",
    NOT_KUBERNETES: "an etcd without Kubernetes objects",
    UNIDENTIFIED: "an etcd that is at a lower revision, and did not say which cluster it holds",
}
_INSTALLED_KINDS = ("deployments", "daemonsets", "statefulsets", "secrets", "persistentvolumes")
"""Kinds that no API server, controller or kubelet creates in an empty cluster."""
IN_USE = tuple(f"/{kind}/" for kind in (*_INSTALLED_KINDS, "namespaces"))
"""Parts of the keys which show that somebody uses a cluster, unless a key :func:`is_automatic`."""
_IN_USE = re.compile("|".join(IN_USE).encode())
_SHORT_LIVED = (*CONSTANTLY_WRITTEN, "other")
HASHED_UID_PREFIX = "encrypted-"
"""The beginning of a hash that stands for a UID."""
_CLOCK_SKEW = 60
"""Seconds by which an API server's clock may be ahead of the clock that dates a snapshot."""


@dataclass(frozen=True)
class Setup:
    """The object that shows that a cluster was set up, and has not started empty. ``key``: how its key goes on."""

    name: str
    key: str

    def question(self, prefix: str) -> tuple[str, ...]:
        """Return etcdctl's arguments that print a key if there is such an object. No quorum is needed."""
        range_options = ("--prefix", "--limit=1") if self.key.endswith("/") else ()
        return ("get", prefix + self.key, *range_options, "--keys-only", "--consistency=s")

    @property
    def parts(self) -> set[bytes]:
        """Each key that shows the setup has one of these."""
        workload_parts = IN_USE if self == BY_WORKLOADS else ()
        return {part.encode() for part in (KUBEADM_CONFIG, *workload_parts)}

    def is_shown_by(self, key: bytes) -> bool:
        """Return True for the key of such an object. kubeadm's ConfigMap counts in every cluster."""
        if is_kubeadm_config(key):
            return True
        return self == BY_WORKLOADS and bool(_IN_USE.search(key)) and not is_automatic(key)


BY_KUBEADM = Setup("ConfigMap kubeadm-config", KUBEADM_CONFIG)
BY_WORKLOADS = Setup("Deployment", "/deployments/")
"""Or anything else of :data:`IN_USE`. Weaker evidence: a client may write it into a cluster that has started empty."""


def is_automatic(key: bytes) -> bool:
    """Return True for the system's namespaces, and for the tokens that Kubernetes creates by itself up to 1.23."""
    directory, _, name = key.decode(errors="replace").rpartition("/")
    if directory.endswith("/namespaces"):
        return name in SYSTEM_NAMESPACES
    return "/secrets/" in directory and bool(re.search(r"-token-\w{5}$", name))


def setup_of(plan: Plan) -> Setup:
    """Return the object that shows that this plan's cluster was set up, and has not started empty.

    That is kubeadm's ConfigMap. A control plane of systemd units was not made by kubeadm, so only its workloads show
    it.
    """
    return BY_WORKLOADS if plan.runs_as.control_plane == SYSTEMD else BY_KUBEADM


@dataclass(frozen=True)
class Identity:
    """Whether the data has the namespace kube-system and kubeadm's ConfigMap.

    ``uid`` and ``created`` (seconds since 1970) are the namespace's. They are "" and 0 if it is missing or encrypted.
    """

    kube_system: bool = False
    kubeadm_config: bool = False
    uid: str = ""
    created: int = 0


@dataclass(frozen=True)
class ClusterMarks:
    """What a database shows of its cluster. ``set_up``: it has the object of its :class:`Setup`."""

    uid: str = ""
    """The UID of kube-system, or a hash that stands for it if it is encrypted; "" if neither is known."""
    set_up: bool = False
    workloads: bool = False
    revision: int = 0
    authorities: tuple[str, ...] = ()
    """The CAs that its API servers trust, in PEM."""

    @property
    def readable_uid(self) -> str:
        """The UID, unless a hash stands for it. Only that can be compared with an :class:`Identity`."""
        return "" if self.uid.startswith(HASHED_UID_PREFIX) else self.uid

    @property
    def real_uid(self) -> str:
        """The UID, unless the cluster may be an empty one."""
        return self.uid if self.set_up or self.workloads else ""


def is_workload(key: bytes) -> bool:
    """Return True for the key of a Deployment, DaemonSet or StatefulSet. Every cluster in use has one, for its DNS."""
    kind = key.rsplit(b"/", 2)[0]
    return kind.endswith((b"/deployments", b"/daemonsets", b"/statefulsets"))


class SetupStage(IntEnum):
    """How much of a cluster the data has."""

    NO_KUBERNETES = 0
    EMPTY = 1
    SET_UP = 2


@dataclass(frozen=True)
class ClusterProfile:
    """What is known about a snapshot or a running etcd; None is unknown.

    ``kinds`` counts the objects, ``fingerprints`` are the CAs' by file, and ``taken`` is in seconds since 1970.
    """

    identity: Identity | None = None
    kinds: Mapping[str, int] | None = None
    fingerprints: Mapping[str, str] = field(default_factory=dict)
    taken: float | None = None
    revision: int = 0

    @property
    def stage(self) -> SetupStage | None:
        """How much of a cluster the data has; None if that is unknown.

        A cluster whose kubeadm-config was deleted, or that kubeadm did not make, is set up if it has workloads.
        """
        identity = self.identity or Identity()
        if identity.kubeadm_config or any((self.kinds or {}).get(kind) for kind in _INSTALLED_KINDS):
            return SetupStage.SET_UP
        if self.kinds is None:
            return None
        return SetupStage.EMPTY if identity.kube_system or set(self.kinds) - {"other"} else SetupStage.NO_KUBERNETES


def is_kubeadm_config(key: bytes) -> bool:
    """Return True for the key that shows that kubeadm has set this cluster up."""
    return key.endswith(KUBEADM_CONFIG.encode())


def is_same_cluster(identity: Identity | None, other: Identity | None) -> bool:
    """Return True if both are proven to be the same Kubernetes cluster."""
    return bool(identity and other and identity.uid and identity.uid == other.uid)


def find_mismatch(new: ClusterProfile, known: ClusterProfile) -> str:
    """Return why ``new`` is not the ``known`` cluster's data, or "" if nothing shows that.

    Data is never a mismatch if it has more of a cluster than the known data, because it hides nothing.
    """
    if is_same_cluster(new.identity, known.identity):
        return ""
    if new.stage is not None and known.stage is not None and new.stage != known.stage:
        if new.stage > known.stage:
            return ""
        return EMPTY if new.stage is SetupStage.EMPTY else NOT_KUBERNETES
    if _is_another_cluster(new, known):
        return EMPTY if new.stage is SetupStage.EMPTY else OTHER
    if new.identity is None and new.kinds is None:
        return UNIDENTIFIED if new.revision < known.revision else ""
    return EMPTY if _has_lost_its_objects(new, known) else ""


def find_running_mismatch(running: Identity, known: ClusterProfile | None) -> str:
    """Return why a running etcd, whose objects were not counted, is not the ``known`` cluster; else "".

    This is the counterpart of :func:`find_mismatch`, and ``known`` may be None. An etcd without kubeadm's ConfigMap
    counts as empty, unless the known data is of a cluster that was set up, and is either the same cluster or has no
    such ConfigMap either.
    """
    if known is None or known.identity is None or known.stage is not SetupStage.SET_UP:
        return "" if running.kubeadm_config else EMPTY
    if not running.kubeadm_config and known.identity.kubeadm_config and not is_same_cluster(running, known.identity):
        return EMPTY
    return find_mismatch(ClusterProfile(running), known)


def _is_another_cluster(new: ClusterProfile, known: ClusterProfile) -> bool:
    """Return True if ``new`` is another cluster than ``known``.

    Their UIDs decide. Without two UIDs to compare, it is another cluster if it is younger than the known data, or
    shares no CA with it.
    """
    identity = new.identity or Identity()
    if identity.uid and known.identity and known.identity.uid:
        return identity.uid != known.identity.uid
    allowed_skew = _CLOCK_SKEW if identity.kubeadm_config else 0
    if known.taken is not None and identity.created > known.taken + allowed_skew:
        return True
    files = new.fingerprints.keys() & known.fingerprints.keys()
    return bool(files) and all(new.fingerprints[file] != known.fingerprints[file] for file in files)


def _has_lost_its_objects(new: ClusterProfile, known: ClusterProfile) -> bool:
    """Recognise an empty cluster that has no readable UID, and to which clients have already written."""
    identity = new.identity or Identity()
    if identity.kubeadm_config or identity.uid or known.stage is not SetupStage.SET_UP:
        return False
    if new.identity and not identity.kube_system:
        if known.identity:
            return known.identity.kube_system or known.identity.kubeadm_config
        had_namespaces = known.kinds and known.kinds.get("namespaces")
        if had_namespaces and new.kinds is not None and not new.kinds.get("namespaces"):
            return True
    return new.kinds is not None and 2 * count_lasting(new.kinds) < count_lasting(known.kinds or {})


def count_lasting(kinds: Mapping[str, int]) -> int:
    """Count the objects, without those that come and go by themselves."""
    return sum(count for kind, count in kinds.items() if kind not in _SHORT_LIVED)


def describe_mismatch(reason: str) -> str:
    """Return a result of :func:`find_mismatch` as a noun phrase.

    A later release may have stored a reason of its own.
    """
    return _DESCRIPTIONS.get(reason, f"a doubtful source ({reason[:40]!r})")
