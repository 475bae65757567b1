"""Check that each host has its new address, can sign for it, and has no twin at the old one."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.shell import load
from runbook.base.text import listed
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.host import CONFIG, MACHINE
from runbook.control_plane.checks.surveyed import Fact, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.supervisors.kubeadm import addresses
from runbook.hosts.commands import is_node, read_only_command, read_only_script
from runbook.hosts.programs import clients
from runbook.hosts.programs.address_edits import AddressChange
from runbook.hosts.programs.client_answers import ETCDCTL_ANSWERS
from runbook.hosts.programs.etcd import answering_endpoints
from runbook.hosts.programs.host_config import HostConfig
from runbook.hosts.programs.ports import CONNECT_TIMEOUT, REACH_SCRIPT
from runbook.plan import check_ids
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Rank
from runbook.plan.network_address import host_and_port, host_of, is_self_address, normalize_host, parse_ip_address
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, Result, RunInputs, Target

SET_THE_CLOCK = "correct the wrong clock: new certificates get their dates from the host's clock"
NAMING_FILES_SCRIPT = load(__file__, "naming_files", "moving.NAMING_FILES")
UNEDITED_PATHS = (
    *("/var/lib/kubelet/config.yaml", "/etc/systemd/system/kubelet.service.d", "/etc/environment", "/etc/cni/net.d"),
    *("/etc/haproxy", "/etc/keepalived", "/etc/nginx"),
)
"""Where an address often is, apart from the files that a run edits."""
_NOT_ASKED = Result(None)


def _find_old_address(plan: Plan, node: Node, config: HostConfig) -> str:
    move = plan.find_move(node.name)
    if not move:
        return ""
    return addresses.old_address(move, config.member.peer_urls if config.member else ())


@dataclass(frozen=True)
class OldAddressUse:
    """Whether an etcd with the cluster's CA answers at a host's old address, and which files have that address."""

    status: Result = _NOT_ASKED
    naming_files: Result = _NOT_ASKED


def _old_address_questions(target: Target, old_address: str) -> dict[str, Command]:
    url = AddressChange({target.node.address: old_address}).edit_text(target.node.client_urls[0])
    words = (*clients.etcdctl_words(target, 3), f"--endpoints={url}", "endpoint", "status", "-w", "json")
    return {
        "status": replace(read_only_command(*words, answers=ETCDCTL_ANSWERS), parallel=True),
        "naming_files": read_only_script(
            NAMING_FILES_SCRIPT, old_address, target.node.paths.manifests, *UNEDITED_PATHS
        ),
    }


def _look_for_old_address(visit: Visit) -> Collecting[OldAddressUse]:
    config = yield from CONFIG.collect(visit)
    old_address = _find_old_address(visit.target.plan, visit.target.node, config)
    if not old_address:
        return OldAddressUse()
    return OldAddressUse(**(yield _old_address_questions(visit.target, old_address)))


OLD_ADDRESS_USE = Fact(
    "old_address_use",
    "the old address",
    Cost.REQUEST,
    _look_for_old_address,
    lambda visit: bool(visit.target.plan.find_move(visit.target.name)),
    lambda target: list(_old_address_questions(target, "$OLD_ADDRESS").values()),
    keeps_failures=True,
)


class NewAddresses(Surveyed, id=check_ids.NEW_ADDRESSES):
    """A moved host answers at its new address, and not at the old one."""

    advice = (
        "Correct the address in the plan or on the host. If the host can get its old address back, "
        "that is the better fix."
    )
    if_ignored = "the services cannot listen at the new address, and the run halts with them down"
    guards = "a copy of a host could take over the peers and workers of its original"
    collectors = (CONFIG, MACHINE, OLD_ADDRESS_USE)

    def applies(self, plan: Plan) -> bool:
        """Apply only if a node moves."""
        return bool(plan.readdress)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Let each worker try the old API servers, which a copied host may be unable to reach itself."""
        if is_node(target):
            return ()
        hosts_and_ports = []
        for move in target.plan.readdress:
            if move.old_address:
                port = target.plan.node(move.node).api_server.secure_port
                hosts_and_ports += [normalize_host(move.old_address), str(port)]
        if not hosts_and_ports:
            return ()
        return [replace(read_only_script(REACH_SCRIPT, str(CONNECT_TIMEOUT), *hosts_and_ports), parallel=True)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge each host that moves, and then the API servers that stay."""
        for node, machine in MACHINE.of(answers).items():
            if plan.find_move(node.name):
                yield from self._judge_move(Target(plan, inputs, node), machine.own_addresses, answers)
        configs = CONFIG.of(answers)
        old_addresses = {_find_old_address(plan, node, config) for node, config in configs.items()}
        for node, config in configs.items():
            if not (config.api and plan.repair) or plan.find_move(node.name):
                continue
            if stale := [url for url in config.api.urls("etcd-servers") if _leads_to(url, old_addresses)]:
                saw = f"the API server has {listed(stale)} in --etcd-servers, which the repair leaves as it is"
                yield self.warns(
                    node.name,
                    saw,
                    "after the repair, put the new address into --etcd-servers",
                    ADVICE_FOR_LATER,
                    rank=Rank.MINOR,
                )

    def _judge_move(self, target: Target, host_addresses: Sequence[str], answers: Answers) -> Iterator[Finding]:
        plan = target.plan
        node = target.node
        config = CONFIG.of(answers)[node]
        old_address = _find_old_address(plan, node, config)
        if node.address not in host_addresses:
            shown = listed(host_addresses[:5]) or "none that `ip` shows"
            saw = f"the host does not have its new address {node.address}: it has {shown}"
            yield self.predicts(node.name, saw, "give the host that address, or correct its URLs in spec.nodes")
        if faults := list(_find_move_faults(target, config, old_address, host_addresses)):
            yield from (self.blocks(node.name, saw, do) for saw, do in faults)
            return
        is_given_up = old_address not in (*host_addresses, *(planned.address for planned in plan.nodes))
        workers = _find_workers_reaching(plan, answers, old_address)
        if workers and is_given_up:
            saw = f"{workers[0]} still reaches an API server at {old_address}, "
            saw += "so this host may be a copy of a host that is still running"
            yield self.blocks(
                node.name, saw, "turn the original host off for good, or take its workers out of spec.workers"
            )
        else:
            manifests = addresses.manifest_paths(target, config.answer)
            use = OLD_ADDRESS_USE.of(answers)[node]
            yield from self._judge_old_address(target, old_address, manifests, use, is_given_up=is_given_up)

    def _judge_old_address(
        self, target: Target, old_address: str, manifests: Sequence[str], use: OldAddressUse, *, is_given_up: bool
    ) -> Iterator[Finding]:
        new_address = target.node.address
        if old_address == new_address:
            do = (
                "if other files still have the old address, set `oldAddress` to that address in the plan's entry for "
                "this host"
            )
            yield self.warns(target.name, f"etcd's settings already have the address {new_address}", do)
            return
        if answering_endpoints(use.status) and is_given_up:
            saw = (
                f"an etcd of this cluster answers at {old_address}, so this host may be a copy of a host that is "
                "still running"
            )
            if target.plan.workers or len(target.plan.members) > 1:
                do = "turn the original host off for good; a copy must not take over the original's workers or peers"
                yield self.blocks(target.name, saw, do)
            else:
                yield self.warns(target.name, saw, "keep the copy away from the original's workers and volumes")
        lines = use.naming_files.out.splitlines()
        if silent := [line.removeprefix("slow ") for line in lines if line.startswith("slow ")]:
            saw = f"the search for kubeconfigs with {old_address} got no answer from {listed(silent)}"
            do = f"replace {old_address} with {new_address} in any kubeconfig in {listed(silent)}"
            yield self.warns(target.name, saw, do, ADVICE_FOR_LATER)
        if unedited := [path for path in lines if path.startswith("/") and path not in manifests]:
            saw = f"the run does not edit these files, which contain {old_address}: {listed(unedited)}"
            do = f"replace the old address with {new_address} in {listed(unedited)}, on each host that has these files"
            yield self.warns(target.name, saw, do, ADVICE_FOR_LATER)
        yield self.ok(target.name, f"{target.name} moves from {old_address} to {new_address}")


def _leads_to(url: str, hosts: Collection[str]) -> bool:
    address = host_and_port(url, 0)
    return address is not None and address[0] in hosts


def _find_workers_reaching(plan: Plan, answers: Answers, address: str) -> list[str]:
    """Return the workers that could connect to the API's port at this address."""
    names = []
    for worker, (attempts,) in hosts_that_answered(answers, plan.workers):
        names += [worker.name for line in attempts.out.splitlines() if line.split()[:2] == ["0", address]]
    return names


def _find_move_faults(
    target: Target, config: HostConfig, old_address: str, host_addresses: Sequence[str]
) -> Iterator[tuple[str, str]]:
    new_address = target.node.address
    if not (config.member and config.api and old_address):
        saw = "the settings of etcd and the API server cannot be read, or have no IP address in the peer URL"
        yield saw, "put kubeadm's manifests back; set `oldAddress` in the plan to the address that is to be replaced"
        return
    if (":" in old_address) != (":" in new_address):
        yield (
            f"{old_address} and {new_address} belong to different IP families",
            "choose an address in the IP family that the cluster's Services use",
        )
    staying = (node for node in target.plan.nodes if not target.plan.find_move(node.name))
    if owner := next((node for node in staying if node.address == old_address), None):
        yield (
            f"{old_address} is the address of {owner.name}, which does not move",
            "correct the host's settings, or the plan",
        )
    listen_urls = (*config.member.urls("listen-peer-urls"), *config.member.urls("listen-client-urls"))
    listen_addresses = {
        host for host in map(host_of, listen_urls) if parse_ip_address(host) and not is_self_address(host)
    }
    if lacking := sorted(listen_addresses - {old_address, new_address, *host_addresses}):
        yield (
            f"etcd also listens on {listed(lacking)}, which the host lacks",
            "correct these listen addresses by hand: runbook changes only one address on a host",
        )
    certificates = (
        config.member.file("cert-file"),
        config.member.file("peer-cert-file"),
        config.api.file("tls-cert-file"),
    )
    if foreign := [path for path in certificates if path and path not in addresses.new_names(target)]:
        yield f"runbook signs only kubeadm's certificates, not {listed(foreign)}", "use the cluster's installer"


class Signing(Surveyed, id="Signing"):
    """The hosts can sign new certificates, and their clocks are right."""

    advice = "Correct the clock, or have the owner of the CA add the names to the certificates."
    if_ignored = "the signing fails, or the other hosts reject the dates of the new certificates"
    round = 1
    collectors = (MACHINE,)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan changes the content of certificates."""
        return bool(plan.readdress) or any(repair.reissues_certificates for repair in plan.repair)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts that sign."""
        if not isinstance(host, Node):
            return False
        return concerns.is_reissued(plan, host) or bool(addresses.new_names(Target(plan, RunInputs(), host)))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Try the signing in memory. Certificates that the plan reissues cannot be tried."""
        if not self.concerns(target.plan, target.host):
            return ()
        if concerns.is_reissued(target.plan, target.node):
            return [read_only_command("openssl", "version")]
        return [addresses.add_names(target)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a wrong clock, or on a host that cannot sign.

        A certificate that has the names already needs no CA.
        """
        for node, machine in MACHINE.of(answers).items():
            (trial,) = answers[node.name]
            if not machine.may_sign:
                yield self.blocks(node.name, f"the host's clock is {machine.clock_difference}", SET_THE_CLOCK)
            elif not trial.ok:
                do = "give the host openssl and valid CAs with their keys, or certificates that have the new names"
                yield self.blocks(node.name, f"the host cannot sign its certificates: {trial.tail(1)}", do)
            else:
                yield self.ok(node.name, "the host can sign its certificates")
