"""The ways for hosts with a new address, and for hosts with certificates that are not theirs."""

import pytest

from runbook.base.plain_data import to_plain
from runbook.control_plane.facts.moved_hosts import find_moved_hosts
from runbook.hosts.programs.identity import BY_WORKLOADS
from runbook.plan.repairs import Readdress, Reissue, Renew
from runbook.triage.decision import WAYS, decide
from runbook.triage.report import TriageReport
from runbook.triage.situation import Situation
from tests.support.survey_cases import facts_of

DOWN = {"member": {"status": None}, "api": {"ready": False}}
STOPPED = {"answers": False, "serves": False}
BAD_FLAG = {"running": False, "age": None, "exit": {"code": 1, "ago": 5, "fatal": ["Error: unknown flag: --x"]}}
UNFIT = {"services": {"services": {"kube-apiserver": BAD_FLAG}}}
MOVE = Readdress("m1", old_address="10.0.1.10")


def at(*addresses: str):
    return {**DOWN, "machine": {"addresses": list(addresses)}}


def with_files(**files):
    return {**DOWN, "certificates": {"files": {role.replace("_", "-"): one for role, one in files.items()}}}


def judged(way: str, hosts, members=None, **more):
    this_situation = Situation.from_facts(
        facts_of({"hosts": hosts, "members": members or dict.fromkeys(hosts, STOPPED), **more})
    )
    ways = decide(this_situation)
    found = next(each_way for each_way in ways if each_way.id == way)
    return ways[0].id, found, WAYS[found.id].plan_work(this_situation).repairs if found.open else None


@pytest.mark.parametrize("count", [1, 3])
def test_one_host_is_offered_a_repair(count: int) -> None:
    first, way, repairs = judged("readdress", {"m1": at("10.0.2.10")}, control_planes=count)
    assert (first, way.source, repairs) == ("investigate", "", [MOVE])


def test_a_majority_is_offered_a_restore_also_after_an_exchange() -> None:
    first, way, _ = judged("readdress", {"m1": at("10.0.1.11"), "m2": at("10.0.1.10"), "m3": DOWN})
    assert (first, way.open, way.source) == ("investigate", True, "member://freshest")


def test_a_restore_moves_the_hosts_without_a_repair() -> None:
    _, way, repairs = judged("readdress", {f"m{number}": at(f"10.0.2.{number}") for number in (1, 2, 3)})
    assert (way.source, repairs) == ("member://freshest", [])


def test_a_majority_cannot_move_without_data_to_restore() -> None:
    hosts, members = {"m1": at("10.0.2.10"), "m2": at("10.0.2.11"), "m3": DOWN}, {"all": {**STOPPED, "data": "missing"}}
    _, way, _ = judged("readdress", hosts, members, etcd={"survivor": ""})
    assert not way.open
    assert "but no usable database was found" in way.why


@pytest.mark.parametrize("etcd", [{"stacked": False}, {"setup": to_plain(BY_WORKLOADS)}])
def test_only_kubeadms_stacked_control_plane_is_moved(etcd) -> None:
    _, way, _ = judged("readdress", {"m1": at("10.0.2.10")}, etcd=etcd)
    assert not way.open
    assert "only of a kubeadm control plane with stacked etcd" in way.why


def test_a_host_that_would_still_fail_is_not_moved() -> None:
    _, way, _ = judged("readdress", {"m1": at("10.0.2.10") | UNFIT})
    assert not way.open
    assert "would fail at its new address too" in way.why


def test_a_move_waits_until_the_other_members_serve() -> None:
    _, way, repairs = judged("readdress", {"m1": at("10.0.2.10"), "m2": DOWN, "m3": DOWN})
    assert (way.source, repairs) == ("", [])


def test_expired_certificates_are_renewed_first() -> None:
    hosts = {"m1": at("10.0.2.10") | with_files(etcd_peer={"not_after": 1})}
    assert judged("readdress", hosts)[2] == [Renew("m1", files_only=True), MOVE]


def test_a_host_without_data_is_not_started() -> None:
    assert judged("readdress", {"m1": at("10.0.2.10")}, {"m1": {**STOPPED, "data": "missing"}})[2] == []


def test_a_move_by_hand_is_finished() -> None:
    roster = {"roster": {0: {"peer_urls": ["https://10.9.9.9:2380"]}}}
    first, _, repairs = judged("readdress", {"m1": with_files(etcd_peer={"names": ["10.9.9.9"]})}, etcd=roster)
    assert (first, repairs) == ("investigate", [Readdress("m1", old_address="10.9.9.9")])


def test_the_address_is_neither_a_bridges_nor_a_translated_one() -> None:
    (moved,) = find_moved_hosts(facts_of({"hosts": {"m1": at("127.0.0.1", "172.17.0.1", "10.0.1.77", "fd00::1")}}))
    assert (moved.new, moved.others) == ("10.0.1.77", ("172.17.0.1",))
    behind = at("192.168.0.2") | {"services": {"services": {"etcd": {"listens": ["192.168.0.2"]}}}}
    assert find_moved_hosts(facts_of({"hosts": {"m1": behind}})) == []


SIGNS = {
    file.role: {"own_key": file.public_keys[0], "key_fits": True}
    for file in facts_of({}).hosts[0].certificates.files
    if file.role in ("etcd-ca", "ca", "front-proxy-ca")
}
OTHER = {"public_keys": ["new"], "own_key": "new"}


@pytest.mark.parametrize(
    ("files", "member", "first", "repairs"),
    [
        ({"etcd_peer": {"names": ["m1"]}}, {}, "reissue-certificates", [Reissue("m2")]),
        ({"etcd_ca": OTHER}, {}, "reissue-certificates", [Reissue("m2")]),
        ({"etcd_ca": OTHER}, {"data": "missing"}, "reissue-certificates", [Reissue("m2", files_only=True)]),
        ({"etcd_ca": OTHER}, {"data": "other-cluster"}, "investigate", None),
        ({"ca": OTHER, "admin": {"public_keys": ["new"]}}, {}, "investigate", None),
        ({"etcd_peer": {"names": ["m1"], "path": "/etc/ssl/member.pem"}}, {}, "investigate", None),
        ({"etcd_peer": {"key_fits": False, "own_key": "x"}}, {}, "investigate", [Reissue("m2")]),
    ],
)
def test_certificates_that_do_not_fit_their_host_are_reissued(files, member, first: str, repairs) -> None:
    hosts = {"all": {"certificates": {"files": SIGNS}}, "m2": with_files(**files)}
    finding, _, entries = judged("reissue-certificates", hosts, {"m2": STOPPED | member})
    assert (finding, entries) == (first, repairs)


def test_a_host_that_would_still_fail_gets_no_new_pairs() -> None:
    hosts = {"all": {"certificates": {"files": SIGNS}}, "m2": with_files(etcd_peer={"names": ["m1"]}) | UNFIT}
    first, way, _ = judged("reissue-certificates", hosts, {"m2": STOPPED})
    assert (first, way.open) == ("investigate", False)
    assert "would fail with new certificates too" in way.why


def test_new_pairs_do_not_start_data_that_went_back() -> None:
    hosts = {"all": {"certificates": {"files": SIGNS}}, "m1": with_files(etcd_peer={"names": ["m1"]})}
    went_back = {"control_planes": 1, "etcd": {"needs_restore": "it went back"}}
    assert judged("reissue-certificates", hosts, {"m1": STOPPED}, control_planes=1)[2] == [Reissue("m1")]
    assert judged("reissue-certificates", hosts, {"m1": STOPPED}, **went_back)[2] == []

    hosts["m1"]["services"] = {"services": {"etcd": {"running": False, "age": None, "moved_to": "/root/etcd.yaml"}}}
    (repair,) = judged("reissue-certificates", hosts, {"m1": STOPPED}, **went_back)[2]
    assert repair.files_only


def test_a_move_does_not_start_data_that_went_back() -> None:
    etcd = {"needs_restore": "it went back"}
    first, way, repairs = judged("readdress", {"m1": at("10.0.2.10")}, control_planes=1, etcd=etcd)
    assert (first, way.source, repairs) == ("investigate", "member://freshest", [])
    assert "it went back" in way.why


@pytest.mark.parametrize("way", ["readdress", "survivor"])
def test_old_data_is_stopped_before_a_person_renews_certificates_for_a_restore(way: str) -> None:
    host = with_files(etcd_peer={"not_after": 1})
    if way == "readdress":
        host |= at("10.0.2.10")
    case = {"hosts": {"m1": host}, "members": {"m1": STOPPED}, "control_planes": 1}
    went_back = Situation.from_facts(facts_of({**case, "etcd": {"needs_restore": "it went back"}}))
    stop, renew = WAYS[way].plan_work(went_back).by_hand
    assert stop.startswith("stop etcd on m1")
    assert renew.startswith("renew them")


def test_the_verdict_says_that_a_move_is_a_restore() -> None:
    hosts = {f"m{number}": at(f"10.0.2.{number}") for number in (1, 2, 3)}
    this_situation = Situation.from_facts(facts_of({"hosts": hosts, "members": {"all": STOPPED}}))
    screen = " ".join(TriageReport(this_situation, tuple(decide(this_situation)), ()).text().split())
    assert "move to the new address by a restore of member://freshest" in screen
