"""The way ``restart``. It needs evidence that it helps: a root cause that a start cures."""

from __future__ import annotations

from runbook.base.text import plural
from runbook.model.repairs import Restart
from runbook.model.services import API_AND_CONTROLLERS, ETCD
from runbook.survey.cause import TO_RUN_API, TO_RUN_ETCD, Cure, Need, Problem
from runbook.survey.causes.quorum import keeps_etcd_down
from runbook.survey.facts.etcd import Member, names
from runbook.survey.facts.kubelet import KUBELET, RUNTIME
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayOut, Work, entry, said


class RestartStopped(WayOut):
    """Start what is stopped, on its own data."""

    id = Cure.RESTART
    title = "restart what is stopped"
    open_if = "a start cures a root cause, such as a stopped kubelet, and a quorum can form"
    needs = TO_RUN_ETCD | TO_RUN_API | {Need.STOP_SERVICES}

    def judge(self, s: Situation) -> Way:
        c = s.cluster
        if c.runs_elsewhere:
            return self.closed("members that run were not named, so it is unknown what the cluster needs")
        if unread := _to_read(s):
            why = f"a restore is needed, but {names(unread)} could not be read, and may have the newest data"
            return self.opened(Rank.REPAIR, why, outage="until the restore", remark=why)
        if not c.viable:
            return self.closed(f"a quorum needs {plural(c.majority, 'member')} with data, and fewer are left")
        if s.needs_new_member_list:
            return self.closed("no quorum can form with this member list")
        helped = [m for m in s.hosts if _reasons(s, m)]
        if not helped:
            return self.closed("nothing shows that a restart would help")
        failing = (m for m in c.voting if any(one.is_fault and _stays(one) for one in s.on(m)))
        stuck = [m for m in failing if m not in helped]
        if not c.quorum and sum(m.broken or m in stuck for m in c.voting) > c.spare:
            return self.closed(f"no quorum can form without {names(stuck)}, where a restart does not help")
        outage = "none for etcd" if c.quorum else f"until {c.majority} of {c.voters} members run, then about a minute"
        if sum(m.serves for m in c.voting) < 3 and any(m.serves and s.process(m).forces_new_cluster for m in helped):
            outage = "while etcd restarts without that flag"
        why = said(one for m in helped for one in _reasons(s, m))
        return self.opened(Rank.OFFER if c.needs_restore else Rank.REPAIR, why, outage=outage, why_not=c.needs_restore)

    def work(self, s: Situation) -> Work:
        """Return the entries. If a quorum first needs a person's work, there is none: the run could not be verified."""
        c = s.cluster
        stopped = _to_read(s) or [m for m in s.hosts if _reasons(s, m)]
        waiting = [m for m in stopped if s.obstacles(m, self.needs)]
        able = [m for m in c.voting if not (m.broken or s.obstacles(m, TO_RUN_ETCD) or m in waiting)]
        too_early = waiting and not c.quorum and len(able) < c.majority
        ready = [] if too_early else [m for m in stopped if m not in waiting]
        obstacles = [work for m in waiting for work in s.obstacles(m, self.needs)]
        return Work([entry(Restart, s, m) for m in ready], obstacles)


def _stays(problem: Problem) -> bool:
    """Return True for what keeps etcd down on a host that is not restarted. A renewal comes before the restart."""
    return keeps_etcd_down(problem) and Cure.RENEW not in problem.cured_by


def _to_read(s: Situation) -> list[Member]:
    """Return the silent members that may have writes which a restore from the other disks would lose."""
    c = s.cluster
    if (c.viable and not s.needs_new_member_list) or c.complete:
        return []
    return [m for m in c.members if m.silent and not (m.broken or m.serves or c.failed_login(m))]


def _reasons(s: Situation, m: Member) -> list[Problem]:
    """Return the faults that a restart of this host cures. Its other services cannot start before etcd serves."""
    process = s.process(m)
    if m.broken or process.is_fenced or m in s.held_back or s.blockers(m, RestartStopped.needs):
        return []
    found = s.cured(m, Cure.RESTART)
    if KUBELET in process.stopped_daemons and s.blockers(m, {Need.RESTART_KUBELET}):  # it would end again
        found = [one for one in found if process.unit and one.service == ETCD]
    if not m.node.is_member:
        return found if s.cluster.quorum else []
    if m.serves and not m.learner:
        return found
    beside_etcd = (*API_AND_CONTROLLERS, KUBELET, RUNTIME) if process.unit else API_AND_CONTROLLERS
    return [one for one in found if one.service not in beside_etcd]
