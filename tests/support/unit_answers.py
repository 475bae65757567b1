"""Plans and answers for the checks of etcd under systemd."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from runbook.model.plan import RunsAs
from runbook.supervisors.systemd import unit
from tests.support import healthy_cluster as healthy
from tests.support.units import FakeUnit

PLAN = replace(healthy.PLAN, runs_as=RunsAs("systemd", etcd_unit="etcd.service"))
Edit = Callable[[FakeUnit], FakeUnit]


def stating(**facts: str) -> Edit:
    return lambda one: replace(one, facts=facts)


EDITS: dict[str, tuple[Edit, dict[str, str]]] = {
    "masked": (stating(LoadState="masked"), {"Units": "blocks", "EtcdUnit": "blocks"}),
    "another architecture": (lambda one: replace(one, version=""), {"Units": "blocks"}),
    "an alias": (stating(Id="store.service"), {"Units": "blocks"}),
    "held by another run": (stating(DropInPaths=unit.hold_path("etcd.service")), {"Units": "blocks"}),
    "not reloaded": (stating(NeedDaemonReload="yes"), {"Units": "blocks"}),
    "disabled": (stating(UnitFileState="disabled"), {"Units": "warns"}),
    "required": (stating(RequiredBy="flanneld.service"), {"Units": "warns"}),
    "other data": (lambda one: one.changed("/var/lib/etcd", "/srv/etcd"), {"EtcdUnit": "blocks"}),
    "forced": (lambda one: one.changed("bin/etcd", "bin/etcd --force-new-cluster"), {"EtcdUnit": "blocks"}),
    "no fsync": (lambda one: one.changed("bin/etcd", "bin/etcd --unsafe-no-fsync"), {"EtcdUnit": "warns"}),
    "a lost peer key": (
        lambda one: one.changed("bin/etcd", "bin/etcd --peer-key-file=/etc/peer-key.pem"),
        {"NamedCertificates": "blocks"},
    ),
}
