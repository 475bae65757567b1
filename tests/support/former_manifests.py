"""Hosts with former manifests, for the checks that judge them."""

import json
import subprocess
from dataclasses import replace
from functools import cache

from runbook.control_plane.checks.facts.cluster import CLUSTER_VIEW, parse_cluster_view
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.supervisors.kubeadm.reverting import host as questions
from runbook.control_plane.supervisors.kubeadm.reverting.search import ManifestSearch
from runbook.control_plane.supervisors.observing import FILE_KINDS
from runbook.hosts.programs.etcd import answering_endpoints
from runbook.lab.layout import make_hosts
from runbook.lab.manifests import manifests
from runbook.plan.finding import Severity
from runbook.plan.step import Result, RunInputs, Target
from runbook.repair.checks.former_manifests import FormerManifests
from tests.support import repair_plans
from tests.support.check_facts import survey_answers
from tests.support.snapshot_file import keyspace

TYPO = ("\nspec:", "\n spec: [")


def flag(text):
    return "    image:", f"    - {text}\n    image:"


SMALL_QUOTA = flag("--quota-backend-bytes=8192")


@cache
def working_manifests():
    hosts = make_hosts(1, 0)
    return manifests(hosts[0], hosts, etcd="3.6.4")


class EditedHost:
    """Scripts that only read files run here. What they would ask of services is answered from the attributes."""

    kubelet, encrypted, keys_differ, api_ready = "v1.30.14", False, False, False
    nodes, statuses = 1, Result(1)

    def __init__(self, root):
        self.root = root
        for place in ("now", "former"):
            (root / place).mkdir()
            for name, text in working_manifests().items():
                (root / place / name).write_text(text.replace("  path: /var/lib/etcd", f"  path: {root}/etcd"))
                (root / place / name).chmod(0o600)
        self.data("etcd", 700)

    def data(self, name, revision, version=b"3.6.0", members=1):
        listed = ({"id": n + 1, "peerURLs": [f"https://10.0.1.1{n}:2380"]} for n in range(members))
        buckets = {"members": {b"%x" % one["id"]: json.dumps(one).encode() for one in listed}}
        buckets["meta"] = {b"consistent_index": revision.to_bytes(8)}
        content = keyspace([(revision, b"key", b"value")], cluster={b"clusterVersion": version}, **buckets)
        for path in ("snap/db", "wal/0.wal"):
            (file := self.root / name / "member" / path).parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)

    def edit(self, place, name, *changes):
        file = self.root / place / f"{name}.yaml"
        for old, new in changes:
            assert old in file.read_text()
            file.write_text(file.read_text().replace(old, new))
        return file.read_text()

    def answer(self, command):
        words = command.unmasked_argv()
        if questions.IDENTITY in words:
            return Result(0, f"name m1\naddress 10.0.1.10\nkubelet Kubernetes {self.kubelet}\ncrictl\n")
        if FILE_KINDS in words and not words[-1].startswith(str(self.root)):
            return Result(0, "\n".join("none" if "gone" in path else "file" for path in words[4:]))
        if "inspecti" in words:
            return Result(1, err="no such image") if words[-1].endswith(".99") else Result(0)
        facts = {questions.IS_ENCRYPTED: self.encrypted, "cmp": not self.keys_differ, "/readyz": self.api_ready}
        if asked := facts.keys() & set(words):
            return Result(0 if facts[asked.pop()] else 1)
        done = subprocess.run(words, capture_output=True, text=True, check=False)
        return Result(done.returncode, done.stdout, done.stderr)

    def ask(self, asks):
        return {name: [self.answer(one) for one in commands] for name, commands in asks.items()}

    def target(self, more=""):
        plan = repair_plans.plan(f"revertManifests: m1, from: {self.root}/former{more}", self.nodes)
        own = {"manifests": f"{self.root}/now", "data_dir": f"{self.root}/etcd", "workspace": str(self.root.parent)}
        node = replace(plan.nodes[0], paths=replace(plan.nodes[0].paths, **own))
        return Target(replace(plan, nodes=(node, *plan.nodes[1:])), RunInputs(run=self.root.name), node)

    def findings(self, more=""):
        n, check = self.target(more), FormerManifests()
        seen = survey_answers(n.plan, {"m1": (Result(1),)}, CONFIG)
        seen.facts[CLUSTER_VIEW.field] = {n.node: parse_cluster_view(None, Result(1), self.statuses)}
        seen.examine_result = check.examine(n.plan, n.inputs, seen, self)
        return list(check.judge(n.plan, n.inputs, seen))

    def blocking(self, more=""):
        return {one.reference: f"{one.saw} {one.do}" for one in self.findings(more) if one.severity is Severity.BLOCKS}

    def chosen(self, failing, *texts):
        copies = [questions.ManifestCopy(str(age), text, age, age) for age, text in enumerate(texts)]
        search = ManifestSearch(
            questions.ManifestHost(self.target(), self.answer, answering_endpoints(self.statuses)), copies, failing
        )
        return {change.name: copy.current_ago for change, copy in search.choose().items()}
