"""The driver's back end for the real cluster, with the workloads that every such cluster has running."""

import contextlib
import datetime
import json
import os
import re
import select
import subprocess
import sys
import termios
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from runbook.lab.errors import LabError
from tests.cluster.real import members
from tests.cluster.real.api import Api, deployment, secret
from tests.cluster.real.building import lab_tools
from tests.cluster.real.client import Client
from tests.cluster.real.judge import eventually, judge, no_compacted_loop, watch_from, wrong_replicas
from tests.cluster.real.writer import Writer
from tests.support.driver.lab import LabDriver

RUN = "/var/lib/etcd-runbook"


@dataclass
class RealDriver(LabDriver):
    """`figures` are the seconds that the table shows.

    Of the last outage, `seen` is the revision that clients had seen before it, and `over` when it ended.
    """

    is_in_lab_network = True  # a store is there too
    echoes = True

    figures: dict[str, float] = field(default_factory=dict)
    seen: int = 0
    over: datetime.datetime = datetime.datetime.min
    asked_after: float = 0.0
    """Seconds from typing the last `run` on a terminal to its prompt."""
    typed_at: float = 0.0
    """When that `run` was typed, in seconds since 1970."""

    @property
    def api(self) -> Api:
        return Api(self.lab)

    def paste(self, command: str) -> None:
        """Run a line that runbook printed, in a shell. It must succeed."""
        programs = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        variables = (f"PATH={programs}", f"RUNBOOK_STATE_DIR={self.home / 'state'}")
        done = self.lab.exec("operator", ["env", *variables, "sh", "-c", command], timeout=600)
        print("$", command, f"# exit {done.returncode}\n{done.stderr}{done.stdout}")
        assert done.returncode == 0

    def furnish(self) -> None:
        """A Secret, and a Deployment with a pod for each node or so."""
        self.api.apply(secret("known", "value"), deployment("kept", 4), config("era", "kept"))
        eventually("the Deployment has its pods", lambda: wrong_replicas(self.lab, self.api))

    def take_snapshot(self) -> int:
        """A snapshot, and what comes after it and has to be gone after a restore: the revision is of the snapshot."""
        self.api.apply(config("era", "kept"))
        self.api.kubectl("delete", "deployment", "late", "--ignore-not-found", "--cascade=foreground")
        self.lab.snapshot(self.snapshot)
        revision = self.revision_shown()
        self.api.apply(config("era", "lost"), deployment("late", 3))
        eventually("the late Deployment has its pods", lambda: wrong_replicas(self.lab, self.api))
        self.seen = self.revision_shown()
        return revision

    def snapshot_between_writers(self) -> tuple[Writer, Writer]:
        """Take the snapshot. Return a writer whose writes it has, and one whose writes it lacks."""
        with Writer(self.lab) as early:
            early.wait_for(5)
        self.take_snapshot()
        with Writer(self.lab) as late:
            late.wait_for(5)
        return early, late

    def destroy(self) -> None:
        """Remove all etcd data on all hosts, and end etcd."""
        for host in self.lab.nodes:
            members.kill(self.lab, host, members.WIPE)

    def revision_shown(self) -> int:
        """The newest revision that a client sees now."""
        return int(self.api.get("/api/v1/namespaces/default/configmaps")["metadata"]["resourceVersion"])

    def era(self) -> str:
        """`kept` as the snapshot has it, `lost` as it became afterwards; read from each server, which must agree."""
        path = "/api/v1/namespaces/default/configmaps/era"
        eras = {Api(self.lab, host).get(path)["data"]["value"] for host in self.lab.api_hosts}
        assert len(eras) == 1, eras
        return str(eras.pop())

    def init(self, snapshot: str = "", identity: Path | None = None) -> str:
        """Have the plan written from the hosts, add the tools that no kubeadm host has; what init minded."""
        self.plan.unlink(missing_ok=True)  # init overwrites no file
        done = self.runbook("init", *self.hosts(), "--snapshot", snapshot or self.snapshot, "-o", self.plan)
        plan: dict[str, Any] = yaml.safe_load(self.plan.read_text())
        plan["spec"].setdefault("tools", {})["upload"] = str(self.tools())
        if identity is not None:
            plan["spec"]["snapshot"]["identityFile"] = str(identity)
        self.plan.write_text(yaml.safe_dump(plan, sort_keys=False))
        return done.stderr

    def write_backup(self, **changes: Any) -> Path:
        """The members and their certificates are as `init` finds them, on any layout."""
        printed = self.runbook("init", "--kind", "backup", "--key", self.home / "unused.key", *self.hosts()).stdout
        found = yaml.safe_load(printed)["spec"]
        return super().write_backup(**{key: found[key] for key in ("nodes", "paths", "etcd") if key in found} | changes)

    def hosts(self) -> list[str | Path]:
        """The options that name all control-plane hosts, and the login."""
        hosts = [word for host in self.lab.hosts if not host.worker for word in ("--host", f"root@{host.ip}")]
        return [*hosts, "--identity-file", self.lab.identity, "--known-hosts-file", self.lab.known_hosts]

    def recommended(self, way: str, *options: str | Path) -> dict[str, Any]:
        """What triage recommends, which must be this way. Undoing a deletion is only offered."""
        options = ("--tools", self.tools(), "-o", self.home / "plans", "--output", "json", *options)
        report = json.loads(self.runbook("triage", *self.hosts(), *options).stdout)
        assert report["recommended"] == ("nothing" if way == "point-in-time" else way)
        return next(each for each in report["ways"] if each["id"] == way)

    def plan_from_triage(self, way: str, *options: str | Path) -> Path:
        """The plan that triage writes for that way."""
        return Path(self.recommended(way, *options)["plan"])

    def summary(self, plan: Path) -> str:
        """All that `run` shows on a terminal before it asks for the plan's name. The answer is no."""
        return self.on_a_terminal(plan, agree=False)

    def on_a_terminal(self, plan: Path, *, agree: bool = True, python: str | Path = sys.executable) -> str:
        """Type `run`, answer its one prompt at once, and wait for the end. Return the text up to the prompt.

        ``python`` has the release to run. ``-P`` keeps it from taking the checkout in the current directory.
        """
        name = yaml.safe_load(plan.read_text())["metadata"]["name"]
        question = re.compile(rf"\n\r*\n[^\n]* {name} [^\n]*: \Z".encode())
        ours, theirs = os.openpty()
        termios.tcsetwinsize(theirs, (60, 120))
        env = {**os.environ, "RUNBOOK_STATE_DIR": str(self.home / "state"), "TERM": "xterm", "NO_COLOR": "1"}
        argv, shown = [python, "-P", "-m", "runbook", "run", str(plan)], b""
        self.typed_at = time.time()
        with subprocess.Popen(argv, env=env, stdin=theirs, stdout=theirs, stderr=theirs) as process:
            try:
                begun, first = time.monotonic(), b""
                while process.poll() is None:
                    assert time.monotonic() < begun + 900, "it does not end"
                    if not select.select([ours], [], [], 0.1)[0]:
                        continue
                    shown += os.read(ours, 1 << 16)
                    if question.search(shown[-1000:]):
                        os.write(ours, f"{name if agree else 'no'}\n".encode())
                        assert not first, f"it has asked twice: {shown[-2000:]!r}"
                        first, self.asked_after = shown, time.monotonic() - begun
                assert first, f"it ended without a question: {shown[-2000:]!r}"
                assert process.returncode == (0 if agree else 2), shown[-2000:]
            finally:
                print("$ runbook run", plan, "\n", shown.decode(errors="replace"))
                process.kill()
                os.close(ours)
                os.close(theirs)
        return first.decode()

    def warnings(self) -> dict[str, str]:
        """What `preview --check` minds, by check; there must be nothing that blocks."""
        found = json.loads(self.runbook("preview", "--check", self.plan, "--output", "json").stdout)["findings"]
        return {each["check"]: each["saw"] for each in found if each["severity"] != "ok"}

    def tools(self) -> Path:
        """A directory with etcdctl and etcdutl of the cluster's version."""
        return lab_tools(self.lab.spec["etcd"]).programs["etcdutl"].parent

    @contextlib.contextmanager
    def outage(self, what: str) -> Iterator[None]:
        """Ask as a client while the block runs, and until there is an answer again: its outage becomes a figure."""
        with contextlib.suppress(LabError):  # a dead cluster shows nothing new
            self.seen = max(self.seen, self.revision_shown())
        with Client(self.lab) as client:
            yield
            self.over = datetime.datetime.now(datetime.UTC)
            client.wait_for_answer()
        self.figures[f"{what}: outage, as a client saw it"] = client.outage

    def judge(self, after: str) -> None:
        """Everything that a cluster has to do, and watches that go on from what was seen before the last outage."""
        self.figures |= {f"{after}: {what}": seconds for what, seconds in judge(self.lab, self.over).items()}
        with no_compacted_loop(self.lab), ThreadPoolExecutor(len(self.lab.api_hosts)) as pool:
            wrong = pool.map(lambda host: watch_from(self.lab, host, self.seen), self.lab.api_hosts)
            assert not any(said := list(wrong)), said

    def left(self) -> dict[str, str]:
        """By host, what there is of runbook on its disk, and the manifests. The records of forks and reverts stay."""
        text = (
            f"find /var/lib -maxdepth 2 -path '{RUN}?*' ! -name forks ! -name reverts | sort; "
            "ls -dA /var/lib/etcd/.* /var/lib/etcd/* 2> /dev/null; sha256sum /etc/kubernetes/manifests/*"
        )
        return {h.name: self.lab.exec(h.name, ["sh", "-c", text]).stdout for h in self.lab.hosts if not h.worker}


def config(name: str, value: str) -> dict[str, Any]:
    """A ConfigMap with one entry."""
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"value": value}}
