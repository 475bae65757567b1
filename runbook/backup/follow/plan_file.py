"""Notice that the follower's plan has changed. The follower runs for months, and nobody remembers to restart it."""

from runbook.backup.signing import load_key_for_log
from runbook.base.errors import RunbookError, UsageError
from runbook.hosts.connecting import find_missing_login_files
from runbook.plan.backup_plan import Backup
from runbook.plan.file.load import load_backup
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.registry import open_store


class PlanChanged(Exception):
    """The work that was begun under the previous plan must end."""


def require_followable(backup: Backup) -> None:
    """Raise UsageError if this plan cannot be followed."""
    if not backup.recipients:
        raise UsageError(f"{backup.file}: spec.encrypt.recipients is empty", reference="follow-needs-recipients")
    if backup.store.url.startswith("host://"):
        raise UsageError(f"{backup.file}: spec.store.url is {backup.store.url}", reference="follow-store-on-host")


class WatchedPlanFile:
    """``backup`` is the last usable plan. ``fault`` says why the file has none now, or is ""."""

    def __init__(self, backup: Backup) -> None:
        self.backup = backup
        self.fault = ""
        self._can_change = backup.file.is_file()  # a pipe can be read only once

    def has(self, backup: Backup) -> bool:
        """Return True if the file has exactly this plan now. Any thread may ask."""
        try:
            return not self._can_change or backup.file.read_bytes() == backup.text
        except OSError:
            return False

    def refresh(self) -> None:
        """Read the file again. Raises PlanChanged if it has another usable plan, which is then ``backup``."""
        self.fault = ""
        if self.has(self.backup):
            return
        try:
            changed, _ = load_backup(self.backup.file)
            require_followable(changed)
            open_store(changed.store, None)
            load_key_for_log(changed)
        except RunbookError as error:
            self.fault = error.message
        except StoreTrouble as error:
            self.fault = str(error)
        else:
            if not find_missing_login_files(changed.hosts):
                self.backup = changed
                raise PlanChanged
            self.fault = "a file that it names for the SSH login is missing"
