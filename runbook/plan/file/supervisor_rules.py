"""The rules for ``spec.etcd`` and ``spec.controlPlane``: refuse what no supervisor can do."""

from collections.abc import Iterator

from runbook.plan.file import addresses
from runbook.plan.file.problems import quote_value
from runbook.plan.file.rules import API_HOSTS, ETCD_RUNS_AS, NODES, SPEC, PathAndMessage, PlanView
from runbook.plan.file.value_formats import check_object_name
from runbook.plan.recovery_url import snapshot_part
from runbook.plan.services import STATIC_POD, SYSTEMD
from runbook.plan.snapshot_url import is_store_reference

CONTROL_PLANE_RUNS_AS = (*SPEC, "controlPlane", "runsAs")
FRESH_HOSTS = (*SPEC, "restore", "freshHosts")


def errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield a complaint for each key that describes a layout, or an operation on it, that runbook does not have."""
    etcd = plan.get(ETCD_RUNS_AS, STATIC_POD)
    control_plane = plan.get(CONTROL_PLANE_RUNS_AS, STATIC_POD)
    if etcd == SYSTEMD:
        yield from _systemd_etcd_errors(plan)
    elif (etcd, control_plane) == (STATIC_POD, SYSTEMD):
        yield (
            CONTROL_PLANE_RUNS_AS,
            f"found {quote_value(SYSTEMD)}, but etcd is a static pod; set spec.etcd.runsAs to {SYSTEMD} too",
        )
    yield from unit_without_systemd_errors(plan)
    if plan.get(API_HOSTS):
        yield from _external_etcd_errors(plan)
    yield from addresses.errors(plan)
    if plan.get(FRESH_HOSTS):
        yield from _fresh_hosts_errors(plan)


def unit_without_systemd_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield a complaint for the unit of a static pod."""
    unit = (*SPEC, "etcd", "unit")
    if plan.get(unit) and plan.get(ETCD_RUNS_AS, STATIC_POD) == STATIC_POD:
        advice = "set runsAs: systemd, or remove the key"
        yield unit, f"found {quote_value(plan.get(unit))}, but a static pod has no unit; {advice}"


def _systemd_etcd_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    where = (*SPEC, "restore", "strategy")
    strategy = plan.get(where, "swap")
    if strategy not in ("swap", None):
        yield where, f"found {quote_value(strategy)}, but runbook does not edit a systemd service; allowed: swap"
    where = (*SPEC, "restore", "startKubelet")
    if plan.get(where):
        yield (
            where,
            "this etcd is a systemd service, so it does not need the kubelet; start the kubelet yourself, "
            "and remove this key",
        )


def _external_etcd_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    for entry in plan.entries(NODES):
        if plan.is_set(where := (*entry, "apiServer")):
            yield (
                where,
                "the API servers run on the hosts in spec.controlPlane.hosts, and not on the nodes; "
                "move this key to that list",
            )


def _fresh_hosts_errors(plan: PlanView) -> Iterator[PathAndMessage]:
    defaults = {ETCD_RUNS_AS: STATIC_POD, API_HOSTS: [], (*SPEC, "restore", "strategy"): "swap"}
    for where, value in {**defaults, (*SPEC, "restore", "startKubelet"): False}.items():
        if plan.get(where, value) not in (value, None):
            yield (
                where,
                "this key cannot be used with freshHosts, which gives each node a kubeadm control plane with "
                "stacked etcd; remove the key",
            )
    source = plan.get(where := (*SPEC, "snapshot", "from"))
    if source and (source.startswith("host://") or not is_store_reference(snapshot_part(source))):
        yield (
            where,
            f"found {quote_value(source)}, but freshHosts needs a bundle; allowed: a store, such as s3://…?latest",
        )
    for entry in plan.entries(NODES):
        if (name := plan.get(where := (*entry, "name"))) and (fault := check_object_name(name)):
            yield where, f"found {quote_value(name)}, which {fault}; with freshHosts, this is also the name of the Node"
