"""The edits that a restore makes to the restored objects, as findings and the journal have them: without any value."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Any

from runbook.base.plain_data import from_plain, to_plain
from runbook.base.untrusted import ParseError

VOLUMES, JOBS, CRON_JOBS = "persistentvolumes", "jobs", "cronjobs"
PROTECTS = "protects"
"""In the first line of a journal, and in the line that begins a late rollback: it has the steps that edit objects."""
EDITS_FILE = "edits"
"""In the generation's directory on each member's host: the edited objects, as transactions for etcdctl."""
UNWRITTEN_FILE = "edits.unwritten"
"""Beside it, on the host that has written them: the numbers of the transactions that etcd did not apply."""


class EditReason(StrEnum):
    """Why an object is edited."""

    RETAINED_SINCE = "retained-since"
    CLAIM_MISSING = "claim-missing"
    CLAIM_REPLACED = "claim-replaced"
    CLAIM_TERMINATING = "claim-terminating"
    NAMESPACE_TERMINATING = "namespace-terminating"
    OWNERS_GONE = "owners-gone"
    JOB_FINISHED = "job-finished"
    SCHEDULED_SINCE = "scheduled-since"


class DoubtReason(StrEnum):
    """Why it is unknown whether an object needs an edit."""

    UNREADABLE = "unreadable"
    """It cannot be decrypted or decoded, in the restored or in the replaced data."""
    GONE = "gone"
    """The replaced data lacks it."""
    UNFINISHED = "unfinished"
    """A Job has made progress since the snapshot, but has not finished."""
    PROGRESSED = "progressed"
    """A workflow or a single pod has made progress since the snapshot. These are never edited."""
    NOT_COMPARED = "not-compared"
    """The replaced data could not be read, or there is none."""


@dataclass(frozen=True)
class Edit:
    """One edited object. ``was`` and ``becomes`` are a reclaim policy, the state of a Job, or a time."""

    kind: str
    namespace: str
    name: str
    reason: EditReason
    was: str
    becomes: str
    pods: int = 0
    """How many of a Job's pods are marked as ended."""
    transactions: tuple[int, ...] = ()
    """The numbers of the transactions that write the object and its pods."""
    cuts_off_run: bool = False
    """The CronJob was running a Job that the snapshot lacks. With the edit, Kubernetes does not start that again."""

    @property
    def object_name(self) -> str:
        """KIND/[NAMESPACE/]NAME."""
        return "/".join(filter(None, (self.kind, self.namespace, self.name)))


@dataclass(frozen=True)
class Doubt:
    """Objects of one kind that are left as they are, although they may do harm. ``names`` are the first of them."""

    kind: str
    reason: DoubtReason
    count: int
    names: tuple[str, ...]


@dataclass(frozen=True)
class ChosenEdits:
    """All edits of a run. ``sha256`` is that of :data:`EDITS_FILE`, and "" without edits."""

    edits: tuple[Edit, ...] = ()
    doubts: tuple[Doubt, ...] = ()
    sha256: str = ""
    compared_with: str = ""
    """The member whose data showed what has happened since the snapshot; "" if none did."""
    failure: str = ""
    """Why the restored data could not be examined at all."""
    idle: tuple[str, ...] = ()
    """The CronJobs that are not due, and so can repeat no run, each as KIND/NAMESPACE/NAME."""

    @property
    def transaction_count(self) -> int:
        """The number of transactions in :data:`EDITS_FILE`."""
        return max((number for edit in self.edits for number in edit.transactions), default=0)

    def select_unwritten(self, failed_transactions: Collection[int]) -> list[Edit]:
        """Return the edits that are not in etcd, or only in part."""
        failed = set(failed_transactions)
        return [edit for edit in self.edits if not edit.transactions or failed.intersection(edit.transactions)]

    def with_unwritten(self, promised: Sequence[Edit]) -> ChosenEdits:
        """Add those of the promised edits that are missing here. No transaction writes them."""
        known = {(edit.object_name, edit.becomes) for edit in self.edits}
        missing = [replace(edit, transactions=()) for edit in promised if (edit.object_name, edit.becomes) not in known]
        return replace(self, edits=(*self.edits, *missing))

    def to_stored(self) -> dict[str, Any]:
        """Return plain data for the journal, and for JSON."""
        return dict(to_plain(self))

    @staticmethod
    def from_stored(stored: Mapping[str, Any]) -> ChosenEdits:
        """Read what :meth:`to_stored` has returned. Other keys are passed over."""
        try:
            chosen: ChosenEdits = from_plain(ChosenEdits, dict(stored), [])
        except ParseError:
            return ChosenEdits(failure="the journal's list of edits cannot be read")
        return chosen


NO_EDITS = ChosenEdits()
EDITS_TO_BE_CHOSEN = ChosenEdits(sha256="$EDITS_SHA256")
"""What a preview has in place of the edits."""
