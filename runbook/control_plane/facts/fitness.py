"""Whether a host's services would start again: the part of the survey that ``init`` and the checks of a plan use."""

from runbook.control_plane.facts.analyzers.kubelet import daemons, static_pod_path
from runbook.control_plane.facts.analyzers.services import failing_services
from runbook.control_plane.facts.analyzing import analyze
from runbook.control_plane.facts.cause import Layer, Problem
from runbook.control_plane.facts.causes.exits import UNKNOWN
from runbook.control_plane.facts.causes.machine import PERMISSION_DENIED
from runbook.control_plane.facts.causes.services import MANIFEST_COPY, NO_CONTAINER
from runbook.control_plane.facts.records import Facts


def find_lasting_problems(facts: Facts) -> list[Problem]:
    """Return what neither a start nor new data would cure.

    Left out is what may follow from etcd's data, and what only the facts of the certificates can judge. So is a
    proven lack of access, because it depends on the plan how much of that remains.
    """
    return [
        problem
        for problem in analyze(facts, (failing_services, daemons, static_pod_path)).problems
        if not problem.cured_by
        and problem.cause not in (UNKNOWN, NO_CONTAINER, MANIFEST_COPY)
        and problem.cause.layer not in (Layer.ETCD, Layer.CERTIFICATES)
        and not _is_lack_of_access(facts, problem)
        and "certificate" not in problem.details
    ]


def _is_lack_of_access(facts: Facts, problem: Problem) -> bool:
    host = facts.host(problem.host)
    service = host.services.named(problem.service) if host and host.services else None
    return problem.cause is PERMISSION_DENIED and bool(service and service.access and service.access.denials)
