"""Whether the members' own data is older than a copy beside it, although a quorum runs or could start on it. Pure."""

from __future__ import annotations

import time

from runbook.sources.copies import lineage
from runbook.sources.copies.copy import CLOCKS_DIFFER, Copy
from runbook.sources.copies.ranking import Ranking, has_replaced
from runbook.survey.facts.etcd import Cluster


def was_saved_meanwhile(copy: Copy, serving: Copy) -> bool:
    """Return True for a backup that is ahead only because the members have gone on since their disks were read."""
    is_recent = copy.last_write >= max(serving.last_write, time.time() - CLOCKS_DIFFER)
    return is_recent and lineage.continues_its_log(copy, serving)


def unexplained(member: Copy, ranking: Ranking) -> tuple[str, ...]:
    """Return the copies of this cluster with writes that the members lack, though no restore has given these up."""
    sources = []
    for copy in ranking.newer_than(member):
        is_of_a_run = copy.abandoned or "/." in copy.source
        is_ours = lineage.have_one_uid(copy, member) and copy.misfits <= member.misfits
        was_given_up = member.obeyed or (
            member.is_restored
            and not lineage.fit_one_log(member, copy)
            and (member.raft.restored_at or has_replaced(member, copy))
        )
        if is_ours and not (is_of_a_run or was_given_up):
            sources.append(copy.source)
    return tuple(sources)


def against_a_start(c: Cluster, member: Copy, ranking: Ranking) -> str:
    """Return why the cluster needs a restore, and not only a start; "" if it may start on the members' data."""
    if c.quorum or not c.viable or any(m.silent for m in c.voting):  # a silent member may have the newer data
        return ""
    if ranking.chosen and ranking.chosen != member:
        return f"the members' data has gone back in time: {ranking.chosen.source} continues it"
    replaced = (copy for copy in ranking.newer if lineage.have_one_uid(copy, member) and not copy.misfits)
    if member.obeyed and any(copy.revision > member.revision for copy in replaced):
        return "the members' data was restored by hand, and a start would serve lower revisions than clients have seen"
    return ""
