"""``init`` on the hosts of an external etcd, when some of them are dead or not named."""

import re

import pytest

from runbook.base.errors import Refused
from runbook.plan.services import API_AND_CONTROLLERS, ETCD
from tests.support.discovered_hosts import IPS, Machine, draft_plan, with_edited_manifest, write_and_load
from tests.support.driver.in_process import pretend_typed
from tests.support.external_etcd import SERVERS
from tests.support.golden import golden

EVERYONE = "--initial-cluster=" + ",".join(f"{name}=https://{ip}:2380" for name, ip in IPS.items())


def member(name: str, **more) -> Machine:
    machine = Machine(name, words={"kubeconfig": "-", "standalone": "yes"}, etcd=False, api=False, **more)
    machine.files = {"etcd.yaml": re.sub("--initial-cluster=.*", EVERYONE, machine.files["etcd.yaml"])}
    return machine


def api_host() -> Machine:
    files = with_edited_manifest("m1", "kube-apiserver.yaml", ("--etcd-servers=https://127.0.0.1:2379", SERVERS))
    del files["etcd.yaml"]
    return Machine("a1", files=files, api=False)


def test_a_dead_cluster_with_a_silent_member_gets_a_plan() -> None:
    _, plan = write_and_load([member("m1", up=False), member("m2"), member("m3"), api_host()])
    assert {node.name: node.services for node in plan.nodes} == {
        "m1": (ETCD,),
        "m2": (ETCD,),
        "m3": (ETCD,),
        "a1": API_AND_CONTROLLERS,
    }


@pytest.mark.parametrize("given", ["api", "members", "api and a dead member"])
def test_one_kind_of_host_is_not_enough(given: str) -> None:
    machines = {
        "api": [api_host()],
        "members": [member("m1"), member("m2")],
        "api and a dead member": [api_host(), member("m1", up=False)],
    }
    pretend_typed("init")
    with pytest.raises(Refused) as caught:
        draft_plan(machines[given])
    assert caught.value.reference == "etcd-external"
    golden(caught.value.message, caught.value.meaning, *caught.value.next)


def test_an_etcd_under_systemd_is_named_as_that() -> None:
    with pytest.raises(Refused) as caught:
        draft_plan([api_host(), Machine("m1", files={"README": ""}, more=["service etcd active"])])
    assert caught.value.reference == "distribution-unsupported"


def test_a_control_plane_that_has_lost_its_files_is_no_external_etcd() -> None:
    _, plan = write_and_load([member("m1"), Machine("m2"), Machine("m3")])
    assert not plan.api_only_hosts


def test_a_member_that_only_the_api_server_names_is_asked_for() -> None:
    alone = member("m1")
    alone.files = {"etcd.yaml": Machine("m1").files["etcd.yaml"]}
    assert draft_plan([alone, api_host()]).missing_addresses == [IPS["m2"], IPS["m3"]]
