"""Check for admission webhooks in the snapshot that would refuse writes to the restored cluster."""

import contextlib
from collections.abc import Collection, Iterator, Sequence
from itertools import groupby

from runbook.base.text import list_first_few, listed
from runbook.base.untrusted import ParseError
from runbook.hosts.programs import admission
from runbook.hosts.programs.admission import REENABLE_ADVICE
from runbook.plan import check_ids
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.restore.checks.preflight.snapshot_content import ContentCheck
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.objects.kept import kept_objects

WEBHOOKS_PER_COMMAND = 5
"""Webhooks in one command. Even with the longest names, the command then fits into a finding."""


class AdmissionWebhooks(ContentCheck, id=check_ids.ADMISSION_WEBHOOKS):
    """Every admission webhook that can refuse writes has a pod.

    A new machine has no route to any pod until its Node is registered. So there, each webhook on Nodes is named.
    """

    advice = "Once the API servers run, suspend the webhook with the command in the message."
    severity = Severity.WARNS

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Warn of webhooks that can refuse writes and have no pod.

        The snapshot's endpoints show which Services had a pod. Pods of the lost control planes do not count.
        """
        with_pod = set(
            _list_services_with_pods(content, plan.required_fresh_hosts.remove_nodes if plan.fresh_hosts else ())
        )

        def describe_trouble(hook: admission.Webhook) -> str:
            if hook.service and hook.service not in with_pod:
                return f"has no pod behind its Service {hook.service}"
            return "may be unreachable from the new machines" if plan.fresh_hosts and hook.guards_nodes else ""

        troubled = [hook for hook in _list_fail_closed_webhooks(content) if describe_trouble(hook)]
        for (_, why), group in groupby(troubled, lambda hook: (hook.configuration, describe_trouble(hook))):
            hooks = list(group)
            yield from (
                self._warn_of_webhooks(plan, hooks[start : start + WEBHOOKS_PER_COMMAND], why)
                for start in range(0, len(hooks), WEBHOOKS_PER_COMMAND)
            )
        if any(group.kind.endswith("webhookconfigurations") for group in content.encrypted) and plan.fresh_hosts:
            saw = (
                "the snapshot's admission webhooks are encrypted, so they were not checked; "
                "a webhook that does not answer may halt the run"
            )
            yield self.warns("", saw, "if the run halts, suspend the webhook that the error message names")
        elif not troubled:
            yield self.ok(
                "", "every webhook that runbook could read in the snapshot has a pod, or cannot refuse writes"
            )

    def _warn_of_webhooks(self, plan: Plan, hooks: Sequence[admission.Webhook], why: str) -> Finding:
        node = plan.api_hosts[0]
        configuration = hooks[0].configuration
        names = [hook.name for hook in hooks]
        resources = list_first_few(list(dict.fromkeys(resource for hook in hooks for resource in hook.resources)), 5)
        saw = f"the admission webhook {listed(names)} {why}; until it answers, it refuses changes to {resources}"
        command = admission.suspend_command(node.paths.kubeconfig, configuration, names)
        do = f"once the API servers run, suspend it on {node.name}: {command}; {REENABLE_ADVICE}"
        return self.warns("", saw, do, {"configuration": configuration, "webhooks": names})


def _list_fail_closed_webhooks(content: Content) -> Iterator[admission.Webhook]:
    for configuration in kept_objects(content, *admission.KINDS):
        with contextlib.suppress(ParseError):
            yield from admission.find_fail_closed(configuration)


def _list_services_with_pods(content: Content, lost_nodes: Collection[str]) -> Iterator[str]:
    for endpoints in kept_objects(content, "Endpoints", "EndpointSlice"):
        with contextlib.suppress(ParseError):
            yield admission.service_with_ready_pod(endpoints, lost_nodes)
