"""Keep Kubernetes from deleting objects because others are missing.

The changes are made in the snapshot, so no controller ever sees the data without them. Sources, below Kubernetes'
pkg/controller: volume/persistentvolume, garbagecollector, podgc, endpoint, and serviceaccount. Nothing is
deleted because a Namespace, a CRD or a volume is missing, so these are only named.
"""

import uuid
from collections import defaultdict
from collections.abc import Iterator, Sequence

from runbook.hosts.programs import kubeadm_objects
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.kubernetes import PLACEHOLDER
from runbook.plan import kinds
from runbook.snapshots.etcd_files.format.object_names import parts_of
from runbook.snapshots.etcd_files.format.tally import ENCRYPTED, kind_path_of
from runbook.snapshots.etcd_files.objects import editing
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.controlled import has_ended
from runbook.snapshots.etcd_files.objects.decoding import Json, decode
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, decrypt, encrypt_like
from runbook.snapshots.members.salvage import node_labels
from runbook.snapshots.members.salvage.objects import LEADER_ANNOTATION, examine
from runbook.snapshots.members.salvage.survivors import Survivors

LOST_OWNERS = "runbook/lost-owners"
"""The annotation that has the references to owners which were removed from an object."""
_CRDS = "apiextensions.k8s.io/customresourcedefinitions"
_API_SERVERS = "pods/kube-system/kube-apiserver-"
_WITHOUT_CRD = (b"apiextensions.k8s.io", b"apiregistration.k8s.io", b"services")


class DeletionProtection:
    """Edit the salvaged objects so that Kubernetes deletes none of them because another object was lost.

    ``values`` replace the survivors' values, or add to them. The methods raise OSError.
    ``absent`` has the keys that do not exist although objects refer to them, and ``lost_owners`` such owners' names.
    """

    def __init__(self, survivors: Survivors, keys: Sequence[EncryptionKey]) -> None:
        self._survivors, self._keys = survivors, keys
        objects = examine(survivors, keys)
        self._outlines, self.undecoded = objects.outlines, objects.undecoded
        namespaces = (
            key for key, outline in self._outlines.items() if outline.kind == "Namespace" and b"/namespaces/" in key
        )
        self._prefix = min(
            (key.partition(b"/namespaces/")[0] for key in namespaces), key=len, default=ETCD_PREFIX.encode()
        )
        self.values: dict[bytes, bytes] = {}
        self.retained: list[bytes] = []
        self.orphans: list[bytes] = []
        self.placeholders: list[bytes] = []
        self.endpoints: list[bytes] = []
        self.exposed: list[bytes] = []
        """Objects that need a placeholder which cannot be encrypted."""
        self.lost_owners: set[str] = set()
        self.absent: dict[bytes, list[bytes]] = defaultdict(list)
        self.missing_kubeadm_phases: list[kubeadm_objects.KubeadmPhase] = []
        """The objects of kubeadm that are missing. Nothing refers to them, but their names are known."""
        self._find_absent()
        self._detach_orphans()
        self._retain_volumes()
        if survivors.lost or survivors.unlocated or survivors.missing:
            self._add_placeholders()
            self._find_missing_kubeadm_objects()

    @property
    def undecoded_volumes(self) -> list[bytes]:
        """The volumes that could not be read."""
        return sorted(key for key in self.undecoded if key.startswith(self._key("persistentvolumes/")))

    def _key(self, path: str) -> bytes:
        return self._prefix + b"/" + path.encode(errors="replace")

    def _read_plain(self, key: bytes) -> bytes:
        return decrypt(key, self.values.get(key) or self._survivors.live[key].value.read(), self._keys)

    def _replace(self, key: bytes, plain: bytes) -> None:
        self.values[key] = encrypt_like(key, self._survivors.live[key].value.read(), key, plain, self._keys)

    def _find_absent(self) -> None:
        for key, outline in sorted(self._outlines.items()):
            group, _, plural = kind_path_of(key).partition(b"/")
            needed = list(map(self._key, outline.needs))
            if plural and group not in _WITHOUT_CRD:
                needed.append(self._key(f"{_CRDS}/") + plural + b"." + group)
            for other in needed:
                if other not in self._survivors.live:
                    self.absent[other].append(key)

    def _find_missing_kubeadm_objects(self) -> None:
        def is_accounted_for(path: str) -> bool:
            key = self._prefix + path.encode()
            return key in self._survivors.live or key in self._survivors.deleted

        servers = (key for key in self._outlines if key.startswith(self._key(_API_SERVERS)))
        is_kubeadms = any(b"kubeadm.kubernetes.io/" in self._read_plain(key) for key in servers)
        self.missing_kubeadm_phases = list(kubeadm_objects.find_lacking(is_accounted_for, by_kubeadm=is_kubeadms))

    def _detach_orphans(self) -> None:
        uids = {outline.uid for outline in self._outlines.values()}
        undecoded = {parts_of(key) for key in self.undecoded if key not in self._survivors.stale}
        for key, outline in sorted(self._outlines.items()):
            lost = []
            for owner in (reference for reference in outline.owners if str(reference.get("uid", "")) not in uids):
                kind, namespace, name = str(owner.get("kind")).lower(), parts_of(key)[1], str(owner.get("name"))
                kind = kinds.find_built_in(kind) or kind
                namespace = "" if kind in kinds.CLUSTER_WIDE else namespace
                if (kind, namespace, name) not in undecoded:
                    lost.append(owner)
                    self.lost_owners.add("/".join(filter(None, (kind, namespace, name))))
            if lost:
                plain = editing.without_owners(self._read_plain(key), {str(owner.get("uid", "")) for owner in lost})
                self._replace(key, editing.with_annotation(plain, LOST_OWNERS, editing.as_json(lost).decode()))
                self.orphans.append(key)

    def _retain_volumes(self) -> None:
        prefix = self._key("persistentvolumes/")
        for key in sorted(key for key in self._outlines if key.startswith(prefix)):
            plain = self._read_plain(key)
            volume = decode(plain).body
            is_safe = not self._survivors.may_be_outdated(key)  # a lost write may have bound it, or set Retain
            if isinstance(reference := field_at(volume, ("spec", "claimRef")), dict):
                claim = self._key(f"persistentvolumeclaims/{reference.get('namespace')}/{reference.get('name')}")
                is_safe &= self._is_held(key, claim, str(reference.get("uid", "")))
                if claim not in self._survivors.live and field_at(volume, ("status", "phase")) not in (
                    "Released",
                    "Available",
                ):
                    self.absent[claim].append(key)
            policy = field_at(volume, ("spec", "persistentVolumeReclaimPolicy"))
            if policy not in (None, "Retain") and not is_safe:
                self._replace(key, editing.with_retain_policy(plain, str(policy)))
                self.retained.append(key)

    def _is_held(self, volume: bytes, claim: bytes, uid: str) -> bool:
        """Return True if the volume's own claim is there, and nothing casts doubt on it."""
        outline = self._outlines.get(claim)
        if not outline or uid not in ("", outline.uid) or outline.is_terminating or claim in self.values:
            return False
        bound_volumes = [other for other in map(self._key, outline.needs) if b"/persistentvolumes/" in other]
        # The controller of a stale owner may delete the claim: a StatefulSet with fewer replicas does.
        has_doubtful_owner = outline.owners and (self._survivors.stale or self._survivors.stale_below)
        return bound_volumes in ([], [volume]) and not (self._survivors.may_be_outdated(claim) or has_doubtful_owner)

    def _add_placeholders(self) -> None:
        """Add placeholders for lost Nodes and ServiceAccounts, and annotate the Endpoints of lost Services.

        Otherwise Kubernetes deletes a missing Node's pods, a ServiceAccount's tokens, and a Service's Endpoints.
        """
        for key, users in self.absent.items():
            if key in self._survivors.deleted:
                continue
            tokens = [user for user in users if self._outlines[user].kind == "Secret"]
            if key.startswith(prefix := self._key("minions/")):
                self._add_placeholder(prefix, key, self._placeholder_node(users), users)
            elif key.startswith(prefix := self._key("serviceaccounts/")) and tokens:
                self._add_placeholder(
                    prefix, key, _placeholder_service_account(decode(self._read_plain(tokens[0])).body), tokens
                )
            elif key.startswith(self._key("services/specs/")) and not key.endswith(b"/default/kubernetes"):
                for user in users:
                    self._replace(user, editing.with_annotation(self._read_plain(user), LEADER_ANNOTATION, "{}"))
                self.endpoints += users

    def _add_placeholder(self, prefix: bytes, key: bytes, body: Json, users: Sequence[bytes]) -> None:
        """Add one placeholder object, or record its users as exposed if it cannot be encrypted.

        The placeholder is stored like the other objects of its kind, or else like the Namespaces.
        """
        metadata = {"uid": str(uuid.uuid5(uuid.NAMESPACE_URL, key.hex())), "annotations": {PLACEHOLDER: "true"}}
        plain = editing.as_json({"apiVersion": "v1", **body, "metadata": metadata | body["metadata"]})
        live = self._survivors.live
        model = next(
            (
                live_key
                for start in (prefix, self._key("namespaces/"))
                for live_key in live
                if live_key.startswith(start)
            ),
            b"",
        )
        stored = live[model].value.read() if model else b""
        if ENCRYPTED.match(stored) and model not in self._outlines:
            self.exposed += users
            return
        self.values[key] = encrypt_like(model, stored, key, plain, self._keys)
        self.placeholders.append(key)

    def _placeholder_node(self, pods: Sequence[bytes]) -> Json:
        """Return a placeholder for the lost Node of these pods.

        The placeholder has the labels that its pods need. It takes no new pods, because its taints are unknown.
        """
        name = self._read_body(pods[0])["spec"]["nodeName"]
        likely = {"kubernetes.io/hostname": name}
        if self._key(f"{_API_SERVERS}{name}") in pods:
            likely["node-role.kubernetes.io/control-plane"] = ""
        labels = node_labels.find_labels(name, (terms for pod in pods for terms in self._find_demands(pod)), likely)
        return {"kind": "Node", "metadata": {"name": name, "labels": labels}, "spec": {"unschedulable": True}}

    def _find_demands(self, key: bytes) -> Iterator[node_labels.Terms]:
        """Yield the node selector terms that a pod, its DaemonSet and its volumes require of the pod's Node.

        A DaemonSet deletes its pod from a Node that its template does not match. The pod itself lacks that affinity.
        """
        pod, outline = self._read_body(key), self._outlines[key]
        if has_ended("pods", pod):
            return
        yield from node_labels.demands_of_pod(pod["spec"])
        for owner in (reference for reference in outline.owners if reference.get("kind") == "DaemonSet"):
            daemons = self._read_body(self._key(f"daemonsets/{pod['metadata'].get('namespace')}/{owner.get('name')}"))
            yield from node_labels.demands_of_pod(field_at(daemons, ("spec", "template", "spec")))
        for claim in (path for path in outline.needs if path.startswith("persistentvolumeclaims/")):
            volume = field_at(self._read_body(self._key(claim)), ("spec", "volumeName"))
            yield node_labels.demands_of_volume(self._read_body(self._key(f"persistentvolumes/{volume}")))

    def _read_body(self, key: bytes) -> Json:
        return decode(self._read_plain(key)).body if key in self._outlines else {}


def _placeholder_service_account(token: Json) -> Json:
    annotations = {
        part: field_at(token, ("metadata", "annotations", f"kubernetes.io/service-account.{part}"))
        for part in ("name", "uid")
    }
    known = {part: text for part, text in annotations.items() if text}
    return {"kind": "ServiceAccount", "metadata": {**known, "namespace": token["metadata"].get("namespace")}}
