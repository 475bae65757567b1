"""A host's certificates, keys and kubeconfigs. Of a private key, only a digest is known."""

from dataclasses import dataclass
from enum import StrEnum

# The roles of the files.
ETCD_CA = "etcd-ca"
PEER_CA = "etcd-peer-ca"
ETCD_SERVER = "etcd-server"
ETCD_PEER = "etcd-peer"
CA = "ca"
API_ETCD_CA = "apiserver-etcd-ca"
FRONT_PROXY_CA = "front-proxy-ca"
TOKEN_KEY = "sa"  # noqa: S105
API_SERVING = "apiserver"
API_ETCD_CLIENT = "apiserver-etcd-client"
API_KUBELET_CLIENT = "apiserver-kubelet-client"
FRONT_PROXY_CLIENT = "front-proxy-client"
KUBELET_CONFIG = "kubelet.conf"
KUBELET_CLIENT = "kubelet-client"
ADMIN = "admin"
"""The plan's own file for kubectl."""
ETCD_CLIENT = "etcd-client"
ETCD_CLIENT_CA = "etcd-client-ca"
"""The plan's own files for etcdctl."""
PERSONAL = "personal"
"""A ``~/.kube/config``. The login's comes first."""


class CredentialKind(StrEnum):
    """What a file holds."""

    AUTHORITY = "authority"
    CERTIFICATE = "certificate"
    PUBLIC_KEY = "public-key"
    KUBECONFIG = "kubeconfig"


@dataclass(frozen=True, kw_only=True)
class Credential:
    """One file in one role. The first fields say what it should be, the others what it is."""

    role: str
    path: str
    kind: CredentialKind = CredentialKind.CERTIFICATE
    service: str = ""
    """The service that fails without it; "" if none does."""
    needed: bool = False
    """Whether the host's settings name it. A healthy host may lack any other file."""
    renew: str = ""
    """Its name in ``kubeadm certs renew``, if it is where kubeadm puts it."""
    key: str = ""
    ca: str = ""
    """The files with its private key, and with the CA that must have signed it."""
    hosts: tuple[str, ...] = ()
    """The names and addresses for which it must be valid."""

    lost: tuple[str, ...] = ()
    """Those of ``path`` and ``key`` that do not exist."""
    unreadable: str = ""
    not_before: int = 0
    not_after: int = 0
    """Seconds since 1970; 0 if the file has no certificate."""
    names: tuple[str, ...] = ()
    subject: str = ""
    """Its common name."""
    fingerprint: str = ""
    for_clients: bool = True
    public_keys: tuple[str, ...] = ()
    """The digests of the keys in it. For a kubeconfig, those of the CAs that it trusts."""
    own_key: str = ""
    """The digest of the public half of ``key``."""
    key_sum: str = ""
    """The checksum of the key for tokens, on a host that has no openssl to find its public half."""
    key_fits: bool | None = None
    signed: bool | None = None
    """None if that could not be tried."""
    trusts_server: bool = False
    """Whether a kubeconfig trusts the CA of the host's API server, which need not be the CA of the clients."""
    server: str = ""
    """The URL in a kubeconfig."""

    @property
    def exists(self) -> bool:
        """Whether the host has the file."""
        return self.path not in self.lost


@dataclass(frozen=True)
class Certificates:
    """``now`` is the host's own time, in seconds since 1970: its programs judge by that."""

    now: int
    files: tuple[Credential, ...] = ()
    not_renewable: tuple[str, ...] = ()
    """Why a repair cannot renew the expired ones on this host."""
    not_links: tuple[str, ...] = ()
    """The plain files in a place where the kubelet needs a symbolic link."""

    def with_role(self, role: str) -> Credential | None:
        """Return the file that has this role."""
        return next((file for file in self.files if file.role == role), None)

    @property
    def node_name(self) -> str:
        """The Node for which the kubelet's certificate is."""
        subjects = (file.subject for file in self.files if file.role in (KUBELET_CONFIG, KUBELET_CLIENT))
        return next((name.removeprefix("system:node:") for name in subjects if name.startswith("system:node:")), "")

    @property
    def _files_with_expiry(self) -> list[Credential]:
        return [file for file in self.files if file.not_after and file.role != PERSONAL]

    @property
    def expired(self) -> tuple[str, ...]:
        """The paths of the cluster's certificates that have expired."""
        return tuple(dict.fromkeys(file.path for file in self._files_with_expiry if file.not_after <= self.now))

    @property
    def valid_from(self) -> int:
        """The time at which the last of the cluster's certificates becomes valid."""
        return max((file.not_before for file in self._files_with_expiry), default=0)

    @property
    def premature(self) -> tuple[str, ...]:
        """The paths of those that are not valid yet."""
        return tuple(dict.fromkeys(file.path for file in self._files_with_expiry if file.not_before > self.now))
