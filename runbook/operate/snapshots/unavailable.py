"""The error for a snapshot that cannot be had, and how the errors of stores and recoveries become one."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence

from runbook.base.age_keys import IDENTITY_VARIABLE, NoKey
from runbook.base.errors import NextStep, Refused, RepeatCommand, Unavailable
from runbook.base.pasting import format_word
from runbook.base.references import references
from runbook.hosts.upload import SourceError
from runbook.plan.chosen_source import keeping_checks, list_choice_checks
from runbook.plan.plan import RestorePlan, Snapshot, StoreLocation
from runbook.plan.snapshot_url import store_command
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.file_kind import DECRYPTED_NAME
from runbook.snapshots.sources.copies.given_up import AllGivenUp
from runbook.snapshots.sources.copies.newer_unread import NewerBackupUnread
from runbook.snapshots.sources.opening import flaws
from runbook.snapshots.sources.opening.flaws import Flawed
from runbook.snapshots.sources.selection import MaybeNewerUnreadable, NoneFits
from runbook.snapshots.sources.signatures import Unsigned
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.sealing import Unsealable

type _Undecided = NewerBackupUnread | MaybeNewerUnreadable | Unsigned | AllGivenUp


class SnapshotUnavailable(Exception):
    """The snapshot is not available. ``next_steps`` are the commands for the ``remedy``.

    ``is_worth_a_retry`` says whether the same command may work after the remedy.
    """

    def __init__(
        self,
        problem: str,
        remedy: str,
        advice: Sequence[NextStep] = (),
        reference: str = "",
        *,
        is_worth_a_retry: bool = True,
    ) -> None:
        super().__init__(f"{problem}; {remedy}")
        self.problem = problem
        self.remedy = remedy
        self.next_steps = tuple(advice)
        self.reference = reference or "snapshot-unavailable"
        self.is_worth_a_retry = is_worth_a_retry


class SourceUndecided(SnapshotUnavailable):
    """runbook does not choose by itself. ``offers`` are the sources that the user may name instead, each with a note.

    ``repair`` says what makes the refused source work, if anything does.
    """

    def __init__(self, problem: str, offers: Mapping[str, str], repair: str = "", *, reference: str = "") -> None:
        choices = [f"--snapshot {format_word(source)} {note}" for source, note in offers.items()]
        remedy = "; ".join(filter(None, (repair.removesuffix("."), *choices)))
        super().__init__(problem, remedy[:1].lower() + remedy[1:], reference=reference)
        self.offers = offers
        self.repair = repair
        needs_other_name = any(source.startswith(DECRYPTED_NAME) for source in offers)
        self.is_worth_a_retry = bool(repair) and not needs_other_name


def _refuse_to_choose(trouble: _Undecided, checks: Sequence[str] = ()) -> SourceUndecided:
    offers = {keeping_checks(source, checks): note for source, note in trouble.offers.items()}
    match trouble:
        case NewerBackupUnread():
            return SourceUndecided(trouble.what, offers, trouble.repair, reference="newer-backup-unread")
        case MaybeNewerUnreadable():
            return SourceUndecided(trouble.what, offers, trouble.repair)
        case Unsigned():
            return SourceUndecided(trouble.what, offers, reference="snapshot-not-signed")
        case AllGivenUp():
            return SourceUndecided(trouble.what, offers, reference="backups-given-up")


@contextlib.contextmanager
def refusing_if_unavailable() -> Iterator[None]:
    """Turn SnapshotUnavailable into Refused: nothing has been started."""
    try:
        yield
    except SnapshotUnavailable as error:
        next_steps = list(error.next_steps)
        if error.is_worth_a_retry:
            next_steps.append(RepeatCommand.unchanged("after fixing the problem"))
        if isinstance(error, SourceUndecided):
            next_steps += [RepeatCommand.changing({"--snapshot": url}, note) for url, note in error.offers.items()]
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
    except (NewerBackupUnread, Unsigned) as error:
        raise _refuse_to_choose(error) from error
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
    except (NewerBackupUnread, Unsigned) as error:
        raise _refuse_to_choose(error) from error
    except StoreTrouble as error:
        raise SnapshotUnavailable(error.what, error.do) from error
    except (OSError, SourceError) as error:
        raise SnapshotUnavailable(f"cannot build the snapshot: {error}", "no partial copy was kept") from error


@contextlib.contextmanager
def offering_other_sources(plan: RestorePlan) -> Iterator[None]:
    """Turn each refusal of the plan's selector into SourceUndecided.

    The sources that it offers keep the selector's checks, so that naming one lifts only this refusal.
    """
    try:
        yield
    except (NewerBackupUnread, MaybeNewerUnreadable, Unsigned, AllGivenUp) as error:
        raise _refuse_to_choose(error, list_choice_checks(plan.snapshot)) from error


def required_store_location(source: Snapshot) -> StoreLocation:
    """Return the store of a snapshot that is known to be in one."""
    if source.store is None:
        raise AssertionError("the snapshot is not in a store")
    return source.store
