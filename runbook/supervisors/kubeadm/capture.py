"""Read a bundle from a control-plane host. It passes through memory only."""

from __future__ import annotations

import base64

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError
from runbook.cluster import clients
from runbook.model.bundle import Bundle, File
from runbook.model.step import Command, Result, Target
from runbook.planfile.locations import host_path
from runbook.supervisors.kubeadm import scripts
from runbook.supervisors.static_pods import blank_host

ASKING = 15.0
"""Seconds for one request to the API server."""


def question(n: Target) -> Command:
    """Return the read-only command that prints the host's bundle."""
    paths = n.node.paths
    words = (*blank_host.places(n.node), paths.data_dir, paths.wal_dir, *clients.kubectl_words(n, ASKING))
    argv = ("sh", "-c", scripts.CAPTURE, "runbook", *words)
    return Command(argv, n.plan.timeouts.command, changes=False, large=True)


def parse(n: Target, result: Result) -> tuple[Bundle, list[str]]:
    """Return the bundle, and warnings. Raises ParseError, which never quotes the output."""
    if not result.ok:
        raise ParseError(Result(result.code, err=result.err).tail(1) or f"exit code {result.code}")
    files, texts, odd = [], {}, []
    try:
        for kind, data, path in (line.split(" ", 2) for line in result.out.splitlines()):
            content = base64.b64decode(data.removeprefix(":"), validate=True)
            if not kind.isdecimal():
                texts[kind] = content.decode()
            elif host_path(path):
                odd.append(printable(path))
            else:
                files.append(File(path, content, int(kind, 8)))
        bundle = Bundle(n.name, n.node.paths.manifests, tuple(files), texts["cluster"], texts["kubelet"])
    except (ValueError, KeyError):
        raise ParseError("the host's answer is incomplete") from None
    return bundle, [f"the bundle lacks {listed(odd)}, because no plan could name such a path"] * bool(odd)
