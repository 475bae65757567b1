"""A host's disks, memory, clock and kernel."""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from runbook.base.text import size
from runbook.control_plane.facts import logs
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import (
    NEEDS_TO_START,
    Cause,
    InspectionStep,
    LogKind,
    Need,
    Problem,
    ProblemSeverity,
)
from runbook.control_plane.facts.causes import machine as causes
from runbook.control_plane.facts.causes.consequences import ETCD_EFFECTS
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.machine import DirectoryUse, FileSystem, room_for_member
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.certificates import BACKDATED_SECONDS
from runbook.plan.host_fault import KILLED_EXIT_CODE
from runbook.plan.services import ETCD

_EVICTS_BELOW = 100 << 20
"""The kubelet's default for available memory. Those for a disk are a tenth of the space, and 5% of the inodes."""
_PLENTY = 10 << 30
_NOTHING_FITS = 1 << 20


@Analyzer
def disks(facts: Facts) -> Iterator[Problem]:
    """Yield at most one problem for each file system."""
    for host in facts.hosts:
        mounts: dict[int | str, list[FileSystem]] = {}
        for disk in host.disks.disks if host.disks else ():
            mounts.setdefault(disk.number or disk.mount, []).append(disk)
        yield from filter(None, (_judge_file_system(facts, host, directories) for directories in mounts.values()))


def _judge_file_system(facts: Facts, host: HostFacts, directories: Sequence[FileSystem]) -> Problem | None:
    disk = next((directory for directory in directories if directory.defect), directories[0])
    uses = {directory.use for directory in directories if directory.defect == disk.defect}
    if not (disk.defect or disk.is_full):
        return _report_if_nearly_full(host, disk) if DirectoryUse.PODS in uses else None
    trouble = _describe_trouble(host, disk)
    cause = trouble.cause

    holds_etcd = bool(uses & {DirectoryUse.DATA, DirectoryUse.WAL})
    stopped = host.services.stopped if host.services else ()
    etcd_fails = holds_etcd and (ETCD in stopped or facts.works(host, ETCD) is False)
    takes_nothing = disk.defect or disk.lacks_inodes or disk.free < _NOTHING_FITS
    stops_pods = DirectoryUse.PODS in uses and takes_nothing
    pods_fail = stops_pods and (stopped or (host.kubelet and not host.kubelet.daemon.is_active))
    prevents = NEEDS_TO_START if stops_pods else frozenset[Need]()
    if holds_etcd or (DirectoryUse.WORKSPACE in uses and cause is not causes.DISK_FULL):
        prevents |= {Need.WRITE_DATA}
    if DirectoryUse.CONFIG in uses and cause is not causes.DISK_FULL:
        prevents |= {Need.STOP_SERVICES}
    is_down = etcd_fails or pods_fail
    is_fault = is_down or (holds_etcd and takes_nothing)  # etcd may answer until its database must grow
    return cause.report(
        host.name,
        trouble.evidence,
        service=ETCD if holds_etcd else "",
        remedy=f"on {host.name}, {cause.remedy} (it is mounted at {disk.mount})",
        severity=ProblemSeverity.FAULT if is_fault else ProblemSeverity.RISK,
        prevents=prevents,
        cured_by=() if is_fault and not is_down else None,
        steps=(InspectionStep(ssh_command(host.place, *trouble.command), "shows why"),),
        explains=(*cause.explains, *(ETCD_EFFECTS if holds_etcd else ())),
        margin=disk.free_inodes if disk.lacks_inodes else disk.free,
    )


class _DiskTrouble(NamedTuple):
    """``command`` shows more of it."""

    cause: Cause
    evidence: str
    command: tuple[str, ...]


def _describe_trouble(host: HostFacts, disk: FileSystem) -> _DiskTrouble:
    """Return the cause, the evidence and a command to inspect a disk that has a defect or is full."""
    where = f"the disk of {disk.directory} on {host.name}"
    if disk.defect:
        cause = causes.DISK_FAILS if disk.error else causes.DISK_READ_ONLY
        return _DiskTrouble(cause, f"{where} {disk.defect}", ("dmesg",))
    if disk.lacks_inodes:
        remaining = f"{disk.free_inodes} inodes are free"
        threshold = ("--inodes", "-t", "1000")
    else:
        remaining = f"only {size(disk.free)} of space is free"
        threshold = ("-h", "-t", f"{disk.size // 50 >> 20}M")
    command = ("du", "-x", "-d", "2", *threshold, disk.mount)
    return _DiskTrouble(causes.DISK_FULL, f"{where} is full: {remaining}", command)


def _report_if_nearly_full(host: HostFacts, disk: FileSystem) -> Problem | None:
    where = f"the disk of {disk.directory} on {host.name}"
    if disk.free < min(disk.size / 10, _PLENTY):
        return causes.DISK_NEARLY_FULL.report(
            host.name, f"{where} has only {size(disk.free)} of {size(disk.size)} free", margin=disk.free
        )
    if disk.free_inodes < disk.inodes / 20:
        return causes.DISK_NEARLY_FULL.report(
            host.name, f"{where} has only {disk.free_inodes:,} free inodes", margin=disk.free_inodes
        )
    return None


@Analyzer
def room_for_copy(facts: Facts) -> Iterator[Problem]:
    """Yield the members whose disk is not full, but too full for a copy of the largest database."""
    disks_by_host = {host.name: host.disks for host in facts.hosts if host.disks}
    sizes = [host.member.status.db_size for host in facts.hosts if host.member and host.member.status]
    if not sizes:
        sizes = [host_disks.database.size for host_disks in disks_by_host.values() if host_disks.database]
    needed = room_for_member(max(sizes, default=0))
    for name, host_disks in disks_by_host.items():
        for disk in host_disks.used_for(DirectoryUse.DATA):
            if disk.free < needed and not (disk.is_full or disk.defect):
                evidence = f"{disk.directory} on {name} has {size(disk.free)} free, and new data needs {size(needed)}"
                remedy = f"free space for {disk.directory} on {name}; delete none of etcd's files"
                yield causes.NO_ROOM_FOR_COPY.report(name, evidence, remedy=remedy, margin=disk.free)


@Analyzer
def memory(facts: Facts) -> Iterator[Problem]:
    """Yield the hosts on which the kernel is about to kill a process."""
    for host in facts.hosts:
        if (machine := host.machine) and 0 < machine.memory_available < _EVICTS_BELOW:
            evidence = (
                f"{host.name} has only {size(machine.memory_available)} of its {size(machine.memory)} of memory left"
            )
            yield causes.MEMORY_LOW.report(host.name, evidence, margin=machine.memory_available)


@Analyzer
def clocks(facts: Facts) -> Iterator[Problem]:
    """Report the hosts whose clock differs. It is a fault once it makes the host refuse its own certificates."""
    for host in facts.hosts:
        if not (host.machine and host.machine.clock_difference):
            continue
        evidence = f"the clock of {host.name} is {host.machine.clock_difference}"
        offset = abs(host.machine.clock)
        if host.machine.may_sign:
            yield causes.CLOCK_DIFFERS.report(host.name, evidence, margin=-offset)
        elif (
            offset > BACKDATED_SECONDS
            and host.certificates
            and (host.certificates.expired or host.certificates.premature)
        ):
            evidence += ", and by that clock its certificates are not valid"
            yield causes.CLOCK_WRONG.report(host.name, evidence, margin=-offset, prevents=NEEDS_TO_START | {Need.SIGN})
        else:
            yield causes.CLOCK_DIFFERS.report(host.name, evidence, margin=-offset, prevents=causes.CLOCK_WRONG.prevents)


@Analyzer
def kernel_log(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield what the kernel says about the control plane's disks, and about its services that have been in trouble.

    These are only risks: the log does not show that the trouble lasts.
    """
    for host in facts.hosts:
        if not host.machine:
            continue
        if host.machine.kernel_log is None:
            yield NotChecked("kernel-log", host.name, f"the kernel's log on {host.name}: `dmesg` fails")
            continue
        devices = {disk.device for disk in host.disks.disks if disk.device} if host.disks else set()
        names = devices | {re.sub(r"(?<=\d)p\d+$|(?<=d[a-z])\d+$", "", partition) for partition in devices}
        for service in host.services.services if host.services else ():
            process = service.name[:15]  # all that Linux keeps of a name
            if service.exit and service.exit.code == KILLED_EXIT_CODE:
                names.add(process)
            elif facts.works(host, service.name) is False:
                names.add(f"task {process}")
        lines = [line for line in host.machine.kernel_log if names & set(re.findall(r"(?:task )?[\w-]+", line))]
        for match in logs.search(lines, LogKind.KERNEL):
            evidence = f"the kernel of {host.name} has logged in the last ten minutes: {match.line}"
            yield match.cause.report(
                host.name, evidence, severity=ProblemSeverity.RISK, prevents=frozenset()
            ).with_quote(match.line)
