"""The loss of a cluster with its own --etcd-prefix, as a real etcd lists it."""

import subprocess
from dataclasses import replace

import pytest

from runbook.hosts.programs import key_listing
from runbook.plan.plan import Snapshot, Verify
from runbook.snapshots.comparison.summary import summarize
from tests.support.final_count import count, stop
from tests.support.healthy_cluster import PLAN, change_answer, fixed_answer
from tests.support.healthy_findings import findings_of_check
from tests.support.members import cluster

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    "prefix",
    [pytest.param("/registry", id="the default prefix"), pytest.param("/kubernetes.io/prod", id="a custom prefix")],
)
def test_lost_objects_are_counted_before_the_prompt_and_after_etcd_stops_under_any_prefix(prefix):
    with cluster(1, "3.5") as (member,):
        for name in ("namespaces/kube-system", "jobs/shop/bill", *(f"secrets/shop/{number}" for number in range(25))):
            member.put(f"{prefix}/{name}")
        snapshot = member.snapshot()
        for name in ("namespaces/new", "jobs/shop/bill", "leases/a/b"):
            member.put(f"{prefix}/{name}")
        member.delete(f"{prefix}/secrets/shop/9")
        words = (member.url, "", "600", "0", key_listing.CONSTANTLY_WRITTEN_KINDS, member.program.with_name("etcdctl"))
        listed = subprocess.check_output(["sh", "-c", key_listing.LIST_SCRIPT, "sh", *words], text=True)
        stop([member])
        plan = replace(PLAN, snapshot=Snapshot(str(snapshot), snapshot), verify=Verify())
        before = findings_of_check(
            "WhatIsLost", plan, change_answer(key_listing.LIST_SCRIPT, fixed_answer(listed), on="m1")
        )[0].data
        after = summarize(count([member], snapshot).changes)
    for verb in ("created", "changed", "deleted"):
        assert before.get(verb) == 1, verb
        assert after.get(verb) == 1, verb
    assert after["named"]["jobs"]["names"] == ["jobs/shop/bill"]
