"""Which warnings about a source say that newer data may exist, and where."""

from collections.abc import Mapping
from typing import Any

from runbook.base.text import listed
from runbook.plan.finding import Rank
from runbook.snapshots.sources import newer_copies

UNSEARCHED = "folders-unsearched"
NEWER_DATA_PLACES = {
    "newer-log": "in the store's shipped log",
    "newer-suspect": "in a suspect snapshot",
    "newer-deltas": "in another tool's delta files",
    "newer-copy": "perhaps in another backup",
    "backups-unread": "perhaps in a backup that was not read",
    "newer-faulty": "in a faulty backup",
    UNSEARCHED: "perhaps in a place that was not searched",
    "later-release": "in files of a later release",
    "behind": "in another member's log",
    "passed-over": "on another member's disk",
    "given-up": "on the other side of a split brain",
    "other-history": "perhaps on a member that has diverged",
}
"""Where newer data is, by the ID of the warning or note about the choice of the source."""


def locate_newer_data(data: Mapping[str, Any]) -> str:
    """Return where the newer data is that a warning with this data is about; "" for any other warning."""
    if "end" in data and "hosts" in data:
        return f"on the disks of {listed(data['hosts'])}, which wrote after the log's end"
    if "newer_copies" in data:
        return f"in {newer_copies.name_copies(data['newer_copies'])}"
    if "beside" in data:
        return f"in the running etcd on {data['beside']}"
    if data.get("empty"):
        return ""
    return NEWER_DATA_PLACES.get(data.get("id") or data.get("note", ""), "")


def rank_source_warning(data: Mapping[str, Any]) -> Rank:
    """Return the rank of a warning about how the source was chosen or built."""
    if data.get("id") == "several-clusters":
        return Rank.OTHER_CLUSTER
    return Rank.NEWER_DATA if locate_newer_data(data) else Rank.DATA
