"""Secure the objects of an undelete before anything else, because etcd's next compaction drops them."""

from __future__ import annotations

import contextlib
import shlex
import time
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TextIO

from runbook.base.errors import Halted, NextStep, NotFound, Refused
from runbook.base.references import references
from runbook.base.text import utc
from runbook.guidance import next_steps
from runbook.guidance.repairs import changed
from runbook.hosts.connecting import enter_lab, missing_files
from runbook.hosts.parallel import connect
from runbook.model.plan import Plan, RepairPlan
from runbook.model.sequels import ask_one
from runbook.model.states import FINISHED
from runbook.model.step import Command, Effect, Result, RunInputs, Target
from runbook.model.transport import Claim, Hosts
from runbook.restore.deleted_source import Sources
from runbook.restore.host_keys import keys_at
from runbook.runs.run_state import RunState
from runbook.snapshots.copying import shared_copy
from runbook.snapshots.format.reader import beside
from runbook.snapshots.objects.encryption import EncryptionKey, load_keys
from runbook.snapshots.objects.index import Wanted
from runbook.snapshots.recovery.early_copy import COMPACTED
from runbook.supervisors.registry import supervisor
from runbook.undelete import parcel, sight
from runbook.undelete.kept_copy import DAYS, KeptCopy
from runbook.undelete.packing import Packing
from runbook.undelete.reading import Reader

_NEEDS_BACKUP = (
    "etcd forgets a deleted object at its next compaction, after five to ten minutes. If the name is right, take it "
    "from a backup: --snapshot URL, which is `from:` in a plan."
)


def secured(plan: Plan, again: str, stream: TextIO, *, keep: bool = True, resumed: bool = False) -> Plan:
    """Return the plan with its deleted objects, if it undeletes any. Raises Refused and UsageError.

    ``keep``: this machine keeps a copy. ``resumed``: that copy is the one which the responder has agreed to.
    """
    if not (isinstance(plan, RepairPlan) and sight.entries(plan)) or missing_files(plan):
        return plan
    n, copy = sight.host_of(plan, RunInputs()), KeptCopy.of(plan)
    try:
        with contextlib.closing(connect([n], Claim(0))) as hosts:
            ask = partial(_ask, hosts, n)
            keys, secret = _keys(ask, n)
            kept = copy.read(secret)
            if kept and resumed:
                return replace(plan, deleted_objects=kept)
            is_undone = bool(kept) and copy.undone.exists()
            try:
                packed = _packed(plan, Reader(ask, n), keys, stream)
            except Refused as error:
                if not kept or not (is_undone or error.reference in (*COMPACTED, "undelete-unreadable")):
                    raise
                return replace(plan, deleted_objects=_reused(kept, copy, stream))
            if is_undone and not _is_later(packed, copy, ask):
                return replace(plan, deleted_objects=_reused(kept, copy, stream))
    except Refused as error:
        is_late = error.reference in COMPACTED and not all(one.source for one in sight.entries(plan))
        error.true, error.next = "nothing was changed", (NextStep(again, "after fixing the problem"),)
        error.means = _NEEDS_BACKUP if is_late else " ".join(references()[error.reference])
        if isinstance(error, NotFound):
            edit = f"$EDITOR {shlex.quote(str(plan.file))}"
            error.next = (NextStep(edit, f"correct the name {error.wanted}, or its `from:`"), *error.next)
        raise
    if keep:
        print(_keep(copy, packed, secret), file=stream)
    return replace(plan, deleted_objects=packed)


def for_resume(plan: Plan, past: RunState, again: str, stream: TextIO) -> Plan:
    """Return the plan with its deleted objects, if the host does not have them yet. Raises Halted."""
    if not sight.entries(plan) or past.state in ("rolling-back", "stuck", "rolled-back"):
        return plan
    if past.steps.get(past.step_that(Effect.STAGES_OBJECTS)) in FINISHED:
        return plan
    try:
        return secured(plan, again, stream, resumed=True)
    except Refused as error:
        raise Halted(error.message, reference=error.reference, **next_steps.remembered(past, past.run)) from error


def settle(plan: Plan, past: RunState) -> None:
    """Remove this machine's copy once the objects are back. After a rollback, it stays for the next attempt."""
    if not sight.entries(plan):
        return
    with contextlib.suppress(OSError):
        copy = KeptCopy.of(plan)
        if past.state == "rolled-back":
            if copy.path.exists() and changed(past) and not past.closed:
                copy.undone.touch()
        elif past.state in ("complete", "unverified") and not past.closed:  # by then, it may be of a later deletion
            copy.remove()


def has_copy(plan: Plan) -> bool:
    """Return True if this machine keeps the plan's deleted objects."""
    return bool(sight.entries(plan)) and KeptCopy.of(plan).path.exists()


def discard(plan: Plan, *, is_earlier: bool) -> str:
    """Remove this machine's copy, which no run needs. Return the sentence that says what has become of it.

    That of an earlier attempt stays: the objects may have been created anew, with other content.
    """
    copy = KeptCopy.of(plan)
    if is_earlier:
        return f"The copy of an earlier attempt stays; remove it if the objects are right: {copy.path}"
    try:
        copy.remove()
    except OSError as error:
        return f"The copy {copy.path} could not be removed: {error.strerror}."
    return "No copy of the objects is kept."


def _ask(hosts: Hosts, n: Target, command: Command) -> Result:
    def ask() -> Result:
        enter_lab(n.plan)
        return hosts.ask({n.name: [command]})[n.name][0]

    return beside(ask).result()  # in a thread, because no store can be reached from a lab's network


def _keys(ask: sight.Ask, n: Target) -> tuple[list[EncryptionKey], bytes]:
    """Return the keys for encryption at rest, and the secret of the kept copy; b"" if the host has none."""
    keys = [
        key for one in sight.entries(n.plan) if one.encryption_config for key in load_keys(Path(one.encryption_config))
    ]
    config = ask_one(ask, supervisor(n).read_config())
    if config.unknown or config.trouble:
        raise Refused(f"{n.name}: {config.tail(1)}", reference="undelete-host")
    api = supervisor(n).parse_config(config).api
    if api and (path := api.file("encryption-provider-config")):
        keys += keys_at(ask, path)
    private = (api and api.file("service-account-signing-key-file")) or n.node.paths.kubeconfig
    return keys, ask(Command(("sha512sum", "--", private), changes=False)).out.partition(" ")[0].encode()


def _packed(plan: Plan, reader: Reader, keys: list[EncryptionKey], stream: TextIO) -> bytes:
    packing = Packing(reader.object, partial=sight.is_partial(plan))
    with shared_copy.meanwhile(), contextlib.ExitStack() as held:
        sources = Sources(plan, keys, held, stream)
        found = [sources.find(entry) for entry in sight.entries(plan)]
        for one in sorted(found, key=lambda one: one.index.revision):  # an earlier state has lost less
            packing.add(one.index.of(Wanted()), one.keys, named=one.named)
    for note in sources.notes:
        packing.packer.note(note)
    return packing.packed()


def _is_later(packed: bytes, copy: KeptCopy, ask: sight.Ask) -> bool:
    """Return True if all objects were created after the rollback, by the host's clock. So it has not deleted them."""
    try:
        ago = time.time() - copy.undone.stat().st_mtime
        undone = int(ask(Command(("date", "+%s"), changes=False)).out) + 1 - ago  # date rounds down
        return min(datetime.fromisoformat(item.created).timestamp() for item in parcel.items(packed)) > undone
    except (OSError, ValueError):
        return False


def _reused(kept: bytes, copy: KeptCopy, stream: TextIO) -> bytes:
    print(f"An earlier attempt has kept the deleted objects, encrypted, in\n  {copy.path}", file=stream)
    when = utc(datetime.fromtimestamp(copy.path.stat().st_mtime, UTC))
    saw = f"the objects are from the copy that an earlier attempt has kept, at {when}"
    return parcel.with_note(kept, parcel.Note("kept", saw, f"if you mean a later deletion, remove {copy.path}"))


def _keep(copy: KeptCopy, packed: bytes, secret: bytes) -> str:
    only = "warning: only this process has the deleted objects"
    if not secret:
        return f"{only}, because the host has no key to encrypt a copy with"
    try:
        copy.write(packed, secret)
    except OSError as error:
        return f"{only}: {copy.path}: {error.strerror}"
    return f"Until they are back, the deleted objects are kept for {DAYS} days, encrypted, in\n  {copy.path}"
