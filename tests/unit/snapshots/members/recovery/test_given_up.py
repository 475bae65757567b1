"""A restore of one history names what the others have at that moment."""

import pytest

from tests.support.members import cluster, notes_by_id, recover

pytestmark = pytest.mark.slow
MAPS = "/registry/configmaps/"


def test_the_latest_writes_of_a_fork_are_named_first():
    with cluster(2) as members:
        one, two = members
        for name in ("kube-system/kubeadm-config", "shop/changed", "shop/deleted"):
            one.put(MAPS + name)
        one.call("lease/grant", TTL=600)  # the next entry records the commit
        for member in members:
            member.wait()
            member.snapshot()
        for member in members:
            member.kill()
        assert "given-up" not in notes_by_id(recover(members, member="m1", force=True))
        two.start([two], "--force-new-cluster")
        two.wait()
        for number in range(25):
            two.put(f"{MAPS}shop/a{number}")
        two.put(f"{MAPS}shop/changed", "again")
        two.put(f"{MAPS}shop/late")
        two.delete(f"{MAPS}shop/deleted")
        two.kill()
        found = notes_by_id(recover(members, member="m1", force=True))["given-up"]
    assert (found["hosts"], found["own"]["count"]) == (["m2"], 27)
    assert found["own"]["names"][:2] == ["configmaps/shop/late", "configmaps/shop/changed"]
    assert found["lacks"]["names"] == ["configmaps/shop/deleted"]
