"""Delete something of a seeded tenant, undelete it, and compare the whole cluster with what it was."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests import seeds
from tests.real import members
from tests.real.api import Api, unique
from tests.real.census import census, differences, kinds
from tests.real.desk import RealDesk
from tests.real.judge import eventually
from tests.real.lab import NAME
from tests.real.tenants import GROUP, Tenant, definition

pytestmark = pytest.mark.real


@pytest.fixture(scope="module")
def listed() -> str:
    """All kinds of the cluster, with the tenants' own."""
    api = Api(Lab(NAME))
    api.apply(definition("Tenant", "Cluster"), definition("App", "Namespaced"))
    api.kubectl("wait", "--for=condition=Established", f"crd/tenants.{GROUP}", f"crd/apps.{GROUP}")
    return kinds(api)


@pytest.fixture
def desk(tmp_path: Path) -> Iterator[RealDesk]:
    """Any cluster that is up will do."""
    made = RealDesk(Lab(NAME), tmp_path)
    yield made
    if made.lab.exec("m1", ["test", "-e", "/var/lib/etcd-runbook.lock"]).returncode == 0:
        made.runbook("rollback", "--give-up", "--yes", code=None)
    made.api.delete("tenants,namespaces,pv", "--selector=seed")


def deletion(tenant: Tenant) -> list[str]:
    """Delete something, and return its names."""
    names = tenant.chance.choice(
        [
            [f"namespace/{tenant.name}"],
            [f"tenant/{tenant.name}"],
            [*(one.name for one in tenant.workloads), "app/main", "service/door"],
        ]
    )
    tenant("delete", *names, "--wait=false", f"--cascade={tenant.chance.choice(['background', 'foreground'])}")

    def left() -> str:
        named = tenant("get", *names, "secret/db", "-oname", "--ignore-not-found")
        whole = "" if names[1:] else tenant("get", f"namespace/{tenant.name}", "-oname", "--ignore-not-found")
        return named or whole or tenant("get", "pods", "-oname")

    eventually("the deletion is over", left, every=2)
    return names


@pytest.mark.parametrize("seed", range(20))
def test_seeded_undelete(desk: RealDesk, listed: str, seed: int) -> None:
    lab, chance = desk.lab, seeds.chance(f"undelete {seed}")
    tenant = Tenant(desk.api, unique(f"seed{seed}"), chance, seed)
    tenant.build()
    others = ("get", "namespaces,pv,clusterroles", f"--selector=seed,seed!={tenant.name}", "-oname")
    eventually("the former tenants are gone", lambda: tenant(*others), every=2)
    dying = ("get", "namespaces", "--field-selector=status.phase=Terminating", "-oname")
    eventually("no other deletion is under way", lambda: tenant(*dying), every=2)
    before = census(desk.api, listed)
    names = deletion(tenant)
    command = ("undelete", *names, "-n", tenant.name, "--host", f"root@{lab.nodes[0].ip}", *desk.hosts()[-4:])
    between = chance.choice(["", "", "compaction", "anew", "anew compaction", "rollback compaction", "rollback"])
    print(f"seed {seed}: {[one.name for one in tenant.workloads]}; deleted {names}; {between}")
    if "rollback" in between:
        desk.runbook(*command, "--yes")
        desk.runbook("rollback", "--yes")
        eventually("its pods are gone", lambda: tenant("get", "pods", "-oname"), every=2)
    elif "compaction" in between:
        desk.runbook(*command, code=2)
    if "anew" in between:
        tenant.apply(
            *([] if names[1:] else [tenant.thing("Namespace", tenant.name)]),
            tenant.thing("Secret", "db", data={"password": "bmV3"}),
        )
    if "compaction" in between:
        members.ask(
            lab,
            lab.nodes[0],
            "kv/compaction",
            {"revision": members.status(lab, lab.nodes[0]).revision, "physical": True},
        )
    desk.runbook(*command, "--yes")

    data = [line.get("data", {}) for line in desk.lines()]
    named = {name for one in data for name in one.get("not_back", ())}
    made_anew = {f"secret/{tenant.name}/db", *([] if names[1:] else [f"namespace/{tenant.name}"])}
    assert named == (made_anew if "anew" in between else set())
    if any(one.get("about") == "ephemeral" for one in data):
        named |= {name for name in before if name.startswith("persistentvolume") and "ephemeral" in name}
    for name in {name for one in data if one.get("about") == "copied-annotation" for name in one["names"]}:
        del before[name.replace("s/", "/", 1)][0]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"]

    def unnamed() -> str:
        return "\n".join(one for one in differences(before, census(desk.api, listed)) if one.split()[0] not in named)

    eventually("the cluster is as it was", unnamed, within=8, every=4)
    assert [one["port"] for one in tenant.apply(tenant.service(80), server_side=True)["spec"]["ports"]] == [80]
    desk.runbook("finish", desk.lines()[0]["run"], "--yes")
    copies = list(desk.home.glob("state/deleted/*"))
    assert len(copies) == (1 if "anew" in between else 0)
    for copy in copies:
        shown = desk.runbook("snapshot", "extract", copy, f"secret/{tenant.name}/db", "--show-secrets", "--output=json")
        assert json.loads(shown.stdout)["items"][0]["data"] == {"password": "b2xk"}
