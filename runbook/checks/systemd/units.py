"""Check that the steps can stop and start each unit, and that etcd's unit agrees with the plan."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.base.text import listed
from runbook.checks.facts.host import CONFIG
from runbook.checks.member_settings import differences
from runbook.checks.surveyed import Surveyed
from runbook.hosts.commands import ssh_command
from runbook.model.check import Answers
from runbook.model.finding import LATER, Finding
from runbook.model.plan import Node, Plan, Worker
from runbook.model.services import COMPONENTS, ETCD
from runbook.model.step import RunInputs
from runbook.supervisors import dangers
from runbook.supervisors.systemd.host_config import not_running
from runbook.supervisors.systemd.unit import Unit, hold_of, units


class OnUnits(Surveyed):
    """A check of the hosts that have units."""

    collectors = (CONFIG,)

    def applies(self, plan: Plan) -> bool:
        """If anything is a unit, etcd is."""
        return bool(plan.runs_as.etcd_unit)

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """The hosts with units."""
        return isinstance(place, Node) and bool(plan.units(place))


class UnitsUsable(OnUnits, id="Units"):
    """Each unit starts its service as its files say."""

    advice = "Correct `spec.etcd.unit` in the plan, or the unit on the host."
    judges_accepted = False  # the run itself holds the unit by then

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The steps know a service only as its unit's process."""
        for node, config in CONFIG.of(answers).items():
            result = config.answer
            found, findings = units(result.out), list[Finding]()
            for service in plan.units(node):
                if unit := found.get(name := plan.runs_as.unit_of(service)):
                    findings += self._one(plan, node, unit, service)
                else:
                    saw = f"cannot read {name}: {result.tail(1) if result.err else 'the answer is incomplete'}"
                    do = f"make this command work: {ssh_command(node, 'systemctl', 'cat', name)}"
                    findings.append(self.blocks(node.name, saw, do))
            yield from findings or [self.ok(node.name, f"runbook can stop and start {listed(found)}")]

    def _one(self, plan: Plan, node: Node, unit: Unit, service: str) -> Iterator[Finding]:
        name, facts, reload = unit.name, unit.facts, ssh_command(node, "systemctl", "daemon-reload")
        if why := not_running(unit, service):
            key = "spec.etcd.unit" if service == ETCD else "spec.controlPlane.runsAs"
            do = f"correct {key}, or let the unit start {service} directly; to see it: "
            yield self.blocks(node.name, why, do + ssh_command(node, "systemctl", "cat", name))
        elif facts.get("Id") != name:
            yield self.blocks(node.name, f"{name} is only an alias of {facts.get('Id')}", "use the unit's own name")
        elif unit.is_held:
            remove = f"{ssh_command(node, 'rm', '-f', hold_of(name))}, then {reload}"
            do = f"end that run; if it is gone for good, remove the file: {remove}"
            yield self.blocks(node.name, f"another run keeps {name} stopped, with {hold_of(name)}", do)
        elif facts.get("NeedDaemonReload") == "yes":
            do = f"let systemd read them: {reload}"
            yield self.blocks(node.name, f"systemd may not have read the present files of {name}", do)
        elif not unit.version and (path := next(iter(unit.of_kind("program")), "")).endswith("/etcd"):
            do = f"install an etcd for the host's architecture; to try it: {ssh_command(node, path, '--version')}"
            yield self.blocks(node.name, f"{name} starts {path}, which does not print its version", do)
        if facts.get("UnitFileState") == "disabled":
            do = f"enable it after the restore: {ssh_command(node, 'systemctl', 'enable', name)}"
            yield self.warns(node.name, f"{name} is disabled, so it does not start after a reboot", do, LATER)
        own = {plan.runs_as.unit_of(one) for one in COMPONENTS}
        if others := [one for one in unit.followers if one not in own]:
            saw = f"systemd stops {listed(others)} together with {name}, and runbook starts only {name} again"
            do = f"start the others after the restore: {ssh_command(node, 'systemctl', 'start', '--', *others)}"
            yield self.warns(node.name, saw, do)


class EtcdUnit(OnUnits, id="EtcdUnit"):
    """Etcd's unit matches the plan, and does not endanger data."""

    advice = "Correct the plan, or the setting in the unit's files."

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The steps use the plan's values, etcd those of its unit."""
        for node, member in ((node, one.member) for node, one in CONFIG.of(answers).items() if node.is_member):
            if member is None or not member.readable:
                saw = f"the settings of etcd in {plan.runs_as.etcd_unit} cannot be read"
                yield self.blocks(node.name, saw, "let the unit start etcd directly, or correct spec.etcd.unit")
                continue
            files = f"to see the unit's files: {ssh_command(node, 'systemctl', 'cat', member.unit)}"
            if member.dangers:
                yield self.blocks(node.name, "; ".join(member.dangers), f"remove this setting; {files}")
            if member.unclear:
                do = f"give every setting once, with a plain value, and as the running etcd has it; {files}"
                yield self.blocks(node.name, f"{member.unit}: {'; '.join(member.unclear)}", do)
            elif differ := list(differences(node, member, plan.members)):
                yield self.blocks(node.name, "; ".join(differ), f"correct the plan, or the setting; {files}")
            elif weakens := list(dangers.weakens(member.settings)):
                yield self.warns(node.name, "; ".join(weakens), f"remove this setting unless you need it; {files}")
            elif not member.dangers:
                saw = f"member {node.name} at {listed(node.peer_urls)}, data in {node.paths.data_dir}"
                yield self.ok(node.name, saw)
