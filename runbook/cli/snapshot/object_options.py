"""What ``extract`` and ``diff`` share: their options, their sources and their output."""

import codecs
import contextlib
import itertools
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path

import click

from runbook.backup.arguments import SnapshotRequest
from runbook.backup.fetch import require_free, write_private
from runbook.backup.objects import build_index, is_plan, open_index
from runbook.base import scratch
from runbook.base.errors import RunbookError, UsageError
from runbook.cli.error_advice import add_advice
from runbook.cli.options import ENDPOINT, IDENTITY, OUTPUT, REGION, namespace_option
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice, resolve_snapshot
from runbook.operate.snapshots import readable_copy
from runbook.plan.file import load as planfile
from runbook.plan.file.schema import BACKUP, RESTORE
from runbook.plan.file.sources import route_through_store
from runbook.plan.object_name import parse_objects
from runbook.plan.plan import RestorePlan, StoreLocation
from runbook.plan.recovery_url import FRESHEST, needs_log, with_absolute_times
from runbook.revert.preparation import deleted_objects
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, load_keys
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.etcd_files.objects.lookup import resolve_names

_PIECES_PER_WRITE = 64
"""Pieces of output for each write."""
_HELD_PIECE_BYTES = 1 << 14
_FILE = click.Path(path_type=Path)
_OPTIONS = (
    click.argument("names", nargs=-1, metavar="[OBJECT]..."),
    namespace_option(
        "The namespace of the objects that you name. If you name none, this selects the namespace and all objects "
        "in it."
    ),
    click.option(
        "--encryption-config",
        type=_FILE,
        multiple=True,
        help="The API server's EncryptionConfiguration, for objects that are encrypted at rest. Can be repeated.",
    ),
    click.option("--show-secrets", is_flag=True, help="Do not mask the values of Secrets."),
    click.option(
        "-o",
        "file",
        type=_FILE,
        help="Write to this new file, with mode 0600. The values of Secrets are not masked in it.",
    ),
    IDENTITY,
    click.option(
        "--plan", type=_FILE, help="Take the hosts and the store's settings from this restore plan or backup plan."
    ),
    ENDPOINT,
    REGION,
    OUTPUT,
)


def shared_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the fields of :class:`ObjectRequest` to a command."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


@dataclass(frozen=True)
class ObjectRequest:
    """The shared options. Raises click.UsageError."""

    names: tuple[str, ...]
    namespace: str
    encryption_config: tuple[Path, ...]
    show_secrets: bool
    file: Path | None
    identity_file: Path | None
    plan: Path | None
    endpoint: str
    region: str
    output: str

    def __post_init__(self) -> None:
        if str(self.file) in ("yaml", "json", "wide", "name", "-"):  # a habit from kubectl would leave Secrets there
            raise click.UsageError(f"-o {self.file}: -o names a file; omit it to print, or use --output json")

    def _parse_selection(self) -> WantedKeys:
        try:
            return (
                WantedKeys(parse_objects(self.names, self.namespace))
                if self.names
                else WantedKeys(namespace=self.namespace)
            )
        except ValueError as error:
            raise click.UsageError(str(error)) from None

    @property
    def reveals_secrets(self) -> bool:
        """True if the values of Secrets belong in the result."""
        return self.show_secrets or self.file is not None

    @contextlib.contextmanager
    def open_sources(self, *arguments: str) -> Iterator[Sequence[Index]]:
        """Yield an index of each source, and complete the errors of the block."""
        selection = self._parse_selection()
        now = datetime.now(UTC)
        try:
            if self.file:
                require_free(self.file)
            keys = [key for config in self.encryption_config for key in load_keys(config)]
            with contextlib.ExitStack() as stack:
                plan = self.plan or next((Path(argument) for argument in arguments if is_plan(argument)), None)
                sources = (with_absolute_times(argument, now) for argument in arguments)
                yield resolve_names([self._open_index(source, selection, plan, keys, stack) for source in sources])
        except RunbookError as error:
            if not error.facts:
                add_advice(error, f"runbook snapshot {click.get_current_context().info_name} --help")
            raise

    def _open_index(
        self,
        argument: str,
        selection: WantedKeys,
        plan: Path | None,
        keys: Sequence[EncryptionKey],
        stack: contextlib.ExitStack,
    ) -> Index:
        """Open one source. ``plan`` has the hosts, if it must be built from their data."""
        if saved_copy := KeptCopy.from_source(argument):
            return deleted_objects.open_saved_copy(saved_copy, plan, keys).with_wanted(selection)
        location = argument if Path(argument).is_file() else route_through_store(argument, Path.cwd())
        source = self._resolve_source(location)
        if not needs_log(location):
            return stack.enter_context(open_index(source, selection, keys))
        path, _, query = location.partition("?")
        if is_plan(path):
            url = f"member://{FRESHEST}?{query}"
            plan = Path(path)
        elif "://" in location:
            url = location
        else:
            trailing_slash = "/" if Path(path).is_dir() else ""
            url = f"{Path(path).expanduser().resolve().as_uri()}{trailing_slash}?{query}"
        hosts = planfile.load_hosts(plan) if plan else None
        copy = stack.enter_context(
            readable_copy.readable_snapshot(
                url, hosts, readable_copy.StoreAccess(source.location, self._find_identity_file()), sys.stderr, keys
            )
        )
        for warning in copy.warnings:
            print_notice(f"warning: {warning}")
        return build_index(source.argument, stack.enter_context(copy.path.open("rb")), source, selection, keys)

    def _resolve_source(self, argument: str) -> SnapshotRequest:
        """Return a source with the store's settings. Options override those of either kind of plan."""
        if not (restore_plan := self._restore_plan):
            return resolve_snapshot(argument, self.plan, self.identity_file, self.endpoint, self.region)
        store = (restore_plan.snapshot.base or restore_plan.snapshot).store or StoreLocation("")
        endpoint = self.endpoint or store.endpoint_option
        source = resolve_snapshot(argument, None, self._find_identity_file(), endpoint, self.region or store.region)
        return replace(source, hosts=restore_plan, cluster=restore_plan.name)

    def _find_identity_file(self) -> Path | None:
        if not (restore_plan := self._restore_plan):
            return self.identity_file
        snapshot = restore_plan.snapshot.base or restore_plan.snapshot
        return self.identity_file or snapshot.identity_file

    @cached_property
    def _restore_plan(self) -> RestorePlan | None:
        if not self.plan or planfile.read_kind(self.plan, RESTORE, BACKUP) == BACKUP:
            return None
        return planfile.load(self.plan).as_restore

    def write_result(self, pieces: Iterable[str]) -> None:
        """Print the result as it comes, or write it to the file and print the file's name."""
        if self.file:
            write_private(self.file, map(str.encode, pieces))
            show({"file": str(self.file)}, str(self.file), self.output)
            return
        remaining = iter(pieces)
        while batch := list(itertools.islice(remaining, _PIECES_PER_WRITE)):
            click.echo("".join(batch), nl=False)

    def write_whole_result(self, pieces: Iterable[str]) -> None:
        """Write the result as :meth:`write_result` does, but print nothing unless all of its pieces can be made.

        So a pipe into kubectl gets no objects if the last one cannot be read. A file is complete or absent anyway.
        """
        self.write_result(pieces if self.file else _hold_until_complete(pieces))


def _hold_until_complete(pieces: Iterable[str]) -> Iterator[str]:
    """Yield the same text, once all of it is in an unnamed file. Raises UsageError if there is no room for it."""
    try:
        with scratch.create_spooled_file() as held:
            for piece in pieces:
                held.write(piece.encode())
            held.seek(0)
            yield from codecs.iterdecode(iter(lambda: held.read(_HELD_PIECE_BYTES), b""), "utf-8")
    except OSError as error:
        problem = f"cannot keep the output in {scratch.directory()} until it is complete: {error.strerror or error}"
        remedy = "set TMPDIR to another directory, or add -o FILE"
        raise UsageError(f"{problem}; {remedy}", reference="file-unwritable") from error
