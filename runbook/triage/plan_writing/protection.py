"""The options of ``init --kind backup``: where snapshots go, and the keys that encrypt and sign them."""

import os
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import unquote

import pyrage

from runbook.base import age_keys, sshsig
from runbook.base.errors import UsageError
from runbook.base.files import flush_to_disk, sync_name
from runbook.base.redaction.typed import mask_input
from runbook.plan.file.locations import check_endpoint_url, check_store_url
from runbook.plan.plan import StoreLocation
from runbook.triage.plan_writing.git_ignore import is_in_work_tree, keep_out_of_git
from runbook.triage.plan_writing.output_file import NO_PLAN
lazy from runbook.snapshots.stores.bucket import with_shell_settings

DEFAULT_KEY_FILE = "backup.key"
_COLLECTORS = ("/var/lib/prometheus/node-exporter", "/var/lib/node_exporter/textfile_collector")
"""Where Debian's and Ansible's node_exporter read text files."""
_IF_AGE_KEY_COMMITTED = (
    "if it was committed, anybody who has Git's history can decrypt the stored snapshots: add a new key to the file "
    "with `age-keygen >> FILE`, and make that one the plan's recipient"
)
_IF_SIGNING_KEY_COMMITTED = (
    "if it was committed, anybody who has Git's history can sign a forged snapshot: delete the file, and write the "
    "backup plan and the restore plan again"
)


@dataclass(frozen=True)
class KeyFile:
    """The file of a private key, and its public key."""

    path: Path
    public: str
    if_committed: str
    """What to do if Git has the file."""
    new_content: bytes = field(default=b"", repr=False)
    """Empty unless the file has yet to be written."""

    def create(self) -> list[str]:
        """Write the file if it is new, and keep it out of Git. Return warnings. Raises OSError."""
        self.path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        warnings = keep_out_of_git(self.path, self.if_committed)
        if self.new_content:
            with open(os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
                file.write(self.new_content)
                file.flush()
                flush_to_disk(file.fileno())
            sync_name(self.path)
        return warnings


@dataclass(frozen=True)
class Protection:
    """The keys of a backup plan. ``store`` and ``metrics`` are None if the user has yet to choose a store."""

    store: StoreLocation | None
    metrics: Path | None
    age_key: KeyFile | None
    """None if only public keys were given."""
    other_recipients: tuple[str, ...]
    signing_key: KeyFile

    @property
    def key(self) -> Path | None:
        """The file of the private age key."""
        return self.age_key.path if self.age_key else None

    @property
    def recipients(self) -> tuple[str, ...]:
        """All public keys that the snapshots are encrypted to."""
        own = (self.age_key.public,) if self.age_key else ()
        return tuple(dict.fromkeys((*self.other_recipients, *own)))

    def create(self) -> list[str]:
        """Create the new keys, and the directories on this machine. Return warnings. Raises UsageError."""
        try:
            if self.store and self.store.url.startswith("file://"):
                Path(unquote(self.store.url.removeprefix("file://"))).mkdir(mode=0o700, parents=True, exist_ok=True)
            if self.metrics:
                self.metrics.mkdir(parents=True, exist_ok=True)
            warnings = self.age_key.create() if self.age_key else []
            return warnings + self.signing_key.create()
        except OSError as error:
            message = f"cannot create {error.filename or 'the keys'}: {error.strerror}"
            raise UsageError(message, reference="file-unwritable", facts=NO_PLAN, next=_HELP) from error

    def key_advice(self) -> str:
        """Return what a person must do about the key."""
        lost = "without it, no snapshot can be restored"
        return f"keep a copy of {self.key or 'the private key'} away from this machine and the cluster: {lost}"


_HELP = ("runbook init --help",)


def normalize_store(store: StoreLocation) -> StoreLocation:
    """Return a typed store with its URL, and with this shell's endpoint and region. Raises UsageError."""
    url = store.url.rstrip("/") if "://" in store.url else _absolute(Path(store.url)).as_uri()
    for value, check in ((url, check_store_url), (store.endpoint, check_endpoint_url)):
        if value and (fault := check(value)):
            raise UsageError(mask_input(f"{value} {fault}"), reference="store-url-invalid", facts=NO_PLAN, next=_HELP)
    return with_shell_settings(replace(store, url=url))


def from_options(
    store: StoreLocation | None, key: Path | None, recipients: tuple[str, ...], metrics: Path | None, beside: Path
) -> Protection:
    """Check the options, and fill in their defaults, ``beside`` the plan. Nothing is written. Raises UsageError."""
    if store:
        store = normalize_store(store)
        metrics = _absolute(metrics or _choose_metrics(beside))
    key_path = _absolute(key or beside / DEFAULT_KEY_FILE)
    try:
        for recipient in recipients:
            age_keys.parse_recipient(recipient)
        age_key = _prepare_age_key(key_path) if key or not recipients else None
    except (age_keys.NoKey, OSError) as error:
        raise UsageError(str(error), reference="identity-invalid", facts=NO_PLAN, next=_HELP) from error
    signing_key = _prepare_signing_key(key_path.parent / f"{key_path.stem}-signing{key_path.suffix}")
    for file in (age_key, signing_key):
        if store and file and file.new_content and file.path.as_uri().startswith(f"{store.url}/"):
            problem = f"the private key {file.path} would be in every copy of the store: name another place with --key"
            raise UsageError(problem, reference="identity-invalid", facts=NO_PLAN, next=_HELP)
    return Protection(store, metrics, age_key, recipients, signing_key)


def _prepare_age_key(path: Path) -> KeyFile:
    """Return the age key in this file, or a new key for it. Raises NoKey, OSError."""
    if os.path.lexists(path):
        return KeyFile(path, age_keys.public_key_of(path), _IF_AGE_KEY_COMMITTED)
    if path.name.startswith(("age1", "AGE-SECRET")):
        raise age_keys.NoKey("--key takes a file; give a public key with --recipient")
    identity = pyrage.x25519.Identity.generate()
    public = str(identity.to_public())
    return KeyFile(path, public, _IF_AGE_KEY_COMMITTED, f"# public key: {public}\n{identity}\n".encode())


def _prepare_signing_key(path: Path) -> KeyFile:
    """Return the signing key in this file, or a new key for it. Raises UsageError."""
    if os.path.lexists(path):
        return KeyFile(path, sshsig.public_text(sshsig.load_key(path)), _IF_SIGNING_KEY_COMMITTED)
    private, public = sshsig.new_key("")
    return KeyFile(path, public.decode().strip(), _IF_SIGNING_KEY_COMMITTED, private)


def _choose_metrics(beside: Path) -> Path:
    """Return the default directory for metrics: a collector's directory if one is writable, or else a local one.

    Metrics change with every backup, so they stay out of Git's work tree.
    """
    for directory in _COLLECTORS:
        if os.access(directory, os.W_OK):
            return Path(directory)
    if not is_in_work_tree(beside / "metrics"):
        return beside / "metrics"
    return Path(os.environ.get("XDG_STATE_HOME") or "~/.local/state") / "runbook-metrics"


def _absolute(path: Path) -> Path:
    return Path(os.path.abspath(os.path.expanduser(path)))
