"""Hosts that answer the questions of `snapshot save`."""

import json
from typing import Any

from runbook.backup.capture import TIDY
from runbook.backup.unfinished_run import READ_JOURNAL
from runbook.control_plane.facts.discovering.setup import READ_LOCK_SCRIPT
from runbook.hosts.programs import key_listing, open_database, tools
from runbook.plan.step import Command, Result, Target
from runbook.restore.checks.preflight import etcd_tools
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, healthy_answer


class WithoutPrograms:
    """Healthy hosts without crictl. Only etcd's image has etcdctl and etcdutl."""

    def ask(self, questions: dict[str, Any]) -> dict[str, list[Result]]:
        return {host: [self._answer(host, asked) for asked in commands] for host, commands in questions.items()}

    def _answer(self, host: str, asked: Command) -> Result:
        own = {
            etcd_tools.MISSING_TOOLS_SCRIPT: "crictl\n",
            tools.WHERE_SCRIPT: "etcdctl image 3.5.24 /a\netcdutl image 3.5.24 /b\n",
        }
        own |= {TIDY: "", open_database.IF_IT_CAN_SEND: ""}
        known = [out for word, out in own.items() if word in asked.argv]
        return Result(0, known[0]) if known else healthy_answer(Target(PLAN, RUN_INPUTS, PLAN.node(host)), asked)


class Differing(WithoutPrograms):
    """Members at one log entry, each with its revision, and a letter for each of its objects.

    A capital is an object that was updated, and a star is kubeadm's ConfigMap.
    """

    def __init__(self, members: str) -> None:
        self.members = {f"m{n}": member.split(":") for n, member in enumerate(members.split(), 1)}

    def close(self) -> None:
        """There is nothing to close."""

    def _answer(self, host: str, asked: Command) -> Result:
        revision, objects = self.members[host]
        if key_listing.LIST_SCRIPT in asked.argv:
            rows = ["plain", *(f"secrets 2 {4 if name.isupper() else 2} a/{name.lower()}" for name in objects)]
            if "*" in objects:
                rows.append("configmaps 2 2 kube-system/kubeadm-config")
            rows.append("page 9 1 end")
            return Result(0, "\n".join(rows)) if objects else Result(1)
        answer = super()._answer(host, asked)
        if "status" not in asked.argv:
            return answer
        (said,) = json.loads(answer.out)
        said["Status"]["header"]["revision"] = int(revision)
        said["Status"]["raftAppliedIndex"] = said["Status"]["raftIndex"]
        return Result(0, json.dumps([said]))


class LockedMembers(Differing):
    """Healthy members, of which some are locked and have this journal."""

    def __init__(self, journal, *, has_etcd=True, locked=("m1", "m2", "m3")):
        super().__init__("9:a 9:a 9:a")
        self.journal = journal
        self.has_etcd = has_etcd
        self.locked = locked

    def _answer(self, host, asked):
        if host in self.locked and READ_LOCK_SCRIPT in asked.argv:
            return Result(0, 'now 1\nlock {"run": "prod-1"}')
        if READ_JOURNAL in asked.argv:
            return Result(0, self.journal)
        if "status" in asked.argv and not self.has_etcd:
            return Result(1)
        return super()._answer(host, asked)
