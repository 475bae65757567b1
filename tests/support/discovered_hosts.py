"""The hosts of ``healthy_cluster`` without a plan, each of which a test can break in its own way."""

import base64
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

from runbook.control_plane.facts.collecting import Visit, collect
from runbook.control_plane.facts.collectors import machine
from runbook.control_plane.facts.discovering import data, setup
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.setup import HostSetup
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs import certificate_files, member_database, tools
from runbook.plan.file import load as planfile
from runbook.plan.plan import Node, Paths, Plan, Ssh
from runbook.plan.step import Command, Result, Target
from runbook.restore.checks.preflight import client_access, etcd_tools
from runbook.snapshots.sources.copies.search import SEARCH_SCRIPT
from runbook.triage.plan_writing import surveying
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.plan_writer import render
from runbook.triage.plan_writing.validation import make_draft
from tests.support.healthy_cluster import (
    LIVING,
    NODES,
    PLAN,
    RUN_INPUTS,
    SNAPSHOT_FIGURES,
    certificates_text,
    four_manifests,
    healthy_answer,
    kubeadm_json,
    manifests_output,
    member_json,
    nodes_json,
    plain_argv,
    status_json,
)

IPS = {node.name: node.address for node in NODES}
AT = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)
REFUSED = Result(1, err='{"level":"warn","error":"dial tcp 127.0.0.1:2379: connect: connection refused"}')


@dataclass
class Machine:
    """A variation of a healthy host; ``files`` are its manifests, ``plan`` the cluster that its member knows."""

    name: str
    plan: Plan = PLAN
    up: bool = True
    etcd: bool = True
    quorum: bool = True
    api: bool = True
    files: dict[str, str | None] = field(default_factory=dict)
    words: dict[str, str] = field(default_factory=dict)
    more: list[str] = field(default_factory=list)
    stat: str = ""
    db: bool = True
    dead: int | None = None
    written: str = ""
    living: Sequence[str] = tuple(IPS)
    revision: int = LIVING
    nodes: str = field(
        default_factory=lambda: nodes_json().replace('"resourceVersion": "1000000412"', '"resourceVersion": "4700"')
    )
    secrets: Mapping[str, int] = field(default_factory=dict)
    kubeadm: str = ""
    backups: str = ""
    lies: Mapping[str, str] = field(default_factory=dict)
    """By path, what ``stat`` says of a file that is not of etcd's own data."""
    kind: str = ""
    """What it says of the file that is named as the snapshot."""
    extra: Sequence[Mapping[str, object]] = ()
    lock: str = ""
    missing: str = ""
    """The programs that it lacks, besides etcd's."""
    version: str = "3.5.24"
    """The version of its etcdctl and etcdutl."""
    alias: str = ""
    """A second address at which it is reached."""
    pki: Mapping[str, str] = field(default_factory=dict)
    """By the path's end, what other text a certificate or key has; "missing" for none."""
    accepts: str = "server.crt"
    """The end of the path of the one certificate that its etcd accepts."""
    surveyed: Mapping[str, str] = field(default_factory=dict)
    """By their names, what the scripts of the survey print, unless that is as on a healthy host."""
    says: str | None = None
    """What it answers to everything, whatever it is asked."""

    def __post_init__(self) -> None:
        if not self.files and self.name in IPS:
            self.files = four_manifests(self.node)

    @property
    def ip(self) -> str:
        return IPS.get(self.name, "10.0.1.50")

    @property
    def _toolless(self) -> bool:
        return "no tools" in self.more and "no container" in self.more

    @property
    def node(self) -> Node:
        return Node(self.name, self.ip, (f"https://{self.ip}:2380",), (f"https://{self.ip}:2379",))

    def answer(self, command: Command) -> Result:
        words = plain_argv(command)
        if not self.up:
            return Result(None, err="no answer within 10 s; check that the host is up")
        if self.says is not None:
            return Result(0, self.says)
        if words[0].endswith(("etcdctl", "etcdutl")):
            return self._etcd(words)
        usual = healthy_answer(Target(PLAN, RUN_INPUTS, self.node), command)
        if words[0] == "sh":
            said = self.surveyed.get(getattr(words[2], "name", ""))
            return Result(0, said) if said else replace(usual, out=self._script(words[2], words[4:], usual.out))
        return self._kubectl(words[-1], usual) if "kubectl" in words[0] else usual

    def _script(self, text: str, words: Sequence[str], usual: str) -> str:
        if text in (setup.READ_SETUP, machine.READ_MACHINE_SCRIPT):
            changed = self.words | ({"tool": "-"} if "no tools" in self.more else {})
            lines = [line for line in usual.splitlines() if line.partition(" ")[0] not in changed]
            lines += [f"{word} {value}" for word, value in changed.items() if value != "-"]
            return "\n".join([*lines, *self.more, ""])
        if text == manifest_files.READ_SCRIPT:
            return manifests_output(self.files)
        if text == data.STAT_SCRIPT:
            told = {path: "-" for path in words if path.endswith("/snap/db") and not self.db} | dict(self.lies)
            lines = zip(words, usual.splitlines(), strict=True)
            return "".join(f"{told.get(path, self.stat or line)}\n" for path, line in lines)
        if text == tools.WHERE_SCRIPT:
            origin = "image" if "no tools" in self.more else "host"
            return "" if self._toolless else usual.replace("host 3.5.24", f"{origin} {self.version}")
        if text == client_access.TRY_CERTIFICATES_SCRIPT:
            return self._handshakes(words[3 : words.index("--") : 2])
        if text == certificate_files.READ_SCRIPT:
            return certificates_text(self.node, self.pki)
        if text == data.SECRET_NAMES_SCRIPT and self.etcd:
            return "".join(f"key /registry/secrets/{name}\nmade {at}\n" for name, at in self.secrets.items())
        told = {
            setup.READ_LOCK_SCRIPT: self.lock,
            data.KIND: self.kind,
            etcd_tools.MISSING_TOOLS_SCRIPT: self.missing,
            member_database.NAMED: self.written,
            SEARCH_SCRIPT: self.backups,
        }
        return told.get(text) or usual

    def _handshakes(self, tried: Sequence[str]) -> str:
        if not self.etcd:
            return f"silent {tried[0]} \n"
        if "users" in self.more:
            return f"denied {tried[0]} \naccepted {tried[1]} \n"
        answers = [
            f"{'accepted' if p.endswith(self.accepts) else 'refused'} {p} alert bad certificate\n" for p in tried
        ]
        good = [n for n, line in enumerate(answers, 1) if line.startswith("accepted")]
        return "".join(answers[: good[0]] if good else answers)

    def _kubectl(self, path: str, usual: Result) -> Result:
        if not self.api:
            return Result(1, err="The connection to the server 127.0.0.1:6443 was refused - did you specify the right")
        if path.endswith("kubeadm-config"):
            return Result(0, kubeadm_json(self.kubeadm))
        return Result(0, self.nodes) if usual.out == nodes_json() else usual

    def _etcd(self, words: Sequence[str]) -> Result:
        if self._toolless:
            return Result(127, err="not found")
        if words[0].endswith("etcdutl"):
            told = json.loads(SNAPSHOT_FIGURES) | {"revision": self.dead}
            return Result(0, json.dumps(told)) if self.dead is not None else Result(1, err="no such file")
        if not self.etcd:
            return REFUSED
        if not any("--cert=" in w and w.endswith(self.accepts) for w in words):
            return Result(1, err="Error: context deadline exceeded")
        if "hashkv" in words and "users" in self.more:
            return Result(1, err="rpc error: code = Unknown desc = auth: user not found")
        if "hashkv" in words:
            return Result(1, err="etcdserver: mvcc: required revision is a future revision")
        if "status" in words:
            names = self.living if "--cluster" in words else (self.name,)
            text = status_json(self.plan, names, self.revision)
            return Result(0, text if self.quorum else text.replace('"leader"', '"nobody"'))
        assert words[-4:-2] == ("member", "list") or "list" in words
        if not self.quorum:
            return Result(1, err="Error: context deadline exceeded")
        return Result(0, member_json(self.plan, extra=self.extra, me="m1"))


@dataclass
class Machines:
    """All of them; fulfils what ``survey`` asks of :class:`runbook.plan.transport.Hosts`."""

    machines: dict[str, Machine]
    rounds: list[dict[str, list[Command]]] = field(default_factory=list)

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        self.rounds.append({host: list(commands) for host, commands in asks.items()})
        return {h: tuple(self.machines[h].answer(c) for c in commands) for h, commands in asks.items()}

    def close(self) -> None:
        """Nothing is open."""


def cluster(**changes: Mapping[str, object]) -> list[Machine]:
    """Three healthy machines; ``changes`` by name."""
    return [Machine(name, **changes.get(name, {})) for name in IPS]  # type: ignore[arg-type]


def report_stray_manifest(*, path: str, text: str) -> list[str]:
    """Return the lines for ``Machine.more`` that report a manifest outside the kubelet's directory."""
    return [f"stray {path}", f"stray-text {base64.b64encode(text.encode()).decode()}"]


def report_backup(*, path: str, size: int = 12 * 2**20, modified: int = 1775743200) -> str:
    """Return the line for ``Machine.backups`` that reports a backup file on the host."""
    return f"file {modified} {size} {path}\n"


def places(machines: Sequence[Machine]) -> list[Node]:
    return [Node(m.ip, m.ip, (), (), ssh=Ssh()) for m in machines]


def survey(hosts: Machines, nodes: Sequence[Node]) -> tuple[HostFacts, ...]:
    return surveying.add_facts(hosts, surveying.survey(hosts, nodes), *surveying.PLAN_COLLECTORS, data.BACKUPS)


def setup_of(answer, paths: Paths | None = None) -> HostSetup:
    """The first facts of a host that answers so."""
    node = Node("cp1", "cp1", (), (), paths=paths or Paths())
    hosts = Machines({node.name: SimpleNamespace(answer=answer)})
    facts = collect(hosts, [Visit(Target(PLAN, RUN_INPUTS, node))], (setup.SETUP, setup.UNITS))
    assert not facts.not_checked
    return facts.hosts[0].setup


def seen_of(machines: Sequence[Machine]) -> tuple[HostFacts, ...]:
    hosts = Machines({m.ip: m for m in machines})
    return survey(hosts, places(machines))


def draft_plan(machines: Sequence[Machine], source: SnapshotCandidate | None = None) -> Draft:
    seen = seen_of(machines)
    return make_draft(seen, source or SnapshotCandidate(), {s.name: {s.name} for s in seen if s.why_silent})


def write_and_load(machines: Sequence[Machine], source: SnapshotCandidate | None = None) -> tuple[str, Plan]:
    """The plan's text, and what the loader makes of it."""
    seen = seen_of(machines)
    draft = make_draft(seen, source or SnapshotCandidate(), {s.name: {s.name} for s in seen if s.why_silent})
    text = render(draft, seen, "0", AT, "plan.yaml")
    return text, planfile.read(text.encode(), Path("plan.yaml"))[0]


def with_edited_manifest(name: str, file: str, *changes: tuple[str, str]) -> dict[str, str | None]:
    """A machine's manifests with one of them changed."""
    found = four_manifests(PLAN.node(name))
    text = found[file] or ""
    for old, new in changes:
        assert old in text, old
        text = text.replace(old, new)
    return found | {file: text}


def json_of(name: str, ip: str, id_: int = 7) -> dict[str, object]:
    """A member as etcd writes it."""
    return {"ID": id_, "name": name, "peerURLs": [f"https://{ip}:2380"], "clientURLs": [f"https://{ip}:2379"]}
