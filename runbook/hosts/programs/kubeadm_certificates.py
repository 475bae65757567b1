"""The certificates that kubeadm issues on a control plane: the one list for the checks, triage and the renewal."""

import posixpath
from dataclasses import dataclass
from urllib.parse import urlsplit

from runbook.base.pasting import format_command, format_word
from runbook.base.shell import load
from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import Node, Paths, Plan

KUBECONFIG = load(__file__, "kubeconfig")
"""Shell functions that read a kubeconfig."""


@dataclass(frozen=True)
class KubeadmCertificate:
    """A certificate, or a kubeconfig with one. ``name`` is the word for it in ``kubeadm certs renew``."""

    name: str
    path: str
    ca: str


def member_certificates(etcd_pki: str) -> list[KubeadmCertificate]:
    """Return etcd's certificates in this directory."""
    names = ("server", "peer", "healthcheck-client")
    return [KubeadmCertificate(f"etcd-{name}", f"{etcd_pki}/{name}.crt", f"{etcd_pki}/ca.crt") for name in names]


def api_host_certificates(etcd_pki: str, pki: str, kubeconfig_dir: str) -> list[KubeadmCertificate]:
    """Return those of the API server and of its clients. The kubelet has its own."""
    signers = {
        "apiserver-etcd-client": f"{etcd_pki}/ca.crt",
        "apiserver": f"{pki}/ca.crt",
        "apiserver-kubelet-client": f"{pki}/ca.crt",
        "front-proxy-client": f"{pki}/front-proxy-ca.crt",
    }
    kubeconfigs = ("admin.conf", "super-admin.conf", "controller-manager.conf", "scheduler.conf")
    return [
        *(KubeadmCertificate(name, f"{pki}/{name}.crt", ca) for name, ca in signers.items()),
        *(KubeadmCertificate(name, f"{kubeconfig_dir}/{name}", f"{pki}/ca.crt") for name in kubeconfigs),
    ]


def as_shell_function() -> str:
    """Return ``of_kubeadm`` for renewable.sh. It prints the list, with the directories in the script's variables."""
    certificates = (*member_certificates("$of_etcd"), *api_host_certificates("$of_etcd", "$pki", "$configs"))
    words = " ".join(f'"{certificate.path}"' for certificate in certificates)
    return f"of_kubeadm() {{ printf '%s\\n' {words}; }}\n"


def kubeadm_pki_directory(node: Node) -> str:
    """Return kubeadm's PKI directory, the one above the etcd CA's directory."""
    return posixpath.dirname(posixpath.dirname(node.paths.etcd_ca))


def kubernetes_pki_directory(plan: Plan, node: Node) -> str:
    """Return the directory of Kubernetes' own certificates. Another installer keeps etcd's apart from them."""
    return kubeadm_pki_directory(node) if plan.is_stacked else f"{posixpath.dirname(Paths().kubeconfig)}/pki"


def kubeconfig_directory(node: Node, certificates: str) -> str:
    """Return the directory of kubeadm's kubeconfigs. Its ``certificatesDir`` moves none of them."""
    usual = posixpath.dirname(Paths().kubeconfig)
    return usual if posixpath.dirname(node.paths.kubeconfig) == usual else posixpath.dirname(certificates)


def etcd_certificate_directory(node: Node) -> str:
    """Return the directory of etcd's own certificates. A client certificate may be in the directory above."""
    directory = posixpath.dirname(node.paths.etcd_cert)
    return posixpath.dirname(node.paths.etcd_ca) if directory == kubeadm_pki_directory(node) else directory


def renewal_name(path: str) -> str:
    """Return the name of an etcd certificate in ``kubeadm certs renew``."""
    name = posixpath.basename(path).removesuffix(".crt")
    return name if name == "apiserver-etcd-client" else f"etcd-{name}"


def advise_reissue(node: Node, path: str) -> str:
    """Return how to give a certificate of kubeadm's etcd this host's names.

    A renewal would keep the wrong ones, and ``kubeadm init phase certs`` takes the address of the default route.
    """
    hosts = (urlsplit(url).hostname or "" for url in (*node.peer_urls, *node.client_urls))
    host_names = dict.fromkeys((node.name, *hosts, "localhost", "127.0.0.1", "::1"))
    names = ",".join(f"{'IP' if parse_ip_address(name) else 'DNS'}:{name}" for name in host_names)
    directory, file = posixpath.split(path)
    stem = format_word(posixpath.relpath(path, directory).removesuffix(".crt"))
    ca = format_word(posixpath.relpath(node.paths.etcd_ca, directory).removesuffix(".crt"))
    name = format_word(node.name)
    commands = (
        format_command(t"cd {directory}"),
        format_command(t"echo subjectAltName={names} > new.ext"),
        "echo extendedKeyUsage=serverAuth,clientAuth >> new.ext",
        f"openssl req -new -key {stem}.key -subj /CN={name} | openssl x509 -req -CA {ca}.crt -CAkey {ca}.key "
        "-CAcreateserial -days 365 -extfile new.ext -out new.crt",
        format_command(t"mv -b new.crt {file}"),
    )
    where = f"as root on {node.name}, with etcd's ca.key there"
    return f"issue it anew, because a renewal keeps its names; {where}: {' && '.join(commands)}"
