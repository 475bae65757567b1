"""Check for GitOps controllers and autoscalers that the restored data will start."""

from collections.abc import Iterator

from runbook.base.text import list_first_few
from runbook.hosts.programs.add_ons import AUTOSCALERS
from runbook.plan.check import Answers
from runbook.plan.custom_step import BEFORE_CONTROLLERS
from runbook.plan.finding import SETTLED_BY_RESTORE, Finding, Severity
from runbook.plan.plan import Plan
from runbook.restore.checks.preflight.snapshot_content import ContentCheck
from runbook.snapshots.etcd_files.format.content import Content


class RestoredControllers(ContentCheck, id="RestoredControllers"):
    """The snapshot starts no GitOps tool or autoscaler."""

    advice = "Correct Git first, or keep the controller stopped with `spec.steps`, as `plans/gitops.yaml` does."
    severity = Severity.WARNS

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Warn of each GitOps controller and autoscaler in the snapshot.

        The live cluster does not matter, because a pause that was made there is in the data that the restore replaces.
        """
        hold = "keep the controller stopped with custom steps in spec.steps, as the example plans/gitops.yaml does"
        if any(step.run and step.at == BEFORE_CONTROLLERS for step in plan.steps):
            hold = (
                "check that your custom steps keep the controller stopped: "
                "kubelets start its pods as soon as the API answers"
            )
        controllers: dict[str, list[str]] = {}
        for workload, tool in sorted(content.controllers.items()):
            controllers.setdefault(tool, []).append(workload)
        for tool, workloads in controllers.items():
            saw = f"the restored data starts {tool} ({list_first_few(workloads, 2)}), even if you have paused it since"
            data = {**SETTLED_BY_RESTORE, "tool": tool, "workloads": workloads[:20]}
            if tool in AUTOSCALERS:
                yield self.warns(
                    "", f"{saw}: this autoscaler may remove nodes or pods based on outdated data", hold, data
                )
            else:
                yield self.warns(
                    "",
                    f"{saw}: GitOps may apply the change that caused the damage again",
                    f"correct Git first, or {hold}",
                    data,
                )
        if any(group.kind in ("deployments", "statefulsets") for group in content.encrypted):
            saw = "the snapshot's workloads are encrypted, so it is unknown whether it starts GitOps or an autoscaler"
            yield self.warns("", saw, f"if you use one, {hold}", SETTLED_BY_RESTORE)
        elif not controllers:
            yield self.ok("", "the snapshot starts no GitOps controller or autoscaler that runbook knows")
