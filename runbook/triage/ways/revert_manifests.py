"""The way ``revert-manifests``. It is recommended only on evidence that a manifest is why a pod fails."""

from collections.abc import Iterator

from runbook.base.text import duration, listed
from runbook.control_plane.facts.cause import Cure, Layer, Need, Problem
from runbook.control_plane.facts.causes import exits, services
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.services import FormerManifest, FormerManifestChoice
from runbook.hosts.programs.tested_versions import parse_numbers
from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, COMPONENTS, ETCD
from runbook.triage.situation import Situation
from runbook.triage.way import ONLY_EDITS, Rank, Way, WayRule

RECENT_SECONDS = 86_400
"""Seconds for which an edit or an upgrade counts as the likely cause of a failure."""
_CAUSED_BY_MANIFEST = (
    *(services.MANIFEST_MISSING, services.MANIFEST_REFUSED, services.NO_HOST_NETWORK, services.PROBE_FAILS),
    *(services.DATA_DIRECTORY_CHANGED, exits.FLAG_INVALID, exits.VERSION_MISMATCH),
)
_NOT_CURED_BY_REVERT = (
    *(services.MANIFEST_COPY, services.MANIFEST_NOT_APPLIED, services.SANDBOX_IMAGE_MISSING, services.NO_CONTAINER),
    exits.LOGS_ERRORS,
)
"""The last two are also what a sound pod shows in its first minute."""


class RevertToFormer(WayRule):
    """Put back the last manifests that can have worked. ``triage/former_manifests.py`` finds them."""

    id = Cure.REVERT
    title = "put the earlier manifests back"
    open_if = "a static pod fails after an edit, or an upgrade is half done, and an earlier manifest fits the host"
    needs_members = False

    def judge(self, situation: Situation) -> Way:
        revertible = find_hosts_to_revert(situation)
        if not revertible:
            searched = [(host.name, host.former) for host in situation.facts.hosts if host.former]
            if not searched:
                return self.rule_out("nothing shows that a changed manifest has caused a failure")
            refused = "; ".join(f"on {name}, {why}" for name, former in searched for why in former.refused)
            return self.rule_out(
                refused
                or "no earlier version of the manifest was found; add --snapshot to search a backup's bundle too"
            )
        why = "; ".join(
            f"{host.name} can go back to {listed(map(_describe_manifest, former.chosen))}"
            for host, former in revertible
        )
        outage = "each of these hosts' API servers is down for about a minute, one after the other"
        if _is_down(situation):
            outage = "the cluster stays down at least until the manifests are back"
        if choice := "; ".join(
            f"on {host.name}, {former.other_data}" for host, former in revertible if former.other_data
        ):
            loses = "the writes that only the other directory has"
            why_not = "you must choose between the two directories"
            return self.offer(Rank.BEST_OFFER, choice, outage=outage, loses=loses, why_not=why_not)
        if doubt := situation.cluster.needs_restore or next(_find_doubts(situation, revertible), ""):
            return self.offer(Rank.BEST_OFFER, why, outage=outage, why_not=doubt)
        return self.offer(Rank.REPAIR, why, outage=outage, loses=ONLY_EDITS, remark=why)


def _is_down(situation: Situation) -> bool:
    """Return True if no API server can serve. One that was not asked may."""
    if not situation.cluster.has_quorum:
        return True
    failing_hosts = {host.name for host in situation.facts.hosts if situation.facts.works(host, API_SERVER) is False}
    api_hosts = {member.name for member in situation.hosts if member.node.is_api_host}
    return bool(api_hosts) and api_hosts <= failing_hosts


def find_hosts_to_revert(situation: Situation) -> list[tuple[HostFacts, FormerManifestChoice]]:
    """Return the hosts with former manifests. One whose etcd is down comes first, because the others may need it."""
    revertible = [(host, host.former) for host in situation.facts.hosts if host.former and host.former.chosen]
    return sorted(revertible, key=lambda pair: situation.facts.works(pair[0], ETCD) is not False)


def find_manifest_faults(situation: Situation, host: HostFacts) -> list[Problem]:
    """Return the faults of a host that a former manifest may cure, unless another way's plan cures them all."""
    problems = [
        problem
        for problem in situation.analysis.problems
        if problem.host == host.name and may_blame_manifest(problem, host)
    ]
    problems = [problem for problem in problems if situation.analysis.is_root(problem) or blames_manifest(problem)]
    if all(problem.cured_by and not problem.prevents for problem in problems):
        return []
    return sorted(problems, key=lambda problem: COMPONENTS.index(problem.service))


def version_before_upgrade(situation: Situation) -> str:
    """Return the version of Kubernetes from which an unfinished upgrade has started; "" if none is left to undo.

    Once kubeadm-config has the new version, the way leads forward: `kubeadm upgrade node` on the other hosts.
    """
    versions = sorted(filter(parse_numbers, _versions_in_use(situation, API_SERVER)), key=parse_numbers)
    first = situation.facts.kubeadm_version or "".join(versions[:1])
    return first if versions and parse_numbers(first) < parse_numbers(versions[-1]) else ""


def _describe_manifest(manifest: FormerManifest) -> str:
    place = manifest.path if manifest.is_on_host else f"{manifest.component}.yaml in the bundle {manifest.path}"
    version = f"{manifest.version}, " if manifest.version != manifest.present_version else ""
    return f"{place} ({version}saved {duration(max(0, manifest.saved_ago))} ago)"


def _find_doubts(situation: Situation, revertible: list[tuple[HostFacts, FormerManifestChoice]]) -> Iterator[str]:
    """Yield why a program should not take this way by itself."""
    cluster = situation.cluster
    cured = [problem for host, _ in revertible for problem in find_manifest_faults(situation, host)]
    if not any(problem.is_fault for problem in cured):
        yield "these pods work, so you can also finish the upgrade, or correct the manifest"
    with_etcd = {
        host.name for host, former in revertible if any(manifest.component == ETCD for manifest in former.chosen)
    }
    names = {host.name for host, _ in revertible}
    for fault in situation.faults:
        if fault in cured:
            continue
        is_inside = fault.host in names and fault.cause.layer < Layer.CLIENT and Cure.RESTART not in fault.cured_by
        may_be_of_etcd_manifest = cluster.no_plan and with_etcd and not fault.host
        if (is_inside or Need.TRUST_DATA in fault.prevents) and not may_be_of_etcd_manifest:
            yield f"another fault comes first: {fault.id}"
    able = [
        member
        for member in cluster.voting_members
        if member.name in with_etcd or (not member.is_broken and (member.answers or member.name in names))
    ]
    if not cluster.has_quorum and len(able) < cluster.majority:
        yield "etcd would still have no quorum"
    for host, former in revertible:
        yield from _find_doubts_on_host(situation, host, former)


def _find_doubts_on_host(situation: Situation, host: HostFacts, former: FormerManifestChoice) -> Iterator[str]:
    faults = (problem for problem in find_manifest_faults(situation, host) if problem.is_fault)
    if any(not blames_manifest(fault) and not was_edited(fault, host) for fault in faults):
        yield f"the manifest on {host.name} has not changed in the last day, so the cause may be elsewhere"
    for manifest in former.chosen:
        in_use = (
            manifest.present_version,
            situation.facts.kubeadm_version,
            *_versions_in_use(situation, manifest.component),
        )
        if manifest.version not in in_use and manifest.saved_ago > RECENT_SECONDS:
            yield f"{manifest.path} may be from before an upgrade that has succeeded"


def _versions_in_use(situation: Situation, component: str) -> list[str]:
    components = API_AND_CONTROLLERS if component in API_AND_CONTROLLERS else (ETCD,)
    return [
        service.version
        for host in situation.facts.hosts
        if host.services
        for service in host.services.services
        if service.name in components
    ]


def blames_manifest(problem: Problem) -> bool:
    """Return True if only the manifest can be the reason."""
    return problem.cause in _CAUSED_BY_MANIFEST


def may_blame_manifest(problem: Problem, host: HostFacts) -> bool:
    """Return True for a problem of a static pod that another manifest may not have."""
    service = host.services.named(problem.service) if host.services else None
    if not service or service.is_unit or problem.cause in _NOT_CURED_BY_REVERT or Cure.REPLACE in problem.cured_by:
        return False
    if blames_manifest(problem):
        return problem.is_fault or problem.cause is not services.DATA_DIRECTORY_CHANGED
    is_of_pod = problem.cause.layer is Layer.PODS or was_edited(problem, host)
    return problem.is_fault and is_of_pod and not problem.cured_by and problem.cause.layer is not Layer.ETCD


def was_edited(problem: Problem, host: HostFacts) -> bool:
    """Return True if the manifest of the problem's pod has changed recently."""
    service = host.services.named(problem.service) if host.services else None
    return bool(service and service.changed_ago is not None and service.changed_ago < RECENT_SECONDS)
