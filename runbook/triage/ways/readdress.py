"""The way ``readdress``. Only a person knows whether the old address can come back, so it is never recommended."""

from __future__ import annotations

from dataclasses import replace

from runbook.base.text import listed
from runbook.cluster.identity import BY_KUBEADM
from runbook.cluster.repair_files import RESET
from runbook.model.repairs import Readdress, Renew
from runbook.survey.cause import TO_RUN_API, TO_RUN_ETCD, Cure, Need
from runbook.survey.causes.certificates import BY_HAND, WRONG_NAMES
from runbook.survey.causes.member import PEER_URL_OUTDATED
from runbook.survey.facts.etcd import Member, names
from runbook.survey.moved_hosts import OF_OLD_ADDRESS, moved_hosts
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayOut, Work, said
from runbook.triage.ways.snapshot import FromSnapshot
from runbook.triage.ways.survivor import Survivor

_WHY_NOT = "if the old address can come back, that is the better cure"


class MoveToNewAddress(WayOut):
    """Give the cluster the addresses that its hosts have."""

    id = Cure.READDRESS
    title = "move to the new address"
    open_if = "a control plane of kubeadm has another address than its settings or the member list"
    lost = "nothing; if the move needs a restore, as with `survivor` or `snapshot`"
    needs = TO_RUN_ETCD | TO_RUN_API | {Need.SIGN, Need.STOP_SERVICES, Need.RESTART_KUBELET}

    def judge(self, s: Situation) -> Way:
        c = s.cluster
        moved = moved_hosts(s.facts)
        if not moved:
            return self.closed("no control plane has a new address")
        if not c.stacked or c.setup != BY_KUBEADM:
            return self.closed("runbook moves only kubeadm's stacked control plane")
        why = listed(f"{one.name} has {one.new} instead of {one.old}" for one in moved)
        s = once_moved(s)
        if reason := _reason_to_restore(s):
            way = _best_restore(s)
            if not way.open:
                return self.closed(f"the move needs a restore, because {reason}, but {way.why}")
            data = "the members' own data" if way.source == c.survivor else "the best copy"
            why += f"; {reason}, so the plan restores {data}"
            return replace(way, id=self.id, rank=Rank.BEST_OFFER, why=why, why_not=_WHY_NOT)
        if found := [one for m in _movers(s) for one in s.blockers(m, self.needs)]:
            return self.closed(f"the host would fail at its new address too: {said(found)}")
        outage = "none for etcd" if c.voters > 1 else "until the control plane has started again"
        return self.opened(Rank.BEST_OFFER, why, outage=outage, why_not=_WHY_NOT)

    def work(self, s: Situation) -> Work:
        moved = {one.name: one for one in moved_hosts(s.facts)}
        s = once_moved(s)
        work = Work()
        if _reason_to_restore(s):
            return Survivor().work(s)
        staying = [m for m in s.cluster.voting if m.name not in moved]
        if staying and not any(m in s.cluster.sound for m in staying):
            return Work(by_hand=[f"first let {names(staying)} serve, and name them with --host: the repair needs them"])
        for m in _movers(s):
            process = s.process(m)
            expired = s.cured(m, Cure.RENEW)
            obstacles = [one.remedy for one in expired if BY_HAND in one.details]
            obstacles += s.obstacles(m, self.needs, [Cure.RENEW])
            if m.broken or m.learner or process.is_fenced:
                join = f"after {RESET}; then write a repair plan with `replace: {m.name}` and its new address"
                obstacles = [f"{m.name} needs new data, and can only join {join}" if staying else _NO_DATA]
            elif process.moved_manifest:
                obstacles.append(f"move {process.moved_manifest} back to {m.node.paths.manifests} on {m.name}")
            elif process.config_file and not moved[m.name].is_edited:
                obstacles.append(f"write the new address into {process.config_file} on {m.name}")
            work.by_hand += obstacles
            if not obstacles:
                if expired:
                    work.repairs.insert(0, Renew(m.name, files_only=True))
                work.repairs.append(Readdress(m.name, old_address=moved[m.name].old))
        return work


_NO_DATA = "the host needs other data too: write a restore plan with its new address and `spec.restore.readdress`"


def _movers(s: Situation) -> list[Member]:
    moved = {one.name for one in moved_hosts(s.facts)}
    return [m for m in s.cluster.members if m.name in moved]


def _reason_to_restore(s: Situation) -> str:
    """Return why the moved members cannot simply start on their data; "" if they can."""
    c = s.cluster
    movers = _movers(s)
    if c.needs_restore:
        return c.needs_restore
    missing = [m for m in c.voting if m.broken or m in movers]
    if c.voters > 1 and not c.quorum and len(missing) > c.spare:
        return "only a quorum can change the member list"
    return ""


def _best_restore(s: Situation) -> Way:
    """Return the restore of the best disk, or of a backup that is proven to be newer."""
    from_disk = Survivor().judge(s)
    from_backup = FromSnapshot().judge(s)
    if from_disk.open and from_backup.rank is Rank.BEST_RESTORE:
        return from_backup
    return from_disk


def once_moved(s: Situation) -> Situation:
    """Return the situation without the problems that the move cures, and without their consequences."""
    moved = {one.name for one in moved_hosts(s.facts)}
    causes = (*OF_OLD_ADDRESS, WRONG_NAMES, PEER_URL_OUTDATED)
    cured = [one for one in s.analysis.problems if one.host in moved and one.cause in causes]
    return s.without(cured)
