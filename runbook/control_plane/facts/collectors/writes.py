"""Try writes as the admin, and look at what the API server passes requests on to: webhooks, other APIs, a kubelet.

The writes are dry runs, which pass authorization and admission, and store nothing.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import replace
from urllib.parse import quote

from runbook.base.shell import load
from runbook.base.text import printable
from runbook.base.untrusted import brief
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.records.client import AdmissionWebhook, ClusterRequests, RequestAttempt
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.control_plane.facts.requests import (
    PATIENT_TIMEOUT,
    QUICK_TIMEOUT,
    as_parallel_request,
    kubectl,
    speaks_for_cluster,
)
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs import admission, clients
from runbook.plan.step import Command, Result, Target

DRY_RUN_SCRIPT = load(__file__, "dry_run", "survey.DRY_RUN")
SLOWEST_WEBHOOK = 38.0
"""Seconds for a write. A webhook may take 30, and only then does the error name it."""
NAME = "runbook-dry-run"

# Pod Security would refuse a more ordinary pod before the validating webhooks are asked.
_RESTRICTED = {
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"},
}
_LABELS = {"app": NAME}
_POD = {"containers": [{"name": "none", "image": "registry.k8s.io/pause:3.10", "securityContext": _RESTRICTED}]}
_DEPLOYMENT = {"selector": {"matchLabels": _LABELS}, "template": {"metadata": {"labels": _LABELS}, "spec": _POD}}
_OBJECTS: Mapping[str, Mapping[str, object]] = {
    "ConfigMap": {"apiVersion": "v1"},
    "Pod": {"apiVersion": "v1", "spec": _POD},
    "Deployment": {"apiVersion": "apps/v1", "spec": _DEPLOYMENT},
}
_WEBHOOKS = (
    '{{range .items}}{{$of := printf "%s/%s" .kind .metadata.name}}{{range .webhooks}}'
    '{{if and .rules (eq .failurePolicy "Fail")}}{{.name}} {{$of}} '
    '{{with .clientConfig.service}}{{.namespace}}/{{.name}}{{end}}{{"\\n"}}{{end}}{{end}}{{end}}'
)
_SERVICE = "kubernetes.io/service-name"
_SERVED = (
    '{{range .items}}{{$of := printf "%s/%s" .metadata.namespace (index .metadata.labels "' + _SERVICE + '")}}'
    '{{range .endpoints}}{{if ne (print .conditions.ready) "false"}}{{$of}}{{"\\n"}}{{end}}{{end}}{{end}}'
)
_UNAVAILABLE = (
    "{{range .items}}{{$name := .metadata.name}}{{range .status.conditions}}"
    '{{if eq .status "False"}}{{$name}} {{.reason}}{{"\\n"}}{{end}}{{end}}{{end}}'
)


def _dry_run_question(target: Target, kind: str) -> Command:
    body = {"kind": kind, "metadata": {"name": NAME}, **_OBJECTS[kind]}
    group = "api/v1" if body["apiVersion"] == "v1" else f"apis/{body['apiVersion']}"
    path = f"/{group}/namespaces/default/{kind.lower()}s?dryRun=All"
    words = (*clients.kubectl_words(target, SLOWEST_WEBHOOK), "create", "--raw", path, "-f", "-")
    return as_parallel_request(read_only_script(DRY_RUN_SCRIPT, json.dumps(body), *words, timeout=SLOWEST_WEBHOOK))


def _collect(visit: Visit) -> Collecting[ClusterRequests]:
    """Try dry-run writes and a request to the kubelet, and list the webhooks and the unavailable APIs.

    A request that fails is repeated. The lists wait until an API server that has just started has its roles, so the
    repeated writes have these roles too.
    """
    target = visit.target
    certificates = visit.host_facts.certificates
    attempts = {kind: _dry_run_question(target, kind) for kind in _OBJECTS}
    if certificates and certificates.node_name:
        attempts[KUBELET] = kubectl(
            target, QUICK_TIMEOUT, "get", "--raw", f"/api/v1/nodes/{quote(certificates.node_name, '')}/proxy/healthz"
        )
    lists = {
        "apis": _list_question(target, _UNAVAILABLE, "apiservices"),
        "hooks": _list_question(target, _WEBHOOKS, ",".join(admission.KINDS)),
    }
    answers = dict((yield attempts | lists))

    repeated = {name: command for name, command in attempts.items() if not answers[name].ok}
    hooks = [_parse_webhook(name, rest) for name, rest in _parse_rows(answers["hooks"]) if rest]
    if names := ",".join(sorted({hook.service.partition("/")[2] for hook in hooks if hook.service})):
        repeated["served"] = _list_question(
            target, _SERVED, "endpointslices", "--all-namespaces", f"--selector={_SERVICE} in ({names})"
        )
    if repeated:
        answers.update((yield repeated))
    if names and answers["served"].ok:
        served = {"", *answers["served"].out.split()}
        hooks = [replace(hook, lacks_pods=hook.service not in served) for hook in hooks]
    proxied = answers.get(KUBELET, Result(0))
    return ClusterRequests(
        tuple(RequestAttempt(kind, error_of(answers[kind])) for kind in _OBJECTS),
        tuple(hooks),
        tuple(RequestAttempt(name, reason) for name, reason in _parse_rows(answers["apis"])),
        "" if "(NotFound)" in proxied.err else error_of(proxied),
    )


def _parse_webhook(name: str, rest: str) -> AdmissionWebhook:
    configuration, _, service = rest.partition(" ")
    return AdmissionWebhook(name, configuration.lower(), service)


def _list_question(target: Target, template: str, *words: str) -> Command:
    return kubectl(target, PATIENT_TIMEOUT, "get", *words, f"--output=go-template={template}")


def _parse_rows(answer: Result) -> Iterator[tuple[str, str]]:
    for line in answer.out.splitlines() if answer.ok else ():
        name, _, rest = printable(line).partition(" ")
        yield name, brief(rest, 300)


WRITES = Collector("requests", "a dry run of a write", Cost.CLUSTER, _collect, speaks_for_cluster, asks_server=True)
