"""Certificates, keys and kubeconfigs. What one explains and prevents depends on the service that uses the file."""

import re

from runbook.control_plane.facts.cause import Cause, Cure, Layer, Problem, ProblemSeverity
from runbook.plan.services import API_SERVER

BY_HAND = "by_hand"
"""A detail of a problem that a renewal cures, but not one by runbook."""
REISSUABLE = "reissuable"
"""A detail of a problem that `reissueCertificates` would end."""


def _has_waited_for_etcd(expired: Problem, other: Problem) -> bool:
    """True if the other problem is an API server's timeout that the expired certificate explains.

    An API server whose handshake with etcd fails may end with nothing but a timeout.
    """
    return (
        (other.id, other.host, other.service) == ("unknown", expired.host, API_SERVER)
        and "etcd-unreachable" in expired.consequences
        and bool(re.search("(?:^|etcd.*)context deadline exceeded", other.quote))
    )


EXPIRED = Cause(
    id="certificate-expired",
    layer=Layer.CERTIFICATES,
    title="Certificates have expired",
    remedy="renew them, and restart the services that use them",
    cured_by=(Cure.RENEW,),
    also_explains=_has_waited_for_etcd,
    symptoms=("x509: certificate has expired or is not yet valid", "remote error: tls: expired certificate"),
)
KUBELET_EXPIRED = Cause(
    id="kubelet-expired",
    layer=Layer.CERTIFICATES,
    title="A kubelet's certificate has expired",
    remedy="renew the kubelet's certificate, and restart the kubelet",
    cured_by=(Cure.RENEW,),
    symptoms=("part of the existing bootstrap client certificate in /etc/kubernetes/kubelet.conf is expired",),
)
EXPIRES_SOON = Cause(
    id="certificate-expires-soon",
    layer=Layer.CERTIFICATES,
    title="Certificates expire within 30 days",
    remedy="renew them with the repair `renewCertificates`, or with the cluster's installer",
    severity=ProblemSeverity.RISK,
)
PREMATURE = Cause(
    id="certificate-premature",
    layer=Layer.CERTIFICATES,
    title="Certificates are not valid yet",
    remedy="check the host's clock; if it is right, wait until they are valid, or renew them if their CA is valid",
)
MISSING = Cause(
    id="certificate-missing",
    layer=Layer.CERTIFICATES,
    title="A certificate or a key is missing",
    remedy="put the file back, or correct the flag that names it",
    symptoms=("open /etc/kubernetes/pki/apiserver.crt: no such file or directory",),
)
KEY_LOST = Cause(
    id="key-lost",
    layer=Layer.CERTIFICATES,
    title="One of etcd's own keys is missing",
    remedy="put the key back, or let the repair `renewCertificates` make a new one",
    cured_by=(Cure.RENEW,),
)
UNREADABLE = Cause(
    id="certificate-unreadable",
    layer=Layer.CERTIFICATES,
    title="A certificate's file is empty or damaged",
    remedy="put the file back from a backup, or issue the certificate anew",
    symptoms=("data does not contain any valid RSA or ECDSA certificates", "tls: failed to find any PEM data"),
)
KEY_MISMATCH = Cause(
    id="key-mismatch",
    layer=Layer.CERTIFICATES,
    title="A private key does not belong to its certificate",
    remedy="put a matching pair back, or issue both anew",
    symptoms=("tls: private key does not match public key",),
)
WRONG_NAMES = Cause(
    id="certificate-names",
    layer=Layer.CERTIFICATES,
    title="A certificate is not valid for its host",
    remedy="issue it anew with the host's names and addresses; a renewal would keep the wrong ones",
    symptoms=("remote error: tls: bad certificate", "does not match any of DNSNames"),
)
WRONG_ISSUER = Cause(
    id="certificate-issuer",
    layer=Layer.CERTIFICATES,
    title="A certificate is not from the CA that verifies it",
    remedy="put the right CA back, or issue the certificate anew from the cluster's CA",
    symptoms=("x509: certificate signed by unknown authority",),
)
OTHER_CA = Cause(
    id="other-ca",
    layer=Layer.CERTIFICATES,
    title="A host has another CA than the others",
    remedy="copy the cluster's CA, with its key, to that host, and issue its certificates from it",
    explains=("certificate-issuer", "key-mismatch"),
    symptoms=('possibly because of "crypto/rsa: verification error"',),
)
TOKEN_KEY_DIFFERS = Cause(
    id="service-account-key-differs",
    layer=Layer.CERTIFICATES,
    title="The keys for service accounts' tokens do not agree",
    remedy="put the cluster's original sa.key and sa.pub on every control plane, and restart the API servers",
    symptoms=("invalid bearer token", "error in cryptographic primitive"),
)
KUBECONFIG_MISSING = Cause(
    id="kubeconfig-missing",
    layer=Layer.CERTIFICATES,
    title="A kubeconfig is missing",
    remedy="put the file back, or write it anew with `kubeadm init phase kubeconfig`",
    symptoms=("stat /etc/kubernetes/admin.conf: no such file or directory",),
)
KUBECONFIG_INVALID = Cause(
    id="kubeconfig-invalid",
    layer=Layer.CERTIFICATES,
    title="A kubeconfig cannot be used",
    remedy="correct the file, or move it away and write it anew with `kubeadm init phase kubeconfig`",
    pattern="error loading config|invalid configuration|Error in configuration|unable to (?:read|load root)"
    "|private key does not match|failed to find any PEM|failed to parse private key|Please enter Username|error: EOF",
    symptoms=("error loading config file", "invalid configuration: no configuration has been provided"),
)
KUBECONFIG_STALE = Cause(
    id="kubeconfig-stale",
    layer=Layer.CLIENT,
    title="The login's ~/.kube/config is out of date",
    remedy="copy /etc/kubernetes/admin.conf to ~/.kube/config; without that file, kubectl asks localhost:8080",
    symptoms=("The connection to the server localhost:8080 was refused",),
)
