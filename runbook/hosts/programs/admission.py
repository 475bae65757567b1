"""Admission webhooks that refuse writes while they do not answer, and the command that suspends them. Pure."""

import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from runbook.base.pasting import format_command
from runbook.base.untrusted import Untrusted

KINDS = ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")
FAILED_CALL = re.compile(r'failed calling webhook \\?"([a-z0-9.-]{1,253})')
"""The API server's message for a webhook that does not answer, with the webhook's name."""
REENABLE_ADVICE = "set failurePolicy to Fail again once it answers"


@dataclass(frozen=True)
class Webhook:
    """``configuration`` is KIND/NAME, as kubectl takes it. ``service`` is NAMESPACE/NAME, or "" if it has a URL."""

    configuration: str
    name: str
    service: str
    resources: tuple[str, ...]

    @property
    def guards_nodes(self) -> bool:
        """Whether it is asked about changes to Nodes."""
        return any(resource.partition("/")[0] in ("nodes", "*") for resource in self.resources)


def find_fail_closed(configuration: Untrusted) -> Iterator[Webhook]:
    """Yield the webhooks of a configuration whose failure refuses the request. Raises ParseError."""
    configuration_name = f"{configuration.text('kind').lower()}/{configuration.child('metadata').text('name')}"
    for hook in configuration.children("webhooks"):
        service = hook.optional_child("clientConfig").optional_child("service")
        resources = dict.fromkeys(resource for rule in hook.children("rules") for resource in _resources(rule))
        if resources and hook.text("failurePolicy", "Fail") == "Fail":
            service_name = f"{service.text('namespace')}/{service.text('name')}" if "name" in service else ""
            yield Webhook(configuration_name, hook.text("name"), service_name, tuple(resources))


def _resources(rule: Untrusted) -> Iterator[str]:
    for group in rule.texts("apiGroups") or ("",):
        for resource in rule.texts("resources"):
            yield resource if group in ("", "*") else f"{resource.partition('/')[0]}.{group}"


def service_with_ready_pod(endpoints: Untrusted, lost_nodes: Collection[str]) -> str:
    """Return the Service of an Endpoints or EndpointSlice that has a ready pod, or else "". Raises ParseError."""
    metadata = endpoints.child("metadata")
    name = metadata.optional_child("labels").text("kubernetes.io/service-name", metadata.text("name"))
    ready = [address for subset in endpoints.children("subsets") for address in subset.children("addresses")]
    for endpoint in endpoints.children("endpoints"):
        conditions = endpoint.optional_child("conditions")
        if "ready" not in conditions or conditions.flag("ready"):
            ready.append(endpoint)
    has_pod = any(endpoint.text("nodeName", "") not in lost_nodes for endpoint in ready)
    return f"{metadata.text('namespace')}/{name}" if has_pod else ""


def suspend_command(kubeconfig: str, configuration: str, names: Iterable[str]) -> str:
    """Return the command that lets requests pass while these webhooks do not answer. No webhook can refuse it."""
    return format_policy_patch(kubeconfig, configuration, names, "Ignore")


def enforce_command(kubeconfig: str, configuration: str, names: Iterable[str]) -> str:
    """Return the command that undoes :func:`suspend_command`."""
    return format_policy_patch(kubeconfig, configuration, names, "Fail")


def format_policy_patch(
    kubeconfig: str,
    configuration: str,
    names: Iterable[str],
    policy: str,
    annotations: Mapping[str, str | None] | None = None,
) -> str:
    """Return the command that sets the failurePolicy of these webhooks. An annotation that is None is removed."""
    patch: dict[str, object] = {"webhooks": [{"name": name, "failurePolicy": policy} for name in names]}
    if annotations:
        patch["metadata"] = {"annotations": annotations}
    kind, _, name = configuration.partition("/")
    text = json.dumps(patch, separators=(",", ":"))
    return format_command(t"kubectl patch {kind} {name} -p {text} --kubeconfig {kubeconfig}")
