"""The error for a snapshot that cannot be had, and how the errors of stores and recoveries become one."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence

from runbook.base.age_keys import IDENTITY_VARIABLE, NoKey
from runbook.base.errors import NextStep, Refused, RepeatCommand, Unavailable
from runbook.base.references import references
from runbook.etcd_files.format.bolt import NotBolt
from runbook.etcd_files.format.file_kind import DECRYPTED_NAME
from runbook.hosts.upload import SourceError
from runbook.model.command_lines import run_command
from runbook.model.plan import Plan, Snapshot, StoreLocation
from runbook.model.snapshot_url import store_command
from runbook.sources.copies.given_up import AllGivenUp
from runbook.sources.copies.newer_unread import NewerBackupUnread
from runbook.sources.opening import flaws
from runbook.sources.opening.flaws import Flawed
from runbook.sources.selection import NoneFits
from runbook.sources.signatures import Unsigned
from runbook.stores.base import StoreTrouble
from runbook.stores.sealing import Unsealable


class SnapshotUnavailable(Exception):
    """The snapshot is not available. ``next_steps`` are the commands for the ``remedy``."""

    def __init__(self, problem: str, remedy: str, advice: Sequence[NextStep] = (), reference: str = "") -> None:
        super().__init__(f"{problem}; {remedy}")
        self.problem = problem
        self.remedy = remedy
        self.next_steps = tuple(advice)
        self.reference = reference or "snapshot-unavailable"


class SourceUndecided(SnapshotUnavailable):
    """The newest backup may be a file that runbook cannot read. The user must choose between it and an older one."""

    def __init__(self, trouble: NewerBackupUnread) -> None:
        remedy = f"{trouble.do} (use --snapshot, or spec.snapshot.from)" if trouble.older else trouble.do
        super().__init__(trouble.what, remedy, reference="newer-backup-unread")
        self._trouble = trouble

    def list_choices(self) -> list[NextStep]:
        """Return the ways to type this command again: with the newer backup, and with the older one."""
        newer = RepeatCommand.unchanged("after fixing the problem")
        if self._trouble.is_unopened:
            newer = RepeatCommand.changing(
                {"--snapshot": DECRYPTED_NAME}, "after you have decrypted or unpacked the newer file"
            )
        if not self._trouble.older:
            return [newer]
        return [
            newer,
            RepeatCommand.changing({"--snapshot": self._trouble.older}, "or this, which loses the newer data"),
        ]


class OnlyGivenUpCopies(SnapshotUnavailable):
    """Every backup has writes that a restore has given up. The user may still name one."""

    def __init__(self, trouble: AllGivenUp, plan: Plan) -> None:
        self._offers = trouble.offers
        best, *_ = (run_command(plan).replacing({"--snapshot": source}) for source in self._offers)
        remedy = f"to restore that backup anyway, type: {best.command}"
        super().__init__(trouble.what, remedy, reference="backups-given-up")

    def list_choices(self) -> list[NextStep]:
        """Return this command with each backup that is offered."""
        return [RepeatCommand.changing({"--snapshot": source}, note) for source, note in self._offers.items()]


class SourceUnsigned(SnapshotUnavailable):
    """The file that the source means lacks the signature that the plan requires."""

    def __init__(self, trouble: Unsigned) -> None:
        super().__init__(trouble.what, trouble.do, reference="snapshot-not-signed")
        self._offers = trouble.offers

    def list_choices(self) -> list[NextStep]:
        """Return this command with the signed data, if there is any, and with the unsigned file."""
        return [RepeatCommand.changing({"--snapshot": source}, note) for source, note in self._offers.items()]


@contextlib.contextmanager
def refusing_if_unavailable() -> Iterator[None]:
    """Turn SnapshotUnavailable into Refused: nothing has been started."""
    try:
        yield
    except SnapshotUnavailable as error:
        next_steps = [*error.next_steps, RepeatCommand.unchanged("after fixing the problem")]
        if isinstance(error, SourceUndecided | OnlyGivenUpCopies | SourceUnsigned):
            next_steps = error.list_choices()
        raise Refused(
            f"spec.snapshot.from: {error}",
            reference=error.reference,
            facts="no host is changed",
            meaning="the run did not start, because it needs the snapshot",
            next=tuple(next_steps),
        ) from error


@contextlib.contextmanager
def translating_store_errors(location: StoreLocation, name: str = "", key_note: str = "") -> Iterator[None]:
    """Turn errors of a store and of the snapshot ``name`` into SnapshotUnavailable.

    ``key_note`` describes the decryption key, for the message.
    """
    url = f"{location.url}/{name}" if name else location.url
    list_advice = (NextStep(store_command("list", location), "lists the other snapshots"),)
    try:
        yield
    except NewerBackupUnread as error:
        raise SourceUndecided(error) from error
    except Unsigned as error:
        raise SourceUnsigned(error) from error
    except StoreTrouble as error:
        raise SnapshotUnavailable(error.what, error.do, list_advice if isinstance(error, NoneFits) else ()) from error
    except Flawed as error:
        is_archive_flaw = error.flaw.id in (error.reference, flaws.NO_SNAPSHOT)
        reference = error.reference if is_archive_flaw else ""
        raise SnapshotUnavailable(error.message, "nothing was sent to any host", list_advice, reference) from error
    except Refused as error:
        raise SnapshotUnavailable(
            error.message, "nothing was sent to any host", list_advice, error.reference
        ) from error
    except NotBolt as error:
        raise SnapshotUnavailable(f"{url} {error}", "use another snapshot", list_advice) from error
    except Unsealable as error:
        remedy = (
            "the file or its metadata file was changed, or the key is wrong: use another snapshot, or the right key"
        )
        raise SnapshotUnavailable(f"{url}: {error}{key_note}", remedy, list_advice) from error
    except Unavailable as error:
        raise SnapshotUnavailable(error.message, "install the OpenSSH client, which verifies the signature") from error
    except NoKey as error:
        raise SnapshotUnavailable(
            str(error), f"set spec.snapshot.identityFile or {IDENTITY_VARIABLE} to a file with a private key"
        ) from error
    except OSError as error:
        raise SnapshotUnavailable(f"cannot download {url}: {error}", "no partial copy was kept") from error


@contextlib.contextmanager
def translating_recovery_errors() -> Iterator[None]:
    """Turn the errors of a recovery from a write-ahead log into SnapshotUnavailable."""
    try:
        yield
    except Refused as error:
        raise SnapshotUnavailable(
            error.message, references()[error.reference].remedy, reference=error.reference
        ) from error
    except NewerBackupUnread as error:
        raise SourceUndecided(error) from error
    except Unsigned as error:
        raise SourceUnsigned(error) from error
    except StoreTrouble as error:
        raise SnapshotUnavailable(error.what, error.do) from error
    except (OSError, SourceError) as error:
        raise SnapshotUnavailable(f"cannot build the snapshot: {error}", "no partial copy was kept") from error


@contextlib.contextmanager
def offering_given_up_copies(plan: Plan) -> Iterator[None]:
    """Turn the error that all copies were given up into SnapshotUnavailable, with the commands that restore them."""
    try:
        yield
    except AllGivenUp as error:
        raise OnlyGivenUpCopies(error, plan) from error


def required_store_location(source: Snapshot) -> StoreLocation:
    """Return the store of a snapshot that is known to be in one."""
    if source.store is None:
        raise AssertionError("the snapshot is not in a store")
    return source.store
