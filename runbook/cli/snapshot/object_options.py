"""What ``extract`` and ``diff`` share: their options, their sources and their output."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import click

from runbook.backup.fetch import require_free, write_private
from runbook.backup.objects import indexed
from runbook.base.errors import RunbookError
from runbook.cli.explained import explain
from runbook.cli.snapshot.options import ENDPOINT, FROM_PLAN, IDENTITY, OUTPUT, REGION
from runbook.cli.snapshot.output import show, snapshot_of
from runbook.model.recovery_url import OBJECT
from runbook.snapshots.objects.encryption import load_keys
from runbook.snapshots.objects.index import Index, Wanted

_FILE = click.Path(path_type=Path)
_OPTIONS = (
    click.argument("names", nargs=-1, metavar="[OBJECT]..."),
    click.option("--namespace", "-n", default="", metavar="NAME", help="This namespace and its objects."),
    click.option(
        "--encryption-config", type=_FILE, multiple=True, help="The API server's EncryptionConfiguration. Repeatable."
    ),
    click.option("--show-secrets", is_flag=True, help="Do not mask the values of Secrets."),
    click.option("-o", "file", type=_FILE, help="Write a new file (0600), with the values of Secrets."),
    *(IDENTITY, FROM_PLAN, ENDPOINT, REGION, OUTPUT),
)


def shared_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the fields of :class:`Request` to a command."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


@dataclass(frozen=True)
class Request:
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
        if self.names and self.namespace:
            raise click.UsageError("give either objects as KIND/NAMESPACE/NAME, or --namespace")
        if not re.fullmatch(r"[a-z0-9-]*", self.namespace):
            raise click.UsageError(f"--namespace {self.namespace!r}: allowed are a-z, 0-9 and -")
        for name in self.names:
            if not (OBJECT.fullmatch(name) and name.isprintable()):
                raise click.UsageError(f"object {name!r}: allowed are KIND/NAMESPACE/NAME, KIND/NAME and /KEY")
        if str(self.file) in ("yaml", "json", "wide", "name", "-"):  # a habit from kubectl would leave Secrets there
            raise click.UsageError(f"-o {self.file}: -o names a file; omit it to print, or use --output json")

    @property
    def unmasked(self) -> bool:
        """True if the values of Secrets belong in the result."""
        return self.show_secrets or self.file is not None

    @contextlib.contextmanager
    def opened(self, *words: str) -> Iterator[list[Index]]:
        """Yield an index of each source, and complete the errors of the block."""
        for word in words:
            if word.startswith("member://") or "until=" in word.partition("?")[2]:
                raise click.UsageError(f"{word}: member:// and until= are only for restores; give a snapshot or a plan")
        try:
            if self.file:
                require_free(self.file)
            keys = [key for config in self.encryption_config for key in load_keys(config)]
            sources = [snapshot_of(word, self.plan, self.identity_file, self.endpoint, self.region) for word in words]
            with contextlib.ExitStack() as held:
                yield [held.enter_context(indexed(one, Wanted(self.names, self.namespace), keys)) for one in sources]
        except RunbookError as error:
            if not error.true:
                explain(error, f"runbook snapshot {click.get_current_context().info_name} --help")
            raise

    def deliver(self, text: str) -> None:
        """Print the result, or write it to the file and print the file's name."""
        if self.file:
            write_private(self.file, text.encode())
            show({"file": str(self.file)}, str(self.file), self.output)
        else:
            click.echo(text, nl=False)
