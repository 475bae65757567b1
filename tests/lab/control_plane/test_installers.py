"""What other installers set up: manifests with their own names, and a load balancer in front of etcd."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from tests.lab.conftest import NAME
from tests.lab.repair_runs import on
from tests.support.journal_commands import begins
from tests.support.lab_operator import Operator
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800), pytest.mark.gate("labs", most=1)]
MANIFESTS = "/etc/kubernetes/manifests"
NAMES = {
    "m1": ("etcd-external.yaml", "api.json", "kube-controller-manager.manifest", "scheduler"),
    "m2": ("10 store", "kube-apiserver.yml", "kube-controller-manager.yaml", "kube-scheduler.manifest"),
}
PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
DAMAGE = """
kill -STOP $(pidof etcd); dd if=/dev/zero of=/var/lib/etcd/member/snap/db bs=4k count=4 conv=notrunc
kill -KILL $(pidof etcd)
"""
VIRTUAL_IP = """
cd /etc/kubernetes/pki/etcd; ip addr add 10.0.1.100/32 dev eth0
printf 'subjectAltName=IP:10.0.1.10,IP:127.0.0.1,IP:10.0.1.100,DNS:m1,DNS:localhost
extendedKeyUsage=serverAuth,clientAuth' > /root/names
openssl req -new -key server.key -subj /CN=m1 |
  openssl x509 -req -days 365 -CA ca.crt -CAkey ca.key -extfile /root/names -out server.crt
"""
OTHER_URL = "http://10.0.1.100:3379"
OTHER_ETCD = f"""
setsid /proc/$(pidof etcd)/exe --data-dir /root/other --listen-peer-urls http://127.0.0.1:3380 \\
  --listen-client-urls {OTHER_URL} --advertise-client-urls {OTHER_URL} > /dev/null 2>&1 &
"""
BALANCER = """
import select, socket, socketserver, sys

class Forward(socketserver.BaseRequestHandler):
    def handle(self):
        with socket.create_connection(("10.0.1.10", 2379)) as member:
            other = {member: self.request, self.request: member}
            while data := (source := select.select(list(other), [], [])[0][0]).recv(65536):
                other[source].sendall(data)

host, port = sys.argv[1].split(":")
socketserver.ThreadingTCPServer((host, int(port)), Forward).serve_forever()
"""


@contextmanager
def operator(home: Path, nodes: int, api_hosts: int = 0) -> Iterator[Operator]:
    try:
        yield Operator(Lab.up(f"{NAME}-installer", wait=180, nodes=nodes, api_hosts=api_hosts), home)
    finally:
        Lab(f"{NAME}-installer").down()


def back_up(responder: Operator) -> Path:
    """Write a backup plan with `init`, save a snapshot, and return its metadata file."""
    plan, store = responder.home / "backup.yaml", responder.home / "store"
    responder.runbook(
        "init", "--kind=backup", *responder.logins(), "--store", store, "--key", responder.home / "key", "-o", plan
    )
    responder.runbook("snapshot", "save", plan)
    (sidecar,) = store.rglob("*.json")
    return sidecar


def test_manifests_keep_their_names(tmp_path: Path) -> None:
    with operator(tmp_path, nodes=2) as responder:
        for host, names in NAMES.items():
            for program, name in zip(PROGRAMS, names, strict=True):
                on(responder, host, f"cd {MANIFESTS}; [ -e '{name}' ] || mv {program}.yaml '{name}'")
        as_json = json.dumps(yaml.safe_load(on(responder, "m1", f"cat {MANIFESTS}/api.json")))
        responder.lab.exec("m1", ["sh", "-c", f"cd {MANIFESTS}; cat > .new; mv .new api.json"], as_json, check=True)
        before = responder.files()
        responder.take_snapshot()
        responder.runbook("init", *responder.logins(), "--snapshot", responder.snapshot, "-o", responder.plan)
        responder.serves("lost")
        assert json.loads(back_up(responder).read_text())["bundle"]["complete"]
        assert responder.triage()["recommended"] == "nothing"

        on(responder, "m1", f"cd {MANIFESTS}; cp scheduler scheduler.bak")
        responder.runbook("run", responder.plan, "--yes", code=3)
        assert responder.blocker("OtherManifests", "scheduler.bak")
        on(responder, "m1", f"rm {MANIFESTS}/scheduler.bak")

        responder.forget_runs()
        responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
        assert not on(responder, "m2", f"ls {MANIFESTS}").strip()
        responder.runbook("rollback")
        responder.serves("lost")
        if not responder.status()["closed"]:
            responder.runbook("finish", "--yes")
        assert responder.files() == before

        responder.forget_runs()
        responder.kill_at(("run", responder.write_plan(), "--yes"), begins("SwapData"))
        responder.runbook("resume")
        responder.serves("kept")
        responder.runbook("rollback", "--discard-writes")
        responder.serves("lost")
        responder.runbook("finish", "--yes")
        assert responder.files() == before

        on(responder, "m2", "systemctl stop kubelet; crictl pods -q | xargs -r crictl stopp")
        assert responder.mend() == ["restart"]
        responder.serves("lost")
        assert responder.files() == before


@pytest.mark.parametrize(("host", "address"), [("m1", "10.0.1.100:12379"), ("a1", "127.0.0.1:2379")])
def test_etcd_behind_a_load_balancer(tmp_path: Path, host: str, address: str) -> None:
    with operator(tmp_path, nodes=1, api_hosts=1) as responder:
        on(responder, "m1", VIRTUAL_IP)
        start = f"cat > /root/balancer.py; setsid python3 /root/balancer.py {address} > /dev/null 2>&1 &"
        responder.lab.exec(host, ["sh", "-c", start], BALANCER, check=True)
        on(
            responder,
            "a1",
            f"sed -i 's|etcd-servers=.*|etcd-servers=https://{address}|' {MANIFESTS}/kube-apiserver.yaml",
        )
        eventually("the API server uses the balancer", lambda: address in on(responder, "a1", "ss -Htn"), 120)
        responder.lab.wait_healthy(180)
        responder.take_snapshot()
        responder.init(responder.snapshot)
        back_up(responder)
        healthy = responder.triage()
        assert healthy["recommended"] == "nothing"
        assert "10.0.1.100" not in json.dumps(healthy["warnings"])

        responder.runbook("run", responder.plan, "--yes")
        assert not [line for line in responder.lines() if line.get("check") == "ApiServerManifest"], (
            "not even a warning"
        )
        responder.serves("kept")
        responder.runbook("rollback", "--discard-writes")
        responder.serves("lost")
        responder.runbook("finish", "--yes")

        responder.take_snapshot()
        on(responder, "m1", DAMAGE)
        dead = responder.triage("--snapshot", responder.snapshot, "-o", "plans")
        responder.runbook("run", responder.home / dead["ways"][dead["recommended"]]["plan"], "--yes")
        responder.lab.wait_healthy(180)
        assert responder.get("m1", "era") in ("kept", "lost")  # the log may have the later write
        responder.runbook("finish", "--yes")

        on(responder, "m1", OTHER_ETCD)
        eventually("the other etcd answers", lambda: on(responder, "a1", f"curl -sf {OTHER_URL}/health"))
        on(responder, "a1", f"sed -i 's|etcd-servers=.*|etcd-servers={OTHER_URL}|' {MANIFESTS}/kube-apiserver.yaml")
        responder.runbook("run", responder.plan, "--yes", code=3)
        assert responder.blocker("ApiServerManifest", OTHER_URL)
