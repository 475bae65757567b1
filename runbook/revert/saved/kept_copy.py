"""The copy of a deletion on this machine, which outlasts a compaction, a declined question, a crash and a rollback.

It has Secrets, so it is encrypted with a key that only root on a control plane can work out. What has become of its
objects is in a plain record, which has only their names.
"""

import contextlib
import hashlib
import json
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass, field, fields
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.parse import unquote

lazy from nacl.exceptions import CryptoError
lazy from nacl.secret import SecretBox

from runbook.base import formats
from runbook.base.errors import Refused
from runbook.base.files import replace_file
from runbook.base.state_directory import DELETIONS, DELETIONS_DAYS, RECORDS_OF_DELETIONS, state_path
from runbook.engine.runs.directory import state_dir
from runbook.plan.plan import Plan
from runbook.revert.deletions.deletion import Deletion
from runbook.revert.parcel import parcel
from runbook.revert.saved import migrations
from runbook.revert.saved.revert_copy import WANTED, RevertCopy
from runbook.snapshots.etcd_files.objects.decoding import Json

SUFFIX = ".sealed"
RECENT_SUFFIX = "-recent"
"""How the name of a copy ends if it has a namespace's recent deletions."""
REVERT_SUFFIX = "-revert"
"""How it ends if the copy belongs to a revert."""


@dataclass
class CopyRecord:
    """What has become of a copy's objects. Times are this machine's, in seconds since 1970; 0 for never."""

    plan: str = ""
    """The file of a plan whose host has the key."""
    chosen: float = 0
    """When a command last meant to bring objects back from it."""
    undone: float = 0
    """When that was rolled back."""
    settled: list[str] = field(default_factory=list)
    """Nobody waits for these any more, so a later deletion of one is another accident."""
    owed: list[str] | None = None
    """These are not known to be back. None: they were never counted."""
    shadowed: list[str] = field(default_factory=list)
    """For these, the plan has taken another deletion's object of the same name."""
    runs: list[str] = field(default_factory=list)
    """The runs whose rollback would need it again."""
    holds: list[str] | None = None
    """All that it has ever owed. None: unknown, so it may have any object of its run."""

    def owe(self, names: Iterable[str]) -> None:
        """Note that these are not back, as far as this copy has them. A run may have several copies."""
        if self.owed is not None:
            held = set(names) if self.holds is None else set(names).intersection(self.holds)
            self.owed = sorted(held.union(self.owed))


@dataclass(frozen=True)
class KeptCopy:
    """The file need not exist."""

    path: Path

    @classmethod
    def list_all(cls) -> list[KeptCopy]:
        """Return the copies of the deletions in all clusters."""
        copies = map(cls, sorted((state_path() / DELETIONS).glob(f"*{SUFFIX}")))
        return [copy for copy in copies if not copy.is_of_revert]

    @classmethod
    def list_reverts(cls, prefix: str) -> list[KeptCopy]:
        """Return the copies of reverts whose names begin like this."""
        return [cls(path) for path in sorted((state_path() / DELETIONS).glob(f"{prefix}-*{REVERT_SUFFIX}{SUFFIX}"))]

    @classmethod
    def with_name(cls, name: str) -> KeptCopy:
        """Return the copy with this name in the state directory."""
        return cls(state_path() / DELETIONS / f"{Path(name).name.removesuffix(SUFFIX)}{SUFFIX}")

    @classmethod
    def from_source(cls, source: str) -> KeptCopy | None:
        """Return the copy that a source is, if it is one."""
        path = unquote(source.removeprefix("file://")) if source.startswith("file://") else source
        return cls(Path(path).expanduser().absolute()) if path.endswith(SUFFIX) and "://" not in path else None

    @classmethod
    def for_plan(cls, plan: Plan) -> KeptCopy:
        """Return the copy that is named after this plan, as a bare parcel is; see ``migrations``."""
        return cls.with_name(migrations.name_copy(plan))

    @property
    def is_of_revert(self) -> bool:
        """True if it has the selection of a revert, and not a deletion."""
        return self.path.stem.endswith(REVERT_SUFFIX)

    @property
    def aside(self) -> KeptCopy:
        """The copy with the other states of what was written during this deletion."""
        return self.with_name(f"{self.path.stem}-meanwhile")

    @property
    def saved_at(self) -> datetime:
        """When it was written. Raises OSError."""
        return datetime.fromtimestamp(self.path.stat().st_mtime, UTC)

    @property
    def expires_at(self) -> datetime:
        """Until when it stays at least. Raises OSError."""
        return self.saved_at + timedelta(days=DELETIONS_DAYS)

    def write(self, plain: bytes, secret: bytes) -> None:
        """Encrypt and store. Raises OSError."""
        state_dir()
        self.path.parent.mkdir(mode=0o700, exist_ok=True)
        replace_file(self.path, _box(secret).encrypt(plain), 0o600)

    def read(self, secret: bytes) -> bytes:
        """Return what was stored; b"" if it is gone, damaged, or of another cluster."""
        try:
            return _box(secret).decrypt(self.path.read_bytes())
        except OSError, CryptoError:
            return b""

    def open_deletion(self, secret: bytes) -> Deletion | None:
        """Return the deletion, if this secret opens it. Raises Refused if a later release has written it."""
        if self.is_of_revert:
            saved = self.open_revert(secret)
            return saved.states[WANTED] if saved else None
        plain = self.read(secret)
        if not plain:
            return None
        if plain.startswith(b"{"):
            return Deletion.from_stored(plain, str(self.path))
        if later := formats.DELETED_OBJECTS.describe_if_later(parcel.read_format(plain)):
            raise Refused(f"{self.path} is {later}", reference="later-release")
        return migrations.parcel_as_deletion(plain)

    def open_revert(self, secret: bytes) -> RevertCopy | None:
        """Return a revert's selection, if this secret opens it. Raises Refused if a later release has written it."""
        plain = self.read(secret) if self.is_of_revert else b""
        if plain.startswith(b"{"):
            return RevertCopy.from_stored(plain, str(self.path))
        return migrations.parcel_as_revert(plain) if plain else None

    def require_deletion(self, secret: bytes) -> Deletion:
        """Return the deletion in a copy that somebody has named. Raises Refused."""
        if deletion := self.open_deletion(secret):
            return deletion
        why = "the host's key does not decrypt it" if self.path.is_file() else "there is no such file"
        raise Refused(f"{self.path}: {why}", reference="undelete-copy")

    def read_record(self) -> CopyRecord:
        """Return its record."""
        if stored := self._read_stored_record():
            return CopyRecord(
                **{
                    stored_field.name: stored[stored_field.name]
                    for stored_field in fields(CopyRecord)
                    if stored_field.name in stored
                }
            )
        chosen, undone = migrations.read_record_times(self.path)
        return CopyRecord(chosen=chosen, undone=undone)

    @contextlib.contextmanager
    def recording(self) -> Iterator[CopyRecord]:
        """Yield the record, and store it afterwards. If that fails, the copy only stays longer."""
        record = self.read_record()
        yield record
        stored = {formats.KEY: str(formats.DELETION), **self._read_stored_record(), **asdict(record)}
        with contextlib.suppress(OSError):
            if self.path.exists():
                self._record_path.parent.mkdir(mode=0o700, exist_ok=True)
                replace_file(self._record_path, json.dumps(stored).encode())

    def remove(self) -> None:
        """Remove the copy. Raises OSError."""
        for path in (self.path, self.path.with_suffix(migrations.ROLLBACK_MARKER_SUFFIX), self._record_path):
            path.unlink(missing_ok=True)

    @property
    def _record_path(self) -> Path:
        return state_path() / RECORDS_OF_DELETIONS / f"{self.path.stem}.json"

    def _read_stored_record(self) -> Json:
        with contextlib.suppress(OSError, ValueError, TypeError):
            return dict(json.loads(self._record_path.read_bytes())) if self.path.exists() else {}
        return {}


def _box(secret: bytes) -> SecretBox:
    return SecretBox(hashlib.sha256(b"runbook undelete\0" + secret).digest())
