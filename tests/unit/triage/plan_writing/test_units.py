"""``init`` on hosts whose etcd is a unit of systemd."""

import json
from dataclasses import dataclass, replace

import pytest

from runbook.base.errors import HostLocked, Refused
from runbook.control_plane.facts.discovering import units
from runbook.control_plane.supervisors.systemd import scripts
from runbook.control_plane.supervisors.systemd.unit import parse_units as units_in
from runbook.hosts.programs.host_config import HostConfig
from runbook.plan.plan import RunsAs
from runbook.plan.services import API_AND_CONTROLLERS, COMPONENTS, ETCD
from runbook.plan.step import Command, Result
from tests.support.discovered_hosts import IPS, Machine, draft_plan, with_edited_manifest, write_and_load
from tests.support.external_etcd import SERVERS
from tests.support.golden import golden
from tests.support.units import DEBIAN, PKI, FakeUnit, kubespray, with_flags

ONE = "--etcd-servers=https://127.0.0.1:2379"


@dataclass
class WithUnits(Machine):
    units: tuple[FakeUnit, ...] = ()

    def answer(self, command: Command) -> Result:
        if self.up and scripts.READ in command.argv:
            return Result(0, "".join(one.answer() for one in self.units))
        return Result(0) if self.up and "/registry/masterleases/" in command.argv else super().answer(command)


def host(name: str, *more: FakeUnit, pods: bool = True, **others) -> WithUnits:
    files = (
        with_edited_manifest("m1", "kube-apiserver.yaml", (ONE, SERVERS)) if pods else {"README": "", "etcd.yaml": ""}
    )
    del files["etcd.yaml"]
    own = (kubespray(name, IPS[name]),) if name in IPS else ()
    return WithUnits(name, files=files, more=["units yes"], units=(*more, *own), **others)


def services(*machines: Machine) -> dict[str, tuple[str, ...]]:
    return {node.name: node.services for node in write_and_load(machines)[1].nodes}


def test_kubesprays_second_etcd_for_events_is_noted_and_left_out() -> None:
    events = {name: kubespray(f"{name}-events", ip, unit="etcd-events", ports=(2383, 2382)) for name, ip in IPS.items()}
    text, plan = write_and_load([host(name, events[name]) for name in IPS])
    assert plan.runs_as == RunsAs("systemd", "static-pod", "etcd.service")
    assert [(node.name, node.services, node.paths.data_dir) for node in plan.nodes] == [
        (n, COMPONENTS, "/var/lib/etcd") for n in IPS
    ]
    assert "etcd-events.service is another etcd" in text
    assert "WARNING" not in text


def test_etcd_is_not_known_by_the_name_of_its_unit() -> None:
    machines = [host(name) for name in IPS]
    for one in machines:
        other = kubespray("other", one.ip, ports=(2383, 2382))
        one.units = (other, kubespray(one.name, one.ip, unit="store"))
    assert write_and_load(machines)[1].runs_as.etcd_unit == "store.service"


def test_only_some_members_have_an_api_server() -> None:
    found = services(host("m1"), host("m2"), host("m3", pods=False, api=False, nodes="{}"), host("a1", api=False))
    assert found["m1"] == found["m2"] == COMPONENTS
    assert found["a1"] == API_AND_CONTROLLERS


def test_members_on_hosts_of_their_own_run_only_etcd() -> None:
    members = [host(name, pods=False, api=False) for name in IPS]
    assert services(*members, host("a1", api=False)) == {**dict.fromkeys(IPS, (ETCD,)), "a1": API_AND_CONTROLLERS}


def test_a_silent_host_is_taken_to_be_like_the_others() -> None:
    assert services(host("m1"), host("m2"), host("m3", up=False)) == dict.fromkeys(IPS, COMPONENTS)


def test_a_silent_member_that_is_no_control_plane_runs_only_etcd() -> None:
    nodes = json.loads(Machine("m1").nodes)
    nodes["items"] = [node for node in nodes["items"] if node["metadata"]["name"] != "m3"]
    found = services(*(host(name, nodes=json.dumps(nodes), up=name != "m3") for name in IPS))
    assert found == {"m1": COMPONENTS, "m2": COMPONENTS, "m3": (ETCD,)}


def test_a_unit_that_is_switched_off_is_not_mistaken_for_the_one_for_events() -> None:
    machines = [host(name, pods=False, api=False) for name in IPS]
    for one in machines:
        off = replace(one.units[0], facts={"ActiveState": "inactive", "UnitFileState": "disabled"})
        one.units = (off, kubespray("events", one.ip, unit="etcd-events", ports=(2383, 2382)))
    package = FakeUnit({"/lib/systemd/system/etcd.service": DEBIAN})
    assert write_and_load([*machines, host("a1", package, api=False)])[1].runs_as.etcd_unit == "etcd.service"


def test_the_outage_of_another_run_is_named() -> None:
    with pytest.raises(HostLocked):
        draft_plan([host(name, pods=False, api=False, lock='{"run": "other"}') for name in IPS])


def test_the_members_that_one_host_knows_are_listed_as_missing() -> None:
    draft = draft_plan([host("m1")])
    assert draft.missing_addresses == [IPS["m2"], IPS["m3"]]
    assert not [warning for warning in draft.warnings if "--etcd-servers=" in warning]


def test_a_control_plane_of_systemd_units_is_recognised() -> None:
    _, plan = write_and_load([host(name, with_flags("kube-apiserver", SERVERS), pods=False) for name in IPS])
    assert plan.runs_as == RunsAs("systemd", "systemd", "etcd.service")


@pytest.mark.parametrize(("ca", "unit"), [(f"{PKI}/ca.crt", "etcd.service"), ("/other.crt", "")])
def test_a_wrong_port_in_etcd_servers_does_not_hide_the_unit(ca: str, unit: str) -> None:
    api = with_flags("kube-apiserver", SERVERS.replace(":2379", ":2399"), f"--etcd-cafile={ca}")
    found = units_in("".join(one.answer() for one in host("m1", api).units))
    config = units.add_units(HostConfig(), found)
    assert (config.member.unit if config.member else "") == unit
    assert unit or units.has_unusable_member(found, config.api)


def refused(*machines: Machine) -> str:
    with pytest.raises(Refused) as caught:
        draft_plan(machines)
    golden(caught.value.message, caught.value.meaning, *caught.value.next)
    return caught.value.reference


def test_etcd_in_docker_is_refused_with_the_reason() -> None:
    machine = host("m1")
    machine.units = (replace(machine.units[0], script="#!/bin/bash\n/usr/bin/docker run --name=etcd1 etcd\n"),)
    assert refused(machine) == "etcd-unit-unusable"


def test_a_package_does_not_stand_in_for_a_lost_manifest() -> None:
    machine = WithUnits("m1", more=["units yes"], units=(FakeUnit({"/lib/systemd/system/etcd.service": DEBIAN}),))
    del machine.files["etcd.yaml"]
    assert refused(machine) == "etcd-unit-unusable"


def test_a_package_on_a_worker_of_a_stacked_cluster_is_ignored() -> None:
    package = FakeUnit({"/lib/systemd/system/etcd.service": DEBIAN})
    _, plan = write_and_load([*map(Machine, IPS), WithUnits("w1", more=["units yes"], units=(package,))])
    assert (plan.runs_as, len(plan.workers)) == (RunsAs(), 1)


def test_all_hosts_run_their_api_server_in_one_way() -> None:
    other = host("m3", with_flags("kube-apiserver", SERVERS), pods=False)
    assert refused(host("m1"), host("m2"), other) == "layout-mixed"


def test_a_lone_control_plane_with_parked_manifests_is_no_external_etcd() -> None:
    text, plan = write_and_load([host("m1", pods=False, api=False)])
    assert plan.nodes[0].services == COMPONENTS
    assert "move the manifests back" in text
    with pytest.raises(Refused) as caught:
        draft_plan([host("m1", pods=False, api=False, words={"kubeconfig": "/root/.kube/config"})])
    assert caught.value.reference == "etcd-external"
