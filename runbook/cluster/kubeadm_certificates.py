"""The certificates that kubeadm issues on a control plane: the one list for the checks, triage and the renewal."""

from __future__ import annotations

from dataclasses import dataclass

from runbook.base.shell import load

KUBECONFIG = load(__file__, "kubeconfig")
"""Shell functions that read a kubeconfig."""


@dataclass(frozen=True)
class Issued:
    """A certificate, or a kubeconfig with one. ``name`` is the word for it in ``kubeadm certs renew``."""

    name: str
    path: str
    ca: str


def of_member(of_etcd: str) -> list[Issued]:
    """Return etcd's certificates in this directory."""
    names = ("server", "peer", "healthcheck-client")
    return [Issued(f"etcd-{name}", f"{of_etcd}/{name}.crt", f"{of_etcd}/ca.crt") for name in names]


def of_api_host(of_etcd: str, pki: str, configs: str) -> list[Issued]:
    """Return those of the API server and of its clients. The kubelet has its own."""
    signers = {
        "apiserver-etcd-client": f"{of_etcd}/ca.crt",
        "apiserver": f"{pki}/ca.crt",
        "apiserver-kubelet-client": f"{pki}/ca.crt",
        "front-proxy-client": f"{pki}/front-proxy-ca.crt",
    }
    kubeconfigs = ("admin.conf", "super-admin.conf", "controller-manager.conf", "scheduler.conf")
    return [
        *(Issued(name, f"{pki}/{name}.crt", ca) for name, ca in signers.items()),
        *(Issued(name, f"{configs}/{name}", f"{pki}/ca.crt") for name in kubeconfigs),
    ]


def paths(of_etcd: str, pki: str, configs: str) -> list[str]:
    """Return every file with a date that can pass, the CAs too. A healthy host may lack some of them."""
    issued = (*of_member(of_etcd), *of_api_host(of_etcd, pki, configs))
    return list(dict.fromkeys(path for one in issued for path in (one.ca, one.path)))


def as_shell_function() -> str:
    """Return ``of_kubeadm`` for renewable.sh. It prints the list, with the directories in the script's variables."""
    words = " ".join(f'"{one.path}"' for one in (*of_member("$of_etcd"), *of_api_host("$of_etcd", "$pki", "$configs")))
    return f"of_kubeadm() {{ printf '%s\\n' {words}; }}\n"
