"""A responder at the virtual machines, who logs in as a user with sudo and allows for slow hosts."""

import datetime
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from tests.cluster.real.api import deployment, secret
from tests.cluster.real.judge import eventually, judge, watch_from, wrong_replicas
from tests.cluster.real.lab import USER
from tests.support.driver.real import RealDriver, config

PATIENCE = 600.0
"""Seconds that an emulated cluster gets for anything that the test waits for."""
LONGER_TIMEOUTS = ("--connect-timeout", "60s", "--command-timeout", "3m")
LONGER_WAITS = {"stop": "5m", "quorum": "5m", "apiServer": "15m", "nodesReady": "10m"}
LIST_LABELS = r"""
find /etc/kubernetes /var/lib/etcd -type d -printf '%p %u:%g %m %Z\n'
find /etc/kubernetes -type f -printf '%p %u:%g %m %Z\n'
find /var/lib/etcd -type f -printf '%h/* %u:%g %m %Z\n'
"""


@dataclass
class VmResponder(RealDriver):
    """It uploads no tools, so runbook has to take etcdctl and etcdutl from etcd's image."""

    time_limit = 3 * PATIENCE

    def hosts(self) -> list[str | Path]:
        hosts = [word for host in self.lab.hosts for word in ("--host", f"{USER}@{host.ip}")]
        keys = ["--identity-file", self.lab.identity, "--known-hosts-file", self.lab.known_hosts]
        return [*hosts, *keys, *LONGER_TIMEOUTS]

    def triage_report(self) -> dict[str, Any]:
        done = self.runbook("triage", *self.hosts(), "-o", self.home / "plans", "--output", "json")
        report: dict[str, Any] = json.loads(done.stdout)
        return report

    def furnish(self) -> None:
        self.api.apply(secret("known", "value"), deployment("kept", 2), config("era", "kept"))
        self._wait_for_replicas()

    def back_up_and_plan_restore(self) -> None:
        """Save a snapshot with runbook, change the cluster, and write the plan that restores the snapshot."""
        self.runbook("init", "--kind", "backup", *self.hosts(), "--store", self.store, "-o", self.backup)
        self.runbook("snapshot", "save", self.backup)
        self.api.apply(config("era", "lost"), deployment("late", 1))
        self._wait_for_replicas()
        self.runbook("init", *self.hosts(), "--snapshot", self.backup, "-o", self.plan)
        # This plan is meant for a team, so it names neither a login nor a private key.
        plan = yaml.safe_load(self.plan.read_text())
        plan["spec"]["ssh"] = yaml.safe_load(self.backup.read_text())["spec"]["ssh"]
        plan["spec"]["snapshot"]["identityFile"] = str(self.home / "backup.key")
        plan["spec"]["verify"]["secrets"] = ["default/known"]
        plan["spec"]["timeouts"] |= LONGER_WAITS
        self.plan.write_text(yaml.safe_dump(plan, sort_keys=False))
        self.seen = self.revision_shown()

    def deployments(self) -> set[str]:
        return {each["metadata"]["name"] for each in self.api.items("/apis/apps/v1/namespaces/default/deployments")}

    def judge(self, after: str) -> None:
        """Fail unless the cluster works, and unless a watch from before the last outage gets an answer."""
        seconds = judge(self.lab, datetime.datetime.now(datetime.UTC), PATIENCE)
        print(f"after the {after}, the cluster passed all questions in {sum(seconds.values()):.0f} s")
        for host in self.lab.hosts:
            assert not watch_from(self.lab, host, self.seen)

    def labels(self) -> set[str]:
        """Return the owners, modes and SELinux labels. etcd's files change their names, so they count by directory."""
        return {
            f"{host.name}: {line}"
            for host in self.lab.hosts
            for line in self.lab.exec(host.name, ["sh", "-ec", LIST_LABELS], check=True).stdout.splitlines()
        }

    def _wait_for_replicas(self) -> None:
        eventually("the Deployments have their pods", lambda: wrong_replicas(self.lab, self.api), PATIENCE, 3)
