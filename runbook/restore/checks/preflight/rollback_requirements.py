"""Check that a rollback stays possible after restored API servers start: it needs an etcd server, data and room.

This rollback replays the old data with an etcd server of the same minor version, on the host with the newest WAL
(``runbook.engine.generations``). The server is copied during preparation: from the running etcd, from its image,
or from the path in the plan.

``WayBack`` only finds possible sources. ``KeptServer`` confirms, before anything is stopped, that a server was kept.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base.shell import Script
from runbook.base.text import listed, size
from runbook.base.untrusted import parse_digits
from runbook.control_plane.checks.facts.host import DISKS
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import LookingCheck, Surveyed
from runbook.control_plane.facts.records.machine import FileSystem, reserved_bytes
from runbook.hosts.commands import is_member, read_only_script, ssh_command
from runbook.hosts.programs import open_database, ports, tools
from runbook.hosts.programs.data_location import OPEN_DATABASES
from runbook.hosts.programs.kept_server import parse_kept_version, version_question
from runbook.plan import check_ids, data_directories
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import NO_WAY_BACK, OBSTACLE, SETTLED_BY_RESTORE, Finding, Rank, Severity
from runbook.plan.plan import Node, Plan
from runbook.plan.stakes import DataState, OldData, Stakes
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.unknown_answer import has_failed_on_host
from runbook.restore.checks.preflight.disk_space import (
    SNAPSHOT_BYTES,
    WAL_BYTES,
    SnapshotSizes,
    measure_local_snapshot,
    snapshot_size,
)
from runbook.restore.checks.preflight.workspace_programs import (
    advise_move_or_remount,
    advise_remount,
    describe_noexec,
    noexec_question,
)

IDENTITY_SCRIPT = shell("old_data_identity", "way_back.IDENTITY")
REQUIREMENTS_SCRIPT = Script("way_back.LOOK", tools.FIND + shell("rollback_requirements", "") + "\n" + IDENTITY_SCRIPT)
FAULT_SCRIPT = Script("way_back.FAULT", OPEN_DATABASES + shell("old_data_fault", ""))
NO_DATA = "there is no data"
"""The answer of :data:`FAULT_SCRIPT` for a member with neither a database nor a log."""
PAGE_CHECK_SECONDS = 60.0
"""Seconds for etcdutl to check the pages of a database."""


class WayBack(Surveyed, LookingCheck[SnapshotSizes], id=check_ids.WAY_BACK):
    """What a rollback needs after the API servers have started."""

    rank = Rank.ROLLBACK
    reads_data = True
    advice = "Install an etcd server of the same version, free disk space, or use a workspace without noexec."
    severity = Severity.WARNS
    collectors = (DISKS, SNAPSHOT_BYTES)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for possible sources of an etcd server, and the size and the state of the data."""
        if not is_member(target):
            return ()
        paths = target.node.paths
        fault = read_only_script(
            FAULT_SCRIPT,
            paths.data_dir,
            paths.wal_dir,
            "" if open_database.is_saving_optional(target) else str(ports.peer_port(target)),
            *tools.early_argv(target, "etcdutl"),
            timeout=PAGE_CHECK_SECONDS,
        )
        words = (paths.data_dir, paths.wal_dir, target.plan.tools.etcd, paths.manifests)
        return [read_only_script(REQUIREMENTS_SCRIPT, *words), noexec_question(target), replace(fault, parallel=True)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of whatever a late rollback would lack.

        This never blocks, because the restore itself needs none of it.
        """
        snapshot_bytes = snapshot_size(plan, self.look_result(answers), answers) or 0
        if not inputs.returning_node:  # one node that catches up says nothing about the others
            yield from self._judge_old_data(plan, answers)
        for node, (requirements, mount, _fault) in hosts_that_answered(answers, plan.members):
            if has_failed_on_host(requirements):
                saw = f"it is unknown whether this host has what a rollback needs: {requirements.tail(1)}"
                yield self.warns(node.name, saw, "find out why the host is slow or failing", SETTLED_BY_RESTORE)
                continue
            target = Target(plan, inputs, node)
            rows = [line.split() for line in requirements.out.splitlines()]
            sizes = [parse_digits(row[-1]) or 0 for row in rows if row[:1] == ["bytes"]]
            database_bytes = sizes[0] if sizes else 0
            disks = DISKS.of(answers).get(node)
            shortage = _describe_shortage(
                target, disks, max(snapshot_bytes, database_bytes), database_bytes, sum(sizes)
            )
            # Other checks report a runtime that does not answer, and a unit without its program.
            has_server = bool(plan.runs_as.etcd_unit) or any(row[:1] in (["server"], ["unknown"]) for row in rows)
            warnings = []
            if why := describe_noexec(node, mount):
                saw = (
                    f"{why}, so a rollback is impossible once API servers have started: "
                    "a rollback runs a copy of etcd in that directory"
                )
                do = advise_move_or_remount(node, mount)
                warnings.append(self.warns(node.name, saw, do, {OBSTACLE: "a workspace with noexec"}))
            if not has_server:
                warnings.append(self._warn_of_missing_server(node))
            if shortage:
                warnings.append(self._warn_of_shortage(target, shortage))
            yield from warnings or [
                self.ok(node.name, "this host has the etcd program and the disk space for a rollback")
            ]

    def _warn_of_missing_server(self, node: Node) -> Finding:
        """Warn that the host has no etcd program to copy.

        :class:`KeptServer` says whether a copy was kept after all.
        """
        saw = (
            "cannot keep a copy of the etcd program for a rollback: etcd is not running, and the program was not "
            "found on the PATH or in a container image"
        )
        do = (
            "install the `etcd` program, in the version of the cluster's etcd, on this host's PATH; without "
            "it, a rollback may be impossible once API servers have started"
        )
        return self.warns(node.name, saw, do, {**SETTLED_BY_RESTORE, OBSTACLE: "no etcd program"})

    def _warn_of_shortage(self, target: Target, shortage: str) -> Finding:
        workspace_parent = target.node.paths.workspace.rpartition("/")[0] or "/"
        directories = dict.fromkeys((data_directories.hidden_dirs_parent(target), workspace_parent))
        saw = f"there may not be enough disk space for a rollback after API servers have started: {shortage}"
        do = (
            "free disk space on this host before the run, but do not delete etcd's data; to see the free "
            f"space: {ssh_command(target.node, 'df', '-h', *directories)}"
        )
        return self.warns(target.name, saw, do, {OBSTACLE: "too little disk space"})

    def _judge_old_data(self, plan: Plan, answers: Answers) -> Iterator[Finding]:
        """Warn if no host has readable old data. One host with readable data is enough."""
        faults: dict[str, str] = {}
        old_data: dict[str, OldData] = {}
        for node, (requirements, _mount, fault) in hosts_that_answered(answers, plan.members):
            faults[node.name] = fault.out.strip()
            if fault.ok:
                old_data[node.name] = parse_old_data(requirements, fault)
        stakes = Stakes(old_data=old_data)
        if faults and all(faults.values()):
            hosts_by_fault: dict[str, list[str]] = {}
            for name, text in faults.items():
                hosts_by_fault.setdefault(text, []).append(name)
            causes = "; ".join(f"{listed(names)}: {text}" for text, names in hosts_by_fault.items())
            saw = f"no host has readable old data, so a rollback is impossible once API servers have started ({causes})"
            do = "make sure that you are restoring the right source"
            if set(faults.values()) != {NO_DATA}:
                do += "; the old files stay on the hosts until `runbook finish`"
            obstacle = {OBSTACLE: f"no intact old data on {listed(faults)}"}
            warning = self.warns("", saw, do, NO_WAY_BACK if len(faults) == len(plan.members) else obstacle)
            yield replace(warning, stakes=stakes)
        elif faults:
            readable = listed(name for name, fault in faults.items() if not fault)
            yield replace(self.ok("", f"no damage was found in the old data on {readable}"), stakes=stakes)

    def look(self, plan: Plan, inputs: RunInputs) -> SnapshotSizes:
        """Return the size of a snapshot on this machine."""
        return measure_local_snapshot(plan)


def parse_old_data(look: Result, fault: Result) -> OldData:
    """Return a member's data, from its answers to :data:`REQUIREMENTS_SCRIPT` and :data:`FAULT_SCRIPT`."""
    state = {"": DataState.READABLE, NO_DATA: DataState.NONE}.get(fault.out.strip(), DataState.DAMAGED)
    return identify_data(look, state)


def identify_data(identity: Result, state: DataState) -> OldData:
    """Return a member's data, from an answer that has the lines of :data:`IDENTITY_SCRIPT`."""

    def find(pattern: str) -> str:
        match = re.search(pattern, identity.out, re.MULTILINE)
        return match[1] if match else ""

    return OldData(
        state,
        directory=find(r"^directory ([0-9.]{1,50})$"),
        files=find(r"^files ([0-9a-f]{16})"),
        written=find(r"^written ([0-9a-f]{16})"),
    )


def _describe_shortage(
    target: Target, disks: Mapping[str, FileSystem] | None, snapshot_bytes: int, database_bytes: int, data_bytes: int
) -> str:
    """Describe the missing space; "" if there is enough, or if the space is unknown.

    ``DiskSpace`` reports missing space for the restore itself. The restore takes two copies of the snapshot and a
    WAL. The rollback takes a copy of the old data with its WAL, two snapshots of it, the restored data with a WAL, and
    a snapshot of the discarded data.
    """
    if not disks:
        return ""
    data_disk = disks[data_directories.hidden_dirs_parent(target)]
    workspace_disk = disks[target.node.paths.workspace]
    free = {disk.number: disk.free - reserved_bytes(disk.size) for disk in (data_disk, workspace_disk)}
    needed = dict.fromkeys(free, 0)

    needed[data_disk.number] += snapshot_bytes + WAL_BYTES
    needed[workspace_disk.number] += snapshot_bytes
    if any(free[device] < needed[device] for device in needed):
        return ""

    needed[data_disk.number] += data_bytes + WAL_BYTES + database_bytes + WAL_BYTES
    needed[workspace_disk.number] += 2 * database_bytes
    return listed(
        f"{size(needed[device])} may be needed, {size(max(0, free[device]))} free"
        for device in needed
        if free[device] < needed[device]
    )


class KeptServer(Check, id=check_ids.KEPT_SERVER):
    """Each host has the etcd binary that a rollback needs."""

    rank = Rank.ROLLBACK
    advice = "Install an etcd server of the same version, or set `spec.tools.etcd`."
    severity = Severity.WARNS

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the version of the kept server, and the mount on which it must run."""
        return [version_question(target), noexec_question(target)] if is_member(target) else []

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of hosts that keep no etcd server.

        This never blocks: another host's log may be used, and a server may be installed later.
        """
        answered = list(hosts_that_answered(answers, plan.members))
        is_kept_anywhere = any(parse_kept_version(server) for _, (server, _mount) in answered)
        for node, (server, mount) in answered:
            if version := parse_kept_version(server):
                yield self.ok(node.name, f"etcd {'.'.join(map(str, version))} is kept for a rollback")
            elif why := describe_noexec(node, mount):
                saw = f"this host keeps no copy of the etcd program, because {why}"
                yield self.warns(node.name, saw, f"before a rollback, {advise_remount(node, mount)}")
            elif is_kept_anywhere:
                saw = "this host has no copy of the etcd program; a rollback may need it once API servers have started"
                do = "install the `etcd` program, in the version of the cluster's etcd, on this host's PATH"
                yield self.warns(node.name, saw, do)
            else:
                saw = "no host has a copy of the etcd program: a rollback needs one once API servers have started"
                do = "before a rollback, install `etcd` in the cluster's version on the PATH of each host"
                yield self.warns(node.name, saw, do)
