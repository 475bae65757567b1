"""Recognise hosts that have nothing of a cluster, as after ``kubeadm reset``, and lead to ``init --fresh-hosts``."""

import contextlib
from collections.abc import Callable, Iterator, Sequence

from runbook.base.errors import NextStep, Refused
from runbook.base.text import listed
from runbook.control_plane.facts.records import HostFacts
from runbook.triage.plan_writing.output_file import NO_PLAN


class HostsEmpty(Refused):
    """There is no manifest of etcd, because the hosts have nothing of a cluster."""


def is_empty(host: HostFacts) -> bool:
    """Return True if it has no manifest, no CA, no data of etcd, and none of a kubelet's files."""
    setup = host.setup
    has_traces = setup.manifests or setup.kubelet_config or setup.why_unusable or setup.distribution_files
    return setup.is_standalone and not (has_traces or setup.has_data_left or setup.member or setup.api)


@contextlib.contextmanager
def leading_to_fresh_hosts(hosts: Sequence[HostFacts], make_step: Callable[[], NextStep]) -> Iterator[None]:
    """Lead to new machines if the block is refused because no host answers, or because all that answer are empty."""
    try:
        yield
    except Refused as error:
        if error.reference == "no-host-answers":
            steps = (*error.next, make_step())
            raise Refused(
                error.message, reference=error.reference, facts=error.facts, meaning=error.meaning, next=steps
            ) from error
        answering = [host for host in hosts if not host.why_silent]
        if error.reference != "no-etcd-manifest" or not all(map(is_empty, answering)):
            raise
        silent = [host.name for host in hosts if host.why_silent]
        first = f"first try to reach {listed(silent)}, which" if silent else "name any other control plane first: it"
        raise HostsEmpty(
            f"{listed(host.name for host in answering)}: no manifests, no CA and no kubelet settings, as after "
            "`kubeadm reset` or on a new machine",
            reference=error.reference,
            facts=NO_PLAN,
            meaning=(
                f"{first} may have newer data; otherwise, to bring the cluster back, you need a snapshot, and either "
                "its bundle or a copy of /etc/kubernetes/pki"
            ),
            next=(make_step(),),
        ) from error
