"""Check that this is a control plane that runbook can restore, with etcd on the hosts that the plan names."""

from collections.abc import Collection, Iterator, Sequence

from runbook.base.text import listed
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.supervisors.observing import parse_rows
from runbook.hosts.commands import is_node, read_only_script, ssh_command
from runbook.hosts.programs import distributions, k3s_server
from runbook.hosts.programs.host_config import ApiServerConfig
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.restore.checks import k3s_restore
from runbook.restore.checks.preflight.node_names import node_addresses

SIGNS_SCRIPT = k3s_server.with_k3s_questions(shell("signs_of_distributions", "distribution.LOOK"))


def signs_question(manifests: str) -> Command:
    """Return the read-only command that looks for these signs on a host."""
    return read_only_script(SIGNS_SCRIPT, manifests, *distributions.SIGNS)


def find_refusal(
    text: str, api: ApiServerConfig | None = None, members: Collection[str] = (), *, unit: bool = False
) -> tuple[str, str] | None:
    """Return the problem and the advice if a host does not belong to kubeadm; None if it may.

    ``members``: the hosts in the URLs of the plan's members. ``unit``: the plan says that etcd is one.
    """
    lines = text.splitlines()
    if "pod etcd" in lines:
        return None
    kinds = distributions.recognise([line.removeprefix("sign ") for line in lines if line.startswith("sign ")])
    managed = [kind.name for kind in kinds if kind.provider]
    if managed:
        saw = f"this host belongs to {listed(managed)}: the provider manages the control plane and etcd"
        return saw, "ask the provider's support, or restore the Kubernetes objects from a backup"
    if kinds:
        saw = f"this host runs {listed(kind.name for kind in kinds)}, which does not run etcd in kubeadm's static pods"
        restore_commands = listed(kind.restore for kind in kinds)
        return saw, f"{distributions.LAST_RESORT}; the distribution's own restore is: {restore_commands}"
    if unit:
        return None
    if "service etcd" in lines:
        saw = "etcd runs as a systemd service, but the plan says that it is a static pod"
        return saw, "set `etcd: {runsAs: systemd}` in the plan's spec, or let `runbook init` write the plan"
    if "pod kube-apiserver" in lines and not _uses_planned_etcd(api, members):
        saw = "the host has an API server but no etcd.yaml, so the API server uses an external etcd"
        return saw, "list etcd's hosts in spec.nodes, and this host in spec.controlPlane.hosts"
    return None  # another check reports a lost manifest


def _uses_planned_etcd(api: ApiServerConfig | None, members: Collection[str]) -> bool:
    """Return True if the API server uses an etcd on its own host, or a member of the plan."""
    urls = api.urls("etcd-servers") if api else ()
    hosts = {address[0] for url in urls if (address := host_and_port(url, 2379))}
    return bool(hosts & {"localhost", "::1", *members}) or any(host.startswith("127.") for host in hosts)


def _parse_k3s_server(text: str) -> k3s_server.K3sServer | None:
    return k3s_server.parse_server(parse_rows(text).get(k3s_server.LINE_PREFIX, ()))


class Distribution(Surveyed, id="Distribution"):
    """No host belongs to a distribution that manages etcd."""

    advice = "Follow the recovery manual of the host's distribution. Restore a snapshot only as a last resort."
    if_ignored = "the distribution starts or reconfigures etcd during the run, and can undo the restore"
    collectors = (CONFIG,)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for signs of other distributions.

        This comes first, because most other checks would make no sense there.
        """
        return [signs_question(target.node.paths.manifests)] if is_node(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a host of another distribution, and name that distribution's own restore command."""
        addresses = {address for node in plan.nodes for address in node_addresses(node)}
        signs_by_node = {node: signs for node, (signs,) in hosts_that_answered(answers, plan.nodes)}
        refusals = {}
        k3s_servers = {}
        for node, signs in signs_by_node.items():
            if not node.is_member:
                continue
            api = CONFIG.of(answers)[node].api
            if reason := find_refusal(signs.out, api, addresses, unit=bool(plan.runs_as.etcd_unit)):
                refusals[node] = reason
                if server := _parse_k3s_server(signs.out):
                    k3s_servers[node] = server
        silent = [node.name for node in plan.nodes if node not in signs_by_node]
        for node, signs in signs_by_node.items():
            if node in refusals:
                saw, do = refusals[node]
                if node in k3s_servers:
                    do = k3s_restore.build_restore_order(list(k3s_servers.items()), silent).as_one_line()
                yield self.blocks(node.name, saw, do)
            elif not signs.ok:
                do = f"check that /etc can be read: {ssh_command(node, 'ls', '/etc')}"
                yield self.blocks(node.name, f"cannot examine the host: {signs.tail()}", do)
            else:
                which = "that manages etcd itself" if plan.runs_as.etcd_unit else "other than kubeadm"
                yield self.ok(node.name, f"no sign of a distribution {which}")
