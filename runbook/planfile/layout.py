"""The rules for ``spec.etcd`` and ``spec.controlPlane``: refuse the layouts of hosts that no supervisor handles."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.model.services import STATIC_POD
from runbook.planfile.problems import shown
from runbook.planfile.rules import SPEC, Complaint, View


def errors(view: View) -> Iterator[Complaint]:
    """Yield a complaint for each key that describes another layout than kubeadm's stacked etcd."""
    for key, what in (("etcd", "etcd"), ("controlPlane", "a control plane")):
        where = (*SPEC, key, "runsAs")
        if (found := view.get(where, STATIC_POD)) not in (STATIC_POD, None):
            yield (
                where,
                f"found {shown(found)}; this version cannot stop and start {what} under systemd; allowed: {STATIC_POD}",
            )
    unit, hosts = (*SPEC, "etcd", "unit"), (*SPEC, "controlPlane", "hosts")
    if view.get(unit) and view.get((*SPEC, "etcd", "runsAs"), STATIC_POD) == STATIC_POD:
        yield unit, f"found {shown(view.get(unit))}, but a static pod has no unit; remove the key"
    if view.get(hosts):
        yield hosts, "found API servers on hosts of their own, which this version cannot restore or repair; allowed: []"
