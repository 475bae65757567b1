"""``init --snapshot BACKUP_PLAN``: a restore plan for Git, without what belongs to one person or one day."""

import os
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.age_keys import IDENTITY_VARIABLE
from runbook.base.text import listed
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.host_argument import with_ssh_config
from runbook.plan.backup_plan import Backup
from runbook.plan.file.backup import signature_as_plan_values
from runbook.plan.plan import Cluster, Node, Ssh
from runbook.triage.plan_writing.draft import Draft


def names_a_plan(word: str) -> bool:
    """Return True if ``--snapshot`` names a plan's file."""
    return word.endswith((".yaml", ".yml")) and os.path.isfile(word)


def describe_source(backup: Backup) -> SnapshotCandidate:
    """Return the newest data of the plan's store. The store is not asked: today's content does not matter."""
    hints = [
        (f"the newest data that {backup.file.name} has stored, including any mistake; --snapshot chooses other data")
    ]
    if backup.recipients:
        hints.append(f"to decrypt it, set {IDENTITY_VARIABLE} to the path of the age key")
    return SnapshotCandidate(f"{backup.store.url}?latest", hints=tuple(hints))


def share(draft: Draft, backup: Backup) -> list[str]:
    """Take the logins and the revision bump out of the draft. Return what its author must be told."""
    warnings = list(_warn_of_logins([*draft.nodes, *draft.api_hosts]))
    draft.is_shared = True
    draft.store = backup.store
    draft.kept["snapshot"] = signature_as_plan_values(backup.signed_by)
    draft.ssh = _without_person(draft.ssh)
    draft.nodes = [replace(node, ssh=_without_person(node.ssh)) for node in draft.nodes]
    draft.api_hosts = [replace(node, ssh=_without_person(node.ssh)) for node in draft.api_hosts]
    draft.workers = [replace(worker, ssh=_without_person(worker.ssh)) for worker in draft.workers]
    draft.bump = Cluster.bump_revision
    draft.forget("bump")
    return warnings


def _without_person(ssh: Ssh) -> Ssh:
    default = Ssh()
    return replace(
        ssh, user=default.user, user_is_default=True, identity_file=None, known_hosts_file=default.known_hosts_file
    )


def _warn_of_logins(nodes: Sequence[Node]) -> Iterator[str]:
    hosts_by_settings: dict[str, list[str]] = {}
    for node in nodes:
        if node.ssh.is_local:
            yield f"the plan works only on {node.host}: for other machines, run init again with --host {node.host}"
        elif settings := ", ".join(_list_missing_ssh_settings(node)):
            hosts_by_settings.setdefault(settings, []).append(node.host)
    for settings, hosts in hosts_by_settings.items():
        yield (
            "the plan contains no SSH user or key, so that each person can use their own; to log in to "
            f"{listed(hosts)} as init did, you need this in ~/.ssh/config: {settings}"
        )


def _list_missing_ssh_settings(node: Node) -> Iterator[str]:
    default = Ssh()
    if node.ssh.user not in (default.user, with_ssh_config(node.host, default).user):
        yield f"User {node.ssh.user}"
    if node.ssh.identity_file:
        yield f"IdentityFile {node.ssh.identity_file}"
    if node.ssh.known_hosts_file.expanduser() != default.known_hosts_file.expanduser():
        yield f"UserKnownHostsFile {node.ssh.known_hosts_file}"
