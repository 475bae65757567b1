"""Keys outside Kubernetes' prefix, as Calico or Vault keep them in a shared etcd, and as a real etcd lists them."""

import subprocess
from dataclasses import replace

import pytest

from runbook.hosts.programs import key_listing
from runbook.plan.plan import Snapshot, Verify
from tests.support.healthy_cluster import PLAN, change_answer, fixed_answer
from tests.support.healthy_findings import findings_of_check
from tests.support.members import cluster

pytestmark = pytest.mark.slow


def loss(member, snapshot):
    words = (member.url, "", "600", "0", key_listing.CONSTANTLY_WRITTEN_KINDS, member.program.with_name("etcdctl"))
    listed = subprocess.check_output(["sh", "-c", key_listing.LIST_SCRIPT, "sh", *words], text=True)
    plan = replace(PLAN, snapshot=Snapshot(str(snapshot), snapshot), verify=Verify())
    data = findings_of_check("WhatIsLost", plan, change_answer(key_listing.LIST_SCRIPT, fixed_answer(listed), on="m1"))[
        0
    ].data
    assert [data[verb] for verb in ("created", "changed", "deleted")] == [0, 0, 0]
    return data["at_least"], data["why"]


@pytest.mark.parametrize("prefix", ["/registry", "/kubernetes.io/prod"])
def test_the_loss_count_is_incomplete_if_keys_outside_the_prefix_have_changed(prefix):
    with cluster(1, "3.5") as (member,):
        for key in (f"{prefix}/namespaces/kube-system", f"{prefix}/health", "compact_rev_key", "health"):
            member.put(key)
        ordinary = member.snapshot()
        member.put("compact_rev_key")
        assert loss(member, ordinary) == (False, "")

        written = ("/calico/a/b", "/calico/c", "1 2 x", "vault/core")
        for key in written:
            member.put(key)
        uncounted = (True, f"keys outside {prefix}, such as /calico/, 1 2 x, vault/")
        assert loss(member, ordinary) == uncounted

        shared = member.snapshot()
        assert loss(member, shared) == (False, "")
        for key in written:
            member.delete(key)
        assert loss(member, shared) == uncounted
