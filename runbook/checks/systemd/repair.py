"""Check that a repair can stop, edit and start etcd's unit."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.checks import concerns
from runbook.checks.facts.cluster import STATUS
from runbook.checks.facts.host import CONFIG
from runbook.checks.member_settings import differences
from runbook.checks.repair.walk import EDITED_FLAGS, removes_force
from runbook.checks.surveyed import Surveyed
from runbook.cluster import etcd_config, repair_files
from runbook.hosts.commands import ask, ssh_command
from runbook.model.check import Answers, heard
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import Command, RunInputs, Target
from runbook.supervisors.systemd import host_config, unit
from runbook.supervisors.systemd.unit import Unit


class RepairUnit(Surveyed, id="RepairUnit"):
    """Etcd's unit matches the plan, and the repair can edit its files.

    Copies are edited in memory, and the result is read as systemd and etcd would read it.
    """

    advice = "Correct the plan, or the unit's files on the host."
    collectors = (CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Only if etcd is a unit."""
        return bool(plan.runs_as.etcd_unit)

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """The members under repair."""
        return place in plan.members and bool(concerns.repairs_on(plan, place.name))

    def asks(self, n: Target) -> Sequence[Command]:
        """The unit after the edit, and whether etcd's data directory exists."""
        if not self.concerns(n.plan, n.place):
            return ()
        name = n.plan.runs_as.etcd_unit
        repaired = unit.read_as_repaired(name, repair_files.joins(n.plan, n.name))
        return [repaired, ask("test", "-d", n.node.paths.data_dir)]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The files belong to the cluster's installer, so the responder is told which ones change."""
        name = plan.runs_as.etcd_unit
        for node, (then, directory) in heard(answers, plan.members):
            now = CONFIG.of(answers)[node].answer
            before, after = (unit.units(result.out).get(name) for result in (now, then))
            after = _with_mended_config(after, repair_files.joins(plan, node.name)) if after else None
            look = f"to see the unit's files: {ssh_command(node, 'systemctl', 'cat', name)}"
            if not (before and after):
                yield self.blocks(node.name, f"cannot read {name}: {now.tail(1) if now.err else 'no answer'}", look)
            elif faults := list(_faults(plan, node, before, after)):
                yield from (self.blocks(node.name, saw, f"{do}; {look}") for saw, do in faults)
            elif repair_files.joins(plan, node.name) and before.owner("user") and not directory.ok:
                user, data = before.facts.get("User", ""), node.paths.data_dir
                create = ssh_command(node, "install", "-d", "-m", "700", "-o", user, data)
                yield self.blocks(node.name, f"{data} is missing, and must belong to {user}", f"create it: {create}")
            elif edited := [path for path, text in _texts(before).items() if _texts(after).get(path) != text]:
                saw = f"the repair edits {listed(edited)}"
                if host_config.member(before).forces_new_cluster:
                    saw += f"; {removes_force('force-new-cluster', STATUS.of(answers)[node].has_leader)}"
                yield self.warns(node.name, saw, "the old text is kept in the run's directory")
            else:
                yield self.ok(node.name, f"member {node.name} at {listed(node.peer_urls)}")


def _with_mended_config(of: Unit, members: str) -> Unit:
    """Edit the first configuration file, as the repair does. A file that cannot be edited shows in the settings."""
    with contextlib.suppress(ParseError):
        for path, text in of.of_kind("config").items():
            return replace(of, parts=(*of.parts, ("config", path, etcd_config.mended(text, members))))
    return of


def _texts(of: Unit) -> dict[str, str]:
    return {path: text for kind in ("file", "variables", "config") for path, text in of.of_kind(kind).items()}


def _faults(plan: Plan, node: Node, as_it_is: Unit, as_repaired: Unit) -> Iterator[tuple[str, str]]:
    if why := host_config.not_running(as_it_is, "etcd"):
        yield why, "correct spec.etcd.unit, or let the unit start etcd directly"
        return
    if as_it_is.facts.get("Id") != as_it_is.name:
        yield f"{as_it_is.name} is only an alias of {as_it_is.facts.get('Id')}", "use the unit's own name"
    repairs, members = concerns.repairs_on(plan, node.name), repair_files.joins(plan, node.name)
    if as_it_is.is_held and not (members or concerns.only_leaves(plan, node)):
        yield f"{unit.hold_of(as_it_is.name)} keeps the unit stopped", "finish the run that holds it, or use `add`"
    if as_it_is.followers and any(repair.renews or repair.stops(plan) for repair in repairs):
        saw = f"systemd stops {listed(as_it_is.followers)} together with {as_it_is.name}, and no repair starts that"
        yield saw, "change that dependency to Wants=, and reload systemd"
    before, after = host_config.member(as_it_is), host_config.member(as_repaired)
    if wrong := [*before.unclear, *differences(node, before, plan.members)]:
        yield "; ".join(wrong), "correct the plan, or the setting"
    edited = any(repair.target == node.name for repair in plan.repair)  # thenStart starts a node as it is
    if not concerns.only_leaves(plan, node) and (dangers := (after if edited else before).dangers):
        yield "; ".join(dangers), "remove this setting"
    wanted = {"initial-cluster": members, "initial-cluster-state": "existing"} if members else {}
    kept = [{k: it.value for k, it in one.settings.items() if k not in EDITED_FLAGS} for one in (before, after)]
    garbled = after.flag("force-new-cluster") not in ("", "false", before.flag("force-new-cluster"))
    if (
        garbled
        or kept[0] != kept[1]
        or any(set(after.flag(key).split(",")) != set(value.split(",")) for key, value in wanted.items())
    ):
        settings = listed(f"{key} is {value}" for key, value in wanted.items()) or "force-new-cluster is off"
        yield f"runbook cannot edit the unit's files so that {settings}", "write that into them yourself"
