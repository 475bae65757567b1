"""Delete something of a seeded tenant, undelete it, and compare the whole cluster with what it was."""

import contextlib
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.lab.errors import LabError
from tests.cluster.real import members
from tests.cluster.real.api import Json, unique
from tests.cluster.real.census import census, differences
from tests.cluster.real.judge import eventually
from tests.cluster.real.lab import NAME
from tests.cluster.real.quick_api import QuickApi
from tests.cluster.real.tenants import GROUP, Tenant, definition
from tests.support import seeds
from tests.support.driver.real import RUN, RealDriver

pytestmark = pytest.mark.real
Census = dict[str, list[Json]]
TENANT = re.compile(r"seed\d+-[0-9a-f]{6}")


@pytest.fixture(scope="module")
def api() -> Iterator[QuickApi]:
    """It knows all kinds of the cluster, with the tenants' own."""
    with contextlib.closing(QuickApi(Lab(NAME))) as made:
        made.apply(definition("Tenant", "Cluster"), definition("App", "Namespaced"))

        def unserved() -> str:
            made.discover()
            return " ".join({"tenants", "apps"} - {one["name"] for _, one in made.kinds})

        eventually("the definitions are served", unserved)
        # The garbage collector learns of new kinds only every 30 s. Only it can end a deletion in the foreground.
        probe = {"apiVersion": f"{GROUP}/v1", "metadata": {"name": "probe"}}
        made.apply({**probe, "kind": "Tenant"}, {**probe, "kind": "App"})
        made.delete("tenants,apps", "probe", "--cascade=foreground")
        eventually(
            "the garbage collector knows them",
            lambda: made.kubectl("get", "tenants,apps", "-o=name", "--field-selector=metadata.name=probe").strip(),
        )
        yield made


@pytest.fixture
def responder(api: QuickApi, tmp_path: Path) -> Iterator[RealDriver]:
    """Any cluster that is up will do. Nobody waits for the end of a tenant."""
    made = RealDriver(api.lab, tmp_path)
    try:
        yield made
        if made.lab.exec("m1", ["test", "-e", f"{RUN}.lock"]).returncode == 0:
            made.runbook("rollback", "--give-up", "--yes", code=None)
    finally:
        for run in tmp_path.glob("state/runs/*"):  # a run that cannot even be given up must not stop the next seed
            release = f'! grep -q -s -F -e "$0" {RUN}.lock || rm {RUN}.lock'
            made.lab.exec("m1", ["sh", "-c", release, run.name])
        api.delete("tenants,namespaces,pv,clusterroles", "--selector=seed")


def without(objects: Census, tenants: set[str]) -> Census:
    return {name: one for name, one in objects.items() if tenants.isdisjoint(TENANT.findall(f"{name} {one}"))}


def at_rest(tenant: Tenant) -> tuple[Census, set[str]]:
    """The census once it has stopped changing. It lacks the former tenants that are not gone yet, which come second."""
    taken: list[Census] = [{}]
    former: set[str] = set()

    def changing() -> str:
        whole = census(tenant.api)
        former.update(set(TENANT.findall(str(whole))) - {tenant.name})
        taken.append(now := without(whole, former))
        dying = [name for name, (one, *_) in now.items() if one["kind"] == "Namespace" and one["deletionTimestamp"]]
        return "\n".join([*dying, *differences(*taken[-2:])])

    eventually("the cluster is at rest", changing, every=1)
    return taken[-1], former


def diagnose(responder: RealDriver, tenant: Tenant) -> None:
    """Print and store what the end of the tenant takes away."""
    print(f"RUNBOOK_SEED={seeds.SEED}; the journals, before.json and after.json are in {responder.home}")
    for run in responder.home.glob("state/runs/*"):
        print(responder.lab.exec("m1", ["sh", "-c", f'grep -H . {RUN}/"$0"/*refusals', run.name]).stdout)
    with contextlib.suppress(LabError):
        (responder.home / "after.json").write_text(json.dumps(census(tenant.api), indent=1))
        print(tenant.api.get(f"/api/v1/namespaces/{tenant.name}").get("status"))
        print(tenant("get", "all,controllerrevisions,pvc,pv,events"))


def deletion(tenant: Tenant) -> list[str]:
    """Delete something, and return its names."""
    limits = filter(tenant.has, ["limitrange/later"])  # if it stayed, nobody could create the claims again
    names = tenant.chance.choice(
        [
            [f"namespace/{tenant.name}"],
            [f"tenant/{tenant.name}"],
            [*(one.name for one in tenant.workloads), "app/main", "service/door", *limits],
        ]
    )
    cascade = tenant.chance.choice(["background", "foreground"])
    print(f"the deletion is in the {cascade}")
    tenant("delete", *names, "--wait=false", f"--cascade={cascade}")
    going = [*names, "secret/db", *([] if names[1:] else [f"namespace/{tenant.name}"])]
    eventually("the deletion is over", lambda: tenant.left(*going))
    return names


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.gate("real", group="incidents", most=1)
def test_seeded_undelete(responder: RealDriver, api: QuickApi, seed: int) -> None:
    tenant = Tenant(api, unique(f"seed{seed}"), seeds.random_for(f"undelete {seed}"), seed)
    print(f"{tenant.name} has {[one.name for one in tenant.workloads]}")
    with contextlib.ExitStack() as on_failure:
        on_failure.callback(diagnose, responder, tenant)
        tenant.build()
        delete_and_undelete(responder, tenant)
        on_failure.pop_all()


def delete_and_undelete(responder: RealDriver, tenant: Tenant) -> None:
    lab, chance = responder.lab, tenant.chance
    before, former = at_rest(tenant)
    (responder.home / "before.json").write_text(json.dumps(before, indent=1))
    names = deletion(tenant)
    command = ("undelete", *names, "-n", tenant.name, "--host", f"root@{lab.nodes[0].ip}", *responder.hosts()[-4:])
    between = chance.choice(["", "", "compaction", "anew", "anew compaction", "rollback compaction", "rollback"])
    print(f"deleted {names}; in between: {between or 'nothing'}")
    if "rollback" in between:
        responder.runbook(*command, "--yes")
        responder.runbook("rollback", "--yes")
        eventually("its pods are gone", tenant.left)
    elif "compaction" in between:
        responder.runbook(*command, code=2)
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
    responder.runbook(*command, "--yes")

    data = [line.get("data", {}) for line in responder.lines()]
    named = {name for one in data for name in one.get("not_back", ())}
    made_anew = {f"secret/{tenant.name}/db", *([] if names[1:] else [f"namespace/{tenant.name}"])}
    assert named == (made_anew if "anew" in between else set())
    if any(one.get("about") == "ephemeral" for one in data):
        named |= {name for name in before if name.startswith("persistentvolume") and "ephemeral" in name}
    for name in {name for one in data if one.get("about") == "copied-annotation" for name in one["names"]}:
        del before[name.replace("s/", "/", 1)][0]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"]

    def unnamed() -> str:
        after = without(census(tenant.api), former)
        return "\n".join(one for one in differences(before, after) if one.split()[0] not in named)

    eventually("the cluster is as it was", unnamed, within=8, every=1)
    assert [one["port"] for one in tenant.apply(tenant.service(80), server_side=True)["spec"]["ports"]] == [80]
    responder.runbook("finish", responder.lines()[0]["run"], "--yes")
    copies = list(responder.home.glob("state/deleted/*"))
    assert len(copies) == (1 if "anew" in between else 0)
    for copy in copies:
        shown = responder.runbook(
            "snapshot", "extract", copy, f"secret/{tenant.name}/db", "--show-secrets", "--output=json"
        )
        assert json.loads(shown.stdout)["items"][0]["data"] == {"password": "b2xk"}
