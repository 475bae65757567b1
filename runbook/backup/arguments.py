"""Arguments of the commands for stored snapshots: plans, stores, identities. ``cli.snapshot`` only parses them.

Each command returns a document for programs and a text for people, and raises only RunbookError:
:func:`translate_errors` converts errors of stores and snapshots into errors that state the consequences and the next
steps.
"""

import contextlib
import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from urllib.parse import quote

from runbook.base.age_keys import IDENTITY_VARIABLE, NoKey, choose_identity_file, read_identities
from runbook.base.errors import NextStep, Refused, RepeatCommand, UsageError
from runbook.base.pasting import format_command
from runbook.base.redaction.typed import mask_input
from runbook.plan.backup_plan import Backup
from runbook.plan.file import load as planfile
from runbook.plan.file.locations import check_store_url
from runbook.plan.file.misplaced import refuse_restore_plan
from runbook.plan.file.schema import BACKUP, RESTORE
from runbook.plan.file.sources import route_through_store
from runbook.plan.plan import Node, Plan, RestorePlan, StoreLocation
from runbook.plan.snapshot_url import store_command
from runbook.snapshots.etcd_files.format.trailer import NotASnapshot
from runbook.snapshots.sources.signatures import Unsigned
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.registry import open_store
from runbook.snapshots.stores.sealing import Locked, Unsealable

Tell = Callable[[str], None]


@dataclass(frozen=True)
class StoreArgument:
    """A store that was named by a plan or by its URL."""

    argument: str
    location: StoreLocation
    store: Store
    backup: Backup | None = None
    restore: RestorePlan | None = None

    @property
    def cluster(self) -> str:
        """The cluster to select snapshots of, "" without a plan."""
        plan = self.backup or self.restore
        return plan.name if plan else ""

    @property
    def members(self) -> tuple[Node, ...]:
        """The plan's members; none without a plan."""
        plan = self.backup.hosts if self.backup else self.restore
        return plan.members if plan else ()

    @property
    def needs_bundle(self) -> bool:
        """Whether a restore plan is for new machines."""
        return bool(self.restore and self.restore.fresh_hosts)

    def list_command(self) -> str:
        """Return the command that lists this store."""
        if self.backup or self.restore:
            return advise_listing(self.argument)
        return store_command("list", self.location)


def advise_listing(plan: str | Path) -> NextStep:
    """Return the command that lists a plan's store, with those of the user's options that it takes."""
    return RepeatCommand.with_verb("snapshot list", {"PLAN_OR_URL": plan})


@contextlib.contextmanager
def translate_errors(next_steps: Sequence[str], meaning: str = "the stored snapshots are unchanged") -> Iterator[None]:
    """Convert errors of stores and snapshots to Refused (exit code 3), invalid keys to UsageError (exit code 2)."""
    facts = "no incomplete file is left behind, and no host was changed"
    try:
        yield
    except Unsigned as error:
        meaning = "a restore with ?latest is refused until the store has newer signed data; check spec.sign"
        raise Refused(
            error.what, reference="snapshot-not-signed", facts=facts, meaning=meaning, next=next_steps
        ) from error
    except StoreTrouble as error:
        if error.reason == "later-release":
            raise Refused(
                str(error), reference="later-release", facts=facts, meaning=meaning, next=next_steps
            ) from error
        raise Refused(str(error), reference="store-failed", facts=facts, meaning=meaning, next=next_steps) from error
    except NotASnapshot as error:
        raise Refused(
            str(error), reference="snapshot-invalid", facts=facts, meaning=meaning, next=next_steps
        ) from error
    except Locked as error:
        give_key = NextStep(
            f"export {IDENTITY_VARIABLE}=FILE",
            "FILE contains an age identity or an SSH key; --identity-file overrides it",
        )
        raise Refused(
            str(error), reference="snapshot-locked", facts=facts, meaning=meaning, next=(give_key, *next_steps)
        ) from error
    except Unsealable as error:
        raise Refused(
            str(error), reference="snapshot-altered", facts=facts, meaning=meaning, next=next_steps
        ) from error
    except NoKey as error:
        raise UsageError(
            str(error), reference="identity-invalid", facts="nothing was changed", meaning=meaning, next=next_steps
        ) from error


def load_backup_plan(path: Path, tell: Tell) -> Backup:
    """Load a backup plan and print its warnings. Raises PlanErrors."""
    backup, warnings = planfile.load_backup(path)
    for warning in warnings:
        tell(str(warning))
    return backup


def open_store_argument(argument: str, tell: Tell, endpoint: str = "", region: str = "") -> StoreArgument:
    """Open the store that a plan, a directory or a URL names. Raises UsageError, Refused, PlanErrors."""
    if argument and "://" not in argument and os.path.isdir(argument):
        argument = Path(argument).resolve().as_uri()
    if "://" not in argument:
        backup = load_backup_plan(Path(argument), tell)
        with translate_errors([format_command(t"runbook validate {argument}")]):
            return StoreArgument(argument, backup.store, open_store(backup.store, backup.hosts, tell), backup)
    fault = check_store_url(argument)
    if argument.startswith("host://"):
        fault = fault or "needs the SSH settings in a backup plan: give the plan instead of the URL"
    if fault:
        raise UsageError(
            f"{mask_input(argument)} {fault}",
            reference="store-url-invalid",
            facts="nothing was changed",
            meaning="give a backup plan, or the URL of a store: file:///DIRECTORY, s3://, gs:// or az://BUCKET/PREFIX",
            next=("runbook snapshot list --help",),
        )
    location = StoreLocation(argument, endpoint, region)
    with translate_errors([RepeatCommand.unchanged("once the problem is fixed")]):
        return StoreArgument(argument, location, open_store(location, None, tell))


def open_listed_store(argument: str, tell: Tell, endpoint: str = "", region: str = "") -> StoreArgument:
    """Open a store as :func:`open_store_argument` does, but also accept a restore plan.

    A restore plan stands for the store of its source. The store requires the signature that either plan requires.
    """
    path = Path(argument)
    if "://" in argument or os.path.isdir(path) or planfile.read_kind(path, BACKUP, RESTORE) == BACKUP:
        opened = open_store_argument(argument, tell, endpoint, region)
        opened.store.signed_by = opened.backup.signed_by if opened.backup else ()
        return opened
    plan = planfile.load(path)
    planned = (plan.snapshot.base or plan.snapshot).store if isinstance(plan, RestorePlan) else None
    if not (planned and isinstance(plan, RestorePlan)):
        raise UsageError(
            f"spec.snapshot.from in {argument} names no store, so there is nothing to list",
            reference="source-without-store",
            facts="nothing was changed",
            meaning="give a backup plan, the URL of a store, or a restore plan with a source such as STORE?latest",
            next=(NextStep(format_command(t"runbook preview {argument} --check"), "checks this plan's source"),),
        )
    location = replace(planned, endpoint=endpoint or planned.endpoint, region=region or planned.region)
    with translate_errors([format_command(t"runbook validate {argument}")]):
        return StoreArgument(argument, location, open_store(location, plan, tell), restore=plan)


@dataclass(frozen=True)
class SnapshotRequest:
    """A snapshot as named on the command line, with access to its store and the identities to decrypt it."""

    argument: str
    location: StoreLocation
    hosts: Plan | None
    identities: Sequence[Any]
    tell: Tell
    cluster: str = ""
    is_plan: bool = False
    """The argument is a backup plan, which means the latest data of its store."""
    signed_by: tuple[str, ...] = ()
    """Then: the keys that the plan trusts."""

    def list_command(self) -> str:
        """Return the command that lists the snapshot's store, or the directory of a local file."""
        if self.is_plan:
            return advise_listing(self.argument)
        if self.argument.startswith("host://") and self.hosts:
            return advise_listing(self.hosts.file)
        url = f"file://{quote(str(Path(self.argument).absolute().parent))}"
        directory = self.argument.partition("?")[0]
        if os.path.isdir(directory):
            url = Path(directory).resolve().as_uri()
        if "://" in self.argument:
            routed = route_through_store(self.argument, Path.cwd())
            url = routed.partition("?")[0] if "?" in routed else routed.rpartition("/")[0]
        return store_command("list", replace(self.location, url=url))

    def open_store(self, url: str) -> Store:
        """Open the store at that URL. Raises StoreTrouble."""
        store = open_store(replace(self.location, url=url), self.hosts, self.tell)
        store.signed_by += self.signed_by
        return store


def resolve_snapshot_argument(
    argument: str, plan: Path | None, identity_file: Path | None, endpoint: str, region: str, tell: Tell
) -> SnapshotRequest:
    """Resolve options; the command line overrides the plan."""
    backup = load_backup_plan(plan, tell) if plan else None
    planned = backup.store if backup else StoreLocation("")
    location = replace(planned, endpoint=endpoint or planned.endpoint, region=region or planned.region)
    keys = load_identities(identity_file)
    hosts = backup.hosts if backup else None
    cluster = backup.name if backup else ""
    return SnapshotRequest(argument, location, hosts, keys, tell, cluster)


def is_plan_file(argument: str) -> bool:
    """Return True if an argument that may be a snapshot has the name of a plan."""
    return "://" not in argument and argument.endswith((".yaml", ".yml")) and not os.path.isdir(argument)


def resolve_latest_data(
    plan: str, identity_file: Path | None, endpoint: str, region: str, tell: Tell
) -> SnapshotRequest:
    """Return the request for the latest data of a backup plan's store."""
    refuse_restore_plan(Path(plan), "FILE_OR_URL")
    backup = load_backup_plan(Path(plan), tell)
    location = replace(backup.store, endpoint=endpoint or backup.store.endpoint, region=region or backup.store.region)
    keys = load_identities(identity_file or choose_identity_file(backup.drill.identity_file if backup.drill else None))
    return SnapshotRequest(
        plan, location, backup.hosts, keys, tell, backup.name, is_plan=True, signed_by=backup.signed_by
    )


def load_identities(file: Path | None) -> list[Any]:
    """Return the identities in that file, or in the file that the environment variable names; [] without either."""
    file_name = file or os.environ.get(IDENTITY_VARIABLE)
    if not file_name:
        return []
    path = Path(file_name)
    use_another = NextStep(
        f"export {IDENTITY_VARIABLE}=FILE", "or --identity-file FILE: another file with a private key"
    )
    try:
        with translate_errors([use_another]):
            return read_identities(path.expanduser())
    except OSError as error:
        raise UsageError(
            f"cannot read the private keys in {path}: {error.strerror}",
            reference="identity-unreadable",
            facts="nothing was changed",
            meaning="encrypted snapshots cannot be decrypted without a private key",
            next=(format_command(t"ls -l {path}"),),
        ) from error


def load_plan_argument(argument: str, command: str, tell: Tell) -> Backup:
    """Load the named plan. Raises UsageError for a URL, because ``command`` needs more than a store; PlanErrors."""
    if "://" in argument:
        raise plan_needed_error(argument, command)
    return load_backup_plan(Path(argument), tell)


def plan_needed_error(argument: str, command: str) -> UsageError:
    """Return the error for a store's URL where a command needs a backup plan."""
    return UsageError(
        f"{mask_input(argument)} is the URL of a store, but {command} needs a backup plan",
        reference="backup-plan-needed",
        facts="nothing was changed",
        meaning="only a plan names the cluster and says which snapshots to keep",
        next=(NextStep(f"runbook snapshot {command} PLAN", "replace PLAN with the file of your backup plan"),),
    )
