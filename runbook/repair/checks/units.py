"""Check that a repair can edit etcd's unit, and say which of its files change."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.supervisors.systemd import host_config, unit
from runbook.control_plane.supervisors.systemd.unit import Unit
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs import etcd_config, repair_files
from runbook.hosts.programs.host_config import MemberConfig
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, RunInputs, Target
from runbook.repair.checks.walk import EDITED_FLAGS, describe_force_removal
from runbook.restore.checks.member_settings import find_differences


class RepairUnit(Surveyed, id="RepairUnit"):
    """Etcd's unit matches the plan, and the repair can edit its files.

    Copies are edited in memory, and the result is read as systemd and etcd would read it.
    """

    advice = "Correct the plan, or the unit's files on the host."
    if_ignored = "etcd does not start, and the repair halts with that member down"
    guards = "the repair could move the wrong data, or start a separate cluster on that host"
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Apply only if etcd is a unit."""
        return bool(plan.runs_as.etcd_unit)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the members under repair."""
        return host in plan.members and bool(concerns.repairs_on(plan, host.name))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Read the unit as it would be after the edit."""
        if not self.concerns(target.plan, target.host):
            return ()
        name = target.plan.runs_as.etcd_unit
        return [unit.read_as_repaired(name, repair_files.members_joined_by(target.plan, target.name))]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the unit's faults, and the files that the repair edits.

        The files belong to the cluster's installer, so the responder is told which ones change.
        """
        name = plan.runs_as.etcd_unit
        for node, (as_repaired,) in hosts_that_answered(answers, plan.members):
            as_it_is = CONFIG.of(answers)[node].answer
            before = unit.parse_units(as_it_is.out).get(name)
            after = unit.parse_units(as_repaired.out).get(name)
            if after:
                after = _with_mended_config(after, repair_files.members_joined_by(plan, node.name))
            show_files = f"to see the unit's files: {ssh_command(node, 'systemctl', 'cat', name)}"
            if not (before and after):
                yield self.blocks(
                    node.name, f"cannot read {name}: {as_it_is.tail(1) if as_it_is.err else 'no answer'}", show_files
                )
                continue
            if refusals := host_config.member_config(before).start_blockers:
                yield self.predicts(node.name, "; ".join(refusals), f"correct this setting; {show_files}")
            if faults := list(_find_unit_faults(plan, node, before, after)):
                yield from (self.blocks(node.name, saw, f"{do}; {show_files}") for saw, do in faults)
            elif edited := [path for path, text in _file_texts(before).items() if _file_texts(after).get(path) != text]:
                saw = f"the repair edits {listed(edited)}"
                if host_config.member_config(before).forces_new_cluster:
                    saw += f"; {describe_force_removal('force-new-cluster', STATUS.of(answers)[node].has_leader)}"
                yield self.warns(node.name, saw, "the old text is kept in the run's directory")
            elif not refusals:
                yield self.ok(node.name, f"member {node.name} at {listed(node.peer_urls)}")


def _with_mended_config(unit: Unit, members: str) -> Unit:
    """Edit the first configuration file, as the repair does. A file that cannot be edited shows in the settings."""
    with contextlib.suppress(ParseError):
        for path, text in unit.parts_of_kind("config").items():
            return replace(unit, parts=(*unit.parts, ("config", path, etcd_config.mend(text, members))))
    return unit


def _file_texts(unit: Unit) -> dict[str, str]:
    return {path: text for kind in ("file", "variables", "config") for path, text in unit.parts_of_kind(kind).items()}


def _find_unit_faults(plan: Plan, node: Node, as_it_is: Unit, as_repaired: Unit) -> Iterator[tuple[str, str]]:
    if why := host_config.describe_other_program(as_it_is, "etcd"):
        yield why, "correct spec.etcd.unit, or let the unit start etcd directly"
        return
    if as_it_is.properties.get("Id") != as_it_is.name:
        yield f"{as_it_is.name} is only an alias of {as_it_is.properties.get('Id')}", "use the unit's own name"
    repairs = concerns.repairs_on(plan, node.name)
    members = repair_files.members_joined_by(plan, node.name)
    if as_it_is.is_held and not (members or concerns.is_only_removed(plan, node)):
        yield f"{unit.hold_path(as_it_is.name)} keeps the unit stopped", "finish the run that holds it, or use `add`"
    if as_it_is.dependents and any(repair.renews_certificates or repair.stopped_services(plan) for repair in repairs):
        saw = (
            f"systemd stops {listed(as_it_is.dependents)} together with {as_it_is.name}, "
            "but a repair must not interrupt other services"
        )
        yield saw, "change that dependency to Wants=, and reload systemd"
    yield from _find_setting_faults(
        plan, node, host_config.member_config(as_it_is), host_config.member_config(as_repaired)
    )


def _unedited_settings(member: MemberConfig) -> dict[str, str]:
    return {flag: setting.value for flag, setting in member.settings.items() if flag not in EDITED_FLAGS}


def _find_setting_faults(
    plan: Plan, node: Node, before: MemberConfig, after: MemberConfig
) -> Iterator[tuple[str, str]]:
    members = repair_files.members_joined_by(plan, node.name)
    unclear = [fault for fault in before.unclear if fault not in before.start_blockers]
    if mismatches := [*unclear, *find_differences(node, before, plan.members)]:
        yield "; ".join(mismatches), "correct the plan, or the setting"
    is_edited = any(repair.target == node.name for repair in plan.repair)  # thenStart starts a node as it is
    started = after if is_edited else before
    if not concerns.is_only_removed(plan, node) and started.dangers:
        yield "; ".join(started.dangers), "remove this setting"
    wanted = {"initial-cluster": members, "initial-cluster-state": "existing"} if members else {}
    is_garbled = after.flag("force-new-cluster") not in ("", "false", before.flag("force-new-cluster"))
    changes_others = _unedited_settings(before) != _unedited_settings(after)
    misses_wanted = any(set(after.flag(key).split(",")) != set(value.split(",")) for key, value in wanted.items())
    if is_garbled or changes_others or misses_wanted:
        settings = listed(f"{key} is {value}" for key, value in wanted.items()) or "force-new-cluster is off"
        yield (
            f"runbook cannot edit the unit's files so that {settings}",
            "make that change in the unit's files yourself",
        )
