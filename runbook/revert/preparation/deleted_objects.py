"""Log in to the host that has the cluster's keys, and give a plan its objects before anything else is done."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TextIO

from runbook.base.background import run_in_thread
from runbook.base.errors import FinalRefusal, Halted, NextStep, NotFound, Refused, RepeatCommand, UsageError
from runbook.base.pasting import format_command
from runbook.base.references import references
from runbook.control_plane.supervisors.encryption_keys import read_encryption_keys
from runbook.control_plane.supervisors.registry import supervisor
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.connecting import enter_lab, find_missing_login_files
from runbook.hosts.connection import sharing_logins
from runbook.hosts.parallel import connect
from runbook.operate.advice import next_steps
from runbook.plan.file import load as planfile
from runbook.plan.plan import Plan, RepairPlan
from runbook.plan.run_status import ROLLBACK_STATUSES
from runbook.plan.sequels import ask_one
from runbook.plan.states import FINISHED
from runbook.plan.step import Command, Effect, Result, RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.revert.apply import cluster_objects
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.revert.preparation.search import find_objects
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, load_keys
from runbook.snapshots.etcd_files.objects.index import Index
from runbook.snapshots.members.recovery.early_copy import COMPACTION_REFUSALS
from runbook.snapshots.stores.copying import shared_copy
lazy from runbook.revert.preparation import deleted_copies

_NEEDS_BACKUP_TEXT = (
    "etcd forgets a deleted object at its next compaction, after five to ten minutes. If the name is right, take the "
    "object from a backup: add --snapshot URL, or set `from:` in a plan."
)


def capture_deleted_objects(
    plan: Plan,
    stream: TextIO,
    *,
    save_copies: bool = True,
    approved_copies: Mapping[str, KeptCopy] | None = None,
) -> Plan:
    """Return the plan with its deleted objects, if it undeletes any. Raises Refused and UsageError.

    ``save_copies``: this machine keeps a copy. ``approved_copies``: for a run that is resumed, the copy of each entry.
    """
    if not (isinstance(plan, RepairPlan) and cluster_objects.undelete_entries(plan)) or find_missing_login_files(plan):
        return plan
    try:
        with open_sources(plan, stream, save_copies=save_copies) as sources:
            return replace(plan, deleted_objects=find_objects(sources, approved_copies=approved_copies).parcel)
    except NotFound as error:
        edit_command = format_command(t"$EDITOR {plan.file}")
        error.next = (NextStep(edit_command, f"correct the name {error.wanted}, or its `from:`"), *error.next)
        raise


@contextlib.contextmanager
def open_sources(plan: Plan, stream: TextIO, *, save_copies: bool = True) -> Iterator[DeletionSources]:
    """Yield what reads objects from any source, with the keys of the plan's host.

    A refusal within the block gets its closing sentences here.
    """
    target = cluster_objects.host_of(plan, RunInputs())
    try:
        with sharing_logins():
            ask = partial(_ask_in_thread, target)
            keys, secret = _read_keys_and_secret(ask, target)
            with shared_copy.keeping_briefly(plan), contextlib.ExitStack() as stack:
                sources = DeletionSources(plan, keys, secret, stack, stream, ask, save_copies)
                try:
                    yield sources
                finally:
                    if line := sources.describe_saved_copies():
                        print(line, file=stream)
    except Refused as error:
        error.facts = "nothing was changed"
        if not isinstance(error, FinalRefusal):
            has_sources = all(entry.source for entry in cluster_objects.undelete_entries(plan))
            error.meaning = _NEEDS_BACKUP_TEXT if error.reference in COMPACTION_REFUSALS and not has_sources else ""
            error.next = (RepeatCommand.unchanged("after fixing the problem"),)
        error.meaning = error.meaning or " ".join(references()[error.reference])
        raise


def capture_for_resume(plan: Plan, history: RunHistory, stream: TextIO) -> Plan:
    """Return the plan with its deleted objects, if the host does not have them yet. Raises Halted."""
    if not cluster_objects.undelete_entries(plan) or history.status in ROLLBACK_STATUSES:
        return plan
    if history.steps.get(history.step_with_effect(Effect.STAGES_OBJECTS)) in FINISHED:
        return plan
    try:
        return capture_deleted_objects(plan, stream, approved_copies=deleted_copies.copies_by_entry(history.findings))
    except Refused as error:
        raise Halted(
            error.message, reference=error.reference, **next_steps.describe_from_journal(history, history.run_id)
        ) from error


def open_saved_copy(copy: KeptCopy, given_plan_path: Path | None, keys: Sequence[EncryptionKey]) -> Index:
    """Open a copy with the key of a plan's host; by default, of the plan that has saved it. Raises RunbookError."""
    if not copy.path.is_file():
        raise Refused(f"{copy.path}: there is no such file", reference="undelete-copy")
    plan_path = given_plan_path or Path(copy.read_record().plan)
    if not (given_plan_path or plan_path.is_file()):
        raise UsageError(f"{copy.path} needs the key of a control plane, so add --plan", reference="undelete-copy")
    hosts_plan = planfile.load_hosts(plan_path)
    target = Target(hosts_plan, RunInputs(), hosts_plan.api_hosts[0])
    with sharing_logins():
        host_keys, secret = _read_keys_and_secret(partial(_ask_in_thread, target), target)
    return copy.require_deletion(secret).index([*keys, *host_keys], str(copy.path))


def _ask_in_thread(target: Target, command: Command) -> Result:
    def ask() -> Result:
        enter_lab(target.plan)
        with contextlib.closing(connect([target], READ_ONLY_CLAIM)) as hosts:
            return hosts.ask({target.name: [command]})[target.name][0]

    return run_in_thread(ask).result()  # in a thread, because no store can be reached from a lab's network


def _read_keys_and_secret(ask: cluster_objects.Ask, target: Target) -> tuple[list[EncryptionKey], bytes]:
    """Return the keys for encryption at rest, and the secret of the kept copy; b"" if the host has none."""
    keys = [
        key
        for entry in cluster_objects.undelete_entries(target.plan)
        if entry.encryption_config
        for key in load_keys(Path(entry.encryption_config))
    ]
    config = ask_one(ask, supervisor(target).read_config())
    if config.unknown or config.trouble:
        raise Refused(f"{target.name}: {config.tail(1)}", reference="undelete-host")
    api = supervisor(target).parse_config(config).api
    if api and (path := api.file("encryption-provider-config")):
        keys += read_encryption_keys(ask, path)
    private_key_path = (api and api.file("service-account-signing-key-file")) or target.node.paths.kubeconfig
    return keys, ask(Command(("sha512sum", "--", private_key_path), changes=False)).out.partition(" ")[0].encode()
