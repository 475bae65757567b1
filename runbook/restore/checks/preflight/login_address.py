"""Check that the run cannot take away the address through which it reaches a host."""

from collections.abc import Iterator, Sequence

from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.host import CONFIG, MACHINE
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.facts import virtual_ips
from runbook.control_plane.facts.records.machine import MachineFacts
from runbook.hosts.commands import is_node, read_only_script
from runbook.plan.check import Answers
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, RunInputs, Target


class LoginAddress(Surveyed, id="LoginAddress"):
    """No host is reached through a virtual IP."""

    advice = "Set the node's `host` in the plan to the host's own address."
    if_ignored = "the run loses its connection when that API server stops, and halts half-way"
    collectors = (CONFIG, MACHINE)
    why_unchanging = "The plan names the address, and the cluster's design decides which addresses are virtual."

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """Resolve the names of a host that may hold a virtual IP."""
        if not is_node(target) or target.node not in CONFIG.of(answers):
            return ()
        machine = MACHINE.of(answers).get(target.node, MachineFacts())
        question = virtual_ips.question(target.node, CONFIG.of(answers)[target.node], machine)
        return [question] if question else ()

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the same command with a placeholder, for the preview."""
        return [read_only_script(virtual_ips.RESOLVE_SCRIPT, "$NAMES")] if is_node(target) else ()

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> Finding | None:
        """Report nothing: other checks report a missing fact, and it is no evidence of a virtual IP."""
        return None

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report a host that is reached through a virtual IP.

        A pod gives its address up when the API server stops. Whether a service does so is not known. A rollback only
        warns, because it is the last way out.
        """
        stops_services = any(concerns.stopped_services(plan, node) for node in plan.nodes)
        for node, config in CONFIG.of(answers).items():
            resolved = "".join(result.out for result in answers.get(node.name, ()))
            machine = MACHINE.of(answers).get(node, MachineFacts())
            login = virtual_ips.find_virtual_login(node, config, machine, resolved)
            if not login and virtual_ips.is_in_doubt(node, config, machine):
                saw = (
                    f"{node.host} may be a virtual IP: the host has kube-vip, "
                    "and runbook could not read kube-vip's address"
                )
                yield self.warns(
                    node.name,
                    saw,
                    f"if it is a virtual IP, set spec.{plan.key_of(node)}.host to the host's own address",
                )
                continue
            if not login:
                yield self.ok(node.name, f"{node.host} is not a virtual IP of kube-vip or keepalived")
                continue
            address = f"the host's own address, {login.own_address}" if login.own_address else "the host's own address"
            do = f"in the plan, set spec.{plan.key_of(node)}.host to {address}"
            if inputs.generation.is_rollback:
                do = f"if the rollback halts for that reason, {do}, and give that file to runbook resume --plan"
            if login.is_pod and stops_services and not inputs.generation.is_rollback:
                saw = (
                    f"{login}; the host loses this address when the API server stops, "
                    "so the run would cut its own connection"
                )
                yield self.blocks(node.name, saw, do)
            else:
                yield self.warns(node.name, f"{login}; if this address moves to another host, the run halts", do)
