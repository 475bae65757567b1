"""Check that etcd's disk is mounted, that its open database can be saved, and that no disk of a run is failing."""

from collections.abc import Iterator, Sequence

from runbook.base.text import listed, size
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.host import DISKS, directories_to_write
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.hosts.commands import is_member, ssh_command
from runbook.hosts.programs import data_location
from runbook.hosts.programs.data_location import DataLocation
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import Finding, Rank
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.unknown_answer import UnknownAnswer


class DataDisk(Check, id="DataDisk"):
    """The disk for etcd's data is mounted."""

    rank = Rank.DATA
    advice = (
        "Stop etcd, mount the disk, and run `runbook triage`. If the disk is gone, "
        "remove its line from `/etc/fstab`, or its mount unit."
    )
    guards = (
        "runbook could overlook the newest data, and mounting the disk later would hide the data that the run writes"
    )

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Return True if the plan starts no etcd on that host. ``judge`` reports a disk that could not be examined."""
        return not concerns.may_start_etcd(plan, plan.node(unknown.host))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for /etc/fstab and the mount units."""
        return [data_location.location_question(target.node)] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report disks that are not mounted. They block only on a host where the plan puts data or starts etcd."""
        answered = hosts_that_answered(answers, plan.members)
        locations = {node: data_location.parse_location(result) for node, (result,) in answered}
        unexamined = {node.name for node, location in locations.items() if location.unknown}
        can_leave_out = _can_do_without(plan, {*unexamined, *inputs.absent})
        for node, location in locations.items():
            findings = list(self._judge_location(node, location, concerns.may_start_etcd(plan, node), can_leave_out))
            yield from findings or [self.ok(node.name, f"no unmounted disk was found for {node.paths.data_dir}")]

    def _judge_location(
        self, node: Node, location: DataLocation, is_needed: bool, can_leave_out: bool
    ) -> Iterator[Finding]:
        report = self.blocks if is_needed else self.warns
        if location.unknown:
            do = _advise_on_unexamined_disk(node, can_leave_out)
            yield report(node.name, f"cannot examine the disk of {node.paths.data_dir}: {location.unknown}", do)
        for mount in location.unmounted:
            saw = (
                f"{mount}: that disk may contain etcd's data, and mounting it later hides whatever is written to the "
                "directory now"
            )
            do = (
                f"if the disk is gone for good, {mount.removal_advice}; otherwise stop etcd there, mount the disk, "
                f"and then run `runbook triage`; to mount it: {ssh_command(node, *mount.mount_command)}"
            )
            is_spare = location.has_database and not mount.at_boot
            yield (self.warns if is_spare else report)(node.name, saw, do)


class OpenDatabase(Check, id="OpenDatabase"):
    """A deleted database that etcd still has open can be saved."""

    rank = Rank.DATA
    advice = "Free space on the disk of etcd's data directory. Do not stop or restart etcd meanwhile."
    if_ignored = "stopping etcd destroys its database, which may be the only copy of the newest writes"

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Return True, because the command that stops etcd looks again, and refuses to lose the database."""
        return True

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the database that the running etcd has open, and for the room to save it."""
        if not (is_member(target) and concerns.handles_etcd(target.plan, target.node)):
            return ()
        return [data_location.location_question(target.node)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report an etcd whose database is not in its data directory, and block if there is no room to save it."""
        for node, (result,) in hosts_that_answered(answers, plan.members):
            location = data_location.parse_location(result)
            if location.running_on:
                yield self._judge_database(node, location.running_on)
            elif not location.unknown:
                yield self.ok(node.name, "no database was found that exists only in a running etcd")

    def _judge_database(self, node: Node, database: data_location.OpenDatabase) -> Finding:
        needed = 2 * database.bytes_to_save  # the copy from before the stop stays until the one from after it is whole
        if not needed:
            do = "the run leaves that file where it is; if you need its data, `runbook triage` shows how to restore it"
            return self.warns(node.name, str(database), do)
        saw = f"{database}, and which would end with that process"
        if database.free_bytes >= needed:
            do = "do not stop or restart etcd yourself: the run saves that database before it stops etcd"
            return self.warns(node.name, saw, do)
        saw += f"; saving it needs {size(needed)}, and {size(database.free_bytes)} is free"
        return self.blocks(node.name, saw, f"free space for {node.paths.data_dir}, and do not stop etcd meanwhile")


def _can_do_without(plan: Plan, names: set[str]) -> bool:
    """Return True if `--without` takes all of these members."""
    if plan.repair or plan.fresh_hosts or plan.as_restore.snapshot.node in names:
        return False
    keeps_api_server = any(node.name not in names for node in plan.api_hosts)
    return keeps_api_server and 2 * len(names) < len(plan.members)


def _advise_on_unexamined_disk(node: Node, can_leave_out: bool) -> str:
    remedies = [
        "fix that error, or reattach the disk, and try again",
        "if the disk is gone for good, stop etcd there, detach the disk with `umount -l`, "
        "and remove its line from /etc/fstab, or its mount unit",
    ]
    if can_leave_out:
        remedies.append(f"or turn the host off, and add --without {node.name}")
    remedies.append(f"the kernel log shows whether a disk is failing: {ssh_command(node, 'dmesg')}")
    return "; ".join(remedies)


class DisksWork(Surveyed, id="DisksWork"):
    """No disk that the run writes to is read-only or failing."""

    advice = "Read `dmesg` on the host, repair the disk, and mount it read-write."
    if_ignored = "a write fails and stops the run, or etcd's data ends up on a failing disk"
    collectors = (DISKS,)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a disk that is read-only or failing.

        The check of the services warns of an I/O error that appears only in etcd's log.
        """
        for node, disks in DISKS.of(answers).items():
            paths_by_defect: dict[str, list[str]] = {}
            for _, path in directories_to_write(Target(plan, inputs, node)):
                if disks[path].defect:
                    paths_by_defect.setdefault(disks[path].defect, []).append(disks[path].directory)
            saw = "; ".join(f"the disk of {listed(paths)} {defect}" for defect, paths in paths_by_defect.items())
            yield self._report_faulty_disk(plan, node, saw) if saw else self.ok(node.name, "the disks are writable")

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> Finding:
        """Report a disk that does not answer as failing."""
        return self._report_faulty_disk(plan, plan.node(host.name), f"cannot look at {why}")

    def _report_faulty_disk(self, plan: Plan, node: Node, saw: str) -> Finding:
        do = f"repair the disk, and mount it read-write; the kernel log shows the cause: {ssh_command(node, 'dmesg')}"
        return self.blocks(node.name, saw, do + concerns.suggest_leaving_out(plan, node))
