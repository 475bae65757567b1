"""The real cluster's etcd members: asked directly, and broken as disks and people break them."""

import base64
import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.lab.guest.jsonhttp import Client
from runbook.lab.health import etcd_context
from runbook.lab.layout import Host
from tests.cluster.real.api import Json
from tests.cluster.real.judge import eventually
from tests.support.expiry import EXPIRE

WIPE = "rm -rf /var/lib/etcd/member"
RUIN_DATABASE = "cd /var/lib/etcd/member/snap; head -c 65536 /dev/zero > zeros; mv zeros db"
KILL = """
for container in $(crictl ps -q --name '^etcd$'); do crictl stop --timeout 0 "$container"; done
crictl rm $(crictl ps -a -q --state exited --name '^etcd$') || true
"""
"""Without the dead container the kubelet knows of no crash, and starts the next one at once."""
KILL_WITH_API = KILL.replace("^etcd$", "^(etcd|kube-apiserver)$")


@dataclass(frozen=True)
class Status:
    """What a member says of itself. It needs no quorum for that."""

    cluster: int
    member: int
    term: int
    index: int
    revision: int
    leads: bool


def ask(lab: Lab, host: Host, path: str, body: Json, times: int = 1) -> Json:
    """The last answer of this member's JSON gateway. Raises LabError."""

    def post() -> Json:
        with contextlib.closing(Client(f"https://{host.ip}:2379", etcd_context(lab), 30)) as client:
            for _ in range(times):
                code, answer = client.request("POST", f"/v3/{path}", body)
                if code != 200:
                    raise LabError(f"etcd on {host.name}: {path}: {answer}")
            return answer

    try:
        return lab.in_operator(post)
    except OSError as error:
        raise LabError(f"etcd on {host.name}: {error}") from error


def status(lab: Lab, host: Host) -> Status:
    """Raises LabError."""
    said = ask(lab, host, "maintenance/status", {})
    header = said["header"]
    figures = header["cluster_id"], header["member_id"], said["raftTerm"], said["raftIndex"], header["revision"]
    return Status(*map(int, figures), leads=said.get("leader") == header["member_id"])


def created(lab: Lab) -> dict[str, int]:
    """Each key of Kubernetes, with the revision that created it."""
    wanted = {"key": _encoded("/registry/"), "range_end": _encoded("/registry0"), "keys_only": True}
    found = ask(lab, lab.nodes[0], "kv/range", wanted).get("kvs", [])
    return {base64.b64decode(each["key"]).decode(): int(each["create_revision"]) for each in found}


def add_voter(lab: Lab, peer_url: str) -> None:
    """Etcd refuses a change until its members have been connected for five seconds."""

    def refused() -> str:
        return "" if ask(lab, lab.nodes[0], "cluster/member/add", {"peerURLs": [peer_url]}) else "no answer"

    eventually("etcd takes the voter", refused)


def kill(lab: Lab, host: Host, damage: str = "") -> None:
    """Do the damage, SIGKILL this host's etcd, and let the kubelet start it again."""
    lab.exec(host.name, ["sh", "-ec", f"{damage}\n{KILL}"], check=True)


def reset(lab: Lab, host: Host, *, leaves: bool = True) -> None:
    """Type `kubeadm reset`. Unless the member ``leaves``, it stays in etcd's list, as if its disk had been replaced."""
    skip = [] if leaves else ["--skip-phases=remove-etcd-member"]
    lab.exec(host.name, ["kubeadm", "reset", "--force", *skip], timeout=600, check=True)
    lab.exec(host.name, ["sh", "-c", WIPE], check=True)


def expire(lab: Lab, host: Host) -> None:
    """Sign kubeadm's certificates again, valid until yesterday. Open connections outlast that, so the pods end."""
    places = ("/etc/kubernetes/pki/etcd", "/etc/kubernetes/pki", "/etc/kubernetes", "/root/valid", "/root/kubelet")
    lab.exec(host.name, ["sh", "-c", EXPIRE, "expire", *places], timeout=600, check=True)
    lab.exec(host.name, ["sh", "-c", KILL_WITH_API], check=True)


@contextlib.contextmanager
def apart(lab: Lab, host: Host) -> Iterator[None]:
    """While the block runs, this host cannot reach the other members. Clients still reach it."""

    def routes(verb: str) -> None:
        for other in set(lab.nodes) - {host}:
            lab.exec(host.name, ["ip", "route", verb, "blackhole", other.ip], check=True)

    routes("add")
    try:
        yield
    finally:
        routes("delete")


def outgrow(lab: Lab, wiped: Host, term: int, entries: int) -> None:
    """Let the empty cluster of a wiped first node pass this term, and this number of entries and revisions."""

    def leads_after(earlier: int) -> int:
        eventually("it leads", lambda: "" if (now := status(lab, wiped)).leads and now.term > earlier else str(now))
        return status(lab, wiped).term

    reached = leads_after(0)
    while reached <= term:  # each start adds a term
        kill(lab, wiped)
        reached = leads_after(reached)
    ask(lab, wiped, "kv/put", {"key": _encoded("/busy"), "value": _encoded("yes")}, times=entries + 100)


def _encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
