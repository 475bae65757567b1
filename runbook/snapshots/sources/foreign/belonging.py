"""Decide whether a snapshot without a sidecar is of the cluster on some hosts. Pure."""

import contextlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

lazy from cryptography import x509
lazy from cryptography.exceptions import UnsupportedAlgorithm
lazy from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from runbook.base.text import listed, printable
from runbook.hosts.programs.identity import ClusterMarks
from runbook.plan.plan import Node
from runbook.snapshots.etcd_files.format.content import Content

_OTHER_UID = "its namespace kube-system has another UID"
_OTHER_CA = "it does not know the hosts' CA"
OTHER_CA = f"it is of another cluster: {_OTHER_CA}"
"""The one objection that may be wrong: the hosts may have got a new CA."""
UNPROVEN = "neither a UID nor a CA could be compared, and other clusters may have members of the same names"


@dataclass(frozen=True)
class WantedCluster:
    """What the hosts show of their cluster; see :func:`find_objection`.

    ``by_kubeadm``: it has had kubeadm's ConfigMap.
    """

    members: Sequence[Node] = ()
    cas: Sequence[str] = ()
    uids: Collection[str] = ()
    by_kubeadm: bool = False
    fingerprints: Mapping[str, str] = field(default_factory=dict)
    """Of the CAs, as a sidecar names them."""

    def find_objection(self, content: Content) -> str:
        """Return why a snapshot is of another cluster, or ""."""
        return find_objection(content, self.members, self.cas, self.uids)

    def is_certain(self, content: Content) -> bool:
        """Return True if that rests on more than the members' names."""
        return is_certain(content, self.cas, self.uids)

    def find_objection_to_uid(self, uid: str) -> str:
        """Return why data of which only the UID is known is of another cluster, or ""."""
        return f"it is of another cluster: {_OTHER_UID}" if uid and self.uids and uid not in self.uids else ""

    def find_objection_to_disk(self, marks: ClusterMarks) -> str:
        """Return why a database is of another cluster although its members fit, or ""."""
        if marks.readable_uid and self.uids:
            return self.find_objection_to_uid(marks.readable_uid)
        host_keys, data_keys = public_keys(self.cas), public_keys(marks.authorities)
        return OTHER_CA if host_keys and data_keys and host_keys.isdisjoint(data_keys) else ""

    def count_misfits(self, authorities: frozenset[bytes], addresses: frozenset[str]) -> int:
        """Count how many of the two differ from the hosts': the CA, and the members' addresses."""
        our_keys = public_keys(self.cas)
        our_urls = {url for node in self.members for url in (*node.peer_urls, *node.client_urls)}
        has_other_ca = bool(our_keys and authorities) and authorities.isdisjoint(our_keys)
        is_elsewhere = bool(our_urls and addresses) and addresses.isdisjoint(our_urls)
        return has_other_ca + is_elsewhere

    def has_other_ca(self, fingerprints: Mapping[str, str]) -> bool:
        """Return True if a sidecar names another certificate, which may also be a renewed one."""
        return any(
            fingerprints.get(file, fingerprint) != fingerprint for file, fingerprint in self.fingerprints.items()
        )


def is_certain(content: Content, cas: Iterable[str], uids: Collection[str]) -> bool:
    """Return True if :func:`find_objection` has better evidence than the members."""
    return bool((content.identity.uid and uids) or (public_keys(cas) and public_keys(content.authorities)))


def find_objection(content: Content, members: Iterable[Node], cas: Iterable[str], uids: Collection[str] = ()) -> str:
    """Return why the snapshot is of another cluster; "" if nothing shows that. The best evidence decides.

    ``cas`` are the hosts' ca.crt in PEM. ``uids`` are those of kube-system in the hosts' data, unless that is empty.
    """
    if content.identity.uid and uids:
        is_same, differs = content.identity.uid in uids, _OTHER_UID
    elif (host_keys := public_keys(cas)) and (data_keys := public_keys(content.authorities)):
        is_same, differs = bool(host_keys & data_keys), _OTHER_CA
    else:
        known = {word for node in members for word in (node.name, *node.peer_urls)}
        is_same = not content.members or any(known & {member.name, *member.peer_urls} for member in content.members)
        differs = printable(f"its members are {listed(member.name for member in content.members[:7])}")
    return "" if is_same else f"it is of another cluster: {differs}"


def public_keys(texts: Iterable[str]) -> frozenset[bytes]:
    """Return the certificates' public keys, because a renewed CA keeps its key."""
    keys = set()
    for text in texts:
        with contextlib.suppress(ValueError, UnsupportedAlgorithm):
            for certificate in x509.load_pem_x509_certificates(text.encode()):
                keys.add(certificate.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo))
    return frozenset(keys)
