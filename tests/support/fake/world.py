"""Three hosts in memory, the etcd that they run together, and what must never be true of them."""

import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from typing import Any

from runbook.hosts.programs import etcd
from runbook.plan.plan import Node, Plan
from tests.support.fake.machine import ENTRIES, MANIFEST, OWNER, SNAPSHOT_REVISION, FakeHost
from tests.support.fake.moving_host import MovingHost

__all__ = ["MANIFEST", "OWNER", "FakeHost", "World"]

Answer = Callable[[FakeHost, list[str]], str]


WRITTEN = 7
"""Writes that a restored cluster has taken since."""


def _alike(one: str, other: str) -> bool:
    """Whether two hosts hold data of one cluster: old data, each its own copy; restored data, from one restore."""
    return one == other if one.startswith("restored") else one.split()[0] == other.split()[0]


class World:
    """The hosts together."""

    def __init__(self, plan: Plan) -> None:
        self.new_objects = 0
        """Objects that clients have created in the data in place."""
        self.client_writes: Counter[str] = Counter()
        """By the text of a member's data, the writes of clients that its log has."""
        self.applied_transactions: defaultdict[str, set[int]] = defaultdict(set)
        """By the text of restored data, the numbers of the transactions of the edits that etcd has applied to it."""
        self.refused_transactions: set[int] = set()
        self.seconds_per_refusal = 0.0
        """How long etcdctl waits for a transaction that fails."""
        self.plan = plan
        self.violations: list[str] = []
        self.sums: dict[str, str] = {}
        self.hosts: dict[str, FakeHost] = {}
        self.now = 0.0
        self.finishing = False
        self.broken: set[str] = set()
        """Hosts on which etcd and the API server crash, again and again, on the old data."""
        self.recovering: set[str] = set()
        """Those of them on which both start after all, just before the kubelet is restarted."""
        self.absent: set[str] = set()
        """Nodes that the run goes on without: a minority, so other data there does no harm."""
        self.edited: dict[tuple[str, str], str] = {}
        self.last_words: dict[tuple[str, str], str] = {}
        """By host and container, what crictl tells of the last one that ended."""
        self.etcdutl_fails = ""
        self.alarms: list[int] = []
        self.is_over_quota = False
        self.jobs: dict[str, Any] = {}
        self.begun: dict[str, dict[str, list[str]]] = {}
        """By a run's directory, the keys of the commands that each host has begun, as the files there tell."""
        self.living_revision = 150
        self.revisions: dict[str, int] = {}
        """By the text of restored data, its revision when it was restored."""
        self.origins: dict[str, str] = {}
        """By the text of restored data, what it holds: the plan's snapshot, or which data came back."""
        self.shown = 0
        """The highest revision that a client has seen: what is served later may never be below it."""
        self.logs_lost: set[str] = set()
        """Hosts whose logs of kept data cannot be read."""
        self.alone: dict[str, str] = {}
        """Hosts whose old data is a cluster of its own, with the old IDs and the highest term; and its first key."""
        self.damaged: set[str] = set()
        """Hosts whose kept database lacks a revision."""
        self.committed = self.applied = ENTRIES
        """The last entry that each member's log has as committed, and that its database has applied."""
        self.etcdctl: dict[str, Answer] = {
            "member list": self._member_list,
            "endpoint health": lambda host, argv: "healthy",
            "endpoint status": self._endpoint_status,
            "endpoint hashkv": self._hashkv,
            "snapshot save": self._snapshot_save,
            "alarm list": self._alarm_list,
            "get runbook": lambda host, argv: "",
        }
        for node in plan.nodes:
            self.hosts[node.name] = (MovingHost if plan.uses_new_directory and node.is_member else FakeHost)(self, node)
        for worker in plan.workers:
            self.hosts[worker.name] = FakeHost(self, Node(worker.name, worker.host, (), (), services=()))

    @property
    def members(self) -> list[FakeHost]:
        return [host for host in self.hosts.values() if host.node.is_member]

    def _member_of(self, host: FakeHost) -> FakeHost:
        """The member that a host's API server uses: its own, or else one that runs."""
        if host.node.is_member:
            return host
        running = (member for member in self.members if "etcd" in member.containers and member.name not in self.absent)
        return next(running, self.members[0])

    def sha(self, text: str) -> str:
        """A stand-in for the SHA-256 of a text."""
        return self.sums.get(text) or f"{abs(hash(text)):064x}"[-64:]

    def violation(self, what: str) -> None:
        """Something that must never be true."""
        self.violations.append(what)

    # A clock, for the engine's waiting.

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        for host in self.hosts.values():
            host.stop_unwanted()

    # etcd.

    def crashes(self, host: FakeHost, container: str) -> bool:
        """It is in a crash loop: none of its containers runs, and the next may at any moment."""
        broken = host.name in self.broken and container in ("etcd", "kube-apiserver")
        return broken and self._member_of(host).lineage().startswith("old")

    def fall_apart(self) -> None:
        """The cluster dies, on all hosts. Every second one has had a power cut."""
        self.broken = set(self.hosts)
        for host in self.hosts.values():
            host.containers -= {"etcd", "kube-apiserver"}
        for host in list(self.hosts.values())[1::2]:
            host.restart_kubelet()

    def etcd_starts(self, host: FakeHost) -> None:
        """On whole data of the right owner, and only where every host has data of that kind in its place."""
        lineage = host.lineage()
        kind = lineage.split()[0]
        if kind not in ("old", "restored"):
            self.violation(f"{host.name}: etcd started on {lineage}")
        apart = [h for h in self.hosts.values() if not (h.node.is_member or host.name in self.absent)]
        for client in (host, *apart):
            if kind == "restored" and lineage not in host.ran and "kube-apiserver" in client.pods:
                self.violation(f"{host.name}: etcd started on restored data under the API server of {client.name}")
        host.ran.add(lineage)
        for other in self.members:
            if other.node.name not in self.absent and not _alike(other.lineage(), lineage):
                self.violation(f"{host.name} starts {lineage}, in place on {other.name} is {other.lineage()}")

    def answers(self, host: FakeHost) -> bool:
        """Its etcd runs, and a majority with it."""
        host = self._member_of(host)
        if "etcd" not in host.containers:
            return False
        mine = host.lineage()
        peers = [h for h in self.members if "etcd" in h.containers and _alike(h.lineage(), mine)]
        return len(peers) > len(self.members) // 2

    def _ids(self, host: FakeHost) -> tuple[int, dict[str, int]]:
        return self.ids(host.lineage())

    def ids(self, lineage: str) -> tuple[int, dict[str, int]]:
        """The cluster's id and the members', by what data says of itself."""
        members = {node.name: node.peer_urls for node in self.plan.members}
        token = lineage.split()[1] if lineage.startswith("restored") else "the old token"
        ids = etcd.member_ids(members, token)
        return etcd.cluster_id(ids.values()), ids

    def _header(self, host: FakeHost, name: str) -> dict[str, int]:
        cluster, ids = self._ids(host)
        revision = self.revision(host.lineage())
        return {"cluster_id": cluster, "member_id": ids[name], "revision": revision, "raft_term": 2}

    def revision(self, text: str) -> int:
        """The revision of data, or of a snapshot, with this text: writes after a restore count too."""
        text = text.removeprefix("snapshot of ")
        if text.startswith("old"):
            return self.living_revision
        return self.revisions[text] + WRITTEN if text in self.revisions else SNAPSHOT_REVISION

    def origin(self, text: str) -> str:
        """What data, or a snapshot, with this text holds."""
        text = text.removeprefix("snapshot of ")
        return "old" if text.startswith("old") else self.origins.get(text, "the plan's snapshot")

    def _show(self, host: FakeHost) -> None:
        """What clients see of an API server that serves: never a revision below what they have seen."""
        if "kube-apiserver" not in host.containers or not self.answers(host):
            return
        revision = self.revision(self._member_of(host).lineage())
        if revision < self.shown:
            self.violation(f"{host.name} serves revision {revision} to clients that have seen {self.shown}")
        self.shown = max(self.shown, revision)

    def _serving(self, host: FakeHost, argv: list[str]) -> Iterator[Node]:
        """The asked members that run: all with ``--cluster``, else those of the endpoints."""
        asked = next((word.partition("=")[2].split(",") for word in argv if word.startswith("--endpoints=")), [])
        for node in self.plan.members:
            if ("--cluster" in argv or set(asked) & set(node.client_urls)) and "etcd" in self.hosts[
                node.name
            ].containers:
                yield node

    def _alarm_list(self, host: FakeHost, argv: list[str]) -> str:
        alarms = [{"memberID": 7, "alarm": kind} for kind in self.alarms]
        return json.dumps({"header": self._header(host, host.name), "alarms": alarms})

    def _member_list(self, host: FakeHost, argv: list[str]) -> str:
        _, ids = self._ids(host)
        members = [
            {
                "ID": ids[node.name],
                "name": node.name,
                "peerURLs": list(node.peer_urls),
                "clientURLs": list(node.client_urls),
            }
            for node in self.plan.members
        ]
        return json.dumps({"header": self._header(host, host.name), "members": members})

    def _endpoint_status(self, host: FakeHost, argv: list[str]) -> str:
        _, ids = self._ids(host)
        found = []
        for node in self._serving(host, argv):
            status = {
                "header": self._header(self.hosts[node.name], node.name),
                "version": "3.5.16",
                "dbSize": 20480,
                "leader": min(ids.values()),
                "raftIndex": 8,
                "raftTerm": 2,
            }
            found.append({"Endpoint": node.client_urls[0], "Status": status})
        return json.dumps(found)

    def _snapshot_save(self, host: FakeHost, argv: list[str]) -> str:
        host.put(argv[-1], f"snapshot of {host.lineage()}", synced=False)
        return f"Snapshot saved at {argv[-1]}\n"

    def _hashkv(self, host: FakeHost, argv: list[str]) -> str:
        found = []
        for node in self._serving(host, argv):
            there = self.hosts[node.name]
            text = there.lineage() if there.lineage().startswith("restored") else "old"
            header = self._header(there, node.name)
            hashed = {"header": header, "hash": sum(text.encode()), "compact_revision": header["revision"]}
            found.append({"Endpoint": node.client_urls[0], "HashKV": hashed})
        return json.dumps(found)

    # What must be true at every moment.

    def check(self, host: FakeHost) -> None:
        """Of a host: its old data exists, complete, exactly once; so does all that etcd ran on, and every manifest."""
        if host.checked == host.version:
            return
        host.reconcile()
        host.checked = host.version
        self._show(host)
        judged = (host.nodes.precious, len(host.ran), len(self.edited))
        if self.finishing or host.judged == judged:
            return
        before = len(self.violations)
        contents = [(p, n.content) for p, n in host.nodes.items() if n.content is not None]
        kept = [p for p, content in contents if content == f"old {host.name}"]
        if host.node.is_member and (len(kept) != 3 or sum(p.endswith("/db") for p in kept) != 1):
            self.violation(f"{host.name}: the old data is {kept}")
        for lineage in host.ran:
            if not any(content == lineage and p.endswith("/db") for p, content in contents):
                self.violation(f"{host.name}: gone is {lineage}, on which etcd ran")
        whole = {host.bare(content) for p, content in contents if p.endswith(".yaml")}
        wanted = {MANIFEST.format(name=name) for name in host.static_pods}
        wanted |= {text for (name, _), text in self.edited.items() if name == host.name}
        if not whole >= wanted:
            self.violation(f"{host.name}: gone is {wanted - whole}")
        if len(self.violations) == before:
            host.judged = judged
