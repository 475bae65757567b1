"""The way ``survivor``."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import Cluster, Data, Member, names
from runbook.triage.situation import Situation
from runbook.triage.way import Loss, Rank, Way, said
from runbook.triage.ways.restoring import Restore, after, blockers, passed_over, with_option
from runbook.triage.young_log import LACKS_WRITES


class Survivor(Restore):
    """Restore the best data that is left on the members' disks."""

    id = Cure.SURVIVOR
    title = "restore a survivor's data"
    open_if = "quorum or most members' data is lost, and a database is left, also without its log or set aside"
    lost = "[at most the last writes](../incident.md#recover-from-lost-quorum), or those since it was set aside"

    def choose(self, s: Situation) -> Way:
        c = s.cluster
        if c.serves_its_data and not c.log_lacks_writes:
            return self.closed("the cluster has quorum, and serves this data already")
        if not (c.survivor or c.other_source):
            return self.closed("no usable database was found on the members' disks")
        if c.disputed:
            return self.closed("the members have different data, and no majority shows which is right")
        if found := blockers(s):
            return self.closed(f"a restored member would fail too: {said(found)}")
        return self._open_with_best_disk(s)

    def _open_with_best_disk(self, s: Situation) -> Way:
        c = s.cluster
        if c.other_source:
            source = c.other_source.url
            what = c.other_source.what
            loses = c.other_source.loses
            losses = after(c.other_source.revision)
            later = passed_over(c)
        else:
            source = c.survivor
            what = "the freshest disk that is left"
            loses, losses = _loss(c)
            later = ""
        if c.quorum and source.startswith("member://"):
            source = with_option(source, "force=true")
        state, why_needless = self._describe_need(s)
        later = why_needless or later
        why = f"{state}; {what} can restore the cluster"
        way = self.restoring(c, Rank.OFFER if later else Rank.RESTORE, why, source, loses, losses, later)
        remarks = [state] if s.is_deadlocked or c.serves_its_data or c.needs_restore else []
        if c.viable and s.needs_new_member_list:
            remarks.append("without a quorum, only a restore can correct the member list")
        if c.other_source:
            remarks.append(f"the source is {what.removesuffix(',')}")
        way = replace(way, remark="; ".join(remarks))
        return way if c.other_source or c.alarms else with_last_writes(way, c.members)

    def _describe_need(self, situation: Situation) -> tuple[str, str]:
        """Return what the restore cures, and why it may not be needed yet; "" if it is needed."""
        cluster = situation.cluster
        evidence = said(fault for fault in situation.faults if self.id in fault.cured_by)
        if situation.is_deadlocked:
            return f"{evidence}, and keeps {names(situation.held_back)} from starting", ""
        if cluster.serves_its_data and not cluster.cannot_grow:
            return LACKS_WRITES, "it is needed only before a host joins"
        if cluster.needs_restore:
            return cluster.needs_restore, ""
        if cluster.serves_its_data:
            return f"{names(cluster.broken)} cannot join: {LACKS_WRITES}", ""
        if cluster.viable and not situation.needs_new_member_list:
            return "the cluster has no quorum", "it is needed only if no majority can come back"
        return evidence, ""


def with_last_writes(way: Way, sources: Sequence[Member]) -> Way:
    """Add what is lost if one of the members whose data is restored still takes writes."""
    serving = [m for m in sources if m.serves]
    if not serving:
        return way
    late_writes = f"etcd still serves on {names(serving)}, so you also lose new writes that arrive during the run"
    revision = min(m.revision for m in serving)
    return replace(way, loses=f"{way.loses}; {late_writes}", losses=(*way.losses, *after(revision)))


def _loss(c: Cluster) -> tuple[str, tuple[Loss, ...]]:
    if c.newer_than(c.survivor):
        return "writes that the members' disks lack", ()
    ran = [m for m in c.voting if m.started]
    if c.complete and c.passed_over.names:
        return "no write that a majority has acknowledged", ()
    if c.complete:
        return "no acknowledged write: a majority of the logs is intact", ()
    if len(ran) < len(c.voting) and all(m.data is Data.INTACT for m in ran):
        return "no acknowledged write: the log of every member that has ever run is intact", ()
    if cut := [m for m in c.members if m.fault == "log-damaged"]:
        loses = f"writes after the damage in the log of {names(cut)}, unless another member's log has them"
        return loses, (Loss("after-log-damage", tuple(m.name for m in cut)),)
    return "writes that only the lost members had; none if the survivor was up to date", ()
