"""Read-only kubectl and etcdctl commands: each host asks its own API server and its own etcd member.

None uses the load balancer in front of the API servers, which is down when they are.
"""

from __future__ import annotations

from collections.abc import Callable

from runbook.base.shell import load
from runbook.model.step import SECOND_CHANCE, Command, Target

API = "https://127.0.0.1:6443"
API_SERVER_NAME = "kubernetes"
"""kubeadm's API server certificate contains this DNS name, but not 127.0.0.1."""


ONCE_ALLOWED = load(__file__, "once_allowed", "kube.ONCE_ALLOWED")
FORBIDDEN = 5.0
"""Maximum seconds for these retries; never more than a part of the command's own time."""


def kubectl(n: Target, *args: str, timeout: float = 10.0) -> Command:
    """Return a read-only kubectl command for the host's own API server. The host ends it after ``timeout`` seconds.

    It retries forbidden requests briefly, see :data:`ONCE_ALLOWED`.
    """

    def within(seconds: float) -> tuple[str, ...]:
        again = str(int(min(FORBIDDEN, seconds * 0.6)))
        return ("sh", "-c", ONCE_ALLOWED, "runbook", again, *kubectl_words(n, seconds), *args)

    return _question(within, timeout)


def kubectl_words(n: Target, seconds: float) -> tuple[str, ...]:
    """Return kubectl with its flags for the host's own API server.

    The cache is off, because kubectl would write it to root's home directory on the host.
    """
    return (
        *("kubectl", "--kubeconfig", n.node.paths.kubeconfig, "--cache-dir", "/dev/null"),
        *("--server", API, "--tls-server-name", API_SERVER_NAME),
        *("--request-timeout", _go(max(1.0, seconds - 2))),
    )


def _question(within: Callable[[float], tuple[str, ...]], timeout: float) -> Command:
    """Return a command that has its own time limit. ``within`` returns its arguments for a limit in seconds."""
    more = timeout * SECOND_CHANCE
    return Command(within(timeout), timeout, changes=False, longer=Command(within(more), more, changes=False))


ANY_ETCDCTL = load(__file__, "any_etcdctl", "kube.ANY_ETCDCTL")


def etcdctl(n: Target, *args: str, timeout: float = 10.0, early: bool = False, everyone: bool = False) -> Command:
    """Return a read-only etcdctl command for the host's own member. The host ends it after ``timeout`` seconds.

    ``everyone`` asks each participating member, with ``--cluster``. If nodes are absent, the others are named instead,
    because ``--cluster`` would also ask former members.

    etcdctl then asks the members in turn, each with its own time limit. The limit is reduced so that one dead member
    does not use up the time of the others. ``early``: run before the tools are staged; if tools are uploaded, use any
    etcdctl on the host.
    """
    paths = n.node.paths
    calls = 1 + sum(len(node.client_urls) for node in n.plan.nodes) if everyone or "--cluster" in args else 1
    by_name = everyone and bool(n.bound.absent or n.bound.joining)
    asked = n.present if by_name else (n.node,)
    endpoints = ",".join(url for node in asked for url in node.client_urls[:1])  # etcdctl would ask each URL separately
    if everyone and not by_name:
        args = (*args, "--cluster")
    tool = _early(n) if early else (staged(n, "etcdctl"),)

    def within(seconds: float) -> tuple[str, ...]:
        each = max(1.0, (seconds - 1) / calls)
        return (
            *(*tool, f"--endpoints={endpoints}"),
            *(f"--cacert={paths.etcd_ca}", f"--cert={paths.etcd_cert}", f"--key={paths.etcd_key}"),
            *(f"--dial-timeout={_go(min(2.0 * seconds / timeout, each))}", f"--command-timeout={_go(each)}", *args),
        )

    return _question(within, timeout)


def _early(n: Target) -> tuple[str, ...]:
    own = n.plan.tools.etcdctl
    return ("sh", "-c", ANY_ETCDCTL, "runbook", own) if n.plan.tools.upload else (own,)


def staged(n: Target, tool: str) -> str:
    """Return the path or command of the run's ``etcdctl`` or ``etcdutl``: the host's own, or the uploaded one."""
    if n.plan.tools.upload:
        return f"{n.run_dir}/tools/{tool}"
    return {"etcdctl": n.plan.tools.etcdctl, "etcdutl": n.plan.tools.etcdutl}[tool]


def _go(seconds: float) -> str:
    return f"{int(seconds * 1000)}ms" if seconds != int(seconds) else f"{int(seconds)}s"
