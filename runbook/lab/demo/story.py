"""The story: an accident, a restore that is killed and resumed, and its rollback. It acts on data, never on wording."""

import base64
import json
import signal
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from runbook.base.text import listed
from runbook.lab.demo.cluster import DemoCluster
from runbook.lab.demo.desk import RUNBOOK, DemoFailed
from runbook.lab.demo.hosts import API_PORT, CLIENT_PORT, PEER_PORT, SSH_PORT, PlainHost
from runbook.lab.demo.narrator import Narrator
from runbook.lab.errors import MissingProgram
from runbook.operate.registry import RESTORE
from runbook.plan.plan import Paths
from runbook.plan.step import Effect

PREFIX = "/registry/configmaps/shop/"
KILLED_IN = RESTORE.effects[Effect.REPLACES_DATA]


@dataclass(frozen=True)
class MemberContent:
    """What a member has."""

    config_maps: Mapping[str, str]
    """The stored values of the namespace shop, by name."""
    revision: int


@dataclass(frozen=True)
class Proof:
    """A member's own answer after a command."""

    after: str
    member: str
    config_maps: Sequence[str]
    revision: int


def plan_text(hosts: Sequence[PlainHost]) -> str:
    """Return the plan that restores these hosts."""
    usual = Paths()
    paths = {
        "dataDir": usual.data_dir,
        "manifests": usual.manifests,
        "workspace": usual.workspace,
        "etcdCA": usual.etcd_ca,
        "etcdCert": usual.etcd_cert,
        "etcdKey": usual.etcd_key,
        "kubeconfig": usual.kubeconfig,
    }
    text = f"""\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {{name: demo}}
spec:
  snapshot: {{from: nightly.db}}
  ssh: {{port: {hosts[0].ports[SSH_PORT]}, transport: fabric}}
  nodes:
"""
    for host in hosts:
        text += f"""\
    - name: {host.name}
      host: {host.ip}
      peerURLs: ["{host.url(PEER_PORT)}"]
      clientURLs: ["{host.url(CLIENT_PORT)}"]
      apiServer: {{bindAddress: {host.ip}, securePort: {host.ports[API_PORT]}}}
      paths: {{{", ".join(f"{key}: {host.path(path)}" for key, path in paths.items())}}}
"""
    return text


def create_shop(cluster: DemoCluster) -> None:
    """Create the namespace shop with two ConfigMaps, and save the snapshot that the plan names."""
    cluster.kubectl("create", "namespace", "shop")
    cluster.kubectl("-n", "shop", "create", "configmap", "orders", "--from-literal=open=17")
    cluster.kubectl("-n", "shop", "create", "configmap", "prices", "--from-literal=tea=3")
    cluster.etcdctl(cluster.hosts[0], "snapshot", "save", "nightly.db")


class Story:
    """Types the commands, and asks etcd what they did."""

    def __init__(self, cluster: DemoCluster, narrator: Narrator) -> None:
        self._cluster = cluster
        self._desk = cluster.desk
        self._narrator = narrator

    def tell(self) -> list[Proof]:
        """Return the members' answers after the resume and after the rollback. Raises DemoFailed."""
        narrator = self._narrator
        first = self._cluster.hosts[0]
        self._take_snapshot()
        saved = self.read_content(first)
        narrator.heading("2. The accident, and one write after it")
        self._kubectl("-n", "shop", "delete", "configmap", "prices")
        self._kubectl("-n", "shop", "create", "configmap", "apology")
        damaged = self.read_content(first)
        self._show_plan()
        narrator.heading("4. The restore, killed during the outage")
        self._follow("run", "plan.yaml", "--yes", kill_in=KILLED_IN)
        narrator.show_command("runbook", "status")
        status_lines = list(filter(None, self._desk.runbook("status")))
        narrator.show_lines([line for line in status_lines if not line.lstrip().startswith("#")])
        narrator.heading("5. Resume asks the hosts what was done, and does the rest")
        self._follow("resume")
        restored = self.prove("resume", saved.config_maps, above=damaged.revision)
        narrator.heading("6. Second thoughts: the old data comes back by the same steps")
        self._follow("rollback", "--discard-writes", "--yes", shows_steps=False)
        return [*restored, *self.prove("rollback", damaged.config_maps, above=restored[-1].revision)]

    def read_content(self, host: PlainHost) -> MemberContent:
        """Ask one member."""
        answer = json.loads(self._cluster.etcdctl(host, "get", "--prefix", PREFIX, "--write-out=json"))
        values = {
            base64.b64decode(pair["key"]).decode().removeprefix(PREFIX): pair["value"] for pair in answer.get("kvs", [])
        }
        return MemberContent(values, answer["header"]["revision"])

    def prove(self, after: str, wanted: Mapping[str, str], above: int) -> list[Proof]:
        """Check that every member has exactly the wanted values, and return the proofs. Raises DemoFailed.

        Each member's revision must be higher than ``above``, the revision that clients have seen.
        """
        self._narrator.show_command("etcdctl", "get", "--prefix", PREFIX)
        proofs = []
        for host in self._cluster.hosts:
            content = self.read_content(host)
            description = (
                f"{host.name} has {listed(sorted(content.config_maps)) or 'nothing'} at revision {content.revision}"
            )
            if content.config_maps != wanted or content.revision <= above:
                expected = f"the earlier values of {listed(sorted(wanted))}, above revision {above}"
                raise DemoFailed(f"the data is wrong after the {after}: {description}, but should have {expected}")
            self._narrator.show_lines([f"  ✓ {description}"])
            proofs.append(Proof(after, host.name, sorted(content.config_maps), content.revision))
        return proofs

    def _kubectl(self, *words: str) -> None:
        self._narrator.show_command("kubectl", *words)
        self._cluster.kubectl(*words)

    def _take_snapshot(self) -> None:
        cluster = self._cluster
        narrator = self._narrator
        narrator.say(
            f"The three hosts are plain processes on this machine's loopback. etcd {cluster.etcd_version}, its tools, "
            "SSH and runbook are real. The kubelet, systemd, the container runtime, the API server and the "
            "controllers are stand-ins. Output is shortened."
        )
        narrator.heading("1. Three members, and a snapshot with the ConfigMaps orders and prices")
        narrator.show_command("etcdctl", "snapshot", "save", "nightly.db")
        create_shop(cluster)

    def _show_plan(self) -> None:
        narrator = self._narrator
        text = plan_text(self._cluster.hosts)
        (self._desk.home / "plan.yaml").write_text(text)
        narrator.heading("3. The plan. With kubeadm's defaults, a node needs only its first three lines")
        narrator.show_command("cat", "plan.yaml")
        narrator.show_lines(text.splitlines())
        narrator.show_command("runbook", "validate", "plan.yaml")
        narrator.show_lines(self._desk.runbook("validate", "plan.yaml"))
        narrator.show_command("runbook", "preview", "plan.yaml")
        lines = self._desk.runbook("preview", "plan.yaml")
        table = max((paragraph.splitlines() for paragraph in "\n".join(lines).split("\n\n")), key=len)
        narrator.show_lines([*table, lines[-1]])

    def _follow(self, *words: str, kill_in: str = "", shows_steps: bool = True) -> None:
        """Run a command, and print each step once it is done.

        Raises MissingProgram if the checks refuse this machine.
        """
        self._narrator.show_command("runbook", *words)
        steps: dict[str, str] = {}
        event: dict[str, Any] = {}
        with self._desk.start(*RUNBOOK, *words, "--output", "json") as process:
            for event in map(json.loads, process.stdout or ()):
                match event:
                    case {"event": "start"}:
                        steps = {step["id"]: f"{step['phase']:8}{step['title']}" for step in event["steps"]}
                    case {"event": "finding", "severity": "blocks"} if kill_in:
                        raise MissingProgram(
                            f"a check refuses this machine: {event['saw']}. The remedy: {event['do']}."
                        )
                    case {"event": "step", "to": "DONE"} if shows_steps:
                        self._narrator.show_lines([f"  ✓ {steps[event['step']]}"])
                    case {"event": "end", "step": step} if step == kill_in:
                        process.kill()
                        self._narrator.show_lines([f"  ✗ kill -9, as soon as {event['host']} has swapped its data"])
                        break
                    case {"event": "result", "state": state}:
                        self._narrator.show_lines([f"  The run's state is now {state}."])
            code = process.wait()
        if code != (-signal.SIGKILL if kill_in else 0):
            raise DemoFailed(
                f"`runbook {words[0]}` ended with {code}: {event.get('message', '')}\n{self._desk.errors()}"
            )
