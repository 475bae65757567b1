"""List all Nodes and their Leases, so that little travels: a whole Node has 10 to 40 KB, most of it names of images."""

import contextlib
from dataclasses import dataclass, replace

from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.hosts.programs import clients, kubernetes
from runbook.plan.step import Command, Result, Target

PAGE_SIZE = 20
FIRST_PAGE = f"/api/v1/nodes?limit={PAGE_SIZE}"
HEARTBEATS = f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases?limit={PAGE_SIZE}"
PAGE_TIMEOUT = 60.0
ALL_PAGES_TIMEOUT = 600.0
"""Seconds for kubectl to read one page of 500 objects, and all pages. 5,000 Nodes are ten pages."""
_MARK = "\n== all nodes\n"
_NODES_TEMPLATE = (
    '{{define "map"}}{"":""{{range $key, $value := .}}{{printf ",%q:%q" $key (print $value)}}{{end}}}{{end}}'
    '{{"\\n== all nodes\\n"}}{"kind":"NodeList","items":[{{range $at, $_ := .items}}{{if $at}},{{end}}'
    '{"metadata":{"name":"{{.metadata.name}}","annotations":{"":""{{range $key, $_ := .metadata.annotations}}'
    '{{if eq $key "' + kubernetes.PLACEHOLDER + '"}},"{{$key}}":""{{end}}{{end}}},"labels":{"":""'
    '{{range $key, $_ := .metadata.labels}}{{if eq (printf "%.9s" $key) "node-role"}},"{{$key}}":""{{end}}{{end}}}},'
    '"spec":{"taints":[{}{{range .spec.taints}}{{if eq (printf "%.9s" .key) "node-role"}},{"key":"{{.key}}"}'
    "{{end}}{{end}}]},"
    '"status":{"addresses":[{{range $i, $_ := .status.addresses}}{{if $i}},{{end}}{{template "map" .}}{{end}}],'
    '"conditions":[{}{{range .status.conditions}}{{if eq .type "Ready"}},{{template "map" .}}'
    '{{else if eq .status "True"}},{"type":{{printf "%q" .type}},"status":"True"}{{end}}{{end}}]}}'
    "{{end}}]}"
)
"""Prints a NodeList with only what a ``KubeNode`` has."""
_LEASES_TEMPLATE = (
    '{{"\\n== all nodes\\n"}}{"kind":"LeaseList","items":[{{range $at, $_ := .items}}{{if $at}},{{end}}'
    '{"metadata":{"name":"{{.metadata.name}}","resourceVersion":"{{.metadata.resourceVersion}}"}}{{end}}]}'
)


def nodes_question(target: Target, timeout: float, *, early: bool = False) -> Command:
    """Return the question. Its first page is all of a small cluster, and fails quickly on a dead one."""
    if early:
        first = clients.early_nodes_question(target, FIRST_PAGE, timeout)
    else:
        first = clients.kubectl(target, "get", "--raw", FIRST_PAGE, timeout=timeout)
    return _with_rest(first, _all_pages(target, "nodes", f"--output=go-template={_NODES_TEMPLATE}"))


def heartbeats_question(target: Target, timeout: float) -> Command:
    """Return the question for the Nodes' Leases."""
    return _with_rest(
        clients.kubectl(target, "get", "--raw", HEARTBEATS, timeout=timeout), all_heartbeats_question(target)
    )


def all_heartbeats_question(target: Target) -> Command:
    """Return the question for all pages of the Nodes' Leases, for a cluster that is known to be large."""
    return _all_pages(
        target, "leases.coordination.k8s.io", "--namespace=kube-node-lease", f"--output=go-template={_LEASES_TEMPLATE}"
    )


def _all_pages(target: Target, *words: str) -> Command:
    return replace(
        clients.kubectl(target, "get", *words, timeout=PAGE_TIMEOUT),
        timeout=ALL_PAGES_TIMEOUT,
        large_output=True,
        retry_variant=None,
    )


def _with_rest(first: Command, all_pages: Command) -> Command:
    rest = _RemainingPages(all_pages)
    return replace(
        first,
        large_output=True,
        sequel=rest,
        retry_variant=first.retry_variant and replace(first.retry_variant, sequel=rest),
    )


@dataclass(frozen=True)
class _RemainingPages:
    """Asks for the short list of all objects, if the first page is not the last."""

    command: Command

    def __call__(self, first: Result) -> Command | None:
        mark = fingerprint(first.out)
        return replace(self.command, shared_key=mark) if mark else None


def first_page(text: str) -> str:
    """Return the API server's own JSON at the start of an answer."""
    return text.partition(_MARK)[0]


def fingerprint(text: str) -> str:
    """Return what the first pages of one cluster's API servers have in common; "" if there is no further page."""
    with contextlib.suppress(ParseError):
        page = Untrusted(from_json(first_page(text), "a list"), "a list")
        if page.optional_child("metadata").text("continue", ""):
            all_metadata = [item.optional_child("metadata") for item in page.children("items")]
            remaining = page.optional_child("metadata").number("remainingItemCount", 0)
            kind = page.text("kind", "")
            objects = [(metadata.text("name", ""), metadata.text("uid", "")) for metadata in all_metadata]
            return repr((kind, remaining, objects))
    return ""


def object_versions(text: str) -> str:
    """Return the UID and the version of each object in a list; "" if it is empty, or if an object lacks one of them."""
    with contextlib.suppress(ParseError):
        items = Untrusted(from_json(text, "a list"), "a list").children("items")
        all_metadata = [item.child("metadata") for item in items]
        return " ".join(f"{metadata.text('uid')}@{metadata.text('resourceVersion')}" for metadata in all_metadata)
    return ""


def parse_heartbeats(text: str) -> dict[str, int]:
    """Parse the answer to :func:`heartbeats_question`. Raises ParseError."""
    return kubernetes.parse_leases(text.rpartition(_MARK)[2])


def parse_nodes(text: str) -> tuple[kubernetes.KubeNode, ...]:
    """Parse the answer to :func:`nodes_question`. Raises ParseError."""
    return kubernetes.parse_nodes(text.rpartition(_MARK)[2])
