"""The rules for ``spec.etcd`` and ``spec.controlPlane``: refuse the layouts of hosts that no supervisor handles."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.model.services import STATIC_POD
from runbook.planfile.problems import shown
from runbook.planfile.rules import API_HOSTS, NODES, SPEC, Complaint, View
from runbook.planfile.schema import REPAIR


def errors(view: View) -> Iterator[Complaint]:
    """Yield a complaint for each key that describes another layout than kubeadm's static pods."""
    for key, what in (("etcd", "etcd"), ("controlPlane", "a control plane")):
        where = (*SPEC, key, "runsAs")
        if (found := view.get(where, STATIC_POD)) not in (STATIC_POD, None):
            yield (
                where,
                f"found {shown(found)}; this version cannot stop and start {what} under systemd; allowed: {STATIC_POD}",
            )
    unit = (*SPEC, "etcd", "unit")
    if view.get(unit) and view.get((*SPEC, "etcd", "runsAs"), STATIC_POD) == STATIC_POD:
        yield unit, f"found {shown(view.get(unit))}, but a static pod has no unit; remove the key"
    if view.get(API_HOSTS):
        yield from _external(view)


def _external(view: View) -> Iterator[Complaint]:
    if view.get(("kind",)) == REPAIR:
        yield API_HOSTS, "found API servers on hosts of their own, which this version cannot repair; allowed: []"
    for at in view.entries(NODES):
        if view.given(where := (*at, "apiServer")):
            yield where, "with spec.controlPlane.hosts, a node runs no API server; move the key to that list"
