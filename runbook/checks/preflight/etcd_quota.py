"""Check that the snapshot is below etcd's quota. Above it, the restored cluster refuses its first write."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.base.text import size
from runbook.checks.facts.host import CONFIG, member_configs
from runbook.checks.host_configs import plane_of
from runbook.checks.preflight.disk_space import DiskSpace, snapshot_size
from runbook.cluster.host_config import DEFAULT_QUOTA
from runbook.hosts.commands import ssh_command
from runbook.model.check import Answers
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.step import RunInputs


class Quota(DiskSpace, id="Quota"):
    """The snapshot is below etcd's quota on every host."""

    advice = "Raise `--quota-backend-bytes` in `etcd.yaml`."
    collectors = (CONFIG,)
    judges_accepted = False

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Check this early: etcd raises its alarm only at the first write, when a rollback already loses data."""
        octets = snapshot_size(plan, answers)
        if octets is None:
            return  # reported by the snapshot's own check
        configs = member_configs(answers)
        if plan.fresh_hosts and (plane := plane_of(plan)):
            configs = dict.fromkeys(CONFIG.of(answers), plane.member)
        for node, member in configs.items():
            edit = ssh_command(node, "vi", member.origin)
            setting = member.settings.get("quota-backend-bytes")
            given = member.quota_setting
            if given is None:
                saw = f"--quota-backend-bytes is {setting.value if setting else ''}, which is not a number"
                do = f"correct the flag in {member.file_name}: {edit}"
                yield self.warns(node.name, saw, do)
                continue
            if given < 0:
                yield self.ok(node.name, "etcd's quota is disabled")
                continue
            quota = given or DEFAULT_QUOTA
            saw = f"the snapshot is {size(octets)}, etcd's quota (--quota-backend-bytes) is {size(quota)}"
            do = f"raise --quota-backend-bytes in {member.file_name} (8 GiB at most): {edit}"
            if plan.fresh_hosts and octets > quota * 9 // 10:  # nobody can edit the bundle's manifest beforehand
                yield self.warns(node.name, f"{saw}: etcd may reject writes", f"once the host has the file, {do}")
            elif octets >= quota:
                yield self.blocks(node.name, f"{saw}: the restored cluster would reject every write", do)
            elif octets > quota * 9 // 10:
                less = f"{saw}: the restored cluster would have less than 10 % left"
                yield self.warns(node.name, less, f"defragment etcd after the restore, or {do}")
            else:
                yield self.ok(node.name, saw)
