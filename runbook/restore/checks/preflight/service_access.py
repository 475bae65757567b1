"""Judge the access of the services' users as it will be once a plan has done its part. Pure."""

from collections.abc import Iterator
from dataclasses import replace

from runbook.control_plane.checks import concerns
from runbook.control_plane.facts import service_access
from runbook.control_plane.facts.cause import Problem
from runbook.control_plane.facts.causes.machine import PERMISSION_DENIED
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.service_view import ServiceView
from runbook.control_plane.supervisors.observation import Access, Denial, MissingPermission, PathPurpose
from runbook.plan.host_paths import is_within
from runbook.plan.plan import Node, Plan
from runbook.plan.services import ETCD
from runbook.plan.step import RunInputs


def find_access_problems(plan: Plan, inputs: RunInputs, facts: Facts) -> Iterator[Problem]:
    """Yield what the plan leaves in each service's way. A fenced host counts too, because a plan may lift the fence."""
    for host in facts.hosts:
        if not host.services:
            continue
        for service in host.services.services:
            if service.access:
                yield from _find_service_problems(
                    plan, inputs, ServiceView(facts, host, host.services, service), service.access
                )


def _find_service_problems(plan: Plan, inputs: RunInputs, view: ServiceView, access: Access) -> Iterator[Problem]:
    name = view.service.name
    if access.untested:
        evidence = f"could not test the file access of the user {access.user}, which {name} runs as: {access.untested}"
        remedy = f"make sure that this user can open the files that {view.service.origin} names"
        yield replace(view.report_fault(PERMISSION_DENIED, evidence, remedy), prevents=frozenset())
    node = plan.node(view.host.name)
    denials = list(access.denials)
    if name == ETCD and plan.repair:
        denials = [denial for denial in denials if _hinders_repair(plan, node, denial)]
    elif name == ETCD:
        denials = [denial for denial in denials if _hinders_restore(plan, node, view, denial)]
    if not denials:
        return
    problem = service_access.report_denials(view, access, denials)
    if name == ETCD and not plan.repair and not inputs.generation.is_rollback:  # a run's plan cannot change its owner
        with_owner = replace(plan.as_restore, owner=access.owner)
        if not any(_hinders_restore(with_owner, node, view, denial) for denial in denials):
            problem = replace(problem, remedy=f'set spec.restore.owner to "{access.owner}", or {problem.remedy}')
    yield problem


def _hinders_repair(plan: Plan, node: Node, denial: Denial) -> bool:
    """Return True if the missing permission stops a repair.

    A member that joins writes new data, and creates its WAL directory itself.
    """
    if denial.lack is MissingPermission.CONTENT:
        return not concerns.moves_data(plan, node)
    if denial.lack is MissingPermission.EXIST and denial.purpose is PathPurpose.WAL:
        return False
    return denial.lack is not MissingPermission.OWN


def _hinders_restore(plan: Plan, node: Node, view: ServiceView, denial: Denial) -> bool:
    """Return True if the missing permission stops a restore.

    A restore replaces the content of etcd's directories, and creates those that are missing.
    """
    if denial.lack is MissingPermission.CONTENT:
        return False
    if denial.lack is MissingPermission.EXIST and denial.purpose is PathPurpose.HOME:
        # systemd may only be waiting for that directory, and would start an empty cluster while the run prepares.
        return not (view.is_left_alone and is_within(node.paths.data_dir, denial.needed))
    if plan.as_restore.owner == "keep":
        return not (denial.lack is MissingPermission.EXIST and denial.purpose is PathPurpose.WAL)
    return not _is_cured_by_owner(node, denial)


def _is_cured_by_owner(node: Node, denial: Denial) -> bool:
    """Return True if the new owner fixes the missing permission.

    The swap gives etcd's directories to the plan's owner, unless a link leads to them.
    """
    return denial.lack is MissingPermission.OWN or denial.path in (node.paths.data_dir, node.paths.wal_dir)
