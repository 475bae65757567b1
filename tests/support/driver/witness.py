"""Ask a lab's etcd, API servers and disks directly. Nothing here relies on runbook's own proofs."""

import json
from pathlib import Path

from runbook.lab import Lab
from tests.support.driver.base import Driver
from tests.support.patience import PATIENT, eventually

BUMP = 1_000_000_000
NAMESPACE = "/registry/namespaces/payments"


class Witness(Driver):
    """The half of the lab's driver that writes test data, and looks at what has become of it."""

    lab: Lab

    @property
    def snapshot(self) -> Path:
        return self.home / "snapshot.db"

    def sh(self, host: str, text: str, *, check: bool = True) -> str:
        """Run a shell line on a host, as root, and return its output."""
        return self.lab.exec(host, ["sh", "-c", text], check=check).stdout

    def kubectl(self, *args: str, host: str = "m1", input: str | None = None) -> str:
        """Type a kubectl command on a host, where it asks that host's API server."""
        admin = "--kubeconfig=/etc/kubernetes/admin.conf"
        return self.lab.exec(host, ["kubectl", admin, *args], input, timeout=600, check=True).stdout

    def etcdctl(self, host: str, *args: str) -> str:
        pki = "/etc/kubernetes/pki/etcd"
        flags = [f"--cacert={pki}/ca.crt", f"--cert={pki}/server.crt", f"--key={pki}/server.key", *PATIENT]
        at = self.lab.host(host)
        own = f"--endpoints={at.local_etcd if at.api else at.url(2379)}"
        done = self.lab.exec(host, ["etcdctl", own, *flags, *args], check=True)
        return done.stdout

    def put(self, key: str, value: str) -> None:
        self.etcdctl(self.lab.nodes[0].name, "put", key, value)

    def get(self, host: str, key: str) -> str:
        return self.etcdctl(host, "get", key, "--print-value-only").strip()

    def revision(self, host: str) -> int:
        status = json.loads(self.etcdctl(host, "endpoint", "status", "-w", "json"))
        return int(status[0]["Status"]["header"]["revision"])

    def take_snapshot(self) -> int:
        """A snapshot with the key ``era`` at ``kept``, after which it becomes ``lost``; its revision."""
        self.etcdctl(self.lab.nodes[0].name, "del", "after")
        self.put("era", "kept")
        revision = self.revision(self.lab.nodes[0].name)
        self.lab.snapshot(self.snapshot)
        self.put("era", "lost")
        self.put("after", "the snapshot")
        return revision

    def assert_one_cluster(self, members: str = "") -> None:
        """Every host is a voting member of the same cluster, their data has equal hashes, and there is no alarm.

        ``members``: what stands before the host's name in each member's.
        """
        names = {h.name for h in self.lab.nodes}
        urls = {h.url(2380) for h in self.lab.nodes}
        clusters, hashes = set(), set()
        at = min(self.revision(h) for h in names)  # the API servers write on: what all of them have
        for host in names:
            listed = json.loads(self.etcdctl(host, "member", "list", "-w", "json"))
            assert {m["name"] for m in listed["members"]} == {f"{members}{name}" for name in names}
            assert {u for m in listed["members"] for u in m["peerURLs"]} == urls
            assert not any(m.get("isLearner") for m in listed["members"])
            clusters.add(listed["header"]["cluster_id"])
            for found in json.loads(
                self.etcdctl(host, "endpoint", "hashkv", "--cluster", "--rev", str(at), "-w", "json")
            ):
                hashes.add((found["HashKV"]["hash"], found["HashKV"]["compact_revision"]))
            assert "alarm" not in self.etcdctl(host, "alarm", "list")
        assert len(clusters) == 1
        assert len(hashes) == 1, hashes

    def assert_restored(self, least: int, members: str = "") -> None:
        """One cluster serves the data of `take_snapshot`, at this revision or a higher one."""
        self.assert_one_cluster(members)
        for host in (node.name for node in self.lab.nodes):
            assert self.revision(host) >= least
            assert self.get(host, "era") == "kept"
            assert self.get(host, "after") == ""

    def assert_old(self, least: int) -> None:
        """The old data serves on every host, with what was written after the snapshot.

        At the old revision after a swap back; above all that was shown after a rollback that restored.
        """
        restored = any("back_to" in line for line in self.lines())
        for host in self.lab.nodes:
            assert self.get(host.name, "era") == "lost"
            assert self.get(host.name, "after") == "the snapshot"
            assert least <= self.revision(host.name)
            assert (self.revision(host.name) >= least + BUMP) == restored

    def assert_whole(self, era: str = "kept") -> None:
        """Assert that all members are in one cluster, accept writes, and have this value in the key ``era``."""
        self.lab.wait_healthy(180)  # a member that has just come back may take a write before it can serve a read
        for node in self.lab.nodes:
            takes_writes(self, node.name)
            assert self.get("m1", "probe") == node.name
            assert (self.get(node.name, "era"), self.get(node.name, "after")) == (era, "")
            assert self.get(node.name, NAMESPACE)
            assert self.get(node.name, "/registry/configmaps/kube-system/kubeadm-config")
            assert self.get(node.name, "balance") in ("", "GOODVALUE")
        assert len(self.etcdctl("m1", "member", "list").splitlines()) == len(self.lab.nodes)

    def tree(self) -> set[str]:
        """Every file of the places that a run may touch, with its host, type, mode and owner; the manifests' contents.

        A set, so that a failed comparison lists what differs. The records of forks and reverts are left out, and so
        is the workspace itself, because they stay after `finish`.
        """
        text = (
            "cd / && find etc/kubernetes var/lib -xdev \\( -path var/lib/etcd/member -o -path var/lib/etcd-wal "
            "-o -path var/lib/etcd-runbook/forks -o -path var/lib/kubelet -o -path 'var/lib/runbook-lab*' \\) -prune "
            "-o -path var/lib/etcd-runbook/reverts -prune "
            "-o ! -path var/lib/etcd-runbook -printf '%y %m %u %p\\n' | sort;"
            "sha256sum etc/kubernetes/manifests/*"
        )
        seen = {h.name: self.lab.exec(h.name, ["sh", "-c", text], check=True).stdout for h in self.lab.nodes}
        return {f"{name}: {line}" for name, out in seen.items() for line in out.splitlines()}


def takes_writes(responder: Witness, host: str) -> None:
    eventually(
        f"{host} takes writes", lambda: responder.etcdctl(host, "--command-timeout=5s", "put", "probe", host), every=1
    )
