"""Check that each host has its new address, can sign for it, and has no twin at the old one."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.shell import load
from runbook.base.text import listed
from runbook.checks import concerns
from runbook.checks.facts.host import CONFIG, MACHINE
from runbook.checks.repair.hosts import SET_THE_CLOCK
from runbook.checks.surveyed import Surveyed
from runbook.cluster import clients
from runbook.cluster.address_edits import Change
from runbook.cluster.etcd import statuses
from runbook.cluster.host_config import HostConfig
from runbook.cluster.ports import CONNECT_TIMEOUT, REACH
from runbook.hosts.commands import is_node, read_only_command, read_only_script
from runbook.model import check_ids
from runbook.model.check import Answers, hosts_that_answered
from runbook.model.finding import ADVICE_FOR_LATER, Finding
from runbook.model.network_address import host_and_port, host_of, is_self_address, normalize_host, parse_ip_address
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.supervisors.kubeadm import addresses

NAMING_FILES = load(__file__, "naming_files", "moving.NAMING_FILES")
ELSEWHERE = (
    *("/var/lib/kubelet/config.yaml", "/etc/systemd/system/kubelet.service.d", "/etc/environment", "/etc/cni/net.d"),
    *("/etc/haproxy", "/etc/keepalived", "/etc/nginx"),
)
"""Where an address often is, apart from the files that a run edits."""


def _old(plan: Plan, node: Node, config: HostConfig) -> str:
    move = plan.find_move(node.name)
    return addresses.old_address(move, config.member.peer_urls if config.member else ()) if move else ""


def _about(target: Target, old: str) -> list[Command]:
    url = Change({target.node.address: old}).in_text(target.node.client_urls[0])
    status = read_only_command(
        *clients.etcdctl_words(target, 3), f"--endpoints={url}", "endpoint", "status", "-w", "json"
    )
    return [
        replace(status, parallel=True),
        read_only_script(NAMING_FILES, old, target.node.paths.manifests, *ELSEWHERE),
    ]


class NewAddresses(Surveyed, id=check_ids.NEW_ADDRESSES):
    """A moved host has its new address, and no twin at the old one."""

    advice = (
        "Correct the address in the plan or on the host. If the old address can come back, that is the better cure."
    )
    if_ignored = "the services cannot listen at the new address, and the run halts with them down"
    guards = "a copy of a host could take over the peers and workers of its original"
    collectors = (CONFIG, MACHINE)

    def applies(self, plan: Plan) -> bool:
        """Only if a node moves."""
        return bool(plan.readdress)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """A worker tries the old API servers, which a copy itself may not reach."""
        if is_node(target):
            return ()
        named = (one for one in target.plan.readdress if one.old_address)
        doors = [
            word
            for one in named
            for word in (normalize_host(one.old_address), str(target.plan.node(one.node).api_server.secure_port))
        ]
        return [replace(read_only_script(REACH, str(CONNECT_TIMEOUT), *doors), parallel=True)] if doors else ()

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """Whether an etcd with the cluster's CA answers at the old address, and which files have that address."""
        old = _old(target.plan, target.node, CONFIG.of(answers)[target.node]) if is_node(target) else ""
        return _about(target, old) if old else ()

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """The same, for the preview."""
        return _about(target, "$OLD_ADDRESS") if target.plan.find_move(target.name) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge each host that moves, and then the API servers that stay."""
        configs = CONFIG.of(answers)
        for node, own in MACHINE.of(answers).items():
            if not plan.find_move(node.name):
                continue
            target, old, has = Target(plan, inputs, node), _old(plan, node, configs[node]), own.own_addresses
            if node.address not in has:
                shown = listed(has[:5]) or "none that `ip` shows"
                saw = f"the host does not have its new address {node.address}: it has {shown}"
                yield self.predicts(node.name, saw, "give the host that address, or correct its URLs in spec.nodes")
            if faults := list(_faults(target, configs[node], old, has)):
                yield from (self.blocks(node.name, saw, do) for saw, do in faults)
            elif (served := _served_at(plan, answers, old)) and old not in (*has, *(one.address for one in plan.nodes)):
                saw = f"{served[0]} still reaches an API server at {old}, so this host may be a copy of one that runs"
                yield self.blocks(
                    node.name, saw, "turn that host off for good, or take its workers out of spec.workers"
                )
            else:
                manifests = addresses.manifests(target, configs[node].answer)
                yield from self._around(target, old, has, manifests, *answers[node.name])
        olds = {_old(plan, node, config) for node, config in configs.items()}
        for node, config in configs.items():
            urls = (
                config.api.urls("etcd-servers") if config.api and plan.repair and not plan.find_move(node.name) else ()
            )
            if stale := [url for url in urls if (at := host_and_port(url, 0)) and at[0] in olds]:
                saw = f"the API server has {listed(stale)} in --etcd-servers, which the repair leaves as it is"
                yield self.warns(node.name, saw, "afterwards, write the new address there", ADVICE_FOR_LATER)

    def _around(
        self, target: Target, old: str, has: Sequence[str], manifests: Sequence[str], status: Result, naming: Result
    ) -> Iterator[Finding]:
        plan, new = target.plan, target.node.address
        if old == new:
            do = "if other files still have the old address, name it as `oldAddress` in the entry"
            yield self.warns(target.name, f"etcd's settings have {new} already", do)
            return
        if statuses(status) and old not in (*has, *(node.address for node in plan.nodes)):
            saw = f"an etcd of this cluster answers at {old}, so this host may be a copy of one that still runs"
            if plan.workers or plan.members[1:]:
                yield self.blocks(
                    target.name, saw, "turn that host off for good; a copy must not take its workers or peers"
                )
            else:
                yield self.warns(target.name, saw, "keep the copy away from the original's workers and volumes")
        if others := [path for path in naming.out.splitlines() if path not in manifests]:
            saw = f"the run does not edit these files, which have {old}: {listed(others)}"
            yield self.warns(
                target.name, saw, f"write {new} into {listed(others)}, on each host that has them", ADVICE_FOR_LATER
            )
        yield self.ok(target.name, f"{target.name} moves from {old} to {new}")


def _served_at(plan: Plan, answers: Answers, address: str) -> list[str]:
    """Return the workers that could connect to the API's port at this address."""
    tried = (
        (worker.name, line)
        for worker, (knock,) in hosts_that_answered(answers, plan.workers)
        for line in knock.out.splitlines()
    )
    return [name for name, line in tried if line.split()[:2] == ["0", address]]


def _faults(target: Target, config: HostConfig, old: str, has: Sequence[str]) -> Iterator[tuple[str, str]]:
    new = target.node.address
    if not (config.member and config.api and old):
        saw = "the settings of etcd and the API server cannot be read, or have no IP address in the peer URL"
        yield saw, "put kubeadm's manifests back; name the address to replace as `oldAddress`"
        return
    if (":" in old) != (":" in new):
        yield f"{old} and {new} are of different IP versions", "choose an address of the version that the Services have"
    if owner := next(
        (one for one in target.plan.nodes if one.address == old and not target.plan.find_move(one.name)), None
    ):
        yield f"{old} is the address of {owner.name}, which does not move", "correct the host's settings, or the plan"
    listens = (host_of(url) for side in ("peer", "client") for url in config.member.urls(f"listen-{side}-urls"))
    if lost := sorted(
        {one for one in listens if parse_ip_address(one) and not is_self_address(one)} - {old, new, *has}
    ):
        yield f"etcd also listens on {listed(lost)}, which the host lacks", "correct that by hand: one address moves"
    used = (config.member.file("cert-file"), config.member.file("peer-cert-file"), config.api.file("tls-cert-file"))
    if foreign := [path for path in used if path and path not in addresses.new_names(target)]:
        yield f"runbook signs only kubeadm's certificates, not {listed(foreign)}", "use the cluster's installer"


class Signing(Surveyed, id="Signing"):
    """The hosts can sign for their new names, and their clocks are right."""

    advice = "Correct the clock, or have the owner of the CA add the names to the certificates."
    if_ignored = "the signing fails, or the other hosts reject the dates of the new certificates"
    round = 1
    collectors = (MACHINE,)

    def applies(self, plan: Plan) -> bool:
        """Only if the plan changes what certificates say."""
        return bool(plan.readdress) or any(repair.reissues_certificates for repair in plan.repair)

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """The hosts that sign."""
        return isinstance(place, Node) and bool(
            concerns.is_reissued(plan, place) or addresses.new_names(Target(plan, RunInputs(), place))
        )

    def host_commands(self, target: Target) -> Sequence[Command]:
        """A trial in memory. Certificates that the plan issues anew cannot be tried."""
        if not self.concerns(target.plan, target.host):
            return ()
        return [
            read_only_command("openssl", "version")
            if concerns.is_reissued(target.plan, target.node)
            else addresses.add_names(target)
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A certificate that has the names already needs no CA."""
        for node, machine in MACHINE.of(answers).items():
            (trial,) = answers[node.name]
            if not machine.may_sign:
                yield self.blocks(node.name, f"the host's clock is {machine.clock_differs}", SET_THE_CLOCK)
            elif not trial.ok:
                do = "give the host openssl and the CAs with their keys, or certificates that have the new names"
                yield self.blocks(node.name, f"the host cannot sign its certificates: {trial.tail(1)}", do)
            else:
                yield self.ok(node.name, "the host can sign its certificates")
