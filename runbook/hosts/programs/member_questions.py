"""Ask a host's own etcd member about itself and its cluster, before a run has staged any tool."""

from dataclasses import replace

from runbook.hosts.programs import clients
from runbook.plan.step import Command, Target

QUERY_TIMEOUT = 5.0
"""Seconds for one query to etcd: a running member answers at once, and a dead cluster must not delay the checks."""
STATUS_SUBJECT = "status"
"""What the question for a member's own status ``awaits``."""


def status_question(target: Target) -> Command:
    """Return the status command for the host's own member. It needs no quorum, and runs before tools are uploaded."""
    question = clients.etcdctl(target, "endpoint", "status", "-w", "json", timeout=QUERY_TIMEOUT, early=True)
    return replace(question, needs_patience=True, awaits=STATUS_SUBJECT)


def member_list_question(target: Target) -> Command:
    """Return the command for the member list, which needs a quorum."""
    question = clients.etcdctl(target, "member", "list", "-w", "json", timeout=QUERY_TIMEOUT, early=True)
    return replace(clients.requiring_quorum(target, question), awaits="members")


def all_statuses_question(target: Target) -> Command:
    """Return the command for the status of every listed member."""
    question = clients.etcdctl(target, "endpoint", "status", "--cluster", "-w", "json", timeout=15, early=True)
    return clients.requiring_quorum(target, question)
