"""The field managers of an object, and the marks that runbook leaves among them."""

from runbook.snapshots.etcd_files.objects.decoding import Json

RUNBOOK_MANAGER = "runbook"
REVERT_MARK: Json = {"f:reverting": {}}
"""No object has this field. runbook manages it from an update until the step for the managers has run."""


def managers_of(body: Json) -> list[Json]:
    """Return an object's managers. Without their times, objects of one shape share one call of kubectl."""
    entries = body["metadata"].get("managedFields") or ()
    return [{name: value for name, value in entry.items() if name != "time"} for entry in entries]


def is_pending(body: Json) -> bool:
    """Return True if runbook manages fields of an object."""
    return any(entry.get("manager") == RUNBOOK_MANAGER for entry in managers_of(body))
