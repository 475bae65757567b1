"""Check that etcd can work with the owner, mode and SELinux label that the restored data will get."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.checks.facts.host import CONFIG, member_configs
from runbook.checks.scripts import shell
from runbook.checks.surveyed import Surveyed
from runbook.hosts.commands import is_member, script, ssh_command
from runbook.model.check import Answers, heard
from runbook.model.finding import LATER, Finding
from runbook.model.plan import Plan
from runbook.model.step import Command, RunInputs, Target

LOOK = shell("data_owner", "ownership.LOOK")


class Ownership(Surveyed, id="Ownership"):
    """Etcd can use data with the current owner, mode and label."""

    advice = "Set `spec.restore.owner`, or correct the directory's mode."
    collectors = (CONFIG,)

    def asks(self, n: Target) -> Sequence[Command]:
        """The data directory, which is the model for the new data."""
        return [script(LOOK, n.node.paths.data_dir)] if is_member(n) else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """With ``owner: keep``, the new data gets the old data's owner, even if that is wrong."""
        configs = member_configs(answers)
        for node, (result,) in heard(answers, plan.members):
            facts = dict(line.partition(" ")[::2] for line in result.out.splitlines())
            path, member = node.paths.data_dir, configs.get(node)
            runs_as = member.user if member and member.user is not None else 0
            owner = (facts.get("member") or facts.get("owner") or "").split()
            wrong = False
            if "no-chcon" in facts:
                wrong = True
                saw = f"SELinux is enabled ({facts.get('label')}), but the host has no chcon to label the new data"
                look = ssh_command(node, "ls", "-lZ", path)
                do = f"install coreutils with SELinux support on the host; to see the labels: {look}"
                yield self.blocks(node.name, saw, do)
            if len(owner) == 3 and owner[0] != str(runs_as) and runs_as != 0 and plan.restore.owner == "keep":
                wrong = True
                saw = (
                    f"{member and member.file_name} runs etcd as user {runs_as}, but {path} belongs to user "
                    f"{owner[0]}, and the restored data would too"
                )
                yield self.warns(node.name, saw, f"set spec.restore.owner, for example {runs_as}:{runs_as}")
            mode = facts.get("owner", "").split()[-1:]
            if mode and mode[0][-2:] != "00":
                wrong = True
                saw = f"{path} has mode {mode[0]} instead of 700, so other users can reach the cluster's Secrets"
                do = f"correct the mode after the restore: {ssh_command(node, 'chmod', '700', path)}"
                yield self.warns(node.name, saw, do, LATER)
            if not wrong and facts:
                label = f", label {facts['label']}" if "label" in facts else ""
                yield self.ok(node.name, f"{path} belongs to {':'.join(owner[:2])}, and etcd can use it{label}")
