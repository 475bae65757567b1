"""The key with which ``save`` and ``push`` sign. A key that cannot be read must not cost a backup."""

from dataclasses import dataclass

from runbook.base.errors import NextStep, Refused, UsageError
from runbook.base.pasting import format_command
from runbook.base.sshsig import Key, load_key, public_keys, public_text
from runbook.plan.backup_plan import Backup
from runbook.plan.file.sources import store_file_url
from runbook.plan.snapshot_url import accepting_unsigned
from runbook.snapshots.stores.sidecar import Sidecar


def list_signers(backup: Backup) -> tuple[str, ...]:
    """Return the public keys for a plan that is derived from this one. A backup plan need not list its own key."""
    key = Signing.from_plan(backup).key
    return (*backup.signed_by, public_text(key)) if key and not _is_listed(key, backup) else backup.signed_by


def _is_listed(key: Key, backup: Backup) -> bool:
    return key.public_key() in public_keys(backup.signed_by)


def load_key_for_log(backup: Backup) -> Key | None:
    """Return the key for log shipping; None if the plan does not sign. Raises UsageError.

    Log shipping does not go on without the key. Its unsigned log would block ``?latest``, and it and a follower that
    has the key would take new bases in turn for ever.
    """
    signing = Signing.from_plan(backup)
    if not signing.trouble:
        return signing.key
    save = format_command(t"runbook snapshot save {backup.file}")
    raise UsageError(
        signing.trouble,
        reference="signing-key-invalid",
        facts="no log is shipped",
        meaning=(
            "put the key back, or ship the log from the machine that has it. If the key is lost, create another, and "
            "add its public key to signedBy in the backup plan and in your restore plans, or they refuse the new data"
        ),
        next=(NextStep(save, "stores an unsigned snapshot meanwhile"),),
    )


@dataclass(frozen=True)
class Signing:
    """The plan's signing key, or the ``trouble`` with it. A plan that does not sign has neither."""

    key: Key | None = None
    trouble: str = ""
    distrust: str = ""
    """Why the plan's own ``signedBy`` refuses what is stored with this key, or without one; "" if it does not."""

    @classmethod
    def from_plan(cls, backup: Backup | None) -> Signing:
        """Read the key that the plan names."""
        if not backup:
            return cls()
        try:
            key = load_key(backup.sign) if backup.sign else None
        except UsageError as error:
            return cls(trouble=error.message)
        if not backup.signed_by or (key and _is_listed(key, backup)):
            return cls(key)
        if not key:
            return cls(distrust=f"{backup.file} has spec.signedBy, but spec.sign names no key")
        return cls(key, distrust=f"spec.signedBy in {backup.file} lacks the key in {backup.sign}: {public_text(key)}")

    def find_distrust(self, facts: str) -> Refused | None:
        """Return the error for data that was stored, but that the plan's own ``signedBy`` refuses."""
        if not self.distrust:
            return None
        meaning = (
            "your restore plans refuse the new data as forged. Put the right signing key back. If you have replaced "
            "the key on purpose, add its public key to signedBy in the backup plan and in your restore plans"
        )
        return Refused(self.distrust, reference="signing-key-untrusted", facts=facts, meaning=meaning)

    def find_shortfall(self, store_url: str, stored: Sidecar) -> Refused | None:
        """Return the error for a snapshot that was stored without the signature that its plan asks for."""
        if stored.signature or not self.trouble:
            return self.find_distrust(f"the snapshot was stored as {stored.name}")
        source = accepting_unsigned(store_file_url(store_url, stored.name))
        restore = format_command(t"runbook run RESTORE_PLAN --snapshot {source}")
        return Refused(
            self.trouble,
            reference="snapshot-stored-unsigned",
            facts=f"the snapshot was stored as {stored.name}, without a signature",
            meaning=(
                "a plan that requires the signature refuses ?latest until the store has newer signed data, "
                "so take the next snapshot where the signing key is"
            ),
            next=(NextStep(restore, "only if you need to restore this snapshot. RESTORE_PLAN is your restore plan"),),
        )
