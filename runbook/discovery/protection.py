"""The options of ``init --kind backup``: where snapshots go, and the key that they are encrypted to."""

from __future__ import annotations

import os
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import unquote

import pyrage

from runbook.base import age_keys
from runbook.base.errors import UsageError
from runbook.base.files import flush_to_disk, sync_name
from runbook.base.redaction.typed import mask_input
from runbook.discovery.git_ignore import is_in_work_tree, keep_out_of_git
from runbook.discovery.output_file import NO_PLAN
from runbook.model.plan import StoreLocation
from runbook.planfile.locations import check_endpoint_url, check_store_url
from runbook.stores.bucket import with_shell_settings

DEFAULT_KEY_FILE = "backup.key"
_COLLECTORS = ("/var/lib/prometheus/node-exporter", "/var/lib/node_exporter/textfile_collector")
"""Where Debian's and Ansible's node_exporter read text files."""


@dataclass(frozen=True)
class Protection:
    """A complete setup. ``key`` is the file of the private key; None if only public keys were given."""

    store: StoreLocation
    key: Path | None
    recipients: tuple[str, ...]
    metrics: Path
    new_key: str = field(default="", repr=False)
    """The private key, if its file has yet to be written."""

    def options(self) -> list[str]:
        """Return the arguments that say the same again."""
        pairs = [("--store", self.store.url), ("--endpoint", self.store.endpoint), ("--region", self.store.region)]
        pairs += [("--key", str(self.key or "")), ("--metrics", str(self.metrics))]
        pairs += [("--recipient", recipient) for recipient in (self.recipients[:-1] if self.key else self.recipients)]
        return [word for pair in pairs if pair[1] for word in pair]

    def create(self) -> list[str]:
        """Create the new key, and the directories on this machine. Return warnings. Raises UsageError."""
        try:
            if self.store.url.startswith("file://"):
                Path(unquote(self.store.url.removeprefix("file://"))).mkdir(mode=0o700, parents=True, exist_ok=True)
            self.metrics.mkdir(parents=True, exist_ok=True)
            if not self.key:
                return []
            self.key.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            warnings = keep_out_of_git(self.key)
            if self.new_key:
                with open(os.open(self.key, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
                    file.write(f"# public key: {self.recipients[-1]}\n{self.new_key}\n")
                    file.flush()
                    flush_to_disk(file.fileno())
                sync_name(self.key)
        except OSError as error:
            message = f"cannot create {error.filename or self.key}: {error.strerror}"
            raise UsageError(message, reference="file-unwritable", facts=NO_PLAN, next=_HELP) from error
        return warnings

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
    store: StoreLocation, key: Path | None, recipients: tuple[str, ...], metrics: Path | None, beside: Path
) -> Protection:
    """Check the options, and fill in their defaults, ``beside`` the plan. Nothing is written. Raises UsageError."""
    if key or not recipients:
        key = _absolute(key or beside / DEFAULT_KEY_FILE)
    protection = Protection(normalize_store(store), key, recipients, _absolute(metrics or _choose_metrics(beside)))
    try:
        for recipient in recipients:
            age_keys.parse_recipient(recipient)
        if key is None:
            return protection
        if os.path.lexists(key):
            public = age_keys.public_key_of(key)
            return replace(
                protection, recipients=(*(recipient for recipient in recipients if recipient != public), public)
            )
        if key.name.startswith(("age1", "AGE-SECRET")):
            raise age_keys.NoKey("--key takes a file; give a public key with --recipient")
        if key.as_uri().startswith(f"{protection.store.url}/"):
            raise age_keys.NoKey(f"the private key {key} would be in every copy of the store: name another with --key")
    except (age_keys.NoKey, OSError) as error:
        raise UsageError(str(error), reference="identity-invalid", facts=NO_PLAN, next=_HELP) from error
    identity = pyrage.x25519.Identity.generate()
    return replace(protection, recipients=(*recipients, str(identity.to_public())), new_key=str(identity))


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
