"""A real etcd that lives through random writes, restores and rollbacks, and says itself what its objects are."""

import base64
import itertools
import shutil
import subprocess
from dataclasses import dataclass, replace
from pathlib import Path
from types import SimpleNamespace

from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs import key_listing
from runbook.operate.consent.discarded_writes import count_discarded
from runbook.plan.generation import REVISION_MARGIN, Generation
from runbook.plan.plan import Recovery, Snapshot, Verify
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.step import Result, Target
from runbook.restore.checks.runner import run_locally
from runbook.restore.set_aside_data import set_aside_data_dir
from runbook.snapshots.comparison.changes import Changes
from tests.support.fake.sessions import PROCEDURE
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, change_answer, fixed_answer
from tests.support.healthy_findings import findings_of_check
from tests.support.members import Member, b64, recover

SET_UP = ("namespaces/kube-system", "namespaces/default", "configmaps/kube-system/kubeadm-config")
NAMES = (
    *(
        f"{kind}/{namespace}/{name}"
        for kind in ("configmaps", "secrets", "jobs")
        for namespace in ("shop", "ml")
        for name in "ab"
    ),
    *(f"{kind}/{name}" for kind in ("persistentvolumes", "volumeattachments", "namespaces") for name in ("shop", "ml")),
)


@dataclass(frozen=True)
class Source:
    """Data that can be restored. ``report`` and ``recovery`` are set if it was built from a log."""

    path: Path
    report: RecoveryReport | None = None
    recovery: Recovery | None = None


def read_objects(member):
    """Return the UID and the content of each object, as etcd serves them."""
    pairs = member.call("kv/range", key=b64("/registry/"), range_end=b64("/registry0")).get("kvs", ())
    objects = {base64.b64decode(pair["key"]): base64.b64decode(pair["value"]).split() for pair in pairs}
    return {key: value for key, value in objects.items() if not key.startswith(b"/registry/leases/")}


def find_real_difference(before, after):
    """Return the difference by UIDs and contents, without looking at any revision."""
    same_object = {key for key in before.keys() & after.keys() if before[key][0] == after[key][0]}
    changed = sorted(key for key in same_object if before[key] != after[key])
    deleted = sorted(after.keys() - same_object)
    jobs = sorted(key for key in (*changed, *deleted) if key.startswith(b"/registry/jobs/"))
    return Changes(sorted(before.keys() - same_object), changed, deleted, jobs)


class Life:
    """``member`` serves now. ``earlier`` are the members that a restore has replaced, with their possible moments."""

    def __init__(self, member, rng):
        self.member = member
        self.rng = rng
        self.numbers = itertools.count()
        self.earlier = []
        self.snapshots = []
        self.moments = []
        self.bump = 0
        for name in (*SET_UP, *rng.sample(NAMES, 12)):
            member.put(f"/registry/{name}", f"uid{next(self.numbers)} first")

    def write(self):
        """Create, change and delete some objects, and create some again."""
        for name in self.rng.choices(NAMES, k=self.rng.randint(3, 10)):
            key = f"/registry/{name}"
            stored = read_objects(self.member).get(key.encode())
            verb = self.rng.choice(["change", "change", "delete", "create again"]) if stored else "create"
            if verb in ("delete", "create again"):
                self.member.delete(key)
            if verb != "delete":
                uid = stored[0].decode() if verb == "change" else f"uid{next(self.numbers)}"
                self.member.put(key, f"{uid} content{next(self.numbers)}")
            self.moments.append(self.member.put("/registry/leases/kube-node-lease/m1"))

    def save_snapshot(self):
        path = self.member.snapshot()
        self.snapshots.append(Source(path))

    def list_keys(self):
        """Return what the serving member's host answers to the listing of keys."""
        etcdctl = self.member.program.with_name("etcdctl")
        words = (self.member.url, "", "600", "0", key_listing.CONSTANTLY_WRITTEN_KINDS, etcdctl)
        return subprocess.check_output(["sh", "-c", key_listing.LIST_SCRIPT, "sh", *words], text=True)

    def build_from_log(self, member, until=""):
        report = recover([member], until)
        path = member.box.directory / f"built-{next(self.numbers)}.db"
        (member.box.directory / "built.db").rename(path)
        path.chmod(0o600)
        member_dir = "" if member is self.member else "/var/lib/etcd/.earlier.old/member"
        return Source(path, report, Recovery("m1", member_dir=member_dir, until=str(until)))

    def restore(self, source):
        """Let a new member serve this data, above all earlier revisions."""
        self.earlier.append((self.member, self.moments))
        self.bump += REVISION_MARGIN * (1 + self.bump // REVISION_MARGIN)
        new = Member(self.member.box, self.member.program, f"restored-{next(self.numbers)}")
        flags = [f"--data-dir={new.data}", f"--bump-revision={self.bump}", "--mark-compacted"]
        new.box.run("etcdutl", [new.program.with_name("etcdutl"), "snapshot", "restore", source.path, *flags], 120)
        new.start([new])
        new.wait()
        self.member = new
        self.moments = []


def run_dry(source, listing):
    """Return the findings of the dry run about the loss."""
    snapshot = Snapshot(str(source.path), source.path, recovery=source.recovery, recovery_report=source.report)
    plan = replace(PLAN, snapshot=snapshot, verify=Verify())
    serving = change_answer(key_listing.LIST_SCRIPT, fixed_answer(listing), on="m1")
    silent = [change_answer(key_listing.LIST_SCRIPT, fixed_answer("closed"), on=host) for host in ("m2", "m3")]
    return findings_of_check("WhatIsLost", plan, serving, *silent)


def assess_rollback_to(old_member, listing, directory):
    """Return the changes that the question of a rollback shows, with this machine in the place of the only host."""
    node = replace(PLAN.nodes[0], paths=replace(PLAN.nodes[0].paths, data_dir=str(directory)))
    plan = replace(PLAN, nodes=(node,))
    rollback = replace(RUN_INPUTS, generation=Generation(2, base_number=1))
    shutil.copytree(old_member.data, set_aside_data_dir(Target(plan, rollback, node)))

    def answer(command):
        return Result(0, listing) if key_listing.LIST_SCRIPT in command.unmasked_argv() else run_locally(command)

    hosts = SimpleNamespace(ask=lambda asks: {host: list(map(answer, commands)) for host, commands in asks.items()})
    history = RunHistory(PROCEDURE.effects, generation=Generation(1, revision=1, bump=REVISION_MARGIN))
    return count_discarded(plan, RUN_INPUTS, history, hosts).objects
