"""List all Nodes, so that little travels: a whole Node has 10 to 40 KB, most of it names of images."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, replace

from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.cluster import clients, kubernetes
from runbook.model.step import Command, Result, Target

FIRST_PAGE = "/api/v1/nodes?limit=20"
ALL = 60.0
"""Seconds for kubectl to read all pages."""
_MARK = "\n== all nodes\n"
_TEMPLATE = (
    '{{define "map"}}{"":""{{range $key, $value := .}}{{printf ",%q:%q" $key (print $value)}}{{end}}}{{end}}'
    '{{"\\n== all nodes\\n"}}{"kind":"NodeList","items":[{{range $at, $_ := .items}}{{if $at}},{{end}}'
    '{"metadata":{"name":"{{.metadata.name}}","labels":{"":""'
    '{{range $key, $_ := .metadata.labels}}{{if eq (printf "%.9s" $key) "node-role"}},"{{$key}}":""{{end}}{{end}}}},'
    '"status":{"addresses":[{{range $i, $_ := .status.addresses}}{{if $i}},{{end}}{{template "map" .}}{{end}}],'
    '"conditions":[{{range .status.conditions}}{{if eq .type "Ready"}}{{template "map" .}}{{end}}{{end}}]}}'
    "{{end}}]}"
)
"""Prints a NodeList with only names, roles, addresses and the condition Ready."""


def ask(n: Target, timeout: float, *, early: bool = False) -> Command:
    """Return the question. Its first page is all of a small cluster, and fails quickly on a dead one."""
    first = clients.kubectl(n, "get", "--raw", FIRST_PAGE, timeout=timeout, early=early)
    if early and n.node.is_member:
        first = clients.of_quorum(n, first)
    rest = _Rest(
        replace(clients.kubectl(n, "get", "nodes", f"--output=go-template={_TEMPLATE}", timeout=ALL), large=True)
    )
    return replace(first, large=True, sequel=rest, longer=first.longer and replace(first.longer, sequel=rest))


@dataclass(frozen=True)
class _Rest:
    """Asks for the short list of all Nodes, if the first page is not the last."""

    command: Command

    def __call__(self, first: Result) -> Command | None:
        with contextlib.suppress(ParseError):
            if Untrusted(from_json(first.out, "NodeList"), "NodeList").maybe("metadata").text("continue", ""):
                return self.command
        return None


def nodes(text: str) -> tuple[kubernetes.KubeNode, ...]:
    """Parse the answer to :func:`ask`. Raises ParseError."""
    return kubernetes.nodes(text.rpartition(_MARK)[2])
