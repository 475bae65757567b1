"""Ask a host's own etcd member about itself and its cluster, before a run has staged any tool."""

from __future__ import annotations

from dataclasses import replace

from runbook.cluster import clients
from runbook.model.step import Command, Target

QUICK = 5.0
"""Seconds for one query to etcd: a running member answers at once, and a dead cluster must not delay the checks."""


def own_status(target: Target) -> Command:
    """Return the status command for the host's own member. It needs no quorum, and runs before tools are uploaded."""
    question = clients.etcdctl(target, "endpoint", "status", "-w", "json", timeout=QUICK, early=True)
    return replace(question, always_retry_timeout=True)


def members_listing(target: Target) -> Command:
    """Return the command for the member list, which needs a quorum."""
    return clients.of_quorum(target, clients.etcdctl(target, "member", "list", "-w", "json", timeout=QUICK, early=True))


def all_statuses(target: Target) -> Command:
    """Return the command for the status of every listed member."""
    question = clients.etcdctl(target, "endpoint", "status", "--cluster", "-w", "json", timeout=15, early=True)
    return clients.of_quorum(target, question)
