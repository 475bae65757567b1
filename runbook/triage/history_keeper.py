"""Choose the member whose database a repair copies first, so that a recent deletion can still be undone."""

from runbook.control_plane.facts.copies.deletions import is_undo_window_closing
from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.triage.situation import Situation


def choose_history_keeper(situation: Situation) -> str:
    """Return the member whose database a repair should copy first; "" if none needs to, or none can."""
    cluster = situation.cluster
    usable = (
        member
        for member in cluster.members
        if member.data is MemberDataState.INTACT or (member.unread and not member.is_broken)
    )
    able = [
        member for member in usable if situation.disks(member).has_room_for_copy and not (member.bare or member.blamed)
    ]
    return max(able, key=lambda member: member.revision).name if able and is_undo_window_closing(cluster) else ""
