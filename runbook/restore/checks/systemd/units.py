"""Check that the steps can stop, edit and start each unit, and that etcd's unit agrees with the plan."""

from collections.abc import Iterator

from runbook.base.text import listed
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.supervisors import dangers
from runbook.control_plane.supervisors.systemd.host_config import describe_other_program
from runbook.control_plane.supervisors.systemd.unit import Unit, hold_path, parse_units
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs import etcd_config
from runbook.plan.check import Answers
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Rank
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.services import ETCD
from runbook.plan.step import RunInputs
from runbook.restore.checks.member_settings import find_differences, is_planned_member


class UnitCheck(Surveyed):
    """A check of the hosts that have units."""

    collectors = (CONFIG,)

    def applies(self, plan: Plan) -> bool:
        """Apply only if etcd is a unit. If anything is a unit, etcd is."""
        return bool(plan.runs_as.etcd_unit)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts with units."""
        return isinstance(host, Node) and bool(plan.unit_services(host))


class UnitsUsable(UnitCheck, id="Units"):
    """Each unit starts its service as its files say."""

    advice = "Correct `spec.etcd.unit` in the plan, or the unit on the host."
    if_ignored = "the service does not start, and the run halts with the cluster down"
    guards = "the run could stop the wrong process, and move the data while etcd is running"
    judges_changed_config = False  # the run itself holds the unit by then

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the units that the steps could not stop or start.

        The steps know a service only as its unit's process.
        """
        for node, config in CONFIG.of(answers).items():
            result = config.answer
            unit_by_name = parse_units(result.out)
            findings: list[Finding] = []
            for service in plan.unit_services(node):
                name = plan.runs_as.unit_of(service)
                if unit := unit_by_name.get(name):
                    findings += self._judge_unit(plan, node, unit, service)
                else:
                    saw = f"cannot read {name}: {result.tail(1) if result.err else 'the answer is incomplete'}"
                    do = f"make this command work: {ssh_command(node, 'systemctl', 'cat', name)}"
                    findings.append(self.blocks(node.name, saw, do))
            yield from findings or [self.ok(node.name, f"runbook can stop and start {listed(unit_by_name)}")]

    def _judge_unit(self, plan: Plan, node: Node, unit: Unit, service: str) -> Iterator[Finding]:
        name = unit.name
        facts = unit.properties
        reload = ssh_command(node, "systemctl", "daemon-reload")
        broken_program = next(
            (program for program, version in unit.parts_of_kind("program").items() if not version), ""
        )
        if why := describe_other_program(unit, service):
            key = "spec.etcd.unit" if service == ETCD else "spec.controlPlane.runsAs"
            do = f"correct {key}, or let the unit start {service} directly; to see it: "
            yield self.blocks(node.name, why, do + ssh_command(node, "systemctl", "cat", name))
        elif facts.get("Id") != name:
            yield self.blocks(node.name, f"{name} is only an alias of {facts.get('Id')}", "use the unit's own name")
        elif unit.is_held:
            remove = f"{ssh_command(node, 'rm', '-f', hold_path(name))}, then {reload}"
            do = f"end that run; if it is gone for good, remove the file: {remove}"
            yield self.blocks(node.name, f"another run keeps {name} stopped, with {hold_path(name)}", do)
        elif facts.get("NeedDaemonReload") == "yes":
            do = f"reload systemd: {reload}"
            yield self.blocks(node.name, f"systemd may not have read the present files of {name}", do)
        elif broken_program.endswith("/etcd"):
            command = ssh_command(node, broken_program, "--version")
            do = f"install an etcd for the host's architecture; to try it: {command}"
            yield self.predicts(node.name, f"{name} starts {broken_program}, which does not print its version", do)
        if facts.get("UnitFileState") == "disabled":
            do = f"enable it after this run: {ssh_command(node, 'systemctl', 'enable', name)}"
            yield self.warns(
                node.name,
                f"{name} is disabled, so it does not start after a reboot",
                do,
                ADVICE_FOR_LATER,
                rank=Rank.MINOR,
            )


class EtcdUnit(UnitCheck, id="EtcdUnit"):
    """Etcd's unit matches the plan, and does not endanger data."""

    advice = "Correct the plan, or the setting in the unit's files."
    if_ignored = "etcd does not start or cannot be reached, and the run halts with the cluster down"
    guards = "the run could replace the wrong data, or etcd could start with a setting that destroys it"

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Compare etcd's unit with the plan. The steps use the plan's values, etcd those of its unit."""
        for node, config in CONFIG.of(answers).items():
            if not node.is_member:
                continue
            member = config.member
            if member is None or not member.runs_program_directly:
                saw = f"the settings of etcd in {plan.runs_as.etcd_unit} cannot be read"
                yield self.blocks(node.name, saw, "let the unit start etcd directly, or correct spec.etcd.unit")
                continue
            show_files = f"to see the unit's files: {ssh_command(node, 'systemctl', 'cat', member.unit)}"
            if member.dangers:
                location = member.locate_setting(
                    etcd_config.FORCE_NEW_CLUSTER if member.forces_new_cluster else "proxy"
                )
                yield self.blocks(node.name, "; ".join(member.dangers), f"{location.advise_removal()}; {show_files}")
            if member.start_blockers:
                refusals = f"{member.unit}: {'; '.join(member.start_blockers)}"
                yield self.predicts(node.name, refusals, f"correct this setting; {show_files}")
            if unclear := [fault for fault in member.unclear if fault not in member.start_blockers]:
                do = (
                    "give every setting only once, with a plain value that matches what the running etcd uses; "
                    f"{show_files}"
                )
                yield self.blocks(node.name, f"{member.unit}: {'; '.join(unclear)}", do)
            elif mismatches := list(find_differences(node, member, plan.members)):
                report = self.predicts if is_planned_member(node, member) else self.blocks
                yield report(node.name, "; ".join(mismatches), f"correct the plan, or the setting; {show_files}")
            elif weaknesses := list(dangers.describe_risky_settings(member.settings)):
                yield self.warns(
                    node.name, "; ".join(weaknesses), f"remove this setting unless you need it; {show_files}"
                )
            elif not member.dangers and not member.start_blockers:
                saw = f"member {node.name} at {listed(node.peer_urls)}, data in {node.paths.data_dir}"
                yield self.ok(node.name, saw)
