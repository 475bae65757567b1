"""Check that the restored data fits in etcd's quota, above which writes fail."""

import math
from collections.abc import Iterator

from runbook.base.text import size
from runbook.control_plane.checks.facts.host import CONFIG, bundled_control_plane, member_configs
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.clients import etcdctl_by_hand
from runbook.hosts.programs.host_config import DEFAULT_QUOTA, MemberConfig
from runbook.plan.check import Answers
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Rank, Severity
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.repairs import NOSPACE
from runbook.plan.step import RunInputs, Target
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.disk_space import DiskSpace, SnapshotSizes, snapshot_size
from runbook.snapshots.etcd_files.format.content import Content

_GIB = 1 << 30
_ESTIMATE_FITS = 0.95
"""The share of the quota up to which an estimated size is trusted to fit."""


class Quota(DiskSpace, id="Quota"):
    """The snapshot is below etcd's quota on every host."""

    advice = "Raise `--quota-backend-bytes` in etcd's settings. For new machines, set `quotaBackendBytes` in the plan."
    if_ignored = "the restored etcd raises NOSPACE, and refuses every write"
    collectors = (CONFIG, *DiskSpace.collectors)
    slow = True
    fetches_snapshot = True

    def look(self, plan: Plan, inputs: RunInputs) -> SnapshotSizes:
        """Return the snapshot's size.

        If the snapshot has the alarm NOSPACE, also return its size without old revisions.
        """
        sizes = super().look(plan, inputs)
        content = snapshot_content.read_snapshot_content(plan, inputs)
        if isinstance(content, Content) and NOSPACE in content.alarms:
            return SnapshotSizes(sizes.file, content.live_size)
        return sizes

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> None:
        """Report nothing: the checks of etcd's settings and of the disks block if a fact is missing."""

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Compare the snapshot's size with each member's quota.

        Etcd raises its alarm only at the first write, when a rollback already loses data, so this is checked early. If
        the snapshot has that alarm, the run drops its history. Then only the rest must fit.
        """
        sizes = self.look_result(answers)
        octets = snapshot_size(plan, sizes, answers)
        if octets is None:
            return  # reported by the snapshot's own check
        defragmented_bytes = sizes.defragmented if sizes else 0
        configs = member_configs(answers)
        if plan.fresh_hosts and (plane := bundled_control_plane(plan)):
            configs = dict.fromkeys(CONFIG.of(answers), plane.member)
        for node, member in configs.items():
            yield self._judge_quota(
                plan, node, member, defragmented_bytes or octets, is_defragmented=bool(defragmented_bytes)
            )
        if not defragmented_bytes:
            return
        for finding in self.judge_room(plan, inputs, answers, to_defragment=defragmented_bytes):
            if finding.severity is Severity.BLOCKS:
                yield self.blocks(finding.host, f"no room to defragment the restored etcd: {finding.saw}", finding.do)
        for name in inputs.absent:
            defragment = etcdctl_by_hand(Target(plan, inputs, plan.node(name)), "defrag")
            saw = f"{name} is left out, so its database may stay as large as the snapshot, and raise NOSPACE again"
            yield self.warns(
                "",
                saw,
                f"once {name} has caught up, type this on that host: {defragment}",
                ADVICE_FOR_LATER,
                rank=Rank.MINOR,
            )

    def _judge_quota(
        self, plan: Plan, node: Node, member: MemberConfig, octets: int, *, is_defragmented: bool
    ) -> Finding:
        location = member.locate_setting("quota-backend-bytes")
        edit = ssh_command(node, "vi", *location.files)
        configured = member.quota_setting
        if configured is None:
            setting = member.settings.get("quota-backend-bytes")
            saw = f"--quota-backend-bytes is {setting.value if setting else ''}, which is not a number"
            return self.warns(node.name, saw, f"correct {location}: {edit}")
        if configured < 0:
            return self.ok(node.name, "etcd's quota is disabled")
        quota = configured or DEFAULT_QUOTA
        subject = "without its old revisions, the snapshot is about" if is_defragmented else "the snapshot is"
        saw = f"{subject} {size(octets)}, and etcd's quota (--quota-backend-bytes) is {size(quota)}"
        do = f"raise {location} (8 GiB at most): {edit}"
        if plan.fresh_hosts:  # the machines have no manifest yet
            do = f"set spec.restore.freshHosts.quotaBackendBytes in the plan, for example to {_suggest_quota(octets)}"
        if octets <= quota * 9 // 10:
            return self.ok(node.name, saw)
        if is_defragmented and octets >= quota * _ESTIMATE_FITS:
            return self.blocks(node.name, f"{saw}: etcd would raise the NOSPACE alarm again", do)
        if octets >= quota:
            return self.blocks(node.name, f"{saw}: the restored cluster would reject every write", do)
        if not is_defragmented:
            do = f"defragment etcd after the restore, or {do}"
        return self.warns(node.name, f"{saw}: the restored cluster would have less than 10 % of its quota left", do)


def _suggest_quota(octets: int) -> int:
    """Return whole GiB: twice the data, but above the 8 GiB that etcd recommends only what the data needs."""
    wanted = min(2 * octets, max(8 * _GIB, octets * 5 // 4))
    return math.ceil(wanted / _GIB) * _GIB
