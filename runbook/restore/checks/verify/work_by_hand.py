"""After the restore, look which of the usual work by hand applies to this cluster."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import is_api_host
from runbook.hosts.programs import add_ons, api_leases
from runbook.hosts.programs.api_leases import list_addresses
from runbook.hosts.programs.clients import kubectl
from runbook.plan import check_ids
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import CNI, GITOPS, KUBE_PROXY, OLD_ADDRESSES, Finding, Severity
from runbook.plan.network_address import normalize_host
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.preflight.node_names import api_server_addresses
from runbook.restore.checks.verify.workloads import LISTING_SECONDS

_TITLES = {KUBE_PROXY: "kube-proxy", CNI: "network plugin", GITOPS: "GitOps", OLD_ADDRESSES: "other API servers"}


def _list_api_server_leases(visit: Visit) -> Collecting[Result]:
    return (yield {"leases": list_addresses(visit.target)})["leases"]


API_SERVER_LEASES = Fact(
    "api_server_leases",
    "the API servers' addresses",
    Cost.REQUEST,
    _list_api_server_leases,
    on_members,
    keeps_failures=True,
)


class WorkByHand(Surveyed, id=check_ids.WORK_BY_HAND):
    """Add-ons that need work by hand after the restore."""

    advice = "Read the list of work by hand. Each item has a condition, so decide whether it applies to your cluster."
    severity = Severity.WARNS
    always_recorded = True
    collectors = (CONFIG, API_SERVER_LEASES)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the DaemonSets, and the Deployments of GitOps tools."""
        paths = (add_ons.DAEMON_SETS, add_ons.GITOPS_DEPLOYMENTS) if is_api_host(target) else ()
        return [
            replace(kubectl(target, "get", "--raw", path, timeout=LISTING_SECONDS), large_output=True) for path in paths
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Record which add-ons the cluster has.

        One host's answer to a question is enough. Without any, the work is listed with its condition.
        """
        apis = (config.api for node, config in CONFIG.of(answers).items() if node.is_api_host)
        planned = api_server_addresses(plan, apis)
        names_by_topic: dict[str, list[str]] = {}
        for _, (daemon_sets, deployments) in hosts_that_answered(answers, plan.api_hosts):
            with contextlib.suppress(ParseError):
                names_by_topic[KUBE_PROXY], names_by_topic[CNI] = add_ons.find_network_add_ons(daemon_sets.out)
            with contextlib.suppress(ParseError):
                names_by_topic[GITOPS] = add_ons.find_gitops_tools(deployments.out)
        for leases in API_SERVER_LEASES.of(answers).values():
            if leases.ok:
                addresses = api_leases.addresses_in_keys(leases.out.split())
                names_by_topic[OLD_ADDRESSES] = [
                    address for address in addresses if normalize_host(address) not in planned
                ]
        if unknown := [title for topic, title in _TITLES.items() if topic not in names_by_topic]:
            saw = f"runbook could not find out whether the cluster has any of these: {listed(unknown)}"
            do = "check this yourself, because some of the steps under `Do by hand` depend on it"
            yield self.warns("", saw, do, names_by_topic)
        else:
            saw = "; ".join(f"{title}: {listed(names_by_topic[topic]) or 'none'}" for topic, title in _TITLES.items())
            yield self.ok("", saw, names_by_topic)
