"""Hosts have certificates that are not theirs. Triage's plan issues new ones."""

from pathlib import Path

import pytest

from tests.lab.repair_runs import finish, furnished, on, plan
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]
PKI = "/etc/kubernetes/pki"
FILES = f"find {PKI} -type f -exec cksum {{}} + | sort"
ANOTHER_CA = f"""cd {PKI}/etcd
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key -out ca.crt -subj /CN=etcd-ca
rm server.* peer.* healthcheck-client.* ../apiserver-etcd-client.*
printf 'name: "m1"\\nadvertiseAddress: "10.0.1.10"\\n' > /root/k.yaml
kubeadm init phase certs all --config /root/k.yaml"""


def reboot(responder: LabDriver, *hosts: str) -> None:
    for host in hosts:
        responder.lab.crash(host)
        responder.lab.boot(host)


def follow(responder: LabDriver) -> None:
    found = responder.triage("-o", "plans")
    assert found["recommended"] == "reissue-certificates"
    responder.follow(found["ways"]["reissue-certificates"])
    responder.assert_whole()
    finish(responder)
    # The controllers of a host that the plan leaves alone have ended with the quorum, and wait for their back-off.
    running = "crictl ps -q --name '^kube-(scheduler|controller-manager)$'"
    eventually(
        "the controllers run",
        lambda: all(len(on(responder, h.name, running).split()) == 2 for h in responder.lab.nodes),
        120,
    )
    found = responder.triage()
    assert found["recommended"] == "nothing", found["problems"]


def test_copies_of_the_first_hosts_certificates(fresh_lab, tmp_path: Path) -> None:
    responder = furnished(LabDriver(fresh_lab(), tmp_path))
    packed = on(responder, "m1", f"tar -C {PKI} -c . | base64")
    for host in ("m2", "m3"):
        responder.lab.exec(host, ["sh", "-ec", f"base64 -d | tar -C {PKI} -x"], packed, check=True)
    reboot(responder, "m2", "m3")
    follow(responder)
    assert len({on(responder, host.name, f"cksum {PKI}/etcd/peer.key") for host in responder.lab.nodes}) == 3


@pytest.mark.parametrize("layout", [{}, {"units": "etcd"}], ids=["pods", "unit"])
def test_a_host_with_another_etcd_ca_gets_the_ca_of_the_cluster(
    fresh_lab, tmp_path: Path, layout: dict[str, str]
) -> None:
    responder = furnished(LabDriver(fresh_lab(**layout), tmp_path))
    on(responder, "m1", ANOTHER_CA)
    reboot(responder, "m1")
    follow(responder)
    assert len({on(responder, host.name, f"cksum {PKI}/etcd/ca.*") for host in responder.lab.nodes}) == 1


def test_lost_pairs_are_issued_and_rolled_back(fresh_lab, tmp_path: Path) -> None:
    responder = furnished(LabDriver(fresh_lab(nodes=1), tmp_path))
    on(responder, "m1", f"cd {PKI}; rm apiserver.* etcd/peer.crt; : > apiserver-kubelet-client.crt")
    reboot(responder, "m1")
    before = on(responder, "m1", FILES)
    assert responder.triage("-o", "plans")["ways"]["reissue-certificates"]["plan"]
    responder.runbook("run", plan(responder, {"reissueCertificates": "m1"}, timeouts={"apiServer": "40s"}), "--yes")
    responder.assert_whole()
    responder.runbook("rollback")
    assert on(responder, "m1", FILES) == before
