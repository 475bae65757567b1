"""Plans and answers for the checks of etcd under systemd."""

from collections.abc import Callable
from dataclasses import replace

from runbook.control_plane.supervisors.systemd import unit
from runbook.plan.plan import RunsAs
from tests.support import healthy_cluster as healthy
from tests.support.units import FakeUnit

PLAN = replace(healthy.PLAN, runs_as=RunsAs("systemd", etcd_unit="etcd.service"))
Edit = Callable[[FakeUnit], FakeUnit]


def with_facts(**facts: str) -> Edit:
    return lambda one: replace(one, facts=facts)


EDITS: dict[str, tuple[Edit, dict[str, str]]] = {
    "masked": (with_facts(LoadState="masked"), {"Units": "blocks", "EtcdUnit": "blocks"}),
    "another architecture": (lambda one: replace(one, version=""), {"Units": "blocks"}),
    "an alias": (with_facts(Id="store.service"), {"Units": "blocks"}),
    "held by another run": (with_facts(DropInPaths=unit.hold_path("etcd.service")), {"Units": "blocks"}),
    "not reloaded": (with_facts(NeedDaemonReload="yes"), {"Units": "blocks"}),
    "disabled": (with_facts(UnitFileState="disabled"), {"Units": "warns"}),
    "required": (with_facts(RequiredBy="flanneld.service"), {}),
    "other data": (lambda one: one.changed("/var/lib/etcd", "/srv/etcd"), {"EtcdUnit": "blocks"}),
    "forced": (lambda one: one.changed("bin/etcd", "bin/etcd --force-new-cluster"), {"EtcdUnit": "blocks"}),
    "no fsync": (lambda one: one.changed("bin/etcd", "bin/etcd --unsafe-no-fsync"), {"EtcdUnit": "warns"}),
    "a lost peer key": (
        lambda one: one.changed("bin/etcd", "bin/etcd --peer-key-file=/etc/peer-key.pem"),
        {"NamedCertificates": "blocks"},
    ),
}
