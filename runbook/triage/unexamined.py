"""Data that triage could not examine, because it is not in a member's data directory; and how to get at it. Pure."""

from collections.abc import Mapping
from dataclasses import replace

from runbook.base.pasting import format_command
from runbook.base.text import listed
from runbook.control_plane.facts.members import EtcdProcess, process_of
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.etcd import Advice, ClusterFacts, MemberDataState, MemberFacts
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.data_location import DataLocation, OpenDatabase

_SYSTEM_MOUNT_POINTS = ("/var", "/var/lib")
"""Mount points that would also hide the files of the running kubelet and container runtime."""


def mark_unexamined(cluster: ClusterFacts, locations: Mapping[str, DataLocation], facts: Facts) -> ClusterFacts:
    """Mark the members whose data may be elsewhere. Such data is unknown, and neither missing nor damaged."""
    advice_by_member = {}
    for member in cluster.members:
        if member.name in locations and (
            advice := _find_advice(member, process_of(facts, member.name), locations[member.name])
        ):
            advice_by_member[member.name] = advice
    others_serve = sum(member.name not in advice_by_member for member in cluster.healthy_voters) >= cluster.majority
    members = []
    for member in cluster.members:
        if member.name not in advice_by_member:
            members.append(member)
        elif _is_harmless(member, locations[member.name], others_serve):
            members.append(replace(member, misplaced=advice_by_member[member.name].says))
        elif member.data in (MemberDataState.MISSING, MemberDataState.DAMAGED):
            advice = advice_by_member[member.name]
            members.append(
                replace(
                    member, unexamined=advice, data=MemberDataState.UNKNOWN, unverified=True, why=advice.says, fault=""
                )
            )
        else:
            members.append(replace(member, unexamined=advice_by_member[member.name]))
    return replace(cluster, members=tuple(members))


def _is_harmless(member: MemberFacts, location: DataLocation, others_serve: bool) -> bool:
    """Return True if the cluster's data is known anyway, and no way would put new data in the wrong place."""
    works = member.serves and not member.is_broken
    if location.off_volume:
        return False
    if location.running_on:
        return others_serve and member.is_broken and not location.unmounted  # a replacement cures that
    return works and (others_serve or not any(mount.at_boot for mount in location.unmounted))


def _find_advice(member: MemberFacts, process: EtcdProcess, location: DataLocation) -> Advice | None:
    if location.unmounted:
        return _advise_on_unmounted(member, process, location)
    if location.off_volume:
        return _advise_on_off_volume(member, process, location)
    if location.running_on:
        remedy = (
            f"etcd's next start uses {member.node.paths.data_dir}; if it has served the right data until now, correct "
            f"{listed(process.place_of('data-dir').files)}, "
            f"or restore member://{member.name}?dir={_directory_for_copy(member, location.running_on)}"
        )
        says = f"on {member.name}, {location.running_on}"
        return _add_save_command(Advice("etcd-uses-other-data", says, remedy), member, process, location.running_on)
    if location.unknown and not member.is_silent:
        says = f"the disk of {member.node.paths.data_dir} on {member.name} could not be examined: {location.unknown}"
        return Advice("data-disk-unexamined", says, "make sure that this disk is mounted, and that it answers")
    return None


def _advise_on_unmounted(member: MemberFacts, process: EtcdProcess, location: DataLocation) -> Advice:
    first = location.unmounted[0]
    says = f"on {member.name}, {'; '.join(map(str, location.unmounted))}: that disk may have etcd's data"
    remedy = f"if that disk is gone for good, or has only outdated data, {first.removal_advice} instead"
    mounts = [format_command(t"{mount.mount_command}") for mount in location.unmounted]
    does = f"stops etcd on {member.name}, and mounts the disk, which hides what {first.point} has now"
    if first.point in _SYSTEM_MOUNT_POINTS:
        does += "; then reboot the host, because other services keep their files there"
    return Advice(
        "data-disk-unmounted", says, remedy, _format_ssh_command(member, *process.stop_commands, *mounts), does
    )


def _advise_on_off_volume(member: MemberFacts, process: EtcdProcess, location: DataLocation) -> Advice:
    flag = location.off_volume.partition("=")[0]
    says = (
        f"etcd on {member.name} has {location.off_volume}, which is not on a volume from the host, so etcd always "
        "starts empty"
    )
    files = listed(process.place_of("data-dir").files)
    remedy = (
        f"in {files} on {member.name}, make {flag} equal to the mountPath of its volume, and set that volume's "
        "hostPath to the directory with the data"
    )
    if location.has_database:
        remedy += f"; {member.node.paths.data_dir} has a database"
    advice = Advice("data-on-no-volume", says, remedy)
    return _add_save_command(advice, member, process, location.running_on) if location.running_on else advice


def _add_save_command(advice: Advice, member: MemberFacts, process: EtcdProcess, database: OpenDatabase) -> Advice:
    """Add the command that stops etcd without losing its open database, which may end with the process.

    The first copy proves that there is room. Only the second one, after the stop, is consistent.
    """
    directory = _directory_for_copy(member, database)
    copy = format_command(t"install -D -m 600 /proc/self/fd/3 {directory}/snap/db")
    command = _format_ssh_command(member, f"exec 3< {database.link}", copy, *process.stop_commands, copy)
    does = (
        f"stops etcd on {member.name}, and saves its database in {directory}; that copy contains every Secret, so "
        "remove it later"
    )
    return replace(advice, command=command, does=does)


def _directory_for_copy(member: MemberFacts, database: OpenDatabase) -> str:
    _, _, process, *_ = database.link.split("/")
    return f"{member.node.paths.data_dir}-saved-{process}/member"


def _format_ssh_command(member: MemberFacts, *commands: str) -> str:
    return ssh_command(member.node, "sh", "-c", " && ".join(commands))
