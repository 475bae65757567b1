"""The way ``readdress``. Only a person knows whether the old address can come back, so it is never recommended."""

from dataclasses import replace

from runbook.base.text import listed
from runbook.control_plane.facts.cause import NEEDS_TO_RUN_API, NEEDS_TO_RUN_ETCD, Cure, Need
from runbook.control_plane.facts.causes.certificates import BY_HAND, WRONG_NAMES
from runbook.control_plane.facts.causes.member import PEER_URL_OUTDATED
from runbook.control_plane.facts.moved_hosts import OLD_ADDRESS_CAUSES, find_moved_hosts
from runbook.control_plane.facts.records.etcd import MemberFacts, list_names
from runbook.hosts.programs.identity import BY_KUBEADM
from runbook.hosts.programs.repair_files import describe_reset
from runbook.plan.repairs import Readdress, Renew
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule, Work, join_evidence
from runbook.triage.ways.snapshot import FromSnapshot
from runbook.triage.ways.survivor import FromSurvivor

_WHY_NOT = "it is better to give the host its old address back, if you can"


class MoveToNewAddress(WayRule):
    """Give the cluster the addresses that its hosts have."""

    id = Cure.READDRESS
    title = "move to the new address"
    open_if = "a control plane of kubeadm has a different address than its settings or the member list"
    lost = "nothing; if the move needs a restore, as with `survivor` or `snapshot`"
    needs = NEEDS_TO_RUN_ETCD | NEEDS_TO_RUN_API | {Need.SIGN, Need.STOP_SERVICES, Need.RESTART_KUBELET}

    def judge(self, situation: Situation) -> Way:
        cluster = situation.cluster
        moved = find_moved_hosts(situation.facts)
        if not moved:
            return self.rule_out("no control plane has a new address")
        if not cluster.stacked or cluster.setup != BY_KUBEADM:
            return self.rule_out("runbook can change the address only of a kubeadm control plane with stacked etcd")
        why = listed(f"{host.name} has {host.new} instead of {host.old}" for host in moved)
        situation = situation_after_move(situation)
        if reason := _reason_to_restore(situation):
            way = _choose_best_restore(situation)
            if not way.open:
                return self.rule_out(f"the move needs a restore, because {reason}, but {way.why}")
            data = "the members' own data" if way.source == cluster.survivor else "the best copy"
            why += f"; {reason}, so the plan restores {data}"
            return replace(way, id=self.id, rank=Rank.BEST_OFFER, why=why, why_not=_WHY_NOT)
        if blockers := [
            problem for member in _find_moved_members(situation) for problem in situation.blockers(member, self.needs)
        ]:
            return self.rule_out(f"the host would fail at its new address too: {join_evidence(blockers)}")
        outage = "none for etcd" if cluster.voters > 1 else "until the control plane has started again"
        return self.offer(Rank.BEST_OFFER, why, outage=outage, why_not=_WHY_NOT)

    def plan_work(self, situation: Situation) -> Work:
        moved = {host.name: host for host in find_moved_hosts(situation.facts)}
        situation = situation_after_move(situation)
        work = Work()
        if _reason_to_restore(situation):
            return FromSurvivor().plan_work(situation)
        staying = [member for member in situation.cluster.voting_members if member.name not in moved]
        if staying and not any(member in situation.cluster.healthy_voters for member in staying):
            return Work(
                by_hand=[
                    (f"the repair needs {list_names(staying)}: get etcd working there, and name each host with --host")
                ]
            )
        for member in _find_moved_members(situation):
            process = situation.process(member)
            expired = situation.faults_cured_by(member, Cure.RENEW)
            obstacles = [problem.remedy for problem in expired if BY_HAND in problem.details]
            obstacles += situation.obstacles(member, self.needs, [Cure.RENEW])
            if member.is_broken or member.learner or process.is_fenced:
                join = (
                    f"after {describe_reset(member.node.paths.data_dir)}; "
                    f"then write a repair plan with `replace: {member.name}` and its new address"
                )
                obstacles = [f"{member.name} needs new data, and can only join {join}" if staying else _NO_DATA]
            elif process.moved_manifest:
                obstacles.append(
                    f"move {process.moved_manifest} back to {member.node.paths.manifests} on {member.name}"
                )
            elif process.config_file and not moved[member.name].is_edited:
                obstacles.append(f"write the new address into {process.config_file} on {member.name}")
            work.by_hand += obstacles
            if not obstacles:
                if expired:
                    work.repairs.insert(0, Renew(member.name, files_only=True))
                work.repairs.append(Readdress(member.name, old_address=moved[member.name].old))
        return work


_NO_DATA = "the host needs other data too: write a restore plan with its new address and `spec.restore.readdress`"


def _find_moved_members(situation: Situation) -> list[MemberFacts]:
    moved = {host.name for host in find_moved_hosts(situation.facts)}
    return [member for member in situation.cluster.members if member.name in moved]


def _reason_to_restore(situation: Situation) -> str:
    """Return why the moved members cannot simply start on their data; "" if they can."""
    cluster = situation.cluster
    movers = _find_moved_members(situation)
    if cluster.needs_restore:
        return cluster.needs_restore
    missing = [member for member in cluster.voting_members if member.is_broken or member in movers]
    if cluster.voters > 1 and not cluster.has_quorum and len(missing) > cluster.spare_voters:
        return "only a quorum can change the member list"
    return ""


def _choose_best_restore(situation: Situation) -> Way:
    """Return the restore of the best disk, or of a backup that is proven to be newer."""
    from_disk = FromSurvivor().judge(situation)
    from_backup = FromSnapshot().judge(situation)
    if from_disk.open and from_backup.rank is Rank.BEST_RESTORE:
        return from_backup
    return from_disk


def situation_after_move(situation: Situation) -> Situation:
    """Return the situation without the problems that the move cures, and without their consequences."""
    moved = {host.name for host in find_moved_hosts(situation.facts)}
    causes = (*OLD_ADDRESS_CAUSES, WRONG_NAMES, PEER_URL_OUTDATED)
    cured = [problem for problem in situation.analysis.problems if problem.host in moved and problem.cause in causes]
    return situation.without(cured)
