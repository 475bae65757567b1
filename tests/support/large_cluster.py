"""What the tests and the benchmark of a large cluster do to a lab."""

import hashlib
import json
import shlex

from tests.support.expiry import EXPIRE
from tests.support.production_data import PREFIX
from tests.support.slow_line import bytes_moved

STOP = 'systemctl stop kubelet; crictl ps -q --name "^etcd$" | xargs -r crictl stop --timeout 0'


def triage_words(lab, *more: str) -> list[str]:
    login = [f"--identity-file={lab.identity}", f"--known-hosts-file={lab.known_hosts}"]
    return ["triage", *(f"--host=root@{host.ip}" for host in lab.nodes), *login, "--output=json", *more]


def run_on_host(lab, host: str, script: str) -> str:
    return lab.exec(host, ["sh", "-c", script], timeout=600, check=True).stdout


def wipe(lab, host: str) -> None:
    run_on_host(lab, host, f"{STOP}; rm -rf /var/lib/etcd/member; systemctl start kubelet")


def wipe_two(lab) -> None:
    """Only m3 keeps its data."""
    for host in ("m1", "m2"):
        run_on_host(lab, host, STOP)
    for host in ("m1", "m2"):
        wipe(lab, host)


def expire_certificates(lab) -> None:
    """Let all certificates expire, and restart what uses them."""
    top = "/etc/kubernetes"
    script = shlex.join(["sh", "-c", EXPIRE, "x", f"{top}/pki/etcd", f"{top}/pki", top, "/root/a", "/root/b"])
    for host in lab.nodes:
        run_on_host(lab, host.name, f"{script} && crictl ps -q | xargs crictl stop")


def content_hash(responder, host: str) -> str:
    """A hash of all keys and values from `production_data`, as etcd serves them."""
    digest = hashlib.sha256()
    for tens in range(20):
        part = responder.etcdctl(host, "get", f"{PREFIX}team-{tens:02d}", "--prefix")
        assert part
        digest.update(part.encode())
    return digest.hexdigest()


def triage(responder, *more: str, code: int | None = 0) -> tuple[dict, int]:
    """The report, and the bytes that it took."""
    before = bytes_moved(responder.lab)
    report = json.loads(responder.runbook(*triage_words(responder.lab, *more), code=code).stdout)
    return report, bytes_moved(responder.lab) - before
